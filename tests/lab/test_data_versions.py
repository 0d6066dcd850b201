"""A member that is too old stops pushes, upgrades and joins, and the status names the step. Its
agent is agentd_too_old, which only says so; lab.skipped_version has a real one."""

import shutil
from typing import Any

import flock
from flock import OLD_DEFAULTS, eventually, run, workload

FIRST = {"cluster.yaml": OLD_DEFAULTS, "apps/db/db.yaml": workload("db", ["sleep", "1d"])}
SECOND = {"apps/db/db.yaml": workload("db", ["sleep", "2d"])}
STEP = "pi2 runs Covey 0.6, which cannot work beside Covey 0.8. Install Covey 0.7 there first"


class MixedPi(flock.Pi):
    program = "agentd"

    def inside(self, *command: Any) -> list[Any]:
        if command[0] == flock.programs / "agentd":
            command = (flock.programs / self.program, *command[1:])
        return super().inside(*command)


class MixedFlock(flock.Three):
    make_pi = MixedPi

    def form(self) -> None:
        self.newcomer = self.pis.pop()
        self.newcomer.start()
        self.origin = self.folder / "origin.git"
        run("git", "init", "-q", "--bare", "-b", "main", self.origin)
        super().form()

    def down(self) -> None:
        self.pis.append(self.newcomer)
        super().down()


class Versions(flock.FlockTest):
    make = MixedFlock

    @classmethod
    def prepare(cls) -> None:
        cls.first = cls.flock.apply(FIRST)
        cls.second = cls.flock.write(SECOND)

    def refused(self, words: str, pi: flock.Pi, *arguments: str, **options: Any) -> None:
        result = pi.ctl("--timeout", "60", *arguments, **options)
        self.assertNotEqual(result.status, 0)
        self.assertIn(words, result.stderr)

    def make_package(self, version: str) -> str:
        return shutil.copy("/dev/null", f"{self.flock.folder}/covey_{version}.1~deb12u1_arm64.deb")

    def assert_all_is_refused(self) -> None:
        result = self.flock.push_head(self.pi1)
        self.assertNotEqual(result.returncode, 0)
        self.assertIn(STEP, result.stderr)
        self.refused(STEP, self.pi1, "upgrade")
        self.refused(STEP, self.pi1, "system", "update")
        self.refused(STEP, self.pi1, "upgrade", "--check")
        self.refused(STEP, self.pi1, "upgrade", "--all", self.make_package("0.8.0"))
        token = self.flock.must(self.pi1, "token", "create").stdout
        self.refused(STEP, self.flock.newcomer, "join", "-", input=token)

    def test_1_a_downgrade_skips_no_version(self) -> None:
        for words in ([f"{flock.programs}/agentd_too_old"], ["--all", self.make_package("0.6.0")]):
            self.refused("Go back to Covey 0.7", self.pi2, "upgrade", *words)

    def test_2_the_status_names_the_step(self) -> None:
        self.pi2.kill()
        self.pi2.program = "agentd_too_old"
        self.pi2.start()
        eventually(lambda: STEP in self.pi1.headline(), self.pi1.headline)
        self.assertEqual(self.pi1.status()["summary"]["code"], "PiTooOld")
        self.assert_all_is_refused()

    def test_3_a_dead_member_counts_after_a_restart(self) -> None:
        self.pi2.kill()
        self.pi1.kill()
        self.pi1.start()
        self.assert_all_is_refused()
        self.pi2.start()

    def test_4_a_commit_of_a_remote_waits_for_the_step(self) -> None:
        self.flock.git("push", "-q", self.flock.origin, "HEAD:main")
        self.pi1.kill()
        self.pi1.write_config(f"repository: {{remotes: [{{url: 'file://{self.flock.origin}'}}]}}\n")
        self.pi1.start()
        eventually(lambda: self.pi1.has_event("is not applied", STEP), self.pi1.headline)
        self.assertEqual(self.pi1.commit()["commit"], self.first)
        self.flock.must(self.pi2, "--timeout", "60", "upgrade", f"{flock.programs}/agentd_previous")
        eventually(lambda: self.pi1.member("pi2")["version"].startswith("0.7"), self.pi1.headline)
        self.flock.must(self.pi1, "sync")
        self.flock.settle(self.second)


if __name__ == "__main__":
    flock.main()
