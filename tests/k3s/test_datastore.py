"""The datastore of a server: its sealed copy, a dead card, upgrades and certificates. The server
is sqlite_server.py, because the stand-in around Kubernetes has no SQLite."""

import contextlib
import shutil
import sqlite3
import time
from typing import Any

import sqlite_server
from pi import HERE, K3sFlock, K3sPi
from release import VERSION, write_release

import flock
from flock import CLUSTER, FlockTest, eventually, main

K3S = """\
apiVersion: covey.dev/v1
kind: K3s
metadata: {name: home}
spec: {servers: [pi2], agents: {k3s: agent}}
"""
SERVER = "var/lib/rancher/k3s/server"
CONFIG = "etc/rancher/k3s/config.yaml.d/covey.yaml"
SECRET = "a-secret-of-the-cluster"


class SqlitePi(K3sPi):
    kubeconfig = "/nonexistent"
    command = "/usr/local/bin/k3s server"

    def switch_on(self) -> None:
        super().switch_on()
        shutil.copy(HERE / "sqlite_server.py", self.root / "usr/local/bin/k3s")
        (self.root / "etc/systemd/system/k3s.service").write_text(
            f"[Service]\nExecStart={self.command}\nRestartSec=1s\n")

    def sql(self, text: str) -> list[Any]:
        with contextlib.closing(sqlite3.connect(self.root / SERVER / "db/state.db")) as database:
            rows = database.execute(text).fetchall()
            database.commit()
            return rows

    def k3s_state(self) -> str:
        return next((line["state"] for line in self.status().get("k3s", [])), "")


class BarePi(SqlitePi):
    systemd = False


class SqliteFlock(K3sFlock):
    make_pi = SqlitePi


class BareFlock(K3sFlock):
    make_pi = BarePi


