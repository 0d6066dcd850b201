"""apt takes one Pi from release 0.6 to this one. Nothing is lost, and the status names the step."""

import upgrade_lab
from app_lab import server
from flock import eventually, run

STEP = "runs Covey 0.6, which cannot work beside Covey 0.8. Install Covey 0.7 there first"
APP = {"Procfile": "web: echo $$ >> ~/starts; STARTS=$(wc -l < ~/starts) python3 serve\n"}


class Skipped(upgrade_lab.UpgradeTest):
    release = "0.6"

    def holders(self):
        return [pi for pi in self.flock.pis if self.address in pi.addresses()]

    def processes(self):
        return [sorted(pi.processes()) for pi in self.flock.pis]

    def test_1_the_upgrade_is_refused(self):
        self.push("shop", {**APP, **server("v1")})
        for words in (["--check"], [self.top / "new/agentd"]):
            said = run(self.top / "new/agentctl", "--socket", self.pi1.run / "agent.sock",
                       "upgrade", *words, check=False)
            self.assertNotEqual(said.returncode, 0)
            self.assertIn(STEP, said.stderr)
        self.assertTrue(self.pi1.member("pi1")["version"].startswith("0.6"))

    def test_2_apt_goes_on_and_the_app_stays_with_its_data(self):
        before = self.processes()
        self.assertIn(STEP, self.upgrade(self.pi1))
        eventually(lambda: f"pi2 {STEP}" in self.pi1.headline(), self.pi1.headline)
        self.assertIn(f"pi2 {STEP}", self.push("shop", server("v2"), succeeds=False))
        for pi in (self.pi1, self.pi2, self.pi1):
            self.flock.hand_to(pi)
            eventually(lambda pi=pi: self.holders() == [pi], self.holders)
            self.expect("shop", "/STARTS", "v1 1")
            self.assertEqual(self.processes(), before)

    def test_3_the_step_ends_it(self):
        programs = self.top / "previous"
        run("cp", "-R", upgrade_lab.build("0.7"), programs)
        run("chmod", "-R", "go=rX", programs)
        run(self.top / "new/agentctl", "--socket", self.pi2.run / "agent.sock", "--timeout", "60",
            "upgrade", programs / "agentd")
        self.flock.must(self.pi1, "--timeout", "120", "wait", "healthy")
        self.push("shop", None)
        self.expect("shop", "/STARTS", "v2 2")


if __name__ == "__main__":
    upgrade_lab.main("0.6", "0.7")
