"""What a pushed app writes beside its code is data."""

import sqlite3
import tarfile
from contextlib import closing
from pathlib import Path

import card_lab
import flock
from flock import eventually
from safe_lab import SafeTest

# It answers a GET with its version, and a POST with the value of that Python expression.
SERVE = """import http.server, os, socketserver, subprocess
from store import *
VERSION = open("version").read()
assert VERSION != "broken"
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self, text=VERSION):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(text.encode())
    def do_POST(self):
        self.do_GET(str(eval(self.rfile.read(int(self.headers["Content-Length"])))))
socketserver.TCPServer.allow_reuse_address = True
socketserver.TCPServer(("", int(os.environ["PORT"])), Handler).serve_forever()
"""
# The connection stays open, so the newest rows are only in the write-ahead log.
STORE = """import functools, sqlite3
@functools.cache
def db():
    connection = sqlite3.connect("db.sqlite3", isolation_level=None, timeout=60)
    connection.execute("pragma journal_mode=wal")
    connection.execute("create table if not exists notes(text unique)")
    return connection
def add(note): db().execute("insert or ignore into notes values(?)", (note,))
def notes(): return " ".join(row[0] for row in db().execute("select text from notes order by 1"))
"""
WEB = "web: python3 serve\n"
APP = {"Procfile": WEB, "serve": SERVE, "store.py": STORE, "static/logo": "1", "version": "1"}
CRON = """apiVersion: covey.dev/v1
kind: CronWorkload
metadata: {name: slow-job}
spec:
  schedule: "0 0 29 2 *"
  command: [python3, -c, "import store, signal; store.add('job'); signal.pause()"]
  workingDir: ${self:buildDir}
  buildFrom: slow
  dataFrom: slow
---
apiVersion: covey.dev/v1
kind: Workload
metadata: {name: slow-reader}
spec:
  command: [sh, -c, "touch app/x || echo refused >reader; exec sleep infinity"]
  dataFrom: slow
"""
SETTINGS = """apiVersion: covey.dev/v1
kind: Settings
spec: {workloads: {%s}}
"""


def adding(process: str, then: str = "pass") -> str:
    """A line of the Procfile."""
    return f"{process}: python3 -c \"import store, signal; store.add('{process}'); {then}\"\n"


