"""The commands that a Windows user types must work in Windows PowerShell 5.1, without a running
SSH agent, and with scripts that have no executable bit. No Windows runs here: this checks the text
against the differences from a POSIX shell. check_docs.py does so for all pages; on these, no block
may ask for a Unix shell."""

import re
import sys
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests"))
from powershell import UNQUOTED, WHOLE, find_problems  # noqa: E402

# Each page with its sections; none means all.
PAGES = {
    "README.md": ["Install on Raspberry Pis"],
    "docs/guides/install.md": [],
    "docs/reference/installation.md": ["SD cards", "Use prebuilt packages", "Windows"],
    "docs/guides/upgrade.md": [],
    "docs/reference/logins.md": ["Let another key push", "Your own login"],
}


def read_blocks(page: str) -> list[list[str]]:
    text = (ROOT / page).read_text()
    sections = [text.split(f"## {heading}\n")[1].partition("\n## ")[0] for heading in PAGES[page]]
    return [[re.sub(r"\s+# .*", "", line) for line in block.splitlines()]
            for section in sections or [text]
            for block in re.findall(r"^```\w*\n(.*?)^```", section, re.S | re.M)]


class PowerShell(unittest.TestCase):
    def test_each_rule_finds_its_example(self):
        for _, reason, example in UNQUOTED + WHOLE:
            self.assertIn(reason, find_problems(example))

    def test_pages(self):
        for page in PAGES:
            blocks = read_blocks(page)
            self.assertTrue(blocks, page)
            for block in blocks:
                for number, line in enumerate(block):
                    with self.subTest(page=page, line=line):
                        self.assertEqual(find_problems(line), [])
                        if re.search(r"agentctl .*--all", line):
                            self.assertIn("ssh -A", line)
                            self.assertIn("ssh-add", block[:number])


if __name__ == "__main__":
    unittest.main()
