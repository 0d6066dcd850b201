"""For tests/bench/data --disk: the current copy of many files, with loop devices as disks."""

from __future__ import annotations

import ctypes
import os
import struct
import subprocess
import time
from pathlib import Path

from data_current import FILES
from data_points import deploy
from flock import Flock, Pi, await_true
from house_database import Shop
from report import SMOKE, Report, median

FILES_IN_FOLDER = 500
IDLE_S = 1 if SMOKE else 180
SETTLE_S = 0 if SMOKE else 10  # for the journal
IN_ACCESS, IN_ISDIR = 0x1, 0x40000000
EVENT = struct.Struct("iIII")
# $0 is the Pi's folder. Only its own agent sees its disk, and no systemd mounts that.
BOOT = """mkdir -p /dev/disk; mount --bind "$0/udev" /dev/disk
mount -t tmpfs -o mode=755 tmpfs /media
[ ! -d /run/systemd ] || mount -t tmpfs tmpfs /run/systemd
mount --make-rshared /; exec "$@" """
BY_HAND = """mount "$0" /mnt
rsync -aH --delete /media/covey/pi1/covey-data/shop.*/instances/shop.0/ /mnt/by-hand
sync --file-system /mnt"""


def run(*words: object) -> str:
    return subprocess.run(list(map(str, words)), check=True, capture_output=True,
                          text=True).stdout.strip()


class Disks(Flock):
    def __init__(self, name: str, build: str) -> None:
        super().__init__(name, build)
        self.devices: dict[str, str] = {}

    def prepare(self, pi: Pi) -> None:
        file, links = Path(pi.disk, "usb"), Path(pi.disk, "udev/by-uuid")
        run("mkfs.ext4", "-q", "-N", 600000, "-E", "lazy_itable_init=0,lazy_journal_init=0", file,
            "4G")
        self.devices[pi.name] = run("losetup", "--find", "--show", file)
        links.mkdir(parents=True)
        (links / run("blkid", "-p", "-s", "UUID", "-o", "value", file)).symlink_to(
            self.devices[pi.name])
        pi.wrapper = ("unshare", "--mount", "sh", "-ec", BOOT, pi.disk)

    def count_requests(self) -> int:
        counters = [Path("/sys/block", Path(device).name, "stat").read_text().split()
                    for device in self.devices.values()]
        return sum(int(columns[0]) + int(columns[4]) for columns in counters)

    def close(self, failed: bool) -> None:
        for device in self.devices.values():
            run("losetup", "--detach", device)
        super().close(failed)


def find_disk(pi: Pi) -> Path:
    return Path(f"/proc/{pi.process.pid}/root/media/covey/{pi.name}")


def is_copying(pi: Pi) -> bool:
    children = Path(f"/proc/{pi.process.pid}/task/{pi.process.pid}/children").read_text().split()
    try:
        return any(Path(f"/proc/{child}/comm").read_text() == "agent-data\n" for child in children)
    except OSError:  # it has just ended
        return True


class Gallery(Shop):
    def __init__(self, flock: Disks) -> None:
        super().__init__(flock)
        deploy(self, FILES)
        for pi in flock.pis.values():
            uuid = next(Path(pi.disk, "udev/by-uuid").iterdir()).name
            run("nsenter", f"--mount=/proc/{pi.process.pid}/ns/mnt", Path(flock.bin, "agentctl"),
                "--socket", Path(pi.run_dir, "agent.sock"), "disk", "add", uuid, "--name", pi.name)
        self.run("settings", "shop", "set", "disk=pi1", "backup.schedule=0 0 29 2 *",
                 "backup.verify.suspend=true")
        self.home, self.other = flock.pis["pi1"], flock.pis["pi2"]
        self.folder = next(find_disk(self.home).glob("covey-data/shop.*/instances/shop.0"))
        self.count = 0

    def grow(self, count: int) -> None:
        for number in range(self.count, count):
            path = self.folder / str(number // FILES_IN_FOLDER) / f"{number}.jpg"
            path.parent.mkdir(exist_ok=True)
            path.write_bytes(os.urandom(1000))
        self.count = count

    def has_copied(self, name: str) -> bool:
        for info in find_disk(self.other).glob("covey-data/shop.*/data/current/shop.0/info"):
            return (info.parent / "ab"[int(info.read_text().split()[7])] / name).exists()
        return False

    def add_file(self) -> str:
        name = f"new-{time.monotonic()}.jpg"
        (self.folder / name).write_bytes(os.urandom(1000))
        return name

    def time_round(self) -> float:
        """The seconds for which the sender has run, until the other Pi has one new file."""
        name, seconds, last = self.add_file(), 0.0, time.monotonic()

        def is_done() -> bool:
            nonlocal seconds, last
            now, is_busy = time.monotonic(), is_copying(self.home)
            seconds, last = seconds + (now - last) * is_busy, now
            return not is_busy and self.has_copied(name)

        await_true(1800, "a round", is_done, pause=0.02)
        return seconds

    def count_files_read(self) -> int:
        """Of the old ones, in one round."""
        libc = ctypes.CDLL(None)
        watch = libc.inotify_init1(os.O_NONBLOCK)
        for folder in self.folder.glob("[0-9]*"):
            libc.inotify_add_watch(watch, bytes(folder), IN_ACCESS)
        self.time_round()
        with open(watch, "rb", buffering=0) as reports:
            events, count = reports.read(1 << 24) or b"", 0
        while events:
            _, mask, _, length = EVENT.unpack_from(events)
            count += not mask & IN_ISDIR
            events = events[EVENT.size + length:]
        return count

    def time_by_hand(self) -> float:
        """To the other Pi's disk, without a network."""
        self.add_file()
        began = time.monotonic()
        run("nsenter", f"--mount=/proc/{self.home.process.pid}/ns/mnt", "unshare", "--mount", "sh",
            "-ec", BY_HAND, self.flock.devices[self.other.name])
        return time.monotonic() - began


def measure_size(gallery: Gallery, count: int) -> float:
    gallery.grow(count)
    for _ in range(1 if SMOKE else 3):  # until both sides are whole
        gallery.time_round()
    return median([gallery.time_round() for _ in range(1 if SMOKE else 3)])


def measure_disk(flock: Disks, report: Report, fewer: int) -> None:
    gallery = Gallery(flock)
    few = measure_size(gallery, fewer)
    many = measure_size(gallery, 10 * fewer)
    read = gallery.count_files_read()
    os.sync()
    time.sleep(SETTLE_S)
    before = flock.count_requests()
    time.sleep(IDLE_S)
    requests = flock.count_requests() - before
    by_hand = median([gallery.time_by_hand() for _ in range(4)][1:])
    report.add(f"{10 * fewer} files: a round with one new file", many, "s", peer=by_hand,
               goal=1.5 * by_hand)
    report.add("  other files that it reads", read, "", goal=0)
    report.add(f"  its ratio to a round of {fewer} files", many / few, "x", goal=10)
    report.add(f"requests to both disks in {IDLE_S} idle seconds", requests, "", goal=0)
