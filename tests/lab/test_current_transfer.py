"""agent-data alone: a round of a current copy, and a backup that patches an expired one."""

import os
import random
import resource
import shutil
import sqlite3
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import flock
from test_data_transfer import MIB, TransferTest, describe, order

FOLDER = "00000000000000f1"
ORIGIN = "00000000000000a1"


def fill(path: Path, mode: str, rows: int) -> None:
    with closing(sqlite3.connect(path)) as db:
        db.executescript(f"pragma journal_mode = {mode}; create table account (money, padding)")
        db.executemany("insert into account values (0, ?)",
                       [(os.urandom(2000),) for _ in range(rows)])
        db.commit()


def pay(db: sqlite3.Connection) -> None:
    for amount in (5, -5):
        db.execute("update account set money = money + ? where rowid = ?",
                   (amount, random.randint(1, 1000)))
    db.commit()


def query(path: Path, statement: str) -> tuple:
    with closing(sqlite3.connect(f"{path.as_uri()}?immutable=1", uri=True)) as db:
        return db.execute(statement).fetchone()


def count_written(action: Callable[[], object]) -> int:
    """The bytes that the processes of action have written to disks."""
    os.sync()
    before = resource.getrusage(resource.RUSAGE_CHILDREN).ru_oublock
    action()
    return (resource.getrusage(resource.RUSAGE_CHILDREN).ru_oublock - before) * 512


def measure(top: Path) -> int:
    return sum(path.lstat().st_blocks * 512 for path in top.rglob("*"))


class RoundTest(TransferTest):
    def mount(self, path: Path, size: str) -> None:
        path.mkdir(parents=True)
        flock.run("mount", "-t", "tmpfs", "-o", f"size={size}", "tmpfs", path)
        self.addCleanup(flock.run, "umount", path)

    def order_round(self, epoch: int = 1, folder: str = FOLDER, **options: object) -> str:
        return order("current", "instances/app.0", folder=folder, live=1, **options).replace(
            "copy 1", f"copy 5 {epoch} {ORIGIN}")

    def try_round(self, **options: object) -> str:
        return self.result(self.start("local", self.order_round(**options)))

    def whole(self) -> Path:
        copy = self.state / "data/current/app.0"
        return copy / "ab"[int((copy / "info").read_text().split()[7])]

    def round(self) -> Path:
        self.assertRegex(self.try_round(), "^done ")
        return self.whole()


