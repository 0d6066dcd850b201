"""The part of tests/bench/deploy that measures what other apps add to the push of one app."""

import contextlib
import resource
import subprocess
import time
from pathlib import Path

from flock import Failed, await_true, cpu_seconds
from report import SMOKE, median

APPS = 3 if SMOKE else 50
PUSHES = 1 if SMOKE else 10  # whose processor time is measured
# Neither ends by itself before the push beside it has.
NEIGHBOURS = {"builds": {"Makefile": "hello: hello.c\n\tsleep 3000\n"},
              "fails": {"Procfile": "web: sleep 3000\n"}}


def settle(flock):
    for pi in flock.pis.values():
        pi.agentctl("--timeout", "600", "wait", "settled")


def push_copy(app, name, files, *options):
    """Pushes the measured app's files, and @files, as the app @name."""
    app.git(app.own, "checkout", "-q", "--detach", "main")
    for path, text in files.items():
        Path(app.own, path).write_text(text)
    app.git(app.own, "add", ".")
    app.git(app.own, "commit", "-q", "--allow-empty", "-m", name)
    app.git(app.own, "push", "-f", *options, f"covey@pi1:{name}.git", "HEAD:refs/heads/main")
    app.git(app.own, "checkout", "-q", "main")


def used_on_pis(flock):
    """The processor time of all processes of both Pis, with their ended children."""
    seconds = 0.0
    for name in flock.pis:
        pids = subprocess.check_output(["ip", "netns", "pids", f"{flock.lab.prefix}-{name}"])
        for pid in pids.split():
            with contextlib.suppress(OSError):
                seconds += cpu_seconds(int(pid))
    return seconds


def used_by_children():
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def measure_cost(app, word, count):
    """The mean processor time of a push in two parts: that of Git and its hooks, and what the Pis
    use beyond what they use at rest, where they probe all apps."""
    settle(app.flock)
    before, began, hooks = used_on_pis(app.flock), time.monotonic(), 0.0
    for n in range(count):
        app.commit(app.own, f"{word}{n}")
        hooks -= used_by_children()
        app.git(app.own, "push", "covey@pi1:shop.git", "main")
        hooks += used_by_children()
    settle(app.flock)
    after = used_on_pis(app.flock)
    time.sleep(0 if SMOKE else time.monotonic() - began)
    at_rest = used_on_pis(app.flock) - after
    return hooks / count, (after - before - at_rest) / count


def find_candidate(app, name):
    records = app.pi.get("/v1/status")["revisions"]
    return next(record["candidate"] or {} for record in records if record["app"] == name)


def time_push(app, word):
    """It sends no request, after which the next health check would wait 6 s for more of them."""
    app.commit(app.own, word)
    began = time.monotonic()
    app.git(app.own, "push", "covey@pi1:shop.git", "main")
    seconds = time.monotonic() - began
    if find_candidate(app, "shop"):
        raise Failed(f"the push of {word} has ended before its verdict")
    return seconds


def time_setting(app, word):
    began = time.monotonic()
    done = app.inside("pi1", *app.agentctl, "config", "shop", "set", f"WORD={word}")
    if done.returncode != 0:
        raise Failed(f"the setting {word}: {done.stderr}")
    return time.monotonic() - began


def measure_delay(report, app, count):
    alone, beside = [], {verb: [] for verb in NEIGHBOURS}
    settings_alone, settings_beside = [], []
    for n in range(count):
        push_copy(app, "blog", {})
        settle(app.flock)
        alone.append(time_push(app, f"alone{n}"))
        settings_alone.append(time_setting(app, f"alone{n}"))
        for verb, files in NEIGHBOURS.items():
            push_copy(app, "blog", files, "-o", "no-wait")
            state = "building" if verb == "builds" else "checking"
            await_true(120, f"blog to be {state}",
                       lambda state=state: find_candidate(app, "blog").get("state") == state)
            beside[verb].append(time_push(app, f"{verb}{n}"))
            if verb == "builds":
                settings_beside.append(time_setting(app, f"{verb}{n}"))
    push_copy(app, "blog", {})
    for verb, times in beside.items():
        report.add(f"a push while another app {verb} (peer: alone)", median(times), "s",
                   1.2 * median(alone), median(alone), times)
    report.add("a setting while another app builds (peer: alone)", median(settings_beside), "s",
               1.2 * median(settings_alone), median(settings_alone), settings_beside)


def measure(report, app, count):
    """@count: the pushes beside each busy neighbour; 0 leaves those out."""
    time_push(app, "quiet")  # this one still follows requests
    with_one = measure_cost(app, "one", PUSHES)
    if count:
        measure_delay(report, app, count)
    for n in range(2 if count else 1, APPS):
        push_copy(app, f"app{n}", {}, "-o", "no-wait")
    with_many = measure_cost(app, "many", PUSHES)
    report.add(f"processor time of a push with {APPS} apps (peer: with one)",
               sum(with_many), "s", 1.2 * sum(with_one), sum(with_one))
    for part, many, one in zip(("Git and its hooks", "the agents and their children"),
                               with_many, with_one, strict=True):
        report.add(f"  of which {part}", many, "s", peer=one)
