"""PostgreSQL as a pair, with its data on a USB disk of each Pi. The cases build on each other."""

import re

import flock
from disk_lab import DiskTest
from flock import eventually
from link_lab import MIGRATES, LinkTest


class UsbPair(DiskTest):
    inside, sql, await_pair = LinkTest.inside, LinkTest.sql, LinkTest.await_pair
    written: list[str] = []

    def write(self, note: str) -> None:
        insert = f"INSERT INTO notes SELECT '{note}' EXCEPT TABLE notes; SELECT 'done'"
        eventually(lambda: self.sql("shop", insert) == "done", self.pi1.headline, 120)
        self.written.append(note)
        self.assertEqual(sorted(self.sql("shop", "TABLE notes").split()), sorted(self.written))

    def find_primary(self) -> flock.Pi:
        return next(pi for pi in self.flock.pis if pi.name == pi.status()["pairs"][0]["primary"])

    def test_1_both_halves_move_to_their_disks(self) -> None:
        self.say("add", "postgres", "--for", "shop")
        self.push("shop", MIGRATES)
        self.await_pair()
        self.write("note-on-the-card")
        type(self).disks = {self.pi1: self.add_disk(self.pi1, "one")}
        self.assertIn("its standby needs a disk too",
                      self.say("settings", "postgres", "set", "disk=one", succeeds=False))
        self.disks[self.pi2] = self.add_disk(self.pi2, "two")
        self.say("settings", "postgres", "set", "disk=one")
        self.await_pair()
        self.write("note-on-the-disk")
        point = re.findall(r"\d+T\d+Z", self.say("data", "backup", "shop", "--with-db"))[-1]
        self.sql("shop", "DELETE FROM notes")
        self.say("restore", "shop", point)
        self.write("note-after-the-restore")
        self.flock.settle()
        for pi in self.flock.pis:
            self.assertEqual(self.on_card(pi, "note-on-the-"), [])

    def test_2_the_standby_takes_over_from_an_unplugged_disk(self) -> None:
        old = self.find_primary()
        self.flock.await_votes()
        self.disks[old].pull_out()
        self.await_text(f"the disk {self.disks[old].name} is unplugged", "status")
        self.write("note-without-a-disk")
        self.assertIsNot(self.find_primary(), old)
        self.disks[old].plug_in(old)
        self.await_pair()
        self.write("note-with-both")

    def test_3_the_primary_goes_on_without_the_standby_s_disk(self) -> None:
        standby = self.flock.other(self.find_primary())
        self.disks[standby].pull_out()
        self.write("note-alone")
        self.disks[standby].plug_in(standby)
        self.await_pair()
        self.say("data", "move", "postgres", standby.name)
        self.write("note-on-the-former-standby")

    def test_4_without_both_disks_nothing_starts_empty(self) -> None:
        self.await_pair()
        for disk in self.disks.values():
            disk.pull_out()
        self.await_text("is unplugged", "status")
        eventually(lambda: all("postgres.0" not in dict(pi.processes()) for pi in self.flock.pis),
                   "postgres still runs")
        for pi, disk in self.disks.items():
            disk.plug_in(pi)
        self.write("note-at-last")
        self.await_pair()
        self.await_all_good()


if __name__ == "__main__":
    flock.main()
