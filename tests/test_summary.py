"""summary.py counts what real programs skip, as a real ctest reports it."""

import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

UNITTEST = """import unittest
class Cases(unittest.TestCase):
    def test_one(self): {}
unittest.main()
"""
CMOCKA = """#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>
static void needs_root(void **state) { skip(); }
int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(needs_root)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
"""


class Summary(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def summarize(self, command, ci="true"):
        report = self.folder / "release.0.xml"
        (self.folder / "CTestTestfile.cmake").write_text(f"add_test(a {command})\n")
        subprocess.run(["ctest", "--test-dir", self.folder, "--output-junit", report],
                       capture_output=True, check=True)
        done = subprocess.run([sys.executable, Path(__file__).with_name("summary.py"), report,
                               "--times", self.folder / "times"],
                              env={**os.environ, "CI": ci}, capture_output=True, text=True)
        return done.returncode, done.stdout.splitlines()[0]

    def python(self, body, options=""):
        (self.folder / "a.py").write_text(UNITTEST.format(body))
        return f"{sys.executable} a.py {options}"

    def test_the_times_are_listed(self):
        self.summarize(self.python("pass"))
        self.assertRegex((self.folder / "times").read_text(), r"\A +\d+\.\d a\n\Z")

    def test_a_program_without_a_skip_passes(self):
        self.assertEqual(self.summarize(self.python("pass")), (0, "1 passed, 0 failed, 0 skipped"))

    def test_a_skipped_case_fails_only_in_ci(self):
        command = self.python("self.skipTest('no bridge')", "-v")
        self.assertEqual(self.summarize(command), (1, "FAILED: a: no bridge (CI allows no skip)"))
        self.assertEqual(self.summarize(command, ci=""), (0, "skipped: a: no bridge"))

    def test_a_skip_counts_without_its_reason(self):
        self.assertEqual(self.summarize(self.python("self.skipTest('no bridge')")),
                         (1, "FAILED: a: unittest skipped a case (CI allows no skip)"))

    def test_a_skip_of_cmocka_counts(self):
        subprocess.run(["cc", "-xc", "-", "-lcmocka", "-o", self.folder / "a"], input=CMOCKA,
                       text=True, check=True)
        self.assertEqual(self.summarize("./a"), (1, "FAILED: a: needs_root (CI allows no skip)"))


if __name__ == "__main__":
    unittest.main()
