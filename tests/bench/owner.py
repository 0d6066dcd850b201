"""tests/bench/owner: the time of everything that an owner does. See README.md."""

import argparse
import os
import re
import resource
import select
import shlex
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from report import SMOKE, Report, cpu_seconds, median, parse_options, run_main

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/lab"))
import flock as lab  # noqa: E402  (it lies beside the lab tests)
import owner_rows  # noqa: E402
from edge_page_actions import VIEW_MS, VIEWS, Phone  # noqa: E402
from owner_cluster import MANY_APPS, Cluster  # noqa: E402
from owner_rows import Row  # noqa: E402

READING_MS = 150
SILENCE_MS = 2000  # after which a command must have said something
COMMAND_S = 600
TICKS = os.sysconf("SC_CLK_TCK")
SLOWEST_SHOWN = 5


class Stage(NamedTuple):
    name: str
    grow: Callable[[Cluster], None]
    growth: float | None = None  # of the largest job, beside the stage before


STAGES = [Stage("3 apps", Cluster.begin),
          Stage(f"{MANY_APPS} apps", Cluster.add_apps, MANY_APPS / 3),
          Stage("a year", Cluster.add_year),
          Stage("ten times the data", lambda cluster: cluster.fill_shop(10), 10)]


class Time(NamedTuple):
    """In milliseconds."""

    wall: float
    cpu: float  # of the command, both agents, and their children that have ended
    silence: float = 0  # before its first output


def read_cpu_ms(cluster: Cluster) -> float:
    own = resource.getrusage(resource.RUSAGE_CHILDREN)
    seconds = own.ru_utime + own.ru_stime
    for pi in cluster.flock.pis:
        fields = Path(f"/proc/{pi.process.pid}/stat").read_text().rpartition(")")[2].split()
        seconds += cpu_seconds(pi.process.pid) + sum(map(int, fields[13:15])) / TICKS
    return 1000 * seconds


def time_command(cluster: Cluster, row: Row) -> Time:
    line = row.line(cluster) if callable(row.line) else row.line.format(n=next(cluster.numbers))
    login = [cluster.ssh, f"covey@{row.pi(cluster)}", line]
    command = ["git", *shlex.split(line)] if row.folder else login
    with tempfile.TemporaryFile() as given:
        given.write(row.input(cluster) if callable(row.input) else row.input)
        given.seek(0)
        cpu, began = read_cpu_ms(cluster), time.monotonic()
        with subprocess.Popen(command, stdin=given, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                              cwd=cluster.flock.folder / row.folder) as process:
            select.select([process.stdout, process.stderr], [], [], COMMAND_S)
            spoke = time.monotonic()
            output, errors = process.communicate(timeout=COMMAND_S)
    took = Time(1000 * (time.monotonic() - began), read_cpu_ms(cluster) - cpu,
                1000 * (spoke - began))
    if process.returncode not in row.statuses:
        said = (output[-1000:] + errors[-2000:]).decode(errors="replace")
        raise AssertionError(f"{line} has ended with {process.returncode}:\n{said}")
    return took


def time_view(cluster: Cluster, phone: Phone, path: str) -> Time:
    cpu = read_cpu_ms(cluster)
    return Time(phone.time_view(path), read_cpu_ms(cluster) - cpu)


def summarize(samples: list[Time]) -> Time:
    """The CPU time is a mean, because the kernel counts that of children in ticks."""
    return Time(median([each.wall for each in samples]),
                sum(each.cpu for each in samples) / len(samples),
                median([each.silence for each in samples]))


def time_views(cluster: Cluster, phone: Phone, only: str) -> dict[str, Time]:
    """Each is opened once, because agentd keeps what it has read for some seconds."""
    linked = set(re.findall(r'href="(/\w*)"', phone.ask("/").body.decode()))
    if linked - set(VIEWS.values()):
        raise AssertionError(f"these views have no row: {linked - set(VIEWS.values())}")
    return {f"view: {name}": time_view(cluster, phone, path) for name, path in VIEWS.items()
            if only in f"view: {name}"}


def time_reading(cluster: Cluster, turns: int, only: str) -> dict[str, Time]:
    return {row.name: summarize([time_command(cluster, row) for _ in range(turns)])
            for row in owner_rows.READING if only in row.name}


def time_groups(cluster: Cluster, only: str) -> dict[str, Time]:
    times = {}
    for group in owner_rows.GROUPS:
        for row in group if any(only in row.name for row in group) else []:
            took = time_command(cluster, row)
            if row.is_timed:
                times[row.name] = took
            cluster.rest()
    return times


