"""Services of type LoadBalancer on two Pis: an address answers, whichever Pi loses its power or
its agentd."""

import base64
import contextlib
import json
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from connections import LIMIT_S, MANY, Connections
from pi import START_S, VERSION, K3sFlock, K3sPi

from flock import ADDRESS, WAIT_S, FlockTest, eventually, main, run

OWN_PORT = 30080  # of each Pi: leads to its own pod,
ANY_PORT = 30081  # or to any, by kube-proxy
K3S = f"""\
apiVersion: covey.dev/v1
kind: K3s
metadata: {{name: home}}
spec: {{servers: [pi1], version: {VERSION}}}
"""
POOL = """\
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: {name: home, namespace: metallb-system}
spec: {addresses: [10.77.0.240-10.77.0.241]}
"""
NO_BROADCAST = """\
add table bridge cut
add chain bridge cut forward { type filter hook forward priority 0; }
add rule bridge cut forward ether daddr ff:ff:ff:ff:ff:ff drop
"""
SERVE = """\
mkdir -p /www/cgi-bin && cd /www
echo $NODE >index.html
printf '#!/bin/sh\\necho; echo $REMOTE_ADDR' >cgi-bin/who
chmod +x cgi-bin/who
exec httpd -f -p 8080
"""
WEB = {
    "apiVersion": "apps/v1", "kind": "DaemonSet",
    "metadata": {"name": "web", "namespace": "default"},
    "spec": {"selector": {"matchLabels": {"app": "web"}}, "template": {
        "metadata": {"labels": {"app": "web"}}, "spec": {
            "terminationGracePeriodSeconds": 0,
            "containers": [{
                "name": "web", "image": "registry.test/busybox:1",
                "env": [{"name": "NODE",
                         "valueFrom": {"fieldRef": {"fieldPath": "spec.nodeName"}}}],
                "command": ["sh", "-c", SERVE]}]}}}}


def service(name: str, port: dict[str, int], **spec: Any) -> str:
    return json.dumps({
        "apiVersion": "v1", "kind": "Service", "metadata": {"name": name, "namespace": "default"},
        "spec": {"type": "LoadBalancer", "selector": {"app": "web"},
                 "ports": [{"port": 80, "targetPort": 8080, **port}], **spec}})


