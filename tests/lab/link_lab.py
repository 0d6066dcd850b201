"""Apps with a database of their own, on the README's path."""

import subprocess
import urllib.parse
from pathlib import Path

from app_lab import AppTest, Done, Files
from flock import eventually

PSQL = max(Path("/usr/lib/postgresql").glob("*/bin/psql"))  # starts faster than Debian's wrapper
# It answers /COMMAND with the output of that shell command.
SERVER = """import http.server, os, subprocess, urllib.parse
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        said = subprocess.getoutput(urllib.parse.unquote(self.path[1:]))
        self.send_response(200)
        self.end_headers()
        self.wfile.write(said.encode())
http.server.ThreadingHTTPServer(("", int(os.environ["PORT"])), Handler).serve_forever()
"""
SETTINGS = "apiVersion: covey.dev/v1\nkind: Settings\nspec:\n  workloads:\n    postgres: %s\n"
PLAIN: Files = {"serve": SERVER, "Procfile": "web: python3 serve\n"}
MIGRATES: Files = {
    "serve": SERVER,
    "Procfile": "web: python3 serve\nrelease: sh migrate\n",
    "migrate": f"{PSQL} ${{DATABASE_URL:?}} -c 'CREATE TABLE IF NOT EXISTS notes (note text)'\n",
}


class LinkTest(AppTest):
    def inside(self, app: str, command: str) -> str:
        """The output of a shell command that the app's own process runs."""
        self.expect(app, "/echo%20up", "up")
        return self.get(app, "/" + urllib.parse.quote(command, safe=""))

    def sql(self, app: str, statement: str, url: str = "$DATABASE_URL") -> str:
        return self.inside(app, f'{PSQL} -qAtXw "{url}" -c "{statement}"')

    def db(self, *words: str, **options: object) -> Done:
        return self.shell("db", *words, **{"input": "", **options})

    def db_with_bytes(self, *words: str, dump: bytes = b"") -> subprocess.CompletedProcess[bytes]:
        return subprocess.run([self.ssh, "covey@pi2", "db", *words], input=dump,
                              capture_output=True, check=False)

    def refused(self, reason: str, *words: str) -> None:
        before = self.in_cluster("rev-parse", "main")
        done = self.shell(*words, check=False, input="")
        self.assertNotEqual(done.returncode, 0, done.stderr)
        self.assertIn(reason, done.stderr)
        self.assertEqual(self.in_cluster("rev-parse", "main"), before)

    def await_pair(self) -> None:
        def is_paired(pi):
            return [pair["state"] for pair in pi.status().get("pairs", [])] == ["paired"]

        eventually(lambda: all(map(is_paired, self.flock.pis)), self.pi1.headline, 180)

    def pids(self, *workloads: str) -> set[int]:
        return {instance["pid"] for pi in self.flock.pis for name in workloads
                for instance in pi.app(name)["instances"]}

    def configure_server(self, settings: str) -> None:
        self.pull()
        self.flock.write({"apps/postgres/settings.yaml": SETTINGS % settings})
        self.flock.git("push", "covey@pi1:flock.git", "HEAD:main")

    def link_to_failing_server(self) -> None:
        """Ends with the app shop linked to a repaired PostgreSQL."""
        self.push("shop", PLAIN)
        self.shell("add", "postgres", "--node", "pi2")
        self.configure_server("{command: [/bin/false]}")
        before = self.pids("shop")
        for _ in range(2):
            head = self.in_cluster("rev-parse", "main")
            done = self.shell("add", "postgres", "--for", "shop", check=False)
            self.assertEqual(done.returncode, 3, done.stderr)
            self.assertIn("run again: add postgres --for shop", done.stderr)
            self.assertNotIn("Push a fix", done.stderr)
            self.assertEqual(self.in_cluster("rev-parse", "main~1"), head)
            self.assertEqual(self.pids("shop"), before)
        self.configure_server("")
        self.shell("add", "postgres", "--for", "shop")
        self.assertEqual(self.sql("shop", "SELECT 1"), "1")
