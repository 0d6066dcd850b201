"""No decision reads Covey's own sentences (docs/design/findings.md).

Finds each search or comparison for a phrase, given as a string or as a named constant of one.
Outside proto/base/earlier.c, that is a fault if a message of Covey has the phrase too, unless it
is listed here.
"""

import re
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent / "lib"))
from c_strings import LITERAL, STRING, line_of, sources, value

ARGUMENT = rf'(?:{LITERAL}|[^"(),;]|\((?:{LITERAL}|[^"();])*\))+'
SEARCH = re.compile(
    r"\b(?:str(?:case)?str|strn?(?:case)?cmp|memmem|sscanf"
    rf"|text_(?:starts_with|ends_with|equals))\((?:{ARGUMENT},){{1,2}}?\s*({STRING}|\w+(?=\)|, *s))"
)
CONSTANT = re.compile(rf"(?:#define (\w+)|char (\w+)\[\] =)\s+({STRING})")
PHRASE = re.compile(r"[a-z]{2},? [a-z]{2}|^[a-z]+: $")  # a single word is a protocol's

# By the beginning of a path: the phrases that it may look for.
ALLOWED = {
    # The output of other programs.
    "agent/network/certificates/helper/": {"retry after "},
    "agent/supervisor/image/os_buildah.c": {
        'Error: building at STEP "',
        "Error: committing container for step ",
        "while running runtime: ",
    },
    "agent/data/copy/transfer/os_rsync.c": {"quota exceeded"},
    "agent/deploy/git/": {"Host key verification failed"},
    "agent/k3s/client/": {" is invalid: ", "field not declared in schema", "field is immutable"},
    "agent/k3s/manifest/os_render.c": {"error: ", "accumulation err='"},
    "agent/k3s/rules/": {" is forbidden: ", " is invalid: "},
    "tools/agentctl/repository/branch/os_publishable.c": {"version https://git-lfs.github.com/spec/v1\n"},
    "tools/agentctl/repository/files/os_push.c": {"but expected"},
    "tools/agentctl/data/offsite/": {
        "Host key verification failed",
        "Unknown blob",
        "ignoring error for ",
        "no such file",
        "not exist",
        "returned error, retrying after ",
        "unable to open config file",
    },
    # It only rewords the commands in a message as that is printed.
    "tools/agentctl/login/reader.c": {"ssh covey@", "log in to"},
    "tools/agentctl/lib/quotes.c": {"ssh covey@"},
    # They only turn the commands and places in a message into buttons and links.
    "agent/daemon/web/page.c": {"data list "},
    "agent/daemon/web/page_actions.c": {"ssh covey@"},
    "tools/agentctl/apps/compose/messages.c": {": ssh covey@", "warning: "},
    # Fixed values and formats, which are no sentences.
    # How agent-layers marks its message; its exit status is the code.
    "agent/deploy/builds/": {"error: "},
    "agent/core/history.c": {"covey history 1 "},
    "agent/daemon/upgrade.c": {"of unknown version"},
    "agent/desired/parse/metallb.c": {"kind: "},
    "agent/network/proxy/plan/rules.c": {"\nadd rule "},
    "agent/k3s/install/uv_k3s_runner.c": {"as it is"},
    "proto/base/advice.c": {"ssh covey@"},
    "tools/agentctl/": {"not ready"},  # a state in JSON
}


def find_constants(code):
    return {match[1] or match[2]: match[3] for match in CONSTANT.finditer(code)}


def find_searches(files):
    """Yields the path, the line and the phrase of each search."""
    shared = find_constants("".join(code for path, code in files if path.endswith(".h")))
    for path, code in files:
        constants = shared | find_constants(code)
        for match in SEARCH.finditer(code):
            phrase = value(constants.get(match[1], match[1])).partition("%")[0]
            if PHRASE.search(phrase) and not phrase.lstrip().startswith("#"):  # a file's header
                yield path, line_of(match), phrase


def check(files):
    files = [(path, code) for path, code in files if path != "proto/base/earlier.c"]
    written = "\0".join(
        value(string) for _, code in files for string in re.findall(STRING, SEARCH.sub("", code))
    )
    return [
        f"{path}:{line}: looks for {phrase!r}, which Covey writes: decide by a code"
        for path, line, phrase in find_searches(files)
        if phrase in written
        and not any(path.startswith(start) and phrase in some for start, some in ALLOWED.items())
    ]


def main():
    writer = ("a.c", 'puts("the disk is " "full: make room");')
    for reader in ('strstr(f("b"), " is full:")', '#define A "the disk"\ntext_starts_with(a, A)'):
        assert check([writer, ("b.c", reader)]), f"this check misses {reader}"
    faults = check(sources())
    print("\n".join(faults) or "no decision reads a sentence of Covey")
    return bool(faults)


if __name__ == "__main__":
    sys.exit(main())
