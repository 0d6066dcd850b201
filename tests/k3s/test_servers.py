"""Two servers of k3s: people are warned of them, the second joins all the same, and one applies at
a time. A third Pi, without k3s, makes a majority of the flock."""

import glob
import json
import signal
from collections.abc import Callable
from pathlib import Path

from pi import START_S, K3sFlock, K3sPi

from flock import CLUSTER, PORT, FlockTest, eventually, main, run

K3S = """\
apiVersion: covey.dev/v1
kind: K3s
metadata: {name: home}
spec: {servers: [pi1, pi2], agents: {runs: k3s}}
"""
IDLE = """\
apiVersion: apps/v1
kind: Deployment
metadata: {name: idle, namespace: default}
spec:
  replicas: 0
  selector: {matchLabels: {app: idle}}
  template: {metadata: {labels: {app: idle}}, spec: {containers: [{name: idle, image: idle}]}}
"""
UNIT = "/etc/systemd/system/k3s.service"
# k3s, its etcd and all else go on.
AGENTD_ALONE = f"""\
add table inet cut
add chain inet cut in {{ type filter hook input priority 0; }}
add chain inet cut out {{ type filter hook output priority 0; }}
add rule inet cut in meta l4proto {{ tcp, udp }} th dport {PORT} drop
add rule inet cut out meta l4proto {{ tcp, udp }} th dport {PORT} drop
"""


def note(text: str) -> dict[str, str]:
    return {"apps/note/note.yaml": json.dumps({
        "apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": "note", "namespace": "default"}, "data": {"text": text}})}


def applies(pi: K3sPi) -> bool:
    """Whether its agent-kube lives."""
    for file in map(Path, glob.glob("/proc/[0-9]*/cmdline")):
        try:
            if f"/agent-kube\0{pi.repository}\0".encode() in file.read_bytes():
                return True
        except OSError:
            pass  # it has just ended
    return False


class Three(K3sFlock):
    names = ("pi1", "pi2", "pi3")


class Servers(FlockTest):
    make = Three

    @classmethod
    def prepare(cls) -> None:
        for pi in (cls.pi1, cls.pi2):
            pi.install()
        cls.flock.write({"cluster.yaml": CLUSTER, "apps/home/k3s.yaml": K3S,
                         "apps/note/idle.yaml": IDLE, **note("first")})
        cls.said = cls.flock.push_head().stderr

        def servers() -> list[str]:
            text = cls.pi2.k3s("kubectl", "get", "nodes", "-o", "json", check=False).stdout
            return sorted(node["metadata"]["name"]
                          for node in json.loads(text or '{"items": []}')["items"]
                          if "node-role.kubernetes.io/control-plane" in node["metadata"]["labels"])

        eventually(lambda: servers() == ["pi1", "pi2"],
                   lambda: (cls.pi1.headline(), cls.pi2.headline(), cls.pi2.events()[-5:]), START_S)

    def until(self, condition: Callable[[], object]) -> None:
        """Meanwhile never two apply."""
        def holds() -> object:
            self.assertFalse(applies(self.pi1) and applies(self.pi2) and applies(self.pi1))
            return condition()

        eventually(holds, lambda: (self.pi2.headline(), self.pi2.events()[-10:]), START_S)

    def shows(self, text: str) -> bool:
        """As the first server has it."""
        return text == self.pi1.k3s("kubectl", "get", "configmap", "note", "-o",
                                    "jsonpath={.data.text}", check=False).stdout

    def test_1_people_are_warned_and_the_first_applies(self) -> None:
        self.assertIn("with two servers, k3s stops when either is down", self.said)
        self.until(lambda: self.shows("first") and applies(self.pi1))
        self.until(lambda: self.pi1.status()["health"] == "ok")

    def test_2_both_reach_the_api_and_not_each_other(self) -> None:
        """With different commits."""
        self.until(lambda: applies(self.pi1))
        self.flock.inside("pi1", "nft", "-f", "-", input=AGENTD_ALONE)
        commit = self.flock.push(note("second"), to=self.pi2)
        self.until(lambda: applies(self.pi2))
        self.until(lambda: self.shows("second"))
        self.until(lambda: "needs a lease from a majority" in self.pi1.ctl("status").stdout)
        self.assertTrue(self.pi1.has_event("no longer applies commits to k3s"))
        self.assertNotEqual(self.pi1.commit()["commit"], commit)
        self.flock.inside("pi1", "nft", "delete", "table", "inet", "cut")
        self.until(lambda: applies(self.pi1))
        self.flock.settle(commit)
        self.assertTrue(self.shows("second"))

    def test_3_the_applier_ends_though_its_agentd_hangs(self) -> None:
        self.until(lambda: applies(self.pi1))
        self.until(lambda: self.pi2.app("idle"))
        self.pi1.process.send_signal(signal.SIGSTOP)
        try:
            self.flock.push(note("third"), to=self.pi2)
            self.until(lambda: applies(self.pi2))
            self.until(lambda: self.shows("third"))
            self.until(lambda: "is not responding" not in self.pi2.text("apps")
                       and [app["name"] for app in self.pi2.items("apps")] == ["idle"])
        finally:
            self.pi1.process.send_signal(signal.SIGCONT)
        self.until(lambda: applies(self.pi1))
        self.until(lambda: self.pi1.status()["health"] == "ok")

    def test_4_a_server_without_k3s_gives_way_until_the_other_agentd_ends(self) -> None:
        self.until(lambda: applies(self.pi1))
        run(*self.pi1.inside("mv", UNIT, f"{UNIT}.off"))
        self.until(lambda: applies(self.pi2))
        self.pi2.kill()
        self.until(lambda: applies(self.pi1))


if __name__ == "__main__":
    main()
