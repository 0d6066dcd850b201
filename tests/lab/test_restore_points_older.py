"""Restore points of an app and servers that release 0.5 has added."""

import upgrade_lab
from flock import eventually
from points_lab import FIRST, PointsTest, advice, write


class Older(upgrade_lab.UpgradeTest, PointsTest):
    release = "0.5"

    def test_with_old_scripts(self) -> None:
        self.shell("add", "postgres", "redis", "--for", "shop", "--node", "pi2")
        self.push("shop", FIRST)
        self.inside("shop", write("a"))
        eventually(lambda: self.pi1.items_of("data", "list", "shop")[0]["copies"], "no copy")
        self.upgrade_all()
        eventually(lambda: any(p["reason"] == "first" for p in self.listed()), self.pi1.headline)
        said = self.push("shop", {"migrate": f"{write('bad')}; exit 1"}, succeeds=False)
        self.assertIn("scripts of Covey 0.5", self.shell(*advice(said)).stdout)
        self.assertEqual(self.state(), ["a"] * 3)


if __name__ == "__main__":
    upgrade_lab.main("0.5")
