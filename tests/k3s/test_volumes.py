"""Volumes of local-path are listed, copied by annotation and restored, under real pods. The
stand-in has no provisioner, so the test makes each volume as local-path does. Then each Pi gets
a new card."""

import json
import random
import shutil
from pathlib import Path
from typing import Any

from pi import START_S, K3sFlock

from flock import CLUSTER, FlockTest, eventually, main

K3S = """\
apiVersion: covey.dev/v1
kind: K3s
metadata: {name: home}
spec: {servers: [pi1], version: v1.34.3+k3s1}
"""
VOLUME = "pvc-0d1f6a52-3f0e-4f0b-9a57-6d2b1c9e7a10"
DIRECTORY = f"var/lib/rancher/k3s/storage/{VOLUME}_default_orders"
KUBELET = "var/lib/rancher/k3s/agent/kubelet.kubeconfig"  # once its password is accepted
NAME = "default_orders"
# The file "running" exists while the pod runs.
PROGRAM = "trap 'rm /data/running; exit' TERM; touch /data/running; sleep 9999 & wait"
OBJECTS = [
    {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": VOLUME}, "spec": {
        "capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"],
        "local": {"path": f"/{DIRECTORY}"}, "nodeAffinity": {"required": {"nodeSelectorTerms": [
            {"matchExpressions": [
                {"key": "kubernetes.io/hostname", "operator": "In", "values": ["pi2"]}]}]}}}},
    {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "orders"}, "spec": {
        "accessModes": ["ReadWriteOnce"], "volumeName": VOLUME,
        "resources": {"requests": {"storage": "1Gi"}}}},
    {"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "db"}, "spec": {
        "selector": {"matchLabels": {"app": "db"}}, "template": {
            "metadata": {"labels": {"app": "db"}}, "spec": {
                "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "orders"}}],
                "containers": [{"name": "db", "image": "registry.test/busybox:1",
                                "command": ["sh", "-c", PROGRAM],
                                "volumeMounts": [{"name": "data", "mountPath": "/data"}]}]}}}}]


