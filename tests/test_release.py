"""release.py goes on where it has stopped, with a real ctest."""

import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

TESTS = """
foreach(name build first second)
  add_test(${name} sh -c
           "echo ${name} >> ran; cat ${name}.says 2>/dev/null; ! test -e ${name}.fails")
endforeach()
set_tests_properties(first second PROPERTIES LABELS release FIXTURES_REQUIRED packages)
set_tests_properties(build PROPERTIES FIXTURES_SETUP packages)
"""


class Release(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.folder / "CTestTestfile.cmake").write_text(TESTS)

    def go_on(self, *words):
        """Returns the exit status and the tests that have run."""
        (self.folder / "ran").write_text("")
        done = subprocess.run([sys.executable, "-B", Path(__file__).with_name("release.py"),
                               self.folder, *words], capture_output=True, check=False)
        return done.returncode, (self.folder / "ran").read_text().split()

    def test_only_what_has_not_passed_runs_again(self):
        (self.folder / "second.fails").touch()
        self.assertEqual(self.go_on("one"), (1, ["build", "first", "second"]))
        (self.folder / "second.fails").unlink()
        self.assertEqual(self.go_on("one"), (0, ["second"]))
        self.assertEqual(self.go_on("one"), (0, []))

    def test_new_sources_need_all_again_and_the_failed_first(self):
        (self.folder / "second.fails").touch()
        self.go_on("one")
        (self.folder / "second.fails").unlink()
        self.assertEqual(self.go_on("two", "0"), (1, []))
        self.assertEqual(self.go_on("two"), (0, ["build", "second", "first"]))

    def test_a_skip_is_no_pass(self):
        (self.folder / "first.says").write_text("SKIP: no emulator\n")
        self.assertEqual(self.go_on("one")[0], 1)
        (self.folder / "first.says").write_text("SKIP: not on this architecture\n")
        self.assertEqual(self.go_on("one"), (0, ["first"]))


unittest.main()
