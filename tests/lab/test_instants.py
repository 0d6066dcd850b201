"""agent-data alone: a copy is its folder at one instant, while real programs write it."""

import os
import shutil
import struct
import subprocess
import sys
import threading
from contextlib import suppress
from pathlib import Path

import flock
import formats
from test_data_transfer import MIB, describe
from test_watcher import IN_ACCESS, LIBC, WatcherTest

IN_MODIFY, IN_CLOSE_WRITE, IN_ISDIR = 0x2, 0x8, 0x40000000
UPLOADS = """import itertools, pathlib, time
print(flush=True)
for number in itertools.count():
    pathlib.Path(f"upload{number}").write_text("uploaded")
    time.sleep(0.002)"""


def find_unified() -> Path:
    mounts = (line.split() for line in Path("/proc/self/mounts").read_text().splitlines())
    return next(Path(mount[1]) for mount in mounts if mount[2] == "cgroup2")


def count_listings_in_pauses(directory, switch, action):
    """A pause begins and ends with a write to `switch`. Its closing is reported too, because the
    kernel merges equal reports that follow each other."""
    with open(LIBC.inotify_init1(os.O_NONBLOCK), "rb", buffering=0) as reports:
        LIBC.inotify_add_watch(reports.fileno(), bytes(directory), IN_ACCESS)
        LIBC.inotify_add_watch(reports.fileno(), bytes(switch), IN_MODIFY | IN_CLOSE_WRITE)
        action()
        data = reports.read(MIB)
    listings = writes = 0
    while data:
        _, mask, _, length = struct.unpack_from("iIII", data)
        data = data[struct.calcsize("iIII") + length:]
        writes += mask == IN_MODIFY
        listings += mask == IN_ACCESS | IN_ISDIR and writes % 2 == 1
    return listings


def is_awaited(path):
    """Whether a child of this process waits for the file to be closed."""
    watch = f" ino:{path.stat().st_ino:x} "
    for pid in Path(f"/proc/self/task/{os.getpid()}/children").read_text().split():
        for info in Path(f"/proc/{pid}/fdinfo").glob("*"):
            with suppress(OSError):  # it was closed just now
                if any(line.startswith("inotify") and watch in line
                       for line in info.read_text().splitlines()):
                    return True
    return False


class InstantTest(WatcherTest):
    def setUp(self):
        super().setUp()
        self.group = find_unified() / f"covey-test-{os.getpid()}"
        self.group.mkdir()
        self.addCleanup(self.group.rmdir)
        self.groups = [self.group]

    def run_program(self, *words):
        """Returns when the program has printed a line."""
        program = subprocess.Popen(
            [sys.executable, "-B", *words], cwd=self.home, stdout=subprocess.PIPE,
            preexec_fn=lambda: (self.group / "cgroup.procs").write_text("0"))
        self.addCleanup(program.communicate)
        self.addCleanup(program.kill)
        self.assertTrue(program.stdout.readline())
        return program

    def check_copies(self, kinds, count):
        """Every fourth copy is a backup, and the others are rounds with a scope."""
        self.watch()
        programs = [self.run_program(formats.__file__, kind) for kind in kinds]
        states = []
        for number in range(count):
            copy = self.backup(live=1, keep=2) / "files" if number % 4 == 3 else self.round()
            opened = shutil.copytree(copy, self.top / "opened")
            states.append([formats.read(kind, opened) for kind in kinds])
            shutil.rmtree(opened)
        self.assertEqual([program.poll() for program in programs], [None] * len(kinds))
        for kind, numbers in zip(kinds, zip(*states, strict=True), strict=True):
            self.assertEqual(list(numbers), sorted(numbers), kind)
            self.assertLess(numbers[0], numbers[-1], kind)


