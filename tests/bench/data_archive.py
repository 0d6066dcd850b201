"""tests/bench/data --archive: what PostgreSQL's log archive costs, and a restore to a time.

It is a program of its own, because it needs the lab's flock.py and not the one beside it."""

from __future__ import annotations

import argparse
import contextlib
import math
import os
import signal
import statistics
import sys
import time
from collections.abc import Iterator
from pathlib import Path

from report import SMOKE, Report, median, parse_options, run_main

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "postgres"))
from postgres_lab import DOCUMENT, PSQL, ROOT, SETTLE_S, eventually, flock, run
from link_lab import MIGRATES, LinkTest
from pair import PORT, Shop
from pair_systems import PIS, Covey

COST = 5  # the goal, in percent of the orders a second
CONFIDENCE = 1.68  # standard errors for 95 % on one side, by Student's t for 50 turns
TURN_S = 1
ROWS = 5000 if SMOKE else 590000  # 100 MB with the index
FILL = f"""CREATE TABLE orders (id int PRIMARY KEY, note text);
INSERT INTO orders SELECT n, md5(n::text) || repeat(' an order', 9)
FROM generate_series(1, {ROWS}) n;
"""
# As PostgreSQL's manual does it, from the same files: $1 is the server's $HOME, and $2 the time.
BY_HAND = """
cd "$(mktemp -d)"
trap 'rm -rf "$PWD"' EXIT
mkdir -m 700 data
tar --zstd -xf "$(ls "$1"/archive/files/*.tar.zst | head -n 1)" -C data
touch data/recovery.signal
cat >data/postgresql.auto.conf <<EOF
restore_command = 'zstd -qdc $1/archive/files/%f.zst >%p || cp $1/data/pg_wal/%f %p'
recovery_target_time = '$(date -d "@$2" '+%F %T.%6N%z')'
recovery_target_action = promote
hot_standby = off
fsync = off
listen_addresses = ''
unix_socket_directories = '$PWD'
EOF
pg_ctl -s -D data -l log start
until pg_isready -q -h "$PWD"; do test -e data/postmaster.pid; sleep 0.1; done
pg_dump -h "$PWD" -Fc app_shop >past.dump
pg_ctl -s -D data -m immediate stop
export PGHOST="$1/pair" PGPORT="$(sed -n 4p "$1/data/postmaster.pid")"
pg_dump -Fc app_shop >present.dump
createdb -O app_shop -T template0 restored
pg_restore -1 -d restored past.dump
psql -qX -c ANALYZE restored
psql -qX -c 'DROP DATABASE app_shop WITH (FORCE)' -c 'ALTER DATABASE restored RENAME TO app_shop'
"""


def find_recorders(system: Covey) -> list[Path]:
    found = []
    for host in PIS:
        for pid in run("ip", "netns", "pids", f"{system.prefix}-{host}").stdout.split():
            with contextlib.suppress(OSError):  # it has ended
                if b"record.sh\0session" in Path("/proc", pid, "cmdline").read_bytes():
                    found.append(Path("/proc", pid))
    assert found, "no log is archived"
    return found


def archive_usage(system: Covey) -> tuple[float, int]:
    """Processor seconds and written bytes of both Pis' recorders, with their ended children."""
    ticks = written = 0
    for process in find_recorders(system):
        with contextlib.suppress(OSError):
            ticks += sum(map(int, (process / "stat").read_text().split()[13:17]))
            written += int((process / "io").read_text().split()[11])
    return ticks / os.sysconf("SC_CLK_TCK"), written


@contextlib.contextmanager
def archive_paused(system: Covey) -> Iterator[None]:
    """Otherwise half of the archive's work would slow down the pair that has none."""
    processes = find_recorders(system)
    try:
        for process in processes:  # the list grows by their children
            with contextlib.suppress(OSError):
                os.kill(int(process.name), signal.SIGSTOP)
                children = (process / "task" / process.name / "children").read_text()
                processes.extend(Path("/proc", pid) for pid in children.split())
        yield
    finally:
        for process in processes:
            with contextlib.suppress(OSError):
                os.kill(int(process.name), signal.SIGCONT)


def report_loss(report: Report, ours: list[float], plain: list[float]) -> None:
    """Turns that follow each other share most of the machine's noise, so they are compared."""
    # A median would leave out the turns in which a segment is compressed.
    peer = statistics.mean(plain)
    losses = [100 * (theirs - own) / peer for own, theirs in zip(ours, plain, strict=True)]
    loss = statistics.mean(losses)
    error = CONFIDENCE * statistics.stdev(losses) / math.sqrt(len(losses))
    report.add("orders", statistics.mean(ours), "per second", peer=peer, samples=ours)
    report.add("  the archive costs, with 95 % confidence at most", loss + error, "%", goal=COST)
    report.add("  and at least", loss - error, "%")
    if loss - error < COST < loss + error:
        report.notes.append("The cost is undecided: measure on a quiet machine, without --quick.")