class Volumes(FlockTest):
    make = K3sFlock

    @classmethod
    def prepare(cls) -> None:
        for pi in cls.flock.pis:
            pi.offer()
        commit = cls.flock.push({"cluster.yaml": CLUSTER, "apps/home/k3s.yaml": K3S})
        for pi in cls.flock.pis:
            cls.flock.must(pi, "--timeout", str(START_S), "wait", "healthy", f"commit={commit}")
        cls.directory = cls.pi2.root / DIRECTORY
        cls.directory.mkdir(parents=True)
        (cls.directory / "orders").write_text("20 orders")
        shutil.chown(cls.directory / "orders", 999, 999)
        cls.kubectl("apply", "-f", "-",
                    input=json.dumps({"apiVersion": "v1", "kind": "List", "items": OBJECTS}))
        cls.pod_reads("20 orders")

    @classmethod
    def kubectl(cls, *words: str, **options: Any) -> str:
        return str(cls.pi1.k3s("kubectl", *words, **options).stdout)

    @classmethod
    def pod_reads(cls, text: str) -> None:
        """kubectl exec works before the kubelet reports the pod as ready, which a dump needs."""
        eventually(lambda: cls.kubectl("exec", "db-0", "--", "cat", "/data/orders", "/data/running",
                                       check=False) == text
                   and (cls.directory / "running").exists()
                   and " 1/1 " in cls.kubectl("get", "pod", "db-0", check=False),
                   lambda: cls.kubectl("describe", "pod", "db-0", check=False), START_S, pause=1)

    def annotate(self, *annotations: str) -> None:
        self.kubectl("annotate", "--overwrite", "pvc", "orders", *annotations)

    def item(self) -> dict[str, Any]:
        return next((i for i in self.pi1.items("data") if i["name"] == NAME), {})

    def newest_copy(self) -> Path:
        return Path(self.pi1.state, self.item()["copies"][0]["path"], "files")

    def doctor(self) -> dict[str, str]:
        return next(i for i in self.pi1.items("doctor") if i["name"] == "k3s-copies")

    def test_1_a_volume_without_a_copy_is_named(self) -> None:
        self.assertEqual((self.item()["kind"], self.item()["node"]), ("Volume", "pi2"))
        self.assertEqual(self.doctor()["result"], "warning")
        self.assertIn(NAME, self.doctor()["evidence"])
        self.assertIn("covey.dev/backup", self.pi1.ctl("data", "backup", NAME).stderr)

    def test_2_the_nightly_job_copies_an_annotated_volume(self) -> None:
        self.annotate("covey.dev/backup=files")
        self.pi2.kill()  # an agent that starts makes up for the last night
        self.pi2.start()
        eventually(lambda: self.item().get("copies"), self.pi2.events, START_S)
        self.assertTrue((self.newest_copy() / "running").exists())
        self.assertEqual(self.doctor()["result"], "ok")
        eventually(lambda: self.item().get("lastVerified"), self.item)
        backed_up = self.pi2.state / "data/k3s/backed-up"  # written after pi1 has the copy
        eventually(lambda: backed_up.exists() and int(backed_up.read_text()) > 0, self.pi2.events)

    def test_3_a_database_is_copied_with_its_pod_stopped(self) -> None:
        self.annotate("covey.dev/backup=stop")
        self.flock.must(self.pi1, "data", "backup", NAME)
        self.assertEqual([file.name for file in self.newest_copy().iterdir()], ["orders"])
        self.assertNotIn("covey.dev/backup", self.kubectl("get", "node", "pi2", "-o", "json"))
        self.pod_reads("20 orders")

    def test_4_a_lost_volume_is_restored(self) -> None:
        shutil.rmtree(self.directory)
        self.flock.must(self.pi1, "restore", NAME, self.item()["copies"][0]["id"])
        self.pod_reads("20 orders")
        self.assertEqual((self.directory / "orders").stat().st_uid, 999)

    def test_5_a_dump_is_restored_and_a_failed_restore_changes_nothing(self) -> None:
        self.annotate("covey.dev/backup=dump", "covey.dev/backup-command=cat /data/orders",
                      "covey.dev/restore-command=echo broken >&2; false")
        self.flock.must(self.pi1, "data", "backup", NAME)
        (self.directory / "orders").write_text("21 orders")
        folder = self.item()["copies"][0]["folder"]
        failed = self.pi1.ctl("restore", NAME, self.item()["copies"][0]["id"])
        self.assertIn("broken", failed.stderr)
        self.assertNotEqual(failed.status, 0)
        self.pod_reads("21 orders")
        self.assertEqual(self.item()["folder"], folder)
        self.annotate("covey.dev/restore-command=cat >/data/orders")
        self.flock.must(self.pi1, "restore", NAME, self.item()["copies"][0]["id"])
        self.pod_reads("20 orders")
        aside = Path(self.pi2.root, self.item()["others"][0]["path"][1:])
        self.assertEqual((aside / "orders").read_text(), "21 orders")

    def test_5_a_large_dump_is_complete_in_both_directions(self) -> None:
        """Plain kubectl exec can lose the end of either stream and still exit with 0."""
        dump = random.Random(1).randbytes(40 << 20)
        (self.directory / "table").write_bytes(dump)
        self.annotate("covey.dev/backup=dump", "covey.dev/backup-command=cat /data/table",
                      "covey.dev/restore-command=cat >/data/table")
        self.flock.must(self.pi1, "data", "backup", NAME)
        self.assertTrue((self.newest_copy() / "dump").read_bytes() == dump)
        self.flock.must(self.pi1, "restore", NAME, self.item()["copies"][0]["id"])
        self.assertTrue((self.directory / "table").read_bytes() == dump)

    def is_ready(self, node: str) -> bool:
        return " Ready" in self.kubectl("get", "node", node, check=False)

    def test_6_an_agents_new_card_joins_and_its_volumes_are_named(self) -> None:
        self.pi2.power_off()
        self.pi2.process.wait()
        for folder in (self.pi2.root, self.pi2.state, self.pi2.run):
            shutil.rmtree(folder)
        self.pi2.start()
        self.pi2.offer()
        replaced = self.flock.must(self.pi1, "-q", "node", "replace", "pi2")
        self.flock.must(self.pi2, "join", "-", input=replaced.stdout)
        eventually(lambda: (self.pi2.root / KUBELET).exists() and self.is_ready("pi2"),
                   self.pi1.headline, START_S)
        self.assertIn(f"Volumes on the old card: {NAME}.", replaced.stderr)

    def test_7_an_agent_joins_the_new_cluster_of_its_server(self) -> None:
        """Its unit stays active all the time."""
        self.pi1.power_off()
        self.pi1.process.wait()
        for folder in ("var/lib/rancher", "etc/rancher", "var/lib/kubelet"):
            shutil.rmtree(self.pi1.root / folder)
        self.pi1.start()
        eventually(lambda: self.is_ready("pi2"), self.pi1.headline, 2 * START_S)
        self.assertTrue(self.pi1.has_event("pi2 has not joined k3s"))
        eventually(lambda: self.pi1.status()["health"] == "ok", self.pi1.headline, START_S)


if __name__ == "__main__":
    main()
