"""The script of agentctl upgrade --all --system. The Pi is a script in the place of ssh."""

import fcntl
import os
import shutil
import socket
import subprocess
import tempfile
import unittest
from pathlib import Path

OTHERS = Path(__file__).resolve().parents[2] / "provisioning/others"
PI = """case $2 in
{fault}
*"'system' 'update'"*) echo "$1 updates the system" ;;
*os-release*) echo "~deb13u1_arm64.deb" ;;
esac
"""
PACKAGE = "covey_1~deb13u1_arm64.deb"


class Upgrade(unittest.TestCase):
    def upgrade(self, *packages: str, fault: str = "", system: bool = True) -> str:
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in ("upgrade", "reach"):
            shutil.copy(OTHERS / f"{name}.sh", folder / f"agent-{name}")
        for name in packages:
            (folder / name).touch()
        (folder / "pi").write_text(PI.format(fault=fault))
        (folder / "agentctl").write_text("#!/bin/sh\n")
        (folder / "agentctl").chmod(0o755)
        result = subprocess.run(
            ["bash", "agent-upgrade", *["--system"] * system, *packages, "--", "pi2=there",
             "pi3=here"],
            cwd=folder, env={"COVEY_SSH": "sh pi", "PATH": f"{folder}:{os.environ['PATH']}"},
            capture_output=True, text=True, check=False, timeout=30)
        return result.stdout + result.stderr

    def test_the_agents_update_the_system(self) -> None:
        self.assertEqual(self.upgrade(), "here updates the system\n")

    def test_packages_come_first(self) -> None:
        self.assertRegex(self.upgrade(PACKAGE, fault="*tar*) cat >/dev/null ;;"),
                         "all 2 are upgraded\nhere updates the system\n$")

    def test_no_package_fits(self) -> None:
        self.assertIn("nothing was begun", self.upgrade("covey_1~deb12u1_armhf.deb"))

    def test_a_check_installs_nothing(self) -> None:
        said = self.upgrade("--check", "covey_1~deb13u1_arm64.deb",
                            fault="*--check*) echo a warning ;;\n*install*) echo installs ;;")
        self.assertRegex(said, "pi2: a warning\npi3: a warning\n.*nothing was installed.*\n$")

    def test_no_internet(self) -> None:
        """The real apt, which by itself only warns of a source that it cannot reach."""
        apt = Path(self.enterContext(tempfile.TemporaryDirectory()))
        nobody = self.enterContext(socket.socket())
        nobody.bind(("127.0.0.1", 0))
        for folder in ("etc/apt/apt.conf.d", "var/lib/apt", "var/cache/apt", "var/lib/dpkg"):
            (apt / folder).mkdir(parents=True)
        (apt / "etc/apt/sources.list").write_text(
            f"deb http://127.0.0.1:{nobody.getsockname()[1]}/ ./\n")
        (apt / "config").write_text(f'Dir "{apt}"; Acquire::Retries "0";\n')
        said = self.upgrade(PACKAGE,
                            fault=f'*apt-get*update*) APT_CONFIG={apt}/config sh -c "$2" ;;')
        self.assertIn("pi2 cannot fetch Debian's lists (see above), so nothing was begun", said)

    def test_waits_for_another_apt(self) -> None:
        """The real apt finds each of its locks taken at the first try."""
        for verb, lock in (("update", "var/lib/apt/lists/lock"),
                           ("install", "var/lib/dpkg/lock-frontend")):
            apt = Path(self.enterContext(tempfile.TemporaryDirectory()))
            for folder in ("etc/apt/apt.conf.d", "var/lib/apt/lists/partial", "var/lib/dpkg",
                           "var/cache/apt/archives/partial"):
                (apt / folder).mkdir(parents=True)
            (apt / "config").write_text(f'Dir "{apt}";\n')
            (apt / "var/lib/dpkg/status").touch()
            fcntl.lockf(self.enterContext((apt / lock).open("w")), fcntl.LOCK_EX)
            said = self.upgrade(PACKAGE, fault="*tar*) cat >/dev/null ;;\n*download-only*) ;;\n"
                                f"*apt-get*{verb}*) APT_CONFIG={apt}/config apt-get {verb} "
                                f"|| {{ rm {apt / lock}; exit 100; }} ;;")
            self.assertIn("pi2: waiting for another apt", said)
            self.assertIn("are upgraded", said)

    def test_old_package_lists_are_renewed(self) -> None:
        """They name a file of a new dependency that Debian has replaced since."""
        said = self.upgrade(PACKAGE, system=False, fault=(
            "*tar*) cat >/dev/null ;;\n*apt-get*update*) touch $1.renewed ;;\n"
            "*apt-get*install*) [ -e $1.renewed ] || { echo E: Not Found >&2; exit 100; } ;;"))
        self.assertIn("all 2 are upgraded", said)
        self.assertNotIn("E: ", said)

    def test_why_ssh_fails(self) -> None:
        for error, advice in (("Permission denied (publickey).", "Start-Service ssh-agent"),
                              ("Host key verification failed.", "ssh-keygen -R there"),
                              ("ssh: connect to host there port 22: Connection refused",
                               "systemctl enable --now ssh")):
            said = self.upgrade(PACKAGE, fault=f"*) echo '{error}' >&2; exit 255 ;;")
            self.assertIn(advice, said)


if __name__ == "__main__":
    unittest.main()
