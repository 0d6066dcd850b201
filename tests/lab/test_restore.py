"""pi2 gets a new card, and then pi1 is restored from a backup that is older than that change."""

import test_replace
from flock import eventually, fixture, main


class Restored(test_replace.Cards):
    def replace_pi2(self) -> None:
        self.card_dies(self.pi2)
        self.new_card(self.pi2)
        self.follow("## Replace a failed node")

    def restore_pi1(self) -> None:
        self.card_dies(self.pi1)
        self.new_card(self.pi1)
        self.follow("**With a new SD card**")

    def test_from_before_the_replacement(self) -> None:
        """pi1 knows neither the new pi2 nor the new traffic key, nor who votes."""
        self.follow("## Back up the cluster key")
        self.replace_pi2()
        self.flock.settle()
        self.assertFalse(self.pi2.has_event("pi2 was revoked"))
        self.restore_pi1()
        self.flock.owner()
        self.flock.settle()
        eventually(lambda: [node["id"] for node in self.pi1.status()["nodes"] if not node["self"]]
                   == [self.pi2.status()["self"]["id"]], self.pi1.headline)

    def test_from_before_the_new_card_has_joined(self) -> None:
        """The permission to read the old card's secrets is part of the backup."""
        secret = self.flock.must(self.pi1, "secret", "seal", "db", "word", "--node", "pi1",
                                 "--node", "pi2", input="hunter2").stdout
        user = fixture("user", ["sleep", "1d"], nodeSelector={"disk": "sd"},
                       env=[{"name": "WORD", "value": "${secret:db/word}"}])
        commit = self.flock.apply({"apps/db/secret.yaml": secret, "apps/db/user.yaml": user})
        self.card_dies(self.pi2)
        token = self.flock.must(self.pi1, "-q", "node", "replace", "pi2").stdout
        self.follow("## Back up the cluster key")
        self.restore_pi1()
        self.new_card(self.pi2)
        self.flock.must(self.pi2, "join", "-", input=token)
        self.flock.settle(commit)
        eventually(lambda: self.pi2.instances("user").get("user.0", {}).get("state") == "ready",
                   self.pi2.headline)


if __name__ == "__main__":
    main()
