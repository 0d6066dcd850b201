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

GOOD, EARLIER, FAILED = "1" * 40, "2" * 40, "3" * 40
BEFORE, PUSHED, RETURNED = (f"2026-11-22T17:0{minute}:00Z" for minute in (0, 2, 4))


def document(kind, name, **spec):
    return json.dumps({"apiVersion": "covey.dev/v1", "kind": kind, "metadata": {"name": name},
                       "spec": spec})


def files(**commands):
    return {"files": {f"apps/{name}/app.yaml": document("Workload", name, command=[command],
                                                        data="keep")
                      for name, command in commands.items()}}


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
        """new.0 has failed on pi1. db.0 on pi2 has restarted since the push."""
        self.addCleanup(documents.clear)
        self.nodes = [{"name": f"pi{n}", "state": "alive", "address": f"10.77.0.1{n}:8801",
                       "commit": {"commit": GOOD, "givenUp": FAILED, "applied": RETURNED}}
                      for n in (1, 2)]
        self.instance = {"name": "db.0", "since": RETURNED}
        documents.update({
            "/v1/status": {
                "nodes": self.nodes, "apps": [{"instances": [self.instance]}],
                "failure": {"commit": FAILED, "node": "pi1", "log": "new.0", "since": PUSHED}},
            "/v1/history": {"deployments": [
                {"commit": FAILED, "result": "failed", "time": PUSHED},
                {"commit": EARLIER, "result": "undone"}, {"commit": GOOD, "result": "ready"}]},
            "/v1/data": {"items": [
                {"name": f"{name}.0", "workload": name, "node": node, "data": "keep", "claim": {}}
                for name, node in (("db", "pi2"), ("new", "pi1"))]},
            f"/v1/files?rev={GOOD}": files(db="one"),
            f"/v1/files?rev={EARLIER}": files(db="two"),
            f"/v1/files?rev={FAILED}": files(db="two", new="false"),
        })

    def named(self):
        said = self.agentctl("wait", f"commit={FAILED}").stderr
        return re.findall(r"may have changed the data folder of (\S+)", said)

    def test_a_changed_workload_is_named(self):
        self.assertEqual(self.named(), ["db.0", "new.0"])

    def test_an_app_that_has_passed_meanwhile_is_not_named(self):
        record = {"app": "db"}
        documents["/v1/status"]["apps"][0].update(name="db", app="db")
        documents["/v1/status"]["revisions"] = [record]
        self.assertEqual(self.named(), ["new.0"])
        record["candidate"] = {"state": "failed"}
        self.assertEqual(self.named(), ["db.0", "new.0"])

    def test_a_workload_that_only_restarted_is_not_named(self):
        documents[f"/v1/files?rev={FAILED}"] = files(db="one", new="false")
        self.assertEqual(self.named(), ["new.0"])

    def test_a_workload_that_did_not_restart_is_not_named(self):
        self.instance["since"] = BEFORE
        self.assertEqual(self.named(), ["new.0"])

    def test_a_node_that_waited_for_the_canary_is_not_named(self):
        self.nodes[1]["commit"]["applied"] = BEFORE
        self.assertEqual(self.named(), ["new.0"])

    def test_a_node_that_was_lost_with_the_failed_commit_is_named(self):
        self.nodes[1].update(state="dead", commit={"commit": FAILED, "applied": BEFORE})
        self.assertEqual(self.named(), ["db.0", "new.0"])

    def test_an_empty_commit_may_have_tried_a_held_version(self):
        documents[f"/v1/files?rev={GOOD}"] = documents[f"/v1/files?rev={FAILED}"]
        self.assertEqual(self.named(), ["db.0", "new.0"])

    def test_a_commit_that_cannot_be_read_may_have_changed_anything(self):
        documents[f"/v1/files?rev={FAILED}"] = None
        self.assertEqual(self.named(), ["db.0", "new.0"])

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
