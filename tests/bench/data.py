"""tests/bench/data: copies and moves of data folders, beside rsync. See README.md."""

from __future__ import annotations

import argparse
import json
import os
import shutil
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from data_current import Cards, measure_current
from data_delay import add_delay, add_loss, time_plain_tcp
from data_disk import Disks, measure_disk
from data_lag import measure_lag
from data_offsite import measure_offsite
from data_points import measure_points
from flock import ROOT, Failed, Flock, await_true, memory_kib
from report import SMOKE, Report, parse_options, run_main

MB = 1000 * 1000
QUEUE_MS = 1000  # as long as an access point's, so that a greedy sender delays the leases
RSYNC_PORT = 8873
WIFI_MBIT = 25  # what each of two Pis gets of a shared channel

CLUSTER = """apiVersion: covey.dev/v1
kind: Cluster
metadata: {name: bench}
spec:
  pool: 10.77.0.210-10.77.0.230
  nodes:
    - {name: pi1, labels: {first: "true"}}
    - {name: pi2}
"""
VIP = "apiVersion: covey.dev/v1\nkind: VirtualIP\nmetadata: {name: front}\nspec: {mode: solo}\n"


@dataclass
class Cost:
    seconds: float = 0
    wire_bytes: int = 0
    agentd_mib: float = 0  # the larger agent's peak
    private_mib: float = 0  # the same without the pages of its program and libraries
    helpers_mib: float = 0  # the peak of agent-data and rsync on both Pis together
    rsync_mib: float = 0  # rsync's share at that peak
    failovers: int = 0


def descendants(pid: int) -> list[int]:
    try:
        children = [int(c) for c in Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]
    except OSError:
        return []
    return [found for child in children for found in (child, *descendants(child))]


def helper_kib(pid: int, program: str) -> int:
    try:
        if Path(f"/proc/{pid}/comm").read_text().strip() == program:
            return memory_kib(pid, "RssAnon")
    except (OSError, AttributeError):  # it has just ended
        pass
    return 0


def limit_rate(flock: Flock, mbit: int) -> None:
    for name in flock.pis if mbit else ():
        flock.lab.run(name, "tc", "qdisc", "add", "dev", "wlan0", "root", "tbf", "rate",
                      f"{mbit}mbit", "burst", "256k", "latency", f"{QUEUE_MS}ms")


