"""Finds what Windows PowerShell 5.1 cannot run in the manual's commands for the PC.

These are the lines of each block without a language. A block that needs a Unix shell says "sh", and
one with output "text". A line is not typed on the PC if it has a prompt such as "pi1$", or begins
with a program of the Pi."""

import re

BLOCK = re.compile(r"^ *```(\w*)\n(.*?)^ *```", re.S | re.M)
NOT_FOR_THE_PC = re.compile(r"\w*\$ |(sudo|agentctl|kubectl|journalctl|systemctl|demo|\w+:|#) ")
QUOTED = r"""'[^']*'|"[^"]*\""""
NATIVE = r"(^|[|;] *)(?!cd |cat )[a-z][\w-]* [^|;]*"  # a program, not a cmdlet, up to an argument
# For the text outside quotes: a pattern, what is wrong with it, and an example.
UNQUOTED = (
    (r"<", "there is no input redirection", "ssh pi1 cat < key"),
    (r"&&|\|\|", "&& and || came with PowerShell 7", "scp a pi1: && ssh pi1"),
    (r">(?! apps/\S+\.yaml$)", "> writes UTF-16, which suits only a manifest",
     "git archive HEAD > covey.tar"),
    (NATIVE + r"[*?]", "a program gets wildcards unexpanded", "scp build/*.deb pi1:"),
    (NATIVE + r"(?<= )~", "a program gets ~ unexpanded", "scp ~/.ssh/id.pub pi1:"),
    (r"\b(tar|gzip|zcat|archive|backup)\b.*\|", "a pipe carries only text", "tar -c . | ssh pi1"),
    (r"^(\w+=|export |eval )| \\$|[$`]", "this is POSIX syntax", "KEYS=keys sh setup.sh"),
    (r" -\w+\.\w| @|\w,\w", "the argument is split or expanded", "git archive -ocovey.tar.gz"),
    (r"(^|[|;] *|sudo |pi\d\S* )\S+\.(sh|py)\b", "a script needs its interpreter",
     "ssh -t pi1 sudo ./setup.sh"),
    (r"(^|[|;] *)(curl|wget) ", "this is Invoke-WebRequest: use curl.exe", "curl -s http://a/"),
    (r"(^|[|;] *)(openssl|sed|grep|awk|jq|gzip|chmod|touch|printf|htpasswd|sudo|sh) ",
     "Windows lacks this program", "openssl rand -hex 8 | ssh pi1 cat"),
    (r"(^|[|;] *)(rm|cp|ls) -[a-z]{2}", "the cmdlet has other options", "rm -rf apps"),
    (NATIVE + r"[{}()]", "brackets need quotes", "git push covey v1^{}:main"),
)
# For the text with its quotes.
WHOLE = (
    (rf"""^([^'"]|{QUOTED})*'[^']*"[^']*'""", "inner double quotes are lost",
     "ssh pi1 'echo \"a  b\"'"),
    (r'"[^"]*[$`][^"]*"', "PowerShell expands this", 'ssh pi1 "echo $HOME"'),
    (r"""\\['"]( |$)""", "a final backslash escapes the quote", 'py card.py "E:\\a b\\" --bare'),
)


def find_problems(line: str) -> list[str]:
    bare = re.sub(QUOTED, "Q", line)
    return [reason for rules, text in ((UNQUOTED, bare), (WHOLE, line))
            for pattern, reason, _ in rules if re.search(pattern, text)]


def check_page(text: str) -> list[str]:
    lines = [re.sub(r"\s+# .*", "", line.strip()) for language, block in BLOCK.findall(text)
             if language == "" for line in block.splitlines()]
    return [f"{line}: in PowerShell 5.1, {reason}" for line in lines
            if not NOT_FOR_THE_PC.match(line) for reason in find_problems(line)]
