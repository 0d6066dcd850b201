#!/usr/bin/env python3
"""Advice that could lose data or an address: restoring after a rollback, and moving the pool.

    test_advice.py AGENTCTL

The program is the real one, and the socket of test_golden.py answers in the agent's place.
"""
import json
import os
import re
import sys
import tempfile
import threading
import unittest
from subprocess import run

from test_golden import Agent, Request, documents

GOOD, FAILED = "1" * 40, "3" * 40


def document(kind, name, **spec):
    return json.dumps({"apiVersion": "covey.dev/v1", "kind": kind, "metadata": {"name": name},
                       "spec": spec})


class Advice(unittest.TestCase):
    program = ""

    def agentctl(self, *arguments):
        with tempfile.TemporaryDirectory() as folder, Agent(f"{folder}/sock", Request) as agent:
            agent.move = False
            threading.Thread(target=agent.serve_forever, args=(0.02,), daemon=True).start()
            done = run([self.program, "--socket", agent.server_address, *arguments],
                       capture_output=True, text=True, timeout=60, check=False)
            agent.shutdown()
            return done

    def setUp(self):
        """new.0 has failed on pi1."""
        self.addCleanup(documents.clear)
        nodes = [{"name": f"pi{n}", "state": "alive", "address": f"10.77.0.1{n}:8801",
                  "commit": {"commit": GOOD}} for n in (1, 2)]
        documents.update({
            "/v1/status": {
                "nodes": nodes, "failedPush": {"commit": FAILED}},
            "/v1/data": {"items": [
                {"name": f"{name}.0", "workload": name, "node": node, "data": "keep", "claim": {}}
                for name, node in (("db", "pi2"), ("new", "pi1"))]},
        })

    def named(self):
        said = self.agentctl("wait", f"commit={FAILED}").stderr
        return re.findall(r"may have changed the data folder of (\S+)", said)

    def test_only_the_kept_folders_of_the_record_are_named(self):
        documents[f"/v1/verdict?commit={FAILED}"] = {
            "kind": "Verdict", "commit": FAILED, "state": "failed", "ranOnData": ["db.0", "web.0"]}
        self.assertEqual(self.named(), ["db.0"])

    def test_the_pool_must_not_move_a_virtual_ip_to_a_node(self):
        documents["/v1/network"] = {"address": "10.77.0.11", "prefix": 24, "router": "10.77.0.1"}
        documents["/v1/files?rev=branch"] = {"files": {
            "cluster.yaml": document("Cluster", "home", pool="10.77.0.10-10.77.0.30"),
            "apps/web/vip.yaml": document("VirtualIP", "front", address="10.77.0.17")}}
        for pool, words in (("10.77.0.4-10.77.0.15", "pi1, 10.77.0.11."),
                            ("10.77.0.5-10.77.0.16", "pi2, 10.77.0.12.")):
            done = self.agentctl("pool", pool)
            self.assertIn(f"that range gives front the address of {words}", done.stderr)
            self.assertEqual(done.returncode, 1)
        self.assertIn("already", self.agentctl("pool", "10.77.0.10-10.77.0.30").stdout)


if __name__ == "__main__":
    Advice.program = os.path.abspath(sys.argv.pop(1))
    unittest.main()
