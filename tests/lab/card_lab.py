"""Pis whose state is on an ext4 card of their own, which can fill up or fail, and which loses
unsynced writes at a power cut."""

import contextlib
import fcntl
import os
import signal
import struct
from collections.abc import Iterator
from pathlib import Path

import flock
from flock import run

EXT4_IOC_SHUTDOWN = 0x8004587D
WITHOUT_FLUSH = 2
BLOCK = 4096


def insert(pi: flock.Pi) -> None:
    """The journal is written only for an fsync, so a missing fsync always shows."""
    pi.state.mkdir(exist_ok=True)
    # Not mount's own loop device: it would take that of the ejected card, if that is still open.
    device = run("losetup", "--find", "--show", pi.folder / "card").stdout.strip()
    try:
        run("mount", "-o", "commit=600,errors=remount-ro", device, pi.state)
    finally:
        run("losetup", "--detach", device)


def eject(pi: flock.Pi) -> None:
    if not pi.state.is_mount():
        return
    card = os.open(pi.state, os.O_RDONLY)
    fcntl.ioctl(card, EXT4_IOC_SHUTDOWN, struct.pack("I", WITHOUT_FLUSH))
    os.close(card)
    run("umount", "--lazy", pi.state)


def take_snapshot(pi: flock.Pi) -> None:
    """Copies what has reached the card. The same file cannot be mounted again: other mount
    namespaces keep the ejected file system, whose late writes would damage the new one."""
    card, copied = pi.folder / "card", None
    while copied != card.stat().st_mtime_ns:
        copied = card.stat().st_mtime_ns
        run("cp", "--sparse=always", card, pi.folder / "snapshot")


def replace(pi: flock.Pi) -> None:
    """Gives the Pi an empty card."""
    eject(pi)
    (pi.folder / "card").unlink(missing_ok=True)
    # Large enough that ext4 keeps more blocks for itself than agentd reserves.
    run("mkfs.ext4", "-q", "-b", str(BLOCK), "-E", "lazy_itable_init=0", pi.folder / "card", "400M")
    insert(pi)


def sync(pi: flock.Pi) -> None:
    run("sync", "--file-system", pi.state)


def fill(pi: flock.Pi) -> None:
    """Takes every block that root can get."""
    assert pi.state.is_mount()
    sync(pi)
    with open(pi.state / "filler", "ab") as file:
        size, step = file.tell(), 1 << 26
        while step >= BLOCK:
            try:
                os.posix_fallocate(file.fileno(), size, step)
                size += step
            except OSError:
                step //= 2
        os.fsync(file.fileno())


def make_room(pi: flock.Pi) -> None:
    (pi.state / "filler").unlink()


def make_read_only(pi: flock.Pi) -> None:
    """As ext4 does after an error."""
    assert pi.state.is_mount()
    device = Path(run("findmnt", "-no", "SOURCE", pi.state).stdout.strip()).name
    assert device.startswith("loop")
    Path("/sys/fs/ext4", device, "trigger_fs_error").write_text("a test")


@contextlib.contextmanager
def hung(pi: flock.Pi) -> Iterator[None]:
    """Every change of a file waits, and not even SIGKILL ends that."""
    assert pi.state.is_mount()
    run("fsfreeze", "--freeze", pi.state)
    try:
        yield
    finally:
        run("fsfreeze", "--unfreeze", pi.state)


class Flock(flock.Flock):
    run_in_memory = True

    def form(self) -> None:
        for pi in self.pis:
            replace(pi)
        super().form()

    def freeze(self, pis: tuple[flock.Pi, ...]) -> None:
        """The end of a process may sync the card, as when its overlay is unmounted."""
        for pi in pis:
            for pid in run("ip", "netns", "pids", f"{self.prefix}-{pi.name}").stdout.split():
                with contextlib.suppress(ProcessLookupError):
                    os.kill(int(pid), signal.SIGSTOP)

    def power_off(self, *pis: flock.Pi) -> None:
        self.freeze(pis)
        for pi in pis:
            take_snapshot(pi)
        super().power_off(*pis)
        for pi in pis:
            eject(pi)
            (pi.folder / "snapshot").rename(pi.folder / "card")
            insert(pi)

    def down(self) -> None:
        for pi in self.pis:
            eject(pi)
        super().down()
