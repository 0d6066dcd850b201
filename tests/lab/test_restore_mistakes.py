"""Restores that follow one another, a move, a rename and a dead Pi. The tests run in the order of
their names."""

import flock
from flock import eventually
from link_lab import PLAIN
from points_lab import FIRST, PointsTest

PINNED = """apiVersion: covey.dev/v1
kind: Workload
metadata: {name: pinned}
spec:
  command: [sh, -c, "echo started >>log; exec sleep 10000"]
  data: keep
"""


class Mistakes(PointsTest):
    def item(self, name: str, pi: flock.Pi | None = None) -> dict:
        return (pi or self.pi1).items_of("data", "list", name)[0]

    def note(self, app: str, pi: flock.Pi):
        return pi.state / f"instances/{app}.0/note"

    def test_1_a_release_that_differs_only_in_its_node_selector(self) -> None:
        path = "apps/pinned/pinned.yaml"
        self.pull()
        self.flock.apply({path: PINNED + "  nodeSelector: {covey.dev/node: pi1}\n"})
        eventually(lambda: "claim" in self.item("pinned"), self.pi1.headline)
        self.note("pinned", self.pi1).write_text("then")
        point = self.create("pinned")
        self.flock.apply({path: PINNED})
        self.shell("data", "move", "pinned", "pi2")
        self.note("pinned", self.pi2).write_text("now")
        self.assertIn("Going back to the code", self.restore("pinned", point, timeout=120))
        self.assertEqual(self.note("pinned", self.pi2).read_text(), "then")
        self.shell("destroy", "pinned", "--yes")
        eventually(lambda: self.shell("data", "remove", "pinned", "--yes", check=False).returncode
                   == 0, self.pi1.headline)

    def test_2_a_renamed_app_reaches_what_its_former_name_has(self) -> None:
        self.shell("add", "postgres", "--for", "shop", "--node", "pi1")
        self.push("shop", FIRST)
        self.inside("shop", 'echo kept >"$HOME/note"')
        point = self.create()
        self.assertNotIn("no copy yet", self.shell("data").stdout)
        home = self.item("shop")["node"]
        self.shell("destroy", "shop", "--yes")
        self.shell("add", "postgres", "--for", "store")
        self.push("store", FIRST)
        self.inside("store", 'echo new >"$HOME/note"')
        eventually(lambda: "claim" in self.item("store"), self.pi1.headline)
        self.refused("restore store shop", "restore", "store", f"folder-on-{home}")
        self.restore("store", "shop")
        self.assertIn("shop ran ", self.restore("store", point, "--only", "db", "--dry-run"))

        for own in self.item("store")["others"]:  # it may have the same id
            self.shell("data", "remove", "store", f"{own['id']}@{own['node']}", "--yes")
        aside = self.item("shop")["others"][0]["id"]
        self.inside("store", 'echo later >"$HOME/note"')
        self.assertIn("last changed", self.restore("store", aside))
        self.assertEqual(self.inside("store", 'cat "$HOME/note"'), "kept")

    def test_3_every_command_takes_the_same_path(self) -> None:
        self.push("lite", PLAIN)
        self.inside("lite", 'echo first >"$HOME/note"; echo beside >beside')
        eventually(lambda: "claim" in self.item("lite"), self.pi1.headline)
        self.shell("data", "move", "lite", "pi1")
        self.shell("data", "backup", "lite")
        for path in ("beside", "app/beside"):
            read = self.flock.must(self.pi1, "data", "export", "lite", "--file", path, "--to", "-")
            self.assertEqual(read.stdout, "beside\n")

    def test_4_a_dead_pi_after_an_empty_start_was_undone(self) -> None:
        self.shell("settings", "lite", "set", "backup.currentCopy=never")  # so a backup is newest
        self.restore("lite", "--empty")
        self.restore("lite", "--undo")
        self.flock.await_votes()
        self.inside("lite", 'echo second >"$HOME/note"')
        self.shell("data", "backup", "lite")
        self.flock.power_off(self.pi1)
        self.note("lite", self.pi1).write_text("last\n")
        eventually(lambda: self.item("lite", self.pi2)["state"] == "waiting"
                   and "restore" in self.pi2.headline(), self.pi2.headline)
        self.assertNotIn("agentctl ", self.shell("status", pi="pi2", check=False).stdout)
        self.restore("lite", pi="pi2")
        self.assertEqual(self.note("lite", self.pi2).read_text(), "second\n")

    def test_5_an_undo_takes_the_folder_of_the_pi_that_has_returned(self) -> None:
        self.assertIn("pi1 does not answer", self.restore("lite", "--undo", pi="pi2", check=False))
        self.flock.power_on(self.pi1)
        eventually(lambda: "folder-on-pi1" in self.shell("data", "list", "lite", pi="pi2").stdout,
                   self.pi2.headline)
        self.restore("lite", "--undo", pi="pi2")
        self.assertEqual(self.note("lite", self.pi2).read_text(), "last\n")
        self.restore("lite", "--undo", pi="pi2")
        self.assertEqual(self.note("lite", self.pi2).read_text(), "second\n")


if __name__ == "__main__":
    flock.main()
