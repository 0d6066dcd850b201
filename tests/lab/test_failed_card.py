"""Work and data leave an ext4 card that hangs or turns read-only."""

import os
import shlex
import tarfile

import card_lab
import flock
from data_lab import DataTest, cluster
from flock import eventually, workload
from test_full_card_data import DATABASES, read_rows

STAYS = {"currentCopy": "never"}  # with that copy, a workload leaves such a card by itself
SAVES = ["/usr/bin/python3", "-c", f"""{DATABASES}import signal
with open(os.path.expanduser("~/photo"), "w") as photo:
    photo.write("x" * 9000)
signal.pause()"""]
# The file and the offset that the card damages, and how that is found.
DAMAGE = {"page": ("closed.db", 4096, "integrity check"), "head": ("closed.db", 0, "no longer a"),
          "photo": ("photo", 4096, "without a write")}


class ReadOnly(DataTest):
    make = card_lab.Flock

    def summary(self):
        return self.pi1.status()["summary"]

    def await_step(self, words):
        return eventually(lambda: [step["command"] for step in self.summary().get("commands", [])
                                   if words in step["command"]], self.summary)[0]

    def follow(self, words, *options):
        command = shlex.split(self.await_step(words).removeprefix("sudo "))
        return self.flock.must(self.pi1, *command[1:], *options)

    def damage(self, name):
        file, offset, _ = DAMAGE[name]
        path = self.pi2.state / f"instances/{name}.0" / file
        before = path.stat()
        with open(path, "r+b") as opened:
            opened.seek(offset)
            opened.write(b"\xff" * 512)
        if file == "photo":
            os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))

    def test_the_steps_of_the_status_end_with_a_new_card(self):
        names = ("good", *DAMAGE)
        self.flock.apply({"cluster.yaml": cluster("pi2")} | {
            f"apps/{name}/app.yaml": workload(name, SAVES, data="keep", backup=STAYS,
                                              nodeSelector={"data": "true"}) for name in names})
        self.flock.apply({"cluster.yaml": cluster("pi1", "pi2")})
        rows = {}
        for name in names:
            eventually((self.pi2.state / f"instances/{name}.0/photo").exists, "it saves nothing")
            rows[name] = read_rows(self.pi2.state / f"instances/{name}.0")
            if name in DAMAGE:
                self.must("data", "backup", name)
                self.damage(name)
        card_lab.sync(self.pi2)
        card_lab.make_read_only(self.pi2)
        self.await_step("data move good.0 pi1")
        self.assertRegex(self.summary()["affected"], "good, head.* cannot save")

        archive = self.flock.folder / "good.tar.gz"
        self.must("data", "backup", "good")
        self.must("restore", "good", "--verify")
        self.assertIn("another Pi", self.pi2.ctl("data", "export", "good", "--to", archive).stderr)
        self.must("data", "export", "good", "--to", str(archive))
        with tarfile.open(archive) as tar:
            tar.extractall(self.flock.folder / "export")
        self.assertEqual(read_rows(self.flock.folder / "export"), rows["good"])
        self.follow("data move good")
        self.refused("integrity check", "data", "backup", "page")
        for name, (_, _, words) in DAMAGE.items():
            self.assertIn("restore", self.refused(words, "data", "move", name, "pi1"))

        self.pi2.kill()
        for name in sorted(DAMAGE):
            self.follow(f"restore {name}")
            self.assertIn("pi2: the disk of", self.summary()["cause"])
        self.power_off(self.pi2)
        card_lab.replace(self.pi2)
        self.power_on(self.pi2)
        self.flock.must(self.pi2, "join", "-", input=self.follow("node replace pi2", "-q").stdout)
        eventually(lambda: "All good" in self.pi1.headline(), self.summary, 120)
        for name in names:
            self.assertEqual(read_rows(self.pi1.state / f"instances/{name}.0"), rows[name])


def built(name, version, **spec):
    """As a pushed app: with a build that it may write to, and a release step."""
    return {f"apps/{name}/src/version": version, f"apps/{name}/app.yaml": workload(
        name, ["sh", "-c", "cat version && exec sleep 1d"], workingDir="${self:buildDir}",
        build={"command": ["true"], "writable": {}}, updateStrategy={"order": "Recreate"},
        lifecycle={"preUpdate": {"exec": {"command": ["true"]}}}, **spec)}


