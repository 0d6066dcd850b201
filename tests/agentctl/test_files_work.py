"""The side of "files" that runs beside a container, without a cluster.

test_files_work.py AGENTCTL, as root
"""

import contextlib
import gzip
import io
import os
import signal
import sqlite3
import subprocess
import sys
import tarfile
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import trees
from polling import eventually

PROGRAM = Path(sys.argv.pop(1)).resolve()
SEEDS = range(4)
MOUNTS = [("volume", "db", "/data"), ("project", "uploads", "/www/uploads"),
          ("volume", "thumbs", "/www/uploads/thumbs"), ("project", "site.conf", "/www/site.conf"),
          ("file", "key", "/secrets/key"), ("tmpfs", "", "/www/cache")]
LARGE = 1 << 20  # more than the pipes between tar and the test hold


def pack(folder, *names):
    return subprocess.check_output(["tar", "--sparse", "--xattrs", "-cf", "-", "-C", folder,
                                    *(names or ["."])])


def archive(*entries):
    """An entry is a name, and a file's bytes or the attributes of another kind."""
    data = io.BytesIO()
    with tarfile.open(fileobj=data, mode="w") as tar:
        for name, content in entries:
            entry, is_file = tarfile.TarInfo(name), isinstance(content, bytes)
            for key, value in ({"size": len(content)} if is_file else content).items():
                setattr(entry, key, value)
            tar.addfile(entry, io.BytesIO(content) if is_file else None)
    return data.getvalue()


def link(target, kind=tarfile.SYMTYPE):
    return {"type": kind, "linkname": str(target)}


def read_files(data):
    with tarfile.open(fileobj=io.BytesIO(data)) as tar:
        return {entry.name: tar.extractfile(entry).read() for entry in tar if entry.isfile()}


