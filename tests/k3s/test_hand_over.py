#!/usr/bin/python3
"""agentctl k3s hand-over: Flux gets every release with its claims, whoever has installed it."""

import functools
import http.server
import json
import os
import subprocess
import sys
import tempfile
import threading
import unittest
from pathlib import Path
from typing import Any

from api import Api
from applier import WAIT_S, Applier
from charts import MERGE, UNMANAGED, Charts
from flux import SPACE, Flux
from helm_controller import HelmController, history
from kubernetes import eventually
from test_adopt import PROGRAMS, Agent, Question

CLAIMS = """{{ range .Values.claims }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: {{ . }}, namespace: {{ $.Release.Namespace }}}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
{{ end }}"""
NAMESPACE = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "web"}}


def release(name: str, *claims: str, **spec: Any) -> dict[str, Any]:
    chart = {"chart": "hello", "version": "1.0.0",
             "sourceRef": {"kind": "HelmRepository", "name": "charts"}}
    return {"apiVersion": "helm.toolkit.fluxcd.io/v2", "kind": "HelmRelease",
            "metadata": {"name": name, "namespace": SPACE},
            "spec": {"interval": "10m", "releaseName": name, "chart": {"spec": chart},
                     "install": {"disableWait": True}, "upgrade": {"disableWait": True},
                     "values": {"claims": claims}, **spec}}


def in_web(name: str, *claims: str, **spec: Any) -> dict[str, Any]:
    return release(name, *claims, targetNamespace="web", **spec)


class Files(http.server.SimpleHTTPRequestHandler):
    def log_message(self, *_: Any) -> None:
        """Nobody reads it."""


