"""The package's scripts, in a chroot that has only a read-only /usr of this machine."""

import hashlib
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

SCRIPTS = Path(__file__).resolve().parents[2] / "provisioning/debian"
ENTER = """mount --bind "$0" "$0"; cd "$0"; mount --bind -o ro /usr usr
mount -t proc -o ro proc proc
[ ! -d disk ] || mount --bind disk var/lib/covey
exec chroot . env PATH=/stubs:/usr/sbin:/usr/bin sh /script "$1"
"""
PRECIOUS = ("instances/notes.0/notes.db", "data/copies/postgres/1/dump", "flock.git/HEAD",
            "identity.key", "resealed/password", "users", "a file of the owner")
CACHES = ("builds/results/1/program", "flock.git.apps/notes.git/HEAD", "spare.0")
HAPROXY = ("etc/haproxy/haproxy.cfg", "etc/default/haproxy")


class Scripts(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in ("usr", "proc", "dev", "var/lib/covey", "run/systemd/system"):
            (self.root / name).mkdir(parents=True)
        for name in ("bin", "lib", "lib64"):
            (self.root / name).symlink_to(f"usr/{name}")
        self.write("etc/covey/agent.yaml", "interface: wlan0\n")

    def write(self, name: str, text: str = "text") -> Path:
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return path

    def run_script(self, name: str, action: str) -> str:
        self.write("script", (SCRIPTS / f"covey.{name}").read_text()
                   .replace("#RELEASE#", "13"))
        return subprocess.run(["unshare", "--mount", "--net", "--pid", "--fork", "sh", "-ec", ENTER,
                               self.root, action], check=True, text=True,
                              stdout=subprocess.PIPE).stdout

    def test_a_package_for_another_system_is_refused(self) -> None:
        for version, machine, is_refused in (("13", "armv7l", False), ("12", "armv7l", True),
                                             ("13", "armv6l", True), ("24.04", "x86_64", False)):
            self.write("etc/os-release", f'VERSION_ID="{version}"\n')
            self.write("stubs/uname", f"#!/bin/sh\necho {machine}\n").chmod(0o755)
            for action in ("install", "upgrade"):
                if is_refused:
                    self.assertRaises(subprocess.CalledProcessError, self.run_script, "preinst",
                                      action)
                else:
                    self.run_script("preinst", action)

    def test_each_purge_keeps_all_but_caches(self) -> None:
        for text in ("first", "second"):
            for name in PRECIOUS + CACHES:
                self.write(f"var/lib/covey/{name}", text)
            said = self.run_script("postrm", "purge")
        first, second = sorted((self.root / "var/lib").iterdir())
        self.assertIn(f"kept in /var/lib/{second.name}", said)
        for kept, text in ((first, "first"), (second, "second")):
            self.assertEqual({(kept / name).read_text() for name in PRECIOUS}, {text})
            self.assertFalse([name for name in CACHES if (kept / name).exists()])
            self.assertEqual(kept.stat().st_mode & 0o777, 0o700)
        self.assertTrue((first / "etc/agent.yaml").exists())
        self.assertFalse((self.root / "etc/covey").exists())
        self.assertEqual(self.run_script("postrm", "purge"), "")

    def test_a_mounted_disk_keeps_its_data(self) -> None:
        data = self.write(f"disk/{PRECIOUS[0]}")
        self.assertIn("the same node again", self.run_script("postrm", "purge"))
        self.assertTrue(data.exists())

    def test_another_state_directory_is_named(self) -> None:
        self.write("etc/covey/agent.yaml", "state_dir: /srv/covey\r\n")
        self.assertIn("kept too: /srv/covey\n", self.run_script("postrm", "purge"))

    def test_remove_moves_nothing(self) -> None:
        data = self.write(f"var/lib/covey/{PRECIOUS[0]}")
        self.run_script("postrm", "remove")
        self.assertTrue(data.exists())

    def test_haproxy_is_stopped_unless_somebody_has_configured_it(self) -> None:
        digest = hashlib.md5(b"text").hexdigest()
        self.write("var/lib/dpkg/status",
                   "Package: haproxy\nStatus: install ok installed\nVersion: 2\nArchitecture: all\n"
                   "Maintainer: x\nDescription: x\nConffiles:\n"
                   + "".join(f" /{name} {digest}\n" for name in HAPROXY))
        for name in ("systemctl", "deb-systemd-invoke"):
            self.write(f"stubs/{name}", '#!/bin/sh\necho "$*" >>/calls\n').chmod(0o755)
        for changed in (None, *HAPROXY, "etc/systemd/system/haproxy.service.d/own.conf"):
            calls = self.write("calls", "")
            for name in HAPROXY:
                self.write(name)
            if changed:
                self.write(changed, "the owner's")
            self.run_script("postinst", "configure")
            for verb in ("disable", "stop"):
                self.assertEqual(f"{verb} haproxy" in calls.read_text(), not changed, changed)


if __name__ == "__main__":
    if os.geteuid() != 0:
        print("SKIP: a chroot needs root")
        sys.exit(77)
    unittest.main()
