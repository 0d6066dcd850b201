"""Every command in Covey's messages parses, and the login that it names may run it.

    test_suggestions.py PARSE_COMMANDS

The commands are those in the strings of the C sources, and in the example's alert rules. agentctl's
parser checks the name and the options, the command's usage line its arguments, and the ssh login's
own decision the login. A command that is only mentioned may lack arguments and sudo.
"""

import json
import re
import shlex
import subprocess
import sys
import unittest
from pathlib import Path

import yaml

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import c_strings
from older_verbs import OLDER_COMMAND

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
import powershell

RULES = "provisioning/catalog/prometheus/files/alerts.yml"
# They write shell scripts and the manual page.
NO_MESSAGES = ("tools/agentctl/complete.c", "tools/agentctl/remote.c")
# They write web pages and the manual page.
NOT_FOR_SSH = ("agent/daemon/web/", "agent/network/proxy/plan/", "tools/agentctl/help.c")
ANY = "ANY"  # what a format fills in
FORMAT = re.compile(r"(%[-\d.*]*(?:s|[zl]*[du])|\{name\}|\{node\}|\{\{.*?\}\}|\$\(.*?\)|\.\.\.)+")
COMMAND = re.compile(
    r"(?<![\w/-])(sudo agentctl|agentctl|ssh covey@[\w.-]*\w) "
    r"(?=([\w-].*?)(?:(?<![ .])[.,;:](?:[\s\\]|$)|[()\n<>`|#\[]|  |$))"
)
BARE_COMMAND = re.compile(
    r"(?:\b[Rr]un|[Ss]ee|\w): (?!add --)([a-z-]+) "
    r"(?=%s|[A-Z]{3}|--|(?:list|remove|add|set|unlink)\b)")
# The speaker's name, a command for another machine, and one with a global option.
ON_A_PI = re.compile(r"^agentctl [\w-]+:|ssh \S+ (sudo )?agentctl|agentctl -")
PC_COMMAND = re.compile(
    r"(ssh|git \w+) covey@.*?(?=[.,;:]? \(|[.,;:] [A-Za-z]+ |\)?[.,;:]?$)", re.M
)
INSTRUCTION = re.compile(r"(^|\n +|^ +|: |\b([Rr]un|[Ss]ee|then) )\Z")
# A command ends before one of these, or before a verb such as "shows". Add what a message needs.
PROSE = re.compile(
    r"afterwards|again|and|at|first|for|gave|here|if|in|instead|of|on|or|request|say|then|there|to"
    r"|until|when|with|[a-z]+s"
)


def find_notes(value):
    """The notes of a recipe, which a push prints."""
    if isinstance(value, list):
        return [note for item in value for note in find_notes(item)]
    if not isinstance(value, dict):
        return []
    own = [value["note"]] if isinstance(value.get("note"), str) else []
    return own + find_notes(list(value.values()))


def list_messages(pattern):
    """The place and the text of each string that has @pattern."""
    return [
        (f"{path}:{c_strings.line_of(match)}", c_strings.value(match[0]))
        for path, code in (*c_strings.sources(), (RULES, (c_strings.ROOT / RULES).read_text()))
        for match in re.finditer(c_strings.STRING, code)
        if path not in NO_MESSAGES and re.search(pattern, match[0])
    ]


def expand(tokens):
    """The lists of words that a usage line allows, up to its next closing bracket."""
    done, forms = [], [[]]
    for token in tokens:
        if token == "]":
            break
        if token == "|":
            done, forms = done + forms, [[]]
        else:
            ends = [[], *expand(tokens)] if token == "[" else [[token]]
            forms = [form + end for form in forms for end in ends]
    return done + forms


def fits(form, arguments, is_whole):
    if not arguments or not form:
        return not arguments and not (form and is_whole)
    is_keyword = form[0].islower() or form[0] == "-"
    if is_keyword and arguments[0] not in (ANY, *form[0].split("|")):
        return False
    return form[0].endswith("...") or fits(form[1:], arguments[1:], is_whole)