class Instants(InstantTest):
    def test_files_that_are_saved_in_place(self):
        self.check_copies(["json", "pickle"], 8)

    def test_a_save_that_takes_a_second(self):
        self.check_copies(["slow-json"], 4)

    def test_files_that_stay_open(self):
        self.check_copies(["lmdb", "mapped-lmdb", "tinydb"], 8)

    def test_sqlite_in_each_mode(self):
        self.check_copies(["wal", "journal", "exclusive", "exclusive-wal"], 8)

    def test_files_that_come_and_go(self):
        self.check_copies(["leveldb", "spool"], 8)

    def test_an_idle_program_is_not_frozen(self):
        (self.home / "file").write_text("data")
        (self.group / "cgroup.freeze").write_text("1")  # a pause would end by thawing it
        self.round()
        self.backup(live=1)
        self.assertEqual((self.group / "cgroup.freeze").read_text(), "1\n")

    def test_no_pause_lists_a_folder_that_keeps_gaining_files(self):
        for number in range(3000):  # so that files come during each walk
            (self.home / "bystander" / str(number)).touch()
        self.watch()
        shutil.rmtree(self.state / "data/current")
        self.run_program("-c", UPLOADS)
        switch = self.group / "cgroup.freeze"
        for copy in (self.round, lambda: self.backup(live=1)):
            self.assertEqual(count_listings_in_pauses(self.bystander, switch, copy), 0)
        for files in (self.whole(), self.copies()[-1] / "files"):
            names = {path.name for path in files.glob("upload*")}
            self.assertEqual(names, {f"upload{number}" for number in range(len(names))})

    def test_a_second_instant_waits_for_a_file_outside_of_the_first_scope(self):
        (self.home / "saved").write_text("whole")
        self.watch()
        opened = []

        def begin_to_save():
            opened.append((self.home / "saved").open("w"))
            opened[0].write("half")
            opened[0].flush()

        def finish():
            flock.eventually(lambda: opened and is_awaited(self.home / "saved"),
                             "the file is not waited for")
            opened[0].write(" and the rest")
            opened[0].close()

        saver = threading.Thread(target=finish, daemon=True)
        saver.start()
        self.round_with_change(begin_to_save)
        self.assertEqual((self.whole() / "saved").read_text(), "half and the rest")
        saver.join()

    def copy_with_change(self, change):
        """Returns the files of a backup during which `change` has run."""
        (self.home / "bulk").write_bytes(os.urandom(3 * MIB))
        (self.home / "other name").hardlink_to(self.home / "bulk")  # so that it is not staged
        target = self.top / "other"
        target.mkdir()
        self.transfer_amid(change, target, live=1)
        return next(target.glob("data/copies/*/*/2*/files"))

    def test_what_changes_during_the_transfer_comes_with_a_second_instant(self):
        for name in ("a/kept", "b/gone", "to-file/inner", "to-directory", "same-size"):
            (self.home / name).parent.mkdir(exist_ok=True)
            (self.home / name).write_text("first")

        def change():
            (self.home / "a").rename(self.home / "moved")
            shutil.rmtree(self.home / "b")
            shutil.rmtree(self.home / "to-file")
            (self.home / "to-file").write_text("a file")
            (self.home / "to-directory").unlink()
            (self.home / "to-directory").mkdir(0o751)
            (self.home / "to-directory/link").symlink_to("../bulk")
            os.mkfifo(self.home / "pipe")
            before = (self.home / "same-size").stat()
            (self.home / "same-size").write_text("later")
            os.utime(self.home / "same-size", ns=(before.st_atime_ns, before.st_mtime_ns))
            with (self.home / "bulk").open("r+b") as file:
                file.write(b"changed")
            self.give_to_user()

        copied = describe(self.copy_with_change(change))
        link = Path("to-directory/link")
        self.assertEqual(copied.pop(link)[2], "/rsyncd-munged/../bulk")
        self.assertEqual(copied, {path: found for path, found in describe(self.home).items()
                                  if path != link})

    def copy_large_file(self, offset):
        (self.home / "log").write_bytes(b"first" * (14 * MIB))

        def change():
            with (self.home / "log").open("r+b") as file:
                file.seek(offset)
                file.write(b"later")

        return (self.copy_with_change(change) / "log").read_bytes()

    def test_a_large_file_that_is_rewritten_is_read_again(self):
        self.assertEqual(self.copy_large_file(0), (self.home / "log").read_bytes())

    def test_a_large_file_that_only_grows_is_not_staged(self):
        (self.top / "data/snapshots").mkdir(parents=True)
        (self.state / "data/snapshots").mkdir(parents=True)
        for place in (self.top, self.state):
            flock.run("mount", "-t", "tmpfs", "-o", "size=1m", "tmpfs", place / "data/snapshots")
            self.addCleanup(flock.run, "umount", place / "data/snapshots")
        (self.home / "log").write_bytes(b"line\n" * (14 * MIB))
        copied = self.copy_with_change(lambda: flock.run("sh", "-c", 'echo more >> "$0"',
                                                         self.home / "log"))
        self.assertEqual((copied / "log").read_bytes()[:70 * MIB], b"line\n" * (14 * MIB))

    def test_a_backup_does_not_trust_size_and_time(self):
        for name in ("a/file", "b/file", "file"):
            (self.home / name).parent.mkdir(exist_ok=True)
            (self.home / name).write_text(name.ljust(9))
            os.utime(self.home / name, (1, 1))
        (self.home / "link").hardlink_to(self.home / "file")  # so that it is not staged

        def swap():
            for source, target in ("ac", "ba", "cb"):
                (self.home / source).rename(self.home / target)

        def rewrite():
            (self.home / "file").write_text("rewritten")
            os.utime(self.home / "file", (1, 1))

        for change in (lambda: None, swap, rewrite):
            change()
            files = self.backup() / "files"
            self.assertEqual({path: (files / path).read_text() for path in ("a/file", "file")},
                             {path: (self.home / path).read_text() for path in ("a/file", "file")})


class Long(InstantTest):
    def test_each_of_a_hundred_copies_opens(self):
        self.check_copies(["json", "lmdb", "exclusive"], 100)

    def test_without_a_good_instant_the_last_whole_copy_stays(self):
        (self.home / "list.json").write_text("[1, 2]")
        before = describe(self.round())
        self.run_program("-c", "file = open('list.json', 'w', buffering=1)\n"
                               "file.write('[\\n'); print(flush=True)\n"
                               "import time\nwhile True: file.write('1,\\n'); time.sleep(0.5)")
        self.assertRegex(self.try_round(), "^failed .*list.json was being written.*copy is kept")
        self.assertEqual(describe(self.whole()), before)
        self.assertEqual((self.group / "cgroup.freeze").read_text(), "0\n")


if __name__ == "__main__":
    flock.main()
