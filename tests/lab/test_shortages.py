"""docs/shortages.md: pushed apps that use up the memory or the card."""

import contextlib
import os
import re
import shutil
import subprocess

import card_lab
import flock
from app_lab import AppTest
from flock import eventually
from link_lab import MIGRATES, LinkTest

MIB = 1 << 20
# It runs the shell command in the header "Run", and ignores its stop signal.
SERVER = """import http.server, os, signal, subprocess
signal.signal(signal.SIGTERM, signal.SIG_IGN)
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        output = subprocess.getoutput(self.headers.get("Run", "echo up"))
        self.send_response(200)
        self.end_headers()
        self.wfile.write(output.encode())
http.server.ThreadingHTTPServer(("", int(os.environ["PORT"])), Handler).serve_forever()
"""
WEB = "web: touch ~/db; exec python3 serve\n"
HUNGRY = "python3 -c 'bytearray(200 << 20)'"
REMEDY = "raise resources.limits.memory"
STOPPED = "guest is stopped because it was filling the disk"
LARGEST = "largest data folder is that of guest"
# The stop on a full card must not wait for this grace period.
SETTINGS = """{apiVersion: covey.dev/v1, kind: Settings,
  spec: {workloads: {guest: {terminationGracePeriodSeconds: %d, %s}}}}"""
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


class Shortage(AppTest):
    def deploy(self, grace_s, spec=""):
        """Returns the app's Pi."""
        self.push("guest", {"Procfile": WEB, "serve": SERVER.replace("SIG_IGN", "SIG_DFL")})
        self.configure(grace_s, spec)
        return getattr(self.flock, self.pi1.instances("guest")["guest.0"]["node"])

    def configure(self, grace_s, spec):
        self.pull()
        self.flock.apply({"apps/guest/settings.yaml": SETTINGS % (grace_s, spec)})

    def inside(self, command):
        self.expect("guest", "/", "up")
        return self.get("guest", "/", "-H", f"Run: {command}")

    def start(self, command):
        """The command may end the app before it has answered."""
        with contextlib.suppress(flock.NoAnswer):
            self.inside(f"({command}) > /dev/null 2>&1 &")

    def neighbours(self, pi):
        pids = {name: pid for name, pid in pi.processes() if name.startswith("welcome")}
        self.assertTrue(pids)
        return pids

    def set_default(self, old, new):
        self.pull()
        text = (self.flock.desired / "cluster.yaml").read_text()
        self.assertIn(old, text)
        self.flock.apply({"cluster.yaml": text.replace(old, new)})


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


class CardTest(Shortage):
    make = card_lab.Flock

    def take(self, pi, name, left_mib):
        """The app writes a file that leaves so much free."""
        size = shutil.disk_usage(pi.state).free - left_mib * MIB
        self.start(f"fallocate -l {size} ~/{name}")

    def await_stop(self, pi):
        eventually(lambda: STOPPED in self.flock.other(pi).headline(), pi.headline)
        eventually(lambda: "guest.0" not in dict(pi.processes()), "it still runs")

    def await_saved(self, pi, is_stopped):
        stops = pi.state / "disk-stops"
        eventually(lambda: stops.exists() and ("guest" in stops.read_text()) == is_stopped,
                   "the stops are not saved")


class Card(CardTest):
    def look(self, option):
        """Runs the manual's du command that has this option."""
        page = (flock.ROOT / "docs/shortages.md").read_text()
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
        eventually(lambda: "because it has too many files" in pi.text("status"), pi.headline)
        self.assertIn("../many\n", self.look("--inodes"))
        self.set_default("    diskReserve: 1Gi\n", "")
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
        pi = self.deploy(1, "backup: null")
        other = self.flock.other(pi)
        # So a small file stops the app, and the other card has room for that.
        flock.run("fallocate", "-l", str(shutil.disk_usage(pi.state).free - 80 * MIB),
                  pi.state / "ballast")
        eventually(lambda: "nearly full" in pi.text("status"), pi.headline)
        self.assertNotIn("largest data folder", pi.text("status"))  # each is tiny
        self.take(pi, "first", 50)
        self.await_stop(pi)
        eventually(lambda: LARGEST in pi.text("status"), pi.headline)

        self.shell("data", "move", "guest", other.name)
        self.expect("guest", "/", "up")
        # Its advice to delete a file would now delete the app's data on the other Pi.
        eventually(lambda: STOPPED not in other.text("status"), other.headline)
        eventually(lambda: "largest data folder" not in other.text("status"), other.headline)
        self.assertIn("its disk is nearly full", other.text("status"))

        aside = re.search(r"aside-\d+", self.shell("data", "list", "guest").stdout)[0]
        self.shell("data", "remove", "guest", aside, "--yes")
        self.set_default("diskReserve: 1Gi", "diskReserve: 32Mi")
        eventually(lambda: "nearly full" not in other.text("status"), other.headline)


class Database(CardTest):
    def test_it_is_named_and_not_stopped(self):
        pi = self.deploy(1, "backup: null, oomScoreAdjust: -500")
        self.take(pi, "rows", 60)
        eventually(lambda: LARGEST in pi.text("status"), pi.headline)
        self.assertEqual(self.get("guest", "/"), "up")
        self.assertFalse(pi.has_event(STOPPED))


class BesidePostgres(CardTest, LinkTest):
    def test_the_app_is_stopped_while_postgres_takes_writes(self):
        self.shell("add", "postgres", "--for", "shop")
        self.await_pair()
        self.push("shop", MIGRATES)
        pi = self.deploy(1, "backup: null")
        servers = self.pids("postgres")
        size = shutil.disk_usage(pi.state).free - 60 * MIB
        with contextlib.suppress(flock.NoAnswer):
            self.get("guest", "/", "-H", f"Run: fallocate -l {size} ~/large")
        self.await_stop(pi)
        self.db("open", "shop", input="INSERT INTO notes VALUES ('kept')")
        self.assertIn("kept", self.db("open", "shop", input="SELECT * FROM notes").stdout)
        self.assertEqual(self.pids("postgres"), servers)


if __name__ == "__main__":
    flock.main()
