#!/usr/bin/python3
"""What a cluster refuses or puts off harms nothing else, and is told in plain words."""

import functools
import json
import socket
import subprocess
import sys
import tempfile
import time
import unittest
import urllib.error
from pathlib import Path
from typing import Any

from api import Api
from applier import HERE, WAIT_S, Applier, Way
from certificates import MASTERS, write_kubeconfig
from charts import Charts
from flux_cases import FluxCases

sys.path.insert(0, str(HERE.parent / "lib"))
import polling  # noqa: E402
import steps  # noqa: E402

eventually = functools.partial(polling.eventually, seconds=WAIT_S)  # agent-kube may pause for 60 s
MANY = 1000
QUOTA = 32 << 20
FORCE = {"covey.dev/force": "enabled"}


FLUX = """\
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: apps, namespace: flux-system}
spec:
  path: ./apps/v
  prune: true
  postBuild: {substituteFrom: [{kind: Secret, name: answers}]}
"""
RELEASES = """\
apiVersion: source.toolkit.fluxcd.io/v1
kind: HelmRepository
metadata: {name: charts, namespace: flux-system}
spec: {url: 'oci://charts.invalid'}
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: flux, namespace: flux-system}
spec: {chart: {spec: {chart: flux-operator, sourceRef: {kind: HelmRepository, name: charts}}}}
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: shop, namespace: flux-system}
spec:
  dependsOn: [{name: flux}]
  chart: {spec: {chart: shop, sourceRef: {kind: HelmRepository, name: charts}}}
  valuesFrom: [{kind: Secret, name: login, valuesKey: password, targetPath: 'users[0].password'}]
  values: {users: [{name: a}]}
---
"""


def document(kind: str, name: str, version: str = "v1", space: str = "default",
             notes: dict[str, str] | None = None, **rest: Any) -> str:
    return json.dumps({"apiVersion": version, "kind": kind, **rest,
                       "metadata": {"name": name, "namespace": space, "annotations": notes or {}}},
                      indent=1) + "\n---\n"


def config(name: str, text: str = "a", **rest: Any) -> str:
    return document("ConfigMap", name, data={"text": text}, **rest)


def webhook(server: socket.socket, authority: bytes) -> str:
    """It has to agree to all ConfigMaps called guarded, and never answers."""
    from base64 import b64encode
    port = server.getsockname()[1]
    return document(
        "ValidatingWebhookConfiguration", "guard", "admissionregistration.k8s.io/v1", webhooks=[{
            "name": "guard.example.org", "sideEffects": "None", "admissionReviewVersions": ["v1"],
            "timeoutSeconds": 1, "failurePolicy": "Fail",
            "matchConditions": [{"name": "its", "expression": "request.name == 'guarded'"}],
            "clientConfig": {"url": f"https://127.0.0.1:{port}/",
                             "caBundle": b64encode(authority).decode()},
            "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["*"],
                       "resources": ["configmaps"]}]}])


