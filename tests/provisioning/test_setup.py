"""provisioning/setup.sh on a copy of this machine's files, with a package of what was built."""

import os
import signal
import subprocess
import sys
import unittest
from pathlib import Path

from own_copy import ROOT, commit_source, enter, make_package, run
from public_keys import ANN, BOB

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from polling import eventually  # noqa: E402

BUILD = Path(sys.argv.pop(1)).resolve() if len(sys.argv) > 1 else ROOT / "build/release"
HOME = Path("/root/setup")
CMDLINE = Path("/boot/firmware/cmdline.txt")
CONFIG = Path("/etc/covey/agent.yaml")
STATE = Path("/var/lib/covey")


def setup(*options: str, check: bool = True, **more: object) -> subprocess.CompletedProcess:
    return run(HOME / "setup.sh", *options, check=check, **more)


class Setup(unittest.TestCase):
    def setUp(self) -> None:
        run("rm", "-rf", HOME, STATE, CONFIG.parent)
        HOME.mkdir()
        STATE.mkdir()  # as systemd does for agentd
        CMDLINE.parent.mkdir(parents=True, exist_ok=True)
        CMDLINE.write_text("console=tty1 root=PARTUUID=1 rootwait\n")
        run("cp", ROOT / "provisioning/setup.sh", HOME)

    def test_an_old_system_is_shown_the_way_out(self) -> None:
        known = Path("/etc/os-release").read_text()
        Path("/etc/os-release").write_text('ID=raspbian\nVERSION_ID="10"\n')
        self.addCleanup(Path("/etc/os-release").write_text, known)
        said = setup("--dry-run", check=False)
        self.assertEqual(said.returncode, 1)
        self.assertIn("docs/reference/k3s/migrating.md", said.stderr)
        self.assertTrue((ROOT / "docs/reference/k3s/migrating.md").exists())

    def test_refuses(self) -> None:
        for options, word in ((("--address", "10.0.0.1"), "192.168.1.11/24"),
                              (("--join", "/nowhere"), "cannot be read"),
                              (("--first", "--join", "-"), "use only one"),
                              ((), "provisioning/package.sh --release")):
            said = setup(*options, check=False)
            self.assertEqual(said.returncode, 1, options)
            self.assertIn(word, said.stderr)

    def test_source(self) -> None:
        """The archive is compiled once, although a package of an older release lies beside it."""
        clone = HOME / "clone"
        commit_source(clone, f"cp {clone}/*.deb build/packages")
        make_package(BUILD, clone, "0.4.1")
        make_package(BUILD, HOME, "0.2.0")
        (clone / "CMakeLists.txt").write_text("project(covey VERSION 0.4.1 LANGUAGES C)\n")
        run("tar", "-C", HOME, "-czf", HOME / "covey.tar.gz", "clone/provisioning",
            "clone/CMakeLists.txt")
        run("systemd-sysusers", ROOT / "provisioning/sysusers.d/covey.conf")
        self.assertIn("would build the packages", setup("--dry-run").stdout)
        self.addCleanup(run, "dpkg", "--purge", "covey")
        self.assertRegex(setup().stdout, "(?s)compiling Covey.*install covey 0.4.1")
        self.assertNotIn("compiling", setup().stdout)

    def test_sudo_that_asks_for_a_password(self) -> None:
        make_package(BUILD, HOME, "0.0.9")
        run("systemd-sysusers", ROOT / "provisioning/sysusers.d/covey.conf")
        run("useradd", "--groups", "sudo", "bob")
        bob = {"env": {**os.environ, "SUDO_USER": "bob"}}
        refusal = ("runuser", "-u", "bob", "--", "bash", "-c",
                   (ROOT / "provisioning/others/reach.sh").read_text()
                   + "reach_nodes pi1=; on pi1 true || refusal pi1")
        self.assertIn("--sudo-without-password", run(*refusal).stdout)
        self.assertIn("sudo asks bob for a password", setup("--dry-run", **bob).stdout)
        self.addCleanup(run, "dpkg", "--purge", "covey")
        Path("/home/bob/.ssh").mkdir(parents=True)
        Path("/home/bob/.ssh/authorized_keys").write_text(
            f"{BOB} bob@pc\n{ANN[:60]}\nrestrict {ANN} backups\n")
        self.assertIn("No SSH key may push", setup(**bob).stdout)
        self.assertIn("let bob use sudo", setup("--sudo-without-password", **bob).stdout)
        self.assertRegex(run("agentctl", "ssh-key", "list").stdout, r"^bob@pc +…B+\n$")
        run("agentctl", "ssh-key", "remove", "bob@pc")
        self.assertEqual(run(*refusal).stdout, "")
        self.assertNotIn("bob", setup("--dry-run", "--sudo-without-password", **bob).stdout)

    def test_whole(self) -> None:
        """A dry run changes nothing, a run all that it said, the next one nothing more."""
        make_package(BUILD, HOME, "0.0.9")
        make_package(BUILD, HOME, "0.0.10")
        before = CMDLINE.read_text()
        said = setup("--dry-run", "--first").stdout
        for word in ("would install covey 0.0.10", "would enable the memory",
                     "would create a cluster"):
            self.assertIn(word, said)
        self.assertEqual((CMDLINE.read_text(), CONFIG.exists()), (before, False))

        run("systemd-sysusers", ROOT / "provisioning/sysusers.d/covey.conf")
        run("useradd", "ann")
        said = setup(env={**os.environ, "SUDO_USER": "ann"}).stdout
        self.assertIn("install covey 0.0.10", said)
        self.assertIn("covey", run("id", "-nG", "ann").stdout)
        self.assertIn("interface: wlan0\n", CONFIG.read_text())
        self.assertEqual(CMDLINE.read_text(), before.strip() + " cgroup_enable=memory\n")
        again = setup("--dry-run").stdout
        self.assertIn("Nothing to do", again)
        self.assertIn("sudo reboot", again)

        command = ["/usr/libexec/covey/agentd", "--config", CONFIG]
        with subprocess.Popen(command, stderr=subprocess.DEVNULL) as agent:
            try:
                eventually(lambda: run("agentctl", "status", check=False).returncode != 4,
                           "agentd does not answer")
                setup("--first")
                self.assertTrue((STATE / "cluster.pub").exists())
                self.assertIn("Nothing to do", setup("--first").stdout)
            finally:
                agent.send_signal(signal.SIGTERM)


if __name__ == "__main__":
    enter(__file__, BUILD)
    unittest.main()
