"""tests/bench/data --behind: how soon the other Pi has a write, and what that costs.

Each app is a container with default settings. Each Pi has an ext4 card of its own, whose device
counts what is written, the journal included. The link is slow only once the first copy is whole."""

import argparse
import contextlib
import itertools
import os
import re
import sqlite3
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/lab"))  # its flock.py takes the place of this folder's
import debian_images as images  # noqa: E402
import flock  # noqa: E402
import image_lab  # noqa: E402
from proc import list_descendants  # noqa: E402
from report import SMOKE, Report, cpu_seconds, median, parse_options, run_main  # noqa: E402
from test_current_transfer import query  # noqa: E402

MB = 1000 * 1000
KIB = 1024
MBIT = 25
GOAL_S = 30
WAIT_S = 1800
ROUNDS = 1 if SMOKE else 4
IDLE_S = 1 if SMOKE else 60
RSYNC_PORT = 8873
RSYNCD = ("log file = /dev/null\nreverse lookup = no\n"
          "[to]\npath = {}\nread only = no\nuid = 0\ngid = 0\n")
CASES = ("sqlite", "files", "replaced", "postgres")
ROW_BYTES = 1000
# Checkpoints follow each other, so that the large files change in each round. By default they do
# so for nine tenths of the time, but only after the first five minutes.
POSTGRES = ["postgres", "-h", "*", "-k", "/tmp", "-c", "checkpoint_timeout=30s"]


class Flock(image_lab.Flock):
    card_size = "24G"


def wait_until(condition: Callable[[], object], pause: float = 0.05) -> None:
    deadline = time.monotonic() + WAIT_S
    while not condition():
        assert time.monotonic() < deadline, f"{condition} does not come true"
        time.sleep(pause)


def count_written(pi: flock.Pi) -> int:
    flock.run("sync", "--file-system", pi.state)
    device = pi.state.stat().st_dev
    counters = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat").read_text()
    return int(counters.split()[6]) * 512


def count_own_writes(pid: int | str) -> int:
    """The bytes that it has passed to write and the like."""
    return int(re.findall(r"^wchar: (\d+)", Path(f"/proc/{pid}/io").read_text(), re.M)[0])


def count_helpers_cpu(pi: flock.Pi) -> float:
    """Of the programs that its agent has waited for."""
    ticks = Path(f"/proc/{pi.process.pid}/stat").read_text().rpartition(")")[2].split()[13:15]
    return sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")


def find_helpers(pi: flock.Pi, verb: str) -> list[int]:
    found = []
    for pid in Path(f"/proc/{pi.process.pid}/task/{pi.process.pid}/children").read_text().split():
        with contextlib.suppress(OSError):  # it has just ended
            if f"agent-data\0{verb}\0" in Path(f"/proc/{pid}/cmdline").read_text():
                found.append(int(pid))
    return found


