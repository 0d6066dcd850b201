"""tests/bench/lag: the lag of agentd's event loop under each kind of work. See README.md."""

from __future__ import annotations

import argparse
import contextlib
import json
import os
import re
import signal
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import deploy_app
import deploy_neighbours
from flock import ROOT, Failed, Flock, Pi, await_true
from report import SMOKE, Report, parse_options, run_main

GOAL_MS = 20
SLOW_SHARE = 0.1  # of a core
SLICE_S = 0.002  # for which a slow agent runs between two stops
BUCKET = re.compile(r'covey_event_loop_lag_seconds_bucket\{le="(.*)"\} (\d+)')


def document(kind: str, name: str, spec: dict[str, Any]) -> str:
    head = {"apiVersion": "covey.dev/v1", "kind": kind, "metadata": {"name": name}}
    return json.dumps({**head, "spec": spec})


def web_apps(count: int, version: str) -> dict[str, dict[str, Any]]:
    spec = {"command": ["lag-server", version], "ports": [{"name": "http"}],
            "readinessProbe": {"httpGet": {"path": "/"}, "timeoutSeconds": 10}}
    return {f"w{i}": spec for i in range(count)}


def loop_seconds(pi: Pi) -> float:
    """The processor time of the thread that runs the event loop."""
    return int(Path(f"/proc/{pi.process.pid}/schedstat").read_text().split()[0]) / 1e9


def throttle(pi: Pi, done: threading.Event) -> None:
    """Stops the agent whenever its loop has had its share. It cannot save any up while idle."""
    used = loop_seconds(pi)
    while not done.wait(SLICE_S):
        before, used = used, loop_seconds(pi)
        pause = (used - before) / SLOW_SHARE - SLICE_S
        if pause > 0:
            pi.process.send_signal(signal.SIGSTOP)
            time.sleep(pause)
            pi.process.send_signal(signal.SIGCONT)


@contextlib.contextmanager
def slow_agents(flock: Flock) -> Iterator[None]:
    done = threading.Event()
    threads = [threading.Thread(target=throttle, args=(pi, done)) for pi in flock.pis.values()]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        done.set()
        for thread in threads:
            thread.join()


class Bench:
    def __init__(self, flock: Flock, report: Report) -> None:
        self.flock = flock
        self.report = report
        self.pi1 = flock.pis["pi1"]
        flock.clone()
        nodes = [{"name": "pi1", "labels": {"first": "true"}}, {"name": "pi2"}]
        spec = {"pool": "10.77.0.210-10.77.0.230", "holdDownSeconds": 5, "nodes": nodes}
        flock.write("cluster.yaml", document("Cluster", "bench", spec))
        flock.write("apps/bench/vip.yaml", document("VirtualIP", "front", {"mode": "solo"}))
        self.apply({})
        await_true(60, "the gateway's test", lambda: self.vip().get("gatewayRegister") == "kept")

    def vip(self) -> dict[str, Any]:
        return next(iter(self.pi1.get("/v1/status")["vips"]), {})

    def apply(self, workloads: dict[str, dict[str, Any]]) -> None:
        for name, spec in workloads.items():
            self.flock.write(f"apps/{name}/workload.yaml", document("Workload", name, spec))
            if "ports" in spec:
                route = {"hosts": [f"{name}.lan"], "service": {"name": name}}
                self.flock.write(f"apps/{name}/route.yaml", document("Route", name, route))
        self.flock.commit("bench")
        self.flock.push()
        commit = self.flock.git("rev-parse", "HEAD")
        self.pi1.agentctl("--timeout", "300", "wait", "healthy", f"commit={commit}")

    def histogram(self) -> dict[float, int]:
        """pi1's turns of the loop, by upper bound in milliseconds."""
        text = self.flock.lab.run("pi1", "curl", "-sS", "http://127.0.0.1:8800/metrics")
        return {1000 * float(bound): int(count) for bound, count in BUCKET.findall(text)}

    def lost(self) -> int:
        log = "".join(Path(pi.disk, "agentd.log").read_text() for pi in self.flock.pis.values())
        return log.count("renewed it in time") + log.count("nor the router answered")

    def measure(self, what: str, action: Callable[[], object], goal: int | None = GOAL_MS) -> None:
        before, lost, used = self.histogram(), self.lost(), loop_seconds(self.pi1)
        action()
        turns = {bound: count - before[bound] for bound, count in self.histogram().items()}
        total = max(turns.values())
        p99 = min(bound for bound, count in turns.items() if count >= 0.99 * total)
        longest = min(bound for bound, count in turns.items() if count == total)
        self.report.add(f"{what}: lag, p99 at most", min(p99, 9999), "ms", goal=goal)
        self.report.add("  the longest at most", min(longest, 9999), "ms")
        self.report.add("  processor time of the loop", loop_seconds(self.pi1) - used, "s")
        self.report.add("  leases lost", self.lost() - lost, "", goal=0)

    def lose_pi2(self, count: int) -> None:
        def ready() -> int:
            apps = self.pi1.get("/v1/status")["apps"]
            return sum(i["node"] == "pi1" and i["state"] == "ready"
                       for app in apps for i in app["instances"])

        self.flock.pis["pi2"].cut_power()
        await_true(120, "pi1 to run all workloads", lambda: ready() >= count, pause=1)


