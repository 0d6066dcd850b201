"""A finding reaches the other Pi with its code, also between release 0.5 and this one."""

import card_lab
import upgrade_lab
from flock import eventually


class Findings(upgrade_lab.UpgradeTest):
    release = "0.5"
    make = card_lab.Flock

    def see_full_card(self, full):
        """Returns the summary on the other Pi."""
        def summary():
            return self.flock.other(full).json("status")["summary"]

        card_lab.fill(full)
        eventually(lambda: summary()["cause"] == f"The disk of {full.name} is full", summary)
        seen = summary()
        card_lab.make_room(full)
        eventually(lambda: "The disk" not in summary()["cause"], summary)
        return seen

    def test_a_full_card_of_either_release(self):
        old, new = self.flock.pis
        self.upgrade(new)
        seen = self.see_full_card(old)
        self.assertEqual((seen["code"], seen["subject"]), ("DiskFull", old.name))
        self.assertEqual(seen["commands"], [{"command": "agentctl data", "login": "covey"}])
        self.assertIn(f"ssh covey@{new.name}.local data", seen["nextOverSsh"])
        self.assertIn("agentctl data", self.see_full_card(new)["next"])


if __name__ == "__main__":
    upgrade_lab.main("0.5")
