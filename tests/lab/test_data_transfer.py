"""agent-data alone: what arrives, what is refused, and what a failure leaves."""

import base64
import os
import random
import shutil
import socket
import sqlite3
import stat
import subprocess
import sysconfig
import tempfile
import threading
import time
import unittest
from collections.abc import Callable
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

import flock
from flock import eventually, run

USER = 2000000123
MIB = 1 << 20


def order(kind: str, source: str | Path, role: str = "send", key: bytes = bytes(32),
          folder: str = "f1", live: int = 0, keep: int = 9, size: int = 0, rate: int = 0) -> str:
    text = base64.urlsafe_b64encode(key).decode().rstrip("=")
    return f"copy 1 {role} {text} pi1 {kind} app.0 {folder} {live} {keep} {size} {rate} {source}\n"


def order_backup(**options: Any) -> str:
    return order("files", "instances/app.0", **options)


def describe(top: Path) -> dict:
    """Everything below top that a copy must preserve."""
    found = {}
    for folder, dirs, files in os.walk(top):
        for path in (Path(folder, name) for name in dirs + files):
            st = path.lstat()
            content = os.readlink(path) if path.is_symlink() else None
            if stat.S_ISREG(st.st_mode):
                content = (path.read_bytes(), st.st_mtime_ns, st.st_nlink)
            found[path.relative_to(top)] = (st.st_mode, st.st_uid, content)
    return found


def confined_children(process: subprocess.Popen) -> list[tuple[Path, int]]:
    """The root directory and the user of each child process."""
    found = []
    for pid in Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text().split():
        with suppress(OSError):
            user = Path(f"/proc/{pid}/status").read_text().partition("\nUid:")[2].split()[0]
            found.append((Path(f"/proc/{pid}/root").readlink(), int(user)))
    return found


class TransferTest(unittest.TestCase):
    def setUp(self):
        self.top = Path(tempfile.mkdtemp(prefix="covey data["))
        self.addCleanup(shutil.rmtree, self.top)
        self.top.chmod(0o755)
        self.state = self.top / "state"
        self.home = self.state / "instances/app.0"
        self.home.mkdir(parents=True)
        self.staged = self.state / "data/staging/app.0/files"
        self.groups: list[Path] = []  # the control groups that use the folder

    def start(self, verb: str, line: str, state: Path | None = None,
              connection: socket.socket | None = None) -> subprocess.Popen:
        process = subprocess.Popen(
            [flock.programs / "agent-data", verb, state or self.state, self.top, *self.groups],
            text=True, close_fds=False, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            preexec_fn=connection and (lambda: os.dup2(os.dup(connection.fileno()), 3)))
        self.addCleanup(process.wait)
        self.addCleanup(process.stdout.close)
        self.addCleanup(process.stdin.close)
        process.stdin.write(line)
        process.stdin.flush()
        return process

    @staticmethod
    def result(process: subprocess.Popen) -> str:
        return process.stdout.read().splitlines()[-1]

    def attempt(self, kind: str = "files", source: str | Path = "instances/app.0",
                **options: Any) -> str:
        return self.result(self.start("local", order(kind, source, **options)))

    def backup(self, **options: Any) -> Path:
        """Returns the new copy."""
        line = self.attempt(**options)
        self.assertRegex(line, "^done ")
        return self.state / "data/copies/app.0" / options.get("folder", "f1") / line.split()[1]

    def restore(self, copy: Path) -> str:
        return self.attempt("staged", copy.relative_to(self.state))

    def copies(self, folder: str = "f1") -> list[Path]:
        return sorted((self.state / "data/copies/app.0" / folder).iterdir())

    def give_to_user(self):
        run("chown", "-hR", f"{USER}:{USER}", self.home)

    def between(self, target: Path, keys: tuple[bytes, bytes] = (bytes(32), bytes(32)),
                make_order: Callable[..., str] = order_backup,
                **options: Any) -> tuple[list[subprocess.Popen], list[socket.socket]]:
        """Starts a sender and a receiver. Returns them, and the far end of each one's socket."""
        ends = []
        processes = []
        for verb, role, state, key in (("connect", "send", self.state, keys[0]),
                                       ("accept", "receive", target, keys[1])):
            own, far = socket.socketpair()
            with own:
                line = make_order(role=role, key=key, **options)
                processes.append(self.start(verb, line, state, own))
            self.addCleanup(far.close)
            ends.append(far)
        return processes, ends

    def carry(self, ends: list[socket.socket],
              change: Callable[[bytes, int], bytes] = lambda data, before: data) -> list[bytes]:
        """Connects both ends. Returns the list of what goes from the first to the second."""
        def pump(source: socket.socket, target: socket.socket, seen: list[bytes]) -> None:
            with suppress(OSError):
                while data := source.recv(65536):
                    target.sendall(change(data, sum(map(len, seen))) if source is ends[0] else data)
                    seen.append(data)
            with suppress(OSError):
                target.shutdown(socket.SHUT_RDWR)

        sent = []
        for arguments in ((*ends, sent), (*ends[::-1], [])):
            threading.Thread(target=pump, args=arguments, daemon=True).start()
        return sent

    def transfer_amid(self, change: Callable[[], object], target: Path,
                      is_due: Callable[[int], bool] = lambda sent: sent > MIB,
                      **options: Any) -> str:
        """Makes a transfer that stands still while `change` runs, once. `is_due` gets the number
        of bytes that were sent, with each part. Returns the id of a backup."""
        once = threading.Lock()

        def in_between(data: bytes, before: int) -> bytes:
            if is_due(before) and once.acquire(blocking=False):
                change()
            return data

        processes, ends = self.between(target, **options)
        self.carry(ends, in_between)
        results = [self.result(process) for process in processes]
        for result in results:
            self.assertRegex(result, "^done ")
        self.assertTrue(once.locked())
        return results[1].split()[1]


