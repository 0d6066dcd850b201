"""The part of tests/bench/data that compares an off-site backup with plain restic."""

from __future__ import annotations

import os
import shutil
import subprocess
import time
from collections import defaultdict
from collections.abc import Callable
from pathlib import Path
from statistics import median

from flock import Flock, await_true
from report import SMOKE, Report

PASSWORD = "the benchmark's password"
GOAL = 1.2
ROUNDS = 5
CLUSTER = """apiVersion: covey.dev/v1
kind: Cluster
metadata: {name: bench}
spec:
  offsite: {repository: 'DISK/covey', secret: offsite, schedule: '@yearly'}
"""
WORKLOAD = """apiVersion: covey.dev/v1
kind: Workload
metadata: {name: files}
spec: {command: [sleep, infinity], data: keep, nodeSelector: {covey.dev/node: pi1}}
"""


def seconds_of(action: Callable[[], object]) -> float:
    os.sync()
    began = time.monotonic()
    action()
    return time.monotonic() - began


def fill(home: Path, files: int, size: int) -> None:
    for number in range(files):
        path = home / str(number // 100) / str(number)
        path.parent.mkdir(exist_ok=True)
        path.write_bytes(os.urandom(size))


def compare(flock: Flock, report: Report, home: Path, disk: Path, size: int) -> None:
    """Both repositories have a snapshot before the clock starts. They have the same key, because
    restic init chooses the cost of opening a key by how fast the machine is at that moment."""
    environment = {**os.environ, "RESTIC_PASSWORD": PASSWORD, "RESTIC_CACHE_DIR": f"{disk}/cache"}

    def restic(*arguments: str) -> None:
        command = ["restic", "-q", "-r", f"{disk}/plain", *arguments]
        subprocess.run(command, env=environment, check=True, stdout=subprocess.DEVNULL)

    def covey() -> None:
        flock.pis["pi1"].agentctl("offsite", "backup")

    def plain() -> None:
        restic("backup", str(home))

    shutil.copytree(disk / "covey", disk / "plain")
    plain()
    covey()
    rows = (f"off-site backup of {size // 10**6} MB (peer: restic)", "  again, unchanged")
    times: dict[tuple[str, Callable[[], None]], list[float]] = defaultdict(list)
    for number in range(1 if SMOKE else ROUNDS):
        fill(home, size // 100000, 100000)
        for row in rows:
            for action in (plain, covey) if number % 2 else (covey, plain):
                times[row, action].append(seconds_of(action))
        for pack in disk.glob("*/data/*/*"):  # no backup reads the data again, and it fills memory
            if pack.stat().st_size > 10**7:
                pack.unlink()
    for row in rows:
        peer, own = median(times[row, plain]), times[row, covey]
        report.add(row, median(own), "s", peer=peer, goal=GOAL * peer, samples=own)


def measure_offsite(flock: Flock, report: Report, size: int) -> None:
    """The folder is on the Pi that runs restic. The disk is a tmpfs."""
    pi1 = flock.pis["pi1"]
    disk = Path(flock.disk, "usb")
    disk.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "tmpfs", disk], check=True)
    try:
        secret = pi1.agentctl("secret", "seal", "offsite", "password", input=PASSWORD)
        flock.clone()
        flock.write("apps/bench/secret.yaml", secret)
        flock.write("apps/bench/files.yaml", WORKLOAD)
        flock.write("cluster.yaml", CLUSTER.replace("DISK", str(disk)))
        flock.commit("offsite")
        flock.push()
        checked = Path(pi1.disk, "state/data/offsite/checked")
        await_true(120, "the first off-site backup", checked.exists)
        compare(flock, report, Path(pi1.disk, "state/instances/files.0"), disk, size)
    finally:
        subprocess.run(["umount", "--lazy", disk], check=True)
