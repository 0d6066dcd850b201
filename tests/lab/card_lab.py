"""Pis whose state is on an ext4 card of their own, which can fill up or fail, and which loses
unsynced writes at a power cut."""

import contextlib
import fcntl
import os
import signal
import struct
import subprocess
from collections.abc import Iterator
from pathlib import Path

import flock
from flock import run

EXT4_IOC_SHUTDOWN = 0x8004587D
WITHOUT_FLUSH = 2
BLOCK = 4096
# Large enough that ext4 keeps more blocks for itself than agentd reserves.
SIZE = "400M"
BLKIO = Path("/sys/fs/cgroup/blkio")
# A card of class A1 in a Pi 4.
SPEED = {"write_bps": 10_000_000, "write_iops": 500, "read_bps": 40_000_000, "read_iops": 1500}
HOLD_MAX_S = 300


def insert(pi: flock.Pi) -> None:
    """The journal is written only for an fsync, so a missing fsync always shows. What has reached
    the card's file counts as stored, so no barrier needs to flush the machine's own disk."""
    pi.state.mkdir(exist_ok=True)
    # Not mount's own loop device: it would take that of the ejected card, if that is still open.
    device = run("losetup", "--find", "--show", pi.folder / "card").stdout.strip()
    try:
        run("mount", "-o", "commit=600,nobarrier,errors=remount-ro", device, pi.state)
    finally:
        run("losetup", "--detach", device)


def shut_down(mount: Path) -> None:
    """Every read and write fails with EIO."""
    assert mount.stat().st_dev != (mount / "..").stat().st_dev
    top = os.open(mount, os.O_RDONLY)
    fcntl.ioctl(top, EXT4_IOC_SHUTDOWN, struct.pack("I", WITHOUT_FLUSH))
    os.close(top)


def give_errors(pi: flock.Pi) -> None:
    shut_down(pi.state)


def eject(pi: flock.Pi) -> None:
    if pi.state.is_mount():
        give_errors(pi)
        run("umount", "--lazy", pi.state)


def take_snapshot(pi: flock.Pi) -> None:
    """Copies what has reached the card. The same file cannot be mounted again: other mount
    namespaces keep the ejected file system, whose late writes would damage the new one."""
    card, copied = pi.folder / "card", None
    while copied != card.stat().st_mtime_ns:
        copied = card.stat().st_mtime_ns
        run("cp", "--sparse=always", card, pi.folder / "snapshot")


def replace(pi: flock.Pi, size: str = SIZE) -> None:
    """Gives the Pi an empty card."""
    eject(pi)
    (pi.folder / "card").unlink(missing_ok=True)
    run("mkfs.ext4", "-q", "-b", str(BLOCK), "-E", "lazy_itable_init=0", pi.folder / "card", size)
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
def held(folder: Path, begin: str, end: str) -> Iterator[None]:
    """Runs the shell command @begin in @folder, and @end afterwards. A process that waits for its
    card cannot be killed. So a detached shell runs both, and ends the hold also when the test is
    killed, when the card is unmounted, or after HOLD_MAX_S."""
    script = (f"trap '' HUP INT TERM PIPE; {begin} && echo held || exec >&-; "
              f"read -t {HOLD_MAX_S}; {end}")
    with subprocess.Popen(["setsid", "--fork", "bash", "-c", script], cwd=folder, text=True,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as shell:
        try:
            assert shell.stdout.readline() == "held\n", f"{begin} has failed"
            yield
        finally:
            shell.communicate()


def hung(pi: flock.Pi) -> contextlib.AbstractContextManager[None]:
    """Every change of a file waits, and not even SIGKILL ends that."""
    assert pi.state.is_mount()
    return held(pi.state, "fsfreeze --freeze .", "fsfreeze --unfreeze .")


def make_group(pi: flock.Pi) -> Path:
    """The card is slow or stalled only for the processes in this control group. With this name,
    the lab removes it."""
    group = BLKIO / ("covey" + str(pi.folder).replace("/", "-"))
    group.mkdir(exist_ok=True)
    return group


def format_limits(pi: flock.Pi, limits: dict[str, int]) -> str:
    """A shell command for the folder of the Pi's group. A limit of 0 is none."""
    assert pi.state.is_mount()
    device = pi.state.stat().st_dev
    return " && ".join(f"echo {os.major(device)}:{os.minor(device)} {value} "
                       f">blkio.throttle.{name}_device" for name, value in limits.items())


def slow_down(pi: flock.Pi) -> None:
    """Until the card is ejected."""
    run("sh", "-c", format_limits(pi, SPEED), cwd=make_group(pi))


def stalled(pi: flock.Pi) -> contextlib.AbstractContextManager[None]:
    """A slow card finishes no request. Only a sync, or a read that misses the cache, waits."""
    lift = format_limits(pi, dict.fromkeys(SPEED, 0))  # so that the kernel forgets the stall's debt
    return held(make_group(pi), format_limits(pi, {"write_bps": 2, "read_bps": 2}),
                f"{lift}; {format_limits(pi, SPEED)}")


def stop_with_descendants(pid: int) -> None:
    """A container is in a network of its own, so only its ancestors show to which Pi it belongs."""
    with contextlib.suppress(ProcessLookupError, FileNotFoundError):
        os.kill(pid, signal.SIGSTOP)
        for path in Path(f"/proc/{pid}/task").glob("*/children"):
            for child in path.read_text().split():
                stop_with_descendants(int(child))


class Flock(flock.Flock):
    run_in_memory = True
    card_size = SIZE

    def form(self) -> None:
        for pi in self.pis:
            replace(pi, self.card_size)
        super().form()

    def freeze(self, pis: tuple[flock.Pi, ...]) -> None:
        """The end of a process may sync the card, as when its overlay is unmounted."""
        for pi in pis:
            for pid in run("ip", "netns", "pids", f"{self.prefix}-{pi.name}").stdout.split():
                stop_with_descendants(int(pid))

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
