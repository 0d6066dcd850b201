"""A command that changes something happens wholly or not at all. Each row of the MODULES is
refused and typed again. The rows of MECHANISMS also go through all other CASES. To choose rows, or
one case of a row:

    test_whole_commands.py BIN db_import config_set.power_cut Table

The name of a module stands for those cases of its rows. MODULE.others stands for the remaining
ones, which run before a release."""

import os
import re
import signal
import sys
import unittest
from collections.abc import Callable
from pathlib import Path

import flock
import whole_commits
import whole_databases
import whole_nodes
import whole_offsite
import whole_operations
import whole_points
from flock import eventually, run
from whole_lab import LONG_S, Lab, Point, Row

MODULES = {"commits": whole_commits, "databases": whole_databases, "operations": whole_operations,
           "offsite": whole_offsite, "points": whole_points, "nodes": whole_nodes}
DEFAULT = ["Table", "commits"]  # each other module is a test of its own, such as lab.whole_nodes
ROWS = [row for module in MODULES.values() for row in module.ROWS]
EXCLUDED = {name: why for module in MODULES.values() for name, why in module.EXCLUDED.items()}
# They change nothing in the cluster. Some write a file of the user's.
READ_ONLY = """status, apps, logs, releases, data list, data export, db list, db export, describe,
    offsite get, events, top, alerts test, members, net, routes, names, wait, validate, diff,
    builds, history, get, explain, secret seal, secret rotate, secret keys,
    offsite list, token list, node list, backup, ssh-key list, keys status, kubeconfig, doctor,
    bugreport, version, completion bash, completion zsh, completion fish,
    image list, image show, image check, compose show, store list, store search, store show"""
CASES = ("refused", "unanswered", "typed_again", "two_at_once", "disconnected", "power_cut")
CASES_OF_EVERY_ROW = ("refused", "typed_again")
# How a command survives an interruption depends on the mechanism that carries it out. These rows
# are interrupted in place of all that use the same one.
MECHANISMS = {
    "a commit": "config set",
    "a script in PostgreSQL's sandbox": "db import",
    "a script in Redis' sandbox": "restore, undo in redis",
    "a command that is referred to another Pi": "db import, from afar",
    "an operation on a data folder": "restore, a copy",
    "a pair's switchover": "data move, pair",
    "a request in a record": "drain",
    "an off-site recovery": "restore, sheet",
    "the journal of a restore point": "restore, a point",
    "an admission": "join",
    "a change of the cluster key": "node replace, key holder",
    "a file under a lock": "ssh-key add",
    "a Pi's backup": "restore",
}


class Table(unittest.TestCase):
    def test_ctest_runs_every_module(self) -> None:
        cmake = Path(__file__).with_name("CMakeLists.txt").read_text()
        listed = re.search(r"foreach\(module IN ITEMS (.*)\)", cmake)[1].split()
        self.assertCountEqual(listed, set(MODULES) - set(DEFAULT))

    def test_each_mechanism_has_its_row(self) -> None:
        self.assertLessEqual(set(MECHANISMS.values()), {row.name for row in ROWS})

    def list_commands(self) -> set[str]:
        """With their subcommands: the lower-case words that begin a choice of the usage."""
        def ask(*words: str) -> str:
            return run(flock.programs / "agentctl", *words,
                       env={**os.environ, "COVEY_SOCKET": os.devnull}).stdout

        found: set[str] = set()
        for name in set(ask("__complete", "").split()) - {"help"}:
            usage = ask("help", name).partition("\n\n")[0].removeprefix(f"usage: agentctl {name}")
            verbs = re.findall(r"(?:^|[\[|])\s*([a-z][a-z-]*)", re.sub(r"\[-.*?\]", "", usage))
            found |= {f"{name} {verb}" for verb in verbs} or {name}
        return found

    def test_each_command_is_read_only_or_a_row_or_excluded(self) -> None:
        rows = {row.name.partition(",")[0] for row in ROWS}
        self.assertCountEqual([*rows, *re.split(r",\s+", READ_ONLY), *EXCLUDED],
                              self.list_commands())
        self.assertTrue(all(EXCLUDED.values()), "an exclusion needs a reason")


