"""Settings, jobs, stop and start, files and a .env file with only "ssh covey@PI"."""

import contextlib
import io
import os
import shlex
import sqlite3
import subprocess
import tarfile
from unittest import mock

import flock
from app_lab import AppTest, server
from flock import eventually

# It keeps one connection open, and its rows stay in the WAL.
NOTES = """import http.server, os, sqlite3
db = sqlite3.connect("notes.db", isolation_level=None)
db.executescript("pragma journal_mode=wal; create table if not exists note(text)")
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        if self.path != "/":
            db.execute("insert into note values (?)", [self.path[1:]])
        self.send_response(200)
        self.end_headers()
        self.wfile.write(" ".join(row[0] for row in db.execute("select * from note")).encode())
http.server.HTTPServer(("", int(os.environ["PORT"])), Handler).serve_forever()
"""
DOTENV = '# shop\r\nTOKEN=abc\r\nexport GREETING="grüß ${secret:a/b}"\r\nEMPTY=\r\nPORT=3000\r\n'


class SecondWeek(AppTest):
    @classmethod
    def prepare(cls) -> None:
        cls.let_sandbox_see_agentctl()

    def piped(self, command: str, data: bytes = b"", pi: str = "pi1", status: int = 0) -> bytes:
        """The output of the command, or its errors if it is to fail."""
        done = subprocess.run([self.ssh, f"covey@{pi}", command], input=data, capture_output=True,
                              check=False)
        self.assertEqual(done.returncode, status, done.stderr)
        return done.stdout if status == 0 else done.stderr

    def read_notes(self, database: bytes) -> list[str]:
        path = self.flock.folder / "read.db"
        path.write_bytes(database)
        with contextlib.closing(sqlite3.connect(path)) as db:
            return [row[0] for row in db.execute("select * from note")]

    def test_1_an_app_gets_its_settings_before_its_first_push(self) -> None:
        self.piped("config shop import", DOTENV.encode("utf-16"))
        said = self.shell("settings", "shop", "set", "resources.limits.memory=200Mi",
                          "jobs.mail.schedule=0 3 * * *", "jobs.mail.command=sh mail").stderr
        self.assertIn("waits for its first push", said)
        self.assertNotIn("abc", self.in_cluster("show", "main:apps/shop/settings.yaml"))
        self.push("shop", {"Procfile": "web: python3 serve\n", **server("v1"),
                           "mail": 'echo "$TOKEN $PATH $PWD" > sent\n'})
        self.expect("shop", "/GREETING", "v1 grüß ${secret:a/b}")
        self.assertIn("resources.limits.memory=200Mi\n", self.shell("settings", "shop").stdout)
        self.assertIn(b"mean resources.limits.memory?",
                      self.piped("settings shop set memory=1Gi", status=2))

        self.assertIn(b"earlier settings", self.piped("rollback shop --settings", status=1))
        self.piped("config shop import", b"TOKEN=other\nGREETING=hello")
        self.expect("shop", "/TOKEN", "v1 other")
        self.piped("rollback shop --settings")
        self.expect("shop", "/TOKEN", "v1 abc")

        self.shell("cron", "run", "shop-mail", "--wait")
        self.assertEqual(self.piped("run shop cat sent"),
                         self.piped("""run shop sh -c 'echo "abc $PATH $PWD"'"""))

        with mock.patch.dict(os.environ, FORCED="allow all push-only shop"):
            for command in ("settings shop set user=root", "settings welcome", "stop welcome",
                            "settings shop unset resources", "files welcome get a", "doctor",
                            "rollback shop --settings"):
                self.assertIn(b"this key", self.piped(command, status=5))
            self.piped("stop shop")
        eventually(lambda: not self.pi1.instances("shop").get("shop.0", {}).get("pid"),
                   "shop still runs")
        eventually(lambda: "shop is stopped" in self.get("shop", "/", "-H", "Accept: text/html"),
                   "its page does not say so")
        self.piped("start shop")
        self.expect("shop", "/TOKEN", "v1 abc")

    def test_2_a_live_database_goes_out_and_in(self) -> None:
        self.push("notes", {"Procfile": "web: python3 serve\n", "serve": NOTES})
        self.expect("notes", "/", "")
        self.get("notes", "/one")
        for pi in ("pi1", "pi2"):
            database = self.piped("files notes get notes.db", pi=pi)
            self.assertEqual(self.read_notes(database), ["one"])

        path = self.flock.folder / "other.db"
        with contextlib.closing(sqlite3.connect(path)) as db:
            db.executescript("pragma page_size=1024; create table note(text); "
                             "insert into note values ('two')")
        other = path.read_bytes()
        self.assertIn(b"--force", self.piped("files notes put notes.db", other, status=6))
        for damaged in (b"", b"text", other[:1024] + b"\xff" * 1024):
            self.piped("files notes put notes.db --force", damaged, status=1)
        self.assertEqual(self.get("notes"), "one")
        self.piped("files notes put notes.db --force", other)
        self.assertEqual(self.get("notes", "/three"), "two three")
        replaced = self.piped("run notes sh -c 'cat ~/files-replaced/*/notes.db'")
        self.assertEqual(self.read_notes(replaced), ["one"])

        picture = os.urandom(300_000)
        with subprocess.Popen([self.ssh, "covey@pi1", "files notes put cut"], stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as client:
            client.stdin.write(picture)
            client.stdin.flush()
            client.stdout.close()  # as sshd does when the connection is lost
        self.piped("run notes test -e cut", status=1)
        self.piped(f"files notes put {shlex.quote('uploads/-a b.png')}", picture)
        archive = self.piped("files notes get .")
        self.piped("files notes put ~/copy/", archive)
        self.assertIn(b"--force", self.piped("files notes put ~/copy/", archive, status=6))
        self.piped("files notes put ~/copy/ --force", archive)
        self.assertEqual(self.piped("run notes sh -c 'cat ~/files-replaced/*/uploads/*'"), picture)
        with tarfile.open(fileobj=io.BytesIO(self.piped("files notes get ~/copy"))) as tar:
            self.assertNotIn("notes.db-wal", tar.getnames())
            self.assertEqual(tar.extractfile("uploads/-a b.png").read(), picture)
            self.assertEqual(self.read_notes(tar.extractfile("notes.db").read()), ["two", "three"])
        self.assertNotIn(b".covey-files", self.piped("run notes sh -c 'ls -a ~'"))

    def test_3_a_job_runs_while_the_other_pi_is_off(self) -> None:
        self.push("clock", {"Procfile": "web: python3 serve\n", **server("v1")})
        self.assertIn(b"jobs.tick.command=",
                      self.piped("settings clock set jobs.tick.schedule=@yearly", status=2))
        self.shell("settings", "clock", "set", "jobs.tick.schedule=@yearly",
                   "jobs.tick.command=echo ran >> ticks")
        self.shell("cron", "run", "clock-tick", "--wait")
        home = getattr(self, self.piped("run clock printenv NODE_NAME").decode().strip())
        other = self.flock.other(home)
        self.flock.settle()
        self.flock.power_off(other)
        eventually(lambda: home.member(other.name)["state"] == "dead", "it is not missed")
        self.shell("cron", "run", "clock-tick", "--wait", "--timeout", "60", pi=home.name)
        self.assertEqual(self.piped("run clock cat ticks", pi=home.name), b"ran\nran\n")

        self.flock.power_on(other)
        self.flock.settle()
        self.flock.power_off(home)
        eventually(lambda: "clock-tick may miss its runs: clock" in other.text("cron"),
                   lambda: other.text("cron"))


if __name__ == "__main__":
    flock.main()
