"""Runs the tests of tests/run.sh --release that have not passed with these sources yet.

    release.py BUILD SOURCES [MINUTES]

SOURCES is a word that changes with them. One test runs at a time, and its result is added to
BUILD/release-results.txt, so an interruption loses only that test. After MINUTES, no further one
begins. Tests that have never passed come first. A skip counts as a failure, unless the test is not
for this architecture. The exit status is 0 once all have passed with these sources."""

import json
import re
import subprocess
import sys
import time
from pathlib import Path
from typing import NamedTuple

import summary


class Result(NamedTuple):
    sources: str
    verdict: str
    seconds: str


def list_tests(build: Path) -> dict[str, list[str]]:
    """Each test, with the fixtures that it sets up."""
    listing = subprocess.run(
        ["ctest", "--test-dir", build, "--show-only=json-v1", "-L", "^release$"],
        capture_output=True, text=True, check=True).stdout
    return {test["name"]: [fixture for known in test.get("properties", [])
                           if known["name"] == "FIXTURES_SETUP" for fixture in known["value"]]
            for test in json.loads(listing)["tests"]}


def read_results(record: Path) -> dict[str, Result]:
    """The last result of each test."""
    rows = (line.split() for line in record.read_text().splitlines())
    return {name: Result(*rest) for name, *rest in rows}


def run_test(build: Path, name: str, ready: list[str], sources: str, record: Path) -> None:
    """Also runs and records the tests that set up its fixtures, except those that are @ready."""
    report = build / "release.part.xml"
    passed: list[str] = []
    skipped: list[str] = []
    times: dict[str, float] = {}
    report.unlink(missing_ok=True)
    subprocess.run(["ctest", "--test-dir", build, "--output-on-failure", "--output-junit", report,
                    "--test-output-size-passed", "65536", "--test-output-truncation", "head",
                    "-R", f"^{re.escape(name)}$", "-FS", f"^({'|'.join(ready) or ' '})$"],
                   check=False)
    summary.read(report, passed, [], skipped, times)
    elsewhere = {skip.partition(":")[0] for skip in skipped if summary.ELSEWHERE in skip}
    incomplete = {skip.partition(":")[0] for skip in skipped if summary.ELSEWHERE not in skip}
    with record.open("a") as file:
        for test, seconds in times.items():
            verdict = "passed" if test in {*passed, *elsewhere} else "FAILED"
            file.write(f"{test} {sources} {'SKIPPED' if test in incomplete else verdict} "
                       f"{seconds:.0f}\n")


def main() -> int:
    build, sources = Path(sys.argv[1]).resolve(), sys.argv[2]
    end = time.monotonic() + 60 * float(sys.argv[3] if len(sys.argv) > 3 else "inf")
    tests, record = list_tests(build), build / "release-results.txt"
    record.touch()

    def has_passed(name: str, *, ever: bool = False) -> bool:
        result = read_results(record).get(name)
        if result is None or result.verdict != "passed":
            return False
        return ever or result.sources == sources

    for name in sorted(tests, key=lambda name: has_passed(name, ever=True)):
        if not has_passed(name) and time.monotonic() < end:
            ready = [fixture for test in tests if has_passed(test) for fixture in tests[test]]
            run_test(build, name, ready, sources, record)
    results = read_results(record)
    for name in tests:
        last = results.get(name)
        shown = f"{last.verdict} at {last.sources}, {last.seconds} s" if last else "not run"
        print(f"{name:40} {shown}")
    count = sum(map(has_passed, tests))
    print(f"{count} of {len(tests)} have passed at {sources}."
          + ("" if count == len(tests) else " The same command goes on with the others."))
    return 0 if count == len(tests) > 0 else 1


if __name__ == "__main__":
    sys.exit(main())
