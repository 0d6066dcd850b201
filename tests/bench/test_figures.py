"""docs/reference/figures.md gets what the benchmarks have measured, and the README agrees with
it."""

import contextlib
import io
import json
import re
import tempfile
import unittest
from pathlib import Path
from typing import Any

import figures
from report import Report

COMMAND = "tests/bench/agent --quick"
OTHER = "| `tests/bench/agent`, on WiFi | Covey |\n|---|---|\n| memory, MiB | 1 |\n"


def result(**changes: Any) -> dict[str, Any]:
    """As the benchmark writes it by --json."""
    report = Report("agent", str(figures.ROOT))
    report.add("memory", 5, "MiB", goal=10, peer=20)
    report.add("  lost of 123", 1, "")
    report.add("orders", 7, "1/s", least=8, samples=[6, 7, 8])
    report.add("hops", 2, "")
    report.add("  lost of 456", 3, "")
    with tempfile.TemporaryDirectory() as folder, contextlib.redirect_stdout(io.StringIO()):
        file = Path(folder, "result")
        report.end("serf", file)
        run = {"revision": "abc", "time": "2026-01-02T03", "machine": "a Pi"}
        return {**json.loads(file.read_text()), **run, **changes}


def page(rows: str) -> str:
    return f"**The run:** old.\n\n| `{COMMAND}` | Covey |\n|---|---|\n{rows}\nText.\n\n{OTHER}"


class Figures(unittest.TestCase):
    def test_a_table_keeps_its_rows_and_causes_and_gains_the_misses(self) -> None:
        new = figures.put(page("| hops | none; NAT |\n| lost of 9 | 0 |\n"), {COMMAND: result()})
        self.assertEqual(new, f"""**The run:** 2026-01-02, commit abc; a Pi.

| `{COMMAND}` | Covey | goal |
|---|---|---|
| orders, 1/s | 7 (n = 3) | >= 8: MISSED |
| hops | 2 | none; NAT |
| lost of 456 | 3 |  |

Text.

{OTHER}""")
        self.assertEqual(figures.put(new, {COMMAND: result()}), new)

    def test_an_empty_table_gets_all_rows(self) -> None:
        self.assertIn("| memory, MiB | 5 | 20 | 0.25 | <= 10 |\n| lost of 123 |",
                      figures.put(page(""), {COMMAND: result()}))

    def test_a_benchmark_may_bring_its_table(self) -> None:
        own = result(table=[["", "one", "two", "goal"], ["outage, s", "1", "2", ""]])
        self.assertIn("` | one | two |\n|---|---|---|\n| outage, s | 1 | 2 |\n",
                      figures.put(page(""), {COMMAND: own}))

    def test_a_row_that_was_not_measured_is_refused(self) -> None:
        with self.assertRaisesRegex(SystemExit, "speed"):
            figures.put(page("| speed | 1 |\n"), {COMMAND: result()})

    def test_results_of_two_runs_are_refused(self) -> None:
        for other in result(machine="a PC"), result(revision="def"):
            with self.assertRaisesRegex(SystemExit, "several runs"):
                figures.put(page(""), {COMMAND: result(), "tests/bench/vip": other})

    def test_every_table_of_the_run_is_measured_and_no_text_amends_it(self) -> None:
        text = figures.RUN.sub("", figures.TABLE.sub("", figures.PAGE.read_text()))
        self.assertNotIn("\n|", text)
        self.assertNotRegex(text, r"\b[0-9a-f]{7,10}\b")

    def test_the_readme_quotes_the_page(self) -> None:
        readme, measured = figures.README.read_text(), figures.PAGE.read_text()
        self.assertEqual(figures.quote_in_readme(readme, measured), readme)
        changed = re.sub(r"(\| processor, % of a core \|)[^|]*", r"\1 77 (n = 2) ", measured)
        self.assertIn("| 77 % of a core", figures.quote_in_readme(readme, changed))


if __name__ == "__main__":
    unittest.main()
