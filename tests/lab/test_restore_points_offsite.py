"""Restore points on a single Pi, and on its off-site disk."""

import flock
from flock import run
from points_lab import FIRST, PointsTest, advice, write


class Offsite(PointsTest):
    found = False

    @classmethod
    def set_up_cluster(cls) -> None:
        cls.flock.pis = [cls.pi1]
        cls.flock.form()
        super().set_up_cluster()

    def test_a_snapshot_is_a_point(self) -> None:
        disk = self.flock.folder / "usb"
        disk.mkdir()
        run("mount", "-t", "tmpfs", "tmpfs", disk)
        self.addCleanup(run, "umount", "--lazy", disk)
        self.shell("add", "postgres", "redis", "--for", "shop")
        self.push("shop", FIRST)
        self.inside("shop", write("a"))
        local = self.create()
        self.inside("shop", write("b"))
        self.shell("add", "offsite", str(disk / "covey"), input="")
        self.shell("offsite", "backup")
        self.inside("shop", write("c"))
        self.assertIn("off-site", self.restore("shop", "--list"))
        snapshot = next(point["id"] for point in self.listed() if point["on"] == ["off-site"])
        said = self.restore("shop", snapshot)
        self.assertEqual(self.state(), ["b"] * 3)
        self.shell(*advice(said))
        self.restore("shop", local, "--only", "files,redis")
        self.assertEqual(self.state(), ["a", "c", "a"])


if __name__ == "__main__":
    flock.main()
