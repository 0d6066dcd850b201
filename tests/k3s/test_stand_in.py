"""The stand-in for k3s: a server and an agent on two Pis, pods on both, and a chart."""

import base64
import io
import json
import subprocess
import tarfile
from pathlib import Path
from typing import Any

from pi import START_S, K3sFlock, K3sPi

from flock import FlockTest, eventually, main

WEB = {"apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": {"name": "web"},
       "spec": {"selector": {"matchLabels": {"app": "web"}},
                "template": {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [
                    {"name": "web", "image": "registry.test/busybox:1",
                     "command": ["httpd", "-f", "-p", "8080", "-h", "/bin"]}]}}}}
CHART = {"hello/Chart.yaml": "apiVersion: v2\nname: hello\nversion: 0.1.0\n",
         "hello/templates/a.yaml": "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: hello}\n"
                                   "data: {say: {{ .Values.say }}}\n"}


def packed(files: dict[str, str]) -> str:
    """A chart as HelmChart takes it."""
    made = io.BytesIO()
    with tarfile.open(fileobj=made, mode="w:gz") as archive:
        for name, text in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(text)
            archive.addfile(entry, io.BytesIO(text.encode()))
    return base64.b64encode(made.getvalue()).decode()


class StandIn(FlockTest):
    make = K3sFlock
    found = False

    @classmethod
    def prepare(cls) -> None:
        for pi in cls.flock.pis:
            pi.switch_on()
            pi.install()
        cls.configure(cls.pi1, "server", "node-ip: 10.77.0.11\nnode-name: pi1\n")
        token = Path(cls.pi1.root, "var/lib/rancher/k3s/server/token")
        eventually(lambda: token.exists() and token.read_text(), "no token", START_S)
        cls.configure(cls.pi2, "agent", "node-ip: 10.77.0.12\nnode-name: pi2\n"
                      f"server: https://10.77.0.11:6443\ntoken: {token.read_text()}")
        eventually(lambda: cls.kubectl("get", "nodes").stdout.count(" Ready ") == 2,
                   lambda: cls.kubectl("get", "nodes"), START_S)

    @staticmethod
    def configure(pi: K3sPi, command: str, config: str) -> None:
        etc = pi.root / "etc/rancher/k3s"
        etc.mkdir(parents=True)
        (etc / "config.yaml").write_text(config)
        pi.systemctl("start", "k3s.service" if command == "server" else "k3s-agent.service")

    @classmethod
    def kubectl(cls, *words: str, **options: Any) -> subprocess.CompletedProcess[str]:
        return cls.pi1.k3s("kubectl", *words, check=False, **options)

    def apply(self, document: dict[str, Any]) -> None:
        self.pi1.k3s("kubectl", "apply", "-f", "-", input=json.dumps(document))

    def test_a_chart_is_installed(self) -> None:
        def says() -> str:
            return self.kubectl("get", "configmap", "hello", "-o", "jsonpath={.data.say}").stdout

        eventually(lambda: self.kubectl("get", "helmcharts").returncode == 0, "no HelmChart kind",
                   START_S)
        self.apply({"apiVersion": "helm.cattle.io/v1", "kind": "HelmChart",
                    "metadata": {"name": "hello", "namespace": "kube-system"},
                    "spec": {"chartContent": packed(CHART), "targetNamespace": "default",
                             "valuesContent": "say: hello"}})
        eventually(lambda: says() == "hello", says, START_S)
        self.pi1.k3s("kubectl", "wait", "-n", "kube-system", "--for=condition=complete",
                     "job/helm-install-hello")
        self.pi1.k3s("kubectl", "delete", "-n", "kube-system", "helmchart", "hello")
        self.assertEqual(says(), "")

    def test_pods_run_on_both_and_outlive_k3s(self) -> None:
        self.apply(WEB)
        eventually(lambda: len(self.pods()) == 2, lambda: self.kubectl("describe", "pods").stdout,
                   START_S)
        before = self.pods()
        self.pi1.systemctl("stop", "k3s.service")
        for address in before.values():
            self.flock.inside("pi1", "busybox", "wget", "-qO", "/dev/null",
                              f"http://{address}:8080/ls")
        self.pi1.systemctl("start", "k3s.service")
        eventually(lambda: self.pods() == before, lambda: self.kubectl("get", "pods"), START_S)

    def pods(self) -> dict[str, str]:
        """Names and addresses of those that are ready."""
        text = self.kubectl("get", "pods", "-o", "json").stdout
        return {p["metadata"]["name"]: p["status"]["podIP"]
                for p in json.loads(text or '{"items": []}')["items"]
                if any(c["type"] == "Ready" and c["status"] == "True"
                       for c in p["status"].get("conditions", []))}


if __name__ == "__main__":
    main()
