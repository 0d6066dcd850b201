"""docs/reference/shortages.md: pushed apps that use up the memory or the card."""

import os
import re
import shutil
import subprocess
from pathlib import Path

import card_lab
import flock
from control_groups import find_groups
from flock import eventually
from shortage_lab import LARGEST, MIB, SERVER, STOPPED, WEB, CardTest, Shortage

FIRST_PID_NAMESPACE = 0xEFFFFFFC  # PROC_PID_INIT_INO of the kernel
HUNGRY = "python3 -c 'bytearray(200 << 20)'"
REMEDY = "raise resources.limits.memory"
NOTE = "echo $$ >~/%s; exec sleep 1d"
JOB = f"""apiVersion: covey.dev/v1
kind: CronWorkload
metadata: {{name: guest-job}}
spec:
  schedule: "@daily"
  suspend: true
  dataFrom: guest
  command: [sh, -c, "{NOTE % 'job'}"]
"""


class Memory(Shortage):
    def limit_mib(self):
        return int(self.inside("df -m --output=size /tmp | tail -n 1"))

    def test_the_default_limit(self):
        pi = self.deploy(1)
        half = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGESIZE") // 2 // MIB
        self.assertAlmostEqual(self.limit_mib(), min(1024, half), delta=1)
        self.set_default("memoryLimit: 1Gi", "memoryLimit: 64Mi")
        self.assertNotEqual(self.limit_mib(), 64)
        self.shell("restart", "guest")
        self.assertEqual(self.limit_mib(), 64)

        neighbours = self.neighbours(pi)
        self.start("for f in /tmp /var/tmp /dev/shm; do head -c 30M /dev/zero > $f/large; done")
        eventually(lambda: pi.has_event("guest.0", REMEDY), pi.events)
        done = self.shell("run", "guest", "sh", "-c", HUNGRY, check=False, input="")
        self.assertIn(REMEDY, done.stderr)
        self.assertEqual(self.neighbours(pi), neighbours)

        self.configure(1, "resources: {requests: {memory: 80Mi}}")
        self.shell("restart", "guest")
        self.assertEqual(self.limit_mib(), 80)
        self.configure(1, "resources: {limits: {memory: 300Mi}}")
        self.assertEqual(self.inside(HUNGRY + "; echo $?"), "0")
        self.assertIn(REMEDY, self.push("other", {"Procfile": f"{WEB}release: {HUNGRY}\n",
                                                  "serve": SERVER}, succeeds=False))
        self.shell("destroy", "other", "--yes")

        self.configure(1, "")
        self.set_default("memoryLimit: 64Mi", "memoryLimit: 1Ti")
        self.shell("restart", "guest")
        self.assertAlmostEqual(self.limit_mib(), half, delta=1)


class LargeChild(Shortage):
    def test_its_server_lives_on_and_each_kill_is_an_event(self):
        pi = self.deploy(1, "resources: {limits: {memory: 64Mi}}")
        server = self.inside("echo $PPID")
        pi.kill()  # the next agent must find the limit of a process that it has not started
        pi.start()
        eventually(lambda: re.search(r"guest\.0 .* 64 MiB", pi.ctl("top").stdout), pi.events)
        # The kernel's log has the process ids of the first namespace.
        has_same_pids = Path("/proc/self/ns/pid").stat().st_ino == FIRST_PID_NAMESPACE
        for count in ("", " (2 kills"):
            child = self.inside(f"{HUNGRY} & echo $!; wait").split()[0]
            event = (f"python3 (pid {child}" if has_same_pids else "") + (
                f") was killed out of memory, at its limit of 64 MiB: {REMEDY}{count}")
            eventually(lambda event=event: pi.has_event("guest.0", event), pi.events)
        self.assertEqual(self.inside("echo $PPID"), server)

        # This note shows that agentd has looked again, so the kills do not explain a later end.
        self.inside(r"printf '\0\1\n' >/proc/$PPID/fd/1")
        eventually(lambda: "binary data" in str(pi.instances("guest")), pi.events)
        self.start("kill -HUP $PPID")
        eventually(lambda: pi.has_event("guest.0", "signal 1"), pi.events)
        self.assertFalse(pi.has_event("guest.0", "(Hangup) out of memory"))


