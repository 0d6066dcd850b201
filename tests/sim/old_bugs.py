#!/usr/bin/python3
"""Shows that the default tests can fail: puts fixed bugs back, one at a time.

usage: tests/sim/old_bugs.py BUILD_FOLDER [BUG...]

Each bug is one changed source file, linked into a copy of its test's program. The test must pass
without the bug and fail with it. The checkout and the built programs stay as they are.
"""

import functools
import shlex
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from ctest import list_tests  # noqa: E402

ROOT = Path(__file__).resolve().parents[2]
DEFAULT_LABELS = {"unit", "sim", "seeded"}  # any other takes a test out of the default run


class Bug(NamedTuple):
    test: str  # the ctest test that sets up this very case, whatever its seed
    path: str
    fix: str  # occurs once in that file
    fault: str  # takes its place


BUGS = {
    "third-pi-without-joint-stage": Bug(
        "unit.voters",
        "proto/lease/voters.c",
        "set->count == 3 && set->number > 1 && !shrinks",
        "false",
    ),
    "replaced-pi-serves-its-old-folder": Bug(
        "sim.copy-failover-rules",
        "agent/core/data/describe.c",
        "if (replaced_is_possible(data, claim))",
        "if (replaced_is_possible(data, NULL))",
    ),
    "lone-pi-serves-a-folder-that-was-restored-elsewhere": Bug(
        "sim.current-rules",
        "agent/core/data/replaced.c",
        "return !folder->was_sure;",
        "return false;",
    ),
    "lone-pi-serves-a-replaced-primary": Bug(
        "sim.standby-rules",
        "agent/core/machine/pair_primary.c",
        "superseded || view->is_in_doubt;",
        "superseded;",
    ),
    "returning-pi-is-passed-over": Bug(
        "sim.data-return",
        "agent/core/work/placement.c",
        "->usable = flock_usable(work->flock, peer)",
        "->usable = flock_usable(work->flock, peer) && !flock_settling(work->flock, peer)",
    ),
    "restart-without-a-workload": Bug(
        "unit.shutdown",
        "agent/core/work/process.c",
        "process->instance->workload != NULL && work->starts",
        "process != NULL && work->starts",
    ),
    "own-pause-as-round-trip": Bug(
        "unit.member",
        "proto/member/path.c",
        "mono_diff(m->now, m->resumed) < rtt",
        "false",
    ),
    "split-group-goes-on-trial": Bug(
        "sim.standby-split-group",
        "agent/core/commit/gates/gates.c",
        "is_stored && !state_is_loading(group->gate.wanted)",
        "is_stored",
    ),
    "last-round-reads-a-running-app": Bug(
        "sim.current-rules",
        "agent/data/copy/request.c",
        "!copy_is_last_round(request) || is_stopped",
        "true",
    ),
    "last-round-outlasts-the-stop": Bug(
        "sim.current-rules",
        "agent/data/copy/request.c",
        "needs_stopped[0] != '\\0' && !is_stopped",
        "false",
    ),
    "restore-goes-back-past-replaced-files": Bug(
        "sim.restore-steps",
        "agent/data/restore/machine.c",
        "journal->forward || outcome == RESTORE_REPLACED",
        "journal->forward",
    ),
    "failed-load-is-not-put-back": Bug(
        "sim.restore-steps",
        "agent/data/restore/machine.c",
        "step == RESTORE_LOAD && outcome == RESTORE_REFUSED",
        "step == RESTORE_LOAD",
    ),
    "restore-replaces-before-the-other-pi-stores": Bug(
        "sim.restore-steps",
        "agent/data/restore/machine.c",
        "if (step == RESTORE_FETCH)",
        "if (step == RESTORE_SHARE) restore->is_kept = true, go_forward(restore); "
        "else if (step == RESTORE_FETCH)",
    ),
    "late-dependency-leaves-no-time": Bug(
        "sim.links-late-return",
        "agent/core/work/trial/trial.c",
        "mono_max(item.since, find_time_after_peers(work, true, 0))",
        "item.since",
    ),
    "login-ends-before-its-app-is-tried": Bug(
        "sim.links-early-unlink",
        "agent/core/commit/gates/dependencies.c",
        "client = find_untried_client(commits, group);",
        "client = NULL;",
    ),
    "return-to-a-taken-port-goes-on": Bug(
        "sim.house-port-taken",
        "agent/core/work/ports.c",
        "if (ports_return(process))",
        "if (false)",
    ),
    "lease-is-released-while-a-shim-starts": Bug(
        "sim.singleton-restarts",
        "agent/core/work/singletons.c",
        "mono_before(work->core->now, work->addresses->restored_until)",
        "false",
    ),
    "pause-is-forgotten-with-a-lease": Bug(
        "unit.lease_pauses",
        "proto/lease/pauses.c",
        "if (mono_before(now, l->pauses[i].expected_until))\n            pauses_expect_nothing",
        "pauses_expect_nothing",
    ),
    "pi-with-a-new-address-is-off": Bug(
        "sim.swapped",
        "agent/core/flock/absence.c",
        "if (is_replaced ||",
        "if (true || is_replaced ||",
    ),
    "crossed-handshakes-keep-the-address": Bug(
        "unit.channel",
        "proto/wire/channel_open.c",
        "&& p->current.has_data",
        "",
    ),
    "app-is-stopped-for-a-pi-that-builds": Bug(
        "sim.takeover",
        "agent/core/work/takeover.c",
        "there.state != VALUE_WAITING ||",
        "true ||",
    ),
    "standby-without-a-disk-stays-silent": Bug(
        "sim.disk-rules",
        "agent/core/machine/pair.c",
        "&& s->view->is_unwritten",
        "&& false",
    ),
    "busy-standby-misses-its-right": Bug(
        "sim.standby-promise",
        "proto/lease/solo.c",
        "if (register_rules(l, c)) /* G6",
        "if (register_rules(l, c) && solo_regains(l, c)) /* G6",
    ),
    "pauses-are-forgotten": Bug(
        "sim.pauses",
        "proto/lease/pauses.c",
        "mono_add(now, PAUSE_MEMORY_MS)",
        "mono_add(now, 600000)",
    ),
    "untried-commit-is-good": Bug(
        "sim.revision-rules",
        "agent/core/work/trial/trial.c",
        "is_awaited ?",
        "is_awaited && false ?",
    ),
    "failed-manual-backup-is-not-retried": Bug(
        "unit.backup_schedule",
        "agent/desired/backup.c",
        "backup->failures == 0",
        "true",
    ),
    "build-blocks-other-apps": Bug(
        "sim.revision-rules",
        "agent/core/commit/gates/gates.c",
        "!commits->may_lack_verdicts;",
        "!commits->may_lack_verdicts && !unbuilt_is_waiting(commits->groups);",
    ),
    "build-blocks-the-previous-verdict": Bug(
        "sim.revision-rules",
        "agent/core/commit/probation.c",
        "!state_is_loading(commits->fallback)",
        "!state_is_loading(commits->fallback) && commits_next(commits) == NULL",
    ),
    "failed-app-blocks-the-others": Bug(
        "sim.revision-rules",
        "agent/core/revision/follow.c",
        "may_repair(all, change, head, app) ?",
        "true ?",
    ),
    "good-app-fails-with-another": Bug(
        "sim.revision-rules",
        "agent/core/revision/follow.c",
        "if (changes_group(all, change, c))",
        "if (true)",
    ),
    "later-push-proves-an-untried-change": Bug(
        "sim.revision-rules",
        "agent/core/revision/revisions.c",
        "if (untried == 0)",
        "if (true)",
    ),
    "resumed-app-gets-no-trial": Bug(
        "sim.revision-rules",
        "agent/core/revision/follow.c",
        "    app_push(all, app, c);",
        "    c.proven = app->is_suspended;\n    app_push(all, app, c);",
    ),
}


