"""What a push asks of k3s runs there: a repository as people have it for Flux, pushed to one Pi."""

import functools
import http.server
import io
import json
import subprocess
import tarfile
import threading
from typing import Any

from pi import START_S, K3sFlock

from flock import CLUSTER, FlockTest, eventually, main, workload

PORT = 8879  # of the charts
IMAGE = "registry.test/busybox:1"


def deployment(name: str, image: str = IMAGE, command: str = "exec sleep 1d",
               **spec: Any) -> str:
    labels = {"app": name}
    return json.dumps({
        "apiVersion": "apps/v1", "kind": "Deployment",
        "metadata": {"name": name, "namespace": "web"},
        "spec": {"selector": {"matchLabels": labels}, "template": {
            "metadata": {"labels": labels}, "spec": {
                "terminationGracePeriodSeconds": 0,
                "containers": [{"name": "main", "image": image, "imagePullPolicy": "IfNotPresent",
                                "command": ["sh", "-c", command]}]}}, **spec}}, indent=1)


FILES = {
    "cluster.yaml": CLUSTER + "  sync: {healthTimeoutSeconds: 8}\n",
    "clusters/home/flux-system/gotk-components.yaml":
        "apiVersion: v1\nkind: Namespace\nmetadata: {name: flux-system}\n",
    "clusters/home/flux-system/gotk-sync.yaml": """\
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: flux-system, namespace: flux-system}
spec: {path: ./clusters/home, prune: true}
""",
    "clusters/home/flux-system/kustomization.yaml":
        "resources: [gotk-components.yaml, gotk-sync.yaml]\n",
    "clusters/home/apps.yaml": """\
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: apps, namespace: flux-system}
spec: {path: ./apps, prune: true, postBuild: {substitute: {GREETING: hello}}}
""",
    "apps/web/kustomization.yaml":
        "namespace: web\nresources: [deployment.yaml, namespace.yaml]\n"
        "configMapGenerator: [{name: page, literals: ['text=${GREETING}']}]\n"
        "generatorOptions: {disableNameSuffixHash: true}\n",
    "apps/web/namespace.yaml": "apiVersion: v1\nkind: Namespace\nmetadata: {name: web}\n",
    "apps/web/deployment.yaml": deployment("web"),
    "apps/data/claim.yaml": """\
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data, namespace: web}
spec: {accessModes: [ReadWriteOnce], storageClassName: none, resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: Secret
metadata:
  name: login
  namespace: web
  annotations: {covey.dev/depends-on: Workload/tool}
stringData: {password: changeme}
""",
    "apps/home/k3s.yaml": """\
apiVersion: covey.dev/v1
kind: K3s
metadata: {name: home}
spec: {servers: [pi1], agents: {disk: none}, version: v1.34.3+k3s1}
""",
    "apps/tool/tool.yaml": workload("tool", ["sleep", "1d"]),
    "apps/hello/release.yaml": f"""\
apiVersion: source.toolkit.fluxcd.io/v1
kind: HelmRepository
metadata: {{name: charts, namespace: flux-system}}
spec: {{url: 'http://127.0.0.1:{PORT}'}}
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {{name: hello, namespace: flux-system}}
spec:
  targetNamespace: greeting
  install: {{createNamespace: true}}
  chart: {{spec: {{chart: hello, sourceRef: {{kind: HelmRepository, name: charts}}}}}}
  values: {{say: hello}}
""",
    "apps/metallb/pool.yaml":
        "apiVersion: metallb.io/v1beta1\nkind: IPAddressPool\nmetadata: {name: home}\n",
}

CHART = {"hello/values.yaml": f"image: {IMAGE}\n",
         "hello/templates/b.yaml": deployment("of-chart", "{{ .Values.image }}"),
         "hello/Chart.yaml": "apiVersion: v2\nname: hello\nversion: 0.1.0\n",
         "hello/templates/a.yaml": "apiVersion: v1\nkind: ConfigMap\n"
                                   "metadata: {name: '{{ .Release.Name }}'}\n"
                                   "data: {say: {{ .Values.say }}}\n"}
