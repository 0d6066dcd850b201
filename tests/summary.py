"""Prints the result of tests/run.sh from ctest's JUnit files and returns its exit status.

    summary.py [--passed NAME]... [--failed NAME]... [--skipped NAME]... [--times FILE] FILE...

These three options add steps that ctest did not run. A test that skips prints "SKIP: reason"; a
case that unittest or cmocka skips inside a program counts as a skip too. With CI=true a skip is a
failure, unless its reason begins with "not on this architecture". A missing file, or a run without
any test, is a failure too. A FILE is called BUILD.NUMBER.xml, and each build but "release" is named
after its tests. --times lists the seconds of each test in that file, the longest first."""

import argparse
import os
import re
import sys
from pathlib import Path
from xml.etree import ElementTree

CAUSE_CHARS = 240
ELSEWHERE = ": not on this architecture"


def find_cause(output: str) -> str:
    """Where and why a test has failed, in one line. Its whole output is far up in the log."""
    _, found, trace = output.rpartition("Traceback (most recent call last):\n")
    if found:
        places = re.findall(r'File ".*/(test_\w+\.py)", line (\d+)', trace)
        error = re.search(r"^\S.*?(?=\n-{70}|\Z)", trace, re.MULTILINE | re.DOTALL)
        words = [*(f"{file}:{line}" for file, line in places), error[0] if error else ""]
    else:
        words = re.findall(r"^\[ +(?:ERROR|LINE) +\] --- (.*)", output, re.MULTILINE)  # cmocka
    return " ".join(" ".join(words or output.splitlines()[-3:]).split())[:CAUSE_CHARS]


def find_skipped_cases(output: str) -> list[str]:
    """What a program that passed has left out."""
    reasons = re.findall(r"^SKIP: (.*)", output, re.MULTILINE)
    cmocka = re.findall(r"^\[  SKIPPED \] (\w+)$", output, re.MULTILINE)  # names each one twice
    unittest = re.findall(r"\.\.\. skipped ['\"](.*)['\"]$", output, re.MULTILINE)
    counted = sum(map(int, re.findall(r"^OK \(.*skipped=(\d+)", output, re.MULTILINE)))
    unittest += ["unittest skipped a case"] * (counted - len(unittest))
    if re.search(r"^Ran 0 tests in ", output, re.MULTILINE) and not unittest:
        unittest.append("unittest ran no case")
    return [*reasons, *sorted(set(cmocka)), *unittest]


def read(path: Path, passed: list[str], failed: list[str], skipped: list[str],
         times: dict[str, float]) -> None:
    try:
        cases = ElementTree.parse(path).findall("testcase")
    except (OSError, ElementTree.ParseError) as error:
        failed.append(f"ctest left no results: {error}")
        return
    build = path.name.partition(".")[0]
    suffix = "" if build == "release" else f" ({build})"
    for case in cases:
        name = case.get("name", "") + suffix
        times[name] = float(case.get("time", 0))
        why = case.find("skipped")
        message = "" if why is None else why.get("message", "")
        if case.get("status") == "run":
            passed.append(name)
            inside = find_skipped_cases(case.findtext("system-out", ""))
            skipped += [f"{name}: {reason}" for reason in inside]
        elif message.startswith("SKIP_"):
            reason = re.search(r"^SKIP: (.*)", case.findtext("system-out", ""), re.MULTILINE)
            skipped.append(f"{name}: {reason[1] if reason else 'it gave no reason'}")
        else:  # JUnit also calls it skipped when a program is missing or a fixture has failed
            cause = message or find_cause(case.findtext("system-out", ""))
            failed.append(f"{name}: {cause}" if cause else name)


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("--passed", action="append", default=[])
    parser.add_argument("--failed", action="append", default=[])
    parser.add_argument("--skipped", action="append", default=[])
    parser.add_argument("--times", type=Path)
    parser.add_argument("files", nargs="*", type=Path)
    options = parser.parse_intermixed_args()
    passed, failed, skipped = options.passed, options.failed, options.skipped
    times: dict[str, float] = {}
    for path in options.files:
        read(path, passed, failed, skipped, times)
    if options.times:
        longest_first = sorted(times, key=times.get, reverse=True)
        options.times.write_text("".join(f"{times[name]:7.1f} {name}\n" for name in longest_first))
    if os.environ.get("CI") == "true":
        failed += [f"{skip} (CI allows no skip)" for skip in skipped if ELSEWHERE not in skip]
        skipped = [skip for skip in skipped if ELSEWHERE in skip]
    if not (passed or failed or skipped):
        failed.append("no test has such a name: ctest --preset release -N lists them")
    for skip in skipped:
        print(f"skipped: {skip}")
    for failure in failed:
        print(f"FAILED: {failure}")
    print(f"{len(passed)} passed, {len(failed)} failed, {len(skipped)} skipped")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
