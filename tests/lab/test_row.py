"""agentctl upgrade --all: one Pi after the other, and no further than the first that fails."""

import os
import shutil
from pathlib import Path

import flock

COUNTS = flock.fixture("counts", ["/bin/sh", "-c", "while :; do sleep 1; done"], replicas=2)
# In the place of ssh: a login of its own on each Pi.
LOGIN = """#!/bin/sh
exec nsenter --net=/run/netns/{prefix}-pi${{1##*.1}} -- \
  env COVEY_SOCKET={folder}/run/pi${{1##*.1}}/agent.sock sh -c "$2"
"""


class Row(flock.FlockTest):
    @classmethod
    def prepare(cls) -> None:
        cls.flock.apply({"cluster.yaml": flock.CLUSTER, "apps/web/vip.yaml": flock.VIP,
                         "apps/x/counts.yaml": COUNTS})
        login = cls.flock.folder / "login"
        login.write_text(LOGIN.format(prefix=cls.flock.prefix, folder=cls.flock.folder))
        login.chmod(0o755)
        cls.environment = {**os.environ, "COVEY_SSH": str(login),
                           "PATH": f"{flock.programs}:{os.environ['PATH']}"}

    def setUp(self) -> None:
        self.flock.settle()  # an upgrade compares processes and virtual IPs, and needs all members

    def upgrade_all(self, *options: str) -> object:
        return self.pi1.ctl("upgrade", "--all", *options, env=self.environment)

    def own_program(self, pi: flock.Pi) -> Path:
        """What only this Pi runs."""
        folder = self.flock.folder / f"programs-{pi.name}"
        folder.mkdir()
        for name in ("agentd", "agent-shim", "agent-seccomp", "agentctl"):
            shutil.copy(flock.programs / name, folder)
        self.flock.must(pi, "--timeout", "60", "upgrade", str(folder / "agentd"))
        return folder / "agentd"

    def upgrades(self, pi: flock.Pi) -> int:
        return len(pi.has_event("upgraded from agentd"))

    def test_1_all(self) -> None:
        before = [(self.upgrades(pi), pi.processes()) for pi in self.flock.pis]
        result = self.upgrade_all()
        self.assertEqual(result.status, 0, result.stdout + result.stderr)
        order = [line for line in result.stdout.splitlines() if line.startswith("==>")]
        self.assertEqual(order, ["==> pi2", "==> pi1", "==> all 2 are upgraded"])
        self.assertEqual([(self.upgrades(pi), pi.processes()) for pi in self.flock.pis],
                         [(count + 1, running) for count, running in before])

    def test_2_stops_at_one_that_fails(self) -> None:
        program = self.own_program(self.pi2)
        before = self.upgrades(self.pi1)
        program.unlink()
        shutil.copy(flock.programs / "failing_agentd", program)
        result = self.upgrade_all()
        self.assertEqual(result.status, 1, result.stdout)
        self.assertIn("pi2 was not upgraded: its old agent goes on", result.stderr)
        self.flock.settle()
        self.assertEqual(self.upgrades(self.pi1), before)

    def test_3_drained(self) -> None:
        self.assertEqual(self.pi2.ctl("--timeout", "1", "wait", "drained").status, 7)
        self.flock.must(self.pi2, "drain")
        self.flock.must(self.pi2, "--timeout", "30", "wait", "drained")
        self.assertEqual(self.pi2.processes(), [])
        self.flock.must(self.pi2, "undrain")
        self.flock.settle()

    def test_4_begins_nothing_that_cannot_end(self) -> None:
        other = self.flock.folder / "covey_99.0.0~deb99u1_m68k.deb"
        other.touch()
        self.assertIn("no package fits pi2", self.upgrade_all(str(other)).stderr)
        self.pi2.kill()
        flock.eventually(lambda: self.pi1.member("pi2")["state"] == "dead", self.pi1.headline)
        self.assertIn("pi2 is not responding, so nothing was started", self.upgrade_all().stderr)
        self.assertIn("warning: pi2 is not responding", self.pi1.ctl("token", "create").stderr)
        self.assertIn("without --all", self.pi1.ctl("ssh-key", "remove", "--all", "bob").stderr)
        self.pi2.start()
        self.flock.settle()

    def test_4_the_new_release_checks_first(self) -> None:
        """The package has only two programs. The apt-get that the logins find installs nothing."""
        tree, stand_in = self.flock.folder / "package", self.flock.folder / "no-apt/apt-get"
        for folder in (tree / "DEBIAN", tree / "usr/bin", tree / "usr/libexec/covey",
                       stand_in.parent):
            folder.mkdir(parents=True)
        stand_in.symlink_to("/bin/false")
        shutil.copy(flock.programs / "agentctl", tree / "usr/bin")
        shutil.copy(flock.programs / "agentd", tree / "usr/libexec/covey")
        (tree / "DEBIAN/control").write_text(
            "Package: covey\nVersion: 99\nArchitecture: all\nMaintainer: -\nDescription: -\n")
        suffix = flock.run("sh", "-c", ". /etc/os-release; printf %s "
                           "~deb${VERSION_ID}u1_$(dpkg --print-architecture)").stdout
        package = self.flock.folder / f"covey_99.0.0{suffix}.deb"
        flock.run("dpkg-deb", "-Znone", "--build", tree, package)
        self.pi1.write_config("unknown_key: 1\n")
        self.addCleanup(self.pi1.write_config)
        result = self.pi1.ctl("upgrade", "--all", str(package), env={
            **self.environment, "PATH": f"{stand_in.parent}:{self.environment['PATH']}"})
        self.assertRegex(result.stdout, "pi2: Covey .* can run.*\npi1: .*unknown_key")
        self.assertIn("pi1 is not ready for the new version", result.stderr)
        self.assertNotIn("==>", result.stdout)

    def test_5_software_where_an_app_is(self) -> None:
        """The agentctl that the logins find installs nothing: it says what it is asked."""
        self.flock.apply({"apps/x/one.yaml": flock.fixture("one", ["sleep", "1d"])})
        stand_in = self.flock.folder / "stand-in/agentctl"
        stand_in.parent.mkdir()
        stand_in.write_text('#!/bin/sh\necho "$COVEY_SOCKET $*"\n')
        stand_in.chmod(0o755)
        environment = {**self.environment, "PATH": f"{stand_in.parent}:{os.environ['PATH']}"}
        words = "software install k3s --version v1"
        apps = {app["name"]: app["instances"] for app in self.pi1.items("apps")}
        for app in ("one", "counts"):
            said = self.pi1.ctl(*words.split(), "--app", app, env=environment)
            self.assertEqual(said.status, 0, said.stderr)
            self.assertCountEqual(
                [line for line in said.stdout.splitlines() if not line.startswith("==>")],
                {f"{self.flock.run_folder}/{i['node']}/agent.sock {words}" for i in apps[app]})
        self.assertIn("there is no app none",
                      self.pi1.ctl(*words.split(), "--app", "none", env=environment).stderr)


if __name__ == "__main__":
    flock.main()
