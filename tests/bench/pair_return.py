"""tests/bench/pair --return: what a former primary fetches after a failover, and how long the pair
has only one copy.

It is a program of its own, because it needs the lab's flock.py and not the one beside it."""

from __future__ import annotations

import argparse
import contextlib
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from report import SMOKE, Report, parse_options, run_main

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "postgres"))
from postgres_lab import ROOT, SETTLE_S, eventually, flock
import wifi_lab
from pair_systems import Covey

SHARE_GOAL = 5  # percent of the database
WHOLE_GOAL_S = 30
BATCHES = 1 if SMOKE else 20  # of 50 MB; the standby keeps up with each
BATCH_ROWS = 100 if SMOKE else 49000


def fill(system: Covey) -> float:
    """Returns the database's size in MB."""
    sql = system.cluster.sql
    sql("CREATE TABLE IF NOT EXISTS notes (id int PRIMARY KEY, note text)")
    for first in range(0, BATCHES * BATCH_ROWS, BATCH_ROWS):
        sql(
            "INSERT INTO notes SELECT n, (SELECT string_agg(md5((n * 31 + i)::text), '') "
            f"FROM generate_series(1, 30) i) FROM generate_series({first}, "
            f"{first + BATCH_ROWS - 1}) n ON CONFLICT DO NOTHING"
        )
    return int(sql("SELECT pg_database_size(current_database())")[0]) / 1e6


def change_rows(system: Covey) -> None:
    """A few hundred pages all over the table."""
    ids = f"generate_series(0, {BATCHES * BATCH_ROWS}, 5000)"
    system.cluster.sql(f"UPDATE notes SET note = reverse(note) WHERE id IN (SELECT {ids})")


@contextlib.contextmanager
def without_power(system: Covey, name: str) -> Iterator[None]:
    system.power_off(name)
    yield
    system.power_on(name)


def without_wifi(system: Covey, name: str) -> contextlib.AbstractContextManager[None]:
    return wifi_lab.paused(system.cluster.named(name))


def measure(
    report: Report,
    system: Covey,
    what: str,
    fault: Callable[[Covey, str], contextlib.AbstractContextManager[None]],
    size_mb: float,
) -> None:
    cluster = system.cluster
    change_rows(system)
    former, survivor = system.paired()

    def has_taken_over() -> bool:
        return cluster.pair(cluster.named(survivor)).get("primary") == survivor

    with fault(system, former):
        eventually(has_taken_over, cluster.describe, SETTLE_S)
        before = system.count_bytes(survivor)
        began = time.monotonic()
    change_rows(system)
    assert cluster.paired()[1].name == former
    seconds, sent_mb = time.monotonic() - began, (system.count_bytes(survivor) - before) / 1e6
    report.add(f"{what}: crosses the link", sent_mb, "MB", goal=size_mb * SHARE_GOAL / 100)
    report.add("  from that Pi's return until the pair is whole", seconds, "s", goal=WHOLE_GOAL_S)


def main() -> int:
    parser = argparse.ArgumentParser(prog="tests/bench/pair")
    parser.add_argument("--return", action="store_true")
    parser.add_argument("--quick", action="store_true")
    parser.add_argument("--json")
    parser.add_argument("--build", required=True)
    options = parse_options(parser)
    flock.programs = flock.for_every_user(Path(options.build, "bin").resolve())
    if SMOKE:
        flock.leases = flock.LONG_LEASES
    report = Report("pair --return", str(ROOT))
    with contextlib.closing(Covey()) as system:
        system.start_without_database()
        system.start()
        size_mb = fill(system)
        report.add("the database", size_mb, "MB")
        measure(report, system, "after a power cut", without_power, size_mb)
        measure(report, system, "after a pause of the WiFi", without_wifi, size_mb)
    return int(report.end("", options.json))


if __name__ == "__main__":
    run_main("tests/bench/pair", main, AssertionError)
