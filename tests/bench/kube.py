"""tests/bench/kube: what applying to k3s takes, beside kubectl in the same run. See README.md."""

from __future__ import annotations

import argparse
import http.client
import json
import os
import re
import ssl
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from typing import Any

from report import SMOKE, Report, median, parse_options, run_main

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/k3s"))
import pi as k3s  # noqa: E402
from flock import CLUSTER, eventually  # noqa: E402 - of tests/lab

START_S = 180
POLL_S = 0.01
APPS = 2 if SMOKE else 100  # of four objects each
KINDS = ("deployments", "services", "configmaps", "serviceaccounts")
GROUP = {"deployments": "/apis/apps/v1"}
K3S = """apiVersion: covey.dev/v1
kind: K3s
metadata: {name: home}
spec: {servers: [pi1], agents: {disk: none}}
"""


def deployment(name: str, space: str, replicas: int, **metadata: Any) -> dict[str, Any]:
    labels = {"app": name}
    container = {"name": "main", "image": "registry.test/busybox:1",
                 "imagePullPolicy": "IfNotPresent", "command": ["sh", "-c", "exec sleep 1d"]}
    return {"apiVersion": "apps/v1", "kind": "Deployment",
            "metadata": {"name": name, "namespace": space, **metadata},
            "spec": {"replicas": replicas, "selector": {"matchLabels": labels},
                     "template": {"metadata": {"labels": labels},
                                  "spec": {"terminationGracePeriodSeconds": 0,
                                           "containers": [container]}}}}


def app(name: str, space: str) -> str:
    """Four documents, as most apps have them, and no pods."""
    metadata = {"name": name, "namespace": space}
    documents = [deployment(name, space, 0),
                 {"apiVersion": "v1", "kind": "Service", "metadata": metadata,
                  "spec": {"selector": {"app": name}, "ports": [{"port": 80}]}},
                 {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata,
                  "data": {"greeting": f"from {name}", "level": "info"}},
                 {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata}]
    return "\n---\n".join(json.dumps(document, indent=1) for document in documents)


class Connection(http.client.HTTPSConnection):
    """To the API server, in its Pi's network."""

    def __init__(self, bench: Bench) -> None:
        super().__init__("127.0.0.1", 6443, context=bench.context)
        self.bench = bench

    def connect(self) -> None:
        plain = self.bench.flock.socket("pi1")
        plain.connect(("127.0.0.1", 6443))
        self.sock = self.bench.context.wrap_socket(plain, server_hostname="127.0.0.1")


