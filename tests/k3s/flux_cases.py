"""Repositories apply as Flux would apply them, and charts as k3s needs them. These cases are a part
of test_faults.py, whose API server they share."""

import base64
import contextlib
import http.server
import io
import json
import subprocess
import tarfile
import threading
import urllib.error
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from api import Api
from applier import Applier
from charts import Behaviour, Charts
from kubernetes import eventually

FLUX = "kustomize.toolkit.fluxcd.io/"
WAIT_S = 120
PATHS = {"configmap": "/api/v1/namespaces/{space}/configmaps/{name}",
         "service": "/api/v1/namespaces/{space}/services/{name}",
         "ns": "/api/v1/namespaces/{name}",
         "deployment": "/apis/apps/v1/namespaces/{space}/deployments/{name}",
         "job": "/apis/batch/v1/namespaces/{space}/jobs/{name}",
         "helmchart": "/apis/helm.cattle.io/v1/namespaces/{space}/helmcharts/{name}"}
TEMPLATE = """\
apiVersion: v1
kind: ConfigMap
metadata: {name: '{{ .Values.name | default .Release.Name }}'}
data: {text: '{{ .Chart.Version }} {{ .Values.say }}'}
"""


def manifest(kind: str, name: str, version: str = "v1", space: str = "default",
             notes: dict[str, str] | None = None, **rest: Any) -> str:
    """In the YAML that the search for Kustomizations expects."""
    meta = {"name": name, "namespace": space, **({"annotations": notes} if notes else {})}
    fields = {"kind": kind, "metadata": meta, **rest}
    return (f"apiVersion: {version}\n"
            + "".join(f"{key}: {json.dumps(value)}\n" for key, value in fields.items()) + "---\n")


def texts(name: str, text: str = "a", **rest: Any) -> str:
    return manifest("ConfigMap", name, data={"text": text}, **rest)


def kustomization(name: str, **spec: Any) -> str:
    return manifest("Kustomization", name, f"{FLUX}v1", "flux-system",
                    spec={"path": f"./k8s/{name}", "prune": True, **spec})


def release(name: str, space: str = "default", chart: dict[str, Any] | None = None,
            **spec: Any) -> str:
    source = {"kind": "HelmRepository", "name": "charts", "namespace": "flux-system"}
    return manifest("HelmRelease", name, "helm.toolkit.fluxcd.io/v2", space, spec={
        "chart": {"spec": chart or {"chart": "hello", "sourceRef": source}}, **spec})


def chart_files(folder: str, version: str, more: str = "") -> dict[str, str]:
    name = folder.rpartition("/")[2]
    return {f"{folder}/Chart.yaml": f"apiVersion: v2\nname: {name}\nversion: {version}\n{more}",
            f"{folder}/values.yaml": "say: default\n", f"{folder}/templates/a.yaml": TEMPLATE}


class Repository(http.server.ThreadingHTTPServer):
    """A chart repository with a password, which has the chart "hello" in @versions."""

    def __init__(self) -> None:
        self.versions = ["1.0.0"]
        self.outages = 0  # requests that still fail
        super().__init__(("127.0.0.1", 0), Download)

    def content(self, path: str) -> bytes:
        if path == "/index.yaml":
            return json.dumps({"apiVersion": "v1", "entries": {"hello": [
                {"apiVersion": "v2", "name": "hello", "version": version,
                 "urls": [f"{version}.tgz"]}
                for version in self.versions]}}).encode()
        packed = io.BytesIO()
        with tarfile.open(fileobj=packed, mode="w:gz") as archive:
            for name, text in chart_files("hello", path[1:].removesuffix(".tgz")).items():
                entry = tarfile.TarInfo(name)
                entry.size = len(text)
                archive.addfile(entry, io.BytesIO(text.encode()))
        return packed.getvalue()

    def documents(self) -> str:
        return (manifest("HelmRepository", "charts", "source.toolkit.fluxcd.io/v1", "flux-system",
                         spec={"url": f"http://127.0.0.1:{self.server_port}",
                               "secretRef": {"name": "charts"}})
                + manifest("Secret", "charts", space="flux-system",
                           stringData={"username": "me", "password": "open"}))


class Download(http.server.BaseHTTPRequestHandler):
    server: Repository

    def do_GET(self) -> None:
        if self.server.outages > 0:
            self.server.outages -= 1
            self.send_error(503)
        elif self.headers["Authorization"] != f"Basic {base64.b64encode(b'me:open').decode()}":
            self.send_error(401)
        else:
            self.send_response(200)
            self.end_headers()
            self.wfile.write(self.server.content(self.path))

    def log_message(self, *_: object) -> None:
        """Nobody reads it."""