class App:
    def __init__(self, bench: "Bench", name: str, image: images.Image) -> None:
        bench.image("add", name, bench.registry.push(f"{name}:1", image))
        self.bench, self.name = bench, name
        self.home = bench.home(name)
        self.other = bench.flock.other(self.home)
        self.folder = self.home.state / f"instances/{name}.0"
        self.copy = self.other.state / f"data/current/{name}.0"

    def read_info(self) -> list[str]:
        info = self.copy / "info"
        return info.read_text().split() if info.exists() else []

    def whole(self) -> Path:
        return self.copy / "ab"[int(self.read_info()[7])]

    def await_round(self) -> None:
        before = self.read_info()
        wait_until(lambda: self.read_info() != before)

    def fill_both_sides(self) -> None:
        """A third round follows the backup that a new folder gets."""
        os.sync()
        for _ in range(1 if SMOKE else 3):
            mark = self.folder / f"mark{time.monotonic()}"
            mark.touch()
            wait_until(lambda mark=mark: self.read_info() and (self.whole() / mark.name).exists())

    @contextlib.contextmanager
    def slow_link(self) -> Iterator[None]:
        for pi in self.bench.flock.pis:
            flock.run(*pi.inside("tc", "qdisc", "replace", "dev", "wlan0", "root", "tbf", "rate",
                                 f"{MBIT}mbit", "burst", "256k", "latency", "1000ms"))
        yield
        for pi in self.bench.flock.pis:
            self.bench.flock.inside(pi.name, "tc", "qdisc", "del", "dev", "wlan0", "root")
        self.bench.shell("stop", self.name)

    def measure_delay(self, what: str, write: Callable[[int], int], newest: Callable[[Path], int],
                      meanwhile: Callable[[], int] = lambda: 0, goal: float = GOAL_S) -> None:
        """@write stores a number each second, and @newest finds the highest in a side of the copy.
        @write and @meanwhile return the bytes that they have written."""
        confirmed: list[float] = []
        written: list[int] = []
        stop = threading.Event()

        def keep_writing() -> None:
            for number in itertools.count():
                written.append(write(number))
                confirmed.append(time.monotonic())
                if stop.wait(1):
                    return

        writer = threading.Thread(target=keep_writing)
        writer.start()
        try:
            for _ in range(1 if SMOKE else 2):
                self.await_round()
            delays, missing = [], newest(self.whole()) + 1
            before, first = count_written(self.other), len(written)
            cpu = sum(map(count_helpers_cpu, (self.home, self.other)))
            extra = meanwhile()
            for _ in range(ROUNDS):
                self.await_round()
                delays.append(time.monotonic() - confirmed[missing])
                missing = newest(self.whole()) + 1
            card, own = count_written(self.other) - before, sum(written[first:]) + extra
            cpu = sum(map(count_helpers_cpu, (self.home, self.other))) - cpu
        finally:
            stop.set()
            writer.join()
        report = self.bench.report
        report.add(f"{what}: until the other Pi has a write, longest", max(delays), "s", goal=goal,
                   samples=delays)
        report.add("  processor time of a round, on both Pis", cpu / ROUNDS, "s")
        report.add("  written to the other card in a round", card / ROUNDS / KIB, "KiB",
                   goal=3 * own / ROUNDS / KIB + 64)

    def measure_idle(self) -> None:
        pis = self.bench.flock.pis
        for _ in range(0 if SMOKE else 2):  # the second has what the app wrote during the first
            info = self.read_info()
            time.sleep(GOAL_S)
            if info == self.read_info():
                break
        watcher = next(pid for pid in find_helpers(self.home, "watch")
                       if self.name in Path(f"/proc/{pid}/cmdline").read_text().split("\0")[4])
        pids = watcher, self.home.process.pid, self.other.process.pid
        began, cpu = time.time(), list(map(cpu_seconds, pids))
        time.sleep(IDLE_S)
        own, agent, other = (100 * (cpu_seconds(pid) - seconds) / IDLE_S
                             for pid, seconds in zip(pids, cpu, strict=True))
        private = re.findall(r"RssAnon:\s+(\d+)", Path(f"/proc/{watcher}/status").read_text())[0]
        report = self.bench.report
        # Not by the cards' counters: agentd also probes its card with a write.
        places = self.folder, *(pi.state / "data" for pi in pis)
        written = flock.run("find", *places, "-newerct", f"@{began}").stdout.splitlines()
        report.add("  idle: files written in the folder and its copies", len(written), "", goal=0)
        report.add("  idle: its watcher", own, "% of a core", goal=0.05)
        report.add("  idle: its agentd, against the other Pi's", agent / other, "times")
        report.add("  private memory of its watcher", int(private) / KIB, "MiB")


