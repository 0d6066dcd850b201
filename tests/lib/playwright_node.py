"""The Node.js with Playwright that the browser tests run."""

import subprocess
import sys
from pathlib import Path

SCRIPT = Path(__file__).resolve().parents[1] / "e2e/playwright.sh"


def skip_without_playwright():
    if sys.maxsize < 2**32:
        print("SKIP: not on this architecture: Playwright exists only for 64-bit systems")
        sys.exit(77)


def find_node():
    return subprocess.check_output([SCRIPT], text=True).strip()