class Datastore(FlockTest):
    make = SqliteFlock

    @classmethod
    def prepare(cls) -> None:
        cls.flock.push({"cluster.yaml": CLUSTER, "apps/home/k3s.yaml": K3S})

    def item(self) -> dict[str, Any]:
        return next((i for i in self.pi1.items("data") if i["name"] == "k3s"), {})

    def doctor(self) -> dict[str, str]:
        return next(i for i in self.pi1.items("doctor") if i["name"] == "k3s-copies")

    def restored(self, secrets: list[Any]) -> None:
        pending = self.pi2.root / "var/lib/rancher/k3s/covey-restore"
        eventually(lambda: not pending.exists() and self.pi1.k3s_state() == "runs"
                   and (self.pi2.root / SERVER / "tls/client-admin.crt").exists(),
                   self.pi1.k3s_state)
        self.assertEqual(self.pi2.sql("SELECT value FROM kine WHERE name = 'secret'"), secrets)

    def replace_card(self) -> None:
        self.change_card()
        eventually(lambda: "agentctl restore k3s " in self.pi1.k3s_state(), self.pi1.k3s_state)
        self.assertFalse((self.pi2.root / SERVER).exists(), "it does not start empty")

    def change_card(self) -> None:
        self.pi2.power_off()
        self.pi2.process.wait()
        for folder in (self.pi2.root, self.pi2.state, self.pi2.run):
            shutil.rmtree(folder)
        self.pi2.start()
        token = self.flock.must(self.pi1, "-q", "node", "replace", "pi2").stdout
        self.flock.must(self.pi2, "join", "-", input=token)

    def test_1_a_sealed_copy_is_made_by_itself(self) -> None:
        copies = eventually(lambda: self.item().get("copies"), self.pi2.events, 60)
        self.assertEqual((self.item()["node"], copies[0]["node"]), ("pi2", "pi1"))
        self.assertEqual(self.doctor()["result"], "ok")
        self.pi2.sql(f"INSERT INTO kine VALUES ('secret', '{SECRET}')")
        self.flock.must(self.pi1, "data", "backup", "k3s")
        password = (self.pi2.root / SERVER / "token").read_text().strip().rpartition(":")[2]
        files = [file for file in (self.pi1.state / "data").rglob("*") if file.is_file()]
        self.assertIn("datastore.sealed", [file.name for file in files])
        for file in files:
            self.assertNotIn(SECRET.encode(), file.read_bytes())
            self.assertNotIn(password.encode(), file.read_bytes())

    def test_1_it_is_verified_and_becomes_overdue(self) -> None:
        eventually(lambda: self.item().get("lastVerified"), self.item)
        backed_up = self.pi2.state / "data/k3s/backed-up"
        self.assertGreater(int(backed_up.read_text()), 0)
        backed_up.write_text(str(int(time.time()) - 31 * 3600))
        eventually(lambda: "K3sBackupOverdue" in self.pi1.ctl("alerts").stdout, self.pi1.headline)
        self.assertIn("the backup of k3s' data is overdue", self.pi1.headline())
        self.pi2.kill()  # an agent that starts makes up for the last night
        self.pi2.start()
        eventually(lambda: int(backed_up.read_text()) > time.time() - 3600, self.pi2.events, 60)
        eventually(lambda: "overdue" not in self.pi1.headline(), self.pi1.headline)

    def test_2_a_running_server_goes_back_and_forth(self) -> None:
        self.pi2.sql("UPDATE kine SET value = 'later' WHERE name = 'secret'")
        self.flock.must(self.pi1, "restore", "k3s", self.item()["copies"][0]["id"])
        self.restored([(SECRET,)])
        aside = self.item()["others"][0]["id"]
        self.flock.must(self.pi1, "restore", "k3s", aside)
        self.restored([("later",)])
        self.flock.must(self.pi1, "data", "remove", "k3s", aside, "--yes")
        self.assertNotIn(aside, [other["id"] for other in self.item()["others"]])

    def test_3_a_new_card_waits_and_is_restored(self) -> None:
        token = (self.pi2.root / SERVER / "token").read_text()
        self.replace_card()
        self.flock.must(self.pi1, "restore", "k3s")
        self.restored([(SECRET,)])
        self.assertEqual((self.pi2.root / SERVER / "token").read_text(), token)

    def test_4_an_empty_cluster_does_not_outrank_the_old_one(self) -> None:
        self.replace_card()
        old = self.item()["copies"][0]
        self.flock.must(self.pi1, "restore", "k3s", "--empty")
        eventually(lambda: self.item()["copies"][0]["folder"] != old["folder"], self.pi2.events, 60)
        refused = self.pi1.ctl("restore", "k3s")
        self.assertNotEqual(refused.status, 0)
        self.assertIn(old["id"], refused.stdout + refused.stderr)
        self.flock.must(self.pi1, "restore", "k3s", old["id"])
        self.restored([(SECRET,)])

    def says(self, *words: str) -> None:
        eventually(lambda: self.pi2.has_event(*words), self.pi2.events, 60)

    def test_5_certificates_are_renewed_by_one_restart(self) -> None:
        file = self.pi2.root / SERVER / "tls/client-admin.crt"
        sqlite_server.issue(file, 50)
        eventually(lambda: not sqlite_server.expires_within(file, 300), self.pi2.events, 60)
        eventually(lambda: self.pi1.k3s_state() == "runs", self.pi1.k3s_state, 60)
        sqlite_server.issue(file, 20)
        self.says("the certificates of k3s expire on")
        sqlite_server.issue(file, 365)

    def test_6_upgrades_copy_first_and_neither_skip_nor_go_back(self) -> None:
        def push(version: str) -> None:
            self.flock.push({"apps/home/k3s.yaml": K3S.replace("spec: {",
                                                               f"spec: {{version: {version}, ")})

        def installed() -> str:
            return str(self.pi2.k3s("--version").stdout.split()[2])

        def install(*words: str) -> str:
            done = flock.run(*self.pi2.inside(flock.programs / "agentctl", "software", "install",
                                              "k3s", *words), check=False)
            return str(done.stdout + done.stderr)

        program = (HERE / "sqlite_server.py").read_text()
        for version in (VERSION, "v1.35.0+k3s1", "v1.36.0+k3s1"):
            write_release(self.pi2.root / "var/cache/covey/k3s", version,
                          program.replace(VERSION, version))
        self.assertIn("one minor version at a time", install("--version", "v1.36.0+k3s1"))
        push("v1.36.0+k3s1")  # the commit before it names no version
        self.says("skips a minor version")
        self.pi2.sql("REPLACE INTO kine VALUES ('secret', 'before the upgrade')")
        push("v1.35.0+k3s1")
        eventually(lambda: installed() == "v1.35.0+k3s1", self.pi2.events, 60)
        push(VERSION)
        self.says("is not downgraded")
        self.assertIn("v1.35.0+k3s1 is installed", install())
        self.pi2.sql("UPDATE kine SET value = 'after it' WHERE name = 'secret'")
        copy = max(other["id"] for other in self.item()["others"])
        install("--version", VERSION)
        self.flock.must(self.pi1, "restore", "k3s", copy)
        self.restored([("before the upgrade",)])
        self.assertEqual(installed(), VERSION)
        self.says("resolved", "is not downgraded")

    def test_6_with_a_restore_agents_restart(self) -> None:
        starts = self.pi1.root / "var/lib/rancher/agent-starts"
        (self.pi1.root / "etc/systemd/system/k3s-agent.service").write_text(
            "[Service]\nExecStart=/usr/local/bin/k3s agent\n")
        self.flock.push({"apps/home/k3s.yaml": K3S.replace(", agents: {k3s: agent}", "")})
        before = eventually(lambda: starts.exists() and starts.read_text(), self.pi1.events, 60)
        self.flock.must(self.pi1, "data", "backup", "k3s")
        self.flock.must(self.pi1, "restore", "k3s", self.item()["copies"][0]["id"])
        eventually(lambda: starts.read_text() != before, self.pi1.events, 120)
        self.flock.push({"apps/home/k3s.yaml": K3S})
        eventually(lambda: len(self.pi1.status()["k3s"]) == 1, self.pi1.events)
        self.pi1.systemctl("stop", "k3s-agent.service")

    def test_7_a_new_first_server_of_several_joins_the_others(self) -> None:
        token = self.pi1.root / SERVER / "token"
        self.flock.push({"apps/home/k3s.yaml": K3S.replace("[pi2]", "[pi2, pi1]")})
        eventually(token.exists, self.pi1.events, 60)
        self.pi2.command = "sleep infinity"  # the configuration stays while k3s is not ready
        self.change_card()
        config = self.pi2.root / CONFIG
        eventually(lambda: config.exists() and config.read_text(), self.pi2.events, 60)
        self.assertIn(f"server: https://{self.pi1.address}:6443", config.read_text())
        self.assertIn(token.read_text().strip(), config.read_text())
        self.assertNotIn("cluster-init", config.read_text())


class WithoutSystemd(Datastore):
    make = BareFlock
    test_1_it_is_verified_and_becomes_overdue = None
    test_3_a_new_card_waits_and_is_restored = None
    test_4_an_empty_cluster_does_not_outrank_the_old_one = None
    test_6_upgrades_copy_first_and_neither_skip_nor_go_back = None
    test_6_with_a_restore_agents_restart = None
    test_7_a_new_first_server_of_several_joins_the_others = None


if __name__ == "__main__":
    main()
