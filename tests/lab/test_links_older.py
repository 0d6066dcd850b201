"""agentctl db on a PostgreSQL that release 0.5 has added, while the Pis are upgraded."""

import upgrade_lab
from link_lab import LinkTest


class Older(upgrade_lab.UpgradeTest, LinkTest):
    release = "0.5"

    def check_commands(self, pi: str) -> None:
        for words, note in (("import shop --yes", "b"), ("restore shop --yes", "a"),
                            ("undo shop", "b")):
            self.db(*words.split(), pi=pi, input="SELECT 'b' AS note INTO notes")
            self.assertEqual(self.db("open", "shop", "--", "-Atc", "TABLE notes").stdout,
                             f"{note}\n")
        self.assertIn("has been restarted", self.shell("restart", "postgres", pi=pi).stdout)

    def test_with_an_old_agent_and_with_old_scripts(self) -> None:
        self.shell("add", "postgres", "--for", "shop", "--node", "pi2")
        self.db("open", "shop", input="SELECT 'a' AS note INTO notes")
        self.flock.settle()
        self.shell("data", "backup", "postgres")
        self.upgrade(self.pi1)
        self.check_commands("pi1")
        (self.top / "pi2").unlink()  # as when the package is installed, and agentd not yet replaced
        (self.top / "pi2").symlink_to("new")
        self.check_commands("pi2")
        self.upgrade(self.pi2)
        self.check_commands("pi1")
        self.assertTrue(self.pi2.has_event("db restore shop is done"))
        (self.top / "pi1").unlink()
        (self.top / "pi1").symlink_to("old")
        self.check_commands("pi1")


if __name__ == "__main__":
    upgrade_lab.main("0.5")
