"""What runs in k3s is seen, heard and steered as native workloads are: pods and their logs,
suspended apps, drift that stays."""

import json
import subprocess
from typing import Any

from pi import START_S, K3sFlock
from test_objects import IMAGE, deployment

from flock import CLUSTER, FlockTest, eventually, main

TOLD = 96  # objects
SYNC = CLUSTER + "  sync: {healthTimeoutSeconds: 0, drift: '%s'}\n"
K3S = """\
apiVersion: covey.dev/v1
kind: K3s
metadata: {name: home}
spec: {servers: [pi1], agents: {disk: none}}
"""


NAMESAKE = """\
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: web, namespace: kube-public}
spec:
  replicas: 0
  serviceName: web
  selector: {matchLabels: {app: namesake}}
  template:
    metadata: {labels: {app: namesake}}
    spec: {containers: [{name: main, image: "registry.test/busybox:1"}]}
"""


def web(text: str) -> str:
    return json.dumps({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "page"},
                       "data": {"text": text}})


class Picture(FlockTest):
    make = K3sFlock

    @classmethod
    def prepare(cls) -> None:
        labels = {"app": "web"}
        container = {"name": "main", "image": IMAGE, "imagePullPolicy": "IfNotPresent",
                     "command": ["sh", "-c", "echo it runs; exec sleep 1d"]}
        runs = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"},
                "spec": {"selector": {"matchLabels": labels}, "template": {
                    "metadata": {"labels": labels},
                    "spec": {"terminationGracePeriodSeconds": 0, "containers": [container]}}}}
        cls.flock.push({"cluster.yaml": CLUSTER, "apps/home/k3s.yaml": K3S,
                                    "apps/web/web.yaml": json.dumps(runs),
                                    "apps/web/page.yaml": web("one"),
                                    "apps/web/other.yaml": NAMESAKE})
        eventually(lambda: cls.pi1.has_event("k3s has not started here yet"), cls.told, START_S)
        cls.pi1.install()
        eventually(lambda: cls.pi1.commit().get("health") == "good", cls.told, START_S)
        cls.first = cls.pi1.app("web")

    @classmethod
    def kubectl(cls, *words: str) -> str:
        done: subprocess.CompletedProcess[str] = cls.pi1.k3s("kubectl", *words, check=False)
        return done.stdout

    @classmethod
    def text(cls) -> str:
        return cls.kubectl("get", "configmap", "page", "-o", "jsonpath={.data.text}")

    @classmethod
    def told(cls) -> str:
        return "\n".join([cls.pi1.headline(), json.dumps(cls.pi1.commit()), *cls.pi1.events()[-20:],
                          cls.kubectl("get", "pods", "-A")])

    def pods(self) -> list[dict[str, Any]]:
        """As another Pi than the server of k3s tells them."""
        return (self.pi2.app("web") or {}).get("pods", [])

    def ask(self, node: str, path: str) -> str:
        """The page of a Pi."""
        address = {"pi1": self.pi1, "pi2": self.pi2}[node].address
        return self.flock.inside("client", "curl", "-sS", f"http://{address}:8800{path}").stdout

    def edit(self, text: str) -> None:
        self.kubectl("patch", "configmap", "page", "-p", json.dumps({"data": {"text": text}}))

    def test_1_no_commit_is_good_before_k3s_has_begun(self) -> None:
        self.assertEqual((self.first or {}).get("state"), "ready", "it was good too early")

    def test_2_pods_are_seen_and_heard(self) -> None:
        pod = eventually(lambda: next((p for p in self.pods() if p["state"] == "ready"), None),
                         self.told)
        self.assertEqual((pod["owner"], pod["node"]), ("Deployment/web", "pi1"))
        shown = self.pi2.ctl("apps").stdout
        self.assertRegex(shown, rf"web +k3s +ready 1/1.*\n +{pod['name']} +pi1 +ready")
        eventually(lambda: "it runs" in self.pi2.ctl("logs", "web").stdout,
                   lambda: self.pi2.ctl("logs", "web").stderr)
        self.assertIn("it runs", self.pi2.ctl("logs", pod["name"]).stdout)
        eventually(lambda: f"<b>{pod['name']}</b> on pi1: ready" in self.ask("pi2", "/apps"),
                   lambda: self.ask("pi2", "/apps"))

    def test_2_get_lists_them(self) -> None:
        said = self.pi2.ctl("get").stdout
        self.assertRegex(said, r"Deployment +web")
        self.assertRegex(said, r"StatefulSet +web")

    def test_2_who_takes_the_kubeconfig_is_seen(self) -> None:
        self.flock.must(self.pi1, "kubeconfig")
        self.assertFalse(self.pi1.has_event("was given the administrator's kubeconfig"))
        self.assertIn("server: https://", self.flock.must(self.pi2, "kubeconfig").stdout)
        eventually(lambda: self.pi1.has_event("pi2 was given the administrator's kubeconfig"),
                   self.told)

    def test_2_prometheus_is_led_to_k3s_own_metrics(self) -> None:
        found = {}
        for target in json.loads(self.ask("pi2", "/v1/targets")):
            labels = target["labels"]
            if labels["job"] == "k3s":
                self.assertEqual(target["targets"], ["10.77.0.11:8800"])
                found[labels["instance"]] = self.ask("pi1", f"{labels['__metrics_path__']}?of="
                                                     f"{labels['__param_of']}&node=pi1")
        self.assertEqual(sorted(found), ["apiserver.pi1", "cadvisor.pi1", "kubelet.pi1"])
        self.assertIn("apiserver_request_total{", found["apiserver.pi1"])
        self.assertNotIn("_bucket{", found["apiserver.pi1"])
        self.assertIn("kubelet_running_pods", found["kubelet.pi1"])
        self.assertIn("container_memory_working_set_bytes{", found["cadvisor.pi1"])

    def test_2_objects_of_one_name_have_series_of_their_own(self) -> None:
        lines = [line.rpartition(" ")[0] for line in self.ask("pi1", "/metrics").splitlines()
                 if line.startswith("covey_workload_replicas{")]
        self.assertEqual(len(lines), len(set(lines)), lines)
        self.assertIn('covey_workload_replicas{workload="web",namespace="kube-public",'
                      'kind="StatefulSet"}', lines)

    def test_3_drift_stays_where_it_may(self) -> None:
        self.flock.apply({"cluster.yaml": SYNC % "warn"})
        self.edit("by hand")
        eventually(lambda: self.pi1.has_event("ConfigMap", "left as it is (drift: warn)"),
                   self.told)
        eventually(lambda: "drift: warn" in self.pi2.headline(), self.told)
        self.assertEqual(self.text(), "by hand")
        self.pi1.kill()  # nor does a new agent put it back
        self.pi1.start()
        eventually(lambda: self.pods(), self.told, START_S)
        self.assertEqual(self.text(), "by hand")
        self.flock.apply({"cluster.yaml": SYNC % "correct"})
        eventually(lambda: self.text() == "one", self.told)

    def test_4_commits_do_not_reach_a_suspended_app(self) -> None:
        self.flock.must(self.pi2, "suspend", "web", "--reason", "it is being moved")
        eventually(lambda: "web is suspended by pi2" in self.pi1.ctl("apps").stdout, self.told)
        commit = self.flock.push({"apps/web/page.yaml": web("two"), "apps/more/other.yaml":
                                  web("other").replace('"page"', '"other"')})
        eventually(lambda: "other" in self.kubectl("get", "configmap", "other"), self.told)
        self.assertEqual(self.text(), "one")
        self.edit("by hand")
        eventually(lambda: self.text() == "one", self.told)
        self.assertIn("web is suspended by pi2", self.pi1.ctl("apps").stdout)
        self.flock.must(self.pi1, "resume", "web")
        eventually(lambda: self.text() == "two", self.told)
        self.assertEqual(self.pi1.commit()["commit"], commit)

    def test_4_why_a_pod_does_not_start(self) -> None:
        huge = json.loads(deployment("huge"))
        huge["spec"]["template"]["spec"]["containers"][0]["resources"] = {
            "requests": {"memory": "1Ti"}}
        alien = json.loads(deployment("alien"))  # the kernel cannot execute its program
        pod = alien["spec"]["template"]["spec"]
        pod["volumes"] = [{"name": "bin", "configMap": {"name": "alien", "defaultMode": 0o755}}]
        pod["containers"][0].update(command=["/alien/run"],
                                    volumeMounts=[{"name": "bin", "mountPath": "/alien"}])
        program = {"apiVersion": "v1", "kind": "ConfigMap", "data": {"run": "no program"},
                   "metadata": {"name": "alien", "namespace": "web"}}
        ill = {"apps/ill/huge.yaml": json.dumps(huge),
               "apps/ill/alien.yaml": f"{json.dumps(alien)}\n---\n{json.dumps(program)}",
               "apps/ill/brief.yaml": deployment("brief", command="exit 3"),
               "apps/ill/space.yaml": "apiVersion: v1\nkind: Namespace\nmetadata: {name: web}\n"}
        self.flock.push(ill)
        for name, why in (("huge", "Insufficient memory"), ("brief", "keeps crashing"),
                          ("alien", "has no build for the architecture of pi1")):
            eventually(lambda name=name, why=why: why in self.pi2.ctl("apps", name).stdout,
                       lambda name=name: self.pi2.ctl("apps", name).stdout, START_S)
        self.assertNotEqual(self.pi2.status()["health"], "ok")
        self.flock.apply(dict.fromkeys(ill))

    def test_4_a_file_of_dashboards(self) -> None:
        """As kube-prometheus has it: one list, of 1.6 MB."""
        boards = [json.loads(web("x" * 50_000).replace("page", f"board-{n}")) for n in range(32)]
        self.flock.push({"apps/boards/all.yaml": json.dumps(
            {"apiVersion": "v1", "kind": "ConfigMapList", "items": boards})}, to=self.pi2)
        eventually(lambda: self.kubectl("get", "configmaps", "-o", "name").count("board-") == 32,
                   self.told, START_S)

    def test_5_the_headline_is_true_of_more_objects_than_the_flock_is_told(self) -> None:
        def jobs(names: list[str], **wrong: int) -> str:
            pod = {"restartPolicy": "Never", "containers": [{"name": "a", "image": IMAGE}]}
            return "\n---\n".join(json.dumps({
                "apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": name},
                "spec": {"jobTemplate": {"spec": {"template": {"spec": pod}}},
                         "schedule": "@yearly", **wrong}}) for name in names)

        many = [f"a{n}" for n in range(TOLD)]
        self.flock.push({"apps/many/a.yaml": jobs(many, misspelt=1)})
        eventually(lambda: all(self.pi2.app(name) for name in (many[0], many[-1])), self.told,
                   START_S)
        self.flock.push({"apps/many/z.yaml": jobs(["last"], misspelt=1)})
        eventually(lambda: self.pi1.has_event("CronJob default/last", "is rejected"), self.told,
                   START_S)
        self.flock.push({"apps/many/a.yaml": jobs(many)})
        eventually(lambda: "CronJob last in k3s is not ready" in self.pi2.headline(), self.told,
                   START_S)
        self.flock.push({"apps/many/z.yaml": jobs(["last"])})
        eventually(lambda: f"All good: 2 nodes, at least {TOLD} workloads" in self.pi2.headline(),
                   self.told, START_S)


if __name__ == "__main__":
    main()
