"""Runs the installation of README.md, and docs/reference/upgrading.md: two machines that run
already become a flock, are pushed to and upgraded. They share a copy of this machine's files but
for what makes a Pi a Pi, and are reached by a real ssh."""

import os
import re
import subprocess
import sys
import unittest
from pathlib import Path

from own_copy import ROOT, commit_source, enter, make_package, run
from public_keys import BOB

sys.path.insert(0, str(ROOT / "tests/lib"))
import steps  # noqa: E402

BUILD = Path(sys.argv.pop(1)).resolve() if len(sys.argv) > 1 else ROOT / "build/release"
CLONE = Path("/root/clone")
SSH = Path("/root/.ssh")
ADDRESS = {"pi1": "10.77.0.11", "pi2": "10.77.0.12"}
# What debhelper has systemd do at an installation.
STARTED = """if [ ! -S /run/covey/agent.sock ]; then
    mkdir -p /run/covey /var/lib/covey
    setsid /usr/libexec/covey/agentd --config /etc/covey/agent.yaml </dev/null \\
        >/run/covey/log 2>&1 &
    until agentctl status >/dev/null 2>&1 || [ $? -ne 4 ]; do sleep 0.1; done
fi"""
# A Pi of its own: host name, packages, Covey's folders.
BOOT = """set -e
hostname "$1"
mkdir -p /etc/covey /var/lib/covey /run/covey
mount --bind "$2" /var/lib/dpkg
for folder in /etc/covey /var/lib/covey /run/covey; do mount -t tmpfs -o mode=755 pi "$folder"; done
mount --bind /dev/null /root/.ssh/id_ed25519 # the private key stays on the PC
exec /usr/sbin/sshd -D -o ListenAddress="$3" -o PidFile=none -o PermitRootLogin=yes
"""


def blocks(page: str, heading: str) -> list[str]:
    section = (ROOT / page).read_text().partition(f"## {heading}\n")[2].partition("\n## ")[0]
    return re.findall(r"^```\w*\n(.*?)^```", section, re.S | re.M)