class Faults(FluxCases, unittest.TestCase):
    folder: Path
    program: Path

    @classmethod
    def setUpClass(cls) -> None:
        folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="covey-kube-")))
        api = Api(folder / "api")
        api.settings.quota = QUOTA
        cls.api = cls.enterClassContext(api)
        cls.folder = folder
        cls.agent = cls.enterClassContext(cls.applier("agent", cls.api.kubeconfig))

    @classmethod
    def applier(cls, name: str, kubeconfig: Path) -> Applier:
        (cls.folder / name).mkdir()
        return Applier(cls.program, cls.folder / name, kubeconfig)

    def test_0_what_k3s_would_get(self) -> None:
        """As agentctl validate asks it, without a cluster: nothing in the folder changes."""
        folder = self.folder / "checked"
        files = {"apps/a/kustomization.yaml": "resources: [a.yaml]\n", "apps/a/a.yaml": config("a"),
                 "apps/b/kustomization.yaml": "resources: [missing.yaml]\n"}
        for path, text in files.items():
            (folder / path).parent.mkdir(parents=True, exist_ok=True)
            (folder / path).write_text(text)

        def check(k3s: str | Path) -> str:
            return subprocess.run([self.program, "check", folder, "home", k3s], text=True,
                                  check=True, stdout=subprocess.PIPE).stdout

        said = check(HERE / "k3s")
        self.assertIn("objects 1\n", said)
        self.assertRegex(said, "warning apps/b: kustomize: .*missing.yaml")
        self.assertIn("objects 1\n", check(self.api.programs / "kubectl"))
        self.assertIn("k3s is not installed here", check("k3s-that-nobody-has"))
        self.assertEqual({str(f.relative_to(folder)) for f in folder.rglob("*.*")}, set(files))

    def test_1_an_api_that_fails_for_a_while(self) -> None:
        """Nothing is removed, though the commit takes something away, before all is applied."""
        way = Way(self.api)
        answers = iter([(500, 0, "etcdserver: request timed out"), (429, 1, "too many requests"),
                        (503, 0, "the server is starting")])
        afterwards = (503, 0, "the server is starting")  # until this test has looked

        def fault(method: str, path: str) -> Any:
            return next(answers, afterwards) if method == "PATCH" and "/new?" in path else None

        with self.applier("elsewhere", way.kubeconfig) as agent:
            agent.ready(agent.push({"apps/a/a.yaml": config("old"),
                                    "apps/b/b.yaml": config("kept")}))
            way.fault = fault
            commit = agent.push({"apps/a/a.yaml": None, "apps/c/c.yaml": config("new"),
                                 "apps/b/b.yaml": config("kept", "b")})
            agent.wait("event\twarning\tConfigMap default/new", "cannot be applied now",
                       "request timed out")
            self.assertEqual(self.text("old"), "a")
            afterwards = None
            agent.ready(commit)
            self.assertEqual((self.text("new"), self.text("kept")), ("a", "b"))
            agent.wait("ConfigMap default/old", "was removed")
            self.assertEqual(len(agent.has_said("ConfigMap default/new", "cannot be")), 1)

    def test_1_an_api_that_fails_in_part_or_while_nothing_happens(self) -> None:
        way = Way(self.api)
        way.fault = lambda _, path: (500, 0, "conversion") if "/secrets?" in path else None
        with self.applier("partly", way.kubeconfig) as agent:
            agent.ready(agent.push({"apps/a/a.yaml": config("a") + document("Secret", "s")}))
            agent.wait("trouble\tk3s does not list secrets")
            agent.push({"apps/a/a.yaml": config("a")})
            agent.wait("Secret default/s", "was removed")
            way.fault = lambda *_: (401, 0, "Unauthorized")
            way.hang_up()
            agent.wait("trouble\t", "a certificate has expired")

    def test_1_a_certificate_that_has_expired_and_is_renewed(self) -> None:
        def issue(days: int) -> None:
            write_kubeconfig(kubeconfig, self.api.url, self.api.server_ca.certificate,
                             self.api.client_ca.issue("old", "old", MASTERS, days=days))

        kubeconfig = self.folder / "old.kubeconfig"
        issue(days=-1)
        with self.applier("expired", kubeconfig) as agent:
            commit = agent.push({"apps/e/e.yaml": config("renewed")})
            agent.wait("a certificate has expired")
            issue(days=1)
            agent.ready(commit)
        self.assertEqual(self.text("renewed"), "a")

    def test_1_a_restart_makes_no_commit_good(self) -> None:
        pod = {"restartPolicy": "Never", "containers": [{"name": "a", "image": "none"}]}
        job = document("Job", "never", "batch/v1", spec={"template": {"spec": pod}})
        for life in ("first", "second"):
            with self.applier(life, self.api.kubeconfig) as agent:
                commit = agent.push({"apps/a/a.yaml": job})
                agent.wait("object\tJob", "\tstarting\t")
                agent.wait(f"commit\t{commit}\tstarting")
                self.assertEqual(agent.has_said(f"commit\t{commit}\tready"), [])

    def test_2_nothing_is_removed_by_mistake(self) -> None:
        """What was never applied, what SOPS has encrypted since, a namespace that is in use."""
        self.api.kubectl("create", "configmap", "by-hand", "--from-literal=text=mine")
        self.agent.ready(self.agent.push({
            "apps/n/in.yaml": config("inside", space="used"),
            "apps/n/n.yaml": config("sealed") + document("Namespace", "used")
                             + document("Namespace", "unused")}))
        self.agent.push({"apps/n/hand.yaml": config("by-hand", misspelt=1)})
        self.agent.wait("ConfigMap default/by-hand", "is rejected")
        self.agent.ready(self.agent.push({"apps/n/hand.yaml": None,
                                          "apps/n/n.yaml": config("sealed", sops={"mac": "x"})}))
        self.agent.wait("Namespace unused", "was removed")
        phase = self.api.kubectl("get", "namespace", "used", "-o", "jsonpath={.status.phase}")
        self.assertEqual((self.text("by-hand"), self.text("sealed"), phase),
                         ("mine", "a", "Active"))
        self.agent.push({"apps/n/in.yaml": None})
        self.agent.wait("Namespace used", "was removed")

    def test_2_a_folder_that_fails_removes_nothing(self) -> None:
        own = "apps/k/kustomization.yaml"
        self.agent.ready(self.agent.push({own: "resources: [k.yaml]\n",
                                          "apps/k/k.yaml": config("rendered")}))
        read_uid = ("get", "configmap", "rendered", "-o", "jsonpath={.metadata.uid}")
        uid = self.api.kubectl(*read_uid)
        commit = self.agent.push({own: "resources: [typo.yaml]\n",
                                  "apps/j/j.yaml": config("beside-it")})
        self.agent.wait(f"commit\t{commit}\tfailed", "apps/k: ", "typo.yaml")
        eventually(lambda: self.text("beside-it"), "beside-it")
        self.agent.ready(self.agent.push({own: "resources: [k.yaml]\n"}))
        self.assertEqual(self.api.kubectl(*read_uid), uid)

    def test_1_what_a_kustomization_says_counts(self) -> None:
        """And who begins anew with the same commit writes nothing."""
        later = config("later", notes={"covey.dev/depends-on": "ConfigMap/sooner"})
        files: dict[str, str | None] = {
            "clusters/home/apps.yaml": FLUX.replace("prune: true", "prune: false").replace(
                "postBuild: {substituteFrom: [{kind: Secret, name: answers}]}",
                "targetNamespace: kube-public"),
            "apps/.sops.yaml": "creation_rules: [{age: age1}]\n",
            "apps/staging/s.yaml": config("staging"),
            "apps/v/kustomization.yaml": "resources: [v.yaml]\n",
            "apps/v/v.yaml": config("stays") + later}
        way, written = Way(self.api), []
        with self.applier("named", self.api.kubeconfig) as agent:
            agent.push(files)
            agent.wait("kube-public\tlater", "waits for ConfigMap/sooner")
            eventually(lambda: self.text("stays", "kube-public"), agent.said.__repr__)
            files["apps/v/v.yaml"] = config("sooner") + later
            agent.ready(agent.push(files))
            self.assertEqual([self.text(name, "kube-public") for name in ("stays", "later")],
                             ["a", "a"])
            self.assertEqual(self.text("staging"), "")
        way.fault = lambda method, path: None if method == "GET" else written.append(path)
        with self.applier("again", way.kubeconfig) as agent:
            agent.ready(agent.push(files))
        self.assertEqual(written, [])

    def test_1_what_cannot_be_mapped_has_its_place(self) -> None:
        old = document("CronJob", "old", "batch/v1beta1")
        with self.applier("unmapped", self.api.kubeconfig) as agent:
            agent.push({"apps/r/r.yaml": RELEASES.replace("shop, sourceRef: {kind: Helm",
                                                          "shop, sourceRef: {kind: Git") + old})
            agent.wait("event\terror\tapps/r/r.yaml:11: HelmRelease shop",
                       "has no file shop/Chart.yaml")
            agent.wait("CronJob default/old", "this cluster knows it in batch/v1")

    def test_2_a_namespace_that_no_document_makes(self) -> None:
        commit = self.agent.push({"apps/h/h.yaml": config("homeless", space="by-hand")})
        self.agent.wait("object\tConfigMap", "kubectl create namespace by-hand")
        said = subprocess.run([self.program, "check", self.agent.desired, "home", HERE / "k3s"],
                              text=True, check=True, stdout=subprocess.PIPE).stdout
        self.assertIn("no manifest creates the namespace by-hand", said)
        self.api.kubectl("create", "namespace", "by-hand")
        self.agent.ready(commit)

    def test_2_what_takes_a_while_to_be_deleted_is_put_back(self) -> None:
        self.agent.ready(self.agent.push({"apps/s/s.yaml": config("slow")}))
        patch = ("patch", "configmap", "slow", "--type=merge", "-p")
        self.api.kubectl(*patch, '{"metadata": {"finalizers": ["example.org/slow"]}}')
        self.api.kubectl("delete", "configmap", "slow", "--wait=false")
        self.api.kubectl(*patch, '{"metadata": {"finalizers": null}}')
        self.agent.wait("ConfigMap default/slow", "it is reverted")

    def test_7_a_kind_comes_with_what_is_of_it(self) -> None:
        """In one commit: nobody is told that the kind is missing."""
        schema = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
        kind = document(
            "CustomResourceDefinition", "unicorns.example.org", "apiextensions.k8s.io/v1", spec={
                "group": "example.org", "scope": "Namespaced",
                "names": {"plural": "unicorns", "singular": "unicorn", "kind": "Unicorn"},
                "versions": [{"name": "v1", "served": True, "storage": True,
                              "schema": {"openAPIV3Schema": schema}}]})
        self.agent.ready(self.agent.push({
            "apps/u/u.yaml": document("Unicorn", "one", "example.org/v1") + kind}))
        self.assertEqual(self.agent.has_said("knows no kind"), [])

    def test_2_a_field_that_is_fixed_for_good(self) -> None:
        first = {"apps/d/d.yaml": config("fixed", immutable=True),
                 "apps/d/e.yaml": config("anew", immutable=True, notes=FORCE)}
        self.agent.ready(self.agent.push(first))
        self.agent.push({"apps/d/d.yaml": config("fixed", "b", immutable=True),
                         "apps/d/e.yaml": config("anew", "b", immutable=True, notes=FORCE),
                         "apps/d/f.yaml": config("other")})
        self.agent.wait("ConfigMap default/fixed", "apps/d/d.yaml", "can only be recreated")
        self.agent.wait("ConfigMap default/anew", "is recreated")
        self.agent.ready(self.agent.push({"apps/d/d.yaml": None}))
        self.assertEqual((self.text("anew"), self.text("other")), ("b", "a"))

    def test_3_a_webhook_that_does_not_answer(self) -> None:
        def is_guarded() -> bool:
            """The API server learns of a new webhook by a watch of its own."""
            try:
                self.api.request("/api/v1/namespaces/default/configmaps?dryRun=All",
                                 {"metadata": {"name": "guarded"}}, "POST")
            except urllib.error.HTTPError:
                return True
            return False

        authority = self.api.server_ca.certificate.read_bytes()
        with socket.create_server(("127.0.0.1", 0)) as silent:
            self.api.kubectl("apply", "-f", "-", input=webhook(silent, authority))
            self.api.wait(is_guarded)
            self.agent.push({"apps/g/g.yaml": config("guarded") + config("free")})
            self.agent.wait("ConfigMap default/guarded", "a webhook of the cluster blocks it")
            self.expect(self.agent, lambda: self.text("free") == "a")
            self.assertEqual(self.text("guarded"), "")
            self.api.kubectl("delete", "validatingwebhookconfiguration", "guard")
        self.agent.ready(self.agent.push({}))

    def test_4_what_is_too_large(self) -> None:
        self.agent.push({"apps/l/large.yaml": config("large", "x" * 1_100_000),
                         "apps/l/larger.yaml": config("larger", "x" * 3_200_000),
                         "apps/l/small.yaml": config("small")})
        self.agent.wait("ConfigMap default/larger", "larger than the API server accepts")
        self.agent.wait("ConfigMap default/large ", "1048576")
        self.expect(self.agent, lambda: self.text("small") == "a")
        self.agent.ready(self.agent.push({"apps/l/large.yaml": None, "apps/l/larger.yaml": None}))

    def test_5_a_variable_that_comes_later(self) -> None:
        """As from a Secret that another program of the cluster makes, once it runs."""
        self.agent.push({"clusters/home/apps.yaml": FLUX, "apps/v/v.yaml": config("filled", "${A}"),
                         "apps/v/other.yaml": config("beside")})
        self.agent.wait("Kustomization flux-system/apps waits", "no Secret answers")
        self.agent.wait("trouble\t", "no Secret answers")
        self.api.kubectl("create", "namespace", "flux-system")
        self.api.kubectl("create", "secret", "generic", "answers", "-n", "flux-system",
                         "--from-literal=A=42\n")
        self.agent.ready(self.agent.git("rev-parse", "HEAD"))
        self.assertEqual(self.text("filled"), "42")
        self.api.kubectl("patch", "secret", "answers", "-n", "flux-system", "-p",
                         '{"stringData": {"A": "43"}}')
        eventually(lambda: self.text("filled") == "43", self.agent.said.__repr__)
        self.agent.ready(self.agent.push({"clusters/home/apps.yaml": None}))

    def values(self, name: str) -> tuple[str, Any]:
        """The Secret that k3s is given for a chart, and what Helm gets of it."""
        chart = self.api.kubectl("get", "helmchart", name, "-n", "kube-system", "-o", "json")
        self.assertNotIn("hush", chart)
        secret = json.loads(chart)["spec"]["valuesSecrets"][0]["name"]
        eventually(lambda: secret in self.api.kubectl("get", "secrets", "-A"), f"no {secret}")
        return secret, json.loads(Charts(self.api.request, self.api.kubeconfig, self.api.programs)
                                  .values(json.loads(chart), {})[-1])

    def test_1_one_value_of_a_secret_that_comes_later_and_changes(self) -> None:
        def password(text: str) -> None:
            self.api.kubectl("apply", "-f", "-", input=document(
                "Secret", "login", space="kube-system", stringData={"password": text}))

        def charts() -> str:
            return self.api.kubectl("get", "helmcharts", "-A", "-o", "name")

        self.api.kubectl("apply", "-f", HERE / "crds.yaml")
        self.api.wait(self.api.has_kinds)
        with self.applier("values", self.api.kubeconfig) as agent:
            agent.push({"apps/r/r.yaml": RELEASES + config("beside-charts")})
            agent.wait("object\tHelmChart", "waits for password of the Secret flux-system/login")
            eventually(lambda: self.text("beside-charts"), agent.said.__repr__)
            self.assertEqual(charts(), "")
            password("hush-1")
            eventually(charts, agent.said.__repr__)
            first, values = self.values("shop")
            self.assertEqual(values, {"users": [{"name": "a", "password": "hush-1"}]})
            password("hush-2")
            agent.wait(f"Secret kube-system/{first}", "was removed")
            self.assertEqual(self.values("shop")[1]["users"][0]["password"], "hush-2")
            self.assertEqual(charts(), "helmchart.helm.cattle.io/shop\n", "Flux is not installed")
            self.assertEqual(self.api.kubectl("get", "helmchart", "shop", "-n", "kube-system", "-o",
                                              "jsonpath={.spec.targetNamespace}"), "kube-system")
            self.assertEqual(agent.has_said("hush"), [])
            agent.push({"apps/r/r.yaml": config("beside-charts")})
            agent.wait("HelmChart kube-system/shop", "was removed")

    def test_1_the_last_pod_of_the_last_workload_says_why(self) -> None:
        """After more workloads than one check looks at, and more pods than one page has."""
        spec = {"containers": [{"name": "main", "image": "registry.test/none:1"}]}
        self.api.kubectl("create", "namespace", "crowd")
        self.api.kubectl("create", "serviceaccount", "default", "-n", "crowd")
        pods = "/api/v1/namespaces/crowd/pods"
        for number in range(10, 32):
            self.api.request(pods, {"metadata": {"name": f"p{number}", "labels": {"app": "w49"}},
                                    "spec": spec}, "POST")
        waiting = {"reason": "ImagePullBackOff", "message": "no such image"}
        self.api.request(f"{pods}/p31/status", {"status": {"containerStatuses": [
            {"name": "main", "state": {"waiting": waiting}}]}}, "PATCH",
            "application/merge-patch+json")
        workloads = "".join(document("Deployment", f"w{n}", "apps/v1", "crowd", spec={
            "selector": {"matchLabels": {"app": f"w{n}"}},
            "template": {"metadata": {"labels": {"app": f"w{n}"}}, "spec": spec}})
            for n in range(10, 50))
        with self.applier("crowd", self.api.kubeconfig) as agent:
            agent.push({"apps/crowd/all.yaml": workloads})
            agent.wait("event\twarning", "w49", "does not start")
        self.api.kubectl("delete", "--raw", pods)

    def test_6_a_thousand_objects(self) -> None:
        files = {f"apps/m{n}/m.yaml": config(f"many-{n}") for n in range(MANY)}
        self.agent.ready(self.agent.push(files))
        names = self.api.kubectl("get", "configmaps", "-o", "name")
        self.assertEqual(names.count("many-"), MANY)
        del files["apps/m0/m.yaml"]
        self.agent.ready(self.agent.push({path: None for path in files}))
        self.agent.wait("more objects have left the repository and were removed")
        names = self.api.kubectl("get", "configmaps", "-o", "name")
        self.assertEqual(names.count("many-"), 1)

    def etcdctl(self, *words: str) -> str:
        return subprocess.check_output(
            [self.api.programs / "etcdctl", "--endpoints=unix://client:1", *words],
            cwd=self.api.settings.folder / "db", text=True)

    def test_8_a_full_datastore(self) -> None:
        names = ("leaves", "changes", "comes")
        maps = "/api/v1/namespaces/kube-public/configmaps"
        self.agent.ready(self.agent.push({"apps/f/f.yaml": config("leaves") + config("changes")}))
        with self.assertRaises(urllib.error.HTTPError):
            for n in range(4 * QUOTA >> 20):
                self.api.request(maps, {"metadata": {"name": f"filler-{n}"},
                                        "data": {"text": "x" * 1_000_000}}, "POST")
        self.agent.push({"apps/f/f.yaml": config("changes", "b")})
        self.agent.wait("warning\tConfigMap default/changes", "the datastore of k3s is full")
        commit = self.agent.push({"apps/f/f.yaml": config("changes", "b") + config("comes")})
        self.agent.wait("object\tConfigMap\tdefault\tcomes", "the datastore of k3s is full")
        self.assertEqual([self.text(name) for name in names], ["a", "a", ""])
        self.agent.wait(f"commit\t{commit}")  # it follows the lines of the objects
        self.assertIn("\tstarting\t", self.agent.has_said(f"commit\t{commit}")[-1])
        gone = self.etcdctl("del", "--prefix", "/registry/configmaps/kube-public/", "-w", "json")
        self.etcdctl("compact", "--physical", str(json.loads(gone)["header"]["revision"]))
        self.etcdctl("defrag")
        self.etcdctl("alarm", "disarm")
        self.agent.ready(commit)
        self.agent.wait("ConfigMap default/leaves", "was removed")
        self.assertEqual([self.text(name) for name in names], ["", "b", "a"])

    def test_1_a_full_disk_is_asked_less_and_less(self) -> None:
        """As k3s answers with SQLite."""
        way, asked = Way(self.api), []

        def fault(method: str, path: str) -> Any:
            if method != "PATCH":
                return None
            asked.append((time.monotonic(), path))
            return 500, 0, "rpc error: code = Unknown desc = database or disk is full"

        with self.applier("full", way.kubeconfig) as agent:
            agent.ready(agent.push({"apps/a/a.yaml": config("before")}))
            began = time.monotonic()  # the first request may arrive late, the third never early
            way.fault = fault
            commit = agent.push({"apps/a/a.yaml": config("waits")})
            agent.wait("trouble\t", "the datastore of k3s is full")
            eventually(lambda: len(asked) >= 3, asked.__repr__)
            self.assertEqual(self.text("before"), "a", "the disk has room to delete it")
            way.fault = lambda *_: None
            agent.ready(commit)
            self.assertEqual(agent.has_said("trouble\t")[-1], "trouble\t")
            self.assertEqual(len(agent.has_said("event\twarning", "is full")), 1)
        self.assertGreater(asked[2][0] - began, 2.9, "pauses of one and two seconds, at least")


if __name__ == "__main__":
    Faults.program = Path(sys.argv.pop(1)) / "agent-kube"
    steps.main("-v", *sys.argv[1:])
