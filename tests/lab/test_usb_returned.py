"""docs/guides/disks.md: a disk that was given up turns up again, with older data of its app."""

import flock
from disk_lab import DiskTest
from link_lab import PLAIN

WRITER = {**PLAIN, "Procfile": "web: echo started >>$HOME/starts; python3 serve\n"}


class UsbReturned(DiskTest):
    def test_neither_its_data_nor_the_newer_backups_are_hidden(self) -> None:
        lost = self.add_disk(self.pi1, "lost")
        self.add_disk(self.pi2, "spare")
        self.push("diary", WRITER)
        self.say("settings", "diary", "set", "disk=lost")
        self.assertIs(self.home("diary"), self.pi1)
        self.await_current("diary", self.pi2, "starts")
        lost.pull_out()
        self.await_text("its disk lost is unplugged", "status", "diary")
        self.say("restore", "diary")
        self.say("settings", "diary", "unset", "disk")
        self.say("disk", "remove", "lost")
        backup = self.shell("data", "backup", "diary").stdout.split()[-1].rstrip(".")
        self.assertRegex(backup, r"^\d{8}T\d{6}Z$")
        self.await_current("diary", self.pi1, "starts")

        lost.plug_in(self.pi1)
        self.say("disk", "add", "lost")
        self.await_text("has data that no app uses", "status")
        self.say("settings", "diary", "set", "disk=lost")
        self.flock.settle()
        self.assertTrue(self.pi1.has_event("diary", "has data of diary already"))
        self.await_text(backup, "data", "list", "diary")


if __name__ == "__main__":
    flock.main()
