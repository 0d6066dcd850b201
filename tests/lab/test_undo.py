"""An undo takes back the last restore or import, whichever command has made it. PostgreSQL and the
app's files are on pi1. The tests run in the order of their names."""

import re

import flock
from points_lab import FIRST, PointsTest, write

NOTES = "CREATE TABLE notes AS SELECT '%s'::text AS note;"
CLIENT = """apiVersion: covey.dev/v1
kind: Workload
metadata: {name: %s}
spec:
  replicas: 2
  command: [sleep, infinity]
  env: [{name: PGPASSWORD, value: "${secret:%s/password}"}, {name: PGDATABASE, value: %s}]
"""
LOGINS = {"admin": ("postgres", "app_shop"), "neighbour": ("postgres", "app_shop_two"),
          "report": ("postgres-for-shop", "any")}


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

    def test_3_whoever_uses_the_database_is_stopped_and_named(self) -> None:
        self.pull()
        self.flock.write({f"apps/{name}/{name}.yaml": CLIENT % (name, *login)
                          for name, login in LOGINS.items()})
        self.flock.git("push", "covey@pi1:flock.git", "HEAD:main")
        self.flock.settle()
        before = {name: self.pids(name) for name in LOGINS}
        said = self.points("restore", "shop", self.a, "--only", "db")
        self.assertEqual(sorted(re.findall(r"Stopping (\w+) too", said)), ["admin", "report"])
        self.flock.settle()
        self.assertEqual([name for name in LOGINS if self.pids(name) != before[name]],
                         ["admin", "report"])
        self.assertTrue(all(self.pids(*LOGINS)))
        self.assertEqual([*self.pi1.state.glob("data/points/*.hold"),
                          *self.pi2.state.glob("data/points/*.hold")], [])


if __name__ == "__main__":
    flock.LIMIT_S = 900
    flock.main()
