"""agentctl k3s adopt: what Flux has looked after becomes Covey's, and no pod starts anew."""

import fcntl
import functools
import http.server
import io
import json
import os
import select
import socketserver
import subprocess
import sys
import tarfile
import tempfile
import threading
import unittest
from pathlib import Path
from typing import Any

from api import Api
from charts import Charts
from flux import MERGE, SPACE, Flux, definition, deployment
from kubernetes import die_with_parent

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import polling  # noqa: E402
import steps  # noqa: E402

WAIT_S = 240
eventually = functools.partial(polling.eventually, seconds=WAIT_S)
PROGRAMS = Path(sys.argv.pop(1)).resolve() if len(sys.argv) > 1 else Path()

WEB = deployment("web", "web")
PAGE = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "page", "namespace": "web"},
        "data": {"text": "hello", "more": "later gone"}}
NAMESPACE = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "web"}}
LEFT = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "left", "namespace": "web"}}
REPOSITORY = {"apiVersion": "source.toolkit.fluxcd.io/v1", "kind": "HelmRepository",
              "metadata": {"name": "charts", "namespace": SPACE}, "spec": {"url": ""}}
RELEASE = {"apiVersion": "helm.toolkit.fluxcd.io/v2", "kind": "HelmRelease",
           "metadata": {"name": "hello", "namespace": SPACE},
           "spec": {"targetNamespace": "web", "values": {"say": "hello"},
                    "valuesFrom": [{"kind": "Secret", "name": "by-hand"}],
                    "chart": {"spec": {"chart": "hello", "sourceRef": {
                        "kind": "HelmRepository", "name": "charts"}}}}}
CHART = {"hello/Chart.yaml": "apiVersion: v2\nname: hello\nversion: 0.1.0\n",
         "hello/templates/a.yaml": "apiVersion: v1\nkind: ConfigMap\n"
                                   "metadata: {name: '{{ .Release.Name }}'}\n"
                                   "data: {say: '{{ .Values.say }} {{ .Values.whom }}'}\n"}


class Agent(socketserver.ThreadingUnixStreamServer):
    """agentd, as far as agentctl k3s asks it."""

    daemon_threads = True
    answer: dict[str, str]
    addresses: list[dict[str, str]] = []


class Question(http.server.BaseHTTPRequestHandler):
    server: Agent

    def do_GET(self) -> None:
        answers = {"/v1/k3s/applier": self.server.answer,
                   "/v1/vips": {"items": self.server.addresses}}
        path = self.path.partition("?")[0]
        text = json.dumps(answers.get(path)).encode()
        self.send_response(200 if path in answers else 404)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    def log_message(self, *_: Any) -> None:
        pass


