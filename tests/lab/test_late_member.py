"""Secrets are sealed while the cluster has one Pi. A second Pi joins, and the first card dies."""

import flock
from app_lab import AppTest, server
from flock import eventually
from test_replace import Page
from test_survivor import PROCFILE


class LateMember(AppTest, Page):
    def lose_card(self, pi: flock.Pi) -> None:
        other = self.flock.other(pi)
        self.flock.power_off(pi)
        pi.erase()
        self.flock.power_on(pi)
        eventually(lambda: other.member(pi.name)["state"] not in ("alive", "suspect"),
                   other.headline)

    def seal(self, name: str, *options: str) -> str:
        return self.flock.must(self.pi1, "secret", "seal", name, "word", *options, input="x").stdout

    def list_keys(self) -> set[str]:
        return {path.name for path in self.pi2.state.glob("resealed/*")}

    def test_1_secrets_are_sealed_on_one_pi(self) -> None:
        self.follow("## Back up the cluster key")
        self.lose_card(self.pi2)
        self.assertIn("agentctl node replace", self.pi2.ctl("status").stdout)
        self.flock.must(self.pi1, "node", "revoke", "pi2", "--force")
        self.assertRegex(self.pi1.text("node", "list"), r"revoked[ -]+[0-9a-f]{16}")
        self.expect_address(self.pi1)
        self.push("notes", {**server("v1"), "Procfile": PROCFILE})
        self.config("notes", "seal", "WORD", input="hidden")
        self.pull()
        commit = self.flock.push({
            "apps/own/old.yaml": self.seal("old").replace("  scope: Cluster\n", ""),
            "apps/own/secret.yaml": self.seal("private", "--node", "pi1"),
            "apps/own/own.yaml": flock.fixture(
                "own", ["sleep", "1d"], data="keep", backup={"suspend": True},
                env=[{"name": "WORD", "value": "${secret:private/word}"}])})
        self.flock.must(self.pi1, "--timeout", "120", "wait", "healthy", f"commit={commit}")
        eventually(lambda: "The copies of notes.0" in str(self.pi1.status()), self.pi1.headline)

    def expect_address(self, pi: flock.Pi) -> None:
        eventually(lambda: pi.vip().get("owner") == pi.name, pi.vip, 2 * flock.WAIT_S)

    def test_2_the_second_pi_gets_those_for_the_cluster(self) -> None:
        self.type(self.pi1, "agentctl token create | ssh pi2 agentctl join -")
        self.flock.settle()
        self.flock.must(self.pi1, "data", "backup", "notes")
        eventually(lambda: "Only pi1 can open the secret old" in self.pi1.headline(),
                   self.pi1.headline)
        self.assertNotIn("All good", self.pi1.headline())
        self.assertFalse({"old", "private"} & self.list_keys())
        old = (self.flock.desired / "apps/own/old.yaml").read_text()
        self.flock.apply({"apps/own/old.yaml": old + "  scope: Cluster\n"})
        eventually(lambda: "old" in self.list_keys(), self.list_keys)
        eventually(lambda: "secret" not in self.pi1.headline(), self.pi1.headline)

    def test_3_copies_on_a_pi_that_is_off_are_not_denied(self) -> None:
        self.type(self.pi1, "agentctl backup later.backup")
        self.flock.power_off(self.pi1, self.pi2)
        self.flock.power_on(self.pi1)
        eventually(lambda: "may have taken it over" in self.pi1.ctl("status").stdout,
                   self.pi1.headline)
        self.flock.must(self.pi1, "restore", "notes", "--accept-loss")
        eventually(lambda: self.pi1.instances().get("notes.0", {}).get("state") == "ready",
                   self.pi1.headline, 2 * flock.WAIT_S)
        self.assertNotIn("The copies of notes.0", str(self.pi1.status()))

    def test_4_the_second_pi_is_enough(self) -> None:
        self.flock.power_off(self.pi1)
        self.flock.power_on(self.pi2)
        self.flock.must(self.pi2, "node", "revoke", "pi1", "--force")
        self.expect_address(self.pi2)
        self.flock.must(self.pi2, "restore", "notes")
        self.expect("notes", "/WORD", "v1 hidden")
        self.assertIn("the secret private", self.pi2.ctl("restore", "own", "--empty").stderr)
        file = self.flock.desired / "apps/own/old.yaml"
        self.flock.must(self.pi2, "secret", "rotate", str(file))
        self.assertRegex(file.read_text(), r'scope: Cluster\s+recipients:\s+- node: "pi2"')

    def check_restored_card_says(self, backup: str, words: str) -> None:
        self.pi1.erase()
        self.type(self.pi1, f"agentctl restore {backup}")
        self.flock.power_on(self.pi1)
        eventually(lambda: words in self.pi1.headline(), self.pi1.headline)
        self.assertNotIn("node revoke", self.pi1.ctl("status").stdout)
        self.flock.power_off(self.pi1)

    def test_5_an_outdated_key_backup_is_told(self) -> None:
        self.check_restored_card_says("pi1.backup", "an unknown Pi says that this node was")
        self.check_restored_card_says("later.backup", "pi2 says that this card was replaced")


if __name__ == "__main__":
    flock.main()
