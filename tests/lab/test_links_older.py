"""agentctl db on a PostgreSQL that release 0.5 has added."""

import upgrade_lab
from link_lab import LinkTest


class Older(upgrade_lab.UpgradeTest, LinkTest):
    release = "0.5"

    def check_commands(self) -> None:
        dump = self.pi1.newest_copy("postgres")
        for words, note in (("db import shop --yes", "b"), (f"restore shop {dump} --only db", "a"),
                            ("restore shop --undo", "b")):
            self.shell(*words.split(), input="SELECT 'b' AS note INTO notes")
            self.assertEqual(self.db("open", "shop", "--", "-Atc", "TABLE notes").stdout,
                             f"{note}\n")
        self.assertIn("has been restarted", self.shell("restart", "postgres").stdout)

    def test_with_old_scripts(self) -> None:
        self.shell("add", "postgres", "--for", "shop", "--node", "pi2")
        self.db("open", "shop", input="SELECT 'a' AS note INTO notes")
        self.flock.settle()
        self.shell("data", "backup", "postgres")
        self.upgrade_all()
        self.check_commands()


if __name__ == "__main__":
    upgrade_lab.main("0.5")