def read_forms(usage):
    options = r"\[OPTION[S.]+\]|(?<![\w-])--?[a-z][\w|-]*( [A-Z]+(\|\w+)?| ever)?|-- |(?<=\])\.+"
    return expand(iter(re.findall(r"[][]|[^][\s]+", re.sub(options, "", usage or ""))))


class Suggestions(unittest.TestCase):
    def setUp(self):
        self.parser = self.enterContext(
            subprocess.Popen(sys.argv[1:], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        )

    def parse(self, words):
        print(*words, sep="\t", file=self.parser.stdin, flush=True)
        return json.loads(self.parser.stdout.readline())

    def cut_prose(self, words):
        command = self.parse(words[:1])
        if command is None:
            return [] if words[0] in ("inspects", "talks", "there", "to", "in") else words
        keywords = re.findall(r"[a-z]+", command["usage"] or "")
        for i, word in enumerate(words[1:], 1):
            if PROSE.fullmatch(word) and word not in (*keywords, "postgres", "redis"):
                return words[:i]
        return words

    def judge(self, prefix, words, is_whole):
        """What is wrong with a command, or None."""
        if words[0] == "help" or "--help" in words:
            words, is_whole = [word for word in words if word not in ("help", "--all")][:1], False
        if not words or words[0] in (ANY, "COMMAND", "__manual", "lists"):
            return None
        if prefix.startswith("ssh") and words[0] == "run":
            words = ["one-off", *words[1:2], "--", *words[2:]]
        line = self.parse(words)
        if line is None:
            return "no such command"
        if line["unknown"] or (is_whole and line["incomplete"]):
            return "wrong option"
        if not any(fits(form, line["arguments"], is_whole) for form in read_forms(line["usage"])):
            return "wrong arguments"
        if prefix.startswith("ssh") and not line["allowed"] and line["arguments"][:1] != [ANY]:
            return "not for the user covey"
        if is_whole and prefix == "agentctl" and line["login"] == "root":
            return "needs sudo"
        # The login covey would take the file of a node's backup for an app.
        is_allowed = line["allowed"] and (words[0], line["login"]) != ("restore", "root")
        if is_whole and words[0][0] != "-" and is_allowed != (line["login"] == "covey"):
            return "suggested for another login than the one that may run it"
        return None

    def check(self, message):
        """Yields each command of @message, with what is wrong with it."""
        text = FORMAT.sub(ANY, message)
        for match in COMMAND.finditer(text):
            before = text[: match.start()]
            try:
                words = shlex.split(match[2])
            except ValueError:  # an apostrophe
                words = match[2].split()
            words[0] = words[0].removesuffix(ANY) or ANY
            command = words if before.endswith("  ") else self.cut_prose(words)
            is_subject = before == "" and match.end(2) < len(text.rstrip())
            is_mention = is_subject or (before == "" and command != words)
            if command:
                is_whole = bool(INSTRUCTION.search(before)) and not is_mention
                yield f"{match[1]} {' '.join(command)}", self.judge(match[1], command, is_whole)

    def test_mistakes_are_found(self):
        for message, fault in (
            ("Run agentctl logs -p %s to see why.", None),
            ("It is kept until agentctl data remove deletes it", None),
            ("See agentctl nodes", "no such command"),
            ("Run agentctl logs to see why.", "wrong arguments"),
            ("agentctl data recover %s", "wrong arguments"),
            ("Run: agentctl apps --all", "wrong option"),
            ("Run: ssh covey@%s.local bugreport", "not for the user covey"),
            ("Run: ssh covey@PI rollback a --key b", "not for the user covey"),
            ("Run: agentctl data list a --file b", "needs sudo"),
        ):
            self.assertEqual([found for _, found in self.check(message)], [fault], message)

    def test_all_messages(self):
        messages = list_messages("agentctl|covey@")
        results = [(place, *result) for place, text in messages for result in self.check(text)]
        print(len(results), "commands")
        self.assertGreater(len(results), 500, "the search has missed most commands")
        faults = [f"{place}: {command}: {fault}" for place, command, fault in results if fault]
        if faults:
            self.fail("\n" + "\n".join(faults))

    def test_commands_without_a_program(self):
        """Messages that both logins print may say "See: releases shop"."""
        results = [
            (place, *result) for place, text in list_messages(": ")
            for match in BARE_COMMAND.finditer(text) if self.parse([match[1]]) is not None
            for result in list(self.check(f"ssh covey@PI {text[match.start(1):]}"))[:1]]
        print(len(results), "commands without a program")
        self.assertGreater(len(results), 80, "the search has missed most commands")
        self.assertEqual([result for result in results if result[2]], [])

    def test_over_ssh_a_command_can_be_typed_or_says_who_can(self):
        """The login's filter (reader.c) must find the commands that this test finds."""
        lines = [(place, line) for place, text in list_messages("agentctl ")
                 for line in re.sub(rf"(?<=[a-z]){ANY}", "", FORMAT.sub(ANY, text)).splitlines()
                 if not place.startswith(NOT_FOR_SSH)
                 and "log in to" not in line.lower() and not ON_A_PI.search(line)]
        faults = []
        for place, line in lines:
            commands = [command for command, _ in self.check(line) if f"ctl {ANY}" not in command]
            for_owner, for_pusher = self.parse([">" + line])
            if "with your own user" not in for_owner:
                faults += [f"{place}: {command}: {fault}"
                           for command, fault in self.check(for_owner)
                           if fault or (command in commands and not command.startswith("ssh"))]
            if any("help" not in command for command in commands) and "\n" not in for_pusher:
                faults.append(f"{place}: a key that may only push reads: {for_pusher}")
        self.assertGreater(len(lines), 400, "the search has missed most commands")
        if faults:
            self.fail("\n" + "\n".join(faults))

    def test_commands_for_the_pc_work_in_powershell(self):
        """It has no "<", so a message with one also names cmd /c."""
        texts = [c_strings.value(match[0]) for path, code in c_strings.sources()
                 for match in re.finditer(c_strings.STRING, code) if path not in NO_MESSAGES]
        for path in (c_strings.ROOT / "provisioning/languages").glob("*.yaml"):
            texts += find_notes(yaml.safe_load(path.read_text()))
        commands = [(text, FORMAT.sub(ANY, re.sub(r"\\\w", ANY, match[0]))) for text in texts
                    for match in PC_COMMAND.finditer(text)]
        self.assertGreater(len(commands), 80, "the search has missed most commands")
        self.assertEqual([(command, problem) for text, command in commands
                          for problem in powershell.find_problems(command)
                          if "redirection" not in problem or "cmd /c" not in text], [])

    def test_no_message_teaches_an_older_command_about_data(self):
        """A string that is only such a command is a stored label."""
        found = [
            f"{path}:{c_strings.line_of(match)}: {older[0]}"
            for path, code in c_strings.sources()
            for match in re.finditer(c_strings.STRING, code)
            if (older := OLDER_COMMAND.search(text := c_strings.value(match[0])))
            and older[0] != text
        ]
        self.assertEqual(found, [])

    def test_answers_to_the_commands_of_other_tools(self):
        """test_golden.py has written down what both logins answer."""
        table = (c_strings.ROOT / "tools/agentctl/login/other_tools.c").read_text()
        for name, prefix in ("guesses.txt", "agentctl"), ("guesses-ssh.txt", "ssh covey@pi2.local"):
            text = (Path(__file__).parent / "golden" / name).read_text()
            answers = set(re.findall(r"(?m)^  (To .*?): (.*)", text))
            self.assertEqual({purpose for purpose, _ in answers},
                             set(re.findall('"(To .*?)"', table)),
                             "guesses.txt must lead to each row")
            for _, answer in answers:
                command, _, other_login = answer.partition(". For that, log in to the Pi")
                program = "agentctl" if other_login else prefix
                self.assertEqual(powershell.find_problems(command), [], command)
                if not re.fullmatch(r"git push covey@pi\d.local:APP.git main", command):
                    self.assertTrue(command.startswith(program), command)
                    words = command.removeprefix(program).split()
                    self.assertIsNone(self.judge(program, words, True), command)


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