class Adopt(unittest.TestCase):
    folder: Path
    api: Api
    applier: subprocess.Popen[str]
    said: list[str]

    @classmethod
    def setUpClass(cls) -> None:
        folder = tempfile.TemporaryDirectory(prefix="covey-adopt-")
        cls.addClassCleanup(folder.cleanup)
        cls.folder = Path(folder.name)
        cls.api = cls.enterClassContext(Api(cls.folder / "api", controllers=True))
        cls.charts = Charts(cls.api.request, cls.api.kubeconfig, cls.api.programs)
        cls.charts.follow()
        cls.serve_charts()
        cls.flux = Flux(cls.api)
        cls.install()
        k3s = cls.folder / "k3s"
        k3s.write_text(f'#!/bin/sh\nshift\nexec {cls.api.programs}/kubectl "$@"\n')
        k3s.chmod(0o755)
        subprocess.run(["git", "init", "-q", cls.folder / "work"], check=True)
        cls.agent = Agent(str(cls.folder / "agent.sock"), Question)
        threading.Thread(target=cls.agent.serve_forever, daemon=True).start()
        cls.addClassCleanup(cls.agent.server_close)
        cls.addClassCleanup(cls.agent.shutdown)
        cls.start_applier(k3s)
        cls.push(WEB, PAGE, NAMESPACE, RELEASE, REPOSITORY)

    @classmethod
    def serve_charts(cls) -> None:
        with tarfile.open(cls.folder / "hello-0.1.0.tgz", "w:gz") as archive:
            for name, text in CHART.items():
                entry = tarfile.TarInfo(name)
                entry.size = len(text)
                archive.addfile(entry, io.BytesIO(text.encode()))

    @classmethod
    def install(cls) -> None:
        """What Flux has done: the commit, and something that has left it since."""
        cls.flux.apply("kubectl", {"apiVersion": "v1", "kind": "Secret", "stringData": {
            "values.yaml": "whom: world"}, "metadata": {"name": "by-hand", "namespace": SPACE}})
        cls.flux.kustomization("apps", NAMESPACE, WEB, PAGE, LEFT)
        helm = [cls.api.programs / "helm", "--kubeconfig", cls.api.kubeconfig, "--namespace", "web"]
        subprocess.run([*helm, "install", "web-hello", cls.folder / "hello-0.1.0.tgz",
                        "--set", "say=hello,whom=world"], check=True, capture_output=True)
        # Flux has the history of a release where its document is.
        name = "sh.helm.release.v1.web-hello.v1"
        history = json.loads(cls.api.kubectl("get", "secret", name, "-n", "web", "-o", "json"))
        history["metadata"] = {"name": name, "namespace": SPACE,
                               "labels": history["metadata"]["labels"]}
        cls.api.kubectl("create", "-f", "-", input=json.dumps(history))
        cls.api.kubectl("delete", "secret", name, "-n", "web")
        cls.flux.document("HelmRelease", "hello", RELEASE["spec"],
                          [{"id": "web_web-hello__ConfigMap", "v": "v1"}])
        cls.api.kubectl("rollout", "restart", "deployment/web", "-n", "web")
        cls.api.kubectl("rollout", "status", "deployment/web", "-n", "web", "--watch=false")

    @classmethod
    def start_applier(cls, k3s: Path) -> None:
        cls.applier = subprocess.Popen(
            [PROGRAMS / "agent-kube", cls.folder / "work/.git", cls.folder / "objects",
             cls.api.kubeconfig, k3s, cls.folder / "agent.sock"], text=True, stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, preexec_fn=die_with_parent)
        cls.said = []
        threading.Thread(target=lambda: cls.said.extend(cls.applier.stdout), daemon=True).start()
        cls.addClassCleanup(cls.applier.communicate)
        cls.agent.answer = {"repository": str(cls.folder / "work/.git"), "runDir": str(cls.folder),
                            "kubeconfig": str(cls.api.kubeconfig), "k3s": str(k3s),
                            "cluster": "home"}

    @classmethod
    def push(cls, *documents: dict[str, Any]) -> None:
        apps = cls.folder / "work/apps/web"
        apps.mkdir(parents=True, exist_ok=True)
        (apps / "all.yaml").write_text("\n---\n".join(json.dumps(d, indent=1) for d in documents))
        git = ["git", "-C", cls.folder / "work", "-c", "user.name=a", "-c", "user.email=a@test"]
        subprocess.run([*git, "add", "."], check=True)
        subprocess.run([*git, "commit", "-q", "-m", "apps"], check=True)
        commit = subprocess.run([*git, "rev-parse", "HEAD"], check=True, text=True,
                                stdout=subprocess.PIPE).stdout.strip()
        cls.agent.answer["commit"] = commit
        cls.applier.stdin.write(f"commit {commit} home\n")
        cls.applier.stdin.flush()

    def told(self) -> str:
        return "".join(self.said[-20:])

    def k3s(self, *words: str, status: int = 0) -> str:
        done = subprocess.run([PROGRAMS / "agentctl", "k3s", *words], text=True,
                              env={**os.environ, "COVEY_SOCKET": str(self.folder / "agent.sock")},
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, check=False, timeout=WAIT_S)
        self.assertEqual(done.returncode, status, done.stdout + self.told())
        return done.stdout

    def get(self, *words: str) -> Any:
        return json.loads(self.api.kubectl("get", *words, "-o", "json", "--show-managed-fields"))

    def pods(self) -> list[str]:
        return sorted(pod["metadata"]["uid"] for pod in self.get("pods", "-n", "web")["items"])

    def suspend(self, kind: str, name: str, suspended: bool) -> None:
        self.api.kubectl("patch", kind, name, "-n", SPACE, "--type=merge", "-p",
                         json.dumps({"spec": {"suspend": suspended}}))

    def has_said(self, *words: str) -> bool:
        return any(all(word in line for word in words) for line in self.said)

    def test_1_covey_leaves_it_alone_while_flux_applies(self) -> None:
        eventually(lambda: self.has_said("trouble", "Kustomization apps", "k3s adopt"), self.told)
        self.suspend("kustomizations.kustomize.toolkit.fluxcd.io", "apps", True)
        eventually(lambda: self.has_said("trouble", "HelmRelease hello"), self.told)
        self.suspend("kustomizations.kustomize.toolkit.fluxcd.io", "apps", False)
        managers = {entry["manager"] for entry in
                    self.get("configmap", "page", "-n", "web")["metadata"]["managedFields"]}
        self.assertEqual(managers, {"kustomize-controller"})

    def test_2_a_dry_run_tells_what_would_be_and_changes_nothing(self) -> None:
        kinds = "deployments,configmaps,secrets,namespaces,pods"
        before = self.get(kinds, "-A")
        said = self.k3s("adopt", "--dry-run")
        self.assertEqual(self.get(kinds, "-A"), before)
        self.assertIn("ConfigMap web/left stays as it is, unmanaged", said)
        self.assertIn("3 unchanged, 0 changed, 2 new", said, "the chart and its values")

    def test_3_it_is_interrupted_and_taken_over_without_a_new_pod(self) -> None:
        before = self.pods()
        self.assertTrue(before)
        # This pipe holds one write. While a step's line is unread, the next step cannot begin.
        reader, writer = os.pipe2(os.O_DIRECT | os.O_CLOEXEC)
        self.addCleanup(os.close, reader)
        fcntl.fcntl(writer, fcntl.F_SETPIPE_SZ, select.PIPE_BUF)
        first = subprocess.Popen([PROGRAMS / "agentctl", "k3s", "adopt", "--yes"],
                                 env={**os.environ, "COVEY_SOCKET": f"{self.folder}/agent.sock"},
                                 stdin=subprocess.DEVNULL, stdout=writer)
        os.close(writer)
        while b"Stopping Flux" not in (text := os.read(reader, select.PIPE_BUF)):
            self.assertTrue(text)
        select.select([reader], [], [], WAIT_S)
        first.kill()
        first.wait()
        self.assertIn(b"objects to Covey", os.read(reader, select.PIPE_BUF))
        self.assertIn("Covey now manages k3s", self.k3s("adopt", "--yes"))
        self.assertEqual(self.pods(), before)
        for kind, name in (("deployment", "web"), ("configmap", "page")):
            labels = self.get(kind, name, "-n", "web")["metadata"]["labels"]
            self.assertEqual(labels, {"covey.dev/app": "web"})
        self.assertIn("Covey already manages", self.k3s("adopt", "--yes"))

    def test_4_charts_go_on_where_they_were(self) -> None:
        before = self.get("configmap", "web-hello", "-n", "web")
        chart = self.get("helmchart", "web-hello", "-n", "kube-system")
        chart["spec"] |= {"chart": str(self.folder / "hello-0.1.0.tgz")}
        chart["spec"].pop("repo", None)
        self.charts.install(chart, self.charts.values(chart, {}))
        after = self.get("configmap", "web-hello", "-n", "web")
        self.assertEqual(after["metadata"]["uid"], before["metadata"]["uid"])
        self.assertEqual(after["data"], {"say": "hello world"})
        helm = [self.api.programs / "helm", "--kubeconfig", self.api.kubeconfig, "-n", "web"]
        history = subprocess.run([*helm, "history", "web-hello", "-o", "json"], check=True,
                                 stdout=subprocess.PIPE).stdout
        self.assertEqual([entry["revision"] for entry in json.loads(history)], [1, 2])

    def test_5_flux_goes_and_what_it_has_applied_stays(self) -> None:
        before = self.pods()
        self.assertRegex(self.k3s("remove", "flux", "--yes"),
                         "(?s)stays: it has Secret by-hand.*Flux was removed")
        gone = ["get", "crd,deployment", "-A", "-o", "name", "-l",
                "app.kubernetes.io/part-of=flux"]
        eventually(lambda: not self.api.kubectl(*gone), lambda: self.api.kubectl(*gone))
        self.assertEqual(self.pods(), before)
        self.assertTrue(self.get("configmap", "left", "-n", "web"))

    def test_6_metallb_goes_when_the_flock_has_its_addresses(self) -> None:
        self.metallb()
        self.assertIn("10.77.0.230, the address of Service web/front",
                      self.k3s("remove", "metallb", "--yes", status=6))
        self.agent.addresses = [{"address": "10.77.0.230", "owner": "pi1"}]
        self.assertIn("MetalLB was removed", self.k3s("remove", "metallb", "--yes"))
        gone = ["get", "namespace,crd,validatingwebhookconfiguration", "-o", "name"]
        eventually(lambda: "metallb" not in self.api.kubectl(*gone),
                   lambda: self.api.kubectl(*gone))
        service = self.get("service", "front", "-n", "web")
        self.assertEqual(service["status"]["loadBalancer"]["ingress"][0]["ip"], "10.77.0.230")

    def metallb(self) -> None:
        """What its chart has made, and a Service with an address of its."""
        space = "metallb-system"
        pool = definition("metallb.io", "IPAddressPool", "v1beta1")
        speaker = deployment("speaker", space) | {"kind": "DaemonSet"}
        hook = {"name": "pools.metallb.io", "sideEffects": "None", "clientConfig": {"service": {
                    "name": "webhook", "namespace": space}}, "admissionReviewVersions": ["v1"],
                "rules": [{"apiGroups": ["metallb.io"], "apiVersions": ["*"],
                           "operations": ["DELETE"], "resources": ["*"]}]}
        service = {"apiVersion": "v1", "kind": "Service", "spec": {
                       "type": "LoadBalancer", "ports": [{"port": 80}]},
                   "metadata": {"name": "front", "namespace": "web"}}
        self.flux.apply("helm", {"apiVersion": "v1", "kind": "Namespace",
                                 "metadata": {"name": space}}, pool, service, speaker,
                        deployment("controller", space))
        self.api.wait(self.api.has_kinds)
        self.flux.apply("helm", {"apiVersion": "metallb.io/v1beta1", "kind": "IPAddressPool",
                                 "metadata": {"name": "home", "namespace": space}},
                        {"apiVersion": "admissionregistration.k8s.io/v1", "webhooks": [hook],
                         "kind": "ValidatingWebhookConfiguration", "metadata": {"name": "metallb"}})
        self.api.request("/api/v1/namespaces/web/services/front/status", {"status": {
            "loadBalancer": {"ingress": [{"ip": "10.77.0.230"}]}}}, "PATCH", MERGE)

    def test_7_what_leaves_the_repository_later_is_removed(self) -> None:
        less = {**PAGE, "data": {"text": "hello"}}
        self.push(WEB, less, NAMESPACE, RELEASE, REPOSITORY)
        eventually(lambda: self.get("configmap", "page", "-n", "web")["data"] == less["data"],
                   self.told)


if __name__ == "__main__":
    steps.main("-v", *sys.argv[1:])
