"""Flux's helm-controller, for HelmReleases of one chart. FLUX_HELM_CONTROLLER names the real
program. Without it, a stand-in takes the decisions of version 1.5 (ReleaseTargetChanged and
DetermineReleaseState) and runs Helm."""

import hashlib
import json
import os
import subprocess
from pathlib import Path
from typing import Any

from api import Api
from flux import MERGE, SPACE, definition
from kubernetes import die_with_parent, eventually

RELEASES = "/apis/helm.toolkit.fluxcd.io/v2"
SOURCES = "/apis/source.toolkit.fluxcd.io/v1"
WAIT_S = 120


def history(api: Api, name: str, space: str) -> list[dict[str, Any]]:
    query = f"labelSelector=owner%3Dhelm%2Cname%3D{name}"
    return api.request(f"/api/v1/namespaces/{space}/secrets?{query}")["items"]


def path_of(group: str, plural: str, live: dict[str, Any]) -> str:
    return f"{group}/namespaces/{live['metadata']['namespace']}/{plural}/{live['metadata']['name']}"


class HelmController:
    def __init__(self, api: Api, chart: Path, url: str) -> None:
        """@url serves the archive @chart, which has the version 1.0.0."""
        self.api, self.chart, self.url = api, chart, url
        self.program = os.environ.get("FLUX_HELM_CONTROLLER")
        for kind in ("HelmChart", "OCIRepository", "ExternalArtifact") if self.program else ():
            api.kubectl("apply", "-f", "-",
                        input=json.dumps(definition("source.toolkit.fluxcd.io", kind, "v1")))
        api.wait(api.has_kinds)

    def active(self) -> list[dict[str, Any]]:
        return [live for live in self.api.request(f"{RELEASES}/helmreleases")["items"]
                if not live["spec"].get("suspend")]

    def reconcile(self) -> None:
        """Runs until each HelmRelease that is not suspended is ready."""
        if not self.program:
            for live in self.active():
                self.imitate(live)
            return
        environment = {"KUBECONFIG": str(self.api.kubeconfig), "HOME": str(self.chart.parent),
                       "RUNTIME_NAMESPACE": SPACE}
        with subprocess.Popen([self.program, "--metrics-addr=0", "--health-addr=0",
                               "--log-encoding=console"], env=environment,
                              preexec_fn=die_with_parent) as process:
            try:
                eventually(self.is_ready, lambda: str(self.active()), WAIT_S)
            finally:
                process.kill()

    def is_ready(self) -> bool:
        """Also offers the chart, as source-controller would."""
        digest = f"sha256:{hashlib.sha256(self.chart.read_bytes()).hexdigest()}"
        for item in self.api.request(f"{SOURCES}/helmcharts")["items"]:
            seen, now = item["metadata"]["generation"], item["metadata"]["creationTimestamp"]
            self.api.request(path_of(SOURCES, "helmcharts", item) + "/status", {"status": {
                "observedGeneration": seen,
                "artifact": {"url": self.url, "path": self.chart.name, "revision": "1.0.0",
                             "lastUpdateTime": now, "digest": digest},
                "conditions": [{"type": "Ready", "status": "True", "reason": "Succeeded",
                                "message": "", "lastTransitionTime": now,
                                "observedGeneration": seen}]}}, "PATCH", MERGE)
        return all(any((c["type"], c["status"], c.get("observedGeneration"))
                       == ("Ready", "True", live["metadata"]["generation"])
                       for c in live.get("status", {}).get("conditions", []))
                   for live in self.active())

    def imitate(self, live: dict[str, Any]) -> None:
        spec, status, space = live["spec"], live.get("status", {}), live["metadata"]["namespace"]
        target, storage = spec.get("targetNamespace", space), spec.get("storageNamespace", space)
        name = spec["releaseName"]
        last = next(iter(status.get("history", [])), None)
        if last and status.get("storageNamespace") and (storage, target, name) != (
                status["storageNamespace"], last["namespace"], last["name"]):
            self.helm(last["name"], last["namespace"], status["storageNamespace"], "uninstall",
                      last["name"])
        self.helm(name, target, storage, "upgrade", "--install", name, str(self.chart),
                  "--set-json", json.dumps(spec.get("values", {})))
        self.api.request(path_of(RELEASES, "helmreleases", live) + "/status", {"status": {
            "storageNamespace": storage, "history": [{"name": name, "namespace": target}]}},
            "PATCH", MERGE)

    def helm(self, name: str, target: str, storage: str, *words: str) -> None:
        """Helm's command line keeps the history in the release's namespace."""
        self.replace_history(name, storage, target)
        subprocess.run([self.api.programs / "helm", "--kubeconfig", self.api.kubeconfig, "-n",
                        target, *words], check=True, stdout=subprocess.DEVNULL)
        self.replace_history(name, target, storage)

    def replace_history(self, name: str, source: str, space: str) -> None:
        """Moves the history from the namespace @source to @space."""
        if source == space:
            return
        revisions = history(self.api, name, source)
        for each in (source, space):
            self.api.kubectl("delete", "secret", "-n", each, "-l", f"owner=helm,name={name}")
        for revision in revisions:
            revision["metadata"] = {key: revision["metadata"][key] for key in ("name", "labels")}
            self.api.request(f"/api/v1/namespaces/{space}/secrets", revision, "POST")
