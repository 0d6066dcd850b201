"""Looks for new bugs for a given time, and prints the command that repeats each find.

    search.py MINUTES BUILD FUZZ_BUILD

tests/run.sh --search builds both folders and calls it. A third of the time goes to each of the
simulators, the fuzzers, and the campaign with the other tests of real programs that have the label
"seeded". They do not run together, because computing delays real timers. The output of each find
is in build/results."""

import itertools
import os
import random
import shlex
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent / "lib"))
from ctest import list_tests  # noqa: E402
from seed import VIOLATION_FIELD  # noqa: E402

ROOT = Path(__file__).resolve().parents[1]
FIRST_SEED = 1_000_000  # above the fixed seeds
SEEDS = 1_000_000_000
FUZZ_S_MAX = 60  # of one run, so that each fuzzer has its turns
CAMPAIGN_ROUNDS = 4  # on one cluster
CLEANUP_S = 120  # for a run whose time is over
SHOWN_LINES = 12


@dataclass(frozen=True)
class Run:
    name: str
    command: list[str]
    failing_input: Path | None = None  # where a fuzzer leaves it

    def describe_repetition(self) -> str:
        if self.failing_input is not None and self.failing_input.exists():
            return shlex.join([self.command[0], str(self.failing_input)])
        return shlex.join(self.command)


def draw_seed() -> int:
    return FIRST_SEED + random.randrange(SEEDS)


def cycle_shuffled(items: list) -> Iterator:
    """A short search does not always try the same ones."""
    return itertools.cycle(random.sample(items, len(items)))


def list_seeded(build: Path) -> dict[str, list[str]]:
    return {test.name: test.command for test in list_tests(build) if "seeded" in test.labels}


def plan_simulations(build: Path) -> Iterator[Run]:
    """Each gets as many seeds as its fixed test, whose command ends with "--seeds 1-COUNT"."""
    seeded = [test for test in list_seeded(build).items() if test[0].startswith("sim.")]
    for name, (*command, seeds) in cycle_shuffled(seeded):
        first, count = draw_seed(), int(seeds.removeprefix("1-"))
        yield Run(name, [*command, f"{first}-{first + count - 1}"])


def plan_fuzzers(build: Path, seconds: float) -> Iterator[Run]:
    """They share @seconds of processor time. Their new inputs stay for the next search."""
    programs = sorted((build / "bin").glob("fuzz_*"))
    limit = max(1, min(int(seconds / len(programs)), FUZZ_S_MAX))
    for program in cycle_shuffled(programs):
        name, seed = program.name.removeprefix("fuzz_"), draw_seed()
        found = build / "tests/fuzz/found" / name
        found.mkdir(parents=True, exist_ok=True)
        failing = found.with_name(f"{name}-{seed}")
        yield Run(f"fuzz.{name}",
                  [str(program), f"-seed={seed}", f"-max_total_time={limit}", "-timeout=60",
                   "-verbosity=0", f"-exact_artifact_path={failing}", str(found),
                   str(ROOT / "tests/fuzz/corpus" / name)], failing)


def plan_real_programs(build: Path) -> Iterator[Run]:
    """Every second run is a campaign, and every second of those is the one on data."""
    seeded = [test for test in list_seeded(build).items() if not test[0].startswith("sim.")]
    kinds = itertools.cycle(([], ["--data"]))
    for name, command in cycle_shuffled(seeded):
        yield Run("campaign", [str(ROOT / "tests/soak"), str(draw_seed()), str(CAMPAIGN_ROUNDS),
                               "--programs", str(build / "bin"), *next(kinds)])
        yield Run(name, ["env", f"COVEY_SEED={draw_seed()}", "PYTHONDONTWRITEBYTECODE=1", *command])


class Search:
    def __init__(self, results: Path) -> None:
        self.results = results
        self.finds: list[Run] = []
        self.passed = self.unfinished = 0
        self.numbers = itertools.count(1)
        self.lock = threading.Lock()

    def carry_out(self, run: Run, end: float) -> None:
        """Stops the run at @end."""
        log = self.results / f"search-{next(self.numbers)}-{run.name}.log"
        with open(log, "wb") as output, subprocess.Popen(
                run.command, stdin=subprocess.DEVNULL, stdout=output, stderr=output) as process:
            try:
                status = process.wait(end - time.monotonic())
                said = log.read_text(errors="replace")
            except subprocess.TimeoutExpired:
                status, said = None, log.read_text(errors="replace")
                stop(process)
        with self.lock:
            if status == 0:
                self.passed += 1
            elif status is None and not reports_violation(said):
                self.unfinished += 1
            else:
                self.finds.append(run)
                print(f"FOUND by {run.name}; the whole output is in {log}",
                      *said.splitlines()[-SHOWN_LINES:], sep="\n  ", flush=True)
                return
        log.unlink()

    def spend(self, seconds: float, runs: Iterator[Run], at_once: int) -> None:
        end = time.monotonic() + seconds

        def work(_number: int) -> None:
            while time.monotonic() < end:
                with self.lock:
                    run = next(runs)
                self.carry_out(run, end)

        with ThreadPoolExecutor(at_once) as pool:
            list(pool.map(work, range(at_once)))

    def report(self) -> int:
        for run in self.finds:
            print(f"to repeat the find of {run.name}: {run.describe_repetition()}")
        print(f"{self.passed} passed, {len(self.finds)} failed, {self.unfinished} stopped "
              "when their time was over")
        return 1 if self.finds else 0


def reports_violation(output: str) -> bool:
    """The campaign goes on after a find, and has no exit status of its own if it is stopped."""
    return any(line.startswith(VIOLATION_FIELD) for line in output.splitlines())


def stop(process: subprocess.Popen) -> None:
    """As Ctrl-C does, so that it removes its namespaces and servers."""
    process.send_signal(signal.SIGINT)
    try:
        process.wait(CLEANUP_S)
    except subprocess.TimeoutExpired:
        process.kill()


def main() -> int:
    share = float(sys.argv[1]) * 60 / 3
    build, fuzz_build = (Path(folder).resolve() for folder in sys.argv[2:4])
    cores = len(os.sched_getaffinity(0))
    search = Search(ROOT / "build/results")
    for title, runs, at_once in (
            ("simulations", plan_simulations(build), cores),
            ("fuzzers", plan_fuzzers(fuzz_build, share * cores), cores),
            ("the campaign, and other tests with real programs", plan_real_programs(build), 2)):
        print(f"{title}, for {share:.0f} s", flush=True)
        search.spend(share, runs, at_once)
    return search.report()


if __name__ == "__main__":
    sys.exit(main())
