"""Reads the string literals of the product's C sources, for the checks of its messages."""

import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
LITERAL = r'"(?:[^"\\\n]|\\.)*"'
STRING = rf"{LITERAL}(?:\s*{LITERAL})*"  # the compiler joins adjacent literals
TOKEN = re.compile(rf"{LITERAL}|'(?:[^'\\\n]|\\.)+'|/\*.*?\*/", re.S)


def strip(source):
    """Removes comments and character constants, and keeps the numbers of the lines."""
    code = TOKEN.sub(lambda m: m[0] if m[0][0] == '"' else "\n" * m[0].count("\n"), source)
    return code.replace("\\\n", "\n")


def sources():
    """Yields the path and the stripped code of each file."""
    for folder in ("agent", "proto", "store", "tools"):
        for path in sorted((ROOT / folder).rglob("*.[ch]")):
            yield str(path.relative_to(ROOT)), strip(path.read_text())


def value(string):
    joined = "".join(part[1:-1] for part in re.findall(LITERAL, string))
    return re.sub(r"\\(.)", lambda m: {"n": "\n", "t": "\t"}.get(m[1], m[1]), joined)


def line_of(match):
    return match.string.count("\n", 0, match.start()) + 1