class FilesWork(unittest.TestCase):
    def setUp(self):
        self.top = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.home = self.top / "home"
        self.root, self.db = self.home / "containers/web/app", self.home / "volumes/db"
        self.write(self.root / "www/index.html", "page")
        self.write(self.top / "files/key", "secret")
        (self.root / "srv").symlink_to("/www")
        self.env = {"HOME": self.home, "COVEY_IMAGE_ROOT": self.root,
                    "COVEY_IMAGE_FILES": self.top / "files",
                    "COVEY_IMAGE_VOLUMES": "db\nthumbs\nold_db\n",
                    "COVEY_IMAGE_MOUNTS": "".join(f"{kind}\tw\t{source}\t{path}\n"
                                                  for kind, source, path in MOUNTS)}

    def write(self, path, text):
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)

    def start(self, *words):
        return subprocess.Popen([PROGRAM, "files-work", "--", *words], env=self.env,
                                stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                stderr=subprocess.PIPE)

    def work(self, *words, data=b"", succeeds=True):
        with self.start(*words) as process:
            output, errors = process.communicate(data)
        self.said = errors.decode(errors="replace")
        self.assertEqual(process.returncode == 0, succeeds, self.said)
        return output

    def describe_all(self):
        """Without the date of the data folder, in which the scratch folders come and go."""
        return {**trees.describe(self.top), "home": None, "home/containers/web/app": None}

    def refuse(self, path, data, cause, *options):
        before = self.describe_all()
        self.work("put", path, *options, data=data, succeeds=False)
        self.assertRegex(self.said, cause)
        self.assertEqual(self.describe_all(), before)

    def test_a_folder_goes_in_and_out_as_it_was(self):
        self.db.mkdir(parents=True)
        for seed in SEEDS:
            given, back = self.top / f"given{seed}", self.top / f"back{seed}"
            trees.make(given, seed)
            wanted = trees.describe(given)
            path = "/data/" if seed == 0 else f"/new/{seed}/"
            self.work("put", path, data=gzip.compress(pack(given)) if seed % 2 else pack(given))
            self.assertEqual(trees.describe(self.db if seed == 0 else self.root / path[1:]), wanted)
            back.mkdir()
            subprocess.run(["tar", "--xattrs", "--xattrs-include=*", "-xf", "-", "-C", back],
                           input=self.work("get", path), check=True)
            self.assertEqual(trees.describe(back), wanted)

    def test_a_copy_of_a_busy_file_has_its_attributes(self):
        trees.make(self.db, 0)
        for path in self.db.rglob("*"):
            os.utime(path, follow_symlinks=False)
        self.work("put", "/again/", data=self.work("get", "/data"))
        self.assertEqual(trees.describe(self.root / "again"), trees.describe(self.db))

    def test_the_volumes_of_docker_find_theirs(self):
        host = self.top / "docker"
        for seed, name in enumerate(("my_wiki_db", "wiki_old_db", "other_db", "wikidb")):
            trees.make(host / name / "_data", seed, count=8)
        self.refuse("~/volumes/", pack(host, "my_wiki_db", "wikidb"), "no volume wikidb.*thumbs")
        self.refuse("~/volumes/", pack(host, "my_wiki_db", "other_db"), "another folder")
        self.refuse("~/volumes/wiki_db/", pack(host / "wikidb/_data"), "no volume wiki_db")
        for path in ("~/volumes/db", "~/volumes", "/data"):
            self.refuse(path, pack(host / "wikidb/_data"), "with a slash")
        self.refuse("/data/one", b"text", "first files")
        self.work("put", "~/volumes/", data=pack(host, "my_wiki_db", "wiki_old_db"))
        self.assertCountEqual(self.said.splitlines(), [
            "my_wiki_db is for the volume db.", "wiki_old_db is for the volume old_db.",
            "The volume thumbs has no data yet."])
        for name, volume in (("my_wiki_db", "db"), ("wiki_old_db", "old_db")):
            self.assertEqual(trees.describe(self.home / "volumes" / volume),
                             trees.describe(host / name / "_data"))

    def test_an_archive_without_an_entry_for_its_top(self):
        self.work("put", "/data/", data=archive(("table", {"uid": 999, "gid": 998})))
        self.assertEqual(trees.describe(self.db)["."][:3], ("drwxr-xr-x", 999, 998))
        self.work("put", "/data/", "force", data=archive(("other", b"root's")))
        self.assertEqual(trees.describe(self.db)["."][:3], ("drwxr-xr-x", 999, 998))
        self.work("put", "/data/", "no-same-owner",
                  data=archive(("from/windows", {"uid": 197609, "mode": 0o666})))
        self.assertEqual(trees.describe(self.db)["from/windows"][:3], ("-rw-r--r--", 999, 998))

    def test_the_project_folder_gets_its_usual_owner(self):
        self.work("put", "/www/uploads/", data=archive(("one", b"photo")))
        self.assertEqual((self.home / "project").stat().st_uid, 1000)

    def test_both_verbs_see_the_mounts(self):
        files = {"uploads/one": b"photo", "uploads/thumbs/one": b"small", "site.conf": b"green"}
        self.write(self.root / "www/uploads/covered", "by the mount")
        self.write(self.home / "project/site.conf", "red")
        with (self.home / "project/site.conf").open() as mounted:
            self.work("put", "/srv/", "force", data=archive(*files.items()))
            self.assertEqual(mounted.read(), "green")
        self.assertEqual((self.home / "volumes/thumbs/one").read_text(), "small")
        self.assertEqual(next(self.home.glob("files-replaced/*/site.conf")).read_text(), "red")
        self.assertEqual(read_files(self.work("get", "/srv")), {**files, "index.html": b"page"})
        self.assertIn("/www/cache exists only in the memory", self.said)
        self.assertEqual(self.work("get", "/secrets/key"), b"secret")
        self.refuse("/www/", archive(("new", b"x"), ("cache/x", b"x")), "only in the memory")
        self.work("put", "/www/", "force",
                  data=archive(("cache", {"type": tarfile.DIRTYPE}), ("site.conf", b"")))
        self.assertEqual(self.work("get", "/www/site.conf"), b"green")
        self.refuse("/secrets/key", b"x", "secret or a config", "force")
        self.refuse("/www/", archive(("new", b"x"), ("uploads/thumbs/one", b"x")), "--force")

    def test_a_broken_archive_changes_nothing(self):
        self.write(self.db / "a", "old")
        whole = archive(("a", b"new"), ("zeros", bytes(2048)), ("b", b"\n" * 600))
        end = len(whole.rstrip(b"\0")) + 424
        broken = [whole[:size] for size in range(0, end + 1, 256)]
        broken += [gzip.compress(whole)[:-4], whole.replace(b"\n", b"\r\n"),
                   whole.decode().encode("utf-16"), b"text"]
        for data in broken:
            self.refuse("/data/", data, "nothing was changed", "force")

    def test_an_interrupted_upload_changes_nothing(self):
        self.db.mkdir(parents=True)
        before = self.describe_all()
        for path in ("/data/", "/data/file"):
            with self.start("put", path) as process:
                process.stdin.write(archive(("a", bytes(LARGE)), ("b", bytes(LARGE)))[:-LARGE])
                process.stdin.flush()
                process.send_signal(signal.SIGTERM)
                self.assertNotEqual(process.wait(), 0)
            self.assertEqual(self.describe_all(), before)

    def test_an_archive_stays_in_the_app(self):
        outside = self.top / "outside"
        self.write(outside / "file", "mine")
        before = trees.describe(outside)
        self.db.mkdir(parents=True)
        for entries in ([("../../../outside/file", b"x")],
                        [("out", link(outside)), ("out/file", b"x")],
                        [("out", link("../../../outside")), ("out/file", b"x")],
                        [("hard", link(outside / "file", tarfile.LNKTYPE))]):
            self.refuse("/data/", archive(*entries), "nothing was changed", "force")
        self.work("put", "/data/", data=archive(("out", link(outside))))
        self.work("put", "/data/", "force", data=archive(("out/file", b"x")))
        self.assertEqual(self.work("get", f"{outside}/file"), b"x")
        self.work("put", "~/volumes/db/out/file", "force", data=b"y")
        self.assertEqual(trees.describe(outside), before)

    def get_during(self, path, change):
        with self.start("get", path) as process:
            first = process.stdout.read(1)
            change()
            output = first + process.stdout.read()
            self.said = process.stderr.read().decode()
        return process.returncode, output

    def test_get_gives_one_instant_or_fails(self):
        names = [f"busy{number}" for number in range(8)]
        for name in ("old", "older", *names):
            self.write(self.db / name, "1" * LARGE)
        for name in ("old", "older"):
            os.utime(self.db / name, (0, 0))
        status, output = self.get_during(
            "/data", lambda: [self.write(self.db / name, "2") for name in (*names, "new")])
        self.assertEqual((status, set(read_files(output).values())), (0, {b"1" * LARGE}))

        def overwrite():
            with (self.db / "old").open("r+b") as file:
                file.write(os.urandom(LARGE))
            os.utime(self.db / "old", (0, 0))

        for path in ("/data/old", "/data"):
            status, output = self.get_during(path, overwrite)
            self.assertNotEqual(status, 0)
            self.assertIn("has changed", self.said)
        self.refuse("/copy/", output, "nothing was changed")
        status, output = self.get_during(
            "/data/older", lambda: os.truncate(self.db / "older", 2 * LARGE))
        self.assertEqual((status, output), (0, b"1" * LARGE))

    def test_files_that_change_together_stay_together(self):
        """The writer keeps "first" equal to "second", or one ahead."""
        self.db.mkdir(parents=True)
        script = ("i=0; while :; do i=$((i + 1)); for name in first second; do "
                  "echo $i >../next; mv ../next $name; done; sleep 0.0$((i % 10)); done")
        with subprocess.Popen(["sh", "-c", script], cwd=self.db) as writer:
            try:
                eventually((self.db / "second").exists, "the writer has not begun")
                for _ in range(10):
                    with self.start("get", "/data") as process:
                        output, errors = process.communicate()
                    if process.returncode != 0:
                        self.assertIn(b"has changed", errors)
                        continue
                    files = read_files(output)
                    self.assertIn(int(files["first"]) - int(files["second"]), (0, 1))
            finally:
                writer.kill()

    def test_a_database_arrives_with_its_log_and_is_replaced_in_place(self):
        given = self.top / "given"
        given.mkdir()
        with contextlib.closing(sqlite3.connect(given / "app.db", isolation_level=None)) as db:
            db.executescript("pragma journal_mode=wal; create table t(a); insert into t values (1)")
            first, wanted = pack(given), trees.describe(given)
            db.execute("insert into t values (2)")
            second = pack(given)
        self.work("put", "/data/", data=first)
        self.assertEqual(trees.describe(self.db), wanted)
        with contextlib.closing(sqlite3.connect(self.db / "app.db")) as db:
            self.assertEqual(db.execute("select a from t").fetchall(), [(1,)])
            self.refuse("/data/", archive(("app.db", b"text")), "is a SQLite database", "force")
            self.work("put", "/data/", "force", data=second)
            self.assertEqual(db.execute("select a from t").fetchall(), [(1,), (2,)])
            self.assertEqual(list(read_files(self.work("get", "/data"))), ["app.db"])


if __name__ == "__main__":
    os.umask(0o022)
    unittest.main()
