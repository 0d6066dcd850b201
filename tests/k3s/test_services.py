"""What agent-kube makes of Services of type LoadBalancer and of dead nodes, at a real API server
with its controllers. The test is agentd; nodes and pods are only written down."""

import functools
import json
import os
import shutil
import socket
import subprocess
import sys
import tempfile
import threading
import unittest
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from socketserver import ThreadingUnixStreamServer
from typing import Any

from api import Api

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "lab"))
import flock
import steps
from flock import run

eventually = functools.partial(flock.eventually, seconds=120)  # the controllers start slowly
STRATEGIC = "application/strategic-merge-patch+json"
READY = {"type": "Ready", "status": "True"}


class Members(BaseHTTPRequestHandler):
    """What agentd answers about its flock."""

    started = "2026-01-01T00:00:00Z"

    def do_GET(self) -> None:  # noqa: N802
        items = [{"name": "pi2", "started": self.started}] if self.path == "/v1/members" else []
        text = json.dumps({"items": items}).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    def log_message(self, *_: Any) -> None:
        pass


class Kubelet:
    """A port that answers, or does not, as that of a machine without power."""

    def __init__(self) -> None:
        self.listener = socket.socket()
        self.listener.bind(("127.0.0.1", 0))
        self.listener.listen()  # agent-kube connects every two seconds
        self.port = self.listener.getsockname()[1]
        self.full: list[socket.socket] = []

    def cut(self) -> None:
        """The kernel drops who comes to a full queue."""
        self.listener.listen(0)
        for _ in range(3):
            client = socket.socket()
            client.setblocking(False)
            client.connect_ex(("127.0.0.1", self.port))
            self.full.append(client)

    def close(self) -> None:
        for opened in [self.listener, *self.full]:
            opened.close()


