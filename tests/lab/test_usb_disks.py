"""docs/guides/disks.md: a pushed app whose data is on USB disks. The cases build on each other."""

import os
import re
from unittest import mock

import card_lab
import flock
from app_lab import server
from disk_lab import Disk, DiskTest
from flock import eventually
from safe_lab import SERVE, SafeTest

# Its database is beside its code, and its photos are in $HOME.
PHOTOS = """import os, sqlite3
def connect():
    db = sqlite3.connect("photos.db")
    db.execute("PRAGMA synchronous = EXTRA")
    db.execute("CREATE TABLE IF NOT EXISTS photos (path)")
    return db
def add(note):
    path = note + ".jpg"
    with open(os.environ["HOME"] + "/" + path, "w") as photo:
        photo.write("pixels-" + note)
        photo.flush()
        os.fsync(photo.fileno())
    with connect() as db:
        db.execute("INSERT INTO photos VALUES (?)", [path])
def notes():
    return [open(os.environ["HOME"] + "/" + path).read()[7:]
            for path, in connect().execute("SELECT * FROM photos")]
""" + SERVE


class UsbDisks(DiskTest):
    add, notes = SafeTest.add, SafeTest.notes
    taken: list[str] = []

    def take(self, note: str) -> None:
        self.expect("photos", "/", "1")
        self.add("photos", note)
        self.taken.append(note)

    def await_copy(self, holder: flock.Pi) -> None:
        self.await_current("photos", holder, f"{self.taken[-1]}.jpg")

    def assert_whole(self) -> None:
        self.expect("photos", "/notes", " ".join(self.taken), 2 * flock.WAIT_S)

    def assert_waits(self, words: str, pi: str = "pi1") -> None:
        self.await_text(words, "status", pi=pi)
        eventually(lambda: all("photos.0" not in dict(pi.processes()) for pi in self.flock.pis),
                   "photos still runs")
        self.assertEqual(self.get("plain", "/x"), "1 None")

    def follow_status(self, cause: str) -> None:
        said = self.await_text(cause, "status")
        self.say(*re.findall(r"(?:agentctl|\.local) (restore photos\b[^\n.]*)", said)[-1].split())

    def test_1_one_disk_takes_the_data_and_the_cards_keep_none(self) -> None:
        self.push("plain", {"Procfile": "web: python3 serve\n", **server("1")})
        self.push("photos", {"Procfile": "web: python3 app\n", "app": PHOTOS, "version": "1"})
        self.take("first")
        self.say("data", "backup", "photos", "--with-db")
        type(self).far = far = self.flock.other(self.home("photos"))
        type(self).near = self.flock.other(far)

        self.assertIn("there is no disk", self.say("settings", "photos", "set", "disk=big",
                                                   succeeds=False))
        self.assertIn("has no disk with the label", self.say("disk", "add", "big", succeeds=False))
        type(self).big = self.add_disk(far, "Big")
        with mock.patch.dict(os.environ, FORCED="allow all push-only photos"):
            self.assertIn("only the cluster's owner",
                          self.say("settings", "photos", "set", "disk=big", succeeds=False))
            self.say("disk", "remove", "big", succeeds=False)

        said = self.say("settings", "photos", "set", "disk=big")
        self.assertIn("is on the disk big", said)
        self.assertRegex(said, "(?s)it cannot fail over.*It has no off-site backup")
        self.assertIs(self.home("photos"), far)
        self.assert_whole()
        self.take("second")
        self.say("data", "backup", "photos", "--with-db")
        self.flock.settle()
        for pi in self.flock.pis:
            self.assertEqual(self.on_card(pi, "pixels-second"), [])
        self.assertEqual(self.on_card(far, "pixels-"), [])
        self.assertIn("has the data of photos", self.say("disk", "remove", "big", succeeds=False))
        self.assertRegex(self.say("status"), rf"big +{far.name} +ready +ext4 .*photos")

    def test_2_restore_points_work_on_the_disk(self) -> None:
        point = re.findall(r"\d+T\d+Z", self.say("data", "backup", "photos", "--with-db"))[-1]
        self.add("photos", "mistake")
        self.say("restore", "photos", point)
        self.assert_whole()
        self.say("restore", "photos", "--undo")
        self.taken.append("mistake")
        self.assert_whole()

    def test_3_an_unplugged_disk_stops_only_its_app(self) -> None:
        self.take("third")
        old_device = self.big.device
        self.big.pull_out()
        self.assert_waits("the disk big is unplugged")
        self.assertEqual(self.on_card(self.far, "SQLite format"), [])
        Disk(self.flock, "spare").plug_in(self.far)  # it may take the old device
        self.big.plug_in(self.far, unlike=old_device)
        self.assert_whole()
        self.await_all_good()

    def test_4_a_reboot_without_the_disk(self) -> None:
        self.take("fourth")
        self.flock.await_votes()
        self.flock.power_off(self.far)
        self.big.pull_out()
        self.flock.power_on(self.far)
        self.expect("plain", "/x", "1 None", 2 * flock.WAIT_S)
        self.assert_waits("the disk big is unplugged")
        self.big.plug_in(self.far)
        self.assert_whole()
        self.await_all_good()

    def test_5_a_second_disk_has_the_current_copy(self) -> None:
        type(self).second = self.add_disk(self.near, "Second Disk")
        self.take("fifth")
        self.await_copy(self.near)
        self.assertEqual(self.on_card(self.near, "pixels-"), [])
        self.assertIn(f"The disk second-disk of {self.near.name} takes its copies",
                      self.say("status", "photos"))
        self.say("data", "move", "photos", self.near.name)
        self.assert_whole()
        self.say("data", "move", "photos", self.far.name)
        self.assert_whole()

    def test_6_a_read_only_or_hanging_disk_replaces_no_copy(self) -> None:
        self.await_copy(self.near)
        with card_lab.held(self.far.path(self.big.place), "fsfreeze --freeze .",
                           "fsfreeze --unfreeze ."):
            self.await_text("the disk big does not answer", "status")
            self.assertEqual(self.get("plain", "/x"), "1 None")
            self.say("restart", "plain")
        self.assert_whole()
        self.big.make_read_only()
        self.assert_waits("the disk big is read-only")
        self.big.pull_out()
        self.await_text("which is unplugged", "status")
        self.assertEqual([item["nodes"] for item in self.pi1.items("data")
                          if item["name"] == "photos.0"], [[self.near.name]])
        self.follow_status("which is unplugged")
        self.assertIs(self.home("photos"), self.near)
        self.assert_whole()
        self.take("sixth")
        self.big.plug_in(self.far)
        self.await_copy(self.far)
        self.assert_whole()

    def test_7_a_dead_pi(self) -> None:
        self.take("seventh")
        self.await_copy(self.far)
        self.flock.await_votes()
        self.flock.power_off(self.near)
        self.await_text("restore photos", "status", pi=self.far.name)
        self.say("restore", "photos", pi=self.far.name)
        self.assert_whole()
        self.take("eighth")
        self.flock.power_on(self.near)
        self.await_copy(self.near)
        self.assert_whole()

    def test_8_a_disk_is_recognised_on_the_other_pi(self) -> None:
        self.say("disk", "remove", "second-disk")
        eventually(lambda: self.near.sh(f"findmnt {self.second.place}", check=False) == "",
                   self.near.headline)
        self.second.pull_out()
        self.take("ninth")
        self.big.pull_out()
        self.big.plug_in(self.near)
        self.follow_status(f"which is now on {self.near.name}")
        self.assertIs(self.home("photos"), self.near)
        self.assert_whole()
        self.await_all_good()

    def test_9_a_disk_that_is_too_small_changes_nothing(self) -> None:
        small = self.add_disk(self.near, "small")
        self.near.sh(f"cat /dev/zero >{small.place}/films || :")
        self.assertIn("has not moved to the disk small",
                      self.say("settings", "photos", "set", "disk=small", succeeds=False))
        self.assert_whole()
        self.say("settings", "photos", "set", "disk=big")
        eventually(lambda: "has not moved" not in self.say("status"), self.pi1.headline)
        self.say("disk", "remove", "small")

    def test_9b_the_data_returns_to_the_card(self) -> None:
        self.say("settings", "photos", "unset", "disk")
        self.assert_whole()
        self.say("disk", "remove", "big")
        self.big.pull_out()
        self.take("tenth")
        self.assert_whole()
        self.await_copy(self.far)
        self.await_all_good()


if __name__ == "__main__":
    flock.main()
