"""An undo takes back the last restore or import, whichever command has made it. PostgreSQL and the
app's files are on pi1. The tests run in the order of their names."""

import re
import time
from pathlib import Path

import flock
from flock import eventually
from points_lab import FIRST, PointsTest, advice, write
from relay import Relay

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


class TooSlow(Relay):
    """Answers the requests that begin with .slow as an agent does that has run out of time."""

    slow: bytes

    def answer(self, head: bytes, body: bytes) -> bytes:
        if head.startswith(self.slow):
            return b"HTTP/1.1 504 Timeout\r\n\r\nit is too slow\n"
        return super().answer(head, body)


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

    def copies(self) -> list[Path]:
        """Of the app's files, the oldest first."""
        found = [path for pi in self.flock.pis for path in pi.state.glob("data/copies/shop.0/*/2*")]
        return sorted(found, key=lambda path: path.name)

    def note_in(self, copy: Path) -> str:
        return "".join(note.read_text() for note in copy.rglob("note")).strip()

    def name_copy(self, copy: Path) -> str:
        """With its Pi, an id means the copy of the files, and not the point that has it."""
        return next(f"{copy.name}@{pi.name}" for pi in self.flock.pis if pi.state in copy.parents)

    def undo(self) -> None:
        self.shell("restore", "shop", "--undo")

    def test_1_an_undo_follows_imports_and_restores(self) -> None:
        self.refused("no restore or import", "restore", "shop", "--undo")
        self.assertEqual(self.kept(), [])
        self.db("import", "shop", input=NOTES % "imported")
        self.assertEqual([sorted(point["on"]) for point in self.kept()], [["pi1", "pi2"]])
        self.undo()
        self.assertEqual(self.state(), ["b"] * 3)

        self.restore("shop", self.a, "--only", "db")
        self.refused("add --yes", "db", "import", "shop")
        for note in "ba":
            self.undo()
            self.assertEqual(self.state(), ["b", note, "b"])

    def test_2_nothing_is_replaced_that_the_other_pi_cannot_store(self) -> None:
        copies = self.pi2.state / "data/copies/shop.points"
        copies.rename(copies.with_name("away"))
        copies.touch()
        self.refused("add --force", "restore", "shop", self.a)
        self.refused("add --force", "db", "import", "shop", "--yes")
        self.assertEqual(self.state(), ["b"] * 3)
        self.db("import", "shop", "--yes", "--force", input=NOTES % "forced")
        self.assertEqual(self.state(), ["b", "forced", "b"])
        self.restore("shop", self.a, "--force")
        self.assertEqual(self.state(), ["a"] * 3)
        copies.unlink()
        copies.with_name("away").rename(copies)

    def test_2_nothing_is_replaced_while_the_agent_is_too_slow_for_a_point(self) -> None:
        relay = self.enterContext(TooSlow(self.pi1))
        for slow in (b"GET /v1/releases", b"GET /v1/data", b"POST /v1/points"):
            relay.slow = slow
            done = flock.run(flock.programs / "agentctl", "--socket", relay.path, "db", "import",
                             "shop", "--yes", input=NOTES % "imported", check=False)
            self.assertRegex(done.stderr, "nothing was replaced.*it is too slow")
            self.assertEqual(self.state(), ["b"] * 3)

    def test_3_whoever_uses_the_database_is_stopped_and_named(self) -> None:
        self.pull()
        self.flock.write({f"apps/{name}/{name}.yaml": CLIENT % (name, *login)
                          for name, login in LOGINS.items()})
        self.flock.git("push", "covey@pi1:flock.git", "HEAD:main")
        self.flock.settle()
        before = {name: self.pids(name) for name in LOGINS}
        said = self.restore("shop", self.a, "--only", "db")
        self.assertEqual(sorted(re.findall(r"Stopping (\w+) too", said)), ["admin", "report"])
        self.flock.settle()
        self.assertEqual([name for name in LOGINS if self.pids(name) != before[name]],
                         ["admin", "report"])
        self.assertTrue(all(self.pids(*LOGINS)))
        self.assertEqual([*self.pi1.state.glob("data/points/*.hold"),
                          *self.pi2.state.glob("data/points/*.hold")], [])

    def test_4_an_app_that_does_not_start_gets_the_copy_before(self) -> None:
        self.push("shop", {"Procfile": "web: ! grep -q bad $HOME/note && python3 serve\n"})
        good = self.create()
        self.inside("shop", write("bad"))
        bad = self.create()
        self.inside("shop", write("b"))
        done = self.shell("restore", "shop", bad, check=False)
        self.assertIn("shop does not start from it", done.stderr)
        self.assertEqual(advice(done.stderr)[-1], good)
        self.shell(*advice(done.stderr))
        self.assertEqual(self.state(), ["b"] * 3)

        copy = next(copy for copy in self.copies() if self.note_in(copy) == "bad")
        done = self.shell("restore", "shop", self.name_copy(copy), check=False)
        self.assertIn("does not start from that copy", done.stderr)
        self.shell(*advice(done.stderr))
        self.assertEqual(self.state(), ["b"] * 3)

    def test_5_the_restore_of_a_copy_is_undone_and_may_be_typed_again(self) -> None:
        copy = self.name_copy(self.copies()[-1])
        self.inside("shop", write("c"))
        for _ in range(2):
            self.restore("shop", copy)
            self.assertEqual(self.state(), ["a", "c", "c"])
        self.assertEqual(self.note_in(self.copies()[-2]), "c")
        self.inside("shop", write("d"))
        self.restore("shop", copy)
        self.undo()
        self.assertEqual(self.state(), ["d"] * 3)
        self.db("import", "shop", "--yes", input=NOTES % "imported")
        self.undo()
        self.assertEqual(self.state(), ["d"] * 3)
        self.restore("shop", self.a)
        self.undo()
        self.assertEqual(self.state(), ["d"] * 3)

    def test_6_an_empty_start_is_undone(self) -> None:
        self.assertIn("from an empty folder", self.restore("shop", "--empty", "--dry-run"))
        self.assertEqual(self.state(), ["b"] * 3)
        self.restore("shop", "--empty")
        self.assertEqual(self.inside("shop", 'test -e "$HOME/note" || echo none'), "none")
        self.assertRegex(self.restore("shop", "--undo", "--dry-run"),
                         r"Taking back the empty start of shop at \d{4}-")
        self.undo()
        self.assertEqual(self.state(), ["b"] * 3)

    def test_7_an_import_without_a_point_is_not_passed_over(self) -> None:
        """Covey 0.6 stored none."""
        dump = self.db_with_bytes("export", "shop", "--in", "redis").stdout
        for entry, data, imported in (("postgres", (NOTES % "new").encode(), ["a", "new", "a"]),
                                      ("redis", dump, ["a", "a", "b"])):
            self.restore("shop", self.a)
            second = int(time.time()) + 1
            eventually(lambda second=second: time.time() > second, "the clock stands still")
            known = {point["id"] for point in self.kept()}
            done = self.db_with_bytes("import", "shop", "--in", entry, "--yes", dump=data)
            self.assertEqual(done.returncode, 0, done.stderr)
            for point in {point["id"] for point in self.kept()} - known:
                self.shell("data", "remove", "shop", point, "--points", "--yes")
            self.assertEqual(self.state(), imported)
            self.assertIn("Taking back the db import of shop at", self.restore("shop", "--undo"))
            self.assertEqual(self.state(), ["a"] * 3)


if __name__ == "__main__":
    flock.main()
