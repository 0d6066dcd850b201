"""restore APP from the PC: after a mistake, after a rename, for the shop, and after a dead Pi."""

import re
import time

import flock
from flock import eventually
from points_lab import FIRST, PointsTest, write


class Restore(PointsTest):
    def test_1_a_mistake_is_undone_and_so_is_the_restore(self):
        self.shell("add", "postgres", "redis", "--for", "shop", "--node", "pi1")
        self.push("shop", FIRST)
        self.inside("shop", write("a"))
        point = self.create()
        self.inside("shop", write("b"))
        self.refused("nothing has changed", "restore", "shop")
        self.assertIn(point, self.restore("shop", "--list"))
        self.refused("one id or one of", "restore", "shop", point, "--undo")
        self.refused("cannot use --node", "restore", "shop", point, "--node", "pi1")
        self.refused("cannot use", "restore", "/etc/passwd", "--state-dir", "/tmp/x")
        self.assertEqual(self.state(), ["b"] * 3)
        self.assertIn(".local restore shop ", self.restore("shop", point))
        self.assertEqual(self.state(), ["a"] * 3)
        self.restore("shop", "--undo")
        self.assertEqual(self.state(), ["b"] * 3)

    def test_2_a_renamed_app_gets_its_files_and_databases(self):
        before = self.create()
        self.inside("shop", write("last"))
        self.shell("destroy", "shop", "--yes")
        self.shell("add", "postgres", "--for", "store")
        self.push("store", FIRST)
        self.assertIn("would get what shop has", self.restore("store", "shop", "--dry-run"))
        self.assertNotIn("leaves out", self.restore("store", "shop"))
        self.assertEqual(self.state("store"), ["last"] * 3)

        self.refused("has got the data of shop before", "restore", "store", "shop")
        self.assertIn("which went to the data of shop", self.restore("store", "--undo"))
        self.assertNotIn("last", self.state("store"))
        self.restore("store", "shop")
        self.assertEqual(self.state("store"), ["last"] * 3)
        self.restore("store", "--undo")
        self.assertNotIn("last", self.state("store"))
        self.restore("store", "--undo")
        self.assertEqual(self.state("store"), ["last"] * 3)

        self.assertIn(before, [point["id"] for point in self.listed("store")])
        self.restore("store", before)
        self.assertEqual(self.state("store"), ["b"] * 3)
        self.inside("store", write("c"))
        self.refused("name the one to take", "restore", "store", "shop", "--yes")
        self.refused("still exists", "restore", "store", "postgres")
        self.assertEqual(self.state("store"), ["c"] * 3)

    def test_3_the_shop_of_the_catalogue_goes_back_to_a_time(self):
        def sql(statement):
            return self.db("open", "smartbiz", "--", "-qAt", input=statement).stdout.strip()

        self.shell("add", "smartbiz")
        eventually(lambda: [p for p in self.listed("smartbiz") if p["reason"] == "first"],
                   self.pi1.headline)
        sql("CREATE TABLE kept AS SELECT 'apples' AS item")
        mark = int(time.time()) + 1
        eventually(lambda: time.time() > mark + 1, "the clock stands still")
        sql("DELETE FROM kept")
        self.restore("smartbiz", "--at", time.strftime("%F %T +0000", time.gmtime(mark)))
        self.assertEqual(sql("TABLE kept"), "apples")
        self.refused("cannot be deleted", "db", "remove", "smartbiz", "--yes")

    def test_4_after_a_dead_pi_the_same_command_starts_the_app(self):
        self.push("notes", {"serve": FIRST["serve"], "Procfile": "web: python3 serve\n"})
        self.inside("notes", 'echo old >"$HOME/note"')
        eventually(lambda: self.shell("data", "backup", "notes", check=False).returncode == 0,
                   self.pi1.headline)
        self.restore("notes", self.pi1.newest_copy("notes"))
        self.inside("notes", 'echo kept >"$HOME/note"')
        home = next(pi for pi in self.flock.pis if "notes.0" in dict(pi.processes()))
        other = self.flock.other(home)
        eventually(lambda: "kept\n" in [note.read_text() for note in
                                        other.state.glob("data/current/notes.0/**/note")]
                   and re.search(r"notes\.0 .*up to date", self.shell("data").stdout),
                   lambda: self.shell("data").stdout, 120)
        self.flock.await_votes()
        self.flock.power_off(home)
        eventually(lambda: "restore" in other.headline(), other.headline)
        self.assertRegex(self.restore("notes", "--list", pi=other.name),
                         r"at most \d+ \w+ behind.* restore notes.0 current")
        self.assertIn("from its current copy", self.restore("notes", "--dry-run", pi=other.name))
        self.assertNotIn("notes.0", dict(other.processes()))
        self.restore("notes", pi=other.name)
        self.assertEqual((other.state / "instances/notes.0/note").read_text(), "kept\n")
        self.assertIn("notes.0", dict(other.processes()))
        self.assertIn(f"{home.name} does not answer",
                      self.restore("notes", "--undo", pi=other.name, check=False))


if __name__ == "__main__":
    flock.main()
