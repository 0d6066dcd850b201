"""What a push prints while it waits. Usage: test_progress.py AGENTCTL"""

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
    states: list[dict[str, str]]  # of the node's commit, one for each look at the status


class Request(socketserver.StreamRequestHandler):
    server: Agent

    def handle(self) -> None:
        asked = self.rfile.readline()
        self.rfile.read(int(http.client.parse_headers(self.rfile).get("Content-Length", 0)))
        answer: dict[str, object] = {"commit": COMMIT}
        if b"/v1/status" in asked:
            state = self.server.states.pop(0)
            answer = {"nodes": [{"name": "pi1", "state": "alive", "commit": state}]}
        head = b"HTTP/1.1 200 -\r\nContent-Type: application/json\r\n\r\n"
        self.wfile.write(head + json.dumps(answer).encode())


class Progress(unittest.TestCase):
    def test_a_line_is_not_repeated_for_its_age(self) -> None:
        folder = self.enterContext(tempfile.TemporaryDirectory())
        agent = self.enterContext(Agent(f"{folder}/agent.sock", Request))
        reasons = [
            f"the newest copy is {age} s old, on {node}"
            for age, node in ((9, "pi1"), (10, "pi1"), (11, "pi3"))
        ]
        agent.states = [{"next": COMMIT, "reason": text} for text in reasons for _ in range(2)]
        agent.states.append({"commit": COMMIT, "health": "good"})
        threading.Thread(target=agent.serve_forever, args=(0.02,), daemon=True).start()
        self.addCleanup(agent.shutdown)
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
