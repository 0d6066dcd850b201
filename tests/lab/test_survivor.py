"""The card with the cluster key dies, and there is no backup."""

import shutil

import flock
from app_lab import AppTest, server
from flock import eventually
from https_lab import fetch_ca
from test_replace import Page

PROCFILE = "web: test -e ~/id || date +%N > ~/id; ID=$(cat ~/id) python3 serve\n"


def cluster_key(pi: flock.Pi) -> str:
    return (pi.state / "cluster.pub").read_text()


def swap_card(cluster: flock.Flock, pi: flock.Pi) -> None:
    cluster.power_off(pi)
    pi.state.rename(pi.folder / "old-card")
    cluster.power_on(pi)


def await_voters(pi: flock.Pi, *names: str) -> None:
    eventually(lambda: {vote["voter"] for one in pi.flock.pis for vote in one.vip().get("votes", [])
                        if vote["grantedMs"]} == set(names), pi.vip, 2 * flock.WAIT_S)


class TwoPis(AppTest, Page):
    def test_1_not_while_the_holder_runs(self) -> None:
        self.assertIn("run it on pi1", self.pi2.ctl("node", "replace", "pi1", "--force").stderr)
        self.assertFalse((self.pi2.state / "next-keys").exists())

    def check_a_foreign_key_is_refused(self) -> None:
        self.flock.must(self.pi1, "init")
        token = self.flock.must(self.pi1, "token", "create").stdout
        self.assertIn("node replace", self.pi2.ctl("join", "-", input=token).stderr)
        self.assertIn("another cluster", self.pi2.ctl("join", "--new-key", "-", input=token).stderr)
        self.assertFalse((self.pi2.state / "next-keys").exists())
        self.pi1.kill()
        self.pi1.erase()
        self.pi1.start()

    def check_only_root_changes_the_key(self) -> None:
        (self.pi2.run / "agent.sock").chmod(0o666)  # as for the group covey
        for words in (("node", "replace", "pi1"), ("join", "--new-key", "covey1-x")):
            self.assertIn("only root", self.pi2.ctl(*words, user="nobody").stderr)

    def test_2_one_command_and_one_join(self) -> None:
        self.flock.must(self.pi1, "drain")  # so that the data is on pi2
        self.push("notes", {**server("v1"), "Procfile": PROCFILE})
        self.config("notes", "seal", "WORD", input="hidden")
        self.expect("notes", "/WORD", "v1 hidden")
        self.flock.must(self.pi1, "undrain")
        self.pull()
        self.flock.apply({"apps/kept/kept.yaml": flock.fixture(
            "kept", ["sleep", "1d"], data="keep", nodeSelector={"covey.dev/node": "pi1"},
            backup={"stop": True, "schedule": "0 0 29 2 *"})})
        self.flock.await_votes()
        data, authority = self.get("notes", "/ID"), fetch_ca(self.flock, self.pi1)
        pid = self.pi2.instances()["notes.0"]["pid"]

        swap_card(self.flock, self.pi1)
        eventually(lambda: "node replace pi1" in self.pi2.ctl("token", "create").stderr, "no hint")
        self.assertEqual(self.pi2.ctl("node", "replace", "pi2").status, 6)
        self.check_a_foreign_key_is_refused()
        self.check_only_root_changes_the_key()
        offsite_name = self.pi2.get("/v1/offsite?optional=1")["cluster"]
        self.follow("## Replace the node with the cluster key")
        await_voters(self.pi2, "pi1", "pi2")
        self.assertEqual(self.pi2.instances()["notes.0"]["pid"], pid)
        for pi in self.flock.pis:
            self.assertEqual(pi.get("/v1/offsite?optional=1")["cluster"], offsite_name)
        eventually(lambda: fetch_ca(self.flock, self.pi1) == authority, "the CA has changed")
        self.assertEqual(sorted(node["name"] for node in self.pi1.items_of("node", "list")),
                         ["pi1", "pi1", "pi2"])
        self.push("notes", server("v2"))
        self.flock.must(self.pi2, "data", "move", "notes", "pi1")
        self.expect("notes", "/WORD", "v2 hidden")
        self.expect("notes", "/ID", data.replace("v1", "v2"))

    def check_the_old_card_exports_its_newest_data(self) -> None:
        (self.pi1.state / "instances/kept.0/note").write_text("in no copy")
        archive = str(self.flock.folder / "kept.tar.gz")
        self.flock.must(self.pi1, "data", "export", "kept", "--to", archive)
        self.assertEqual(flock.run("tar", "-xOf", archive, "files/note").stdout, "in no copy")

    def check_the_old_card_starts_no_second_cluster(self) -> None:
        for verb in ("replace", "revoke"):
            refused = self.pi1.ctl("node", verb, "pi2")
            self.assertEqual(refused.status, 6, refused.stderr)
            self.assertIn("a second cluster", refused.stderr)
        for command in ("status", "data", "doctor"):
            self.assertNotRegex(self.pi1.ctl(command).stdout,
                                "node replace|off for good|agentctl backup")

    def test_3_the_old_card_returns(self) -> None:
        self.flock.power_off(self.pi1, self.pi2)
        self.pi1.state.rename(self.pi1.folder / "new-card")
        (self.pi1.folder / "old-card").rename(self.pi1.state)
        self.flock.power_on(self.pi1)
        eventually(lambda: "may have taken it over" in str(self.pi1.app("kept")), self.pi1.headline)
        self.flock.must(self.pi1, "restore", "kept", "--accept-loss")
        eventually(lambda: "kept.0" in dict(self.pi1.processes()), self.pi1.headline,
                   2 * flock.WAIT_S)
        self.flock.power_on(self.pi2)
        eventually(lambda: "this card was replaced" in self.pi1.headline(), self.pi1.headline)
        eventually(lambda: not self.pi1.processes(), self.pi1.processes)
        eventually(lambda: "data export kept" in str(self.pi1.app("kept")),
                   lambda: self.pi1.app("kept"))
        eventually(lambda: "cluster runs" in self.get("welcome"), self.pi2.headline)
        self.assertEqual((self.pi2.vip()["owner"], self.pi1.vip()["owner"]), ("pi2", None))
        self.check_the_old_card_exports_its_newest_data()
        self.check_the_old_card_starts_no_second_cluster()
        token = self.flock.must(self.pi2, "token", "create").stdout
        self.assertIn("revoked", self.pi1.ctl("join", "--new-key", "-", input=token).stderr)

    def test_4_the_new_holder_dies_too(self) -> None:
        """The survivor has restarted, so it does not know who held the key."""
        first = cluster_key(self.pi1).split("public key = ")[1].split()[0]
        self.flock.power_off(self.pi1)
        shutil.rmtree(self.pi1.state)
        (self.pi1.folder / "new-card").rename(self.pi1.state)
        swap_card(self.flock, self.pi2)
        self.flock.power_on(self.pi1)
        self.type(self.pi1, "agentctl -q node replace pi2 | ssh pi2 agentctl join -")
        self.expect("notes", "/WORD", "v2 hidden")
        texts = [path.read_text() for path in self.pi1.state.glob("revoked-*")]
        self.assertEqual([first in text for text in texts if "first-cluster-key" in text], [True])


