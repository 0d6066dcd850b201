"""The previous release runs its own example, with PostgreSQL as a pair. Both Pis are upgraded to
this release and downgraded again, under requests and writes that are never repeated."""

import base64
import http.client
import json
import re
import shutil
import subprocess
import sys
import tempfile
import threading
import uuid
from pathlib import Path

import flock
from flock import ROOT, eventually

sys.path.insert(0, str(ROOT / "tests/postgres"))
import postgres_lab
from data_lab import shrink_shop

APPS = ("smartbiz", "monitoring", "rabbitmq", "orders")  # the others need their vendors' packages
START_S = 300
# This startup probe passes only once, so an agent that ran it again would restart the workload.
ONCE = {"apps/once/once.yaml": flock.workload(
    "once", ["sleep", "1d"], replicas=2, data="scratch", startupProbe={
        "exec": {"command": ["mkdir", "started"]}, "timeoutSeconds": 30, "failureThreshold": 100})}
ROUTES = {f"apps/once/{name}.yaml": json.dumps({
    "apiVersion": "covey.dev/v1", "kind": "Route", "metadata": {"name": name},
    "spec": {"hosts": ["t.local"], "path": f"/{name}", "service": {"name": "rest-api"}, **spec}})
    for name, spec in (("hook", {}), ("site", {"tls": {"issuer": "cluster"}}))}


class Visitor(threading.Thread):
    """Calls @visit again and again from the PC, and keeps its results and its failures."""

    def __init__(self, test, visit):
        super().__init__(daemon=True)
        self.prefix, self.visit = test.flock.prefix, visit
        self.results, self.failures, self.stopped = [], [], threading.Event()
        self.start()
        test.addCleanup(self.stop)

    def run(self):
        postgres_lab.enter(self.prefix, "client")
        while not self.stopped.wait(0.1):
            try:
                self.results.append(self.visit())
            except (OSError, http.client.HTTPException) as error:
                self.failures.append(repr(error))

    def stop(self):
        self.stopped.set()
        self.join()

    def goes_on(self):
        count = len(self.results)
        eventually(lambda: len(self.results) > count + 2 or self.failures, "no request is answered")


class PreviousRelease(flock.FlockTest):
    make = postgres_lab.Cluster

    @classmethod
    def setUpClass(cls):
        """agentd runs only a program of root's, and workloads' users must reach theirs."""
        top = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="covey-releases-")))
        top.chmod(0o755)
        cls.old, cls.new = top / "old", top / "new"
        for source, copy in ((RELEASE / "bin", cls.old), (flock.programs, cls.new)):
            shutil.copytree(source, copy, ignore=shutil.ignore_patterns("test_*", "fuzz_*"))
            flock.run("chmod", "-R", "go=rX", copy)
        flock.programs = cls.old
        flock.leases = flock.LONG_LEASES
        super().setUpClass()

    @classmethod
    def prepare(cls):
        pis = cls.flock
        cluster = (RELEASE / "example" / "cluster.yaml").read_text()
        cluster = cluster.replace("sync: {", f"sync: {{healthTimeoutSeconds: {START_S}, ")
        pis.apply({"cluster.yaml": cluster.replace("zone: shelf", 'zone: shelf, data: "true"')})
        shutil.copytree(RELEASE / "example", pis.desired, dirs_exist_ok=True,
                        ignore=shutil.ignore_patterns("cluster.yaml"))
        said = pis.type_switch_on("postgres", *APPS, "--pair")
        assert said.returncode == 0, said.stdout + said.stderr
        passwords = [line for line in said.stdout.splitlines() if ", password " in line]
        pis.password = passwords[0].split()[-1]
        cls.login = "admin:" + next(p for p in passwords if "smartbiz.local" in p).split()[-1]
        shrink_shop(pis)
        for file in pis.desired.glob("apps/*/*.yaml"):  # a busy machine fails no probe
            file.write_text(re.sub(r"(timeoutSeconds:) \d\b", r"\1 30", file.read_text()))
        commit = pis.push({**ONCE, **ROUTES})
        pis.must(cls.pi1, "--timeout", str(START_S), "wait", "healthy", f"commit={commit}")
        pis.paired()
        pis.await_votes()
        cls.front = next(v["address"] for v in cls.pi1.items("vip") if v["name"] == "front")

    def request(self, host, path, body=None):
        connection = http.client.HTTPConnection(self.front, timeout=flock.WAIT_S)
        headers = {"Host": host, "Content-Type": "application/json",
                   "Authorization": f"Basic {base64.b64encode(self.login.encode()).decode()}",
                   "Idempotency-Key": uuid.uuid4().hex}
        try:
            connection.request("POST" if body else "GET", path, body and json.dumps(body), headers)
            reply = connection.getresponse()
            text = reply.read()
        finally:
            connection.close()
        if reply.status // 100 != 2:
            raise http.client.HTTPException(f"{host}{path}: {reply.status} {text!r}")
        return json.loads(text)["id"] if body else text

    def add_customer(self):
        return self.request("smartbiz.local", "/api/customers",
                            {"name": "Ann", "email": f"{uuid.uuid4().hex}@example.org"})

    def facts(self):
        """What must not change. Scheduled runs come and go."""
        crons = {app["name"] for app in self.pi1.items("apps") if app["kind"] == "CronWorkload"}
        return {"term": self.flock.pair()["term"],
                "database address": [self.flock.pair()["address"] in pi.addresses()
                                     for pi in self.flock.pis],
                "processes": {name: (i["node"], i["pid"], Path(f"/proc/{i['pid']}").exists())
                              for name, i in self.pi1.instances().items()
                              if name.rpartition(".")[0] not in crons}}

    def change(self, pi, programs):
        """Has @pi run @programs while it serves requests. Returns the customers that were added."""
        self.flock.hand_to(self.flock.other(pi))  # only one that was handed over stays
        self.flock.hand_to(pi)
        eventually(lambda: self.front in pi.addresses(), pi.addresses)
        visitors = [Visitor(self, self.add_customer),
                    Visitor(self, lambda: self.request("api.local", "/ready"))]
        for visitor in visitors:
            visitor.goes_on()
        result = flock.run(self.new / "agentctl", "--socket", pi.run / "agent.sock", "--timeout",
                           "60", "upgrade", programs / "agentd")
        said = result.stdout
        self.assertEqual(Path(f"/proc/{pi.process.pid}/exe").resolve(), programs / "agentd")
        self.assertIn("no workload was touched", said)
        self.assertNotIn("is redirected", result.stderr)  # both releases redirect /hook
        self.assertNotIn("the virtual IP", said)
        for visitor in visitors:
            visitor.goes_on()
            visitor.stop()
            self.assertEqual(visitor.failures, [], said)
        self.flock.must(pi, "--timeout", "120", "wait", "healthy")
        self.flock.paired()
        return visitors[0].results

    def test_there_and_back(self):
        primary, standby = self.flock.paired()
        added = []
        for programs in (self.new, self.old):
            before = self.facts()
            self.assertGreater(len(before["processes"]), 10)
            for pi in (primary, standby):
                added += self.change(pi, programs)
                self.assertEqual(self.facts(), before, f"{pi.name} runs {programs}")
        self.assertEqual(sorted(map(int, self.flock.sql("SELECT id FROM customers"))), added)


if __name__ == "__main__":
    built = subprocess.run([ROOT / "tests/released/build.sh"], stdout=subprocess.PIPE,
                           text=True, check=False)
    if built.returncode != 0:
        sys.exit(built.returncode)
    RELEASE = Path(built.stdout.strip())
    flock.main()
