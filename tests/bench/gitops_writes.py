"""Part of tests/bench/gitops: what the first update after the first start costs a program with
data, under the recommended defaults. gitops_writer.py writes every 20 ms."""

import json
import subprocess
import sys
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

import flock as flocks
from flock import await_true
from gitops_updates import CLUSTER, VIP, is_good
from report import SMOKE, Report

WRITER = Path(__file__).with_name("gitops_writer.py")
FIRST_PORT = 5001
# Stores the path of each POST. /slow is a download of 25 s.
SQLITE = """
import http.server, os, socketserver, sqlite3, time
class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        with sqlite3.connect(os.environ["HOME"] + "/db") as db:
            db.execute("create table if not exists t (n)")
            if self.command == "POST":
                db.execute("insert into t values (?)", [self.path[1:]])
            body = " ".join(n for n, in db.execute("select n from t")).encode()
        seconds = 25 if self.path == "/slow" else 0
        self.send_response(200)
        self.send_header("Content-Length", str(len(body) + seconds))
        self.end_headers()
        self.wfile.write(body)
        for _ in range(seconds):
            time.sleep(1)
            self.wfile.write(b" ")
    do_GET = do_POST
    def log_message(self, *_): pass
socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer.request_queue_size = 64
socketserver.ThreadingTCPServer(("", int(os.environ["PORT"])), Handler).serve_forever()
"""
MOSQUITTO = """listener ${port:main} ${self:host}
allow_anonymous true
persistence true
persistence_location ${self:home}/
"""


@dataclass(frozen=True)
class Case:
    title: str
    protocol: str
    command: list[str]
    failures: int  # the goal: a lasting connection is made again once
    spec: dict[str, object] = field(default_factory=dict)


CASES = (
    Case("SQLite", "http", ["python3", "-c", SQLITE], 0),
    Case("SQLite, during a download of 25 s", "download", ["python3", "-c", SQLITE], 0),
    Case("Redis", "redis",
         ["redis-server", "--port", "${port:main}", "--dir", "${self:home}",
          "--protected-mode", "no"], 1),
    Case("Mosquitto", "mqtt", ["mosquitto", "-c", "${file:conf}"], 1,
         {"files": [{"path": "conf", "content": MOSQUITTO}]}),
)


def push_version(flock: flocks.Flock, case: Case, port: int, version: int) -> None:
    probe = {"tcpSocket": {}} if case.failures else {"httpGet": {"path": "/", "port": "main"}}
    spec = {"command": case.command, "listen": "all", "ports": [{"name": "main", "port": port}],
            "env": [{"name": "VERSION", "value": str(version)}], "readinessProbe": probe}
    flock.write(f"apps/{case.protocol}/workload.yaml", json.dumps(
        {"apiVersion": "covey.dev/v1", "kind": "Workload", "metadata": {"name": case.protocol},
         "spec": {**spec, **case.spec}}))
    flock.commit(f"{case.title}, version {version}")
    flock.push()
    commit = str(flock.git("rev-parse", "HEAD"))
    await_true(120, "a good commit", lambda: is_good(flock, commit))


def measure_case(flock: flocks.Flock, case: Case, port: int, report: Report) -> None:
    push_version(flock, case, port, 1)
    address = await_true(30, "the virtual IP", flock.vip)[0].partition("/")[0]
    command = flock.lab.command("client", sys.executable, WRITER, case.protocol, address, str(port))
    with subprocess.Popen(command, text=True, stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE) as client:
        assert client.stdout is not None
        client.stdout.readline()
        push_version(flock, case, port, 2)
        failed, lost = map(int, client.communicate("")[0].split())
    report.add(f"good, {case.title}: failed requests", failed, "", case.failures)
    report.add("  lost writes", lost, "", 0)


def measure(report: Report, build: str, keep: bool, say: Callable[[str], None]) -> None:
    with flocks.Flock("bench-gitops-data", build, keep, config="lease_min: 4s\n") as flock:
        flock.clone()
        flock.write("cluster.yaml", CLUSTER)
        flock.write("apps/bench/vip.yaml", VIP)
        for port, case in enumerate(CASES[:1] if SMOKE else CASES, FIRST_PORT):
            say(case.title)
            measure_case(flock, case, port, report)
