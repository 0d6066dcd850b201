"""Single files from the copies of another Pi, and a history that its size limit shortens."""

import contextlib
import json
import os
import shutil
import sqlite3

import data_lab
import flock
from flock import eventually, fixture

ODD = "a [b]*/c\\ ä"


def notes(size: str) -> dict[str, str]:
    return {"apps/notes/notes.yaml": fixture(
        "notes", ["sleep", "1d"], data="keep", nodeSelector={"disk": "ssd"},
        backup={"schedule": "0 0 29 2 *", "maxSize": size, "verify": {"suspend": True}})}


class File(data_lab.DataTest):
    """One after the other."""

    @classmethod
    def prepare(cls):
        cls.flock.apply({"cluster.yaml": flock.CLUSTER, **notes("5Mi")})

    def back_up(self) -> str:
        return json.loads(self.must("data", "backup", "notes", "-o", "json").stdout)["copy"]["id"]

    def test_1_one_file_comes_back(self):
        home = self.kept("notes").state / "instances/notes.0"
        here = self.flock.folder / "here"
        here.mkdir()
        (home / ODD).parent.mkdir()
        (home / ODD).write_text("odd")
        (home / "way-out").symlink_to("/etc")
        (home / "started.txt").write_text("first")
        (home / "started.txt").chmod(0o4755)
        first = self.back_up()
        (home / "started.txt").write_text("the second")
        self.back_up()
        self.back_up()
        (home / "started.txt").unlink()
        processes = self.pi1.processes()

        with contextlib.chdir(here):
            printed = self.type(data_lab.block("Read an old version of a file").strip())
        self.assertEqual(printed.count(" pi2 "), 2 + printed.count("from pi2 "), printed)
        self.assertEqual((here / "started.txt").read_text(), "the second")
        self.refused("exists already", "data", "export", "notes", "--file", "started.txt",
                     "--to", str(here))
        self.must("data", "export", "notes", "--file", f"{home}/started.txt", first,
                  "--to", f"{here}/first")
        self.assertEqual((here / "first").read_text(), "first")
        self.assertEqual((here / "first").stat().st_mode & 0o7000, 0)
        self.assertEqual(self.must("data", "export", "notes", "--file", ODD, "--to", "-").stdout,
                         "odd")
        self.flock.must(self.pi2, "data", "export", "notes", "--file", "a [b]*/", "--to", str(here))
        self.assertEqual((here / ODD).read_text(), "odd")
        self.assertEqual(self.pi1.processes(), processes)
        self.assertFalse((home / "started.txt").exists())

    def test_2_nothing_outside_the_folder_is_shown(self):
        self.refused("found in no backup", "data", "list", "notes", "--file", "way-out/passwd")
        self.refused("a path inside the data folder", "data", "export", "notes",
                     "--file", "../info")
        self.refused("has no version 0bad", "data", "export", "notes", "--file", "started.txt",
                     "0bad")
        group = (self.pi1.run / "agent.sock").stat().st_gid
        said = self.pi1.ctl("data", "list", "notes", "--file", "started.txt", user="nobody",
                            group=group)
        self.assertIn("only root", said.stderr)

    def test_2a_a_folder_that_was_set_aside(self):
        home = self.kept("notes").state / "instances/notes.0"
        here = self.flock.folder / "logs"
        here.mkdir()
        (home / "note").write_text("backed up")
        copy = self.back_up()
        (home / "note").write_text("set aside")
        with contextlib.closing(sqlite3.connect(self.flock.folder / "n.db")) as db:
            db.executescript("pragma journal_mode=wal; create table t(x); insert into t values(7)")
            for name in ("n.db", "n.db-wal"):
                shutil.copy(self.flock.folder / name, home)
        self.must("restore", "notes", f"{copy}@pi2")
        aside = self.item("notes")["others"][0]["id"]
        got = self.must("data", "export", "notes", "--file", "note", "--to", "-")
        self.assertEqual(got.stdout, "backed up")
        self.assertIn(f"is from {copy}", got.stderr)
        self.refused("not set aside", "data", "export", "notes", "--file", "n.db",
                     "--to", str(here))
        self.refused("without n.db-wal", "data", "export", "notes", "--file", "n.db", aside,
                     "--to", "-")
        self.must("data", "export", "notes", "--file", "n.db", aside, "--to", f"{here}/other.db")
        with contextlib.closing(sqlite3.connect(here / "other.db")) as db:
            self.assertEqual(db.execute("select x from t").fetchall(), [(7,)])

    def test_3_a_short_history_is_reported(self):
        home = self.kept("notes").state / "instances/notes.0"
        for _ in range(3):
            (home / "video").write_bytes(os.urandom(2 << 20))
            self.back_up()
        eventually(lambda: "reach back only 0 hours: raise backup.maxSize" in self.pi1.headline(),
                   self.pi1.headline)
        self.must("--timeout", "60", "wait", "healthy")
        self.flock.apply(notes("50Mi"))
        self.back_up()
        eventually(lambda: "All good" in self.pi1.headline(), self.pi1.headline)


if __name__ == "__main__":
    flock.main()
