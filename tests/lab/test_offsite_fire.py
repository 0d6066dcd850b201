"""Destroys both cards of the shop, and follows docs/reference/offsite.md word for word."""

import os

import data_lab
import flock
import offsite_lab
from flock import LONG_LEASES, eventually, workload
from offsite_lab import block

SLEEP = ["sleep", "1d"]
APPS = {
    "apps/notes/notes.yaml": workload("notes", SLEEP, backup={}, nodeSelector={"disk": "sd"}),
    "apps/unused/unused.yaml": workload("unused", SLEEP, data="keep", nodeSelector={"disk": "ssd"}),
}


class Flock(data_lab.ShopTest.make):
    configs = {"pi1": LONG_LEASES, "pi2": LONG_LEASES}


class Fire(offsite_lab.OffsiteTest, data_lab.ShopTest):
    make = Flock

    def test_the_shop_is_back_with_its_orders(self):
        self.mount_disk()
        self.order(3)
        self.flock.push(APPS)
        notes = self.kept("notes").state / "instances/notes.0"
        (notes / "note").write_text("buy a smoke alarm")
        (notes / "link").symlink_to("note")
        self.kept("unused")
        commit = self.flock.push(self.settings(data_lab.cluster(*self.labelled)))
        self.backed_up()
        self.order(2)
        self.assertRegex(self.follow(block("Set it up in a clone", 2)),
                         r"notes\.0 postgres\.0 unused\.0\n")

        self.burn()
        *rebuild, restore, wait = block("Recover the first Pi itself").splitlines()
        self.assertNotIn("--empty", self.follow("\n".join(rebuild)))
        self.see_each_other()
        eventually(lambda: "agentctl restore --offsite" in self.pi1.headline(), self.pi1.headline)
        self.waits("postgres", "agentctl restore --offsite")
        self.assertIn("agentctl restore --offsite", self.item("postgres")["note"])
        self.assertIn("postgres.0 was restored on pi2", self.follow(f"{restore}\n{wait}"))

        self.assertEqual(self.pi2.commit()["commit"], commit)
        self.assertEqual(self.lost(), [])
        self.order(1)
        self.assertEqual(len(self.orders), 6, "no order number is given twice")
        self.assertEqual(os.readlink(notes / "link"), "note")
        self.assertEqual((notes / "link").read_text(), "buy a smoke alarm")
        self.assertIn("nothing was restored", self.follow(restore))


if __name__ == "__main__":
    flock.main()