INDEX = """\
apiVersion: v1
entries:
  hello: [{apiVersion: v2, name: hello, version: 0.1.0, urls: [hello-0.1.0.tgz]}]
"""


class Objects(FlockTest):
    make = K3sFlock

    @classmethod
    def prepare(cls) -> None:
        cls.pi1.offer()  # what renders its folders comes with the same commit
        cls.serve_charts()
        commit = cls.flock.push(FILES)
        for name in ("web", "greeting-hello"):
            eventually(lambda name=name: (cls.pi2.app(name) or {}).get("state") == "ready",
                       cls.told, START_S)
        eventually(lambda: cls.good(commit), cls.told, START_S)  # there is something to go back to

    @classmethod
    def serve_charts(cls) -> None:
        folder = cls.flock.folder / "charts"
        folder.mkdir()
        (folder / "index.yaml").write_text(INDEX)
        with tarfile.open(folder / "hello-0.1.0.tgz", "w:gz") as archive:
            for name, text in CHART.items():
                entry = tarfile.TarInfo(name)
                entry.size = len(text)
                archive.addfile(entry, io.BytesIO(text.encode()))
        listening = cls.flock.socket("pi1")
        listening.bind(("127.0.0.1", PORT))
        listening.listen()
        handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=folder)
        server = http.server.ThreadingHTTPServer(("127.0.0.1", PORT), handler, False)
        server.socket.close()
        server.socket = listening
        threading.Thread(target=server.serve_forever, daemon=True).start()

    @classmethod
    def kubectl(cls, *words: str, **options: Any) -> str:
        done: subprocess.CompletedProcess[str] = cls.pi1.k3s("kubectl", *words, check=False,
                                                             **options)
        return done.stdout

    def value(self, kind: str, name: str, path: str, space: str = "web") -> str:
        return self.kubectl("get", "-n", space, kind, name, "-o", f"jsonpath={{{path}}}")

    def greeting(self) -> str:
        """What the chart has made."""
        return self.value("configmap", "greeting-hello", ".data.say", "greeting")

    def image(self) -> str:
        return self.value("deployment", "web", ".spec.template.spec.containers[0].image")

    @classmethod
    def good(cls, commit: str) -> bool:
        return all(pi.commit().get("commit") == commit and pi.commit().get("health") == "good"
                   for pi in cls.flock.pis)

    @classmethod
    def told(cls) -> str:
        return "\n".join([json.dumps(cls.pi1.commit()), *cls.pi1.events()[-20:],
                          cls.kubectl("get", "pods,helmcharts,jobs", "-A")])

    def test_1_all_of_it_runs_and_every_pi_shows_it(self) -> None:
        self.assertEqual(self.value("configmap", "page", ".data.text"), "hello")
        self.assertEqual(self.greeting(), "hello")
        self.assertEqual(self.value("secret", "login", ".data.password"), "Y2hhbmdlbWU=")
        web = eventually(lambda: self.pi2.app("web"), self.pi2.headline)
        self.assertEqual((web["kind"], web["namespace"], web["ready"], web["desired"]),
                         ("Deployment", "web", 1, 1))
        self.assertEqual(self.pi2.app("greeting-hello")["ready"], 1)
        self.assertEqual(self.pi2.status()["waitingForK3s"], [])
        self.assertTrue(self.pi1.has_event("MetalLB", "skipped"))
        self.assertIn("k3s", self.pi2.ctl("apps").stdout)
        self.assertIn("Covey already manages", self.pi1.agentctl("k3s", "adopt", "--dry-run"))

    def test_2_what_somebody_edits_or_deletes_is_put_back(self) -> None:
        self.kubectl("set", "image", "-n", "web", "deployment/web", "main=registry.test/other:1")
        eventually(lambda: self.image() == IMAGE, self.told)
        self.kubectl("delete", "-n", "web", "configmap", "page")
        eventually(lambda: self.value("configmap", "page", ".data.text") == "hello", self.told)
        self.assertTrue(self.pi1.has_event("Deployment web/web", "kubectl-set", "it is reverted"))

    def test_3_a_commit_that_does_not_start_goes_back(self) -> None:
        bad = self.flock.push({"apps/web/deployment.yaml": deployment("web", "registry.test/no:1")})
        eventually(lambda: self.pi2.commit().get("givenUp") == bad, self.told, START_S)
        self.assertIn("registry.test/no:1 cannot be pulled",
                      str(self.pi1.has_event("Rolling back")))
        eventually(lambda: self.image() == IMAGE, self.told)
        self.assertEqual(self.pi1.commit()["givenUp"], bad)

    def test_3_a_chart_whose_pod_does_not_start_goes_back(self) -> None:
        release = FILES["apps/hello/release.yaml"]
        bad = self.flock.push({"apps/hello/release.yaml": release.replace(
            "say: hello", "say: bye, image: 'registry.test/none:1'")})
        eventually(lambda: self.pi1.commit().get("givenUp") == bad, self.told, START_S)
        self.assertTrue(self.pi1.has_event("greeting-hello", "none:1 cannot be pulled"))
        eventually(lambda: self.greeting() == "hello", self.told, START_S)
        self.assertIn("of-chart-", self.pi2.ctl("apps").stdout)
        self.flock.write({"apps/hello/release.yaml": release})

    def test_3_a_chart_that_helm_fails_at_goes_back(self) -> None:
        release = FILES["apps/hello/release.yaml"]
        bad = self.flock.push({"apps/hello/release.yaml": release.replace(
            "say: hello", "say: bye, image: ''")})
        eventually(lambda: self.pi1.commit().get("givenUp") == bad, self.told, START_S)
        eventually(lambda: self.greeting() == "hello", self.told, START_S)
        eventually(lambda: self.pi2.app("greeting-hello")["state"] == "ready", self.told, START_S)
        self.assertTrue(self.pi1.has_event("greeting-hello", "Helm: ", "image: Required value"))

    def test_3_a_chart_whose_template_fails_has_the_error_of_its_log(self) -> None:
        release = FILES["apps/hello/release.yaml"]
        bad = self.flock.push({"apps/hello/release.yaml": release.replace(
            "say: hello", "say: '['")})
        eventually(lambda: self.pi1.has_event("greeting-hello", "Helm: ", "YAML parse error"),
                   self.told, START_S)
        eventually(lambda: self.pi1.commit().get("givenUp") == bad, self.told, START_S)
        eventually(lambda: self.pi2.app("greeting-hello")["state"] == "ready", self.told, START_S)
        self.flock.write({"apps/hello/release.yaml": release})

    def test_4_what_leaves_the_repository_goes_but_no_data(self) -> None:
        commit = self.flock.push({"apps/data/claim.yaml": None, "apps/hello/release.yaml": None,
                                  "apps/web/deployment.yaml": deployment("web")})
        eventually(lambda: self.good(commit), self.told, START_S)
        eventually(lambda: self.value("secret", "login", ".metadata.name") == "", self.told)
        eventually(lambda: self.greeting() == "", self.told, START_S)
        self.assertEqual(self.value("pvc", "data", ".metadata.name"), "data")
        self.assertTrue(self.pi1.has_event("PersistentVolumeClaim web/data", "stays"))

    def test_5_a_broken_document_is_named_and_the_rest_is_applied(self) -> None:
        """A rollback would remove the rest again, so this commit gets a long health timeout."""
        wrong = deployment("wrong", replica=2)
        other = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: other, namespace: web}\n"
        self.flock.push({"cluster.yaml": CLUSTER + "  sync: {healthTimeoutSeconds: 3600}\n",
                         "apps/more/wrong.yaml": wrong, "apps/more/other.yaml": other,
                         "apps/more/kind.yaml": "apiVersion: example.org/v1\nkind: Unicorn\n"
                                                "metadata: {name: u, namespace: web}\n"})
        eventually(lambda: self.value("configmap", "other", ".metadata.name") == "other", self.told)
        line = wrong.splitlines().index(next(x for x in wrong.splitlines() if "replica" in x)) + 1
        eventually(lambda: self.pi1.has_event(f"apps/more/wrong.yaml:{line}", ".spec.replica"),
                   self.told)
        eventually(lambda: self.pi1.has_event("Unicorn", "knows no kind"), self.told)


if __name__ == "__main__":
    main()