class Bench:
    def __init__(self, flock: Flock, mbit: int) -> None:
        self.flock = flock
        self.pi1 = flock.pis["pi1"]
        self.mirror = Path(flock.disk, "mirror")
        self.mirror.mkdir()
        config = Path(flock.disk, "rsyncd.conf")
        config.write_text(
            f"log file = /dev/null\nreverse lookup = no\n[mirror]\npath = {self.mirror}\n"
            "read only = no\nuid = 0\ngid = 0\n"
        )
        flock.lab.start(
            "pi2",
            "rsync",
            "--daemon",
            "--no-detach",
            f"--config={config}",
            f"--address={flock.lab.address('pi2')}",
            f"--port={RSYNC_PORT}",
        )
        limit_rate(flock, mbit)
        flock.clone()
        flock.write("cluster.yaml", CLUSTER)
        flock.write("apps/bench/vip.yaml", VIP)

    def deploy(self, name: str, pinned: bool) -> None:
        # With "stop", no copy is made before the schedule or the command asks for one.
        spec = {
            "command": ["sleep", "infinity"],
            "backup": {"stop": True, "schedule": "@yearly", "verify": {"suspend": True}},
            **({"nodeSelector": {"first": "true"}} if pinned else {}),
        }
        self.flock.write(
            f"apps/bench/{name}.yaml",
            json.dumps(
                {
                    "apiVersion": "covey.dev/v1",
                    "kind": "Workload",
                    "metadata": {"name": name},
                    "spec": spec,
                }
            ),
        )
        self.flock.commit(name)
        self.flock.push()
        self.pi1.agentctl(
            "--timeout", "60", "wait", "commit=" + self.flock.git("rev-parse", "HEAD")
        )

    def create(self, name: str, files: int, size: int) -> Path:
        """A workload on pi1 whose folder has random bytes, in directories of a hundred files."""
        self.deploy(name, pinned=True)
        await_true(
            60, name, lambda: any(i["state"] == "ready" for i in self.pi1.own_instances(name))
        )
        self.deploy(name, pinned=False)
        home = Path(self.pi1.disk, "state/instances", f"{name}.0")
        for number in range(files):
            path = home / str(number // 100) / str(number)
            path.parent.mkdir(exist_ok=True)
            path.write_bytes(os.urandom(size))
        os.sync()
        return home

    def wire_bytes(self) -> int:
        link = json.loads(self.flock.lab.run("pi1", "ip", "-j", "-s", "link", "show", "wlan0"))[0]
        return int(link["stats64"]["rx"]["bytes"] + link["stats64"]["tx"]["bytes"])

    def epoch(self) -> set[str]:
        """It changes whenever the address loses its lease or its holder."""
        await_true(60, "a holder of the address", self.flock.vip)
        return {pi.get("/v1/status")["vips"][0]["epoch"] for pi in self.flock.pis.values()}

    def measure(self, action: Callable[[], object]) -> Cost:
        cost, done = Cost(), threading.Event()
        agents = [pi.process.pid for pi in self.flock.pis.values()]

        def watch() -> None:
            while not done.wait(0.1):
                helpers = [pid for agent in agents for pid in descendants(agent)]
                ours, rsync = (
                    sum(helper_kib(pid, program) for pid in helpers) / 1024
                    for program in ("agent-data", "rsync")
                )
                if ours + rsync > cost.helpers_mib:
                    cost.helpers_mib, cost.rsync_mib = ours + rsync, rsync
                cost.agentd_mib = max(cost.agentd_mib, *(memory_kib(pid) / 1024 for pid in agents))
                private_kib = max(memory_kib(pid, "RssAnon") for pid in agents)
                cost.private_mib = max(cost.private_mib, private_kib / 1024)

        epoch, sent, began = self.epoch(), self.wire_bytes(), time.monotonic()
        threading.Thread(target=watch, daemon=True).start()
        try:
            action()
        finally:
            done.set()
        cost.seconds = time.monotonic() - began
        cost.wire_bytes = self.wire_bytes() - sent
        cost.failovers = int(self.epoch() != epoch)
        return cost

    def covey(self, *arguments: str) -> Cost:
        return self.measure(lambda: self.pi1.agentctl("data", *arguments))

    def rsync(self, home: Path) -> Cost:
        """To rsync's daemon, unencrypted, and synced as a copy is."""
        target = f"rsync://{self.flock.lab.address('pi2')}:{RSYNC_PORT}/mirror/{home.name}"

        def copy() -> None:
            self.flock.lab.run("pi1", "rsync", "-aHS", f"{home}/", target)
            self.flock.lab.run("pi2", "sync", "-f", str(self.mirror))

        return self.measure(copy)


def measure_bulk(bench: Bench, report: Report, size: int) -> None:
    bench.create("tenth", 10, size // 100)
    tenth = bench.covey("backup", "tenth")
    home = bench.create("bulk", 100, size // 100)
    copy = bench.covey("backup", "bulk")
    rsync = bench.rsync(home)
    shutil.rmtree(bench.mirror / home.name)
    move = bench.covey("move", "bulk", "pi2")
    peer = size / MB / rsync.seconds
    for what, cost in ((f"first copy of {size // MB} MB", copy), ("move of the same", move)):
        report.add(what, size / MB / cost.seconds, "MB/s", peer=peer, least=0.8 * peer)
        report.add("  caused a failover (1: yes)", cost.failovers, "", peer=rsync.failovers, goal=0)
        report.add("  agentd, at most", cost.agentd_mib, "MiB", goal=10)
        report.add("  of which private", cost.private_mib, "MiB", goal=4)
    report.add("ten times the bytes: time", copy.seconds / tenth.seconds, "times", goal=10)
    report.add(
        "  memory of agent-data and rsync", copy.helpers_mib, "MiB", goal=1.1 * tenth.helpers_mib
    )


def measure_files(bench: Bench, report: Report, quick: bool) -> None:
    home = bench.create("files", 100 if SMOKE else 10000, 1000)
    first = bench.covey("backup", "files")
    again = bench.covey("backup", "files")
    bench.rsync(home)
    peer = bench.rsync(home).wire_bytes / 1000
    report.add(
        "10,000 unchanged files", again.wire_bytes / 1000, "kB sent", peer=peer, goal=2 * peer
    )
    if quick:
        return
    bench.create("many", 100000, 1000)
    many = bench.covey("backup", "many")
    report.add("first copy of 100,000 files", many.seconds, "s")
    report.add("  time against 10,000", many.seconds / first.seconds, "times", goal=10)
    report.add("  memory of agent-data and rsync for 100,000 files", many.helpers_mib, "MiB")
    report.add("    of that, rsync", many.rsync_mib, "MiB")


def measure_delayed(bench: Bench, report: Report, size: int) -> None:
    lab = bench.flock.lab
    for name, worsen, what in (
        ("delayed", add_delay, "copy with a round trip of 10 ms"),
        ("lossy", add_loss, "the same with 1 % loss"),
    ):
        worsen(lab)
        bench.create(name, 10, size // 10)
        copy = bench.covey("backup", name)
        peer = size / MB / time_plain_tcp(lab, size)
        report.add(what, size / MB / copy.seconds, "MB/s", peer=peer, least=0.8 * peer)
        report.add("  cost a lease (1: yes)", copy.failovers, "", goal=0)


def main() -> int:
    parser = argparse.ArgumentParser(prog="tests/bench/data")
    parser.add_argument("--quick", action="store_true")
    parser.add_argument("--lag", action="store_true", help="measure only the event loop")
    parser.add_argument("--offsite", action="store_true", help="measure only beside restic")
    parser.add_argument("--points", action="store_true", help="measure a restore point instead")
    parser.add_argument("--delay", action="store_true", help="measure a delayed link instead")
    parser.add_argument("--disk", action="store_true", help="measure a USB disk instead")
    parser.add_argument("--current", type=int, nargs="?", const=20, metavar="MB",
                        help="measure the current copy of such a database instead")
    parser.add_argument("--mbit", type=int)
    parser.add_argument("--json")
    parser.add_argument("--build", required=True)
    options = parse_options(parser)
    report = Report("data", ROOT)
    if options.mbit is None:
        options.mbit = WIFI_MBIT if options.delay or options.current else 200
    if options.disk:
        with Disks("data", options.build) as flock:
            measure_disk(flock, report, 100 if SMOKE else 10000)
        return int(report.end("rsync by hand", options.json))
    if options.current:
        with Cards("data", options.build) as flock:
            limit_rate(flock, options.mbit)
            measure_current(flock, report, (1 if SMOKE else options.current) * MB)
        return int(report.end("rsync by hand", options.json))
    if options.delay:
        size = (1 if SMOKE else 40 if options.quick else 100) * MB
        with Flock("data", options.build) as flock:
            measure_delayed(Bench(flock, options.mbit), report, size)
        return int(report.end("plain TCP", options.json))
    if options.points:
        size = (1 if SMOKE else 20 if options.quick else 100) * MB
        with Flock("data", options.build) as flock:
            measure_points(flock, report, size, 1 if SMOKE else 3 if options.quick else 5)
        return int(report.end("", options.json))
    if options.offsite or not options.lag:
        with Flock("data", options.build) as flock:
            measure_offsite(flock, report, (10 if SMOKE else 100 if options.quick else 500) * MB)
    if options.offsite:
        return int(report.end("restic", options.json))
    with Flock("data", options.build) as flock:
        bench = Bench(flock, options.mbit)
        if not options.lag:
            measure_bulk(bench, report, (10 if SMOKE else 200 if options.quick else 1000) * MB)
            measure_files(bench, report, options.quick)
        files = 100 if SMOKE else 10000 if options.quick else 100000
        bench.create("lag", files, 1000)
        bench.epoch()  # waits until the address has a lease to lose
        measure_lag(flock, report, "lag", files)
        return int(report.end("rsync", options.json))


if __name__ == "__main__":
    run_main("tests/bench/data", main, Failed)
