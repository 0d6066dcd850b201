"""Types the section "On the demo" of each guide into one demo, and compares the output.

    /usr/bin/python3 tests/e2e/test_guides.py build/release"""

import sys
import unittest
from pathlib import Path

import test_tutorial


class Guides(test_tutorial.DemoTest):
    def test_each_guide_works_on_the_demo(self) -> None:
        followed = 0
        for page in sorted(test_tutorial.ROOT.glob("docs/guides/*.md")):
            steps = test_tutorial.read_steps(page.read_text().partition("\n## On the demo\n")[2])
            followed += bool(steps)
            with self.subTest(page.name):
                for command, quoted in steps:
                    self.follow(command, quoted)
        self.assertGreaterEqual(followed, 8)


if __name__ == "__main__":
    test_tutorial.BUILD = str(Path(sys.argv.pop(1)).resolve())
    unittest.main()
