"""tests/bench/pair: PostgreSQL as a pair, beside Patroni with etcd. See README.md.

Each system has a network of its own. smartbiz-api and its one client run on a third host, which
keeps its power."""

from __future__ import annotations

import argparse
import contextlib
import itertools
import os
import re
import subprocess
import sys
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from report import SMOKE, Report, median, parse_options, run_main

# Before this folder, which has a flock.py too.
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "postgres"))
from postgres_lab import PSQL, ROOT, SETTLE_S, Client, eventually, flock
from pair_systems import Covey, Patroni, System
from capture import Capture

CONNECTIONS = 8
FAULTS = {
    "switchover": ("planned switchover", 1.5),  # with the goal in seconds
    "standby": ("standby loses power, commits wait", 6.5),
    "primary": ("primary loses power, until the next order", 3),
}
# The phases of a pause, each with the message in PostgreSQL's log that ends it.
PROMOTION = {
    "promotion": "database system is ready to accept connections",
    "until the client's next order": None,
}
PHASES = {
    "switchover": {
        "the primary shuts down": "database system is shut down",
        "the lease moves and the promotion is requested": "received promote request",
        **PROMOTION,
    },
    "standby": {},
    "primary": {
        "the lease expires and the promotion is requested": "received promote request",
        **PROMOTION,
    },
}
PROGRAMS = {
    "PostgreSQL": ("postgres",),
    "HAProxy": ("haproxy",),
    "smartbiz-api": ("smartbiz-api",),
    "agentd, or Patroni and etcd": ("agentd", "patroni", "etcd"),
}
IPV4_TCP, IPV4_UDP = b"\x08\x06", b"\x08\x11"  # bytes 12 and 23 of a frame
TCP_FLAGS, SYN = 47, 2  # that byte's place in such a frame, and its value in a connection's first
PORT, DIRECT_PORT = 8000, 8001  # of smartbiz-api on the database's address, and on the primary's
ORDERS_LUA = """
local n = 0
request = function()
    n = n + 1
    return wrk.format("POST", "/orders", {["Content-Type"] = "application/json"},
        string.format('{"customer_id":1,"article_id":%d,"quantity":1}', 1 + n % 64))
end
"""


class Shop:
    """smartbiz-api on a system's database."""

    def __init__(self, system: System) -> None:
        self.system = system
        self.clients: list[Client] = []
        self.parts: dict[tuple[str, str], list[float]] = defaultdict(list)  # of the figures
        self.start_api(system.url, PORT)
        self.script = system.folder / "orders.lua"
        self.script.write_text(ORDERS_LUA)
        self.sql(
            "INSERT INTO customers (name, email) VALUES ('Bob', 'bob@example.org'); "
            "INSERT INTO articles (sku, name, price_cents, currency, stock) "
            "SELECT n, n, 100, 'EUR', 1000000 FROM generate_series(1, 64) n"
        )
        assert self.sql("SELECT count(*) FROM articles") == ["64"]

    def start_api(self, url: str, port: int) -> subprocess.Popen:
        api = self.system.spawn(
            "client",
            "api",
            "env",
            f"DATABASE_URL={url}",
            "HOST=127.0.0.1",
            f"PORT={port}",
            "LOG_LEVEL=warning",
            flock.programs / "smartbiz-api",
        )
        eventually(
            lambda: self.system.run("client", "curl", "-sf", f"http://127.0.0.1:{port}/ready"),
            (self.system.folder / "api.log").read_text,
            SETTLE_S,
        )
        return api

    def sql(self, statement: str) -> list[str]:
        return self.system.run("client", PSQL, "-qAtX", self.system.url, "-c", statement).split()

    def orders_per_second(self, seconds: int, port: int) -> float:
        before = self.system.processor_seconds()
        said = self.system.run(
            "client",
            "wrk",
            "-t1",
            f"-c{CONNECTIONS}",
            f"-d{seconds}s",
            "-s",
            self.script,
            f"http://127.0.0.1:{port}",
        )
        assert SMOKE or "Non-2xx" not in said, said
        orders = max(int(re.search(r"(\d+) requests in", said)[1]), 1)
        after = self.system.processor_seconds()
        for what, names in PROGRAMS.items() if port == PORT else ():
            used = sum(after[key] - before.get(key, 0) for key in after if key[1] in names)
            self.parts["orders", what].append(1e6 * used / orders)
        return float(re.search(r"Requests/sec: *(\S+)", said)[1])

    def pause_after(self, fault: str) -> float:
        """The longest time between two acknowledged orders, from before a fault until after it."""

        def await_orders() -> None:
            count = len(client.times) + 10
            eventually(
                lambda: len(client.times) > count,
                lambda: f"no order around the fault '{fault}'\n{self.system.describe()}",
                SETTLE_S,
            )

        primary, standby = self.system.paired()
        client = Client(self.system.prefix, "client", f"127.0.0.1:{PORT}", pause=0.02)
        self.clients.append(client)
        client.start()
        await_orders()
        victim = {"primary": primary, "standby": standby}.get(fault)
        if victim:
            self.system.power_off(victim)
        else:
            self.system.switch_over(primary, standby)
        if victim and SMOKE:  # beside other tests a failover may be missed, and the pair would wait
            time.sleep(3)
            self.system.power_on(victim)
        await_orders()
        client.stop()
        began, ended = max(itertools.pairwise(client.times), key=lambda gap: gap[1] - gap[0])
        self.note_phases(fault, began, ended)
        if victim and not SMOKE:
            self.system.power_on(victim)
        return ended - began

    def note_phases(self, fault: str, began: float, ended: float) -> None:
        offset = time.time() - time.monotonic()
        began, ended = began + offset, ended + offset
        ends = [
            self.system.logged_at(words, began) if words else ended
            for words in PHASES[fault].values()
        ]
        if None in ends:  # the longest pause was not that of a promotion
            return
        spans = itertools.pairwise([began, *ends])
        for phase, (start, end) in zip(PHASES[fault], spans, strict=True):
            self.parts[fault, phase].append(end - start)

    def failed_orders(self) -> int:
        """Refused although they were retried, lost, or doubled."""
        notes = eventually(
            lambda: self.sql("SELECT 'none' UNION ALL SELECT note FROM orders WHERE note <> ''"),
            "no answer",
            SETTLE_S,
        )
        acknowledged = {key for client in self.clients for key in client.acknowledged}
        return (
            sum(len(client.refusals) for client in self.clients)
            + len(acknowledged - set(notes))
            + len(notes)
            - len(set(notes))
        )


