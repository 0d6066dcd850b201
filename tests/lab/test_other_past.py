"""A time that the log archive lacks, because the pair has gone on from its other folder."""

import time

import flock
from flock import eventually
from points_lab import FIRST, PointsTest

SETTLE_S = 180


class OtherPast(PointsTest):
    def ask(self, pi: flock.Pi, statement: str) -> str:
        return self.db("open", "shop", pi=pi.name, input=statement + ";\n").stdout

    def test_a_restore_asks_before_it_takes_a_time_of_the_other_folder(self) -> None:
        self.shell("add", "postgres", "--for", "shop")
        self.push("shop", FIRST)
        self.await_pair()
        eventually(lambda: "any time" in self.restore("shop", "--list"), "no archive", SETTLE_S)
        primary = self.pi1 if self.pi1.status()["pairs"][0]["primary"] == "pi1" else self.pi2
        standby = self.flock.other(primary)
        self.ask(primary, "INSERT INTO notes VALUES ('paired')")

        self.flock.power_off(standby)
        eventually(lambda: primary.status()["pairs"][0]["state"] == "alone", primary.headline,
                   SETTLE_S)
        self.ask(primary, "INSERT INTO notes VALUES ('alone')")
        at = int(time.time()) + 1
        eventually(lambda: time.time() > at, "the clock stands still")
        self.flock.power_off(primary)
        self.flock.power_on(standby)
        eventually(lambda: "--accept-loss" in standby.ctl("status").stdout, standby.headline,
                   SETTLE_S)
        self.flock.must(standby, "restore", "postgres", "--accept-loss")
        self.flock.power_on(primary)
        self.await_pair()
        self.assertTrue(primary.has_event("may have writes that the primary lacks"))

        words = "shop", "--at", f"@{at}", "--only", "db"
        self.assertIn("has also run on the folder", self.restore(*words, "--dry-run"))
        self.refused("may lack what the database had", "restore", *words)
        self.restore(*words, "--yes")
        self.assertIn("paired", self.ask(standby, "TABLE notes"))


if __name__ == "__main__":
    flock.main()
