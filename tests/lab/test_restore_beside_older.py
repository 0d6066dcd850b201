"""Restores during an upgrade: pi1 has this release, and pi2 the previous one. The tests run in the
order of their names."""

import shutil

import flock
import upgrade_lab
from flock import eventually
from link_lab import PLAIN
from points_lab import PointsTest

READ = 'cat "$HOME/note" 2>/dev/null || echo none'


class Beside(upgrade_lab.UpgradeTest, PointsTest):
    release = "0.7"

    def move(self, pi: flock.Pi) -> None:
        eventually(lambda: "claim" in self.pi1.items_of("data", "list", "notes")[0],
                   self.pi1.headline)
        self.shell("data", "move", "notes", pi.name)

    def start_empty_and_undo(self, pi: flock.Pi) -> None:
        self.restore("notes", "--empty", pi=pi.name)
        self.assertEqual(self.inside("notes", READ), "none")
        self.restore("notes", "--undo", pi=pi.name)
        self.assertEqual(self.inside("notes", READ), "kept")

    def test_1_a_folder_on_the_older_pi_is_replaced_and_comes_back(self) -> None:
        self.push("notes", PLAIN)
        self.inside("notes", 'echo kept >"$HOME/note"')
        self.move(self.pi2)
        self.upgrade(self.pi1)
        self.start_empty_and_undo(self.pi1)

    def test_2_a_lost_folder_is_restored_on_the_older_pi(self) -> None:
        self.shell("data", "backup", "notes")
        copy = self.pi1.newest_copy("notes")
        self.flock.power_off(self.pi2)
        shutil.rmtree(self.pi2.state / "instances/notes.0")
        self.flock.power_on(self.pi2)
        eventually(lambda: "missing on pi2" in self.pi1.headline(), self.pi1.headline)
        self.assertIn("is ready on pi2", self.restore("notes", copy, "--node", "pi2"))
        self.assertEqual(self.inside("notes", READ), "kept")

    def test_3_the_older_pi_restores_on_the_newer_one(self) -> None:
        self.move(self.pi1)
        point = self.create("notes")
        for words in ([point], [f"{self.pi1.newest_copy('notes')}@pi2"]):
            self.inside("notes", 'echo mistake >"$HOME/note"')
            self.restore("notes", *words, pi="pi2")
            self.assertEqual(self.inside("notes", READ), "kept")


if __name__ == "__main__":
    upgrade_lab.main("0.7")