def add_parts(report: Report, ours: Shop, theirs: Shop, figure: str, unit: str) -> None:
    """The rows below a figure that show its causes."""
    for key, samples in ours.parts.items():
        if key[0] == figure:
            peer = median(theirs.parts[key]) if key in theirs.parts else None
            report.add(f"  {key[1]}", median(samples), unit, peer=peer, samples=samples)


def count_tcp_bytes(frames: list[bytes]) -> tuple[int, int]:
    """Of the connections that were open before the first frame, and of the newer ones."""
    opened, old, new = set(), 0, 0
    for frame in frames:
        if frame[12:24:11] != IPV4_TCP:
            continue
        ports = frozenset((frame[34:36], frame[36:38]))
        if frame[TCP_FLAGS] == SYN:
            opened.add(ports)
        if ports in opened:
            new += len(frame)
        else:
            old += len(frame)
    return old, new


class Traffic(NamedTuple):
    """Bytes per second that pi1 has sent and received, with all headers."""

    covey: float
    patroni: float
    # These are parts of Covey's.
    replication: float
    logins: float
    datagrams: float


def measure_traffic(covey: Covey, patroni: Patroni, seconds: int) -> Traffic:
    time.sleep(seconds)  # for the gossip about the last change to end
    systems = (covey, patroni)
    before = [system.count_bytes("pi1") for system in systems]
    capture, began = Capture(covey.cluster, covey.cluster.pi1), time.monotonic()
    time.sleep(seconds)
    frames, elapsed = capture.take(), time.monotonic() - began
    capture.socket.close()
    totals = [
        system.count_bytes("pi1") - count for system, count in zip(systems, before, strict=True)
    ]
    datagrams = sum(len(frame) for frame in frames if frame[12:24:11] == IPV4_UDP)
    return Traffic(*(count / elapsed for count in (*totals, *count_tcp_bytes(frames), datagrams)))


def measure_idle(
    report: Report, covey: Covey, patroni: Patroni, before: Traffic, seconds: int
) -> None:
    """The cluster has one other virtual IP. A Pi renews all its leases in the same messages, so the
    pair's lease costs more on the Pi that holds none."""
    cluster = covey.cluster
    for together, where in ((True, "the Pi with the other IP"), (False, "the Pi without an IP")):
        front = next(vip for vip in cluster.pi1.items("vip") if vip["name"] == "front")
        holder = cluster.named(front["owner"] or "pi1")
        cluster.make_primary(holder if together else cluster.other(holder))
        covey.paired()
        paired = measure_traffic(covey, patroni, seconds)
        what = f"idle traffic added, primary on {where}"
        report.add(what, paired.covey - before.covey, "B/s", goal=500, peer=paired.patroni)
        report.add("  of which replication", paired.replication, "B/s")
        report.add("  of which new TCP connections", paired.logins, "B/s")
        report.add("  of which leases and gossip", paired.datagrams - before.datagrams, "B/s")