class ThreePis(flock.FlockTest, Page):
    make = flock.Three

    def test_a_living_member_changes_its_key_only_for_its_own_root(self) -> None:
        pi3 = self.flock.pis[2]
        self.flock.apply({"cluster.yaml": flock.CLUSTER, "apps/web/vip.yaml": flock.VIP})
        await_voters(self.pi1, "pi1", "pi2", "pi3")
        before = cluster_key(pi3)
        swap_card(self.flock, self.pi1)
        self.assertIn("add --force", self.pi2.ctl("node", "replace", "pi1").stderr)
        self.assertEqual(cluster_key(self.pi2), before)

        done = self.flock.must(self.pi2, "-q", "node", "replace", "pi1", "--force")
        self.assertIn("pi3 is cut off", done.stderr)
        self.flock.must(self.pi1, "join", "-", input=done.stdout)
        eventually(lambda: pi3.has_event("pi2 sends keys or revocations"), pi3.events)
        self.assertEqual(cluster_key(pi3), before)
        self.assertEqual([node["state"] for node in pi3.items_of("node", "list")], ["admitted"] * 3)

        self.follow("**With a third node or a witness**")
        self.assertEqual(cluster_key(pi3), cluster_key(self.pi2))
        await_voters(self.pi2, "pi1", "pi2", "pi3")
        self.flock.apply({"README.md": "all three take it"}, to=pi3)


if __name__ == "__main__":
    flock.main()