class Bench:
    def __init__(self, flock: k3s.K3sFlock) -> None:
        self.flock = flock
        self.pi = flock.pi1
        tls = self.pi.root / "var/lib/rancher/k3s/server/tls"
        self.context = ssl.create_default_context(cafile=tls / "server-ca.crt")
        self.context.load_cert_chain(tls / "client-admin.crt", tls / "client-admin.key")
        self.connection = Connection(self)

    def ask(self, path: str, method: str = "GET", body: Any = None,
            kind: str = "application/merge-patch+json") -> Any:
        data = None if body is None else json.dumps(body)
        try:
            self.connection.request(method, path, data, {"Content-Type": kind})
            answer = self.connection.getresponse()
        except (OSError, http.client.HTTPException):  # the server ends what is idle
            self.connection.close()
            self.connection.request(method, path, data, {"Content-Type": kind})
            answer = self.connection.getresponse()
        text = answer.read().decode()
        return json.loads(text) if text.startswith("{") else text

    def kubectl(self, *words: str | Path) -> str:
        done: subprocess.CompletedProcess[str] = self.pi.k3s("kubectl", *words)
        return done.stdout

    @staticmethod
    def until(what: str, condition: Callable[[], Any]) -> Any:
        return eventually(condition, what, START_S, POLL_S)

    def good(self, commit: str) -> None:
        """So that the next thing that is measured is not disturbed by this one."""
        self.until("a good commit", lambda: (self.pi.commit().get("commit"),
                                             self.pi.commit().get("health")) == (commit, "good"))

    # ---- a pod ----

    def is_ready(self, name: str) -> bool:
        pods = self.ask(f"/api/v1/namespaces/default/pods?labelSelector=app%3D{name}")
        return any(condition["type"] == "Ready" and condition["status"] == "True"
                   for pod in pods["items"]
                   for condition in pod.get("status", {}).get("conditions", []))

    def pods(self, count: int) -> tuple[list[float], list[float]]:
        """Seconds until a new pod is ready: pushed, and applied by hand."""
        pushed, by_hand = [], []
        for turn in range(count):
            name, file = f"pushed-{turn}", self.flock.folder / "by-hand.json"
            text = json.dumps(deployment(name, "default", 1))
            self.flock.write({f"apps/pods/{name}.json.yaml": text})
            began = time.monotonic()
            if self.flock.push_head().returncode != 0:
                raise AssertionError("the push was refused")
            self.until("a pushed pod", lambda name=name: self.is_ready(name))
            pushed.append(time.monotonic() - began)
            name = f"by-hand-{turn}"
            file.write_text(json.dumps(deployment(name, "default", 1)))
            began = time.monotonic()
            self.kubectl("apply", "--server-side", "-f", file)
            self.until("a pod by hand", lambda name=name: self.is_ready(name))
            by_hand.append(time.monotonic() - began)
        return pushed, by_hand

    # ---- many objects ----

    def count(self, kind: str, space: str) -> int:
        """Without a selector the server counts those that it leaves out."""
        path = f"{GROUP.get(kind, '/api/v1')}/namespaces/{space}/{kind}?limit=1"
        answer = self.ask(path)
        return len(answer["items"]) + answer["metadata"].get("remainingItemCount", 0)

    def cold(self, turn: int) -> tuple[float, float]:
        """Seconds until 400 objects are there: pushed, and applied by hand."""
        ours, theirs = f"pushed-{turn}", f"by-hand-{turn}"
        folder = self.flock.folder / theirs
        folder.mkdir()
        for space in (ours, theirs):
            self.kubectl("create", "namespace", space)
            self.until("a namespace", lambda space=space: self.count("serviceaccounts", space) == 1)
        for n in range(APPS):
            (folder / f"{n}.yaml").write_text(app(f"app-{n}", theirs))
        commit = self.flock.write({f"apps/{ours}-{n}/app.yaml": app(f"app-{n}", ours)
                                   for n in range(APPS)})
        began = time.monotonic()
        if self.flock.push_head().returncode != 0:
            raise AssertionError("the push was refused")
        for kind in KINDS:
            self.until(f"400 objects, {kind}",
                       lambda kind=kind: self.count(kind, ours) >= APPS)
        pushed = time.monotonic() - began
        self.good(commit)
        began = time.monotonic()
        self.kubectl("apply", "--server-side", "-f", folder)
        return pushed, time.monotonic() - began

    def gone(self, turn: int) -> tuple[float, float]:
        """Seconds until they are removed again."""
        ours, theirs = f"pushed-{turn}", f"by-hand-{turn}"
        began = time.monotonic()
        self.flock.push({f"apps/{ours}-{n}/app.yaml": None for n in range(APPS)})
        for kind in KINDS:
            self.until(f"fewer {kind}", lambda kind=kind: self.count(kind, ours) < 2)
        pushed = time.monotonic() - began
        began = time.monotonic()
        self.kubectl("delete", "--wait=false", "-f", self.flock.folder / theirs)
        return pushed, time.monotonic() - began

    # ---- nothing changes ----

    def agent(self) -> int:
        """The process agent-kube, or 0. It only runs while its Pi holds the lease."""
        children = Path(f"/proc/{self.pi.process.pid}/task/{self.pi.process.pid}/children")
        for child in children.read_text().split():
            try:
                if "agent-kube" in Path(f"/proc/{child}/cmdline").read_text():
                    return int(child)
            except OSError:
                pass  # it has just ended
        return 0

    def memory(self, field: str) -> float:
        text = Path(f"/proc/{self.until('agent-kube', self.agent)}/status").read_text()
        return int(re.search(rf"{field}:\s+(\d+) kB", text)[1]) / 1024

    def requests(self) -> Counter[tuple[str, str]]:
        """By verb and kind, of all clients; the controllers watch what they need."""
        found: Counter[tuple[str, str]] = Counter()
        for line in self.ask("/metrics").splitlines():
            if line.startswith("apiserver_request_total{"):
                labels = dict(re.findall(r'(\w+)="([^"]*)"', line))
                if labels["resource"] in KINDS:
                    found[labels["verb"], labels["resource"]] += int(float(line.split()[-1]))
        return found

    def resync(self) -> Counter[tuple[str, str]]:
        """What a new agent-kube asks of a cluster that is as the commit says."""
        before, old = None, self.until("agent-kube", self.agent)
        while before != (now := self.requests()):  # the controllers still write of what is new
            before = now
            time.sleep(2)
        os.kill(old, 9)
        self.until("another agent-kube", lambda: self.agent() not in (0, old))
        self.until("its watches", lambda: all(
            (self.requests() - before)["WATCH", kind] for kind in KINDS))
        time.sleep(2)  # whatever else it may want
        return self.requests() - before

    # ---- drift ----

    def drift(self, count: int) -> list[float]:
        """Seconds until an edit by hand is put back."""
        names = [f"edited-{n}" for n in range(count)]
        self.good(self.flock.push({f"apps/edited/{name}.yaml": json.dumps({
            "apiVersion": "v1", "kind": "ConfigMap", "data": {"text": "as the repository says"},
            "metadata": {"name": name, "namespace": "default"}}) for name in names}))
        times = []
        for name in names:
            path = f"/api/v1/namespaces/default/configmaps/{name}"
            self.ask(path, "PATCH", {"data": {"text": "by hand"}})
            began = time.monotonic()
            self.until("the correction",
                       lambda path=path: self.ask(path)["data"]["text"] != "by hand")
            times.append(time.monotonic() - began)
        return times


