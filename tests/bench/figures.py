"""Puts what benchmarks have measured into docs/figures.md, in the place of their former tables.

    tests/bench/logs --json FILE && python3 tests/bench/figures.py FILE...

A table keeps the rows that it lists, and gains those that miss their goal. The text around it
stays, and so does the cause that a row has in place of a goal. A benchmark that has no table there
gets one with all rows at the end."""

from __future__ import annotations

import json
import re
import sys
from pathlib import Path
from typing import Any

from report import Report

PAGE = Path(__file__).resolve().parents[2] / "docs/figures.md"


def table(rows: list[list[str]]) -> str:
    """The first row is the head."""
    lines = ["| " + " | ".join(cell.replace("|", "\\|") for cell in row) + " |" for row in rows]
    return "\n".join([lines[0], "|" + "---|" * len(rows[0]), *lines[1:]]) + "\n"


def narrow(rows: list[list[str]]) -> list[list[str]]:
    """Without the columns that say nothing."""
    kept = [column for column in range(len(rows[0]))
            if any(row[column] not in ("", "-") for row in rows[1:])]
    return [[row[column] for column in kept] for row in rows]


def format_row(row: dict[str, Any]) -> list[str]:
    what, value, peer, ratio, goal, verdict, count = (
        "" if cell == "-" else cell for cell in Report.line(row))
    return [what, f"{value} ({count})" if count else value, peer, ratio,
            f"{goal}: {verdict}" if row["met"] is False else goal]


def put(page: str, result: dict[str, Any]) -> str:
    """The page with this result in it."""
    name = f"tests/bench/{result['benchmark']}"
    found = re.search(rf"^\| (`{re.escape(name)}(?: --quick[^`]*)?`[^|(]*?) \(.*\n((?:\|.*\n)+)",
                      page, re.M)
    rows = [format_row(row) for row in result["rows"]]
    listed = set(re.findall(r"^\| (.*?) \|", found[2], re.M)) if found else set()
    if any(row[0] in listed for row in rows):
        rows = [row for row in rows if row[0] in listed or row[-1].endswith("MISSED")]
    causes = dict(re.findall(r"^\| (.*?) \|.*\| (none; .*) \|$", found[2], re.M)) if found else {}
    rows = [[*row[:-1], row[-1] or causes.get(row[0], "")] for row in rows]
    usual = result["machine"] in page.partition("\n## ")[0]
    head = (f"{found[1] if found else f'`{name}`'} ({result['revision']}, {result['time'][:10]}"
            f"{'' if usual else '; ' + result['machine']})")
    new = table(narrow([[head, "Covey", result["peer"], "ratio", "goal"], *rows]))
    if found is None:
        return f"{page}\n## {result['benchmark']}\n\n{new}"
    return page[:found.start()] + new + page[found.end():]


def main() -> None:
    if len(sys.argv) < 2 or sys.argv[1].startswith("-"):
        sys.exit(__doc__)
    page = PAGE.read_text()
    for file in sys.argv[1:]:
        page = put(page, json.loads(Path(file).read_text()))
    PAGE.write_text(page)


if __name__ == "__main__":
    main()
