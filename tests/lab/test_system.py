"""agentctl system: what needs a restart, and updates of the Pis in turn. unit.system_update has the
variations of order and timing."""

import os
import shutil
import subprocess
import time
from pathlib import Path

import flock
from flock import eventually
from machine_lab import Machine

TURN_S = 4 * flock.WAIT_S
RELEASE_PLAN = "Inst base-files [12.4+deb12u11] (13.8+deb13u1 Debian:13.1/stable [arm64])\n"
# It replaces its library as dpkg does, once that is loaded.
SERVICE = """mount -t tmpfs tmpfs $1
cp $2 $1/libz.so.1
(until grep -q $1/libz /proc/$$/maps; do sleep 0.1; done; cp $2 $1/new; mv $1/new $1/libz.so.1) &
LD_PRELOAD=$1/libz.so.1 exec sleep infinity"""


def find_libz():
    return next(Path("/usr/lib").glob("*/libz.so.1"))


class Machines(flock.Flock):
    make_pi = Machine


class System(flock.FlockTest):
    make = Machines

    @classmethod
    def prepare(cls):
        cls.library = cls.flock.folder / "libz.so.1"
        cls.replace_library()
        # It cannot start on a Pi for which there is a file NAME.broken.
        command = ["sh", "-c", f"[ ! -e {cls.flock.folder}/$NODE.broken ] && "
                   f"LD_PRELOAD={cls.library} exec sleep infinity"]
        cls.flock.apply({
            "cluster.yaml": flock.CLUSTER, "apps/web/vip.yaml": flock.VIP,
            "apps/x/shop.yaml": flock.fixture("shop", command, replicas=2, env=[
                {"name": "NODE", "value": "${node:name}"}])})

    @classmethod
    def replace_library(cls):
        shutil.copy(find_libz(), f"{cls.library}.dpkg-new")
        os.rename(f"{cls.library}.dpkg-new", cls.library)

    def setUp(self):
        self.flock.settle()
        for pi in self.flock.pis:
            (pi.machine / "calls").write_text("")

    def tearDown(self):
        for pi in self.flock.pis:
            (pi.machine / "plan").unlink(missing_ok=True)

    def says(self, words, pi=None):
        pi = pi or self.pi1
        eventually(lambda: words in pi.status()["headline"], pi.headline, TURN_S)

    def ends(self, outcome):
        for pi in self.flock.pis:
            eventually(lambda pi=pi: pi.get("/v1/system")["outcome"] == outcome,
                       lambda pi=pi: pi.text("system"), TURN_S)

    def drained(self):
        return [pi.member(pi.name)["draining"] for pi in self.flock.pis]

    def refuses(self, words, *options):
        result = self.pi1.ctl("system", "update", *options)
        self.assertEqual(result.status, 1, result.stdout)
        self.assertIn(words, result.stderr)
        self.says(words)
        eventually(lambda: self.pi1.get("/v1/system")["nodes"][1]["phase"] in ("idle", "done"),
                   lambda: self.pi1.text("system"))
        self.flock.must(self.pi1, "system", "cancel")
        self.ends("cancelled")

    def test_1_a_replaced_library_is_named_and_restarted(self):
        self.says("All good")
        self.replace_library()
        self.says("shop needs a restart, because libz.so.1 was replaced")
        self.assertIn("system update", self.pi2.text("status"))
        said = self.flock.must(self.pi1, "system", "update").stdout
        self.assertIn("all 2 are upgraded", said)
        self.says("All good")
        self.assertEqual(self.drained(), [False, False])
        self.assertNotIn("systemctl reboot", self.pi1.calls() + self.pi2.calls())

    def test_2_a_reboot_ends_its_own_cause(self):
        (self.pi2.machine / "run/reboot-required.pkgs").write_text("dbus\nlibc6\n")
        (self.pi2.machine / "run/reboot-required").touch()
        self.says("pi2: it needs a reboot for dbus")
        (self.pi2.machine / "run/reboot-required").unlink()
        self.says("All good")
        self.pi2.offer_update(f"touch /boot/vmlinuz-{os.uname().release}")
        self.flock.must(self.pi1, "system", "update", "--no-wait")
        self.pi2.shut_down()
        self.flock.power_on(self.pi2)
        self.ends("finished")
        self.says("All good")
        self.assertEqual(self.drained(), [False, False])
        self.assertIn("--force-confold", self.pi2.calls())
        self.assertNotIn("full-upgrade -y", self.pi1.calls())

    def test_3_a_lost_connection_and_a_power_cut_leave_no_pi_drained(self):
        self.pi2.offer_update("mv installing begun; : >installing; exec sleep infinity")
        command = subprocess.Popen(
            ["agentctl", "upgrade", "--all", "--system"], stdout=subprocess.DEVNULL,
            start_new_session=True, env={
                "PATH": f"{flock.programs}:{os.environ['PATH']}", "COVEY_SSH": "false",
                "COVEY_SOCKET": str(self.pi1.run / "agent.sock")})
        eventually((self.pi2.machine / "begun").exists, lambda: self.pi1.text("system"), TURN_S)
        os.killpg(command.pid, 9)
        command.wait()
        self.assertEqual(self.drained(), [False, True])
        self.assertIn("stays drained", self.flock.must(self.pi2, "undrain").stdout)
        self.flock.power_off(self.pi2)
        self.pi2.boot()
        self.flock.power_on(self.pi2)
        self.ends("finished")
        self.assertIn("--configure -a", self.pi2.calls())
        self.assertFalse((self.pi2.machine / "plan").exists())
        self.assertEqual(self.drained(), [False, False])

    def test_4_nothing_begins_that_must_not(self):
        self.pi2.offer_update()
        for plan, words in ((RELEASE_PLAN, "pi1 would get another version of Debian"),
                            ("Remv covey [0.6.0]\n", "pi1 would lose the package covey")):
            self.pi1.offer_update(plan=plan)
            self.refuses(words)
        (self.pi1.machine / "offline").touch()
        self.refuses("pi1 cannot fetch the package lists")
        (self.pi1.machine / "offline").unlink()
        self.assertNotRegex(self.pi1.calls() + self.pi2.calls(), "full-upgrade -y -q")
        self.assertEqual(self.pi1.ctl("system", "update", "--limit", "soon").status, 2)
        self.says("All good")

    def test_4_nothing_is_announced_while_a_pi_is_off(self):
        self.flock.power_off(self.pi2)
        eventually(lambda: self.pi1.member("pi2")["state"] == "dead", self.pi1.headline)
        result = self.pi1.ctl("system", "update")
        self.assertEqual((result.status, result.stdout), (4, ""))
        self.assertRegex(result.stderr, r"\Aagentctl: pi2 is not responding")
        self.flock.power_on(self.pi2)

    def test_5_it_stops_at_a_pi_that_is_not_healthy(self):
        broken = self.flock.folder / "pi2.broken"
        self.pi1.offer_update()
        self.pi2.offer_update(f"touch {broken}")
        self.refuses("not healthy after the turn of pi2", "--limit", "20")
        self.assertTrue((self.pi1.machine / "plan").exists())
        self.assertEqual(self.drained(), [False, False])
        broken.unlink()
        self.flock.must(self.pi1, "restart", "shop")

    def test_6_a_drained_pi_stays_drained(self):
        for pi in self.flock.pis:
            pi.offer_update()
        self.flock.must(self.pi2, "drain")
        self.flock.must(self.pi2, "--timeout", "30", "wait", "drained")
        self.flock.settle()
        self.refuses("no other Pi takes the work of pi1, because pi2 is drained")
        self.assertEqual(self.drained(), [False, True])
        self.assertFalse((self.pi2.machine / "plan").exists())
        self.flock.must(self.pi2, "undrain")

    def test_7_the_window(self):
        self.pi2.offer_update()
        opened = time.gmtime(time.time() - 120)
        schedule = f"{opened.tm_min} {opened.tm_hour} * * {(opened.tm_wday + 1) % 7}"
        self.flock.push({"cluster.yaml": flock.CLUSTER.replace(
            "spec:\n", f"spec:\n  systemUpdates: {{schedule: '{schedule}'}}\n", 1)})
        self.ends("finished")
        self.assertFalse((self.pi2.machine / "plan").exists())

    def test_8_signatures_leave_it_to_root(self):
        key = self.flock.folder / "key"
        flock.run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key)
        signers = self.flock.folder / "signers"
        signers.write_text("owner@home " + Path(f"{key}.pub").read_text())
        self.flock.must(self.pi1, "trust", "on", str(signers))
        for verb in ("update", "cancel"):
            self.assertEqual(self.pi1.ctl_as_nobody("system", verb).status, 5)
        self.assertEqual(self.pi1.ctl_as_nobody("system").status, 0)


