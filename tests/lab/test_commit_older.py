"""A link is one commit also beside a Pi with release 0.5, which does not know its trailer."""

import upgrade_lab
from link_lab import LinkTest


class Older(upgrade_lab.UpgradeTest, LinkTest):
    release = "0.5"

    def test_the_app_waits_for_its_server_on_both_pis(self) -> None:
        self.upgrade(self.pi1)
        self.link_to_failing_server()
        self.db("unlink", "shop")
        self.assertEqual(self.inside("shop", "echo $DATABASE_URL"), "")
        (self.top / "pi2").unlink()  # the package is installed, and agentd not yet replaced
        (self.top / "pi2").symlink_to("new")
        self.config("shop", "set", "A=1", pi="pi2")
        self.assertEqual(self.inside("shop", "echo $A"), "1")


if __name__ == "__main__":
    upgrade_lab.main("0.5")
