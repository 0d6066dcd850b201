"""Part of tests/bench/gitops: what a good or a bad push costs a client that asks every 20 ms."""

import subprocess
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass

import flock as flocks
from flock import await_true
from report import PATIENCE, SMOKE, Report

TIMEOUT_S = 15 * PATIENCE  # healthTimeoutSeconds; longer than the goal for a version that exits
INTERVAL_S = 0.02
CLUSTER = f"""apiVersion: covey.dev/v1
kind: Cluster
metadata: {{name: bench}}
spec:
  pool: 10.77.0.210-10.77.0.230
  sync: {{healthTimeoutSeconds: {TIMEOUT_S}}}
  defaults: {{data: keep, updateOrder: StartFirst}}
"""
VIP = """apiVersion: covey.dev/v1
kind: VirtualIP
metadata: {name: front}
spec: {mode: solo}
"""
WORKLOAD = """apiVersion: covey.dev/v1
kind: Workload
metadata: {{name: {name}}}
spec:
  replicas: {replicas}
  data: {data}
  command: [sh, -c, '{command}']
  listen: all
  ports: [{{name: http, port: 5000}}]
  readinessProbe: {{httpGet: {{path: /ready, port: http}}}}
"""
# Starts a request every interval until its input ends, whether or not earlier ones have finished.
# Prints how many failed.
CLIENT = f"""
import concurrent.futures, http.client, select, sys
def ask():
    connection = http.client.HTTPConnection(sys.argv[1], 5000, timeout=15)
    try:
        connection.request("GET", "/health")
        return connection.getresponse().status == 200
    except (OSError, http.client.HTTPException):
        return False
    finally:
        connection.close()
while not ask() and not select.select([sys.stdin], [], [], 0.1)[0]:
    pass
print("asking", flush=True)
asked = []
with concurrent.futures.ThreadPoolExecutor(250) as pool:
    while not select.select([sys.stdin], [], [], {INTERVAL_S})[0]:
        asked.append(pool.submit(ask))
print(sum(not request.result() for request in asked))
"""
GOOD = "exec rest-api"
AFTERWARDS_S = 0 if SMOKE else 5  # the client also sees the old version stop


@dataclass(frozen=True)
class Case:
    title: str
    replicas: int
    command: str
    goal_s: float  # to the verdict; for a good version, counted from when it is ready
    kept: bool = False


CASES = (
    Case("good, one replica", 1, f"REVISION=2 {GOOD}", 3),
    Case("good, two replicas", 2, f"REVISION=2 {GOOD}", 3),
    Case("exits at once, one replica", 1, "exit 1", 10),
    Case("exits at once, two replicas", 2, "exit 1", 10),
    Case(f"never ready, timeout {TIMEOUT_S} s", 1, "exec sleep 100000", TIMEOUT_S + 2),
    Case("exits at once, a kept folder", 1, "exit 1", 10, kept=True),
)


def commit_version(flock: flocks.Flock, case: Case, command: str) -> str:
    name = f"case-{CASES.index(case)}"
    flock.write("apps/bench/web.yaml", WORKLOAD.format(
        name=name, replicas=case.replicas, data="keep" if case.kept else "scratch",
        command=command))
    flock.commit(f"{case.title}\n\nAllow-Empty: yes")
    return str(flock.git("rev-parse", "HEAD"))


def is_good(flock: flocks.Flock, commit: str) -> bool:
    own = [next(node["commit"] for node in pi.get("/v1/status")["nodes"] if node["self"])
           for pi in flock.pis.values()]
    return all(shown["commit"] == commit and shown["health"] == "good" for shown in own)


def ready_pids(flock: flocks.Flock, case: Case) -> set[int]:
    return {instance["pid"] for pi in flock.pis.values()
            for instance in pi.own_instances(f"case-{CASES.index(case)}")
            if instance["state"] == "ready"}


def time_verdict(flock: flocks.Flock, case: Case, before: str) -> float:
    """Pushes the version of @case. Returns the seconds until every Pi has the verdict."""
    old = ready_pids(flock, case)
    commit = commit_version(flock, case, case.command)
    began = time.monotonic()
    flock.push()
    if GOOD in case.command:
        await_true(60, "the new version",
                   lambda: len(ready_pids(flock, case) - old) == case.replicas)
        began = time.monotonic()
        await_true(60, "a good commit", lambda: is_good(flock, commit))
    else:
        await_true(60, "the commit", lambda: any(
            pi.own_commit() == commit for pi in flock.pis.values()), pause=0.02)
        await_true(TIMEOUT_S + 60, "the rollback", lambda: all(
            pi.own_commit() == before for pi in flock.pis.values()))
    return time.monotonic() - began


def measure_case(flock: flocks.Flock, case: Case, report: Report) -> None:
    before = commit_version(flock, case, GOOD)
    flock.push()
    await_true(60, "the first version", lambda: is_good(flock, before) and flock.healthy())
    address = await_true(30, "the virtual IP", flock.vip)[0].partition("/")[0]
    with subprocess.Popen(flock.lab.command("client", sys.executable, "-c", CLIENT, address),
                          text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as client:
        assert client.stdout is not None
        client.stdout.readline()
        seconds = time_verdict(flock, case, before)
        await_true(60, "all replicas", lambda: len(ready_pids(flock, case)) == case.replicas)
        time.sleep(AFTERWARDS_S)
        failed = int(client.communicate("")[0])
    report.add(f"{case.title}: failed requests", failed, "", 0)
    report.add("  from ready to the verdict" if GOOD in case.command
               else "  from the push to the verdict", seconds, "s", case.goal_s)


def measure(report: Report, build: str, keep: bool, say: Callable[[str], None]) -> None:
    # A virtual IP that moves because the machine is busy would cost requests too.
    with flocks.Flock("bench-gitops-updates", build, keep, config="lease_min: 4s\n") as flock:
        flock.clone()
        flock.write("cluster.yaml", CLUSTER)
        flock.write("apps/bench/vip.yaml", VIP)
        for case in CASES[:1] if SMOKE else CASES:
            say(case.title)
            measure_case(flock, case, report)