class Readme(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        (CLONE / "build/packages").mkdir(parents=True)
        commit_source(CLONE, "false")
        make_package(BUILD, CLONE / "build/packages", "9.0.1", started=STARTED)
        run("systemd-sysusers", ROOT / "provisioning/sysusers.d/covey.conf")
        cls.let_in()
        run("sh", "-c", "ip netns add pi2; ip link set ap0 netns pi2; ip -n pi2 link set lo up;"
            "ip -n pi2 link set ap0 up; ip -n pi2 address add 10.77.0.12/24 dev ap0;"
            "ip -n pi2 route add default dev ap0")
        for name, address in ADDRESS.items():
            packages = Path(f"/root/dpkg-{name}")
            run("cp", "-a", "/var/lib/dpkg", packages)
            inside = ["nsenter", "--net=/run/netns/pi2"] if name == "pi2" else []
            pi = subprocess.Popen([*inside, "unshare", "--mount", "--uts", "sh", "-c", BOOT, "sh",
                                   name, packages, address])
            cls.addClassCleanup(pi.wait)
            cls.addClassCleanup(pi.kill)
            run("sh", "-c", f"until ssh {name} true 2>/dev/null; do sleep 0.1; done", timeout=30)

    @staticmethod
    def let_in() -> None:
        """The user's key opens both Pis, where sudo asks for no password."""
        SSH.mkdir(exist_ok=True)
        run("ssh-keygen", "-A")
        run(
            "ssh-keygen",
            "-q",
            "-t",
            "ed25519",
            "-N",
            "",
            "-C",
            "ann@laptop",
            "-f",
            SSH / "id_ed25519",
        )
        (SSH / "authorized_keys").write_text((SSH / "id_ed25519.pub").read_text())
        # The default key exchange costs 0.4 s of processor time for each connection.
        (SSH / "config").write_text("StrictHostKeyChecking accept-new\nLogLevel ERROR\n"
                                    "KexAlgorithms curve25519-sha256\n")
        Path("/run/sshd").mkdir()
        with Path("/etc/hosts").open("a") as hosts:
            hosts.writelines(
                f"{address} {name} {name}.local\n" for name, address in ADDRESS.items()
            )
        sudo = Path("/usr/bin/sudo")
        sudo.unlink(missing_ok=True)
        sudo.write_text('#!/bin/sh\n[ "$1" != -n ] || shift\nexec "$@"\n')
        sudo.chmod(0o755)

    def type(self, block: str, folder: Path = CLONE, agent: bool = False) -> str:
        return run(*["ssh-agent"] * agent, "bash", "-e", "-o", "pipefail", "-c", block, cwd=folder,
                   env={**os.environ, "HOME": "/root", "SSH_AUTH_SOCK": ""}).stdout

    def check_a_key_for_one_app(self, app: Path) -> None:
        self.type("ssh-keygen -q -t ed25519 -N '' -C carl -f carl; cp carl.pub bob.pub")
        add = blocks("docs/reference/logins.md", "Let somebody push one app")[0]
        self.type("ssh-add\n" + add.replace("pi@pi1.local", "pi1"), agent=True)
        self.assertRegex(self.type("ssh pi2 agentctl ssh-key list"), "carl .* only shop")
        self.assertIn("remove it first",
                      self.type("! ssh pi1 agentctl ssh-key add - <carl.pub 2>&1"))
        as_carl = f"export GIT_SSH_COMMAND='ssh -o IdentitiesOnly=yes -i {CLONE}/carl'; "
        self.type(as_carl + "git push covey@pi2.local:shop.git main", app)
        for command in ("push covey@pi2.local:other.git main", "fetch covey@pi2.local:flock.git"):
            self.assertIn("may only push to shop.git",
                          self.type(f"{as_carl} ! git {command} 2>&1", app))
        run_as_carl = as_carl + "echo hello | $GIT_SSH_COMMAND covey@pi2.local run shop cat 2>&1"
        self.assertIn("may only push", self.type(run_as_carl + " || true"))
        grant = blocks("docs/reference/logins.md", "What a key may do")[0]
        self.type("ssh-add\n" + grant.replace("pi@pi1.local", "pi1"), agent=True)
        keys = self.type("ssh pi2 agentctl ssh-key list")
        self.assertRegex(keys, "carl .* only shop  allow view,logs,run")
        self.assertEqual(keys.count("carl"), 1)
        self.assertIn("hello", self.type(run_as_carl))

    def test_1_on_real_pis(self) -> None:
        cards, join, push, upgrade = blocks("README.md", "Install on Raspberry Pis")
        self.assertIn("card.py", cards)  # typed by tests/systemd/cards
        self.type("scp -r build/packages pi1:")  # they share /root
        self.type(join)
        self.assertIn("ann@laptop", self.type("ssh pi2 agentctl ssh-key list"))
        self.type("ssh pi1 agentctl --timeout 30 wait members=2 healthy")

        app = Path("/root/shop")
        app.mkdir()
        (app / "index.html").write_text("open")
        self.type("git config --global user.name ann; git config --global user.email ann@home;"
                  "git init -q -b main; git add .; git commit -qm first", app)
        self.assertIn("shop is at https://shop.local/", self.type(f"exec 2>&1\n{push}", app))
        self.type("git clone -q covey@pi2.local:flock.git /root/flock")
        self.assertIn("# shop, in apps/shop/", self.type("ssh covey@pi1.local config shop"))
        self.check_a_key_for_one_app(app)

        make_package(BUILD, CLONE / "build/packages", "9.0.2", started=STARTED)
        commit_source(CLONE, f"cp {CLONE}/build/packages/covey_9.0.2* build/packages")
        without = self.type(upgrade.replace("ssh-add", "#").strip() + " 2>&1 || true")
        self.assertIn("Start-Service ssh-agent", without)
        said = self.type(upgrade, agent=True)
        self.assertIn("all 2 are upgraded", said)
        self.assertRegex(said, r"package covey: 9\.0\.2\S* \(before: 9\.0\.1")
        self.assertEqual(said.count("prepares the packages from covey.tar.gz"), 1,
                         "both have the same system")
        for name in ADDRESS:
            self.assertIn("9.0.2", self.type(f"ssh {name} dpkg-query -W covey"))

    def test_2_a_key_for_all(self) -> None:
        """As PowerShell's pipe delivers it."""
        (CLONE / "bob.pub").write_bytes(f"\ufeff{BOB} bob\r\n".encode())
        self.type(blocks("docs/reference/logins.md", "Let another key push")[0]
                  .replace("pi@pi1.local", "pi1"), agent=True)
        keys = "ssh {} cat /var/lib/covey/.ssh/authorized_keys"
        for name in ADDRESS:
            self.assertIn(f"\nrestrict,pty {BOB} bob\n", self.type(keys.format(name)))
        self.type("ssh pi2 agentctl ssh-key remove bob")
        remove = "ssh-add; ssh -A pi1 agentctl ssh-key remove --all bob"
        self.type(remove, agent=True)
        self.assertNotIn("bob", self.type(keys.format("pi1")))
        self.assertIn("no Pi has the key bob", self.type(f"! ({remove}) 2>&1", agent=True))

    def test_2_upgrade(self) -> None:
        folder = Path("/root/new")
        folder.mkdir()
        make_package(BUILD, folder, "9.0.3", started=STARTED)
        one = blocks("docs/reference/upgrading.md", "Upgrade one node")[0]
        self.type(f"ssh pi1 'cd {folder}; {one}'")
        self.assertIn("9.0.3", self.type("ssh pi1 dpkg-query -W covey"))
        page = "curl -s http://pi1:8800/apps"
        self.assertNotIn("Last lines", self.type(page))
        logs = blocks("docs/reference/monitoring.md", "Show logs on the status page")[0]
        self.type("ssh pi1 'cat >> /etc/covey/agent.yaml; sudo agentctl upgrade' "
                  f"<<'YAML'\n{logs}YAML")
        self.assertIn("Last lines", self.type(page))

    def test_3_back_from_one_that_fails(self) -> None:
        """Here it fails for a key in agent.yaml that it does not know."""
        self.type("ssh pi2 'echo unknown: 1 >> /etc/covey/agent.yaml'")
        self.assertIn("next start runs the one that has failed",
                      self.type("ssh pi2 'dpkg -i /root/new/*.deb' 2>&1"))
        back = "ssh-add; ssh -A pi1 agentctl upgrade --all covey.tar.gz 2>&1 || true"
        self.assertIn("pi2 is not ready for the new version", self.type(back, agent=True))
        self.assertIn("9.0.3", self.type("ssh pi2 dpkg-query -W covey"))
        self.type("ssh pi2 sed -i /^unknown/d /etc/covey/agent.yaml")
        self.assertIn("all 2 are upgraded", self.type(back, agent=True))
        self.assertIn("9.0.2", self.type("ssh pi2 dpkg-query -W covey"))


if __name__ == "__main__":
    enter(__file__, BUILD)
    steps.main("-v", *sys.argv[1:])
