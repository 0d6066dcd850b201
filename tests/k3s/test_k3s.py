"""A K3s document: both Pis come up, kubectl works from outside, and what ends comes back."""

import json
import os
import signal
import subprocess
from pathlib import Path
from typing import Any

from kubernetes import programs
from pi import START_S, K3sFlock

import flock
from flock import CLUSTER, VIP, FlockTest, eventually, main

K3S = """\
apiVersion: covey.dev/v1
kind: K3s
metadata: {name: home}
spec:
  servers: [pi1]
  version: v1.34.3+k3s1
  disable: [traefik, helm-controller]
  ingressPort: 8088
  args: [--node-label=room=attic]
"""
POD = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "hello"},
       "spec": {"nodeName": "pi2", "containers": [
           {"name": "hello", "image": "registry.test/busybox:1", "command": ["sleep", "1000"]}]}}


class K3s(FlockTest):
    make = K3sFlock

    @classmethod
    def prepare(cls) -> None:
        for pi in cls.flock.pis:
            pi.offer("v1.34.3+k3s1")
            pi.offer("v1.34.4+k3s1")
        commit = cls.flock.push({"cluster.yaml": CLUSTER, "apps/edge/front.yaml": VIP,
                                 "apps/cluster/k3s.yaml": K3S})
        for pi in cls.flock.pis:
            cls.flock.must(pi, "--timeout", str(START_S), "wait", "healthy", f"commit={commit}")
        cls.kubeconfig = cls.flock.folder / "home/.kube/config"
        cls.kubeconfig.parent.parent.mkdir()
        home = {**os.environ, "HOME": str(cls.kubeconfig.parent.parent)}

        def is_merged() -> bool:
            """pi2 names the virtual IP only while it knows of an owner."""
            cls.kubeconfig.unlink(missing_ok=True)
            return (cls.pi2.ctl("kubeconfig", "--merge", env=home).status == 0
                    and cls.pi1.vip()["address"] in cls.kubeconfig.read_text())

        eventually(is_merged, lambda: cls.pi2.ctl("kubeconfig"))
        eventually(lambda: cls.nodes() == ["pi1", "pi2"], lambda: cls.kubectl("get", "nodes"),
                   START_S)

    @classmethod
    def kubectl(cls, *words: str, **options: Any) -> subprocess.CompletedProcess[str]:
        """From a machine beside the flock. It is retried, because the virtual IP may be moving."""
        tries = []

        def is_answered() -> bool:
            tries.append(cls.flock.inside("client", str(programs() / "kubectl"), "--kubeconfig",
                                          str(cls.kubeconfig), *words, check=False, **options))
            return tries[-1].returncode == 0 or "(NotFound)" in tries[-1].stderr

        eventually(is_answered, lambda: tries[-1], START_S)
        return tries[-1]

    @classmethod
    def nodes(cls) -> list[str]:
        """Those that are ready."""
        lines = cls.kubectl("get", "nodes", "--no-headers").stdout.splitlines()
        return [line.split()[0] for line in lines if line.split()[1] == "Ready"]

    def tables(self, pi: flock.Pi) -> list[str]:
        """kube-proxy's of nftables: one that is made anew has another handle."""
        rules = self.flock.inside(pi.name, "nft", "-a", "list", "ruleset").stdout
        return [line for line in rules.splitlines() if line.startswith("table ip kube-proxy")]

    def test_all_is_good_and_the_configuration_is_the_documents(self) -> None:
        for pi in self.flock.pis:
            eventually(lambda: pi.status()["health"] == "ok", pi.headline)
        text = Path(self.pi1.root, "etc/rancher/k3s/config.yaml.d/covey.yaml").read_text()
        address = self.pi1.vip()["address"]
        for line in ("node-ip: 10.77.0.11", "node-name: pi1", "flannel-iface: wlan0",
                     f"tls-san+: [{address}]", "disable+: [servicelb, traefik]"):
            self.assertIn(line, text.splitlines())
        joins = self.pi2.root / "etc/rancher/k3s/config.yaml.d/covey.yaml"
        self.assertIn('token: "K10', joins.read_text())
        self.assertEqual(joins.stat().st_mode & 0o077, 0, "the token is for root alone")
        self.assertIn(f"server: https://{address}:6443", self.kubeconfig.read_text())
        self.assertNotIn("helmcharts", self.kubectl("get", "crd").stdout)
        self.assertIn("pi1", self.kubectl("get", "nodes", "-l", "room=attic").stdout)

    def test_doctor_knows_what_each_role_needs(self) -> None:
        """Of a Pi whose disk is small."""
        small = 'mount -t tmpfs -o size=50m tmpfs /var/lib/rancher && exec "$@"'
        for pi, role in ((self.pi1, "server"), (self.pi2, "agent")):
            said = flock.run(*pi.inside("unshare", "-m", "sh", "-c", small, "sh",
                                        flock.programs / "agentctl", "--socket",
                                        pi.run / "agent.sock", "-o", "json", "doctor"), check=False)
            found = {item["name"]: item for item in json.loads(said.stdout)["items"]}
            self.assertLessEqual({"clock", "k3s-cgroups", "k3s-modules", "k3s-swap"}, set(found))
            self.assertIn(f"for a k3s {role}", found["k3s-memory"]["evidence"])
            self.assertEqual((found["k3s-ports"]["result"], found["k3s-disk"]["result"]),
                             ("ok", "bad"))

    def test_host_names_without_a_route_are_its_ingress(self) -> None:
        def is_reached() -> bool:
            return "cluster.yaml" in self.flock.inside(
                "client", "curl", "-s", "-H", "Host: of-k3s.local", f"http://{address}/",
                check=False).stdout

        address = self.pi1.vip()["address"]
        with subprocess.Popen(self.pi1.inside("python3", "-m", "http.server", "8088", "--directory",
                                              self.flock.desired),
                              stderr=subprocess.DEVNULL) as ingress:
            try:
                eventually(is_reached, "the ingress is not reached")
                # Asked again, because only the Pi that held the virtual IP has counted a request.
                eventually(lambda: is_reached() and any(
                    r["at"] == "*:80" and r.get("requests")
                    for r in self.flock.owner().items("routes")), "nothing is counted")
            finally:
                ingress.kill()

    def test_what_ends_comes_back_and_pods_go_on(self) -> None:
        self.kubectl("apply", "-f", "-", input=json.dumps(POD))
        eventually(lambda: "Running" in self.kubectl("get", "pod", "hello").stdout,
                   lambda: self.kubectl("describe", "pod", "hello"), START_S)
        tables = [self.tables(pi) for pi in self.flock.pis]
        self.assertTrue(all(tables))
        for pi in self.flock.pis:  # agentd's end is nothing to k3s
            pi.kill()
            pi.start()
        self.pi1.k3s("kubectl", "get", "nodes")  # at once, without the virtual IP
        self.assertEqual(self.nodes(), ["pi1", "pi2"])
        self.assertEqual([self.tables(pi) for pi in self.flock.pis], tables)
        unit = self.pi2.systemctl("show", "k3s-agent.service")
        pid = int(dict(line.split("=") for line in unit.splitlines())["MainPID"])
        os.kill(pid, signal.SIGKILL)
        self.pi2.systemctl("stop", "k3s-agent.service")  # nor does systemd start it again
        eventually(lambda: "k3s" in self.pi1.headline(), self.pi1.headline)
        eventually(lambda: self.pi1.status()["health"] == "ok", self.pi1.headline, START_S)
        pod = json.loads(self.kubectl("get", "pod", "hello", "-o", "json").stdout)
        self.assertEqual(pod["status"]["containerStatuses"][0]["restartCount"], 0)

    def test_another_address(self) -> None:
        """As a router may give one: k3s follows."""
        def address() -> str:
            return self.kubectl("get", "node", "pi2", "-o",
                                "jsonpath={.status.addresses[0].address}").stdout

        eventually(lambda: self.flock.owner() is self.pi2
                   or self.pi2.ctl("vip", "move", "front", "pi2").status == 0, self.pi2.headline)
        for words in (("address", "del", "10.77.0.12/24", "dev", "wlan0"),
                      ("address", "add", "10.77.0.22/24", "dev", "wlan0"),
                      ("route", "replace", "default", "via", "10.77.0.1")):
            self.flock.inside("pi2", "ip", *words)
        eventually(lambda: address() == "10.77.0.22", lambda: (address(), self.pi2.headline()),
                   START_S)
        eventually(lambda: self.nodes() == ["pi1", "pi2"], lambda: self.kubectl("get", "nodes"),
                   START_S)
        eventually(lambda: "via 10.77.0.22 " in self.flock.inside("pi1", "ip", "route").stdout,
                   lambda: self.flock.inside("pi1", "ip", "route").stdout, START_S)

    def test_upgrade(self) -> None:
        """One node after the other, the server first."""
        commit = self.flock.push({"apps/cluster/k3s.yaml": K3S.replace("34.3", "34.4")})
        versions = []

        def all_have_it() -> bool:
            versions.append([pi.k3s("--version").stdout.split()[2] for pi in self.flock.pis])
            return versions[-1] == ["v1.34.4+k3s1"] * 2

        eventually(all_have_it, self.pi2.headline, START_S)
        self.assertNotIn(["v1.34.3+k3s1", "v1.34.4+k3s1"], versions)
        for pi in self.flock.pis:
            self.flock.must(pi, "--timeout", str(START_S), "wait", "healthy", f"commit={commit}")
        eventually(lambda: self.nodes() == ["pi1", "pi2"], self.nodes, START_S)
        self.assertTrue(list(self.pi1.root.glob("var/lib/rancher/k3s/server/db/snapshots/before*")))


if __name__ == "__main__":
    main()
