"""Pending work, `agentctl wait settled`, and the rig's own promises."""

import flock
from flock import NoAnswer, eventually, workload
from front import AUTH, FrontTest, mirror, route

TIMEOUT = 7  # agentctl's exit status


class Settled(FrontTest):
    @classmethod
    def prepare(cls) -> None:
        cls.flock.apply({"cluster.yaml": flock.CLUSTER, "apps/front/vip.yaml": flock.VIP,
                         "apps/web/web.yaml": mirror("web", 5000),
                         "apps/web/route.yaml": route("web", "web.lan", "web")})
        cls.hold_address(cls.pi1)

    def test_a_new_password_holds_for_the_first_request(self) -> None:
        self.assertEqual(self.ask("web.lan").status, 200)
        self.flock.apply({"apps/web/users.yaml": self.users(),
                          "apps/web/route.yaml": route("web", "web.lan", "web", auth=AUTH)})
        self.assertEqual(self.ask("web.lan").status, 401)

    def test_an_instance_is_pending_until_it_is_ready(self) -> None:
        probe = {"exec": {"command": ["test", "-e", "open"]}, "periodSeconds": 1,
                 "timeoutSeconds": 10}
        commit = self.flock.push({"apps/slow/slow.yaml": workload(
            "slow", ["sleep", "1d"], data="scratch", nodeSelector={"disk": "sd"},
            readinessProbe=probe)})
        eventually(lambda: {("instance", "slow.0"), ("commit", "pi2")} <= set(self.pi1.pending()),
                   self.pi1.pending)
        waited = self.pi1.ctl("--timeout", "3", "wait", "settled")
        self.assertEqual(waited.status, TIMEOUT)
        self.assertIn("has pending work", waited.stderr)
        (self.pi2.state / "instances/slow.0/open").touch()
        self.flock.must(self.pi1, "--timeout", "60", "wait", "settled")
        for pi in self.flock.pis:
            self.assertEqual((pi.commit()["commit"], pi.commit()["health"]), (commit, "good"))

    def test_no_answer_is_no_evidence(self) -> None:
        self.assertRaises(NoAnswer, self.pi2.get, "/v1/nothing")
        self.pi2.kill()
        for ask in (self.pi2.instances, self.pi2.has_event, lambda: self.pi2.text("apps")):
            self.assertRaises(NoAnswer, ask)
        with self.assertRaisesRegex(AssertionError, "after 0 s: pi2 does not answer"):
            eventually(lambda: not self.pi2.instances(), self.pi2.headline, 0)
        self.flock.must(self.pi1, "--timeout", "60", "wait", "settled")
        self.assertEqual(self.pi1.member("pi2")["state"], "dead")
        self.pi2.start()
        self.flock.settle()


if __name__ == "__main__":
    flock.main()
