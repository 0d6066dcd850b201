"""SQLite data leaves an ext4 card that root has filled to the last block."""

import contextlib
import sqlite3
import tarfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import card_lab
import flock
from app_lab import AppTest, server

# One database stays open, with its row only in the write-ahead log. The other has no log or index.
DATABASES = """import os, sqlite3
for name in ("closed", "open"):
    db = sqlite3.connect(os.path.expanduser(f"~/{name}.db"))
    db.executescript("PRAGMA journal_mode = WAL; CREATE TABLE IF NOT EXISTS t AS SELECT random()")
    if name == "closed":
        db.close()
"""
TOO_LARGE_FOR_MEMORY = 65 << 20


def read_rows(folder: Path) -> list[object]:
    rows = []
    for name in ("closed", "open"):
        with contextlib.closing(sqlite3.connect(next(folder.rglob(f"{name}.db")))) as db:
            rows += db.execute("SELECT * FROM t").fetchall()
    return rows


class FullCardData(AppTest):
    make = card_lab.Flock

    def test_it_is_backed_up_exported_and_moved(self) -> None:
        self.push("notes", {"serve": f"{DATABASES}{server('v1')['serve']}",
                            "Procfile": "web: python3 serve\n"})
        self.flock.settle()
        full = next(pi for pi in self.flock.pis if "notes.0" in dict(pi.processes()))
        other, folder = self.flock.other(full), full.state / "instances/notes.0"
        rows, archive = read_rows(folder), self.flock.folder / "notes.tar.gz"
        with contextlib.closing(sqlite3.connect(full.state / "large.db")) as db:
            db.execute(f"CREATE TABLE t AS SELECT zeroblob({TOO_LARGE_FOR_MEMORY})")
        card_lab.fill(full)

        self.flock.must(full, "data", "backup", "notes")
        self.assertIn("on another Pi", full.ctl("data", "export", "notes", "--to", archive).stderr)
        self.flock.must(other, "data", "export", "notes", "--to", str(archive))
        with tarfile.open(archive) as tar:
            tar.extractall(self.flock.folder / "export")
        self.assertEqual(read_rows(self.flock.folder / "export"), rows)
        self.assertEqual(list(full.run.rglob("*.db")), [])

        flock.run("mount", "-o", f"remount,size={TOO_LARGE_FOR_MEMORY}", self.flock.run_folder)
        (full.state / "large.db").rename(folder / "large.db")
        card_lab.fill(full)
        self.assertIn("data move needs none", full.ctl("data", "backup", "notes").stderr)
        self.flock.must(full, "data", "move", "notes", other.name)
        self.assertEqual(read_rows(other.state / "instances/notes.0"), rows)
        self.assertFalse(folder.exists(), "the previous folder was not set aside")


class FullDuringPush(AppTest):
    make = card_lab.Flock

    def test_the_push_says_that_the_release_runs(self) -> None:
        gate = self.flock.folder / "gate"
        command = f"web: until [ -e {gate} ]; do sleep 0.1; done; python3 serve\n"
        with ThreadPoolExecutor() as pool:
            push = pool.submit(self.flock.git, "push", "covey@pi1:notes.git", "main", check=False,
                               folder=self.commit("notes", {"Procfile": command, **server("v1")}))
            flock.eventually(lambda: self.pi1.instances().get("notes.0", {}).get("state")
                             == "running", self.pi1.headline, 2 * flock.WAIT_S)
            for pi in self.flock.pis:
                flock.eventually(lambda pi=pi: pi.app("notes"), pi.headline)
            card_lab.fill(self.pi1)
            gate.touch()
        self.assertRegex(push.result().stderr, r"(?s)covey: ready: .*has this push all the same")


if __name__ == "__main__":
    flock.main()
