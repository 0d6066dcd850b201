#!/usr/bin/python3
"""The built-in applier with Flux's layouts and a newer k3s, and Covey beside the real Flux."""

import json
import sys
import tempfile
import unittest
from pathlib import Path

from api import Api
from applier import Applier
from charts import MERGE, UNMANAGED, Behaviour
from flux import Flux, deployment
from flux_cases import (
    FLUX,
    ChartRig,
    chart_files,
    kustomization,
    manifest,
    release,
    texts,
)

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import steps  # noqa: E402

OWN = {"kind": "GitRepository", "name": "flux-system", "namespace": "flux-system"}
CHART = {"chart": "charts/hello", "sourceRef": OWN}
HELLO = chart_files("charts/hello", "1.0.0")
LIMITS = {"hard": {"limits.memory": "1Gi"}}


def git_source(name: str, url: str, **ref: str) -> str:
    return manifest("GitRepository", name, "source.toolkit.fluxcd.io/v1", "flux-system",
                    spec={"url": url, "ref": ref})


def namespace(name: str, **labels: str) -> str:
    metadata = json.dumps({"name": name, "labels": labels})
    return f"apiVersion: v1\nkind: Namespace\nmetadata: {metadata}\n---\n"


class Appliers(ChartRig, unittest.TestCase):
    program: Path

    @classmethod
    def setUpClass(cls) -> None:
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="covey-kube-")))
        cls.api = cls.enterClassContext(Api(cls.folder / "api"))

    def setUp(self) -> None:
        self.api.kubectl("delete", "configmap", "covey-inventory", "-n", "kube-system",
                         "--ignore-not-found")

    def applier(self, name: str, kubeconfig: Path) -> Applier:
        (self.folder / name).mkdir()
        return Applier(self.program, self.folder / name, kubeconfig,
                       renderer=self.api.programs / "kubectl")

    def states(self, agent: Applier, commit: str) -> list[str]:
        return [line.split("\t")[2] for line in agent.has_said(f"commit\t{commit}")]

    def test_1_layouts_that_flux_accepts(self) -> None:
        labelled = json.dumps({"apiVersion": "v1", "kind": "ConfigMap", "data": {"text": "mine"},
                               "metadata": {"name": "labelled", "namespace": "shared",
                                            "labels": {"app.kubernetes.io/part-of": "flux"}}})
        with self.applier("layouts", self.api.kubeconfig) as agent:
            agent.ready(agent.push({
                "clusters/home/all.yaml": kustomization("apps", dependsOn=[{"name": "base"}])
                + kustomization("base") + kustomization("commented", targetNamespace="shared")
                + kustomization("blank") + kustomization("bare", targetNamespace="shared")
                + kustomization("last"),
                "k8s/apps/a.yaml": namespace("shared", a="1") + texts("twice"),
                "k8s/base/a.yaml": namespace("shared", b="2") + texts("twice") + labelled,
                "k8s/commented/kustomization.yaml": "kind: Kustomization\nresources:\n# - a.yaml\n",
                "k8s/blank/kustomization.yaml": "# nothing yet\n", "k8s/bare/.gitkeep": "",
                "k8s/last/kustomization.yaml": "resources: [a.yaml]\n",
                "k8s/last/a.yaml": texts("last-one")}))
            self.assertEqual(self.text("labelled", "shared"), "mine")
            self.assertLessEqual({"a", "b"}, set(self.get("ns", "shared")["metadata"]["labels"]))
            agent.ready(agent.push({"k8s/last/kustomization.yaml": "resources: []\n"}))
            agent.wait("ConfigMap default/last-one", "was removed")

    def test_1_other_sources_are_named_and_left_out(self) -> None:
        def source(name: str) -> dict[str, str]:
            return {"kind": "GitRepository", "name": name, "namespace": "flux-system"}

        url = "https://git.invalid/me/home"
        with self.applier("sources", self.api.kubeconfig) as agent:
            agent.ready(agent.push({
                **HELLO,
                "clusters/home/all.yaml": git_source("flux-system", url, branch="main")
                + kustomization("pinned", sourceRef=source("pinned"))
                + kustomization("theirs", sourceRef=source("theirs"))
                + kustomization("sources", sourceRef=OWN),
                "k8s/pinned/a.yaml": texts("pinned"), "k8s/theirs/a.yaml": texts("theirs"),
                "k8s/sources/a.yaml": git_source("pinned", url, tag="v1")
                + git_source("theirs", "https://git.invalid/you/home") + texts("ours")
                + release("far", chart={**CHART, "sourceRef": source("theirs")})}))
            agent.wait("Kustomization pinned: another branch, tag or commit")
            agent.wait("Kustomization theirs: another Git repository")
            agent.wait("HelmRelease far: another Git repository")
            self.assertEqual([self.text(n) for n in ("pinned", "theirs", "ours")], ["", "", "a"])

    def test_1_only_the_commit_that_causes_a_fault_fails(self) -> None:
        def set_status(reason: str) -> None:
            self.api.request("/apis/apps/v1/namespaces/default/deployments/web/status", {"status": {
                "observedGeneration": 1, "conditions": [
                    {"type": "Progressing", "status": "True", "reason": reason}]}}, "PATCH", MERGE)

        web = deployment("web", "default")
        web["spec"]["replicas"] = 0
        with self.applier("blame", self.api.kubeconfig) as agent:
            good = agent.push({"apps/a/a.yaml": json.dumps(web)})
            self.expect(agent, lambda: self.get("deployment", "web"))
            set_status("NewReplicaSetAvailable")
            agent.ready(good)
            set_status("ProgressDeadlineExceeded")  # long after its commit
            agent.wait("object\tDeployment\tdefault\tweb", "failed")
            bad = agent.push({"apps/k/kustomization.yaml": "resources: [typo.yaml]\n"})
            agent.wait(f"commit\t{bad}\tfailed", "typo.yaml")
            agent.tell(f"commit {good} home")
            self.expect(agent, lambda: agent.has_said("commit\t")[-1].split("\t")[1] == good)
            agent.ready(agent.push({"README": "a change"}))
            self.assertIn("typo.yaml", agent.has_said("trouble\t")[-1])

    def fail_an_upgrade(self, name: str, behaviour: Behaviour) -> None:
        def has_run_again() -> bool:
            """The container has restarted, and then perhaps in a new Job."""
            if behaviour == Behaviour.RECHECKS:
                return "operator intervention" in self.api.kubectl("get", "pods", "-o", "yaml")
            return "succeeded" in self.get("job", f"helm-install-{name}")["status"]

        path = "apps/a/a.yaml"
        with self.with_charts(name, behaviour) as agent:
            good = agent.push({**HELLO, path: release(name, chart=CHART)})
            agent.ready(good)
            if behaviour == Behaviour.RECHECKS:  # Helm 4 and a field that was edited by hand
                self.api.kubectl("patch", "configmap", name, "-p", '{"data": {"text": "edit"}}')
                good = agent.push({path: release(name, chart=CHART, values={"say": "new"})})
                agent.ready(good)
                self.assertEqual(self.text(name), "1.0.0 new")
            bad = agent.push({path: release(name, chart=CHART, values={"name": "Not_A_Name"})})
            agent.wait(f"commit\t{bad}\tfailed", "Helm: ", "Not_A_Name")
            self.expect(agent, has_run_again)
            agent.tell(f"commit {good} home")
            self.expect(agent, lambda: agent.has_said("commit\t")[-1].startswith(
                f"commit\t{good}\tready"))
            states = self.states(agent, bad)
            self.assertEqual(set(states[states.index("failed"):]), {"failed"})

    def test_2_a_failed_upgrade_with_a_complete_job(self) -> None:
        self.fail_an_upgrade("expects", Behaviour.EXPECTS_REVISION)

    def test_2_a_failed_upgrade_with_a_new_job(self) -> None:
        self.fail_an_upgrade("rechecks", Behaviour.RECHECKS)

    def test_3_charts_that_move(self) -> None:
        def push(space: str, target: str) -> str:
            return agent.push({"apps/a/a.yaml": release(
                "wiki", space, CHART, releaseName="wiki", targetNamespace=target)})

        with self.with_charts("moves", Behaviour.RECHECKS) as agent:
            agent.push({**HELLO, "apps/n/n.yaml": namespace("one") + namespace("two")})
            agent.ready(push("default", "one"))
            uid = self.get("configmap", "wiki", "one")["metadata"]["uid"]
            agent.ready(push("two", "one"))
            self.assertEqual(self.get("helmchart", "wiki"), {})
            self.assertEqual(self.get("configmap", "wiki", "one")["metadata"]["uid"], uid)
            self.api.request("/api/v1/namespaces/one/persistentvolumeclaims", {
                "metadata": {"name": "data", "labels": {"app.kubernetes.io/instance": "wiki"}},
                "spec": {"accessModes": ["ReadWriteOnce"],
                         "resources": {"requests": {"storage": "1Gi"}}}}, "POST")
            commit = push("two", "two")
            agent.wait(f"commit\t{commit}\tfailed", "PersistentVolumeClaim one/data")
            self.assertEqual(self.text("wiki", "one"), "1.0.0 default")
            self.api.kubectl("annotate", "pvc", "data", "-n", "one", "covey.dev/prune=enabled")
            agent.ready(commit)
            self.assertEqual([self.text("wiki", n) for n in ("one", "two")], ["", "1.0.0 default"])

    def test_3_quotas_and_shared_release_names(self) -> None:
        def enforce(space: str) -> None:
            """As the quota controller does."""
            self.api.request(f"/api/v1/namespaces/{space}/resourcequotas/small/status",
                             {"status": {**LIMITS, "used": {"limits.memory": "0"}}}, "PATCH", MERGE)

        with self.with_charts("quotas", Behaviour.RECHECKS) as agent:
            agent.ready(agent.push({**HELLO, "apps/n/n.yaml": namespace("small") + namespace("hand")
                                    + manifest("ResourceQuota", "small", space="small",
                                               spec=LIMITS)}))
            self.api.request("/api/v1/namespaces/hand/resourcequotas",
                             {"metadata": {"name": "small"}, "spec": LIMITS}, "POST")
            enforce("small")
            enforce("hand")
            commit = agent.push({"apps/a/a.yaml": release("fits", "small", CHART)
                                 + release("refused", "hand", CHART) + "".join(
                release(space, "flux-system", CHART, releaseName="same", targetNamespace=space)
                for space in ("default", "kube-public"))})
            agent.wait(f"commit\t{commit}\tfailed", "hand/refused", "exceeded quota: small")
            self.api.kubectl("delete", "quota", "small", "-n", "hand")
            agent.ready(commit)
            self.assertTrue(all((self.text("fits", "small"), self.text("same"),
                                 self.text("same", "kube-public"))))

    def test_4_flux_applies(self) -> None:
        def set_ready(status: str, reason: str, message: str) -> None:
            self.api.request(f"/apis/{FLUX}v1/namespaces/flux-system/kustomizations/apps/status",
                             {"status": {"conditions": [{
                                 "type": "Ready", "status": status, "reason": reason,
                                 "message": message, "observedGeneration": 1}]}}, "PATCH", MERGE)

        def set_applied(commit: str) -> None:
            self.api.request(f"/apis/{FLUX}v1/namespaces/flux-system/kustomizations/apps/status",
                             {"status": {"lastAppliedRevision": f"main@sha1:{commit}"}},
                             "PATCH", MERGE)

        def has_trouble(words: str) -> None:
            """No trouble if @words is empty."""
            def holds() -> bool:
                text = agent.has_said("trouble\t")[-1].removeprefix("trouble\t")
                return words in text and bool(words) == bool(text)

            agent.wait("trouble\t")  # the earlier lines were cleared
            self.expect(agent, holds)

        def names_the_missing_commit() -> None:
            self.api.kubectl("patch", "kustomization/apps", "-n", "flux-system", "--type=merge",
                             "-p", json.dumps({"spec": {"sourceRef": OWN}}))
            flux.document("GitRepository", "flux-system", {"ref": {"branch": "main"}}, [])
            old = agent.git("rev-parse", "HEAD")
            set_applied(old)
            new = agent.push({})
            agent.ready(new)
            lag = f"not applied commit {new[:10]} yet: Kustomization apps is at {old[:10]}"
            for current in (new, "1" * 40):  # or a commit that only Flux has so far
                set_applied(old)
                has_trouble(lag)
                set_applied(current)
                has_trouble("")
            set_applied(old)
            has_trouble(lag)
            flux.document("GitRepository", "flux-system", {"ref": {"tag": "v1"}}, [])
            has_trouble("")

        def serves(name: str, address: str) -> None:
            self.api.request("/api/v1/namespaces/default/services", {
                "metadata": {"name": name},
                "spec": {"type": "LoadBalancer", "ports": [{"port": 80}]}}, "POST")
            agent.wait(f"service\tdefault\t{name}")
            agent.tell(f"address default {name} {address}")
            self.expect(agent, lambda: address in str(self.get("service", name)["status"]))

        def switch(files: dict[str, str | None], applier: str) -> str:
            agent.cluster = f"home {applier}"
            return agent.push(files)

        with self.with_charts("flux", Behaviour.RECHECKS) as agent:
            agent.ready(agent.push({**HELLO, "apps/a/a.yaml": texts("stays") + texts("leaves")
                                    + release("shop", chart=CHART)}))
            agent.ready(switch({"apps/a/a.yaml": texts("stays", "unapplied")}, "flux"))
            agent.wait("trouble\t", "k3s has no Kustomization of Flux")
            flux = Flux(self.api)
            flux.kustomization("apps", deployment("blog", "default"))
            flux.document("HelmRelease", "shop", {"releaseName": "shop",
                                                  "targetNamespace": "default"}, [])
            set_ready("False", "BuildFailed", "kustomize build failed:\n\ta typo")
            agent.wait("object\tKustomization\tflux-system\tapps\tapps\tfailed", "a typo")
            agent.wait("object\tDeployment\tdefault\tblog\tapps\tstarting")
            agent.said.clear()
            set_ready("Unknown", "Progressing", "Reconciliation in progress")
            set_ready("True", "ReconciliationSucceeded", "Applied revision: main@sha1:1")
            self.assertIn("\tready\t", agent.wait("object\tKustomization"))
            names_the_missing_commit()
            serves("beside", "192.0.2.1")
            self.expect(agent, lambda: UNMANAGED in str(self.get("helmchart", "shop")))
            self.assertEqual(self.text("stays"), "a")
            fields = self.api.request("/api/v1/namespaces/default/configmaps/stays")["metadata"]
            self.assertEqual([f["manager"] for f in fields["managedFields"]],
                             ["kustomize-controller"])
            # The way back waits for Flux's suspension, and Services still get addresses meanwhile.
            commit = switch({"apps/a/a.yaml": texts("stays", "b") + release("shop", chart=CHART)},
                            "")
            serves("guarded", "192.0.2.2")
            agent.wait("object\tHelmChart\tdefault\tshop", "Flux still applies")
            self.assertEqual(self.text("stays"), "a")
            for name in ("kustomization/apps", "helmrelease/shop"):
                self.api.kubectl("patch", name, "-n", "flux-system", "--type=merge", "-p",
                                 '{"spec": {"suspend": true}}')
            self.expect(agent, lambda: UNMANAGED not in str(self.get("helmchart", "shop")))
            self.settle(agent, {})
            self.assertNotIn("failed", self.states(agent, commit))
            self.assertEqual([self.text(name) for name in ("stays", "leaves", "shop")],
                             ["b", "a", "1.0.0 default"])


if __name__ == "__main__":
    Appliers.program = Path(sys.argv[1]).resolve() / "agent-kube"
    steps.main("-v", *sys.argv[2:])