class Whole(Lab):
    def expect_state(self, row: Row, states: list[object], said: str = "") -> object:
        """Returns the one of @states in which the cluster has come to rest."""
        seen = [None]

        def is_expected() -> bool:
            self.rest()
            seen[0] = row.observe(self)
            return seen[0] in states

        eventually(is_expected, lambda: f"{row.name}: {seen[0]!r} is none of {states}\n{said}",
                   2 * flock.WAIT_S)
        return seen[0]

    def begin(self, row: Row) -> None:
        row.prepare(self)
        self.expect_state(row, [row.before])
        self.head_before = self.head()

    def type_again(self, row: Row, state: object) -> None:
        """It may be refused only if its work is done."""
        status, said = self.finish(self.start(row))
        if state != row.after:
            self.assertEqual(status, 0, said)
        is_second = state == row.after and status == 0
        self.expect_state(row, [row.after, *(row.twice if is_second else ())], said)

    def interrupt(self, row: Row, point: Point, how: Callable) -> None:
        self.begin(row)
        point.hold(self)
        with self.open_relay(row, point) as relay:
            command = self.start(row, relay=relay)
            eventually(lambda: relay.check() or command.poll() is not None,
                       f"{row.name} does not reach {point.name}", LONG_S)
            if not relay.check():
                self.fail(f"{row.name} has ended before {point.name}: {self.finish(command)}")
            how(row, command)
            relay.released.set()
            command.wait(LONG_S)
        point.release(self)

    # ---- the cases ----

    def check_refused(self, row: Row) -> None:
        self.begin(row)
        status, said = self.finish(self.start(row, row.refused))
        self.assertGreater(status, 0, said)
        self.expect_state(row, [row.before], said)
        self.assertEqual(self.head(), self.head_before, said)

    def check_unanswered(self, row: Row) -> None:
        self.begin(row)
        with self.open_relay(row, falls_silent=True) as relay:
            status, said = self.finish(self.start(row, f"{row.command} --timeout 2", relay))
        state = self.expect_state(row, [row.before, row.after], said)
        self.assertGreater(status, 0, f"{said}\nIt has left {state!r}")
        self.assertNotEqual(status, 2, said)

    def check_typed_again(self, row: Row) -> None:
        self.begin(row)
        self.type_again(row, row.before)
        self.type_again(row, row.after)

    def check_two_at_once(self, row: Row) -> None:
        rows = [row, row.rival or row]
        for each in rows if row.rival else [row]:
            self.begin(each)
        commands = [self.start(each) for each in rows]
        results = [self.finish(command) for command in commands]
        succeeded = [status == 0 for status, _ in results]
        self.assertTrue(any(succeeded), results)
        if row.rival is None:
            self.expect_state(row, [row.after, *(row.twice if all(succeeded) else ())],
                              str(results))
            return
        for each, has_succeeded in zip(rows, succeeded, strict=True):
            self.expect_state(each, [each.after if has_succeeded else each.before], str(results))

    def check_disconnected(self, row: Row) -> None:
        outcomes = {True: [row.after], False: [row.before], None: [row.before, row.after]}
        for point in row.points:
            self.interrupt(row, point, self.hang_up)
            self.type_again(row, self.expect_state(row, outcomes[point.takes_effect], point.name))

    def check_cancelled(self, row: Row) -> None:
        for point in row.points:
            self.interrupt(row, point, lambda _, command: command.send_signal(signal.SIGINT))
            self.expect_state(row, [row.before], point.name)

    def check_power_cut(self, row: Row) -> None:
        self.check_failure(row, self.cut_power)

    def check_agent_killed(self, row: Row) -> None:
        self.check_failure(row, self.kill_agent)

    def check_failure(self, row: Row, how: Callable) -> None:
        for point in row.points:
            self.interrupt(row, point, how)
            states = [row.before] if point.takes_effect is False else [row.before, row.after]
            self.type_again(row, self.expect_state(row, states, point.name))


def add_tests() -> dict[str, list[str]]:
    """Returns the tests that each word of the command line stands for."""
    choices: dict[str, list[str]] = {}
    for group, module in MODULES.items():
        # A class, and so a cluster, for each module: they set the same servers up differently.
        bases = (Whole, getattr(module, "LAB", Lab))
        tests = globals()[group.title()] = type(group.title(), bases, {"made": set()})
        for row in module.ROWS:
            name = re.sub(r"\W+", "_", row.name)
            for case in (case for case in CASES + row.also if case not in row.without):
                check = getattr(Whole, f"check_{case}")
                setattr(tests, f"test_{name}_{case}", lambda self, c=check, r=row: c(self, r))
                is_usual = case in CASES_OF_EVERY_ROW or row.name in MECHANISMS.values()
                for word in (group if is_usual else f"{group}.others", name, f"{name}.{case}"):
                    choices.setdefault(word, []).append(f"{tests.__name__}.test_{name}_{case}")
    return choices


if __name__ == "__main__":
    CHOICES = add_tests()
    if all(word.startswith("--") for word in sys.argv[2:]):
        sys.argv += DEFAULT
    sys.argv[2:] = [test for word in sys.argv[2:] for test in CHOICES.get(word, [word])]
    flock.LIMIT_S = 3500  # a little below its TIMEOUT in CMakeLists.txt
    flock.main()