class AppFiles(SafeTest):
    make = card_lab.Flock  # the lab's own file system may be one that cannot hold a layer

    def ask(self, app: str, expression: str) -> str:
        return self.get(app, "/", "--data-binary", expression)

    def sh(self, app: str, command: str) -> str:
        return self.ask(app, f"subprocess.getoutput({command!r})")

    def deploy(self, app: str, files: dict[str, str]) -> str:
        said = self.push(app, files)
        self.expect(app, "/", files["version"])
        return said

    def await_copy(self, app: str) -> None:
        eventually(lambda: [copy for item in self.pi1.items("data") for copy in item["copies"]
                            if item["name"] == f"{app}.0" and copy["node"] != item["node"]],
                   "the data was not copied")

    def commit_database(self, app: str) -> None:
        with closing(sqlite3.connect(self.commit(app, {}) / "db.sqlite3")) as db:
            db.execute("create table local(text)")

    def test_1_files_survive_a_push_and_are_copied(self) -> None:
        self.deploy("notes", APP)
        self.assertEqual(self.sh("notes", "ls -d __pycache__"), "__pycache__")
        self.assertIn("no files yet", self.push("notes", None, "main:master"))
        self.ask("notes", "add('a')")
        photo = self.sh("notes", "mkdir static/up; echo me >new; mv new static/up/photo;"
                                 "rm static/logo; realpath static/up/photo")
        self.await_copy("notes")

        # A backup that did not see the program's locks would have removed its log.
        self.ask("notes", "add('b')")
        archive = self.flock.folder / "notes.tar.gz"
        self.flock.must(self.pi1, "data", "export", "notes", "--to", archive)
        with tarfile.open(archive) as tar:
            self.assertEqual({Path(entry.name).name for entry in tar
                              if entry.name.startswith("files/") and not entry.isdir()},
                             {"db.sqlite3", "photo"})
        layer = self.home("notes").state / "instances/notes.0/app"
        self.assertTrue((layer / "db.sqlite3-wal").exists())

        self.commit_database("notes")
        said = self.deploy("notes", {"version": "2", "static/logo": "2", "Procfile": WEB
                                     + adding("release") + adding("worker", "signal.pause()")})
        self.assertRegex(said, r"stay in use: db.sqlite3\s+remote: .*git rm --cached")
        self.assertRegex(said, r"are back: static/logo\s+remote: .*git rm FILE")
        eventually(lambda: self.ask("notes", "notes()") == "a b release worker", "rows are missing")
        self.assertEqual(self.sh("notes", f"cat {photo} static/logo"), "me\n2")
        self.shell("run", "notes", "python3", "-c", "import store; store.add('x')", input="")
        self.assertEqual(self.ask("notes", "notes()"), "a b release worker x")

    def test_2_rollbacks_a_move_a_power_cut_and_a_restore(self) -> None:
        def check(version: str, rows: str) -> None:
            self.expect("diary", "/", version)
            self.assertEqual(self.ask("diary", "notes()"), rows)
            self.assertEqual(self.sh("diary", "tail -1 store.py"), "# mine")

        self.deploy("diary", {**APP, "Procfile": WEB + adding("release")})
        self.sh("diary", "echo '# mine' >>store.py; chmod +x version")
        self.push("diary", {"version": "broken", "store.py": STORE + "# new"}, succeeds=False)
        check("1", "release")
        self.assertIn("app-replaced: store.py", self.deploy("diary", {"version": "2"}))
        self.assertEqual(self.sh("diary", "tail -1 store.py"), "# new")
        self.ask("diary", "add('a')")
        self.shell("rollback", "diary")
        check("1", "a release")

        home = self.flock.other(self.home("diary"))
        self.flock.must(home, "data", "move", "diary", home.name)
        check("1", "a release")
        self.ask("diary", "add('b')")
        self.flock.await_votes()
        self.flock.power_off(home)
        self.flock.power_on(home)
        self.flock.settle()
        check("1", "a b release")

        self.flock.must(home, "data", "backup", "diary")
        self.sh("diary", "rm db.sqlite3*")
        self.flock.must(home, "restore", "diary", home.newest_copy("diary"))
        check("1", "a b release")

    def test_3_a_release_step_beside_a_version_without_data(self) -> None:
        self.deploy("late", APP)
        self.deploy("late", {"version": "2", "Procfile": WEB + adding("release")})
        self.assertEqual(self.ask("late", "notes()"), "release")

    def test_4_a_job_shares_the_files_and_does_not_block_a_push(self) -> None:
        self.deploy("slow", APP)
        self.pull()
        self.flock.apply({"apps/slow/job.yaml": CRON})
        eventually(lambda: self.sh("slow", "cat ~/reader") == "refused", "it may write")
        home = self.home("slow")
        home.kill()  # the job must find the overlay without the agent that started the app
        home.start()
        self.flock.settle()
        self.flock.must(home, "cron", "run", "slow-job")
        eventually(lambda: self.ask("slow", "notes()") == "job", "the job's row is missing")
        self.deploy("slow", {"version": "2"})
        self.assertEqual(self.ask("slow", "notes()"), "job")

    def test_5_start_first_stops_first_once_there_is_data(self) -> None:
        self.deploy("eager", APP)
        self.pull()
        self.flock.apply({"apps/eager/settings.yaml":
                          SETTINGS % "eager: {updateStrategy: {order: StartFirst}}"})
        self.deploy("eager", {"version": "2"})
        self.ask("eager", "add('a')")
        self.deploy("eager", {"version": "3"})
        self.assertEqual(self.ask("eager", "notes()"), "a")

    def test_6_another_user_keeps_the_files_and_null_makes_them_read_only(self) -> None:
        self.deploy("admin", APP)
        self.ask("admin", "add('a')")
        self.pull()
        self.flock.apply({"apps/admin/settings.yaml": SETTINGS % "admin: {user: root}"})
        eventually(lambda: self.sh("admin", "id -u") == "0", "it does not run as root")
        self.assertEqual(self.ask("admin", "add('b') or notes()"), "a b")
        self.flock.apply({"apps/admin/settings.yaml":
                          SETTINGS % "admin: {build: {writable: null}}"})
        eventually(lambda: "Read-only" in self.sh("admin", "touch x"), "it can still write")
        self.assertIn("db.sqlite3", self.sh("admin", "ls ~/app"))


if __name__ == "__main__":
    flock.main()
