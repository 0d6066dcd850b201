"""Interrupts moves and restores of a workload that writes to SQLite all the time. Every row that it
has acknowledged must be in the folder on which it runs afterwards."""

import os
import signal
import subprocess

import data_lab
import flock
from flock import eventually, fixture

# It prints each row after the commit. While the file "slow" exists it does not end on SIGTERM,
# which holds an operation in its step "stop".
PROGRAM = """
import os, signal, sqlite3, sys, time, uuid
os.chdir(os.environ["HOME"])
ending = []
signal.signal(signal.SIGTERM, lambda *_: ending.append(1))
db = sqlite3.connect("rows.db")
db.execute("create table if not exists t (a)")
while not ending or os.path.exists("slow"):
    row = uuid.uuid4().hex
    db.execute("insert into t values (?)", (row,))
    db.commit()
    print("row", row, flush=True)
    time.sleep(0.1)
"""
READ = "import sqlite3, sys; print(*sqlite3.connect(sys.argv[1], 60).execute('select a from t'))"


class Interrupted(data_lab.DataTest):
    @classmethod
    def prepare(cls):
        cls.flock.apply({"cluster.yaml": data_lab.cluster(), "apps/rows/rows.yaml": fixture(
            "rows", ["python3", "-c", PROGRAM], terminationGracePeriodSeconds=120,
            backup={"maxRate": "1Mi", "schedule": "0 0 29 2 *", "currentCopy": "never"})})

    def setUp(self):
        self.see_each_other()
        self.source = self.kept("rows")
        self.target = self.flock.other(self.source)
        self.folder = self.source.state / "instances/rows.0"
        eventually(lambda: flock.survives_sigterm(dict(self.source.processes()).get("rows.0")),
                   "the program has no handler for SIGTERM")

    def start(self, pi: flock.Pi, *arguments: str) -> subprocess.Popen:
        command = self.enterContext(subprocess.Popen(
            [flock.programs / "agentctl", "--socket", pi.run / "agent.sock", *arguments],
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True))
        self.addCleanup(command.kill)
        return command

    def move_until(self, step: str) -> subprocess.Popen:
        """Starts a move from the source, and returns its agentctl once it is in this step."""
        if step == "stop":
            (self.folder / "slow").touch()
        else:
            (self.folder / "large").write_bytes(os.urandom(8 << 20))
        command = self.start(self.source, "data", "move", "rows", self.target.name)
        self.reaches(step)
        return command

    def reaches(self, step: str) -> None:
        eventually(lambda: self.item("rows").get("operation", {}).get("step") == step,
                   lambda: self.item("rows"), 60)
        if step == "stop":  # the step begins before its request reaches the source
            eventually(lambda: self.source.instances("rows")["rows.0"]["state"] == "stopping",
                       self.source.instances)

    def ends_on(self, pi: flock.Pi) -> None:
        for name in ("slow", "large"):
            (self.folder / name).unlink(missing_ok=True)
        self.see_each_other()
        self.assertIs(self.kept("rows"), pi)
        acknowledged = [line.split()[-1]
                        for log in self.flock.folder.glob("*/state/logs/rows.0/log")
                        for line in log.read_text().splitlines() if " row " in line]
        stored = flock.run("python3", "-c", READ, pi.state / "instances/rows.0/rows.db").stdout
        self.assertGreater(len(acknowledged), 0)
        self.assertEqual([row for row in acknowledged if row not in stored], [])
        self.assertEqual(self.flock.other(pi).processes(), [])

    def test_ctrl_c_cancels(self):
        command = self.move_until("copy")
        self.refused("agentctl restore rows.0 --cancel", "restore", "rows", "--empty")
        command.send_signal(signal.SIGINT)
        self.assertIn("it was cancelled. Nothing has changed", command.communicate()[0])
        self.ends_on(self.source)

    def test_it_goes_on_without_agentctl(self):
        self.move_until("stop").kill()
        (self.folder / "slow").unlink()
        eventually(lambda: self.item("rows")["node"] == self.target.name, lambda: self.item("rows"))
        self.ends_on(self.target)

    def test_the_source_agent_is_killed_while_the_instance_is_stopped(self):
        self.move_until("stop")
        (self.folder / "large").write_bytes(os.urandom(8 << 20))
        (self.folder / "slow").unlink()
        self.reaches("copy-again")
        self.source.kill()
        self.source.start()
        self.ends_on(self.source)

    def test_the_source_loses_power(self):
        self.move_until("copy")
        self.power_off(self.source)
        self.waits("rows", self.source.name)
        self.power_on(self.source)
        self.ends_on(self.source)

    def test_the_target_loses_power(self):
        self.move_until("stop")
        self.power_off(self.target)
        (self.folder / "slow").unlink()
        eventually(lambda: self.source.has_event("was interrupted"), self.source.headline, 60)
        self.power_on(self.target)
        self.ends_on(self.source)
        eventually(lambda: not list(self.target.state.glob("data/staging/*")), "it stays staged")

    def test_the_pi_loses_power_before_it_stores_the_new_claim(self):
        """That moment is too short to hit, so the claims from before are put back."""
        claims = self.source.state / "data/claims"
        before = claims.read_bytes()
        (self.folder / "old").touch()
        self.power_off(self.target)
        self.flock.must(self.source, "restore", "rows", "--empty")
        self.power_off(self.source)
        claims.write_bytes(before)
        (self.source.state / "logs/rows.0/log").unlink()  # it has rows of the new folder
        self.power_on(self.source)
        self.power_on(self.target)
        self.assertTrue((self.folder / "old").exists())
        self.see_each_other()
        self.assertIs(self.kept("rows"), self.source)

    def test_the_pi_loses_power_during_a_restore(self):
        self.must("data", "backup", "rows")
        (self.folder / "slow").touch()
        copy = self.item("rows")["copies"][0]
        command = self.start(self.target, "restore", "rows", f"{copy['id']}@{copy['node']}")
        eventually(lambda: self.source.instances("rows")["rows.0"]["state"] == "stopping",
                   self.source.instances)
        self.power_off(self.source)
        self.power_on(self.source)
        self.assertIn("finishes or undoes the work by itself", command.communicate()[0])
        self.ends_on(self.source)

    def test_the_target_disk_is_full(self):
        staging = self.target.state / "data/staging"
        staging.mkdir(exist_ok=True)
        flock.run("mount", "-t", "tmpfs", "-o", "size=1m", "tmpfs", staging)
        self.addCleanup(flock.run, "umount", "--lazy", staging)
        (self.folder / "large").write_bytes(os.urandom(2 << 20))
        before = self.source.processes()
        self.assertIn("Nothing has changed",
                      self.refused("full", "data", "move", "rows", self.target.name))
        self.assertEqual(self.source.processes(), before)
        self.ends_on(self.source)

    def test_when_the_old_card_returns_both_folders_are_kept(self):
        """It runs last, because a restore drops rows on purpose."""
        self.must("data", "backup", "rows")
        (self.folder / "newer").write_text("than the copy")
        self.power_off(self.source)
        self.waits("rows", self.source.name)
        self.must("restore", "rows")
        self.power_on(self.source)
        eventually(lambda: "Both are kept" in self.target.headline(), self.target.headline)
        self.assertIs(self.kept("rows"), self.target)
        self.must("restore", "rows", f"folder-on-{self.source.name}")
        self.assertEqual((self.kept("rows").state / "instances/rows.0/newer").read_text(),
                         "than the copy")
        self.flock.settle()


if __name__ == "__main__":
    flock.main()
