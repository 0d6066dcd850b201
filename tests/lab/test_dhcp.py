"""A real DHCP server gives the Pis new addresses, and is then replaced by other routers. The tests
follow docs/guides/new-network.md, and build on each other."""

import json
import re

import flock
import pair_lab
from dhcp_lab import Router
from flock import CLUSTER, Pi, eventually, workload

FRONT = "10.77.0.212"
SERVER = """
import os, socket, sys
if sys.argv[1:] == ["inherit"]:
    server = socket.socket(fileno=3)
else:
    server = socket.create_server((os.environ["HOST"], int(os.environ["PORT"])))
while True:
    with server.accept()[0] as client:
        try:
            if client.recv(4096):
                client.sendall(b"HTTP/1.0 200 OK\\r\\n\\r\\n" + os.environ.get("TO", "-").encode())
        except OSError:
            pass
"""
PROBE = {"httpGet": {"path": "/", "port": "http"}, "periodSeconds": 1, "timeoutSeconds": 5}
ON_PI2 = {"nodeSelector": {"disk": "sd"}}
APPS = {
    "plain": ON_PI2,
    "locked": ON_PI2 | {"listen": "cluster", "readinessProbe": PROBE},
    "first": ON_PI2 | {"data": "scratch", "updateStrategy": {"order": "StartFirst"}},
    "shared": ON_PI2 | {"updateStrategy": {"handOver": True}},
    "anywhere": ON_PI2 | {"listen": "all"},
    "user": {"nodeSelector": {"disk": "ssd"}, "listen": "all",
             "env": [{"name": "TO", "value": "${service:plain/http}"}]},
}


def document(kind: str, name: str, **spec: object) -> str:
    return json.dumps({"apiVersion": "covey.dev/v1", "kind": kind, "metadata": {"name": name},
                       "spec": spec})


class Dhcp(pair_lab.PairTest):
    make = pair_lab.FailoverFlock
    front = FRONT

    @classmethod
    def prepare(cls) -> None:
        super().prepare()
        cls.router = Router(cls.flock)
        cls.addClassCleanup(cls.router.close)
        files = {"cluster.yaml": CLUSTER + "  defaults: {serviceAddress: Replica}\n",
                 **pair_lab.ledger(),
                 "apps/x/front.yaml": document("VirtualIP", "front", address=FRONT),
                 "apps/x/idle.yaml": workload("idle", ["sleep", "1d"], **ON_PI2)}
        for port, (name, spec) in enumerate(APPS.items(), 5000):
            command = [*pair_lab.PYTHON, "-c", SERVER, *(["inherit"] * (name == "shared"))]
            files[f"apps/x/{name}.yaml"] = workload(
                name, command, ports=[{"name": "http", "port": port}], **spec)
            files[f"apps/x/{name}-route.yaml"] = document(
                "Route", name, hosts=[f"{name}.example"], service={"name": name})
        cls.flock.apply(files)

    def answers(self) -> dict[str, str]:
        return {name: self.flock.inside(
            "client", "curl", "-sf", "--noproxy", "*", "-m", "2", "-H", f"Host: {name}.example",
            f"http://{self.front}/", check=False).stdout for name in APPS}

    def all_is_well(self, ledger: str = pair_lab.ADDRESS) -> None:
        expected = dict.fromkeys(APPS, "-") | {"user": f"{self.pi2.address}:5000"}
        eventually(lambda: self.answers() == expected, self.answers)
        for pi in self.flock.pis:
            eventually(lambda pi=pi: re.search("says: (All good|Running)", pi.headline())
                       and pi.commit()["health"] == "good"
                       and pi.vip()["gatewayRegister"] == "kept", pi.headline, 60)
        self.write(ledger)

    def pids(self) -> dict[str, int]:
        return {name: instance["pid"] for name, instance in self.pi1.instances().items()
                if not name.startswith("ledger")}

    def restarted_by(self, *pis: Pi) -> set[str]:
        before = self.pids()
        self.router.readdress(*pis)
        self.all_is_well()
        return {name.removesuffix(".0") for name, pid in self.pids().items() if pid != before[name]}

    def test_1_only_what_was_given_the_address_restarts(self) -> None:
        self.all_is_well()
        self.assertEqual(self.restarted_by(self.pi2), set(APPS) - {"anywhere"})
        self.assertEqual(self.restarted_by(self.pi1), set())

    def test_2_all_change_while_one_agent_is_down(self) -> None:
        self.pi2.kill()
        self.router.readdress(self.pi1, self.pi2)
        self.pi2.start()
        self.all_is_well()

    def test_3_a_new_router_is_tested_before_it_breaks_a_tie(self) -> None:
        self.flock.cut()
        self.router.replace("02:c0:7e:00:02:01")
        for pi in self.flock.pis:
            eventually(lambda pi=pi: "its router is new" in pi.ctl("doctor").stdout, pi.headline)
            self.assertEqual(pi.vip()["gatewayRegister"], "untested")
        self.flock.heal()
        self.all_is_well()

    def test_4_a_new_subnet_is_named_and_fixed_in_one_step(self) -> None:
        self.router.replace("02:c0:7e:00:02:02", "10.78.5")
        fix = "agentctl pool 10.78.5.210-10.78.5.230"
        for pi in self.flock.pis:
            eventually(lambda pi=pi: pi.headline().partition("; ")[0].endswith(
                f"is outside the Pis' network 10.78.5.0/24. Run: {fix}"), pi.headline)
        doctor = {item["name"]: item for item in self.pi1.json("doctor")["items"]}
        self.assertEqual(doctor["pool"]["fix"], fix)
        for wrong, why in (("10.77.0.50-10.77.0.70", "this Pi's network"),
                           ("10.78.5.210-10.78.5.255", "this Pi's network"),
                           ("10.78.5.1-10.78.5.30", "contains the router, 10.78.5.1"),
                           ("10.78.5.210-10.78.5.211", "outside the pool"), ("soon", "a range")):
            self.assertIn(why, self.pi1.ctl("pool", wrong).stderr)
        self.assertIn("10.77.0.215 is now 10.78.5.215",
                      self.flock.must(self.pi2, *fix.split()[1:]).stdout)
        self.front = "10.78.5.212"
        self.all_is_well("10.78.5.215")


class LateRoute(flock.FlockTest):
    def change_route(self, verb: str) -> None:
        for pi in self.flock.pis:
            self.flock.inside(pi.name, "ip", "route", verb, "default", "via", "10.77.0.1")

    def await_result(self, result: str) -> None:
        for pi in self.flock.pis:
            eventually(lambda pi=pi: pi.vip().get("gatewayRegister") == result, pi.vip, 60)

    def test_the_router_is_tested_once_the_pis_have_a_route_to_it(self) -> None:
        """Its first test is due while they have none, and so gives no result."""
        self.change_route("del")
        self.flock.apply({"cluster.yaml": CLUSTER, "apps/x/front.yaml": flock.VIP})
        self.await_result("none")
        self.change_route("add")
        self.await_result("kept")


if __name__ == "__main__":
    flock.main()