class Rounds(RoundTest):
    def test_each_side_follows_the_folder(self):
        rng = random.Random(93)
        for _ in range(12):
            for name in rng.sample(["a", "b", "c", "d", "e"], 3):
                path = self.home / name
                shutil.rmtree(path, ignore_errors=True)
                kind = rng.choice(["file", "file", "folder", "link", "gone"])
                if kind != "file" or path.is_symlink():
                    path.unlink(missing_ok=True)
                if kind == "folder":
                    path.mkdir()
                    path /= "inner"
                if kind == "link":
                    path.symlink_to(self.top)
                elif kind != "gone":
                    path.write_bytes(rng.randbytes(rng.choice([10, 70000])))
                    os.utime(path, (1, 1))  # so that only the content tells
            (self.home / "always").touch()
            self.assertEqual(describe(self.round()), describe(self.home))

    def test_a_round_that_is_cut_off_leaves_the_whole_side(self):
        file = self.home / "file"
        file.write_bytes(os.urandom(4 * MIB))
        self.round()
        whole = self.round()
        before, other = describe(whole), whole.with_name("ab".replace(whole.name, "")) / "file"
        file.write_bytes(os.urandom(4 * MIB))
        process = self.start("local", self.order_round(rate=MIB // 4))
        flock.eventually(lambda: other.read_bytes()[:99] == file.read_bytes()[:99], "no patch")
        process.stdin.close()
        process.wait()
        self.assertEqual((self.whole(), describe(whole)), (whole, before))
        shutil.copystat(file, other)  # a power cut may keep the time and lose the blocks
        flock.eventually(lambda: self.try_round().startswith("done"), "the copy stays locked")
        self.assertEqual(describe(self.whole()), describe(self.home))

    def test_a_round_costs_what_has_changed(self):
        self.mount(self.top / "data/snapshots", "200m")
        upload = self.home / "upload"
        upload.write_bytes(os.urandom(MIB))
        fill(self.home / "db", "wal", 10000)
        with closing(sqlite3.connect(self.home / "db")) as db:
            for _ in range(3):
                pay(db)
                self.round()
            with upload.open("rb") as file:
                os.fsync(file.fileno())
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            os.sync()
            pay(db)
            before = (self.whole().with_name("ab".replace(self.whole().name, "")) / "db").stat()
            written = count_written(self.round)
        self.assertTrue(os.path.samestat(before, (self.whole() / "db").stat()))
        self.assertLess(written, 2 * MIB)
        self.assertEqual(flock.run("fincore", "-nbo", "RES", upload).stdout.strip(), "0")

    def test_a_stage_on_the_card_is_patched(self):
        self.mount(self.top / "data/snapshots", "1m")
        fill(self.home / "large", "wal", 35000)  # it goes through SQLite's backup API
        fill(self.home / "small", "wal", 10000)
        with (closing(sqlite3.connect(self.home / "large")) as large,
              closing(sqlite3.connect(self.home / "small")) as small):
            def change(statement: str) -> int:
                for db in (large, small):
                    db.executescript(statement)
                written = count_written(self.round)
                for name, db in (("large", large), ("small", small)):
                    self.assertEqual(query(self.whole() / name, "pragma quick_check"), ("ok",))
                    total = "select count(*), sum(money) from account"
                    self.assertEqual(query(self.whole() / name, total),
                                     db.execute(total).fetchone())
                return written

            costs = [change("update account set money = money + 1 where rowid = 9") for _ in "abc"]
            self.assertLess(costs[-1], 10 * MIB)
            change("delete from account where rowid > 34000; vacuum")
        (self.home / "large").unlink()
        self.round()
        self.assertEqual([path.name for path in self.state.glob("data/snapshots/*/*/bases/*")],
                         ["small"])

    def test_holes_stay_holes(self):
        sparse = self.home / "downloads/file"
        sparse.parent.mkdir()
        with sparse.open("wb") as file:
            file.seek(3 * MIB)
            file.write(b"middle")
            file.truncate(6 * MIB)
        with (self.home / "reserved").open("wb") as file:  # so that no total shows the holes
            flock.run("fallocate", "--keep-size", "--length", "7M", file.name)
        (self.home / "link").hardlink_to(sparse)
        for mode in (0o600, 0o640, 0o644):
            sparse.chmod(mode)
            for copy in (self.round(), self.backup(live=1) / "files"):
                flock.run("diff", "-r", copy, self.home)
                self.assertEqual((copy / "downloads/file").stat().st_mode & 0o777, mode)
                self.assertTrue((copy / "link").samefile(copy / "downloads/file"))
        self.assertLess(measure(self.state / "data"), MIB)

    def test_a_folder_gets_a_copy_while_there_is_room(self):
        self.mount(self.state / "data/current", "20m")
        (self.home / "file").write_bytes(os.urandom(5 * MIB))
        self.round()
        before = describe(self.round())
        (self.home / "more").write_bytes(os.urandom(10 * MIB))
        self.assertRegex(self.start("local", self.order_round()).stdout.read(),
                         "^failed .* too full")
        self.assertEqual(describe(self.whole()), before)

    def test_a_round_for_a_database_alone_keeps_the_rest_equal(self):
        folder = self.home / "a[1]/b"
        folder.mkdir(parents=True)
        fill(folder / "db", "wal", 1000)
        (folder / "upload").write_text("first")
        self.give_to_user()
        changes = [None, None, None, lambda: (folder / "upload").write_text("later"), None, None,
                   lambda: (self.home / "new").mkdir(), None, None,
                   lambda: (folder / "upload").unlink(), None, None]
        with closing(sqlite3.connect(folder / "db")) as db:
            for change in changes:
                pay(db)
                if change:
                    change()
                copied, wanted = ({path: found for path, found in describe(top).items()
                                   if not path.name.startswith("db")}
                                  for top in (self.round(), self.home))
                self.assertEqual(copied, wanted)
                self.assertTrue((self.whole() / "a[1]/b/db").exists())

    def test_a_writer_without_a_busy_timeout_never_fails(self):
        def write(path: Path, stop: threading.Event) -> None:
            with closing(sqlite3.connect(path, timeout=0)) as db:
                db.execute("pragma synchronous = off")
                while not stop.wait(0.05):
                    pay(db)

        stop, modes = threading.Event(), ("wal", "delete", "truncate", "persist")
        for mode in modes:
            fill(self.home / mode, mode, 1000)
        with ThreadPoolExecutor() as pool:
            writers = [pool.submit(write, self.home / mode, stop) for mode in modes]
            try:
                for _ in range(10):
                    self.round()
                    for path in (self.whole() / mode for mode in modes):
                        self.assertEqual(query(path, "pragma integrity_check"), ("ok",))
                        self.assertEqual(query(path, "select count(*), sum(money) from account"),
                                         (1000, 0))
            finally:
                stop.set()
            for writer in writers:
                writer.result()

    def test_nothing_else_replaces_the_copy(self):
        (self.home / "file").write_text("data")
        self.assertRegex(self.try_round(epoch=2), "^done ")
        before = describe(self.whole())
        (self.home / "file").write_text("other data")
        self.assertIn("another folder", self.try_round(epoch=1))
        self.assertIn("another folder", self.try_round(epoch=3, folder=ORIGIN))
        self.assertEqual(describe(self.whole()), before)

    def test_the_copy_follows_a_folder_that_becomes_empty(self):
        (self.home / "file").write_text("data")
        self.round()
        self.round()
        (self.home / "file").unlink()
        self.assertEqual(describe(self.round()), {})

    def test_a_backup_patches_the_database_of_an_expired_one(self):
        fill(self.home / "db", "wal", 1000)
        made = []
        with closing(sqlite3.connect(self.home / "db")) as db:
            for number in range(5):
                db.execute("update account set money = ? where rowid = 1", (number,))
                db.commit()
                file = self.backup(live=1, keep=2) / "files/db"
                made.append(self.enterContext(file.open("rb")))  # its inode stays its own
        self.assertTrue(os.path.sameopenfile(made[0].fileno(), made[3].fileno()))
        self.assertEqual([query(copy / "files/db", "select money from account")
                          for copy in self.copies() if copy.name[0].isdigit()], [(3,), (4,)])
        self.assertRegex(self.restore(file.parent.parent), "^done ")


if __name__ == "__main__":
    flock.main()
