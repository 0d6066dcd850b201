#!/usr/bin/env python3
"""Each row of the field tables points to a member of the C type that its .type reads and writes.

A row has only the member's offset, so this gives the compiler an assertion for each row.
"""
import pathlib
import re
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
ROW = re.compile(r"\.type = SCHEMA_(\w+),(?:(?!\.type = ).)*?"
                 r"\.offset = offsetof\((struct \w+),\s+([\w.]+)\)", re.DOTALL)
# As in agent/desired/yaml/schema.h. An enum without negative values is an unsigned int.
TYPES = {"INTEGER": "uint32_t", "BOOLEAN": "bool", "CHOICE": "unsigned", "TEXT": "const char *",
         "TEXTS": "const char *const *", "MAP": "struct desired_map", "LIST": "struct schema_list"}


def main() -> int:
    files = [path for path in sorted((ROOT / "agent").rglob("*.c"))
             if ".type = SCHEMA_" in path.read_text()]
    assert files, "there are no tables"
    source = ""
    for path in files:
        text = path.read_text()
        rows = ROW.findall(text)
        assert len(rows) == text.count(".offset = "), f"{path}: a row needs .type, then .offset"
        source += "".join(re.findall(r'#include ".*\n', text))
        for kind, struct, name in rows:
            member = f"(({struct} *)0)->{name}"
            check = (f"_Generic(&*{member}, __typeof__({member}): 1)"  # any pointer
                     if kind == "OBJECT" else f"_Generic({member}, {TYPES[kind]}: 1, default: 0)")
            source += f'_Static_assert({check}, "{name} of {struct} is no SCHEMA_{kind}");\n'
    return subprocess.run(["cc", "-fsyntax-only", f"-I{ROOT}", "-xc", "-"], input=source,
                          text=True, check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