class Transfer(TransferTest):
    def pause_backup(self, target: Path) -> tuple[list[subprocess.Popen], threading.Event]:
        """Returns in the middle of a backup to `target`, which goes on when the event is set."""
        target.mkdir()
        paused, resumed = threading.Event(), threading.Event()

        def pause(data: bytes, before: int) -> bytes:
            if before > MIB // 4:
                paused.set()
                resumed.wait(flock.WAIT_S)
            return data

        processes, ends = self.between(target, live=1)
        self.carry(ends, pause)
        self.assertTrue(paused.wait(flock.WAIT_S))
        return processes, resumed

    def test_every_kind_of_file_comes_back(self):
        (self.home / "dir/empty").mkdir(parents=True)
        (self.home / "dir/a\nb *").write_text("odd name")
        (self.home / "file").write_bytes(os.urandom(100000))
        (self.home / "dir/hard").hardlink_to(self.home / "file")
        (self.home / "absolute").symlink_to("/etc/passwd")
        (self.home / "up").symlink_to("../..")
        (self.home / "secret").touch(0)
        os.mkfifo(self.home / "pipe")
        os.mknod(self.home / "socket", stat.S_IFSOCK | 0o600)
        with open(self.home / "sparse", "wb") as file:
            file.seek(20 * MIB)
            file.write(b"end")
        self.give_to_user()
        self.assertRegex(self.restore(self.backup(live=1)), "^done ")
        self.assertEqual(describe(self.staged), describe(self.home))
        self.assertLess((self.staged / "sparse").stat().st_blocks * 512, MIB)
        self.assertEqual((self.staged.stat().st_uid, self.staged.stat().st_mode & 0o007), (0, 0))

    def test_setuid_and_devices_are_left_out(self):
        (self.home / "shell").touch()
        (self.home / "shell").chmod(0o6755)
        os.mknod(self.home / "null", stat.S_IFCHR | 0o666, os.makedev(1, 3))
        files = self.backup() / "files"
        self.assertEqual([(p.name, stat.S_IMODE(p.stat().st_mode)) for p in files.iterdir()],
                         [("shell", 0o755)])

    def test_a_link_in_the_previous_copy_is_not_followed(self):
        outside = self.top / "outside"
        outside.mkdir()
        (outside / "key").write_text("secret")
        (self.home / "dir").symlink_to(outside)
        self.backup()
        (self.home / "dir").unlink()
        (self.home / "dir").mkdir()
        (self.home / "dir/key").write_text("public")
        shutil.copystat(outside / "key", self.home / "dir/key")
        self.assertEqual((self.backup() / "files/dir/key").read_text(), "public")

    def test_a_directory_that_becomes_a_link_during_the_copy_is_not_followed(self):
        outside = self.top / "outside"
        outside.mkdir()
        (outside / "key").write_text("secret")
        (self.home / "dir").mkdir()
        (self.home / "dir/key").write_text("public")
        (self.home / "big").write_bytes(os.urandom(3 * MIB))
        (self.home / "other name").hardlink_to(self.home / "big")  # so that it is not staged
        target = self.top / "other"
        processes, resumed = self.pause_backup(target)
        self.assertIn((self.home, 0), confined_children(processes[0]))
        (self.home / "dir").rename(self.home / "old")
        (self.home / "dir").symlink_to(outside)
        resumed.set()
        for process in processes:
            self.result(process)
        self.assertEqual(run("grep", "-r", "secret", target, check=False).stdout, "")

    def test_a_copy_has_the_time_of_its_instant_however_long_it_takes(self):
        (self.home / "big").write_bytes(os.urandom(3 * MIB))
        target = self.top / "other"

        def name_now() -> str:
            return time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(time.time()))

        processes, resumed = self.pause_backup(target)
        under_way = name_now()
        (self.home / "big").write_text("a write that the copy lacks")
        eventually(lambda: name_now() > under_way, "the clock stands still")
        resumed.set()
        copy = target / "data/copies/app.0/f1" / self.result(processes[1]).split()[1]
        self.assertEqual((copy / "files/big").stat().st_size, 3 * MIB)
        self.assertLessEqual(copy.name, under_way)

    def test_unchanged_files_are_shared_and_old_copies_pruned_per_folder(self):
        (self.home / "same").write_text("same")
        (self.home / "changing").write_text("1")
        old = self.backup(folder="old")
        first = self.backup(keep=2)
        (self.home / "changing").write_text("2")
        second = self.backup(keep=2)
        self.assertTrue((first / "files/same").samefile(second / "files/same"))
        self.assertEqual([(c / "files/changing").read_text() for c in (first, second)], ["1", "2"])
        third = self.backup(keep=2)
        self.assertEqual(self.copies(), [second, third])
        self.assertEqual(self.copies("old"), [old])

    def test_a_copy_does_not_get_the_id_of_an_earlier_folders_copy(self):
        (self.home / "file").touch()
        now = int(time.time())
        taken = [time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(now + n)) for n in range(600)]
        for name in taken:
            (self.state / "data/copies/app.0/old" / name).mkdir(parents=True)
        self.assertGreater(self.backup().name, taken[-1])

    def test_an_empty_folder_is_copied_like_any_other(self):
        (self.home / "file").touch()
        first = self.backup()
        (self.home / "file").unlink()
        second = self.backup(live=1)
        self.assertEqual(self.copies(), [first, second])
        self.assertRegex(self.restore(second), "^done ")
        self.assertEqual(describe(self.staged), {})

    def test_the_size_of_all_copies_is_bounded(self):
        made = []
        for _ in range(3):
            (self.home / "file").write_bytes(os.urandom(MIB))
            made.append(self.backup(size=5 * MIB // 2))
        self.assertEqual(self.copies(), made[1:])
        self.assertIn("raise backup.maxSize", self.attempt(size=MIB // 2))
        self.assertEqual(self.copies(), made[1:])

    def test_only_one_path_is_staged(self):
        for name in ("a*/b\\/c/d", "a*/b\\/other", "a*/other", "ab/b\\/c", "other"):
            (self.home / name).parent.mkdir(parents=True, exist_ok=True)
            (self.home / name).touch()
        only = base64.urlsafe_b64encode(b"a*/b\\/c").decode().rstrip("=")
        line = order("staged", "instances/app.0").replace("copy 1", f"copy 3 {only}")
        self.assertRegex(self.result(self.start("local", line)), "^done ")
        self.assertEqual(set(map(str, describe(self.staged))),
                         {"a*", "a*/b\\", "a*/b\\/c", "a*/b\\/c/d"})

    def test_a_damaged_copy_is_refused_and_not_built_on(self):
        (self.home / "file").write_text("good")
        first, second = self.backup(), self.backup()
        (second / "files/file").write_text("evil")
        shutil.copystat(self.home / "file", second / "files/file")
        self.assertIn("is damaged", self.attempt())
        self.assertTrue((first / "damaged").exists() and (second / "damaged").exists())
        self.assertIn("is damaged", self.restore(second))
        self.assertFalse(self.staged.exists())
        third = self.backup()
        self.assertEqual((third / "files/file").read_text(), "good")
        (third / "files/file").unlink()
        self.assertIn("is damaged", self.restore(third))

    def test_a_second_pass_finds_changes_that_kept_size_and_time(self):
        for name in ("file", "gone"):
            (self.home / name).write_text("old")
        self.assertRegex(self.attempt("staged", live=1), "^done ")
        (self.home / "gone").unlink()
        (self.home / "file").write_text("new")
        shutil.copystat(self.staged / "file", self.home / "file")
        self.assertRegex(self.attempt("staged"), "^done ")
        self.assertEqual(describe(self.staged), describe(self.home))

    def test_sqlite_files_are_consistent_while_they_are_written(self):
        def write(path: Path, mode: str, written: threading.Event, stop: threading.Event) -> None:
            with closing(sqlite3.connect(path, timeout=60)) as db:
                db.executescript(f"pragma journal_mode = {mode}; pragma synchronous = off;"
                                 "create table account (money, padding)")
                db.executemany("insert into account values (0, ?)", [(os.urandom(2000),)] * 1000)
                while not stop.wait(0.002):
                    for amount in (5, -5):
                        db.execute("update account set money = money + ? where rowid = ?",
                                   (amount, random.randint(1, 1000)))
                    db.commit()
                    written.set()

        (self.home / "a[1]").mkdir()
        stop = threading.Event()
        for mode in ("wal", "delete"):
            written = threading.Event()
            writer = threading.Thread(target=write,
                                      args=(self.home / "a[1]" / mode, mode, written, stop))
            writer.start()
            self.addCleanup(writer.join)
            self.addCleanup(stop.set)
            self.assertTrue(written.wait(flock.WAIT_S))
        files = self.backup(live=1) / "files/a[1]"
        self.assertEqual(sorted(p.name for p in files.iterdir()), ["delete", "wal"])
        for path in list(files.iterdir()):
            with closing(sqlite3.connect(path)) as db:
                self.assertEqual(db.execute("pragma integrity_check").fetchone(), ("ok",))
                self.assertEqual(db.execute("select count(*), sum(money) from account").fetchone(),
                                 (1000, 0))

    def test_sqlite_is_kept_inside_the_folder(self):
        victim = self.top / "victim"
        victim.write_text("untouched")
        fake = b"SQLite format 3\0".ljust(4096, b"x")
        (self.home / "fake").write_bytes(fake)
        for name in ("linked", "plain"):
            with closing(sqlite3.connect(self.home / name)) as db:
                db.executescript("pragma journal_mode = wal; create table t (a)")
        for suffix in ("-wal", "-shm", "-journal"):
            (self.home / f"linked{suffix}").symlink_to(victim)
        self.give_to_user()
        self.backup(live=1)
        first, second = self.backup(live=1) / "files", self.backup(live=1) / "files"
        self.assertEqual(victim.read_text(), "untouched")
        self.assertEqual((second / "fake").read_bytes(), fake)
        self.assertTrue((first / "plain").samefile(second / "plain"))
        owners = {p.lstat().st_uid for p in [*self.home.iterdir(), *second.iterdir()]}
        self.assertEqual(owners, {USER})

    def test_what_is_only_named_like_a_log_of_sqlite_is_copied(self):
        for name in ("linked", "notes"):
            with closing(sqlite3.connect(self.home / name)) as db:
                db.executescript("create table t (a)")
        (self.home / "linked-wal").symlink_to("elsewhere")
        (self.home / "notes-journal").mkdir()
        (self.home / "notes-journal/monday").write_text("rain")
        files = self.backup(live=1) / "files"
        self.assertTrue((files / "linked-wal").is_symlink())
        self.assertEqual((files / "notes-journal/monday").read_text(), "rain")

    def test_sqlite_waits_for_a_lock_as_the_owner_and_chrooted(self):
        with closing(sqlite3.connect(self.home / "db")) as db:
            db.executescript("create table t (a); begin exclusive")
            self.give_to_user()
            process = self.start("local", order("files", "instances/app.0", live=1))
            eventually(lambda: (self.home, USER) in confined_children(process),
                       "SQLite is not confined")
        self.assertRegex(self.result(process), "^done ")

    def test_a_copy_has_the_time_of_its_instant_however_long_its_stage_takes(self):
        with closing(sqlite3.connect(self.home / "db")) as db:
            db.executescript("create table t (a); begin exclusive")
            self.give_to_user()
            process = self.start("local", order_backup(live=1))
            eventually(lambda: (self.home, USER) in confined_children(process), "no snapshot")
            instant = time.time()
            eventually(lambda: time.time() > instant + 8, "the clock stands still")
        later = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(instant + 7))
        self.assertLess(self.result(process).split()[1], later)

    def test_a_full_disk_keeps_the_copies_and_its_reserve(self):
        (self.state / "data").mkdir()
        run("mount", "-t", "tmpfs", "-o", "size=8m", "tmpfs", self.state / "data")
        self.addCleanup(run, "umount", self.state / "data")
        (self.home / "small").write_text("small")
        first = self.backup()
        (self.home / "big").write_bytes(os.urandom(10 * MIB))
        self.assertIn("the disk is full", self.attempt(size=100 * MIB))
        self.assertIn("11 MiB are needed", self.attempt("staged"))
        self.assertEqual(self.copies(), [first])

    def test_the_stream_is_encrypted_and_authenticated(self):
        content = os.urandom(MIB)
        (self.home / "telling-name").write_bytes(content)
        target = self.top / "other"
        target.mkdir()
        processes, ends = self.between(target, keys=(bytes(32), bytes([1]) * 32))
        self.carry(ends)
        self.assertIn("does not have the key", self.result(processes[1]))
        processes, ends = self.between(target)
        self.carry(ends, lambda data, before: data if before < MIB // 2 else data[::-1])
        self.assertIn("does not authenticate", self.result(processes[1]))
        self.assertEqual(list(target.glob("data/copies/*/*/*")), [])
        processes, ends = self.between(target)
        sent = self.carry(ends)
        self.assertEqual([self.result(p).split()[0] for p in processes], ["done", "done"])
        self.assertNotIn(content[5000:5032], b"".join(sent))
        self.assertNotIn(b"telling-name", b"".join(sent))

    def test_an_interrupted_transfer_leaves_no_copy(self):
        (self.home / "big").write_bytes(os.urandom(8 * MIB))
        target = self.top / "other"
        target.mkdir()
        for victim in (0, 1):
            processes, ends = self.between(target, rate=MIB // 2)
            self.carry(ends)
            eventually(lambda: list(target.glob("data/copies/*/*/part/files/.big*")), "no bytes")
            processes[victim].kill()
            self.assertIn("the other node was lost", self.result(processes[1 - victim]))
            self.assertEqual(list(target.glob("data/copies/*/*/2*")), [])
        self.result(self.start("sweep", "\n", target))
        self.assertEqual(list(target.glob("data/copies/*/*/*")), [])
        process = self.start("local", order("staged", "instances/app.0", rate=MIB // 2))
        process.stdout.readline()
        process.stdin.close()  # as when agentd dies
        self.assertRegex(self.result(process), "^failed ")
        self.assertEqual(list(self.staged.parent.iterdir()), [])

    def test_a_file_dated_after_2038_is_copied_or_named(self):
        run("touch", "-d", "2100-01-01", self.home / "photo")
        self.assertRegex(self.attempt(), "^done " if sysconfig.get_config_var("SIZEOF_TIME_T") > 4
                         else "^failed .*photo is dated after 2038.*touch")
        run("touch", self.home / "photo")
        self.assertTrue((self.backup(folder="f2") / "files/photo").exists())


if __name__ == "__main__":
    flock.main()
