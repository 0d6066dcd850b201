"""Each program's source, as the package covey-workloads-dev has it, builds in a copy."""

import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
BIN = Path(sys.argv.pop(1)).resolve()
SOURCES = BIN / "workloads-dev/share/covey/source"
PROGRAMS = sorted(path.parent.name for path in ROOT.glob("workloads/*/main.c"))


class Source(unittest.TestCase):
    def call(self, *command, status=0, **variables):
        env = {**os.environ, "PATH": f"{BIN}:/usr/bin:/bin", **variables}
        result = subprocess.run(command, env=env, text=True, check=False, stdout=subprocess.PIPE,
                                stderr=subprocess.STDOUT)
        self.assertEqual(result.returncode, status, result.stdout)
        return result.stdout

    def test_every_program_builds(self):
        top = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="covey source ")))
        built = []
        for source in sorted(path for path in SOURCES.iterdir() if path.is_dir()):
            folder = shutil.copytree(source, top / source.name)
            self.assertLess(len((folder / "Makefile").read_text().splitlines()), 12)
            self.call("make", "-C", folder, "-j2", CFLAGS="-O0 -Wall -Werror")
            built += [path.name for path in folder.iterdir()
                      if path.is_file() and os.access(path, os.X_OK)]
        self.assertEqual(sorted(built), PROGRAMS)
        self.assertIn("PORT", self.call(top / "rest-api/rest-api", PORT="x", status=2))


if __name__ == "__main__":
    unittest.main()
