"""A linked app on a single PostgreSQL, which becomes a pair and a single server again, as
docs/reference/databases.md says."""

import flock
from flock import eventually
from link_lab import MIGRATES, LinkTest

SINGLE = '{pair: null, replicas: 1, command: [/bin/sh, "${file:postgres.sh}", run]}'


class Single(LinkTest):
    def expect_note(self) -> None:
        eventually(lambda: self.sql("shop", "TABLE notes") == "a", self.pi1.headline, 180)

    def test_1_a_first_push_may_fail_after_the_link(self) -> None:
        self.shell("add", "postgres", "--for", "shop", "--node", "pi2")
        self.push("shop", {**MIGRATES, "migrate": f": ${{KEY:?}}; {MIGRATES['migrate']}"},
                  succeeds=False)
        self.config("shop", "set", "KEY=1")
        self.sql("shop", "INSERT INTO notes VALUES ('a')")
        self.expect_note()
        self.assertRegex(self.shell("status", check=False).stdout, r"\nshop +\w{10} +see postgres ")
        self.refused("data backup shop --with-db", "data", "backup", "shop")

    def test_2_an_app_that_needs_its_link_keeps_it(self) -> None:
        self.assertIn("keeps its login", self.db("unlink", "shop", check=False).stderr)
        self.refused("the running version of shop uses it", "db", "unlink", "shop")
        self.refused("the running version of shop uses it", "destroy", "postgres", "--yes")
        self.assertRegex(self.db("list").stdout, "shop .* still in use")
        self.refused("shop", "db", "remove", "shop", "--yes")
        self.shell("add", "postgres", "--for", "blog")
        self.expect_note()
        self.shell("add", "postgres", "--for", "shop")
        self.expect_note()

    def test_3_to_a_pair_and_back(self) -> None:
        self.refused("remove its nodeSelector", "add", "postgres", "--update", "--pair")
        self.configure_server("")
        self.shell("add", "postgres", "--update", "--pair")
        self.await_pair()
        self.expect_note()
        self.configure_server(SINGLE)
        eventually(lambda: not self.pi1.status().get("pairs"), self.pi1.headline, 180)
        self.expect_note()


if __name__ == "__main__":
    flock.main()