class HandOver(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="covey-flux-")))
        homes = (f"HELM_{kind}_HOME" for kind in ("CACHE", "CONFIG", "DATA"))
        os.environ.update(dict.fromkeys(homes, str(self.folder / "helm")))
        self.api = self.enterContext(Api(self.folder / "api"))
        self.charts = Charts(self.api.request, self.api.kubeconfig, self.api.programs)
        self.charts.follow()
        self.serve_chart()
        renderer = self.api.programs / "kubectl"
        self.applier = self.enterContext(
            Applier(PROGRAMS / "agent-kube", self.folder, self.api.kubeconfig, renderer=renderer))
        self.agent = self.serve(Agent(str(self.folder / "agent.sock"), Question))
        self.agent.answer = {"repository": str(self.applier.desired / ".git"), "cluster": "home",
                             "runDir": str(self.folder), "k3s": str(renderer),
                             "kubeconfig": str(self.api.kubeconfig)}

    def serve(self, server: Any) -> Any:
        self.enterContext(server)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.shutdown)
        return server

    def serve_chart(self) -> None:
        source, served = self.folder / "hello", self.folder / "charts"
        (source / "templates").mkdir(parents=True)
        (source / "Chart.yaml").write_text("apiVersion: v2\nname: hello\nversion: 1.0.0\n")
        (source / "templates/claims.yaml").write_text(CLAIMS)
        for words in (["package", source, "-d", served], ["repo", "index", served]):
            subprocess.run([self.api.programs / "helm", *words], check=True, capture_output=True)
        server = self.serve(http.server.ThreadingHTTPServer(
            ("127.0.0.1", 0), functools.partial(Files, directory=served)))
        url = f"http://127.0.0.1:{server.server_port}"
        self.chart = served / "hello-1.0.0.tgz", f"{url}/hello-1.0.0.tgz"
        self.base = NAMESPACE, {
            "apiVersion": "source.toolkit.fluxcd.io/v1", "kind": "HelmRepository",
            "metadata": {"name": "charts", "namespace": SPACE}, "spec": {"url": url}}

    def push(self, *releases: dict[str, Any], flux: bool = False) -> None:
        self.applier.cluster = "home flux" if flux else "home"
        text = "\n---\n".join(json.dumps(d, indent=1) for d in (*self.base, *releases))
        self.agent.answer.update(commit=self.applier.push({"apps/a/a.yaml": text}), flux=flux)

    def await_commit(self) -> None:
        def is_ready() -> bool:
            self.charts.follow()
            return bool(self.applier.has_said(f"commit\t{self.agent.answer['commit']}\tready"))

        eventually(is_ready, lambda: "\n".join(self.applier.said[-30:]), WAIT_S)

    def start(self, *words: str) -> subprocess.Popen[str]:
        process = self.enterContext(subprocess.Popen(
            [PROGRAMS / "agentctl", "--socket", self.folder / "agent.sock", "k3s", *words],
            text=True, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT))
        self.addCleanup(process.kill)
        return process

    def finish(self, process: subprocess.Popen[str], status: int = 0) -> str:
        said = process.communicate(timeout=WAIT_S)[0]
        self.assertEqual(process.returncode, status, said)
        return said

    def k3s(self, *words: str, status: int = 0) -> str:
        return self.finish(self.start(*words), status)

    def claims(self) -> dict[str, str]:
        return {item["metadata"]["name"]: item["metadata"]["uid"]
                for item in self.api.request("/api/v1/persistentvolumeclaims")["items"]
                if "deletionTimestamp" not in item["metadata"]}

    def revision(self, name: str, space: str) -> int:
        return max((int(secret["metadata"]["labels"]["version"])
                    for secret in history(self.api, name, space)), default=0)

    def get(self, kind: str, name: str) -> dict[str, Any]:
        return json.loads(self.api.kubectl("get", kind, name, "-n", SPACE, "-o", "json"))

    def suspended(self) -> set[str]:
        items = json.loads(self.api.kubectl("get", "helmreleases,kustomizations", "-n", SPACE,
                                            "-o", "json"))["items"]
        return {item["metadata"]["name"] for item in items if item["spec"].get("suspend")}

    def test_to_flux_and_back_and_again(self) -> None:
        self.after_adopt(*self.before_flux())

    def before_flux(self) -> tuple[dict[str, Any], ...]:
        """Covey has installed the charts. Returns their HelmReleases."""
        self.push(in_web("blog", "posts"), release("moved", "files"))
        self.await_commit()
        before = self.claims()
        self.assertEqual(set(before), {"posts", "files"})
        self.assertIn("Covey still applies", self.k3s("hand-over", "--yes", status=6))
        self.assertIn("add targetNamespace: kube-system",
                      self.k3s("hand-over", "--dry-run", status=6))
        releases = in_web("blog", "posts"), release("moved", "files", targetNamespace="kube-system")
        # The built-in applier would leave this one out.
        self.push(in_web("blog", "posts", postRenderers=[{"kustomize": {}}]), releases[1],
                  flux=True)
        self.await_commit()
        installed = self.revision("blog", "web")
        newest = f"/api/v1/namespaces/web/secrets/sh.helm.release.v1.blog.v{installed}"
        for state, status in (("pending-upgrade", 6), ("deployed", 0)):
            self.api.request(newest, {"metadata": {"labels": {"status": state}}}, "PATCH", MERGE)
            self.k3s("hand-over", "--dry-run", status=status)
        self.assertEqual(self.revision("blog", SPACE), 0)
        self.assertIn("flux bootstrap", self.k3s("hand-over", "--yes"))

        Flux(self.api).kustomization("apps", *self.base, *releases)
        HelmController(self.api, *self.chart).reconcile()
        self.assertEqual((self.claims(), self.revision("blog", SPACE)), (before, installed + 1))
        eventually(lambda: UNMANAGED in self.api.kubectl(
            "get", "helmcharts.helm.cattle.io", "blog", "-n", "kube-system", "-o", "json"),
            lambda: "k3s keeps the chart", WAIT_S)
        return releases

    def after_adopt(self, *releases: dict[str, Any]) -> None:
        flux, old = Flux(self.api), in_web("old", "letters")
        controller = HelmController(self.api, *self.chart)
        flux.kustomization("apps", *self.base, *releases, old)
        controller.reconcile()
        flux.document("Kustomization", "paused", {"suspend": True}, [])
        self.push(*releases, old)
        adopt = self.start("adopt", "--yes")
        self.await_commit()
        self.finish(adopt)

        # Flux's HelmReleases now lack a claim, have another storage namespace, or are left over.
        releases = in_web("blog", "posts", "images"), release(
            "moved", "files", targetNamespace="kube-system", storageNamespace="kube-system")
        self.push(*releases, old)
        self.await_commit()
        before = self.claims()
        self.assertEqual(set(before), {"posts", "images", "files", "letters"})
        self.push(*releases, flux=True)
        self.await_commit()
        self.assertIn("flux-system/old stays suspended", self.k3s("hand-over", "--dry-run"))
        self.assertEqual(self.suspended(), {"apps", "paused", "blog", "moved", "old"})

        interrupted = self.start("hand-over", "--yes")
        self.assertTrue(any("Waiting until Flux" in line for line in interrupted.stdout))
        interrupted.kill()
        self.assertEqual(self.suspended(), {"paused", "blog", "moved", "old"})
        self.assertNotIn("inventory", self.get("kustomization", "apps").get("status", {}))
        self.assertEqual(self.get("deployment", "helm-controller")["spec"]["replicas"], 1)
        again = self.start("hand-over", "--yes")
        flux.kustomization("apps", *self.base, *releases)
        self.assertIn("Flux is resumed", self.finish(again))
        self.assertEqual(self.suspended(), {"paused", "old"})

        upgraded = self.revision("blog", "web") + 1, self.revision("moved", "kube-system") + 1
        controller.reconcile()
        self.assertEqual(self.claims(), before)
        self.assertEqual((self.revision("blog", SPACE), self.revision("moved", "kube-system")),
                         upgraded)


if __name__ == "__main__":
    unittest.main(argv=[sys.argv[0], "-v", *sys.argv[1:]])
