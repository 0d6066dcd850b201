"""agent-data alone: the watcher of a folder, and the rounds that copy only what has changed."""

import ctypes
import hashlib
import itertools
import mmap
import os
import random
import shutil
import signal
import sqlite3
import subprocess
import threading
import time
from collections.abc import Callable
from contextlib import closing, suppress
from pathlib import Path

import flock
from test_current_transfer import RoundTest, fill, query
from test_data_transfer import MIB, describe

IN_ACCESS = 0x1
RECENT_S = 11  # more than LOOK_RECENT_MS
MANY = 600  # more than LOOK_PAUSE_PATHS_MAX
NAMES = ("a", "b", "c", "a.b", "#c", " d *", "e\n[\\", "a-journal")
SEEDS = range(*map(int, os.environ.get("COVEY_SEEDS", "0 3").split()))
LIBC = ctypes.CDLL(None)
LIBC.mmap.restype = ctypes.c_void_p


class Mapping:
    """Unlike Python's own, it keeps no descriptor."""

    def __init__(self, path: Path) -> None:
        with path.open("r+b") as file:
            self.at = ctypes.c_void_p(LIBC.mmap(None, 1, mmap.PROT_WRITE, mmap.MAP_SHARED,
                                                file.fileno(), ctypes.c_long(0)))

    def write(self) -> None:
        ctypes.memset(self.at, (ctypes.string_at(self.at, 1)[0] + 1) % 256, 1)

    def close(self) -> None:
        LIBC.munmap(self.at, 1)


def is_accessed(paths: list[Path], action: Callable[[], object]) -> bool:
    events = LIBC.inotify_init1(os.O_NONBLOCK)
    for path in paths:
        LIBC.inotify_add_watch(events, bytes(path), IN_ACCESS)
    with open(events, "rb", buffering=0) as reports:
        action()
        return bool(reports.read(4096))