def list_default_tests(build):
    """Returns the command of each unit test and short simulation that is built."""
    return {test.name: test.command for test in list_tests(build)
            if test.labels and test.labels <= DEFAULT_LABELS}


@functools.cache
def list_build_commands(build, program):
    target = Path(program).resolve().relative_to(build)
    command = ["ninja", "-t", "commands", target]
    return subprocess.check_output(command, cwd=build, text=True).splitlines()


def replace_options(command, values):
    words = shlex.split(command)
    for option, value in values.items():
        words[words.index(option) + 1] = str(value)
    return words


def build_with_bug(build, program, bug, output):
    """Builds a copy of the program as output, by the commands that built the program."""
    source, compiled = output.with_suffix(".c"), output.with_suffix(".o")
    text = (ROOT / bug.path).read_text()
    if text.count(bug.fix) != 1:
        sys.exit(f"{bug.path} must contain exactly one {bug.fix!r}. Restate the bug in {__file__}.")
    source.write_text(text.replace(bug.fix, bug.fault))

    commands = list_build_commands(build, program)
    original = next((line for line in commands if line.rstrip('"').endswith(bug.path)), None)
    if original is None:
        sys.exit(f"The program of {bug.test} does not contain {bug.path}. Name another test.")
    files = {"-c": source, "-o": compiled, "-MF": output.with_suffix(".d")}
    subprocess.run([*replace_options(original, files), "-w"], cwd=build, check=True)

    linker, *options = replace_options(commands[-1].split("&&")[1], {"-o": output})
    options = [option for option in options if not option.startswith("-Wl,--dependency-file")]
    # The linker takes no member from a library whose symbols are defined already.
    subprocess.run([linker, compiled, *options], cwd=build, check=True)


@functools.cache
def find_failure(*command):
    """Returns the first line of the test's errors, or None if it passes."""
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    if result.returncode == 0:
        return None
    return result.stderr.partition("\n")[0] or f"exit status {result.returncode}"


def is_found(build, tests, name):
    bug = BUGS[name]
    if bug.test not in tests:
        sys.exit(f"{name}: {bug.test} is not built, or is not a test of the default run.")
    program, *arguments = tests[bug.test]
    if failure := find_failure(program, *arguments):
        print(f"{name}: {bug.test} FAILS WITHOUT THE BUG: {failure}")
        return False
    faulty = build / "tests/sim/old_bugs" / name  # a fixed path, so that ccache can help
    faulty.parent.mkdir(exist_ok=True)
    build_with_bug(build, program, bug, faulty)
    failure = find_failure(faulty, *arguments)
    verdict = f"finds it: {failure}" if failure else "DOES NOT FIND IT"
    print(f"{name}: {bug.test} {verdict}", flush=True)
    return failure is not None


def main():
    if len(sys.argv) < 2 or not set(sys.argv[2:]) <= set(BUGS):
        sys.exit(f"{__doc__}\nThe bugs: {', '.join(BUGS)}")
    build = Path(sys.argv[1]).resolve()
    tests = list_default_tests(build)
    missed = [name for name in sys.argv[2:] or BUGS if not is_found(build, tests, name)]
    if missed:
        sys.exit(f"No test was shown to find: {', '.join(missed)}")


if __name__ == "__main__":
    main()