def start_shop(stack: contextlib.ExitStack, days: int) -> Shop:
    flock.Flock.label = str(days)
    system = stack.enter_context(contextlib.closing(Covey()))
    system.start_without_database()
    manifest = system.cluster.desired / DOCUMENT
    setting = f'  env:\n    - {{name: ARCHIVE_DAYS, value: "{days}"}}\n'
    manifest.write_text(manifest.read_text().replace("  env:\n", setting))
    system.start()
    return Shop(system)


def measure_cost(report: Report, rounds: int, idle_s: int) -> None:
    with contextlib.ExitStack() as stack:
        ours, plain = start_shop(stack, 7), start_shop(stack, 0)
        time.sleep(idle_s)  # for the first dump's verification, and the last marks
        _, before = archive_usage(ours.system)
        time.sleep(idle_s)
        seconds, written = archive_usage(ours.system)
        daily_mb = (written - before) / 1e6 * 86400 / idle_s
        report.add("the archive's writes on an idle pair", daily_mb, "MB a day", goal=10)
        own_rates, plain_rates = [], []
        others = sum(ours.system.processor_seconds().values())
        for number in range(rounds):
            for shop in (ours, plain) if number % 2 else (plain, ours):
                if shop is ours:
                    own_rates.append(shop.orders_per_second(TURN_S, PORT))
                    continue
                with archive_paused(ours.system):
                    plain_rates.append(shop.orders_per_second(TURN_S, PORT))
        seconds = archive_usage(ours.system)[0] - seconds
        others = sum(ours.system.processor_seconds().values()) - others
    report_loss(report, own_rates, plain_rates)
    report.add(
        "  the archive's share of the processor time", 100 * seconds / (seconds + others), "%"
    )


def measure_restore(report: Report, house: LinkTest, rounds: int) -> None:
    def sql(statement: str) -> str:
        return house.db("open", "shop", "--", "-qAt", input=statement).stdout.strip()

    def by_covey() -> None:
        house.shell("restore", "shop", "--at", f"@{moment}", "--only", "db")

    def by_hand() -> None:
        path = f"PATH={PSQL.parent}:/usr/bin"
        run(
            "runuser", "-u", "postgres", "--", "env", path, "sh", "-ec", BY_HAND, "sh", home, moment
        )

    house.shell("add", "postgres", "--for", "shop")
    house.push("shop", MIGRATES)
    house.await_pair()
    primary = house.pi1 if house.pi1.status()["pairs"][0]["primary"] == "pi1" else house.pi2
    home = primary.state / "instances/postgres.0"
    eventually((home / "archive/promised").exists, "there is no base backup", SETTLE_S)
    sql(FILL)
    size_mb = int(sql("SELECT pg_database_size(current_database())")) / 1e6
    moment = int(time.time()) + 1
    eventually(lambda: time.time() > moment, "the clock stands still")
    times: dict[object, list[float]] = {by_covey: [], by_hand: []}
    for number in range(rounds):
        for restore in (by_covey, by_hand) if number % 2 else (by_hand, by_covey):
            sql("DELETE FROM orders WHERE id <= 1000")
            house.flock.settle()  # neither way pays for the first dump's verification
            began = time.monotonic()
            restore()
            times[restore].append(time.monotonic() - began)
            assert sql("SELECT count(*) FROM orders") == str(ROWS)
    ours, peer = times[by_covey], median(times[by_hand])
    what = f"restore of {size_mb:.0f} MB to a time"
    report.add(what, median(ours), "s", peer=peer, goal=1.5 * peer, samples=ours)


def main() -> int:
    parser = argparse.ArgumentParser(prog="tests/bench/data")
    parser.add_argument("--archive", nargs="?", choices=("cost", "restore"))
    parser.add_argument("--quick", action="store_true")
    parser.add_argument("--json")
    parser.add_argument("--build", required=True)
    options = parse_options(parser)
    flock.programs = flock.for_every_user(Path(options.build, "bin").resolve())
    flock.leases = flock.SLOW_TIMERS
    report = Report("data --archive", str(ROOT))
    if options.archive != "restore":
        measure_cost(report, *((2, 1) if SMOKE else (50, 30) if options.quick else (400, 600)))
    if options.archive != "cost":
        with contextlib.ExitStack() as stack:
            stack.callback(LinkTest.doClassCleanups)
            LinkTest.setUpClass()
            measure_restore(report, LinkTest(), 1 if SMOKE else 2 if options.quick else 6)
    report.notes.append(
        "Plain: a pair without the archive; for the restore, the same steps by hand."
    )
    return int(report.end("plain", options.json))


if __name__ == "__main__":
    run_main("tests/bench/data", main, AssertionError)