def measure_orders(report: Report, ours: Shop, theirs: Shop, seconds: int) -> None:
    shops = (ours, theirs)
    apis = [shop.start_api(shop.system.direct_url(), DIRECT_PORT) for shop in shops]
    rates = defaultdict(list)
    for number in range(1 if SMOKE else 4):
        for port in (PORT, DIRECT_PORT):
            for shop in shops[::-1] if number % 2 else shops:  # neither is always the first
                rates[shop, port].append(shop.orders_per_second(seconds, port))
    for api in apis:
        api.kill()
        api.wait()
    for port, what in (
        (DIRECT_PORT, "orders sent directly to the primary, without HAProxy"),
        (PORT, f"orders, paired, {CONNECTIONS} connections"),
    ):
        peer = median(rates[theirs, port])
        report.add(
            what,
            median(rates[ours, port]),
            "per second",
            peer=peer,
            samples=rates[ours, port],
        )
    add_parts(report, ours, theirs, "orders", "processor µs per order")


def measure_pauses(report: Report, ours: Shop, theirs: Shop, quick: bool) -> None:
    def pauses(shop: Shop, rounds: tuple[int, ...]) -> dict[str, list[float]]:
        return {
            fault: [shop.pause_after(fault) for _ in range(count)]
            for fault, count in zip(FAULTS, rounds, strict=True)
        }

    rounds = (
        ((1, 1, 1), (1, 0, 0))
        if SMOKE
        else ((3, 1, 3), (1, 1, 1))
        if quick
        else ((9,) * 3, (3,) * 3)
    )
    # Patroni mostly waits for its timeouts, so the quick form runs both systems at once.
    with ThreadPoolExecutor(2 if quick else 1) as pool:
        samples, peers = pool.map(pauses, (ours, theirs), rounds)
    for fault, (what, goal) in FAULTS.items():
        peer = median(peers[fault]) if peers[fault] else None
        report.add(
            f"{what}, median",
            median(samples[fault]),
            "s",
            goal=goal,
            peer=peer,
            samples=samples[fault],
        )
        add_parts(report, ours, theirs, fault, "s")
    if peers["primary"]:
        report.add(
            "  the whole pause against Patroni",
            median(samples["primary"]) / median(peers["primary"]),
            "times",
            goal=0.2,
        )
    report.add(
        "orders refused after retries, lost or doubled",
        ours.failed_orders(),
        "",
        goal=0,
        peer=theirs.failed_orders(),
    )


def main() -> int:
    parser = argparse.ArgumentParser(prog="tests/bench/pair")
    parser.add_argument("--quick", action="store_true")
    parser.add_argument("--json")
    parser.add_argument("--build", required=True)
    options = parse_options(parser)
    flock.programs = flock.for_every_user(Path(options.build, "bin").resolve())
    if SMOKE:
        flock.leases = flock.LONG_LEASES
    idle_s, load_s = (1, 1) if SMOKE else (6, 2) if options.quick else (30, 5)
    report = Report("pair", str(ROOT))
    with contextlib.ExitStack() as stack:
        patroni = stack.enter_context(contextlib.closing(Patroni(f"covey-patroni-{os.getpid()}")))
        covey = stack.enter_context(contextlib.closing(Covey()))
        patroni.start()
        covey.start_without_database()
        before = measure_traffic(covey, patroni, idle_s)
        covey.start()
        patroni.create_database()
        measure_idle(report, covey, patroni, before, idle_s)
        patroni.start_proxy()
        shops = Shop(covey), Shop(patroni)
        measure_orders(report, *shops, load_s)
        measure_pauses(report, *shops, options.quick)
    report.notes.append("Idle traffic is that of one Pi, in both directions and with all headers.")
    report.notes.append(
        "Patroni: synchronous_mode, ttl 20, loop_wait 1, retry_timeout 3, TLS, data "
        "checksums; etcd and HAProxy on the third host."
    )
    return int(report.end("patroni", options.json))


if __name__ == "__main__":
    run_main("tests/bench/pair", main, AssertionError)
