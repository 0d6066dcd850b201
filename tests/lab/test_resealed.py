"""A Pi's card dies, and there were secrets for it: a person says whether the new card may read
them."""

import json

import test_replace
from flock import eventually, fixture, main


class Resealed(test_replace.Cards):
    def user(self, **spec: object) -> str:
        return fixture("user", ["sleep", "1d"], replicas=2,
                       env=[{"name": "WORD", "value": "${secret:db/word}"}], **spec)

    def push_secret(self) -> None:
        secret = self.flock.must(self.pi1, "secret", "seal", "db", "word", "--node", "pi1",
                                 "--node", "pi2", input="hunter2").stdout
        self.flock.apply({"apps/db/secret.yaml": secret, "apps/db/user.yaml": self.user()})

    def runs_on_both(self) -> None:
        eventually(lambda: {i["node"] for i in self.pi1.instances("user").values()
                            if i["state"] == "ready"} == {"pi1", "pi2"},
                   lambda: json.dumps(self.pi1.app("user")))

    def test_secrets_come_with_the_name(self):
        """Whoever types node replace allows the new card to read what the old one did, for good."""
        self.push_secret()
        self.card_dies(self.pi2)
        self.new_card(self.pi2)
        self.follow("## Replace a failed node")
        self.runs_on_both()
        self.pi2.kill()
        self.pi2.start()
        self.flock.settle(self.flock.push({"apps/db/user.yaml": self.user(stopSignal="SIGINT")}))
        self.runs_on_both()
        self.assertNotIn("cannot open", self.pi1.headline())

    def test_secrets_of_the_old_card(self):
        """Where nobody has allowed it they are not sealed to the new one: no workload goes there
        for nothing, and people are told what to type."""
        self.push_secret()
        self.card_dies(self.pi2)
        self.new_card_unsealed()
        headline = eventually(lambda: "cannot open" in (text := self.pi1.headline()) and text,
                              self.pi1.headline)
        command = headline.partition("agentctl ")[2].partition(", ")[0]
        self.assertEqual(command, "secret rotate apps/db/secret.yaml --keep-values")
        self.flock.must(self.pi1, *command.split(), cwd=self.flock.desired)
        self.flock.settle(self.flock.push({}))
        self.runs_on_both()

    def new_card_unsealed(self):
        self.new_card(self.pi2)
        refused = self.pi2.ctl("join", "-", input=self.pi1.ctl("token", "create").stdout)
        self.assertIn("On pi1: agentctl node replace pi2", refused.stderr)
        self.flock.must(self.pi1, "node", "revoke", "pi2")
        self.flock.must(self.pi2, "join", "-", input=self.pi1.ctl("token", "create").stdout)
        eventually(lambda: "pi2 cannot open the secret db" in self.pi1.status()["headline"],
                   self.pi1.headline)
        eventually(lambda: [i["node"] for i in self.pi1.instances("user").values()
                            if i["state"] == "ready"] == ["pi1", "pi1"],
                   lambda: json.dumps(self.pi1.app("user")))


if __name__ == "__main__":
    main()
