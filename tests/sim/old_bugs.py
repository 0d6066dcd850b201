#!/usr/bin/python3
"""Shows that the scenarios "everything" and "apps" can fail: puts fixed bugs back, one at a time.

usage: tests/sim/old_bugs.py BUILD_FOLDER [BUG...]

Each bug is one changed source file, linked into a copy of covey-sim. The checkout stays as it is.
"""

import shlex
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
SEEDS = "1-3000"

# name: (file, the text of the fix, what takes its place)
BUGS = {
    "third-pi-without-joint-stage": (
        "proto/lease/voters.c",
        "set->count == 3 && set->number > 1 && !shrinks",
        "false",
    ),
    "returning-pi-is-passed-over": (
        "agent/core/work/placement.c",
        "->usable = flock_usable(work->flock, peer)",
        "->usable = flock_usable(work->flock, peer) && !flock_settling(work->flock, peer)",
    ),
    "untried-commit-is-good": (
        "agent/core/work/trial/trial.c",
        "is_awaited(work, w) ?",
        "is_awaited(work, w) && false ?",
    ),
    "failed-manual-backup-is-not-retried": (
        "agent/desired/cron/backup.c",
        "backup->failures == 0",
        "true",
    ),
    "build-blocks-the-previous-verdict": (
        "agent/core/commit/commits.c",
        "if (commits->held.waits_for[0] != '\\0')\n        return",
        "if (commits->held.desired != NULL)\n        return",
    ),
    "failed-app-blocks-the-others": (
        "agent/core/commit/apps.c",
        "old == NULL ||",
        "true ||",
    ),
    "later-push-proves-an-untried-change": (
        "agent/core/commit/apps.c",
        "(is_first || why == WHY_SIGNALLED)",
        "false",
    ),
    "resumed-app-gets-no-trial": (
        "agent/core/commit/apps.c",
        "source[0] != '\\0' &&",
        "false &&",
    ),
}


def build(folder, work, path, fix, bug):
    text = (ROOT / path).read_text()
    if text.count(fix) != 1:
        sys.exit(f"{path} has changed: it must contain exactly one {fix!r}")
    source, program = work / "bug.c", work / "covey-sim"
    source.write_text(text.replace(fix, bug))
    commands = subprocess.check_output(
        ["ninja", "-t", "commands", "-s", "bin/covey-sim"], cwd=folder, text=True
    )
    compiler, *link = shlex.split(commands.split("&&")[1])
    link[link.index("-o") + 1] = program
    # The linker takes no member from a library whose symbols are defined already.
    subprocess.run(
        [compiler, "-w", "-D_GNU_SOURCE", f"-I{ROOT}", source, *link], cwd=folder, check=True
    )
    return program


def find_first_failure(program, scenario):
    command = [program, "--scenario", scenario, "--seeds", SEEDS]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as simulator:
        failure = simulator.stderr.readline().strip()
        simulator.kill()
    return failure


def main():
    if len(sys.argv) < 2 or not set(sys.argv[2:]) <= set(BUGS):
        sys.exit(f"{__doc__}\nThe bugs: {', '.join(BUGS)}")
    missed = False
    for name in sys.argv[2:] or BUGS:
        with tempfile.TemporaryDirectory() as work:
            scenario = "apps" if BUGS[name][0].endswith("/apps.c") else "everything"
            failure = find_first_failure(
                build(sys.argv[1], Path(work), *BUGS[name]), scenario
            )
        print(f"{name}: {failure or 'NOT FOUND'}", flush=True)
        missed = missed or not failure
    sys.exit(missed)


if __name__ == "__main__":
    main()
