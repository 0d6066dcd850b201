"""tests/bench/data --upgrade: how long PostgreSQL takes no writes in data move --convert.

Both Pis have this machine's PostgreSQL, and only say that their releases differ. It is a program of
its own, because it needs the lab's flock.py and not the one beside it."""

from __future__ import annotations

import argparse
import contextlib
import subprocess
import sys
import time
from pathlib import Path

from report import SMOKE, Report, median, parse_options, run_main

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lab"))
import flock
from link_lab import PSQL, LinkTest
from test_newer_debian import Systems

GOAL = 1.2
ROWS = 5000 if SMOKE else 590000  # 100 MB with the index
FILL = f"""CREATE TABLE orders (id int PRIMARY KEY, note text);
INSERT INTO orders SELECT n, md5(n::text) || repeat(' an order', 9)
FROM generate_series(1, {ROWS}) n;
"""
# $1 is the server's $HOME. The new server is made beforehand, and no network is in between.
BY_HAND = """
cd "$(mktemp -d -p /var/tmp)"
trap 'pg_ctl -s -D data -m immediate stop; rm -rf "$PWD"' EXIT
initdb -D data --data-checksums >/dev/null
pg_ctl -s -D data -l log -o "-c listen_addresses= -k $PWD" start
echo begins
pid_file="$1/data/postmaster.pid"
old="-h /proc/$(head -n 1 "$pid_file")/root/tmp -p $(sed -n 4p "$pid_file")"
pg_dumpall $old --roles-only | psql -qX -h "$PWD" postgres >/dev/null 2>&1
pg_dump $old -Fc app_shop >shop.dump
pg_restore -h "$PWD" -C -d postgres shop.dump
psql -qX -h "$PWD" -c ANALYZE app_shop
echo ends
"""


class House(LinkTest):
    make = Systems


def time_between(first: str, last: str, *command: object) -> float:
    """The seconds between two lines of the command's output. It shows when each line came."""
    seen: dict[str, float] = {}
    start = time.monotonic()
    with subprocess.Popen([str(word) for word in command], stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True) as process:
        lines = []
        for line in process.stdout or ():
            lines.append(line)
            print(f"{time.monotonic() - start:6.1f} s  {line}", end="", file=sys.stderr)
            for word in (first, last):
                if word in line:
                    seen.setdefault(word, time.monotonic())
    assert process.returncode == 0, lines
    return seen[last] - seen[first]


def measure(report: Report, house: House, rounds: int) -> None:
    def sql(statement: str) -> str:
        return str(house.db("open", "shop", "--", "-Atc", statement).stdout).strip()

    house.shell("add", "postgres", "--for", "shop", "--node", "pi1")
    house.configure_server("")
    sql(FILL)
    size_mb = int(sql("SELECT pg_database_size(current_database())")) / 1e6
    old, ours, by_hand = house.pi1, [], []
    for release in range(13, 13 + rounds):
        new = house.flock.other(old)
        new.upgrade_in_place(release)
        house.shell("wait", "settled", "--timeout", "600")
        # Whoever read the new rows first would otherwise pay for their hint bits.
        sql("VACUUM orders")
        by_hand.append(time_between(
            "begins", "ends", "runuser", "-u", "postgres", "--", "env", "-C", "/",
            f"PATH={PSQL.parent}:/usr/bin", "sh", "-ec", BY_HAND, "sh",
            old.state / "instances/postgres.0"))
        ours.append(time_between("Stopping", "is ready", house.ssh, "covey@pi1",
                                 "data", "move", "--all", "--convert"))
        assert sql("SELECT count(*) FROM orders") == str(ROWS)
        old = new
    peer = median(by_hand)
    report.add(f"no writes in an upgrade of {size_mb:.0f} MB", median(ours), "s", peer=peer,
               goal=GOAL * peer, samples=ours)


def main() -> int:
    parser = argparse.ArgumentParser(prog="tests/bench/data")
    parser.add_argument("--upgrade", action="store_true")
    parser.add_argument("--quick", action="store_true")
    parser.add_argument("--json")
    parser.add_argument("--build", required=True)
    options = parse_options(parser)
    flock.programs = flock.for_every_user(Path(options.build, "bin").resolve())
    flock.leases = flock.SLOW_TIMERS
    report = Report("data --upgrade", str(flock.ROOT))
    with contextlib.ExitStack() as stack:
        stack.callback(House.doClassCleanups)
        House.setUpClass()
        measure(report, House(), 1 if options.quick else 3)
    return int(report.end("by hand", options.json))


if __name__ == "__main__":
    run_main("tests/bench/data", main, AssertionError)
