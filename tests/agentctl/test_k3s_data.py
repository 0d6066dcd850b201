"""The job that backs up a k3s volume, against a stand-in for agentd and for kubectl.

    test_k3s_data.py AGENTCTL
"""

import http.server
import json
import socketserver
import subprocess
import sys
import tempfile
import threading
import unittest
from pathlib import Path

AGENTCTL = sys.argv.pop(1)
CLAIM = {"metadata": {"namespace": "shop", "name": "db",
                      "annotations": {"covey.dev/backup": "stop"}},
         "spec": {"volumeName": "pvc-7"}}


class Agent(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        body = json.dumps(self.server.answers.get(self.path, {})).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


def back_up(other: dict) -> tuple[str, str]:
    """Returns the job's output and its calls of kubectl, in a cluster with the node @other."""
    with tempfile.TemporaryDirectory() as top, \
            socketserver.UnixStreamServer(f"{top}/agent.sock", Agent) as server:
        k3s = Path(top, "k3s")
        k3s.write_text(f'#!/bin/sh\necho "$*" >>{top}/calls\n'
                       f"case $* in *'get pvc'*) echo '{json.dumps({'items': [CLAIM]})}' ;; "
                       "*) exit 1 ;; esac\n")
        k3s.chmod(0o755)
        Path(top, "calls").touch()
        own = {"name": "pi1", "state": "alive", "version": "0.3.0"}
        server.answers = {
            "/v1/status": {"self": own, "machine": {"stateDir": top, "runDir": top},
                           "nodes": [own, {**own, "name": "pi2", **other}]},
            "/v1/k3s/applier": {"k3s": str(k3s)},
            "/v1/k3s/kubeconfig": {"kubeconfig": "", "server": "unused"}}
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        try:
            Path(top, "order").write_text(json.dumps({"verb": "backup", "name": "shop_db"}))
            job = subprocess.run(["sh", "-c", '"$@" 3<order 4>output 5>messages', "sh", AGENTCTL,
                                  "--socket", server.server_address, "job-work", "k3s", "1"],
                                 cwd=top, capture_output=True, text=True, check=False)
        finally:
            server.shutdown()
        return job.stdout + job.stderr, Path(top, "calls").read_text()


class Holders(unittest.TestCase):
    def test_pods_are_left_alone_while_no_pi_can_take_the_copy(self):
        output, calls = back_up({})
        self.assertIn("get pods", calls, output)
        for other in ({"state": "dead"}, {"role": "witness"}):
            output, calls = back_up(other)
            self.assertIn("no other Pi is available", output)
            self.assertEqual(len(calls.splitlines()), 1, calls)


if __name__ == "__main__":
    unittest.main()
