"""Mixed versions: nothing brings a field into the cluster that a member does not know. The older
member is agentd_previous, or a release's agentd in the folder $COVEY_PREVIOUS."""

import os
import re
import shutil
from pathlib import Path
from typing import Any

import flock
from flock import OLD_DEFAULTS, eventually, run, workload

PLAIN = {"cluster.yaml": OLD_DEFAULTS, "apps/db/db.yaml": workload("db", ["sleep", "1d"])}
NEWER = {"apps/db/db.yaml": workload("db", ["sleep", "1d"], data="scratch")}
REFUSAL = re.compile(r"pi2 runs an older Covey \(0\.1\.0\S*\) that does not know spec\.data")


def previous_agentd() -> Path:
    release = os.environ.get("COVEY_PREVIOUS")
    return Path(release, "agentd") if release else flock.programs / "agentd_previous"


class MixedPi(flock.Pi):
    old = False

    def inside(self, *command: Any) -> list[Any]:
        if self.old and command[0] == flock.programs / "agentd":
            command = (previous_agentd(), *command[1:])
        return super().inside(*command)


class MixedFlock(flock.Flock):
    make_pi = MixedPi
    configs = {"pi2": flock.LONG_LEASES}

    def form(self) -> None:
        self.pi2.old = True
        self.origin = self.folder / "origin.git"
        run("git", "init", "-q", "--bare", "-b", "main", self.origin)
        super().form()


class Versions(flock.FlockTest):
    make = MixedFlock

    @classmethod
    def prepare(cls) -> None:
        cls.plain = cls.flock.apply(PLAIN)
        cls.newer = cls.flock.write(NEWER)

    def assert_refused(self) -> None:
        result = self.flock.push_head(self.pi1)
        self.assertNotEqual(result.returncode, 0)
        self.assertRegex(result.stderr, r"apps/db/db\.yaml:\d+: pi2")
        self.assertRegex(result.stderr, REFUSAL)

    def upgrade(self, pi: flock.Pi, program: Path) -> Any:
        return pi.ctl("--timeout", "60", "upgrade", str(program))

    def test_1_a_push_is_refused_and_run_leaves_new_fields_out(self) -> None:
        self.assert_refused()
        self.assertNotIn(" data:", self.flock.must(self.pi1, "run", "x", "--", "true").stdout)

    def test_2_a_dead_member_counts_after_a_restart(self) -> None:
        self.pi2.kill()
        self.pi1.kill()
        result = self.flock.push_head(self.pi1)
        self.assertIn("agent is not responding", result.stderr)
        self.pi1.start()
        self.assert_refused()
        self.pi2.start()
        self.flock.settle(self.plain)

    def test_3_a_commit_of_a_remote_waits_for_the_upgrade(self) -> None:
        self.flock.git("push", "-q", self.flock.origin, "HEAD:main")
        self.pi1.kill()
        self.pi1.write_config(f"repository: {{remotes: [{{url: 'file://{self.flock.origin}'}}]}}\n")
        self.pi1.start()
        eventually(lambda: REFUSAL.search(self.pi1.headline()), self.pi1.headline)
        self.assertEqual(self.pi1.commit()["commit"], self.plain)
        self.assertEqual(self.upgrade(self.pi2, flock.programs / "agentd").status, 0)
        eventually(lambda: self.pi1.member("pi2")["version"][:5] != "0.1.0", self.pi1.headline)
        self.flock.must(self.pi1, "sync")
        self.flock.settle(self.newer)

    def test_4_no_way_back_while_the_field_is_in_use(self) -> None:
        package = self.flock.folder / "covey_0.1.0.700~deb12u1_arm64.deb"
        shutil.copy("/dev/null", package)
        for result in (self.upgrade(self.pi2, previous_agentd()),
                       self.pi1.ctl("upgrade", "--all", str(package))):
            self.assertNotEqual(result.status, 0)
            self.assertIn("does not know spec.data, which apps/db/db.yaml", result.stderr)
        self.flock.apply(PLAIN)
        result = self.upgrade(self.pi2, previous_agentd())
        self.assertEqual(result.status, 0, result.stderr)

    def test_5_a_rollback_does_not_bring_the_field_back(self) -> None:
        eventually(lambda: self.pi1.member("pi2")["version"][:5] == "0.1.0", self.pi1.headline)
        result = self.pi1.ctl("rollback", self.newer)
        self.assertNotEqual(result.status, 0)
        self.assertRegex(result.stderr, REFUSAL)


if __name__ == "__main__":
    flock.main()
