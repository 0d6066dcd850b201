"""What a benchmark has measured stands in docs/figures.md once, and the rest of the page stays."""

import contextlib
import io
import json
import tempfile
import unittest
from pathlib import Path
from typing import Any

import figures
from report import Report


def result(name: str, value: float) -> dict[str, Any]:
    """As the benchmark writes it by --json."""
    report = Report(name, str(figures.PAGE.parent))
    report.add("private memory of agentd (RssAnon)", value, "MiB", goal=10, peer=20)
    report.add("a detail", 1, "s", goal=2)
    report.add("  orders", 7, "1/s", least=8, samples=[6, 7, 8])
    with tempfile.TemporaryDirectory() as folder, contextlib.redirect_stdout(io.StringIO()):
        file = Path(folder, "result")
        report.end("serf", file)
        return json.loads(file.read_text())


class Figures(unittest.TestCase):
    def test_a_table_takes_the_place_of_the_former(self) -> None:
        page = figures.PAGE.read_text()
        first = figures.put(page, result("agent", 5))
        self.assertIn("(RssAnon), MiB | 5 | 20 | 0.25 | <= 10 |\n", first)
        self.assertIn("| orders, 1/s | 7 (n = 3) |  |  | >= 8: MISSED |\n", first)
        self.assertNotIn("a detail", first)
        self.assertEqual(first.count("| `tests/bench/agent"), page.count("| `tests/bench/agent"))
        said = [line for line in page.splitlines() if not line.startswith("|")]
        self.assertEqual([line for line in first.splitlines() if not line.startswith("|")], said)
        again = figures.put(first, result("agent", 6))
        self.assertEqual(again.replace("| 6 | 20 | 0.3 |", "| 5 | 20 | 0.25 |"), first)

    def test_how_it_was_measured_stays(self) -> None:
        page = "\n## Gossip\n\n| `tests/bench/gossip`, on WiFi (abc) | Covey |\n|---|---|\n"
        new = {**result("gossip", 5), "revision": "def", "time": "2026-01-02", "machine": "a Pi"}
        self.assertIn("| `tests/bench/gossip`, on WiFi (def, 2026-01-02; a Pi) |",
                      figures.put(page, new))
        self.assertIn("(def, 2026-01-02) |", figures.put("All on a Pi.\n" + page, new))

    def test_a_cause_stays(self) -> None:
        page = ("\n## Gossip\n\n| `tests/bench/gossip` (abc) | Covey | goal |\n|---|---|---|\n"
                "| a detail, s | 3 | none; two hops |\n")
        new = result("gossip", 5)
        new["rows"][1].update(goal=None, met=None)
        self.assertIn("| a detail, s | 1 | none; two hops |\n", figures.put(page, new))

    def test_a_new_one_comes_to_the_end(self) -> None:
        page = figures.put("# Figures\n", result("new", 5))
        self.assertTrue(page.startswith("# Figures\n\n## new\n\n| `tests/bench/new` ("), page)
        self.assertIn("a detail", page)
        self.assertEqual(figures.put(page, result("new", 5)), page)


if __name__ == "__main__":
    unittest.main()