class Addresses(FlockTest):
    make = K3sFlock

    @classmethod
    def prepare(cls) -> None:
        for pi in cls.flock.pis:
            pi.offer()
        cls.flock.push({
            "apps/metallb/pool.yaml": POOL, "apps/home/k3s.yaml": K3S,
            "apps/web/web.yaml": json.dumps(WEB),
            "apps/web/any.yaml": service("any", {"nodePort": ANY_PORT}),
            "apps/web/local.yaml": service("local", {"nodePort": OWN_PORT},
                                           externalTrafficPolicy="Local")})
        eventually(lambda: all(cls.address(name) for name in ("any", "local")), cls.told, START_S)
        eventually(cls.serves_everywhere, cls.told, START_S)
        for name in ("any", "local"):
            cls.flock.hand_to(cls.pi2, cls.address(name))

    @classmethod
    def serves_everywhere(cls) -> bool:
        """Each Pi's own pod: what k3s says may be of the time before a power cut."""
        return all(cls.flock.inside("client", "curl", "-sm1", f"http://{pi.address}:{OWN_PORT}/",
                                    check=False).stdout.strip() == pi.name for pi in cls.flock.pis)

    @classmethod
    def kubectl(cls, *words: str) -> str:
        return cls.pi1.k3s("kubectl", *words, check=False).stdout

    @classmethod
    def address(cls, name: str) -> str:
        return cls.kubectl("get", "service", name, "-o",
                           "jsonpath={.status.loadBalancer.ingress[0].ip}")

    @classmethod
    def told(cls) -> str:
        return "\n".join([cls.pi1.headline(), *cls.pi1.events()[-20:],
                          cls.kubectl("get", "pods,services,endpointslices,nodes", "-A")])

    def switch_on(self, pi: K3sPi) -> None:
        pi.regain_power()
        eventually(lambda: self.kubectl("get", "nodes").count(" Ready ") == 2, self.told, START_S)
        eventually(self.serves_everywhere, self.told, START_S)

    @contextlib.contextmanager
    def clients_of(self, pi: K3sPi, **options: Any) -> Iterator[dict[str, Connections]]:
        """It holds both addresses, and each has a client that is answered."""
        addresses = {name: self.address(name) for name in ("any", "local")}
        for address in addresses.values():
            eventually(lambda address=address: address in pi.addresses()
                       or pi.ctl("vip", "move", address, pi.name).status == 0, self.told)
        with contextlib.ExitStack() as open_ones:
            clients = {name: open_ones.enter_context(Connections(self.flock, address, **options))
                       for name, address in addresses.items()}
            for client in clients.values():
                eventually(client.good, lambda client=client: client.seen[-20:])
            yield clients

    def lose(self, pi: K3sPi, broadcast: bool) -> None:
        with self.clients_of(pi) as clients, contextlib.ExitStack() as open_ones:
            if not broadcast:
                self.flock.inside("ap", "nft", "-f", "-", input=NO_BROADCAST)
                open_ones.callback(self.flock.heal)
            when = pi.lose_power()
            for client in clients.values():
                eventually(lambda client=client: client.good(when),
                           lambda client=client: client.seen[-MANY:])
                self.assertEqual(client.seen[-1][1], self.flock.other(pi).name)
        for name, client in clients.items():
            print(f"{name}, {pi.name} without power: {client.figures(when)}", flush=True)
        self.switch_on(pi)

    def test_1_each_has_an_address_of_its_own(self) -> None:
        self.assertEqual({self.address("any"), self.address("local")},
                         {"10.77.0.240", "10.77.0.241"}, "of MetalLB's pool: there is no other")
        for name in ("any", "local"):
            with Connections(self.flock, self.address(name)) as client:
                eventually(client.good, lambda client=client: client.seen[-20:])
        self.assertIn(ADDRESS["client"], self.flock.inside(
            "client", "curl", "-s", f"http://{self.address('local')}/cgi-bin/who").stdout)

    def test_1a_services_share_an_address_and_an_ingress_gets_a_name(self) -> None:
        shared = "10.77.0.242"
        ingress = {"apiVersion": "networking.k8s.io/v1", "kind": "Ingress",
                   "metadata": {"name": "shop", "namespace": "default"},
                   "spec": {"rules": [{"host": "shop.local"}]}}
        files = {"apps/web/ingress.yaml": json.dumps(ingress)}
        for port in (81, 82):
            member = json.loads(service(f"port-{port}", {"port": port}, loadBalancerIP=shared))
            member["metadata"]["annotations"] = {"metallb.universe.tf/allow-shared-ip": "web"}
            files[f"apps/web/port-{port}.yaml"] = json.dumps(member)
        self.flock.push(files)
        for port in (81, 82):
            eventually(lambda port=port: self.address(f"port-{port}") == shared, self.told, START_S)
            with Connections(self.flock, shared, port) as client:
                eventually(client.good, lambda client=client: client.seen[-20:])
        self.kubectl("patch", "ingress", "shop", "--subresource=status", "--type=merge", "-p",
                     json.dumps({"status": {"loadBalancer": {"ingress": [{"ip": shared}]}}}))
        for pi in self.flock.pis:
            eventually(lambda pi=pi: [shared, "shop.local"]
                       == pi.ctl("names", "--hosts").stdout.split()[-2:], self.told)
        self.flock.push(dict.fromkeys(files))
        eventually(lambda: "shop.local" not in self.pi2.text("names", "--hosts")
                   and shared not in self.pi2.text("vip"), self.told, START_S)

    def test_1a_the_sealed_age_key_decrypts_a_secret(self) -> None:
        sops = Path(__file__).parent / "sops"
        key = self.flock.must(self.pi2, "secret", "seal", "sops-age", "--from-file",
                              sops / "test.agekey").stdout
        self.flock.push({"apps/sops/key.yaml": key,
                         "apps/web/login.yaml": (sops / "encrypted/secrets.yaml").read_text()})
        eventually(lambda: base64.b64decode(self.kubectl(
            "get", "secret", "login", "-o", "jsonpath={.data.password}")) == b"correct-horse",
                   self.told, START_S)
        for pi in self.flock.pis:
            found = run("grep", "-rlE", "-D", "skip",
                        "correct-horse|Y29ycmVjdC1ob3Jz|AGE-SECRET-KEY",
                        pi.state, pi.run, pi.log, check=False)
            self.assertEqual(found.stdout, "")

    def await_answers(self, clients: dict[str, Connections]) -> None:
        since = time.monotonic()
        for client in clients.values():
            eventually(lambda client=client: client.good(since),
                       lambda client=client: client.seen[-MANY:])

    def kill_agentd(self, holder: K3sPi, pi: K3sPi, late: bool, limit_s: float = LIMIT_S) -> int:
        """How many connections fail. It is back at once, or when it has been called dead."""
        with self.clients_of(holder, limit_s=limit_s) as clients:
            when = time.monotonic()
            pi.kill()
            if late:
                eventually(lambda: self.flock.other(pi).member(pi.name)["state"] == "dead", "alive")
            if late and holder is not pi:  # the holder must not forget the pods meanwhile
                self.await_answers(clients)
            pi.start()
            self.flock.settle()
            self.await_answers(clients)
        for name, client in clients.items():
            print(f"{name} on {holder.name}, agentd of {pi.name} killed, back "
                  f"{'late' if late else 'at once'}: {client.figures(when)}", flush=True)
        return sum(begun > when and said == "-" for c in clients.values() for begun, said in c.seen)

    def test_1b_agentd_is_killed(self) -> None:
        """That of k3s' only server knows the pods, the other Pi's only hears of them."""
        # A connection that is only slow does not count as failed.
        self.assertEqual(self.kill_agentd(self.pi2, self.pi1, late=True, limit_s=WAIT_S), 0)
        self.kill_agentd(self.pi2, self.pi2, late=False)
        self.kill_agentd(self.pi1, self.pi1, late=False)
        self.kill_agentd(self.pi1, self.pi1, late=True)

    def ready_pods(self) -> int:
        """That other pods are led to."""
        text = self.kubectl("get", "endpointslices", "-l", "kubernetes.io/service-name=any", "-o",
                            "jsonpath={.items[*].endpoints[*].conditions.ready}")
        return text.count("true")

    def test_2_one_pi_after_the_other_loses_its_power(self) -> None:
        """One of the two is k3s' only server."""
        self.lose(self.pi2, broadcast=True)
        self.lose(self.pi1, broadcast=False)

    def test_3_a_pi_out_of_reach_gets_no_requests_until_it_is_back(self) -> None:
        """The last one: after such a silence the flock waits longer for a Pi."""
        with Connections(self.flock, self.pi1.address, ANY_PORT) as client:
            eventually(lambda: client.good() and client.pages() == {"pi1", "pi2"},
                       lambda: client.seen[-20:])
            self.flock.cut()
            when = time.monotonic()
            eventually(lambda: client.good(when), lambda: client.seen[-MANY:])
        print(f"by kube-proxy, pi2 out of reach: {client.figures(when)}", flush=True)
        self.assertEqual(self.ready_pods(), 1)
        eventually(lambda: "NotReady" in self.kubectl("get", "node", "pi2"), self.told)
        self.flock.heal()
        eventually(lambda: self.ready_pods() == 2, self.told, START_S)
        eventually(lambda: "NotReady" not in self.kubectl("get", "node", "pi2"), self.told, START_S)


if __name__ == "__main__":
    main()