def run_data(bench: Bench, lines: int, megabytes: int) -> None:
    pi1, first = bench.pi1, {"nodeSelector": {"first": "true"}}
    sleeper = {"command": ["sleep", "infinity"]}
    talk = f"seq -f 'line %.0f of a talker' {lines}; echo end; exec sleep infinity"
    talker = {**first, "command": ["sh", "-c", talk], "logs": {"maxSize": "256Mi"}}
    store = {**sleeper, **first, "backup": {"stop": True, "schedule": "@yearly"}}

    bench.apply({"talker": talker, "store": store})
    bench.apply({"store": {key: store[key] for key in store if key != "nodeSelector"}})
    Path(pi1.disk, "state/instances/store.0/bytes").write_bytes(os.urandom(megabytes << 20))
    await_true(60, "the log", lambda: pi1.agentctl("logs", "talker", "-n", "1", "--raw") == "end\n")
    bench.measure(f"reading {lines} log lines",
                  lambda: pi1.agentctl("logs", "talker", "-n", "all", "--raw"))
    bench.measure(f"copying {megabytes} MiB", lambda: pi1.agentctl("data", "backup", "store"))


def run_commits(bench: Bench, count: int) -> None:
    bench.measure(f"a commit with {count} new apps", lambda: bench.apply(web_apps(count, "1")))
    bench.measure("a commit that changes all of them", lambda: bench.apply(web_apps(count, "2")))
    bench.measure("starting those of a dead Pi", lambda: bench.lose_pi2(count))


def run_slow(bench: Bench, count: int) -> None:
    with slow_agents(bench.flock):
        bench.measure(f"a commit with {count} new apps, with a tenth of a core",
                      lambda: bench.apply(web_apps(count, "1")), goal=None)


def run_pushes(flock: Flock, report: Report) -> None:
    app = deploy_app.App(flock)
    app.start()
    deploy_neighbours.measure(report, app, 0)


def main() -> int:
    parser = argparse.ArgumentParser(prog="tests/bench/lag")
    parser.add_argument("--quick", action="store_true")
    parser.add_argument("--only", choices=("data", "commits", "slow", "pushes"))
    parser.add_argument("--json", metavar="FILE")
    parser.add_argument("--build", metavar="DIR", required=True)
    parser.add_argument("--keep", action="store_true")
    options = parse_options(parser)
    report = Report("lag", ROOT)
    sizes = (1000, 1) if SMOKE else (100_000, 50) if options.quick else (500_000, 200)
    parts: dict[str, Callable[[Flock], None]] = {
        "data": lambda flock: run_data(Bench(flock, report), *sizes),
        "commits": lambda flock: run_commits(Bench(flock, report), 6 if SMOKE else 80),
        "slow": lambda flock: run_slow(Bench(flock, report), 6 if SMOKE else 200),
        "pushes": lambda flock: run_pushes(flock, report),
    }
    names = ["data", "commits"] if options.quick and not SMOKE else list(parts)
    for name in [options.only] if options.only else names:
        with Flock("bench-lag", options.build, options.keep) as flock:
            parts[name](flock)
    return int(report.end("peer", options.json))


if __name__ == "__main__":
    run_main("tests/bench/lag", main, Failed)
