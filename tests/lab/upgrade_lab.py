"""The README's path on two Pis that begin with an earlier release."""

import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import flock
from app_lab import AppTest
from flock import ROOT, eventually

RELEASES = {"0.4": "27ad2f3c", "0.5": "0377163a", "0.6": "d4d9c1c1", "0.7": "36ec00ab"}


def build(release):
    """Returns the folder of its programs."""
    built = subprocess.run([ROOT / "tests/released/build.sh", RELEASES[release]],
                           stdout=subprocess.PIPE, text=True, check=False)
    if built.returncode != 0:
        sys.exit(built.returncode)
    return Path(built.stdout.strip(), "bin")


class UpgradeTest(AppTest):
    bootstrapped = False  # the rig would add a field that 0.4 does not know
    release = "0.4"

    @classmethod
    def setUpClass(cls):
        cls.top = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="covey-releases-")))
        others = shutil.ignore_patterns("test_*", "fuzz_*", "*sim*")
        shutil.copytree(build(cls.release), cls.top / "old", ignore=others)
        shutil.copytree(flock.programs, cls.top / "new", ignore=others)
        flock.run("chmod", "-R", "go=rX", cls.top)
        cls.addClassCleanup(setattr, flock, "programs", flock.programs)
        flock.programs = cls.top / "old"
        super().setUpClass()

    @classmethod
    def prepare(cls):
        """Each Pi's ssh login runs the agentctl of its own release."""
        cls.ssh.write_text(cls.ssh.read_text().replace(str(flock.programs), f"{cls.top}/$pi"))
        for pi in cls.flock.pis:
            (cls.top / pi.name).symlink_to("old")
        cls.bootstrap("--yes")
        cls.trust_ca()

    def agentctl(self):
        return self.top / "new/agentctl"

    def upgrade(self, pi):
        """As apt does it. Returns the warnings."""
        said = flock.run(self.top / "new/agentctl", "--socket", pi.run / "agent.sock", "--timeout",
                         "60", "upgrade", "--force", self.top / "new/agentd")
        (self.top / pi.name).unlink()
        (self.top / pi.name).symlink_to("new")
        peer = self.flock.other(pi)
        eventually(lambda: not peer.member(pi.name)["version"].startswith(self.release),
                   "its peer has not learnt of the upgrade")
        return said.stderr

    def upgrade_all(self):
        for pi in self.flock.pis:
            self.upgrade(pi)
        for pi in self.flock.pis:
            self.flock.must(pi, "--timeout", "120", "wait", "healthy")


def main(*releases):
    for release in releases:  # before the test's time begins
        build(release)
    flock.main(timers=flock.LONG_LEASES)