def add_worst(report: Report, what: str, values: dict[str, float], unit: str, goal: float) -> None:
    """Adds the largest of the @values, and each other one that misses the @goal."""
    for place, name in enumerate(sorted(values, key=values.__getitem__, reverse=True)):
        if place == 0 or values[name] > goal:
            report.add(f"{what}: {name}", values[name], unit, goal=goal)


def find_goal_ms(name: str) -> int | None:
    if name.startswith("view"):
        return VIEW_MS
    return READING_MS if any(row.name == name for row in owner_rows.READING) else None


def make_table(stages: dict[str, dict[str, Time]]) -> list[list[str]]:
    """For figures.py: the wall time of each row in each stage."""
    table = [["", *stages, "goal"]]
    for name in stages[STAGES[-1].name]:
        walls = [times[name].wall for times in stages.values()]
        goal = find_goal_ms(name)
        verdict = "" if goal is None else f"<= {goal}" + (": MISSED" if max(walls) > goal else "")
        table.append([f"{name}, ms", *(f"{wall:.0f}" for wall in walls), verdict])
    return table


def judge(report: Report, stage: Stage, times: dict[str, Time], earlier: dict[str, Time]) -> None:
    for what, goal in ((f"{stage.name}, the slowest that reads", READING_MS),
                       ("  the slowest", VIEW_MS)):
        walls = {name: took.wall for name, took in times.items() if find_goal_ms(name) == goal}
        add_worst(report, what, walls, "ms", goal)
    add_worst(report, "  the longest without a word",
              {name: took.silence for name, took in times.items()}, "ms", SILENCE_MS)
    if stage.growth is not None:
        tick_ms = 1000 / TICKS
        growth = {name: took.cpu / max(earlier[name].cpu, tick_ms) for name, took in times.items()}
        add_worst(report, "  the most growth of CPU time", growth, "times", stage.growth)
    for name in sorted(times, key=lambda name: times[name].wall, reverse=True)[:SLOWEST_SHOWN]:
        report.add(f"  among the slowest of all: {name}", times[name].wall, "ms")


def print_times(stage: str, times: dict[str, Time]) -> None:
    print(f"\n{stage:36}{'wall, ms':>12}{'CPU, ms':>12}")
    for name, took in times.items():
        print(f"{name:36}{took.wall:12.0f}{took.cpu:12.0f}", flush=True)


def measure(cluster: Cluster, report: Report, options: argparse.Namespace) -> None:
    mismatches = owner_rows.find_mismatches(cluster.shell("help").stdout)
    if mismatches:
        raise AssertionError(f"owner_rows.py and the login's help differ in: {sorted(mismatches)}")
    phone = Phone(cluster)
    stages: dict[str, dict[str, Time]] = {}
    earlier: dict[str, Time] = {}
    for stage in STAGES:
        print(f"{stage.name}, load {os.getloadavg()[0]:.1f}", file=sys.stderr, flush=True)
        stage.grow(cluster)
        cluster.rest()
        times = time_views(cluster, phone, options.only)
        times |= time_reading(cluster, 1 if SMOKE else 5, options.only)
        if not options.quick or (SMOKE and stage is STAGES[0]):
            times |= time_groups(cluster, options.only)
        judge(report, stage, times, earlier)
        stages[stage.name] = earlier = times
        print_times(stage.name, times)
    report.head["table"] = make_table(stages)
    report.head["times"] = {stage: {name: took._asdict() for name, took in times.items()}
                            for stage, times in stages.items()}


def main() -> int:
    parser = argparse.ArgumentParser(prog="tests/bench/owner")
    parser.add_argument("--quick", action="store_true")
    parser.add_argument("--only", metavar="TEXT", default="")
    parser.add_argument("--json", metavar="FILE")
    parser.add_argument("--build", metavar="DIR", required=True)
    options = parse_options(parser)
    lab.programs = lab.for_every_user(Path(options.build, "bin").resolve())
    lab.leases = lab.SLOW_TIMERS
    report = Report("owner", ROOT)
    try:
        Cluster.setUpClass()
        measure(Cluster(), report, options)
    finally:
        Cluster.doClassCleanups()
    return int(report.end("peer", options.json))


if __name__ == "__main__":
    run_main("tests/bench/owner", main, AssertionError)
