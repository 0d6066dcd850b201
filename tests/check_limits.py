"""Compares each number in docs/reference/limits.md with the constant that a comment beside it
names.

A row begins with "| 64 <!-- NAME --> |", or with "| 4 MiB <!-- FILE NAME --> |" if several files
define that name."""

import math
import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
ROW = re.compile(r"\| ([\d,]+)( [KMG]iB)? <!-- (?:(\S+) )?(\w+) --> \|")
SHIFT = re.compile(r"\((?:\(size_t\)|UINT64_C\()?(\d+)\)? << (\d+)\)")
SHIFTS = {None: 0, " KiB": 10, " MiB": 20, " GiB": 30}


def value_of(name: str, sources: list[str]) -> int | None:
    """None unless exactly one source defines it, as a product of numbers or as a shift."""
    found = [m for text in sources for m in re.findall(rf"#define {name}[\s\\]+([^/\n]+)", text)]
    if len(found) == 1 and (shift := SHIFT.match(found[0])):
        return int(shift[1]) << int(shift[2])
    if len(found) != 1 or not re.fullmatch(r"[\d()* ]+", found[0]):
        return None
    return math.prod(map(int, re.findall(r"\d+", found[0])))


def main() -> int:
    sources = [
        path.read_text()
        for folder in ("agent", "proto", "store", "tools")
        for path in (ROOT / folder).rglob("*.[ch]")
    ]
    wrong = []
    for line in (ROOT / "docs/reference/limits.md").read_text().splitlines():
        if row := ROW.match(line):
            number, unit, file, name = row.groups()
            value = value_of(name, [(ROOT / file).read_text()] if file else sources)
            if value != int(number.replace(",", "")) << SHIFTS[unit]:
                wrong.append(f"the page says {number}{unit or ''}, and {name} is {value}")
        elif re.match(r"\| \d", line):
            wrong.append(f"this row names no constant: {line}")
    print("\n".join(wrong) or "docs/reference/limits.md agrees with the code")
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
