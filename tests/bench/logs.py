"""tests/bench/logs: what agent-ship costs, and how soon a line is found. See README.md."""

from __future__ import annotations

import argparse
import json
import shutil
import subprocess
import time
import urllib.parse
from pathlib import Path

from flock import ROOT, Failed, Flock, await_true
from report import SMOKE, Report, cpu_seconds, median, parse_options, quantile, run_main

RATE = 1 << 20  # bytes a second, as the program writes them
SETTLE_S = 0 if SMOKE else 5
SEARCH = "http://{}:9428/select/logsql/query?{}"

# Lines as the example's programs write them; every second one that says when it was written.
WRITER = f"""
import json, sys, time
line = json.dumps({{"time": "2026-12-23T16:00:00.000Z", "level": "info", "service": "rest-api",
                   "message": "request", "method": "GET", "path": "/api/users", "status": 200,
                   "duration_ms": 1.27, "request_id": "%016x"}}) + "\\n"
count, begin, marks = 0, time.time(), 0
while True:
    text = ""
    while (count + 1) * len(line % 0) < (time.time() - begin) * {RATE}:
        count += 1
        text += line % (count * 2654435761)
    if time.time() - begin > marks:
        marks += 1
        text += "mark " + str(time.time()) + "\\n"
    sys.stdout.write(text)
    sys.stdout.flush()
    time.sleep(0.02)
"""

CLUSTER = """apiVersion: covey.dev/v1
kind: Cluster
metadata: {name: bench}
spec:
  logsTo: victorialogs
  nodes:
    - {name: pi1, labels: {talks: "true"}}
    - {name: pi2, labels: {data: "true"}}
"""


def workload(name: str, command: list[str]) -> str:
    return json.dumps({"apiVersion": "covey.dev/v1", "kind": "Workload", "metadata": {"name": name},
                       "spec": {"command": command, "nodeSelector": {"talks": "true"}}})


def begin(flock: Flock, server: str) -> None:
    own = shutil.copy(server, flock.bin)  # where workloads may look
    document = Path(ROOT, "provisioning/catalog/logs/victorialogs.yaml").read_text()
    flock.clone()
    flock.write("cluster.yaml", CLUSTER)
    flock.write("apps/logs/victorialogs.yaml", document.replace(
        "/usr/local/bin/victoria-logs", own).replace(
            "replicas: 0", "replicas: 1"))
    flock.commit("a server for logs")
    flock.push()
    await_true(60, "VictoriaLogs", lambda: any(
        i["state"] == "ready" for i in flock.pis["pi2"].own_instances("victorialogs")))


def children(pid: int) -> list[int]:
    return list(map(int, Path(f"/proc/{pid}/task/{pid}/children").read_text().split()))


def senders(flock: Flock) -> list[int]:
    """agent-ship of pi1, which is two processes."""
    for child in children(flock.pis["pi1"].process.pid):
        if "agent-ship" in Path(f"/proc/{child}/cmdline").read_text():
            return [child, *children(child)]
    return []


def pss_mib(pids: list[int]) -> float:
    texts = [Path(f"/proc/{pid}/smaps_rollup").read_text() for pid in pids]
    return sum(int(text.split("\nPss:")[1].split()[0]) for text in texts) / 1024


def search(flock: Flock, query: str) -> list[str]:
    url = SEARCH.format(flock.lab.address("pi2"), urllib.parse.urlencode({"query": query}))
    answer = subprocess.run(flock.lab.command("client", "curl", "-sf", url), check=False,
                            capture_output=True, text=True).stdout
    return [json.loads(line)["_msg"] for line in answer.splitlines()]


def measure(flock: Flock, report: Report, seconds: int) -> None:
    pids = await_true(30, "agent-ship on pi1", lambda: senders(flock))
    idle = pss_mib(pids)
    flock.write("apps/talk/talker.yaml", workload("talker", ["/usr/bin/python3", "-c", WRITER]))
    flock.commit("a program that talks")
    flock.push()
    await_true(30, "the first line", lambda: search(flock, "mark"))
    time.sleep(SETTLE_S)
    found = set(search(flock, "mark"))
    used, began = sum(map(cpu_seconds, pids)), time.time()
    delays, memory = [], []
    while time.time() < began + seconds or (not delays and time.time() < began + 120):
        for mark in set(search(flock, "mark _time:30s")) - found:
            delays.append(time.time() - float(mark.split()[1]))
            found.add(mark)
        memory.append(pss_mib(pids))
        time.sleep(0.05)
    share = 100 * (sum(map(cpu_seconds, pids)) - used) / (time.time() - began)
    report.add("agent-ship at 1 MiB/s, processor", share, "% of a core", goal=3)
    report.add("  memory, at most", max(memory), "MiB PSS", samples=memory)
    report.add("  memory while nothing is written", idle, "MiB PSS")
    report.add("a line is found after, median", median(delays), "s", samples=delays)
    report.add("  95 of 100", quantile(delays, 0.95), "s", goal=2, samples=delays)


def main() -> int:
    parser = argparse.ArgumentParser(prog="tests/bench/logs")
    parser.add_argument("--quick", action="store_true")
    parser.add_argument("--json")
    parser.add_argument("--build", required=True)
    parser.add_argument("--server", required=True)
    options = parse_options(parser)
    report = Report("logs", ROOT)
    with Flock("logs", options.build) as flock:
        begin(flock, options.server)
        measure(flock, report, 1 if SMOKE else 15 if options.quick else 60)
    return report.end("-", options.json)


if __name__ == "__main__":
    run_main("tests/bench/logs", main, Failed)
