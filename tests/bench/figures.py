"""Runs the benchmarks of docs/reference/figures.md one after the other, and rewrites their tables
and the README's.

    python3 tests/bench/figures.py FOLDER [--build DIR]

FOLDER gets the results. One that is there is not measured again, so an interrupted run can be
continued. All results must be of one machine and one commit.

A table is measured if its first cell is nothing but a benchmark's command. It keeps the rows that
it lists, and gains those that miss their goal. A cause that a row has in place of a goal stays."""

from __future__ import annotations

import argparse
import json
import re
import subprocess
import sys
from pathlib import Path
from typing import Any

from report import Report

ROOT = Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs/reference/figures.md"
TABLE = re.compile(r"^\| `(tests/bench/[^`]+)` \|.*\n\|-.*\n((?:\|.*\n)*)", re.M)
RUN = re.compile(r"^\*\*The run:\*\* .*", re.M)
TOTAL = re.compile(r" of [\d,]+$")  # as in "failed requests of 3963", which each run changes
README = ROOT / "README.md"
README_TABLE = re.compile(r"^\| \| measured \|\n(?:\|.*\n)*", re.M)
# {ROW} stands for Covey's value in that row of the page, and {ROW#2} for its second column.
QUOTE = re.compile(r"\{([^}#]+)(?:#(\d))?\}")
OUTAGE = "the owner's power fails: outage, median, s"
FAILOVER = "primary loses power, until the next order, median, s"
README_ROWS = {
    "from an accepted push to the new process on the other Pi, median":
        "{push accepted to process on the other Pi, median, s} s",
    "outage of a virtual IP after a power cut, median":
        f"{{{OUTAGE}}} s (keepalived: {{{OUTAGE}#2}} s, or {{{OUTAGE}#3}} s if tuned)",
    "PostgreSQL takes orders again after a power cut, median":
        f"{{{FAILOVER}}} s (Patroni: {{{FAILOVER}#2}} s)",
    "memory of all of Covey on a Pi, with HAProxy (PSS)":
        "{all of Covey's processes on a Pi (PSS), MiB} MiB",
    "private memory of the agent": "{private memory of agentd (RssAnon), MiB} MiB",
    "CPU use of the agent, idle":
        "{processor, % of a core} % of a core (serf: {processor, % of a core#2} %)",
}

Result = dict[str, Any]
Rows = list[list[str]]  # of cells; the last is the goal


def format_table(rows: Rows) -> str:
    """The first row is the head. Columns that say nothing are left out."""
    kept = [column for column in range(len(rows[0])) if any(row[column] for row in rows[1:])]
    lines = ["| " + " | ".join(row[column] for column in kept) + " |" for row in rows]
    return "\n".join([lines[0], "|" + "---|" * len(kept), *lines[1:]]) + "\n"


def format_row(row: Result) -> list[str]:
    if "kind" in row:  # tests/bench/workloads has a format of its own
        row = {**row, "ratio": row["value"] / row["peer"] if row["peer"] else None,
               "at_least": row["kind"] == ">=", "samples": None}
    what, value, peer, ratio, goal, verdict, count = (
        "" if cell == "-" else cell for cell in Report.line(row))
    return [what, f"{value} ({count})" if count else value, peer, ratio,
            f"{goal}: {verdict}" if row["met"] is False else goal]


def format_result(result: Result) -> Rows:
    """A benchmark with several peers brings its own table."""
    if "table" in result:
        return list(result["table"])
    peer = result.get("peer", "peer")
    return [["", "Covey", peer, "ratio", "goal"], *map(format_row, result["rows"])]


def select_rows(measured: Rows, listed: Rows) -> Rows:
    """Several rows may have one name, so the listed ones are looked for in their order."""
    if not listed:
        return measured
    selected, wanted = [], list(listed)
    for row in measured:
        if wanted and TOTAL.sub("", wanted[0][0]) == TOTAL.sub("", row[0]):
            goal = wanted.pop(0)[-1]
            selected.append([*row[:-1], row[-1] or (goal if goal.startswith("none; ") else "")])
        elif row[-1].endswith("MISSED"):
            selected.append(row)
    if wanted:
        sys.exit(f'figures.py: no benchmark has the row "{wanted[0][0]}" at that place. '
                 "Correct it in the page, and run this again")
    return selected


def put(page: str, results: dict[str, Result]) -> str:
    """The page with the result of each of its commands."""
    def replace(table: re.Match[str]) -> str:
        head, *measured = format_result(results[table[1]])
        listed = [[cell.strip() for cell in line.split("|")[1:-1]]
                  for line in table[2].splitlines()]
        return format_table([[f"`{table[1]}`", *head[1:]], *select_rows(measured, listed)])

    runs = {f"commit {result['revision']}; {result['machine']}" for result in results.values()}
    if len(runs) != 1:
        sys.exit(f"figures.py: the results are of several runs: {sorted(runs)}. Use a new folder")
    day = min(result["time"] for result in results.values())[:10]
    return RUN.sub(f"**The run:** {day}, {runs.pop()}.", TABLE.sub(replace, page))


def quote_in_readme(readme: str, page: str) -> str:
    """The README with the page's values in its table."""
    def look_up(quote: re.Match[str]) -> str:
        rows = [line.split("|")[1:] for line in page.splitlines()
                if line.startswith(f"| {quote[1]} |")]
        if len(rows) != 1:
            sys.exit(f'figures.py: the README needs one row "{quote[1]}", not {len(rows)}')
        return rows[0][int(quote[2] or 1)].split()[0]

    lines = [f"| {what} | {QUOTE.sub(look_up, value)} |\n" for what, value in README_ROWS.items()]
    return README_TABLE.sub("| | measured |\n|---|---|\n" + "".join(lines), readme)


def measure(command: str, folder: Path, build: str | None) -> Result | None:
    """None: the benchmark has failed. Its exit status does not tell that from a missed goal."""
    program, *options = command.split()
    file = folder / (re.sub(r"\W+", "-", command.removeprefix("tests/bench/")) + ".json")
    if build:
        options += ["--build", build]
    if not file.exists():
        print(f"==> {command}", flush=True)
        subprocess.run([ROOT / program, *options, "--json", file], check=False)
    if not file.exists():
        return None
    result: Result = json.loads(file.read_text())
    if result["benchmark"] == "vip" and "table" not in result:  # it also saves an unfinished run
        file.unlink()
        return None
    return result


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("folder", type=Path)
    parser.add_argument("--build", help="take the programs of this build folder as they are")
    options = parser.parse_args()
    folder = options.folder.resolve()
    folder.mkdir(parents=True, exist_ok=True)
    commands = [table[1] for table in TABLE.finditer(PAGE.read_text())]
    results = {command: result for command in commands
               if (result := measure(command, folder, options.build))}
    if failed := [command for command in commands if command not in results]:
        sys.exit(f"figures.py: the page is unchanged, because these have failed: {failed}")
    PAGE.write_text(put(PAGE.read_text(), results))
    README.write_text(quote_in_readme(README.read_text(), PAGE.read_text()))


if __name__ == "__main__":
    main()
