"""Which cases tests/lib/steps.py runs."""

import subprocess
import sys
import unittest
from pathlib import Path

PROGRAM = """import steps, sys, unittest
class Journey(unittest.TestCase):
    def test_1_a(self): print(1)
    def test_2_b(self): print(2)
    def test_3_c(self): print(3)
    def test_other(self): print("other")
steps.main(*sys.argv[1:])
"""


class Steps(unittest.TestCase):
    def test_choices(self) -> None:
        for words, printed in (("", "1 2 3 other"), ("Journey.test_2_b", "1 2"),
                               ("-k 3_c", "1 2 3"),
                               ("Journey.test_1_a Journey.test_3_c", "1 2 3"),
                               ("Journey.test_other", "other"),
                               ("--no-earlier-steps Journey.test_3_c", "3")):
            done = subprocess.run([sys.executable, "-Bc", PROGRAM, *words.split()], check=True,
                                  cwd=Path(__file__).with_name("lib"), capture_output=True,
                                  text=True)
            self.assertEqual(done.stdout.split(), printed.split(), words)


if __name__ == "__main__":
    unittest.main()
