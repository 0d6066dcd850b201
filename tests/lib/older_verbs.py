"""The commands about data that are gone. The first column of the changelog's table has them."""

import re
from pathlib import Path

CHANGELOG = (Path(__file__).resolve().parents[2] / "CHANGELOG.md").read_text()
TABLE = CHANGELOG.partition("| Up to 0.7 | Type instead |")[2].partition("\n\n")[0]
OLDER_COMMANDS = {command for cell in re.findall(r"(?m)^\|(.*?)\|", TABLE)
                  for command in re.findall(r"`([a-z]+ [a-z]+)[ `]", cell)}
assert len(OLDER_COMMANDS) > 20, "the changelog's table has moved"
OLDER_COMMAND = re.compile(rf"(?<![\w-])(?:{'|'.join(sorted(OLDER_COMMANDS))})(?![\w-])")