class Bench(image_lab.ImageTest):
    make = Flock
    report: Report

    def add_idle_app(self, name: str) -> App:
        return App(self, name, images.Image([images.base()], {
            "Cmd": ["sleep", "inf"], "StopSignal": "SIGKILL", "Volumes": images.ports("/data")}))

    def measure_sqlite(self) -> None:
        app = self.add_idle_app("sqlite")
        with contextlib.closing(sqlite3.connect(app.folder / "db", isolation_level=None,
                                                check_same_thread=False)) as db:
            db.executescript("pragma journal_mode = wal; create table rows (number, padding)")
            db.execute("begin")
            db.executemany("insert into rows values (-1, randomblob(?))",
                           [[ROW_BYTES]] * ((1 if SMOKE else 20) * MB // ROW_BYTES))
            db.commit()
            db.execute("pragma wal_checkpoint(truncate)")

            def write(number: int) -> int:
                before = count_own_writes("thread-self")
                db.execute("insert into rows values (?, randomblob(100))", [number])
                return count_own_writes("thread-self") - before

            def newest(side: Path) -> int:
                return int(query(side / "db", "select max(number) from rows")[0])

            app.fill_both_sides()
            with app.slow_link():
                app.measure_delay("SQLite of 20 MB", write, newest)
                app.measure_idle()

    @staticmethod
    def use_counter(app: App) -> tuple[Callable[[int], int], Callable[[Path], int]]:
        def write(number: int) -> int:
            before = count_own_writes("thread-self")
            (app.folder / "new").write_text(str(number))
            (app.folder / "new").rename(app.folder / "number")
            return count_own_writes("thread-self") - before

        write(-1)
        return write, lambda side: int((side / "number").read_text())

    def time_round(self, app: App, path: Path) -> float:
        """For how long the sender runs."""
        path.write_bytes(os.urandom(ROW_BYTES))
        wait_until(lambda: find_helpers(app.home, "connect"), pause=0.002)
        began = time.monotonic()
        wait_until(lambda: not find_helpers(app.home, "connect"), pause=0.002)
        seconds = time.monotonic() - began
        assert (app.whole() / path.relative_to(app.folder)).read_bytes() == path.read_bytes()
        return seconds

    def time_rsync(self, app: App, path: Path) -> float:
        """To its daemon on the other Pi, unencrypted, and synced as a copy is."""
        mirror, config = app.other.state / "mirror", self.flock.folder / "rsyncd.conf"
        config.write_text(RSYNCD.format(mirror))
        flock.run("cp", "--archive", app.folder, mirror)
        os.sync()
        times = []
        command = "rsync", "--daemon", "--no-detach", f"--config={config}", f"--port={RSYNC_PORT}"
        with subprocess.Popen(app.other.inside(*command), stdin=subprocess.DEVNULL) as daemon:
            try:
                sockets = app.other.inside("ss", "-Hltn")
                wait_until(lambda: f":{RSYNC_PORT} " in flock.run(*sockets).stdout)
                for _ in range(ROUNDS):
                    path.write_bytes(os.urandom(ROW_BYTES))
                    began = time.monotonic()
                    self.flock.inside(app.home.name, "rsync", "-aH", "--delete", f"{app.folder}/",
                                      f"rsync://{app.other.address}:{RSYNC_PORT}/to")
                    flock.run("sync", "--file-system", mirror)
                    times.append(time.monotonic() - began)
            finally:
                daemon.terminate()
        return median(times)

    def measure_files(self) -> None:
        app = self.add_idle_app("files")
        write, newest = self.use_counter(app)
        outside = app.home.state / "uploads"
        for number in range(1000 if SMOKE else 200000):
            path = outside / str(number // 500) / f"{number}.jpg"
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(os.urandom(100))
        outside.rename(app.folder / "uploads")
        app.fill_both_sides()
        with app.slow_link():
            paths = sorted((app.folder / "uploads/0").iterdir())
            self.time_round(app, paths.pop())
            before = count_written(app.other)
            ours = [self.time_round(app, paths.pop()) for _ in range(ROUNDS)]
            card = (count_written(app.other) - before) / ROUNDS / KIB
            app.measure_delay("200,000 files", write, newest)
            app.measure_idle()
            peer = self.time_rsync(app, paths.pop())
            self.report.add("  a round with one changed file", median(ours), "s", peer=peer,
                            goal=peer / 10, samples=ours)
            self.report.add("    written to the other card", card, "KiB",
                            goal=3 * ROW_BYTES / KIB + 64)

    def measure_replaced(self) -> None:
        app = self.add_idle_app("replaced")
        size = (2 if SMOKE else 500) * MB

        def replace() -> int:
            with (app.home.state / "dump").open("wb") as file:
                file.writelines(os.urandom(MB) for _ in range(size // MB))
            (app.home.state / "dump").rename(app.folder / "dump")
            return size

        write, newest = self.use_counter(app)
        replace()
        app.fill_both_sides()
        with app.slow_link():
            app.measure_delay("a replaced file of 500 MB", write, newest, replace,
                              goal=GOAL_S + size * 8 / MBIT / MB)

    def measure_postgres(self) -> None:
        app = App(self, "pg", images.postgres().changed(Cmd=POSTGRES))
        instance = app.home.instances("pg")["pg.0"]
        rows = (10 if SMOKE else 2000) * MB // 1200  # seven fill a page

        def ask(statement: str) -> bool:
            return self.flock.inside(app.home.name, "psql", "-h", "127.0.0.1", "-U", "postgres",
                                     "-p", *instance["ports"].values(), "-qc", statement,
                                     check=False).returncode == 0

        def count_writes() -> int:
            """A process's count includes those of its children that have ended."""
            with contextlib.suppress(OSError):
                return sum(map(count_own_writes, list_descendants(instance["pid"])))
            return count_writes()

        def write(number: int) -> int:
            nonlocal written
            row = number * 104729 % rows
            assert ask(f"update rows set note = 'number {number}.' where id = {row}")
            before, written = written, count_writes()
            return written - before

        def newest(side: Path) -> int:
            logs = sorted(side.rglob("pg_wal/0*"), key=os.path.getmtime)
            return max((int(number) for log in logs[-3:]
                        for number in re.findall(rb"number (\d+)\.", log.read_bytes())), default=-1)

        wait_until(lambda: ask("select 1"))
        assert ask(f"create table rows as select id, '' note, repeat(md5(id::text), 34) padding "
                   f"from generate_series(0, {rows}) id; alter table rows add primary key (id)")
        assert ask("vacuum freeze analyze") and ask("checkpoint")
        written = count_writes()
        app.fill_both_sides()
        with app.slow_link():
            app.measure_delay("PostgreSQL of 2 GB", write, newest)


def main() -> int:
    parser = argparse.ArgumentParser(prog="tests/bench/data")
    parser.add_argument("--behind", nargs="*", choices=CASES)
    parser.add_argument("--json")
    parser.add_argument("--build", required=True)
    options = parse_options(parser)
    flock.programs = flock.for_every_user(Path(options.build, "bin").resolve())
    flock.leases = flock.SLOW_TIMERS
    Bench.report = Report("data", ROOT)
    try:
        Bench.setUpClass()
        for case in options.behind or CASES:
            getattr(Bench(), f"measure_{case}")()
    finally:
        status = Bench.report.end("rsync", options.json)
        Bench.doClassCleanups()
    return int(status)


if __name__ == "__main__":
    run_main("tests/bench/data", main, AssertionError)