class Changes(DataTest):
    make = card_lab.Flock

    def push(self, files):
        self.flock.write(files, "a change")
        return self.flock.git("push", self.pi1.repository, "HEAD:main", check=False).stderr

    def test_pushes_and_restarts_go_on_without_the_card(self):
        kept = {"data": "keep", "backup": STAYS, "nodeSelector": {"data": "true"}}
        self.flock.apply({"cluster.yaml": cluster("pi2")} | built("notes", "1", **kept) | built(
            "bound", "1", data="scratch", nodeSelector={"covey.dev/node": "pi2"}))
        on_pi1 = kept | {"nodeSelector": {"covey.dev/node": "pi1"}}
        self.flock.apply({"cluster.yaml": cluster("pi1", "pi2")} | built("shop", "1", **on_pi1))
        card_lab.sync(self.pi2)
        card_lab.make_read_only(self.pi2)
        eventually(lambda: "read-only" in self.pi1.headline(), self.pi1.headline)
        with self.subTest("an app without data starts on that card"):
            self.must("--timeout", "30", "restart", "bound")
        with self.subTest("commands name the card"):
            self.assertIn("stays drained", self.flock.must(self.pi1, "undrain", "pi2").stdout)
            self.assertIn("another Pi", self.pi2.ctl("destroy", "bound", "--yes").stderr)
        for files in (built("shop", "2", **on_pi1), built("new", "1", data="onceWritten")):
            self.assertRegex(self.push(files), r"ready: .* runs on pi1\s")
        self.assertIn("pi2, whose SD card has failed", self.push(built("notes", "2", **kept)))
        self.must("data", "move", "notes", "pi1")
        eventually(lambda: self.pi1.commit()["health"] == "good", self.pi1.headline)


class Undo(DataTest):
    make = card_lab.Flock

    def test_a_restore_away_from_the_card_is_undone(self):
        self.flock.apply({"cluster.yaml": cluster("pi2"), "apps/notes/app.yaml": workload(
            "notes", ["sh", "-c", "touch $HOME/note; exec sleep 1d"], data="keep", backup=STAYS,
            nodeSelector={"data": "true"})})
        self.flock.apply({"cluster.yaml": cluster("pi1", "pi2")})
        old, new = (pi.state / "instances/notes.0/note" for pi in (self.pi2, self.pi1))
        self.kept("notes")
        old.write_text("copied")
        self.must("data", "backup", "notes")
        copy = self.item("notes")["copies"][0]
        old.write_text("later")
        card_lab.sync(self.pi2)
        card_lab.make_read_only(self.pi2)
        eventually(lambda: "read-only" in self.pi1.headline(), self.pi1.headline)
        self.must("restore", "notes", f"{copy['id']}@{copy['node']}", "--node", "pi1")
        self.assertEqual(new.read_text(), "copied")
        for note in ("later", "copied"):
            self.assertIn("Taking back the restore", self.must("restore", "notes", "--undo").stderr)
            self.assertEqual(new.read_text(), note)


class Errors(DataTest):
    make = card_lab.Flock

    def test_a_failed_move_names_the_card(self):
        self.flock.apply({"cluster.yaml": cluster("pi2"), "apps/notes/app.yaml": workload(
            "notes", SAVES, data="keep", backup=STAYS, nodeSelector={"data": "true"})})
        self.flock.apply({"cluster.yaml": cluster("pi1", "pi2")})
        card_lab.give_errors(self.pi2)
        eventually(lambda: "I/O errors" in self.pi1.headline(), self.pi1.headline)
        self.refused("The SD card of pi2 gives errors", "data", "move", "notes", "pi1")


class Hung(DataTest):
    make = card_lab.Flock

    def test_a_singleton_leaves_although_its_shim_hangs(self):
        self.flock.apply({"cluster.yaml": cluster(), "apps/web/vip.yaml": flock.VIP,
                          "apps/notes/app.yaml": workload("notes", ["sleep", "1d"], data="keep"),
                          "apps/bot/app.yaml": workload(
                              "bot", ["sh", "-c", "while sleep 1; do echo log; done"],
                              singleton=True)})
        sick = next(pi for pi in self.flock.pis if dict(pi.processes()).get("bot.0"))
        well, pid = self.flock.other(sick), dict(sick.processes())["bot.0"]
        with card_lab.hung(sick):
            eventually(lambda: "does not finish a write" in well.headline(), well.headline)
            eventually(lambda: dict(well.processes()).get("bot.0"), well.headline)
            self.assertFalse(os.path.exists(f"/proc/{pid}/exe"), "it runs twice")
            self.assertIs(self.flock.owner(), well)
            self.assertIn("hangs",
                          well.ctl("restore", "notes", "--empty", "--node", sick.name).stderr)
        self.flock.settle()
        self.assertEqual(len(sick.has_event("because its disk hangs")), 1)
        self.flock.must(well, "drain")
        eventually(lambda: dict(sick.processes()).get("bot.0"), sick.headline)


if __name__ == "__main__":
    flock.main()
