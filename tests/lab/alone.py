"""Runs each case of the lab by itself, on a new cluster, and prints how to repeat those that fail.

    alone.py BUILD [TEST...]     a TEST is ctest's name of a program, such as lab.vip; default: all

It leaves out what every run of the whole program shows: the first case of a class, and numbered
steps, which bring their earlier steps along (tests/lib/steps.py)."""

import os
import shlex
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
sys.path.insert(0, str(TESTS / "lib"))
from ctest import Test, list_tests  # noqa: E402
from steps import STEP  # noqa: E402

CASES_PER_CORE = 4
SHOWN_LINES = 30


def is_lab_program(test: Test) -> bool:
    """Its command ends with the script and the folder of the programs."""
    script = Path(test.command[-2] if len(test.command) > 2 else "")
    return script.parent in (TESTS / "lab", TESTS / "postgres") and "release" not in test.labels


def run(command: list[str]) -> subprocess.CompletedProcess[str]:
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          env={**os.environ, "PYTHONDONTWRITEBYTECODE": "1"}, check=False)


def list_commands(test: Test) -> list[list[str]]:
    listing = run([*test.command, "--list"])
    if listing.returncode != 0:
        sys.exit(f"{test.name} does not list its cases: {listing.stdout}")
    commands, classes = [], set()
    for case in listing.stdout.split():
        group, _, name = case.partition(".")
        if group in classes and not STEP.match(name):
            commands.append([*test.command, case])
        classes.add(group)
    return commands


def passes(command: list[str]) -> bool:
    done = run(command)
    if done.returncode != 0:
        print(f"FAILED: {shlex.join(command)}", *done.stdout.splitlines()[-SHOWN_LINES:],
              sep="\n  ", flush=True)
    return done.returncode == 0


def main() -> int:
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    tests = [test for test in list_tests(Path(sys.argv[1]).resolve())
             if is_lab_program(test) and test.name in (sys.argv[2:] or [test.name])]
    with ThreadPoolExecutor(CASES_PER_CORE * len(os.sched_getaffinity(0))) as pool:
        commands = [command for each in pool.map(list_commands, tests) for command in each]
        results = list(pool.map(passes, commands))
    print(f"{results.count(True)} passed, {results.count(False)} failed")
    return 0 if results and all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