def begin(flock: k3s.K3sFlock) -> Bench:
    say("k3s on a Pi")
    flock.pi1.install()
    commit = flock.push({"cluster.yaml": CLUSTER, "apps/home/k3s.yaml": K3S})
    eventually(lambda: flock.pi1.commit().get("commit") == commit
               and flock.pi1.commit().get("health") == "good"
               and "Ready" in flock.pi1.k3s("kubectl", "get", "nodes", check=False).stdout.split(),
               flock.pi1.headline, START_S)
    return Bench(flock)


def resync(bench: Bench, report: Report) -> None:
    asked = bench.resync()
    writes = sum(n for (verb, _), n in asked.items() if verb not in ("GET", "LIST", "WATCH"))
    # Services of type LoadBalancer are listed once more, for their addresses.
    lists = max(asked["LIST", kind] for kind in KINDS if kind != "services")
    report.add(f"{4 * APPS} objects, a resync without change: writes", writes, "requests", goal=0)
    report.add("  lists of a kind, beside its watch", lists, "requests", goal=1)
    report.add("  agent-kube after it, memory", bench.memory("VmRSS"), "MiB", goal=15)


def say(text: str) -> None:
    print(f"==> {text}", flush=True)


def measure(bench: Bench, report: Report, quick: bool) -> None:
    say("pods")
    report.add("agent-kube with nothing to do, memory", bench.memory("VmRSS"), "MiB", goal=15)
    pushed, by_hand = bench.pods(1 if SMOKE else 2 if quick else 10)
    report.add("git push or kubectl apply to a ready pod, median", median(pushed), "s",
               peer=median(by_hand), samples=pushed)
    report.add("  more than by hand", median(pushed) - median(by_hand), "s", goal=1)
    say(f"{4 * APPS} objects")
    times, removed = [], []
    for turn in range(1 if quick else 5):
        times.append(bench.cold(turn))
        if turn == 0:
            memory = bench.memory("VmHWM")
            resync(bench, report)
        removed.append(bench.gone(turn))
    report.add(f"{4 * APPS} new objects, median", median([ours for ours, _ in times]), "s", goal=5,
               peer=median([theirs for _, theirs in times]), samples=[ours for ours, _ in times])
    report.add("  agent-kube meanwhile, memory at most", memory, "MiB", goal=30)
    report.add("  removed again, median", median([ours for ours, _ in removed]), "s",
               peer=median([theirs for _, theirs in removed]), samples=[x for x, _ in removed])
    say("edits by hand")
    times = bench.drift(1 if SMOKE else 2 if quick else 20)
    report.add("an edit by hand is put back after, worst", max(times), "s", goal=1, samples=times)


def main() -> int:
    parser = argparse.ArgumentParser(prog="tests/bench/kube")
    parser.add_argument("--quick", action="store_true")
    parser.add_argument("--json")
    parser.add_argument("--build", required=True)
    options = parse_options(parser)
    report = Report("kube", ROOT)
    k3s.flock.programs = k3s.flock.for_every_user(Path(options.build, "bin").resolve())
    if SMOKE:
        k3s.flock.leases = k3s.flock.LONG_LEASES
    flock = k3s.K3sFlock()
    try:
        measure(begin(flock), report, options.quick)
    finally:
        flock.down()
    return report.end("kubectl", options.json)


if __name__ == "__main__":
    run_main("tests/bench/kube", main, AssertionError)
