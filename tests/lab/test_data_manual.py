"""Destroys the card of the shop's database, and follows docs/reference/data.md word for word."""

import shutil

import data_lab
import flock
from data_lab import block
from flock import eventually


class DeadCard(data_lab.ShopTest):
    def dumps(self) -> list[str]:
        return [copy["id"] for copy in self.item("postgres").get("copies", [])]

    def test_1_it_waits_for_the_restore(self):
        self.order(10)
        self.dump_only("@every 3s")  # a night
        eventually(self.dumps, lambda: self.pi1.ctl("logs", "postgres-backup").stdout, 60)

        self.power_off(self.pi2)
        shutil.rmtree(self.pi2.state)
        self.waits("postgres", "agentctl restore postgres")
        eventually(lambda: not list(self.pi1.state.glob("data/copies/*/*/part")),
                   "the last dump is still being stored")
        dumps = self.dumps()
        self.power_on(self.pi2)
        replace, restore = block("After a dead card").splitlines()
        self.assertIn("It waits for: agentctl restore postgres.0", self.type(replace))

        # The new card starts no empty database, so there is no dump of one either.
        self.see_each_other()
        self.waits("postgres", "agentctl restore postgres")
        self.assertEqual(self.dumps(), dumps)
        self.assertIn(f"was restored from {dumps[0]}", self.type(restore))
        self.assertIs(self.kept("postgres"), self.pi2)
        self.assertEqual(self.lost(), [])
        self.order(1)
        self.assertEqual(len(self.orders), 11, "no order number is given twice")
        # The next dump may have begun before that order. The next test waits for the one after it.
        newest = self.dumps()[0]
        eventually(lambda: self.dumps()[0] != newest, "the backups go on", 60)
        self.flock.settle()

    def test_2_both_commands_without_a_pause(self):
        before = self.dumps()[0]
        eventually(lambda: self.dumps()[0] != before, "a dump with every order", 60)
        self.power_off(self.pi2)
        shutil.rmtree(self.pi2.state)
        self.power_on(self.pi2)
        self.type(block("After a dead card"))
        self.assertIs(self.kept("postgres"), self.pi2)
        self.assertEqual(self.lost(), [])


if __name__ == "__main__":
    flock.main()
