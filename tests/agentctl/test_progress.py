"""What a push and a switchover print while they wait. Usage: test_progress.py AGENTCTL"""

import http.client
import json
import socketserver
import subprocess
import sys
import tempfile
import threading
import unittest
from pathlib import Path

PROGRAM = Path(sys.argv.pop(1)).resolve()
COMMIT = "a" * 40


class Agent(socketserver.UnixStreamServer):
    statuses: list[dict[str, object]]  # one for each request


class Request(socketserver.StreamRequestHandler):
    server: Agent

    def handle(self) -> None:
        asked = self.rfile.readline()
        self.rfile.read(int(http.client.parse_headers(self.rfile).get("Content-Length", 0)))
        answer: dict[str, object] = {"commit": COMMIT}
        if b"/v1/status" in asked:
            answer = self.server.statuses.pop(0)
        if b"/v1/data?" in asked:
            answer = {"items": [{"name": "db.0", "workload": "db", "standby": "pi2"}]}
        head = b"HTTP/1.1 200 -\r\nContent-Type: application/json\r\n\r\n"
        self.wfile.write(head + json.dumps(answer).encode())


class Progress(unittest.TestCase):
    def serve(self, statuses: list[dict[str, object]]) -> str:
        """Returns the folder of the socket."""
        folder = self.enterContext(tempfile.TemporaryDirectory())
        agent = self.enterContext(Agent(f"{folder}/agent.sock", Request))
        agent.statuses = statuses
        threading.Thread(target=agent.serve_forever, args=(0.02,), daemon=True).start()
        self.addCleanup(agent.shutdown)
        return folder

    def test_a_switchover_ends_when_a_primary_continues_alone(self) -> None:
        before = {"name": "db", "state": "paired", "primary": "pi1", "standby": "pi2", "term": 1}
        for primary, words in (("pi1", "pi2 could not take over"), ("pi2", "is on pi2 now")):
            alone = {"state": "alone", "primary": primary, "serving": True, "term": 2}
            # The command reads the status three times before it asks for the switchover.
            changes = ({}, {}, {}, {"state": "starting"}, alone)
            folder = self.serve([{"pairs": [before | change]} for change in changes])
            options = ["--socket", f"{folder}/agent.sock", "--timeout", "20"]
            done = subprocess.run(
                [PROGRAM, *options, "data", "move", "db", "pi2"],
                capture_output=True,
                text=True,
                check=False,
            )
            self.assertIn(words, done.stdout + done.stderr)
            self.assertEqual(done.returncode == 0, primary == "pi2")

    def test_a_line_is_not_repeated_for_its_age(self) -> None:
        reasons = [
            f"the newest copy is {age} s old, on {node}"
            for age, node in ((9, "pi1"), (10, "pi1"), (11, "pi3"))
        ]
        states = [{"next": COMMIT, "reason": text} for text in reasons for _ in range(2)]
        states.append({"commit": COMMIT, "health": "good"})
        folder = self.serve(
            [{"nodes": [{"name": "pi1", "state": "alive", "commit": state}]} for state in states]
        )
        said = subprocess.run(
            [PROGRAM, "--socket", f"{folder}/agent.sock", "hook", "post-receive"],
            cwd=folder,
            input=f"{'0' * 40} {COMMIT} refs/heads/main\n",
            capture_output=True,
            text=True,
            timeout=60,
            check=True,
        ).stderr
        self.assertEqual([text in said for text in reasons], [True, False, True], said)


if __name__ == "__main__":
    unittest.main()
