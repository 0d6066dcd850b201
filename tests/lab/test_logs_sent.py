"""Logs reach the server that cluster.yaml names: each line once and in order, whatever the server,
the agents and the program that sends them go through."""

import contextlib
import gzip
import http.server
import json
import os
import pathlib
import select
import signal
import socket
import threading
from collections import defaultdict

import flock
from flock import eventually

PORT = 3100
LINE_MAX = 256 * 1024  # Loki's max_line_size
BATCH_MAX = 4 * 1024 * 1024
LABELS = {"namespace", "app", "pod", "node", "level"}
# Counts, mixes levels, and says things that JSON has to escape.
WRITER = r"""i=0
while :; do
    i=$((i + 1))
    echo "line $i"
    [ $((i % 7)) -eq 0 ] && echo "ERROR \"quoted\" \\ $i" && printf 'caf\351 %s\n' $i
    sleep 0.01
done"""

LOUD = r"""import sys, time
sys.stdout.buffer.write(b"x" * (1 << 20) + b"\n" + bytes(range(256)) + b"\nafter\n")
sys.stdout.flush()
time.sleep(9999)"""


class Loki(http.server.BaseHTTPRequestHandler):
    """As strict as Loki: form, sizes, and each stream in the order of time."""

    protocol_version = "HTTP/1.1"
    status = 204
    reason = "not now"
    lines: dict[str, list[str]] = defaultdict(list)
    newest: dict[str, int] = {}
    problems: list[str] = []
    refused: dict[str, int] = {}  # the port of each node's last refused request
    killed: dict[str, int] = {}  # the connections of senders that were killed

    def log_message(self, *_: object) -> None:
        pass

    def answer(self, status: int, text: str = "") -> None:
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text.encode())

    def do_GET(self) -> None:
        self.answer(404)

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        status = Loki.status
        if status != 204:
            Loki.refused[self.client_address[0]] = self.client_address[1]
            self.answer(status, Loki.reason)
            return
        if self.client_address in Loki.killed.items():
            del Loki.killed[self.client_address[0]]
            self.answer(503)
            return
        text = gzip.decompress(body).decode()
        if self.path != "/loki/api/v1/push" or len(text) > BATCH_MAX:
            Loki.problems.append(f"{self.path}, {len(text)} bytes")
        for stream in json.loads(text)["streams"]:
            labels = stream["stream"]
            if set(labels) != LABELS:
                Loki.problems.append(f"labels {labels}")
            key = json.dumps(labels, sort_keys=True)
            for time, line in stream["values"]:
                if int(time) <= Loki.newest.get(key, 0) or len(line) > LINE_MAX:
                    Loki.problems.append(f"{time} after {Loki.newest.get(key)}: {line[:80]}")
                Loki.newest[key] = int(time)
                Loki.lines[labels["pod"]].append(line)
        self.answer(204)


class Server(http.server.ThreadingHTTPServer):
    daemon_threads = True

    def __init__(self, listening: socket.socket) -> None:
        super().__init__(("", 0), Loki, bind_and_activate=False)
        self.socket.close()
        self.socket = listening


class LogsSent(flock.FlockTest):
    @classmethod
    def prepare(cls) -> None:
        listening = cls.flock.socket("client", socket.AF_INET, socket.SOCK_STREAM)
        listening.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        listening.bind(("0.0.0.0", PORT))
        listening.listen()
        cls.server = Server(listening)
        threading.Thread(target=cls.server.serve_forever, args=(0.05,), daemon=True).start()
        to = f"  logsTo: http://{flock.ADDRESS['client']}:{PORT}\n"
        cls.flock.apply({"cluster.yaml": flock.CLUSTER.replace("spec:\n", "spec:\n" + to),
                         "apps/talk/writer.yaml": flock.fixture(
                             "writer", ["/bin/sh", "-c", WRITER], replicas=2)})

    def count(self, pod: str = "writer.0") -> int:
        return len(Loki.lines[pod])

    def flows(self, why: str) -> None:
        """Of both replicas more than has come so far."""
        before = {pod: self.count(pod) for pod in ("writer.0", "writer.1")}
        eventually(lambda: all(self.count(pod) > n + 50 for pod, n in before.items()),
                   lambda: f"{why}: {before}, {self.pi1.ctl('status').stdout[:300]}", seconds=90)

    def senders(self) -> list[int]:
        """The agents' children that send."""
        found = []
        for pi in (self.pi1, self.pi2):
            children = f"/proc/{pi.process.pid}/task/{pi.process.pid}/children"
            for pid in pathlib.Path(children).read_text().split():
                with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # another child
                    if "agent-ship" in pathlib.Path(f"/proc/{pid}/cmdline").read_text():
                        found.append(int(pid))
        return found

    def test_a_very_long_line_and_binary_ones(self) -> None:
        self.flock.push({"apps/talk/loud.yaml": flock.fixture(
            "loud", ["/usr/bin/python3", "-c", LOUD])}, message="it says much at once")
        eventually(lambda: "after" in Loki.lines["loud.0"], "what follows", seconds=60)
        self.assertEqual(sum(line.count("x") for line in Loki.lines["loud.0"]), (1 << 20) + 1)
        self.assertEqual(Loki.problems, [])

    def test_who_speaks_with_the_server_is_nobody(self) -> None:
        for pid in self.senders():
            courier = pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().strip()
            status = pathlib.Path(f"/proc/{courier}/status").read_text()
            self.assertRegex(status, r"Uid:\s65534\s65534\s65534")
            self.assertRegex(status, r"CapEff:\s0+\n(.*\n)*Seccomp:\s2")

    def test_each_line_once(self) -> None:
        self.flows("at first")
        Loki.status = 503
        eventually(lambda: "logs wait for" in self.pi1.ctl("status").stdout,
                   "the headline to say it")
        Loki.status = 429
        eventually(lambda: "429" in self.pi1.ctl("status").stdout, "the headline to say why")
        Loki.status, Loki.reason = 400, "entry for stream '{}' has timestamp too new: 2026"
        eventually(lambda: "too new" in self.pi1.ctl("status").stdout, "a clock that is behind")
        Loki.status = 204
        self.flows("after the server was away")
        eventually(lambda: "All good" in self.pi1.ctl("status").stdout, "all to be good again")
        senders = self.senders()
        self.assertEqual(len(senders), 2)
        # Killed between the server's answer and its own note, it sends that batch again.
        Loki.refused.clear()
        Loki.status = 503
        eventually(lambda: len(Loki.refused) == 2, "both to be done with what was taken")
        for pid in senders:
            os.kill(pid, signal.SIGKILL)
        Loki.killed = dict(Loki.refused)  # a retry may still be on its way
        Loki.status = 204
        self.flows("after agent-ship was killed")
        sender = os.pidfd_open(self.senders()[0])
        self.addCleanup(os.close, sender)
        self.pi1.kill()
        # It finishes its batch, which the next one would send again.
        self.assertTrue(select.select([sender], [], [], flock.WAIT_S)[0], "it outlives agentd")
        self.pi1.start()
        self.flows("after an agent was killed")

        self.assertEqual(Loki.problems, [])
        for pod in ("writer.0", "writer.1"):
            numbers = [int(line.split()[1]) for line in Loki.lines[pod] if line.startswith("line ")]
            self.assertEqual(numbers, list(range(1, len(numbers) + 1)), f"{pod}: lost or doubled")
            self.assertIn('ERROR "quoted" \\ 7', Loki.lines[pod])
            self.assertIn("caf\ufffd 7", Loki.lines[pod])


if __name__ == "__main__":
    flock.main()
