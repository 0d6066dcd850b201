"""k3s was there before Covey, on one of two Pis."""

import json
import re

from kubernetes import programs
from pi import START_S, K3sFlock

import flock
from flock import CLUSTER, VIP, FlockTest, eventually, main, run

K3S = """\
apiVersion: covey.dev/v1
kind: K3s
metadata: {name: home}
spec: {servers: [pi1]}
"""


class Before(FlockTest):
    make = K3sFlock

    def set_options(self, options: str) -> None:
        unit = self.pi1.root / "etc/systemd/system/k3s.service"
        new = unit.with_suffix(".new")
        new.write_text(re.sub("k3s server.*", f"k3s server {options}", unit.read_text()))
        new.rename(unit)

    def doctor(self) -> dict[str, str]:
        said = run(*self.pi1.inside(flock.programs / "agentctl", "--socket",
                                    self.pi1.run / "agent.sock", "-o", "json", "doctor"),
                   check=False)
        return next(i for i in json.loads(said.stdout)["items"] if i["name"] == "k3s-options")

    def test_1_it_is_taken_over_as_it_is(self) -> None:
        self.pi1.install()
        etc = self.pi1.root / "etc/rancher/k3s"
        etc.mkdir()
        (etc / "config.yaml").write_text("node-name: old\n")
        self.set_options("--flannel-iface wlan0")
        self.pi1.systemctl("start", "k3s.service")
        eventually(lambda: "=active" in self.pi1.systemctl("show", "k3s.service"), "k3s", START_S)
        before = self.pi1.systemctl("show", "k3s.service")
        self.flock.push({"cluster.yaml": CLUSTER, "apps/edge/front.yaml": VIP,
                         "apps/cluster/k3s.yaml": K3S})
        eventually(lambda: self.pi1.has_event("keeps its own configuration"), self.pi1.events)
        self.assertEqual(self.pi1.systemctl("show", "k3s.service"), before)
        self.assertFalse((etc / "config.yaml.d").exists())
        # The certificate of before knows no virtual address.
        eventually(lambda: self.pi1.vip().get("owner"), self.pi1.headline)
        address = self.pi1.vip()["address"]
        config = self.flock.folder / "kubeconfig"
        # pi2 names the virtual IP only while it knows of an owner.
        config.write_text(eventually(
            lambda: address in (text := self.pi2.ctl("kubeconfig").stdout) and text,
            lambda: self.pi2.ctl("kubeconfig")))
        kubectl = (programs() / "kubectl", "--kubeconfig", config)
        eventually(lambda: "old" in self.flock.inside("client", *kubectl, "get", "nodes",
                                                      check=False).stdout, "no node", START_S)
        # And the other Pi says what it lacks.
        eventually(lambda: "agentctl software install k3s" in self.pi1.ctl("status").stdout,
                   self.pi1.headline)
        eventually(lambda: self.pi1.status()["k3s"][0]["good"], self.pi1.headline, START_S)

    def test_2_options_that_conflict_are_named(self) -> None:
        eventually(lambda: self.pi1.has_event("flannel-iface and no node-ip"), self.pi1.events)
        self.assertEqual(self.doctor()["result"], "bad")
        self.set_options(f"--flannel-iface wlan0 --node-ip {self.pi1.address}")
        self.assertIn("remove --node-ip", self.doctor()["fix"])
        config = self.pi1.root / "etc/rancher/k3s/config.yaml.d/covey.yaml"
        config.parent.mkdir()
        config.touch()
        eventually(lambda: self.pi1.has_event("remove --node-ip") or config.read_text(),
                   self.pi1.events)
        self.assertEqual(config.read_text(), "")
        self.set_options("--flannel-iface wlan0")
        eventually(lambda: "node-ip" in config.read_text(), self.pi1.events)
        self.assertEqual(self.doctor()["result"], "ok")
        self.assertEqual(re.findall("node-name: (.*)", config.read_text()), ['"old"'])

    def test_3_flux_is_chosen_and_services_get_addresses(self) -> None:
        """A Service also needs to know which Pi the Node "old" is."""
        def kubectl(*words: str) -> str:
            return str(self.pi1.k3s("kubectl", *words, check=False).stdout)

        self.flock.push({"cluster.yaml": CLUSTER + "  sync: {applier: flux}\n"})
        eventually(lambda: self.pi1.has_event("k3s has no Kustomization of Flux"), self.pi1.events,
                   START_S)
        self.assertIn("first remove sync.applier", self.pi1.ctl("k3s", "adopt", "--yes").stderr)
        eventually(lambda: kubectl("create", "service", "loadbalancer", "web", "--tcp=80"),
                   "no Service", START_S)
        eventually(lambda: "ingress" in kubectl("get", "service", "web", "-o", "json"),
                   self.pi1.events, START_S)
        self.assertEqual(kubectl("get", "nodes", "-o", "name"), "node/old\n")


if __name__ == "__main__":
    main()
