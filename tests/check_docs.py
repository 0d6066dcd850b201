"""Holds the manual against the product and its own promises.

    python3 tests/check_docs.py AGENTCTL

Links lead somewhere, pages are as short as they should be, nothing tells the diary of the project,
and every command of agentctl, every script of provisioning/ and every option of theirs that a page
names exists. The commands for the PC suit PowerShell 5.1."""

import re
import subprocess
import sys
from pathlib import Path

import powershell

ROOT = Path(__file__).resolve().parents[1]
PAGES = [*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md")]
LINES_MAX = {"docs": 200, "design": 250}
TUTORIAL_LINES_MAX = 250
DIARY = re.compile(
    r"in another run of that day|was tried|of that morning|\b(?:at|At) [0-9a-f]{7}\b")
COMMAND = re.compile(
    r"\bagentctl(?: -[qw]| (?:-o|--host|--timeout|--socket) \S+)* ([a-z][a-z0-9-]+)")
SCRIPT = re.compile(r"(provisioning/|\./)((?:example/)?[a-z-]+\.(?:sh|py))\b")
OPTION = re.compile(r"(?<![\w-])--[a-z][a-z-]*")
END = re.compile(r"\s(?:#|--|\||&&|;)(?:\s|$)")  # of a command, or of the options that are its own
FIGURES = ROOT / "docs/figures-other.md"  # each table there names its commit


def code(text: str) -> list[str]:
    """The lines of blocks, and what stands between backticks."""
    lines = [line for block in re.findall(r"^```\w*\n(.*?)^```", text, re.S | re.M)
             for line in block.replace("\\\n", " ").splitlines()]
    return lines + re.findall(r"`([^`\n]+)`", text)


def anchors(page: Path) -> set[str]:
    """Of its headings, as GitHub names them."""
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")
            for heading in re.findall(r"^#+ (.*)", page.read_text(), re.M)}


def options(line: str, begin: int) -> set[str]:
    """Of the command whose own words begin there in a line."""
    end = END.search(line, begin)
    return set(OPTION.findall(line, begin, end.start() if end else len(line)))


class Manual:
    """What agentctl and the scripts say of themselves."""

    def __init__(self, agentctl: str) -> None:
        self.agentctl = agentctl
        self.known: dict[str, str | None] = {}

    def help(self, word: str) -> str | None:
        """None: there is no such command."""
        if word not in self.known:
            said = subprocess.run([self.agentctl, "help", word], capture_output=True, text=True,
                                  check=False)
            self.known[word] = said.stdout if said.returncode == 0 else None
        return self.known[word]

    def wrong(self, line: str) -> list[str]:
        """What the commands of a line have that does not exist."""
        found = []
        for match in COMMAND.finditer(line):
            text = self.help(match[1])
            if text is None:
                found.append(f"agentctl has no command {match[1]}")
                continue
            known = set(OPTION.findall(text + (self.help("help") or "")))
            found += [f"agentctl {match[1]} has no option {option}"
                      for option in options(line, match.end()) - known]
        for match in SCRIPT.finditer(line):
            file = ROOT / "provisioning" / match[2]
            if file.exists():
                known = set(OPTION.findall(file.read_text()))
                found += [f"{match[2]} has no option {option}"
                          for option in options(line, match.end()) - known]
            elif match[1] == "provisioning/":
                found.append(f"provisioning/{match[2]} is not there")
        return found


def check(agentctl: str) -> list[str]:
    wrong = []
    manual = Manual(agentctl)
    for page in PAGES:
        text = page.read_text()
        name = str(page.relative_to(ROOT))
        for link, anchor in re.findall(r"\]\(([^)\s#]*)(?:#([^)]*))?\)", text):
            target = page.parent / link if link else page
            if "://" in link:
                continue
            if not target.exists():
                wrong.append(f"{name}: {link} is not there")
            elif anchor and target.suffix == ".md" and anchor not in anchors(target):
                wrong.append(f"{name}: {target.name} has no heading #{anchor}")
        if page.parent.name == "reference":  # generated from the programs by tools/reference.py
            continue
        limit = TUTORIAL_LINES_MAX if page.stem == "tutorial" else LINES_MAX.get(page.parent.name)
        lines = text.count("\n")
        if limit is not None and lines > limit:
            wrong.append(f"{name}: {lines} lines, at most {limit} are read")
        if page != FIGURES and (said := DIARY.search(text)):
            wrong.append(f"{name}: \"{said[0]}\" is for the history of the repository")
        if page.parent.name == "docs" or name == "README.md":
            wrong += [f"{name}: {what}" for what in powershell.check_page(text)]
        for line in code(text):
            wrong += [f"{name}: {what}" for what in manual.wrong(line)]
    return wrong


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    found = check(sys.argv[1])
    print("\n".join(found) or f"{len(PAGES)} pages hold")
    sys.exit(bool(found))
