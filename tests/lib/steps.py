"""unittest.main for programs whose cases share a cluster.

Numbered cases (test_1_…, test_2_…) are the steps of one journey, and each may build on those before
it. If one is chosen, the earlier steps of its class run first.

    --no-earlier-steps   runs only the chosen cases, for a step that needs no other
"""

import re
import sys
import unittest
from collections.abc import Iterator

STEP = re.compile(r"test_\d")


def flatten(suite: unittest.TestSuite) -> Iterator[unittest.TestCase]:
    for test in suite:
        if isinstance(test, unittest.TestSuite):
            yield from flatten(test)
        else:
            yield test


def name_of(case: unittest.TestCase) -> str:
    return case.id().rpartition(".")[2]


def add_earlier_steps(suite: unittest.TestSuite) -> unittest.TestSuite:
    cases: dict[str, unittest.TestCase] = {}
    for case in flatten(suite):
        if STEP.match(name_of(case)):
            for step in unittest.TestLoader().loadTestsFromTestCase(type(case)):
                if name_of(step) < name_of(case):  # unittest's order
                    cases.setdefault(step.id(), step)
        cases.setdefault(case.id(), case)
    return unittest.TestSuite(cases.values())


def main(*options: str) -> None:
    """@options are unittest's, with the cases that the user has chosen."""
    class Program(unittest.TestProgram):
        def runTests(self) -> None:
            if "--no-earlier-steps" not in options:
                self.test = add_earlier_steps(self.test)
            super().runTests()

    Program(argv=[sys.argv[0], *(option for option in options if option != "--no-earlier-steps")])
