"""agentctl with input that would control the terminal or exhaust the machine.

test_input.py AGENTCTL
"""

import json
import os
import pty
import re
import socketserver
import subprocess
import sys
import tempfile
import threading
import unittest
from pathlib import Path

NASTY = "é\x1b]0;title\x07\x1b[31m\x9b2J\r\x7f\u202e日"
SHOWN = "é?]0;title??[31m?2J???日"
CONTROL = re.compile("[\x00-\x08\x0b-\x1f\x7f-\x9f]")
ITEM = {"name": "web", "reason": NASTY, "state": NASTY, "text": NASTY, "subject": NASTY}
ANSWER = {
    "headline": NASTY,
    "message": NASTY,
    "problem": NASTY,
    "health": "ok",
    "items": [{**ITEM, "instances": [ITEM]}],
}
CLUSTER = "apiVersion: covey.dev/v1\nkind: Cluster\nmetadata: {name: lab}\n"


def config_map(number: int, data: str) -> str:
    return f"{{apiVersion: v1, kind: ConfigMap, metadata: {{name: a{number}}}, data: {data}}}"


class Agent(socketserver.StreamRequestHandler):
    def handle(self):
        refuses = b"/v1/usage" in self.rfile.readline()
        while self.rfile.readline().strip():
            pass
        answer = (400, NASTY.encode()) if refuses else (200, json.dumps(ANSWER).encode())
        self.wfile.write(b"HTTP/1.1 %d -\r\nContent-Type: application/json\r\n\r\n%s" % answer)


class HastyAgent(socketserver.BaseRequestHandler):
    """Leaves the request unread, so the connection is reset after the answer."""

    def handle(self):
        self.request.recv(1)
        self.request.sendall(self.server.answer)
        self.request.close()


class Input(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        socket = str(self.folder / "agent.sock")
        server = socketserver.UnixStreamServer(socket, Agent)
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        self.environment = {"PATH": os.environ["PATH"], "COVEY_SOCKET": socket}

    def agentctl(self, *words: str | bytes | Path) -> tuple[int, str]:
        """The exit status, and both outputs as strict UTF-8."""
        result = subprocess.run(
            [PROGRAM, *words],
            env=self.environment,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            timeout=100,
            check=False,
        )
        return result.returncode, result.stdout.decode()

    def validate(self, files: dict[str, str]) -> tuple[int, str]:
        for path, text in {"cluster.yaml": CLUSTER, **files}.items():
            (self.folder / "state" / path).parent.mkdir(parents=True, exist_ok=True)
            (self.folder / "state" / path).write_text(text)
        return self.agentctl("validate", self.folder / "state")

    def test_no_command_passes_control_characters(self):
        for command in ("status", "apps", "events", "routes", "top", "doctor", "wait healthy"):
            with self.subTest(command):
                output = self.agentctl(*command.split())[1]
                self.assertIn(SHOWN, output)
                self.assertNotRegex(output, CONTROL)
        for words in (["describe", "web"], [NASTY], ["validate", b"\x9b2J\xc2\xffR\xe6\x97"]):
            self.assertNotRegex(self.agentctl(*words)[1], CONTROL)

    def test_json_keeps_its_values(self):
        output = self.agentctl("-o", "json", "status")[1]
        self.assertNotRegex(output, CONTROL)
        self.assertEqual(json.loads(output), ANSWER)

    def test_a_terminal_gets_only_our_own_colours(self):
        reader, writer = pty.openpty()
        with open(reader, "rb") as screen:
            subprocess.run([PROGRAM, "status"], env=self.environment, stdout=writer, check=True)
            self.assertEqual(screen.readline().decode(), f"\x1b[32m{SHOWN}\x1b[0m\r\n")
        os.close(writer)

    def test_an_answer_before_a_reset_counts_if_it_is_whole(self):
        path = str(self.folder / "hasty.sock")
        server = self.enterContext(socketserver.UnixStreamServer(path, HastyAgent))
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        self.addCleanup(server.shutdown)
        for header, shown in (
            (b"Content-Length: 7", "not now"),
            (b"Content-Length: 8", "cut off"),
            (b"Connection: close", "reset"),
        ):
            server.answer = b"HTTP/1.1 409 -\r\n%s\r\n\r\nnot now" % header
            self.assertIn(shown, self.agentctl("--socket", path, "members")[1])

    def test_many_values_are_refused(self):
        data = "a," * 99000
        status, output = self.validate(
            {f"apps/a/{i}.yaml": config_map(i, f"[{data}a]") for i in range(11)}
        )
        self.assertEqual(status, 1)
        self.assertIn("more than 1000000 values", output)

    def test_aliases_in_many_manifests_are_bounded(self):
        data = f"[&a {'x' * 100000}{', *a' * 200}]"
        output = self.validate({f"apps/a/{i}.yaml": config_map(i, data) for i in range(8)})[1]
        self.assertIn("need more than 96 MiB of memory", output)

    def test_one_file_in_many_workloads_is_refused(self):
        files = [{"path": f"f{i}", "source": "big", "template": False} for i in range(32)]
        documents = [
            json.dumps(
                {
                    "apiVersion": "covey.dev/v1",
                    "kind": "Workload",
                    "metadata": {"name": f"w{i}"},
                    "spec": {"command": ["true"], "files": files},
                }
            )
            for i in range(20)
        ]
        status, output = self.validate(
            {"apps/a/files/big": "x" * 250000, "apps/a/all.yaml": "\n---\n".join(documents)}
        )
        self.assertEqual(status, 1)
        self.assertEqual(output.count("need more than 128 MiB of memory"), 1, output)


if __name__ == "__main__":
    PROGRAM = sys.argv.pop(1)
    unittest.main()