class ChartRig:
    """Methods for a TestCase that has these attributes."""

    api: Api
    folder: Path
    applier: Callable[[str, Path], Applier]

    def expect(self, agent: Applier, condition: Callable[[], Any]) -> None:
        eventually(condition, lambda: "\n".join(agent.said[-30:]), WAIT_S)

    def get(self, kind: str, name: str, space: str = "default") -> dict[str, Any]:
        """{} if there is none. Tests poll this, and a request costs a tenth of kubectl."""
        try:
            found = dict(self.api.request(PATHS[kind].format(space=space, name=name)))
        except urllib.error.HTTPError as error:
            if error.code != 404:
                raise
            return {}
        found["metadata"].pop("managedFields", None)
        return found

    def text(self, name: str, space: str = "default") -> str:
        """What a ConfigMap says; "" for none."""
        return str(self.get("configmap", name, space).get("data", {}).get("text", ""))

    def settle(self, agent: Applier, files: dict[str, str | None]) -> None:
        """Pushes @files and waits until that commit has also been pruned."""
        name = f"probe-{len(agent.said)}"
        agent.ready(agent.push({**files, "apps/probe/probe.yaml": texts(name)}))
        agent.ready(agent.push({"apps/probe/probe.yaml": texts(f"{name}-next")}))
        agent.wait(f"ConfigMap default/{name} ", "was removed")

    @contextlib.contextmanager
    def with_charts(self, name: str, behaviour: Behaviour = Behaviour.PINNED) -> Iterator[Applier]:
        """agent-kube and k3s' helm-controller. In the end, all charts are uninstalled."""
        charts = Charts(self.api.request, self.api.kubeconfig, self.api.programs, behaviour)
        stop = threading.Event()

        def follow() -> None:
            while not stop.wait(0.3):
                charts.follow()

        charts.follow()
        self.api.wait(self.api.has_kinds)
        thread = threading.Thread(target=follow)
        thread.start()
        try:
            with self.applier(name, self.api.kubeconfig) as agent:
                yield agent
                agent.push({**dict.fromkeys(agent.git("ls-files").split()),
                            "apps/last/last.yaml": texts("last")})
                self.expect(agent, lambda: not self.api.request(
                    "/apis/helm.cattle.io/v1/helmcharts")["items"])
        finally:
            stop.set()
            thread.join()

    def repository(self) -> Repository:
        server = self.enterContext(Repository())
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.shutdown)
        return server


