"""An undo takes back the last restore or import, whichever command has made it. PostgreSQL and the
app's files are on pi1. The tests run in the order of their names."""

import flock
from points_lab import FIRST, PointsTest, write

NOTES = "CREATE TABLE notes AS SELECT '%s'::text AS note;"


class Undo(PointsTest):
    is_set_up = False

    def setUp(self) -> None:
        if not Undo.is_set_up:
            self.shell("add", "postgres", "redis", "--for", "shop", "--node", "pi1")
            self.push("shop", FIRST)
            Undo.is_set_up = True
        self.inside("shop", write("a"))
        self.a = self.create()
        self.inside("shop", write("b"))

    def kept(self) -> list[dict]:
        return [point for point in self.listed() if point["reason"] == "restore"]

    def test_1_db_undo_follows_imports_and_restores(self) -> None:
        self.refused("no import or restore", "db", "undo", "shop")
        self.assertEqual(self.kept(), [])
        pids = self.pids("shop")
        self.db("import", "shop", input=NOTES % "imported")
        self.assertEqual([sorted(point["on"]) for point in self.kept()], [["pi1", "pi2"]])
        self.db("undo", "shop")
        self.assertEqual((self.state(), self.pids("shop")), (["b"] * 3, pids))

        self.points("restore", "shop", self.a, "--only", "db")
        self.refused("add --yes", "db", "import", "shop")
        for note in "ba":
            self.db("undo", "shop")
            self.assertEqual(self.state(), ["b", note, "b"])

    def test_2_nothing_is_replaced_that_the_other_pi_cannot_store(self) -> None:
        copies = self.pi2.state / "data/copies/shop.points"
        copies.rename(copies.with_name("away"))
        copies.touch()
        self.refused("add --force", "points", "restore", "shop", self.a)
        self.refused("add --force", "db", "import", "shop", "--yes")
        self.assertEqual(self.state(), ["b"] * 3)
        self.db("import", "shop", "--yes", "--force", input=NOTES % "forced")
        self.assertEqual(self.state(), ["b", "forced", "b"])
        self.points("restore", "shop", self.a, "--force")
        self.assertEqual(self.state(), ["a"] * 3)
        copies.unlink()
        copies.with_name("away").rename(copies)


if __name__ == "__main__":
    flock.LIMIT_S = 900
    flock.main()
