"""Prints the result of tests/run.sh from ctest's JUnit files and returns its exit status.

    summary.py [--passed NAME]... [--failed NAME]... FILE...

--passed and --failed add steps that ctest did not run. A test that skips prints "SKIP: reason".
With CI=true a skip is a failure, unless its reason begins with "not on this architecture". A
missing file, or a run without any test, is a failure too. A FILE that is not called release.xml or
long.xml adds its name to those of its tests."""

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


def read(path: Path, passed: list[str], failed: list[str], skipped: list[str]) -> None:
    try:
        cases = ElementTree.parse(path).findall("testcase")
    except (OSError, ElementTree.ParseError) as error:
        failed.append(f"ctest left no results: {error}")
        return
    suffix = "" if path.stem in ("release", "long") else f" ({path.stem})"
    for case in cases:
        name = case.get("name", "") + suffix
        why = case.find("skipped")
        message = "" if why is None else why.get("message", "")
        if case.get("status") == "run":
            passed.append(name)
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
    parser.add_argument("files", nargs="+", type=Path)
    options = parser.parse_intermixed_args()
    passed, failed, skipped = options.passed, options.failed, []
    for path in options.files:
        read(path, passed, failed, skipped)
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