class FluxCases(ChartRig):
    def test_1_flux_layouts(self) -> None:
        """A FluxInstance, files of other folders, a chart of the repository, and a chart that waits
        for a later Kustomization."""
        home = "k8s/clusters/home"
        local = {"chart": "./k8s/first/own", "valuesFiles": ["k8s/shared/values.txt"],
                 "sourceRef": {"kind": "GitRepository", "name": "flux-system"}}
        (self.folder / "private.txt").write_text("private")
        generator = "configMapGenerator: [{name: made, namespace: default, files: [FILE], " \
                    "options: {disableNameSuffixHash: true}}]\n"
        own = "resources: [../shared/texts.yaml, release.yaml]\n" + generator
        with self.with_charts("layouts") as agent:
            agent.ready(agent.push({
                f"{home}/flux-system/instance.yaml": manifest(
                    "FluxInstance", "flux", "fluxcd.controlplane.io/v1", "flux-system",
                    spec={"sync": {"kind": "GitRepository", "path": home}}),
                f"{home}/one/ks.yaml": kustomization("first"),
                f"{home}/two/ks.yaml": kustomization("second", dependsOn=[{"name": "first"}]),
                "k8s/first/release.yaml": release("own", chart=local, dependsOn=[{"name": "base"}]),
                **chart_files("k8s/first/own", "0.1.0", "dependencies: [{name: part, version: "
                              "0.2.0, repository: 'file://../../part'}]\n"),
                **chart_files("k8s/part", "0.2.0"),
                "k8s/first/own/.helmignore": "broken.yaml\n",
                "k8s/first/own/templates/broken.yaml": "{{",
                f"k8s/first/own/templates/{'long' * 30}.yaml": texts("long"),
                "k8s/shared/values.txt": "{say: file, part: {name: part}}",
                "k8s/shared/texts.yaml": texts("shared"), "k8s/shared/text": "generated",
                "k8s/second/kustomization.yaml": own.replace("FILE", "../shared/text"),
                "k8s/second/release.yaml": release("base", chart={
                    "chart": "k8s/part", "sourceRef": local["sourceRef"]})}))
            self.assertEqual(
                [self.text(n) for n in ("own", "part", "base", "long", "shared", "made")],
                ["0.1.0 file", "0.2.0 default", "0.2.0 default", "a", "a", "generated"])
            agent.ready(agent.push({"k8s/shared/text": "changed"}))
            self.assertEqual(self.text("made"), "changed")
            (agent.desired / "k8s/shared/link").symlink_to(self.folder)
            for path in (self.folder / "private.txt", "../shared/link/private.txt"):
                commit = agent.push({"k8s/second/kustomization.yaml":
                                     own.replace("FILE", f"text={path}")})
                agent.wait(f"commit\t{commit}\tfailed", "k8s/second: kustomize")
            self.assertEqual(self.text("made"), "changed")

    def test_1_flux_an_upgrade_prunes_nothing(self) -> None:
        """The release before ignored .sourceignore, and stored no version with its inventory."""
        files: dict[str, str | None] = {"apps/a/a.yaml": texts("current") + texts("leaves-later"),
                                        "apps/a/old/old.yaml": texts("retired")}
        with self.applier("before", self.api.kubeconfig) as agent:
            self.settle(agent, files)
        self.api.kubectl("patch", "configmap", "covey-inventory", "-n", "kube-system", "-p",
                         '{"data": {"prunedBy": null}}')
        with self.applier("upgraded", self.api.kubeconfig) as agent:
            agent.push({**files, ".sourceignore": "/*\n!/apps/*/\nold/\n"})
            agent.wait("warning\tConfigMap default/retired", "An upgrade removes nothing")
            self.assertEqual(agent.has_said("was removed"), [])
            agent.push({"apps/a/a.yaml": texts("current")})
            agent.wait("ConfigMap default/leaves-later", "was removed")
            self.assertEqual(self.text("retired"), "a")
            agent.ready(agent.push({".sourceignore": None,
                                    "apps/a/old/old.yaml": texts("retired", "b")}))
            self.assertEqual(self.text("retired"), "b")

    def test_1_flux_annotations(self) -> None:
        def files(text: str) -> dict[str, str | None]:
            return {"apps/a/a.yaml": texts("once", text, notes={f"{FLUX}ssa": "IfNotPresent"})
                    + texts("theirs", text, notes={f"{FLUX}ssa": "ifnotpresent"})
                    + texts("never", text, notes={f"{FLUX}ssa": "Ignore"})
                    + texts("merged", text, notes={f"{FLUX}ssa": "Merge"}),
                    "apps/a/mine.yaml": texts("mine", text)}

        def edit(name: str, key: str = "text") -> None:
            self.api.kubectl("patch", "configmap", name, "-p", json.dumps({"data": {key: "edit"}}))

        names = ("once", "theirs", "never", "merged", "mine")
        self.api.kubectl("delete", "configmap", "mine", "--ignore-not-found")
        self.api.kubectl("create", "configmap", "theirs", "--from-literal=text=edit")
        with self.applier("annotations", self.api.kubeconfig) as agent:
            agent.ready(agent.push(files("a")))
            self.assertEqual([self.text(name) for name in names], ["a", "edit", "", "a", "a"])
            self.api.kubectl("annotate", "configmap", "mine", f"{FLUX}reconcile=disabled")
            agent.wait("ConfigMap default/mine is left as it is")
            edit("once")
            edit("mine")
            edit("merged", "more")
            self.settle(agent, files("b"))
            self.assertEqual([self.text(name) for name in names], ["edit", "edit", "", "b", "edit"])
            self.assertIn("more", self.get("configmap", "merged")["data"])
            self.settle(agent, {"apps/a/mine.yaml": None})
            self.settle(agent, files("c"))
            self.assertEqual((self.text("mine"), agent.has_said("it is reverted")), ("edit", []))
            self.api.kubectl("annotate", "configmap", "mine", f"{FLUX}reconcile-")
            self.api.kubectl("delete", "configmap", "once")
            self.expect(agent, lambda: (self.text("mine"), self.text("once")) == ("c", "c"))

    def test_1_flux_jobs(self) -> None:
        def job(image: str) -> dict[str, str | None]:
            return {"apps/j/j.yaml": manifest(
                "Job", "migrate", "batch/v1", notes={f"{FLUX}force": "Enabled"},
                spec={"ttlSecondsAfterFinished": 0, "template": {"spec": {
                    "restartPolicy": "Never", "containers": [{"name": "a", "image": image}]}}})}

        def runs(image: str) -> bool:
            return f'"{image}"' in json.dumps(self.get("job", "migrate"))

        now = "2026-01-01T00:00:00Z"
        with self.applier("jobs", self.api.kubeconfig) as agent:
            for image in ("shop:1", "shop:2"):
                commit = agent.push(job(image))
                self.expect(agent, lambda image=image: runs(image))
            agent.wait("Job default/migrate is recreated", "spec.template: field is immutable")
            self.api.kubectl("patch", "job", "migrate", "--subresource=status", "-p", json.dumps({
                "status": {"startTime": now, "completionTime": now, "succeeded": 1, "conditions": [
                    {"type": kind, "status": "True"}
                    for kind in ("SuccessCriteriaMet", "Complete")]}}))
            agent.ready(commit)
            self.api.kubectl("delete", "job", "migrate")  # as the TTL controller does
            self.settle(agent, {})
            self.assertFalse(runs("shop:2"))
        with self.applier("jobs-again", self.api.kubeconfig) as agent:
            self.settle(agent, job("shop:2"))
            self.assertFalse(runs("shop:2"))
            agent.push(job("shop:3"))
            self.expect(agent, lambda: runs("shop:3"))

    def test_1_charts_are_installed_and_removed(self) -> None:
        """With a login, through an outage, without a drift warning; the namespace goes last."""
        repository = self.repository()
        repository.outages = 2
        files = {"apps/shop/space.yaml": manifest("Namespace", "shop"),
                 "apps/shop/word.yaml": manifest("Secret", "word", space="shop",
                                                 stringData={"values.yaml": "say: hush"}),
                 "apps/shop/release.yaml": release(
                     "shop", "shop", timeout="10m", install={"remediation": {"retries": 1}},
                     valuesFrom=[{"kind": "Secret", "name": "word"}])}
        with self.with_charts("removal") as agent:
            agent.ready(agent.push({**files, "apps/all/charts.yaml": repository.documents()}))
            self.assertEqual(self.text("shop", "shop"), "1.0.0 hush")
            agent.push({"apps/shop/word.yaml": manifest(
                "Secret", "word", space="shop", stringData={"values.yaml": "name: Hush_Hush"})})
            agent.wait("HelmChart shop/shop cannot be installed: Helm: ", '"*********"')
            self.assertEqual(agent.has_said("Hush_Hush") + agent.has_said("was changed"), [])
            agent.ready(agent.push(dict(files)))
            agent.push(dict.fromkeys(files))
            agent.wait("HelmChart shop/shop", "was removed")
            self.assertEqual(self.get("helmchart", "shop", "shop"), {})
            self.assertEqual(self.text("shop", "shop"), "")
            agent.wait("Namespace shop", "was removed")
            agent.wait("Secret shop/shop-chart-login", "was removed")

    def test_1_charts_go_back(self) -> None:
        """To the version and the values of that commit, past a revision that another Job wrote."""
        def go_back() -> None:
            agent.process.stdin.write(f"commit {good} home\n")
            agent.process.stdin.flush()
            self.expect(agent, lambda: self.text("back") == "1.0.0 default")

        repository, path = self.repository(), "apps/back/release.yaml"
        with self.with_charts("rollback") as agent:
            good = agent.push({path: release("back"), "apps/all/a.yaml": repository.documents()})
            agent.ready(good)
            repository.versions.append("2.0.0")
            agent.ready(agent.push({path: release("back", timeout="9m")}))
            self.assertEqual(self.text("back"), "1.0.0 default", "the release has not changed")
            agent.ready(agent.push({path: release("back", values={"say": "bad"})}))
            self.assertEqual(self.text("back"), "2.0.0 bad")
            go_back()
            agent.push({path: release("back", values={"name": "Not_A_Name"})})
            agent.wait("HelmChart default/back cannot be installed: Helm: ", "Not_A_Name")
            agent.ready(agent.push({path: release("back", values={"say": "fixed"})}))
            self.assertEqual(self.text("back"), "2.0.0 fixed")

    def test_1_charts_with_a_failed_revision_before_their_first_job(self) -> None:
        """As a release that is taken over from Flux can have."""
        folder = self.folder / "taken-chart"
        for path, text in chart_files("hello", "1.0.0").items():
            (folder / path).parent.mkdir(parents=True, exist_ok=True)
            (folder / path).write_text(text)
        subprocess.run([self.api.programs / "helm", "--kubeconfig", self.api.kubeconfig, "install",
                        "taken", folder / "hello", "--set", "name=Not_A_Name"], check=False,
                       capture_output=True)
        self.assertIn("taken", self.api.kubectl("get", "secrets", "-l", "status=failed"))
        with self.with_charts("taken") as agent:
            agent.ready(agent.push({"apps/a/a.yaml": release("taken")
                                    + self.repository().documents()}))
