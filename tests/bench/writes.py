"""Bytes that Covey writes to the disk: while nothing happens, and for what may. tests/bench/gitops
--idle MINUTES runs it."""

import contextlib
import os
import signal
import subprocess
import time

from flock import Failed, await_true, written_bytes
from catalog_files import CLUSTER_YAML, FRONT_YAML, read_app

GOAL_DAY = 2e6  # bytes of a day on which nothing happens
EVENTS = 5  # killed processes
SAMPLE_S = 60


def written_by_all(pi):
    """Bytes of all processes of a Pi: agentd, its helpers, the shims, HAProxy and the workloads.
    The kernel adds those of a process that has ended to its parent's."""
    total = 0
    for pid in subprocess.check_output(["ip", "netns", "pids", f"{pi.lab.prefix}-{pi.name}"]).split():
        with contextlib.suppress(OSError):
            total += written_bytes(int(pid))
    return total


def settle(pi):
    """Until what the last change left to be written is written."""
    last = [-1, 0]

    def quiet():
        now = written_by_all(pi)
        if now != last[0]:
            last[:] = [now, time.monotonic()]
        return time.monotonic() - last[1] > 10

    await_true(60, f"{pi.name} to write nothing", quiet, pause=1)


def idle(flock, minutes, say):
    """Bytes of each Pi, in samples of a minute, and how long that was in seconds."""
    for pi in flock.pis.values():
        settle(pi)
    began = time.monotonic()
    before = {pi.name: written_by_all(pi) for pi in flock.pis.values()}
    samples = {name: [] for name in before}
    for minute in range(minutes):
        time.sleep(max(0, began + (minute + 1) * SAMPLE_S - time.monotonic()))
        for pi in flock.pis.values():
            if pi.process.poll() is not None:
                raise Failed(f"agentd of {pi.name} has ended")
            samples[pi.name].append(written_by_all(pi) - before[pi.name])
        if minute % 10 == 9:
            say(f"{minute + 1} minutes: " +
                ", ".join(f"{name} {values[-1]} B" for name, values in samples.items()))
    return samples, time.monotonic() - began


def events(flock):
    """Bytes of the Pi on which a process is killed, for each time: it ends, starts, is ready."""
    pi = flock.pis["pi1"]
    costs = []
    for _ in range(EVENTS):
        settle(pi)
        before = written_by_all(pi)
        instance = next(i for i in pi.own_instances("rest-api") if i["state"] == "ready")
        os.kill(instance["pid"], signal.SIGKILL)
        await_true(60, "the process that replaces it", lambda: any(
            i["state"] == "ready" and i["pid"] != instance["pid"] for i in pi.own_instances("rest-api")))
        settle(pi)
        costs.append(written_by_all(pi) - before)
    return costs


def commits(flock):
    """Bytes of each Pi for a commit that changes one document and restarts nothing."""
    costs = {name: [] for name in flock.pis}
    for number in range(3):
        for pi in flock.pis.values():
            settle(pi)
        before = {pi.name: written_by_all(pi) for pi in flock.pis.values()}
        flock.write("apps/web/more.yaml", "apiVersion: v1\nkind: ConfigMap\n"
                    f"metadata: {{name: more}}\ndata: {{number: '{number}'}}\n")
        flock.commit(f"number {number}")
        flock.push()
        head = flock.git("rev-parse", "HEAD")
        await_true(30, "the commit", lambda: all(
            pi.own_commit() == head for pi in flock.pis.values()))
        for pi in flock.pis.values():
            settle(pi)
            costs[pi.name].append(written_by_all(pi) - before[pi.name])
    return costs


def measure(flock, minutes, report, say):
    for path, text in {"cluster.yaml": CLUSTER_YAML.read_text(), **read_app("web"),
                       "apps/web/vip.yaml": FRONT_YAML.read_text()}.items():
        flock.write(path, text)
    flock.commit("the web example")
    flock.push()
    await_true(60, "the flock to be healthy", flock.healthy)
    say(f"nothing happens, for {minutes} minutes")
    samples, seconds = idle(flock, minutes, say)
    for name, values in samples.items():
        report.add(f"{name}: written in {minutes} idle minutes", values[-1], "B", samples=values)
    worst = max(values[-1] for values in samples.values())
    report.add("  the same rate for a day, worst Pi", worst / seconds * 86400 / 1e6, "MB",
               GOAL_DAY / 1e6)
    say("a killed process, several times")
    costs = events(flock)
    report.add("a process is killed and replaced", max(costs), "B", samples=costs)
    say("commits that restart nothing")
    for name, values in commits(flock).items():
        report.add(f"{name}: a commit", max(values), "B", samples=values)