class WithPackages(Machine):
    def __init__(self, cluster, name):
        super().__init__(cluster, name)
        (self.machine / "packages").mkdir()


class MachinesWithPackages(flock.Flock):
    make_pi = WithPackages


class OutsideOfCovey(flock.FlockTest):
    make = MachinesWithPackages

    def start_service(self, pi, folder):
        """A process of the Pi that Covey has not started. Its library in @folder is replaced."""
        service = subprocess.Popen(pi.inside("unshare", "--mount", "sh", "-ec", SERVICE, "sh",
                                             folder, find_libz()))
        self.addCleanup(service.wait)
        self.addCleanup(service.kill)
        eventually(lambda: "(deleted)" in Path(f"/proc/{service.pid}/maps").read_text(),
                   "its library is not replaced")

    def update_with_reboot_of_pi2(self):
        for pi in self.flock.pis:
            (pi.machine / "calls").write_text("")
        self.flock.must(self.pi1, "system", "update", "--no-wait")
        self.pi2.shut_down()
        self.flock.power_on(self.pi2)
        eventually(lambda: self.pi1.get("/v1/system")["outcome"] == "finished"
                   and "All good" in self.pi1.headline(), lambda: self.pi1.text("system"), TURN_S)
        self.assertNotIn("systemctl reboot", self.pi1.calls())

    def test_a_service_with_a_replaced_library_causes_a_reboot(self):
        self.start_service(self.pi1, "/home")  # a user's own program
        self.start_service(self.pi2, "/usr/local/lib")
        (self.pi2.machine / "packages/zlib1g:arm64.list").touch()
        eventually(lambda: "pi2: it needs a reboot, because sleep still runs a replaced libz.so.1"
                   in self.pi1.headline(), self.pi1.headline)
        self.update_with_reboot_of_pi2()

    def test_new_firmware_causes_a_reboot(self):
        self.pi1.offer_update("touch /var/lib/dpkg/info/libssl3:arm64.list")
        self.pi2.offer_update("touch /var/lib/dpkg/info/rpi-eeprom.list")
        self.update_with_reboot_of_pi2()
        self.assertIn("try-restart rpi-eeprom-update.service\nsystemctl reboot", self.pi2.calls())


if __name__ == "__main__":
    flock.main()