class WatcherTest(RoundTest):
    def setUp(self) -> None:
        super().setUp()
        self.bystander = self.home / "bystander/inner"
        self.bystander.mkdir(parents=True)
        (self.bystander / "file").write_text("it never changes")

    def watch(self, *wrapper: str) -> None:
        """Starts a watcher, and makes the rounds that give both sides its stamps."""
        self.watcher = subprocess.Popen(
            [*wrapper, flock.programs / "agent-data", "watch", self.state, self.top, "app.0"],
            text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.addCleanup(self.watcher.communicate)
        self.look()
        self.round()
        self.round()
        self.look()  # it reads the status of each file that those have opened

    def look(self) -> int:
        assert self.watcher.stdin and self.watcher.stdout
        print(file=self.watcher.stdin, flush=True)
        while (line := self.watcher.stdout.readline()) == "changed\n":
            pass
        self.was_scan = line.startswith("scan ")
        return int(line.split()[1])

    def scan(self) -> int:
        """By a new watcher, whose socket is elsewhere."""
        return int(subprocess.run(
            [flock.programs / "agent-data", "watch", self.state, self.top / "other", "app.0"],
            input="\n", text=True, capture_output=True, check=True).stdout.split()[1])

    def copied(self) -> int:
        return int((self.state / "data/current/app.0/info").read_text().split()[5])

    def walks(self, action: Callable[[], object]) -> bool:
        """Whether it lists a directory that has not changed, in the folder or in the copy."""
        sides = self.state.glob("data/current/app.0/?/bystander/inner")
        return is_accessed([self.bystander, *sides], action)

    def round_with_change(self, change: Callable[[], object]) -> None:
        """The change comes while rsync reads a file that is not staged."""
        other = self.whole().with_name("ab".replace(self.whole().name, ""))
        name = f"bulk{time.monotonic()}"
        (self.home / name).write_bytes(os.urandom(2 * MIB))
        (self.home / f"{name}.link").hardlink_to(self.home / name)
        process = self.start("local", self.order_round(rate=MIB))
        flock.eventually(lambda: any(other.glob(f"{name}*")), "no patch")
        process.send_signal(signal.SIGSTOP)
        change()
        process.send_signal(signal.SIGCONT)
        self.assertRegex(self.result(process), "^done ")

    def expect_equal(self, where: str = "") -> None:
        folder, copy = describe(self.home), describe(self.whole())
        self.assertEqual([p for p in {*copy, *folder} if copy.get(p) != folder.get(p)], [], where)

    def expect_copied(self, may_walk: bool = False) -> None:
        """The change is seen, and reaches both sides."""
        self.assertNotEqual(self.look(), self.copied())
        for _ in "ab":
            self.assertLessEqual(self.walks(self.round), may_walk)
            self.expect_equal()
            self.assertEqual((self.look(), self.copied()), (self.scan(),) * 2)


class Program:
    """Does to a directory what programs do, at random. All files have one of a few sizes, and often
    the same time, so that neither tells them apart."""

    def __init__(self, top: Path, outside: Path, seed: int) -> None:
        self.top, self.outside, self.rng = top, outside, random.Random(seed)
        self.steps = [getattr(self, name) for name in dir(self) if name.startswith("do_")]
        self.steps += [self.do_write, self.do_make_directories, self.do_rename] * 2

    def pick(self, kind: Callable[[Path], bool] = Path.exists) -> Path:
        paths = sorted(Path(folder, name) for folder, dirs, files in os.walk(self.top)
                       for name in dirs + files)
        return self.rng.choice([p for p in paths if not p.is_symlink() and kind(p)]
                               or [self.top / "nothing"])

    def name(self) -> Path:
        folders = sorted(folder for folder, _, _ in os.walk(self.top))
        path = Path(self.rng.choice(folders), self.rng.choice(NAMES))
        if path.is_symlink() or path.is_fifo():
            path.unlink()
        return path

    def fill(self, path: Path) -> None:
        path.write_bytes(self.rng.randbytes(self.rng.choice([9, 9, 9, 300000, MIB])))
        if self.rng.random() < 0.5:
            os.utime(path, (1, 1))

    def do_write(self) -> None:
        self.fill(self.name())

    def do_overwrite(self) -> None:
        with self.pick(Path.is_file).open("r+b") as file:
            file.write(self.rng.randbytes(9))

    def do_make_directories(self) -> None:
        path = self.name() / self.rng.choice(NAMES)
        path.mkdir(parents=True)
        self.fill(path / self.rng.choice(NAMES))

    def do_rename(self) -> None:
        self.pick().rename(self.name())

    def do_swap(self) -> None:
        first, second, aside = self.pick(Path.is_dir), self.pick(Path.is_dir), self.outside / "swap"
        if not first.is_relative_to(second) and not second.is_relative_to(first):
            first.rename(aside)
            second.rename(first)
            aside.rename(second)

    def do_leave_or_return(self) -> None:
        away, path = self.outside / "away", self.pick(Path.is_dir)
        if away.exists():
            self.fill(away / "late")
            away.rename(self.name())
        elif all(inner.is_dir() or inner.lstat().st_nlink == 1 for inner in path.rglob("*")):
            path.rename(away)

    def do_remove(self) -> None:
        path = self.pick()
        shutil.rmtree(path) if path.is_dir() else path.unlink()

    def do_link(self) -> None:
        self.name().hardlink_to(self.pick(Path.is_file))

    def do_write_through_a_passing_link(self) -> None:
        link = self.name().with_name("passing")
        link.hardlink_to(self.pick(Path.is_file))
        self.fill(link)
        link.unlink()

    def do_make_symlink(self) -> None:
        self.name().symlink_to(self.outside / "nothing")

    def do_make_pipe(self) -> None:
        os.mkfifo(self.name())

    def do_chmod(self) -> None:
        self.pick().chmod(self.rng.choice([0o700, 0o750, 0o755]))

    def do_truncate(self) -> None:
        os.truncate(self.pick(Path.is_file), self.rng.choice([0, 9, MIB]))

    def run(self, steps: int) -> None:
        for _ in range(steps):
            with suppress(OSError):  # such as a name that exists
                self.rng.choice(self.steps)()


class AtRandom(WatcherTest):
    def begin(self, seed: int) -> Program:
        top, outside = self.home / f"seed{seed}", self.top / f"outside{seed}"
        top.mkdir()
        outside.mkdir()
        return Program(top, outside, seed)

    def test_each_round_makes_the_copy_equal(self) -> None:
        self.watch()
        for seed in SEEDS:
            program = self.begin(seed)
            for number in range(20):
                before, where = describe(self.home), f"seed {seed}, round {number}"
                for _ in range(program.rng.randint(1, 3)):
                    program.run(program.rng.randint(1, 5))
                    if program.rng.random() < 0.5:
                        self.look()
                self.assertEqual(self.look(), self.scan(), where)
                if describe(self.home) != before:
                    self.assertNotEqual(self.look(), self.copied(), where)
                self.round()
                self.expect_equal(where)
                self.assertEqual(self.look(), self.copied(), where)
            shutil.rmtree(program.top)
        self.assertFalse(self.walks(self.look))

    def test_rounds_beside_a_program_leave_nothing_behind(self) -> None:
        self.watch()
        for seed in SEEDS:
            program = self.begin(seed)
            for number in range(3):
                thread = threading.Thread(target=program.run, args=(150,))
                thread.start()
                while thread.is_alive():
                    self.try_round()
                for _ in "ab":
                    self.assertEqual(self.look(), self.scan())
                    self.round()
                    self.expect_equal(f"seed {seed}, turn {number}")
            shutil.rmtree(program.top)

    def copy_amid(self, change: Callable[[], object], kind: str) -> Path:
        """Returns the files of a first round or a backup, in the middle of which `change` runs."""
        (self.home / "bulk").write_bytes(os.urandom(2 * MIB))
        shutil.rmtree(self.state / "data/current", ignore_errors=True)
        if kind == "current":
            self.transfer_amid(change, self.state, make_order=self.order_round)
            return self.whole()
        backup = self.transfer_amid(change, self.state, live=1)
        self.assertRegex(self.restore(self.state / "data/copies/app.0/f1" / backup), "^done ")
        return self.staged

    def test_a_whole_transfer_catches_up_with_few_changes_and_with_many(self) -> None:
        self.watch()
        for seed, kind, uploads in itertools.product(SEEDS, ("current", "files"), (0, MANY)):
            program = self.begin(seed)
            program.run(30)

            def change(program: Program = program, uploads: int = uploads) -> None:
                program.run(30)
                for number in range(uploads):
                    (program.top / f"upload{number}").write_text(str(number))

            copy = describe(self.copy_amid(change, kind))
            folder = describe(self.home)
            differing = [path for path in {*copy, *folder} if copy.get(path) != folder.get(path)]
            self.assertEqual(differing, [], f"seed {seed}, {kind}, {uploads} uploads")
            shutil.rmtree(program.top)
            shutil.rmtree(program.outside)


class Cases(WatcherTest):
    def use_own_disk(self) -> Path:
        """The receiver's sync then leaves the folder's pages dirty, as on two Pis."""
        disk = self.top / "disk"
        flock.run("mkfs.ext4", "-q", "-I", "256", "-d", self.home, disk, "16M")
        flock.run("mount", "-o", "loop", disk, self.home)
        self.addCleanup(flock.run, "umount", "--lazy", self.home)
        return disk

    def test_a_change_is_told_at_once_and_a_look_reads_no_directory(self) -> None:
        self.watch()
        self.assertFalse(self.walks(self.look))
        (self.home / "new").touch()
        assert self.watcher.stdout
        self.assertEqual(self.watcher.stdout.readline(), "changed\n")
        self.assertFalse(self.walks(self.look) or self.was_scan)
        self.expect_copied()

    def test_directories_links_and_removals_need_no_walk(self) -> None:
        self.watch()
        (self.home / "new/deep").mkdir(parents=True)
        (self.home / "new/deep/file").write_bytes(os.urandom(MIB))
        (self.home / "link").hardlink_to(self.home / "new/deep/file")
        self.expect_copied()
        (self.home / "new").rename(self.home / "renamed")
        self.expect_copied()
        shutil.rmtree(self.home / "renamed")
        self.expect_copied()

    def test_writes_through_mappings(self) -> None:
        self.use_own_disk()
        for name in ("early", "late"):
            (self.home / name).write_bytes(bytes(4096))
        early = Mapping(self.home / "early")
        self.watch()
        late = Mapping(self.home / "late")
        self.look()
        for mapping in (early, late, early, late):
            mapping.write()
            self.expect_copied()
        for mapping in (early, late):
            mapping.write()
            mapping.close()
            self.expect_copied()

    def test_a_page_that_stays_dirty_hides_no_write(self) -> None:
        self.use_own_disk()
        (self.home / "file").write_bytes(bytes(4096))
        mapping = Mapping(self.home / "file")
        self.addCleanup(mapping.close)
        self.watch()
        mapping.write()
        written = time.time()
        flock.eventually(lambda: time.time() > written + RECENT_S, "the file stays recent")
        self.expect_copied()
        mapping.write()
        self.expect_copied()

    def mount_overlay(self) -> Path:
        layer, lower, work, view = self.home / "app", *(self.top / n for n in ("l", "w", "v"))
        for path in (layer, lower, work, view):
            path.mkdir()
        (lower / "pushed").write_bytes(bytes(4096))
        flock.run("mount", "-t", "overlay", "-o",
                  f"lowerdir={lower},upperdir={layer},workdir={work}", "overlay", view)
        self.addCleanup(flock.run, "umount", view)
        return view

    def test_writes_through_an_overlay(self) -> None:
        view = self.mount_overlay()
        self.watch()
        may_walk = [int(n) for n in os.uname().release.split(".")[:2]] < [6, 5]
        for _ in range(2):
            with (view / "pushed").open("r+b") as file:
                file.write(os.urandom(9))
            self.expect_copied(may_walk)
        mapping = Mapping(view / "pushed")
        self.addCleanup(mapping.close)
        self.look()
        for _ in range(2):
            mapping.write()
            self.expect_copied(may_walk)

    def test_an_older_kernel_has_a_layer_scanned(self) -> None:
        (self.home / "app").mkdir()
        self.watch("setarch", "--uname-2.6")
        self.assertTrue(self.walks(self.look) and self.walks(self.round))

    def test_writes_from_another_mount_namespace(self) -> None:
        (self.home / "file").touch()
        self.watch()
        flock.run("unshare", "--mount", "sh", "-ec", 'mount --bind "$0" /mnt; echo x >>/mnt/file',
                  self.home)
        self.expect_copied()

    def test_a_write_through_a_link_in_a_directory_that_is_not_yet_watched(self) -> None:
        (self.home / "file").touch()
        self.watch()
        (self.home / "new").mkdir()
        (self.home / "new/link").hardlink_to(self.home / "file")
        (self.home / "new/link").write_text("a change")
        (self.home / "new/link").unlink()
        self.expect_copied()

    def test_a_write_through_a_link_in_a_cache(self) -> None:
        (self.home / "app/cache").mkdir(parents=True)
        os.setxattr(self.home / "app", "trusted.covey.caches", b"cache")
        (self.home / "file").touch()
        self.watch()
        (self.home / "app/cache/other").write_text("no change")
        self.assertEqual(self.look(), self.copied())
        (self.home / "app/cache/link").hardlink_to(self.home / "file")
        self.round()
        (self.home / "app/cache/link").write_text("a change")
        self.assertEqual((self.round() / "file").read_text(), "a change")
        self.assertFalse((self.whole() / "app/cache").exists())

    def test_a_database_whose_log_alone_changes(self) -> None:
        fill(self.home / "db", "wal", 10)
        with closing(sqlite3.connect(self.home / "db", isolation_level=None)) as db:
            db.execute("update account set money = -1")
            self.watch()
            for money in (1, 2, 3):
                db.execute("update account set money = ?", [money])
                self.assertNotEqual(self.look(), self.copied())
                self.assertFalse(self.walks(self.round))
                self.assertEqual(query(self.whole() / "db", "select min(money) from account"),
                                 (money,))
                db.execute("select * from account").fetchall()
                self.assertEqual(self.look(), self.copied())
        self.expect_copied()

    def test_reports_that_overflow_lead_to_a_scan(self) -> None:
        many = int(Path("/proc/sys/fs/fanotify/max_queued_events").read_text())
        (self.home / "file").touch()
        self.watch()
        self.watcher.send_signal(signal.SIGSTOP)
        for number in range(many):
            (self.home / str(number)).symlink_to("passing")
            (self.home / str(number)).unlink()
        (self.home / "file").write_text("this is not reported")
        self.watcher.send_signal(signal.SIGCONT)
        self.assertTrue(self.walks(self.look))
        self.expect_copied(may_walk=True)
        (self.home / "file").write_text("this is")
        self.expect_copied()

    def test_a_folder_that_the_kernel_refuses_to_watch_is_scanned(self) -> None:
        self.watch("unshare", "--map-root-user")
        self.assertTrue(self.walks(self.look) and self.was_scan)
        (self.bystander / "file").write_text("it does change")
        self.expect_copied(may_walk=True)

    def test_a_new_watcher_knows_nothing_of_the_time_before_it(self) -> None:
        (self.home / "file").touch()
        self.watch()
        self.watcher.kill()
        (self.home / "file").unlink()
        self.watch()
        self.expect_equal()

    def test_a_folder_that_is_replaced(self) -> None:
        self.watch()
        self.home.rename(self.top / "aside")
        shutil.copytree(self.top / "aside", self.home)
        (self.home / "new").touch()
        self.expect_copied(may_walk=True)

    def test_a_disk_that_was_unmounted(self) -> None:
        disk = self.use_own_disk()
        self.watch()
        flock.run("umount", self.home)
        flock.run("mount", "-o", "loop", disk, self.home)
        (self.home / "new").touch()
        self.expect_copied(may_walk=True)

    def test_a_round_after_a_failed_one_compares_all(self) -> None:
        self.watch()
        other = self.whole().with_name("ab".replace(self.whole().name, ""))
        (self.home / "file").write_bytes(os.urandom(4 * MIB))
        process = self.start("local", self.order_round(rate=MIB // 4))
        flock.eventually((other / "file").exists, "no patch")
        assert process.stdin
        process.stdin.close()
        process.wait()
        (other / "bystander/left over").touch()
        flock.eventually(lambda: self.try_round().startswith("done"), "the copy stays locked")
        self.expect_equal()

    def test_a_second_instant_has_what_was_outside_of_the_first_scope(self) -> None:
        for name in ("a/gone", "b/written"):
            (self.home / name).parent.mkdir()
            (self.home / name).write_text("first")
        self.watch()
        for change in ((self.home / "a/gone").unlink, lambda: (self.home / "b/written").touch()):
            self.round_with_change(change)
            self.expect_equal()

    def test_a_file_that_only_the_second_instant_had_is_removed(self) -> None:
        self.watch()
        self.round_with_change((self.home / "job").touch)
        (self.home / "job").unlink()
        self.expect_copied()

    def test_a_large_file_that_is_overwritten_is_staged_at_once_the_next_time(self) -> None:
        self.mount(self.top / "data/snapshots", "1m")
        (self.home / "large").write_bytes(b"page" * (17 * MIB))
        self.watch()

        def overwrite() -> None:
            with (self.home / "large").open("r+b") as file:
                file.write(os.urandom(9))

        self.round_with_change(overwrite)
        overwrite()
        self.expect_copied()
        base = self.state / "data/snapshots/app.0/current/bases/large"
        self.assertTrue(base.read_bytes() == (self.home / "large").read_bytes())

    def test_the_hole_at_the_end_of_a_file_is_not_read(self) -> None:
        """rsync would read this one for hours."""
        size = 1 << 42
        with (self.home / "mapped").open("wb", buffering=0) as file:
            file.truncate(size)

        def write(number: int) -> None:
            with (self.home / "mapped").open("r+b") as file:
                file.seek(number * MIB)
                file.write(b"page")
            (self.home / str(number)).touch()  # during a round, it causes a second instant

        def read(top: Path) -> tuple[int, int, bytes]:
            with (top / "mapped").open("rb") as file:
                st = os.fstat(file.fileno())
                self.assertLess(st.st_blocks * 512, MIB)
                return st.st_size, st.st_mtime_ns, hashlib.sha256(file.read(4 * MIB)).digest()

        self.watch()
        write(1)
        self.assertEqual(read(self.round()), read(self.home))
        self.round_with_change(lambda: write(2))
        self.assertEqual(read(self.whole()), read(self.home))
        self.assertEqual(read(self.backup(live=1) / "files"), read(self.home))

    def test_no_open_file_of_postgresql_is_waited_for(self) -> None:
        (self.home / "pgdata/global").mkdir(parents=True)
        (self.home / "pgdata/global/pg_control").touch()
        with (self.home / "pgdata/global/1260").open("w"):
            self.round()
        lasting = (self.top / "data/writers/app.0").read_text().split()[3::4]
        self.assertEqual(set(lasting), {"0"})

    def test_a_replaced_file_is_sent_for_one_side_only(self) -> None:
        file = self.home / "file"
        file.write_bytes(os.urandom(4 * MIB))
        self.watch()
        file.write_bytes(os.urandom(5 * MIB))
        self.round()
        # At this rate, the test would not end if the file were sent again.
        self.assertRegex(self.try_round(rate=1024), "^done ")
        self.expect_equal()


if __name__ == "__main__":
    flock.main()