class Services(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.folder = Path(tempfile.mkdtemp(prefix="covey-services-"))
        cls.addClassCleanup(shutil.rmtree, cls.folder)
        cls.api = cls.enterClassContext(Api(cls.folder / "api", controllers=True))
        cls.kubelet = Kubelet()
        cls.addClassCleanup(cls.kubelet.close)
        cls.agent = ThreadingUnixStreamServer(str(cls.folder / "agent.sock"), Members)
        cls.addClassCleanup(cls.agent.server_close)
        cls.addClassCleanup(cls.agent.shutdown)
        threading.Thread(target=cls.agent.serve_forever, daemon=True).start()
        cls.lines: list[str] = []
        cls.start_agent_kube()
        for node in ("pi1", "pi2"):
            cls.add_node(node)
            cls.add_pod(node)

    @classmethod
    def start_agent_kube(cls) -> None:
        repository = cls.folder / "work"
        git = ("git", "-C", repository, "-c", "user.name=lab", "-c", "user.email=lab@covey.invalid")
        run("git", "init", "-q", "-b", "main", repository)
        (repository / "README").write_text("nothing for k3s\n")
        run(*git, "add", "README")
        run(*git, "commit", "-q", "-m", "first")
        commit = run(*git, "rev-parse", "HEAD").stdout.strip()
        cls.kube = subprocess.Popen(
            [str(word) for word in (
                Path(sys.argv[1]).resolve() / "agent-kube", repository / ".git",
                cls.folder / "objects", cls.api.kubeconfig, "k3s", cls.folder / "agent.sock")],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env={**os.environ})
        cls.addClassCleanup(cls.end_agent_kube)
        threading.Thread(target=lambda: cls.lines.extend(
            iter(lambda: cls.kube.stdout.readline().rstrip("\n"), "")), daemon=True).start()
        cls.say(f"commit {commit} lab")

    @classmethod
    def end_agent_kube(cls) -> None:
        cls.kube.stdin.close()
        cls.kube.wait(10)
        cls.kube.stdout.close()

    @classmethod
    def say(cls, line: str) -> None:
        cls.kube.stdin.write(line + "\n")
        cls.kube.stdin.flush()

    @classmethod
    def add_node(cls, name: str) -> None:
        cls.api.request("/api/v1/nodes", {"metadata": {"name": name}}, "POST")
        cls.set_status(f"/api/v1/nodes/{name}", {
            "addresses": [{"type": "InternalIP", "address": "127.0.0.1"}], "conditions": [READY],
            "daemonEndpoints": {"kubeletEndpoint": {"Port": cls.kubelet.port}}})

    @classmethod
    def add_pod(cls, node: str) -> None:
        cls.api.request("/api/v1/namespaces/default/pods", {
            "metadata": {"name": f"web-{node}", "labels": {"app": "web"}},
            "spec": {"nodeName": node, "tolerations": [{"operator": "Exists"}],
                     "containers": [{"name": "web", "image": "web"}]}}, "POST")
        address = f"10.42.0.{node[2:]}"
        cls.set_status(f"/api/v1/namespaces/default/pods/web-{node}", {
            "phase": "Running", "podIP": address, "podIPs": [{"ip": address}],
            "conditions": [READY]})

    @classmethod
    def set_status(cls, path: str, status: dict[str, Any]) -> None:
        cls.api.request(f"{path}/status", {"status": status}, "PATCH", STRATEGIC)

    def make(self, name: str, **spec: Any) -> None:
        self.api.request("/api/v1/namespaces/default/services", {
            "metadata": {"name": name}, "spec": {
                "type": "LoadBalancer", "selector": {"app": "web"},
                "ports": [{"port": 80, "targetPort": 8080}], **spec}}, "POST")
        self.addCleanup(lambda: self.api.kubectl("delete", "service", name, "--ignore-not-found"))

    def told(self, *parts: str) -> None:
        """agentd was told this, and nothing newer of the same thing."""
        line, head = "\t".join(parts), "\t".join(parts[:-1]) + "\t"
        eventually(lambda: [x for x in self.lines if x.startswith(head)][-1:] == [line],
                   lambda: f"no {line!r} at the end of {self.lines}")

    def ingress(self, name: str) -> Any:
        live = self.api.request(f"/api/v1/namespaces/default/services/{name}")
        return live["status"]["loadBalancer"].get("ingress")

    def ready(self, path: str) -> str:
        conditions = self.api.request(path)["status"]["conditions"]
        return next(c["status"] for c in conditions if c["type"] == "Ready")

    def test_1_a_service_has_its_address_as_long_as_agentd_says(self) -> None:
        self.make("shop", externalTrafficPolicy="Local", loadBalancerIP="10.9.9.9")
        self.told("service", "default", "shop", "10.9.9.9\tlocal\ttcp/80")
        self.told("pods", "default", "shop", "tcp/80", "10.42.0.1:8080@pi1,10.42.0.2:8080@pi2")
        self.told("services", "pi1,pi2")
        self.say("address default shop 10.9.9.9")
        eventually(lambda: self.ingress("shop") == [{"ip": "10.9.9.9", "ipMode": "VIP"}],
                   lambda: self.ingress("shop"))
        self.say("address default shop -")
        eventually(lambda: not self.ingress("shop"), lambda: self.ingress("shop"))
        self.api.request("/api/v1/namespaces/default/services/shop", {  # as servicelb has left it
            "metadata": {"finalizers": ["service.kubernetes.io/load-balancer-cleanup"]}},
            "PATCH", STRATEGIC)
        self.api.kubectl("delete", "service", "shop", "--timeout=30s")
        self.told("unservice", "default", "shop")

    def test_2_others_have_theirs_from_elsewhere(self) -> None:
        self.make("cloud", loadBalancerClass="example.org/cloud")
        self.make("inside", type="ClusterIP")
        self.make("ours", loadBalancerClass="covey.dev/flock")
        self.told("service", "default", "ours", "-\tcluster\ttcp/80")
        self.assertFalse([x for x in self.lines if "\tcloud" in x or "\tinside" in x])
        self.say("address default old 10.9.9.8")  # it went while nobody looked
        self.told("unservice", "default", "old")

    def test_3_a_dead_nodes_pods_leave_until_it_is_back(self) -> None:
        self.make("web")
        both, one = "10.42.0.1:8080@pi1,10.42.0.2:8080@pi2", "10.42.0.1:8080@pi1"
        self.told("pods", "default", "web", "tcp/80", both)
        self.say("node pi2 dead")  # its agentd alone: the machine answers
        self.kubelet.listener.accept()[0].close()
        self.assertEqual(self.ready("/api/v1/nodes/pi2"), "True")
        self.kubelet.cut()
        self.told("pods", "default", "web", "tcp/80", one)
        eventually(lambda: self.ready("/api/v1/nodes/pi2") == "Unknown", "pi2 is ready")
        self.assertEqual(self.ready("/api/v1/nodes/pi1"), "True")
        self.say("node pi2 alive")
        self.told("pods", "default", "web", "tcp/80", both)
        eventually(lambda: self.ready("/api/v1/nodes/pi2") == "True", "pi2 is not ready")
        # After another start of the machine only its kubelet knows what runs there.
        self.say("node pi2 dead")
        self.told("pods", "default", "web", "tcp/80", one)
        eventually(lambda: self.ready("/api/v1/nodes/pi2") == "Unknown", "pi2 is ready")
        Members.started = "2026-01-01T00:01:00Z"
        self.say("node pi2 alive")
        eventually(lambda: [x for x in self.lines if "pi2 is back" in x][1:], lambda: self.lines)
        self.assertEqual(self.ready("/api/v1/namespaces/default/pods/web-pi2"), "False")


if __name__ == "__main__":
    steps.main("-v", "-f", *sys.argv[2:])
