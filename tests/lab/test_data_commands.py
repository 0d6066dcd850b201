"""Each verb of agentctl data, on the small workload of docs/reference/data.md."""

import os
import time
import shutil
import subprocess
from pathlib import Path

import data_lab
import flock
from data_lab import block
from flock import eventually
from held_deletion import HeldDeletion

NOTES = block("Make copies")
# Which copy is the newest must not depend on a full hour. With "stop", a folder that has no copy on
# another Pi is not copied at once either. Without a current copy, a move sets the old folder aside.
UNSCHEDULED = NOTES + "  backup: {schedule: '0 0 29 2 *', currentCopy: never}\n"
ONLY_BY_HAND = UNSCHEDULED.replace("backup: {", "backup: {stop: true, ")
PATH = "apps/notes/notes.yaml"


class Commands(data_lab.DataTest):
    """One after the other."""

    @classmethod
    def prepare(cls):
        on_pi2 = NOTES + "  nodeSelector: {covey.dev/node: pi2}\n"
        cls.flock.apply({"cluster.yaml": data_lab.cluster(), PATH: on_pi2})

    def file(self, name: str = "notes") -> Path:
        return self.kept(name).state / f"instances/{name}.0/note"

    def test_1_backup_and_list(self):
        self.file().write_text("first")
        printed = self.type(data_lab.MANUAL.partition("and to list copies:\n\n```\n")[2]
                            .partition("```")[0])
        self.assertRegex(printed, r"notes\.0 +pi2 +\d+ KiB +keep +in use +\d +\d+s ago on pi1 ")
        page = self.flock.inside("client", "curl", "-s", f"http://{self.pi1.address}:8800/data")
        self.assertRegex(page.stdout, r"notes\.0</th>.*pi2.* on pi1<.*in use")

    def test_1_revoke_leaves_time_to_move_the_data(self):
        refused = self.pi1.ctl("node", "revoke", "pi2")
        self.assertEqual(refused.status, 6, refused.stderr)
        self.assertIn("first: agentctl data move notes.0", refused.stderr)

    def test_2_move(self):
        self.refused("nodeSelector", "data", "move", "notes", "pi1")
        self.refused("cannot run on pi9", "data", "move", "notes", "pi9")
        self.refused("no data of nothing", "data", "move", "nothing", "pi1")
        self.refused("did you mean notes?", "restore", "ntoes")
        self.flock.apply({PATH: ONLY_BY_HAND})
        self.file().write_text("second")
        self.assertIn("is ready on pi1", self.type(block("Move a workload to another Pi")))
        self.assertIs(self.kept("notes"), self.pi1)
        self.assertEqual(self.file().read_text(), "second")
        self.assertEqual([(o["kind"], o["node"]) for o in self.item("notes")["others"]],
                         [("aside", "pi2")])
        self.assertIn("only on pi1, the same Pi as the data", self.item("notes")["note"])
        eventually(lambda: "data export notes.0 --to " in self.pi1.headline(), self.pi1.headline)

    def test_3_restore_and_undo(self):
        aside = next(self.pi2.state.glob("data/aside/notes.0/*/note")).parent
        for path in (*aside.rglob("*"), aside):
            os.utime(path, (time.time() - 5 * 86400,) * 2)
        self.assertRegex(self.must("data", "list", "notes").stdout,
                         r"aside-\d+ +pi2 .* set aside; last changed 5d ago")
        self.flock.must(self.pi2, "restore", "notes", self.pi2.newest_copy("notes") + "@pi1")
        self.assertEqual(self.file().read_text(), "first")
        undo = next(o for o in self.item("notes")["others"] if o["node"] == "pi1")
        self.must("restore", "notes", f"{undo['id']}@pi1")
        self.assertEqual(self.file().read_text(), "second")

    def test_4_a_damaged_copy_changes_nothing(self):
        self.flock.apply({PATH: UNSCHEDULED})
        # The other Pi gets its first copy at once. A second one there would make no third one due.
        eventually(lambda: any(c["node"] == "pi2" and "verification" in c
                               for c in self.item("notes")["copies"]), lambda: self.item("notes"),
                   120)  # a verification runs at idle priority
        self.must("data", "backup", "notes")  # the copy that a restore has kept is no default
        copy, *older = self.item("notes")["copies"]
        for other in older:  # a sound copy on that Pi would make no new one due
            if other["node"] == copy["node"]:
                self.must("data", "remove", "notes", f"{other['id']}@{other['node']}", "--yes")
        stored = self.pi(copy["node"]).state / copy["path"] / "files/note"
        stored.unlink()  # it may be a hard link to that of an older copy
        stored.write_text("sec0nd")
        before = self.pi1.processes()
        self.refused(f"nothing was restored: the copy {copy['id']} on {copy['node']} is damaged",
                     "restore", "notes", f"{copy['id']}@{copy['node']}")
        self.assertEqual((self.pi1.processes(), self.file().read_text()), (before, "second"))
        self.assertRegex(self.must("data", "list", "notes").stdout, f"{copy['id']} .* damaged")
        # A new backup replaces the damaged one. It locks the folder of the copies until it has
        # ended, which is after its copy is listed.
        newer = eventually(
            lambda: [c for c in self.item("notes")["copies"] if c["id"] > copy["id"]],
            lambda: self.item("notes"))
        eventually(lambda: self.pi1.has_event("is backed up", newer[0]["id"]), self.pi1.events)
        self.refused("--yes", "data", "remove", "notes", copy["id"])
        self.must("data", "remove", "notes", copy["id"], "--yes")
        self.assertNotIn(copy["id"], [c["id"] for c in self.item("notes")["copies"]])

    def test_5_copies_of_a_new_folder_do_not_outrank_the_old(self):
        self.must("data", "backup", "notes")
        old = self.item("notes")["copies"][0]["id"]
        self.must("restore", "notes", "--empty")
        self.assertFalse(self.file().exists())
        folder = self.item("notes")["folder"]
        eventually(lambda: folder in [i["folder"] for i in self.pi2.items("data")],
                   "pi2, which takes the copy, does not know the new folder")
        self.must("data", "backup", "notes")
        asked = self.pi1.ctl("restore", "notes")
        self.assertEqual(asked.status, 6, asked.stderr)
        self.assertFalse(self.file().exists())
        self.assertIn(old, self.must("data", "list", "notes").stdout)
        self.must("restore", "notes", old)
        self.assertEqual(self.file().read_text(), "second")

    def test_6_export(self):
        usb = self.flock.folder / "usb"
        usb.mkdir()
        export, restore = block("Export one folder").replace(
            "/media/usb", str(usb)).replace("pi1$", "pi2$").splitlines()
        os.symlink("/etc/passwd", self.file().with_name("link"))
        self.type(export)
        archive = usb / "notes.tar.gz"
        self.assertEqual(flock.run("tar", "-xOf", archive, "files/note").stdout, "second")
        self.refused("exists already", "data", "export", "notes", "--to", str(archive))
        self.file().write_text("third")
        (usb / "cut").write_bytes(archive.read_bytes()[:-9])
        self.refused("nothing has changed", "restore", "notes", "--from", str(usb / "cut"))
        self.assertEqual(self.file().read_text(), "third")
        self.type(restore)
        self.assertEqual(self.file().read_text(), "second")
        self.assertEqual(os.readlink(self.file().with_name("link")), "/etc/passwd")
        eventually(lambda: not list(self.flock.folder.glob("pi?/state/data/staging/*")),
                   "nothing stays staged")

    def test_6_folder_of_an_old_card(self):
        pi = self.kept("notes")
        old = self.flock.folder / "covey.old/instances/notes.0"
        shutil.copytree(self.file().parent, old, symlinks=True)
        self.file().write_text("third")
        for wrong, words in ((old.parent, "nor a data folder"), (self.file().parent, "in use")):
            self.assertIn(words, pi.ctl("restore", "notes", "--from", str(wrong)).stderr)
        self.assertEqual(self.file().read_text(), "third")
        self.flock.must(pi, "restore", "notes", "--from", str(old))
        self.assertEqual([self.file().read_text(), (old / "note").read_text()], ["second"] * 2)
        self.assertEqual(os.readlink(self.file().with_name("link")), "/etc/passwd")

    def test_6_restore_reports_a_crash_and_waits_on(self):
        fragile = UNSCHEDULED.replace("exec sleep", 'grep -q broken "$HOME/note" && exit 7; '
                                                    'touch "$HOME/up"; exec sleep')
        probe = """  readinessProbe: {exec: {command: [sh, -c, 'test -e "$HOME/up"']}}\n"""
        self.flock.apply({PATH: fragile + probe})
        pi, note = self.kept("notes"), self.file()
        old = self.flock.folder / "covey.broken/instances/notes.0"
        shutil.copytree(note.parent, old, symlinks=True, ignore=shutil.ignore_patterns("up"))
        (old / "note").write_text("broken")
        restore = self.enterContext(subprocess.Popen(
            [flock.programs / "agentctl", "--socket", pi.run / "agent.sock", "--timeout", "60",
             "restore", "notes", "--from", old],
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True))
        self.addCleanup(restore.kill)
        crash = next((line for line in restore.stdout if "has crashed" in line), "")
        note.write_text("second")
        self.assertRegex(crash, "notes.0 has crashed: .*7")
        self.assertRegex(restore.stdout.read(), "(?s)agentctl logs -p notes.0.* is ready on")
        self.assertEqual(restore.wait(), 0)
        self.flock.apply({PATH: UNSCHEDULED})

    def test_7_rename_and_remove(self):
        self.refused("still has an owner", "data", "remove", "notes", "--yes")
        commit = self.flock.push({PATH: NOTES.replace("{name: notes}", "{name: notebook}")})
        self.flock.must(self.pi2, "--timeout", "60", "wait", f"commit={commit}")
        self.waits("notebook", "agentctl restore notebook")
        self.type(block("Rename a workload").replace("@pi1", "@pi2"))
        self.assertEqual(self.file("notebook").read_text(), "second")
        self.assertEqual(self.item("notes")["state"], "orphaned")
        self.pi2.kill()
        done = self.pi1.ctl("data", "remove", "notes", "--yes")
        self.assertIn("nothing was deleted, because pi2", done.stderr)
        self.pi2.start()
        flock.eventually(lambda: "not known" not in self.pi1.ctl("data").stderr, "pi2 is silent")
        self.remove_beside_a_move("notes", "notebook")
        self.assertEqual(self.item("notes"), {})
        self.assertEqual(list(self.flock.folder.glob("pi?/state/data/staging/*")), [])
        self.flock.settle()

    def remove_beside_a_move(self, removed: str, moved: str) -> None:
        """The move goes to the Pi that deletes, and ends while the deletion is held up."""
        pi, aside = next((pi, note.parent) for pi in self.flock.pis
                         for note in pi.state.glob(f"data/aside/{removed}.0/*/note"))
        eventually(lambda: len(self.item(moved)["nodes"]) == 2, lambda: self.item(moved))
        if self.kept(moved) is pi:
            self.must("data", "move", moved, "pi1" if pi is self.pi2 else "pi2")
        folder = aside / "large"
        folder.mkdir()
        (folder / "file").touch()
        with HeldDeletion(folder) as deletion:
            removal = subprocess.Popen([flock.programs / "agentctl", "--socket",
                                        pi.run / "agent.sock", "data", "remove", removed, "--yes"])
            self.addCleanup(removal.kill)
            deletion.await_start()
            self.must("data", "move", moved, pi.name)
            self.assertIsNone(removal.poll())
        self.assertEqual(removal.wait(), 0)

    def test_8_run_upgrade_and_revoke(self):
        self.flock.apply({"cluster.yaml": flock.OLD_DEFAULTS})
        printed = self.must("run", "diary", "--node", "pi2", "--yes", "--", "sh", "-c",
                            "date >> $HOME/days; exec sleep infinity").stdout
        self.assertIn("data: auto", printed)
        self.assertIs(self.kept("diary"), self.pi2)
        self.await_current_copy("diary")
        upgrade = self.pi1.ctl("system", "update")
        self.assertIn("does not run as agentd.service", upgrade.stderr)
        self.must("system", "cancel")
        self.assertIn("diary.0 stays with its data on pi2", upgrade.stdout)
        for verb in ("revoke", "replace"):
            self.assertEqual(self.pi1.ctl("node", verb, "pi2").status, 6)
        self.assertIn("diary.0: its data is on pi2. Its current copy, on pi1",
                      self.must("node", "revoke", "pi2", "--force").stderr)


if __name__ == "__main__":
    flock.main()