class Processor(Shortage):
    def read_quota(self):
        """The app's microseconds in each period, or "max", with either version of cgroups."""
        pid, prefix = self.inside("echo $PPID"), "covey" + str(self.flock.folder).replace("/", "-")
        for group in map(Path, find_groups(lambda name: name.startswith(prefix))):
            for file in (group / "cpu.max", group / "cpu.cfs_quota_us"):
                if file.exists() and pid in (group / "cgroup.procs").read_text().split():
                    return file.read_text().split()[0].replace("-1", "max")
        return "max"

    def test_it_has_no_default_limit(self):
        self.deploy(1)
        self.assertEqual(self.read_quota(), "max")
        self.configure(1, "resources: {limits: {cpu: 500m}}")
        self.assertEqual(self.read_quota(), "50000")


class Card(CardTest):
    def look(self, option):
        """Runs the manual's du command that has this option."""
        page = (flock.ROOT / "docs/reference/shortages.md").read_text()
        words = re.search(rf"run shop (du {option} .*)", page)[1].split()
        return self.shell("run", "guest", *words, input="").stdout

    def test_the_app_that_fills_the_card_is_stopped(self):
        pi = self.deploy(3600, "backup: null")
        self.push("guest", {"serve": SERVER})
        home = pi.state / "instances/guest.0"

        neighbours = self.neighbours(pi)
        self.take(pi, "first", 60)
        self.await_stop(pi)
        eventually(lambda: "AppFillsDisk" in pi.text("alerts"), "there is no alert")
        self.assertEqual(self.neighbours(pi), neighbours)
        self.assertTrue((home / "first").exists())
        self.assertIn("../first\n", self.look("-ah"))
        self.push("site", {"index.html": "one"}, pi=pi.name)
        self.expect("site", "/", "one")

        self.shell("restart", "guest")
        self.take(pi, "second", 30)
        self.await_stop(pi)
        self.shell("run", "guest", "sh", "-c", "rm ~/first ~/second", input="")
        self.expect("guest", "/", "up")
        self.flock.settle()

        self.take(pi, "all", 0)
        self.await_stop(pi)
        eventually(lambda: shutil.disk_usage(pi.state).free > 30 * MIB, "no room was freed")
        self.shell("run", "guest", "sh", "-c", "rm ~/all", input="")
        self.expect("guest", "/", "up")
        self.flock.settle()

        count = os.statvfs(pi.state).f_favail - 1000
        self.start(f"mkdir ~/many; cd ~/many; seq {count} | xargs touch")
        # That many files take long, so each part of them has a wait of its own.
        for left in range(count, os.statvfs(pi.state).f_files // 4, -5000):
            eventually(lambda left=left: os.statvfs(pi.state).f_favail <= left, "it makes no files")
        self.await_stop(pi)
        eventually(lambda: "its disk has too many files" in pi.text("status"), pi.headline)
        self.assertIn("../many\n", self.look("--inodes"))
        # The cluster does not settle, because the other card is too small for a copy of these.
        self.flock.push(self.edit_default("    diskReserve: 1Gi\n", ""))
        self.expect("guest", "/", "up")


class WholeApp(CardTest):
    """It has a worker, a release step and a cron job."""

    def test_all_of_it_stays_stopped_until_a_new_version(self):
        pi = self.deploy(1, "backup: null")
        home = pi.state / "instances/guest.0"
        self.push("guest", {"Procfile": f"{WEB}worker: {NOTE % 'worker'}\nrelease: true\n"})
        self.pull()
        self.flock.apply({"apps/guest/job.yaml": JOB})
        self.flock.must(pi, "cron", "run", "guest-job")
        one_off = subprocess.Popen(
            pi.inside(flock.programs / "agentctl", "--socket", pi.run / "agent.sock", "one-off",
                      "guest", "sh", "-c", NOTE % "one-off"), stdin=subprocess.DEVNULL)
        self.addCleanup(one_off.kill)
        notes = [home / name for name in ("worker", "job", "one-off")]
        eventually(lambda: all(note.exists() and note.read_text() for note in notes), pi.events)
        pids = [int(note.read_text()) for note in notes]

        self.take(pi, "first", 60)
        self.await_stop(pi)
        eventually(lambda: not any(os.path.exists(f"/proc/{pid}") for pid in pids), pi.events)
        self.assertNotEqual(one_off.wait(flock.WAIT_S), 0)

        self.await_saved(pi, True)
        pi.kill()
        pi.start()
        self.push("site", {"index.html": "one"}, pi=pi.name)
        self.assertIn(STOPPED, pi.headline())
        self.assertEqual(int(notes[0].read_text()), pids[0])

        self.push("guest", {"fix": "a new version"})
        self.expect("guest", "/", "up")
        self.await_saved(pi, False)

        self.take(pi, "second", 30)
        self.await_stop(pi)
        self.await_saved(pi, True)
        self.shell("restart", "guest")
        self.await_saved(pi, False)


class WaysBack(CardTest):
    def test_a_stop_outlasts_a_power_cut_but_no_new_setting_or_lower_reserve(self):
        pi = self.deploy(1, "backup: null")
        self.take(pi, "first", 60)
        self.await_stop(pi)
        self.await_saved(pi, True)
        card_lab.sync(pi)
        self.flock.power_off(pi)
        self.flock.power_on(pi)
        eventually(lambda: "filling the disk" in pi.text("apps"), pi.headline)
        self.assertNotIn("guest.0", dict(pi.processes()))

        self.configure(1, "backup: null, env: [{name: UPLOADS, value: closed}]")
        self.expect("guest", "/", "up")
        self.await_saved(pi, False)

        self.take(pi, "second", 30)
        self.await_stop(pi)
        self.set_default("diskReserve: 1Gi", "diskReserve: 8Mi")
        self.expect("guest", "/", "up")


class ReleaseStep(CardTest):
    def test_it_is_stopped_and_fails_its_push(self):
        pi = self.deploy(1, "backup: null")
        size = shutil.disk_usage(pi.state).free - 60 * MIB
        release = f"release: fallocate -l {size} ~/large; exec sleep 1d\n"
        said = self.push("guest", {"Procfile": WEB + release}, succeeds=False)
        self.assertIn("because it was filling the disk", said)
        self.shell("run", "guest", "sh", "-c", "rm ~/large", input="")
        self.expect("guest", "/", "up")


class Move(CardTest):
    def test_the_stop_ends_when_the_data_has_left(self):
        pi = self.deploy(1, "backup: {suspend: true}")
        other = self.flock.other(pi)
        # So a small file stops the app, and the other card has room for that.
        flock.run("fallocate", "-l", str(shutil.disk_usage(pi.state).free - 80 * MIB),
                  pi.state / "ballast")
        eventually(lambda: "nearly full, mostly with other files" in pi.text("status"), pi.headline)
        self.assertNotIn(LARGEST, pi.text("status"))  # each is tiny
        self.take(pi, "first", 50)
        self.await_stop(pi)
        eventually(lambda: LARGEST in pi.text("status"), pi.headline)

        self.shell("data", "move", "guest", other.name)
        self.expect("guest", "/", "up")
        # Its advice to delete a file would now delete the app's data on the other Pi.
        eventually(lambda: STOPPED not in other.text("status"), other.headline)
        eventually(lambda: "unused folders (" in other.text("status"), other.headline)
        self.assertNotIn(LARGEST, other.text("status"))
        self.assertIn("its disk is nearly full", other.text("status"))

        aside = re.search(r"aside-\d+", self.shell("data", "list", "guest").stdout)[0]
        self.shell("data", "remove", "guest", aside, "--yes")
        self.set_default("diskReserve: 1Gi", "diskReserve: 32Mi")
        eventually(lambda: "nearly full" not in other.text("status"), other.headline)


if __name__ == "__main__":
    flock.main()
