"""Commands that wait for evidence from the agent. Usage: test_waiting.py AGENTCTL"""

import http.server
import json
import os
import socketserver
import subprocess
import sys
import tempfile
import threading
import time
import unittest
from unittest import mock

PROGRAM = sys.argv.pop(1)
NODE = {"id": "2", "name": "pi2", "state": "dead"}
UNCONFIRMED = {"defended": True, "unconfirmed": True}
PAIR = {"name": "db.0", "node": "pi2", "state": "waiting", "standby": "pi1", "standbyBytes": 1,
        "copies": [{"id": "1", "node": "pi1", "time": "2026-01-31T09:00:00Z"}]}


class Request(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        answer, looks = {"items": [NODE]}, self.server.looks
        if self.path.startswith("/v1/status"):
            answer = {"nodes": [NODE], **(looks.pop(0) if looks else {})}
        if self.path.startswith("/v1/data"):
            self.server.looks_left_at_listing = len(looks)
            answer = {"items": [NODE, PAIR]}
        if self.path.startswith("/v1/apps"):  # only a second request restarts it
            instance = {"name": "web.0", "node": "pi1", "nodeAlive": True, "state": "ready",
                        "pid": 1 if self.server.posts < 2 else 2}
            answer = {"items": [{"name": "web", "instances": [instance]}]}
        self.wfile.write(b"HTTP/1.1 200 -\r\nContent-Type: application/json\r\n\r\n"
                         + json.dumps(answer).encode())

    def do_POST(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.posts += 1
        if self.path == "/v1/sync":
            time.sleep(2)  # a busy agent
        self.do_GET()


class Waiting(unittest.TestCase):
    def count_posts(self, command, *looks):
        """@looks: members of the status, for each request in turn."""
        path = f"{self.enterContext(tempfile.TemporaryDirectory())}/agent.sock"
        agent = self.enterContext(socketserver.UnixStreamServer(path, Request))
        self.agent = agent
        agent.looks, agent.posts = list(looks), 0
        threading.Thread(target=agent.serve_forever, args=(0.02,), daemon=True).start()
        self.addCleanup(agent.shutdown)
        self.said = subprocess.run([PROGRAM, "--socket", path, *command.split()], input=b"",
                                   capture_output=True, timeout=120).stderr
        return agent.posts

    def is_revoked(self, *looks):
        return self.count_posts("node revoke pi2", *looks) > 0

    def test_a_forgotten_restart_is_requested_again(self):
        self.assertEqual(self.count_posts("--timeout 100 restart web"), 2)

    def test_data_is_not_judged_before_the_first_commit(self):
        peer = {**NODE, "commit": {"commit": "1234"}}
        joined = {"nodes": [peer, {"self": True, "commit": {"commit": ""}}]}
        self.count_posts("data remove notes", joined, joined, {"nodes": [{**peer, "self": True}]})
        self.assertEqual(self.agent.looks_left_at_listing, 0)

    def test_a_push_waits_longer_than_other_requests(self):
        self.count_posts("--timeout 1 hook post-receive")
        self.assertIn(b"accepted here", self.said)

    def test_a_push_that_does_not_wait_is_no_error_on_a_busy_pi(self):
        with mock.patch.dict(os.environ, GIT_PUSH_OPTION_COUNT="1", GIT_PUSH_OPTION_0="no-wait"):
            self.count_posts("--timeout 1 hook post-receive")
        self.assertIn(b"accepted here; it waits for the agent to load it", self.said)

    def test_no_restore_is_advised_for_a_pair(self):
        self.assertTrue(self.is_revoked())
        self.assertIn(b"db.0: it has a standby on pi1", self.said)
        self.assertNotIn(b" restore ", self.said)

    def test_the_second_test_of_the_router_decides(self):
        for kind in ("vips", "apps"):
            self.assertTrue(self.is_revoked({kind: [UNCONFIRMED]}, {kind: [{}]}))
            self.assertFalse(self.is_revoked({kind: [UNCONFIRMED]}, {kind: [{"defended": True}]}))


if __name__ == "__main__":
    unittest.main()
