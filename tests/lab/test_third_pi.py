"""What the owner is told who adds a third Pi while the holder of an address is cut off from the
other Pis. sim_lease checks that there is one holder, whenever the cut begins."""

import unittest

import flock
from flock import CLUSTER, VIP, eventually


class ThirdPi(unittest.TestCase):
    def join(self, lab, pi):
        return lab.must(pi, "join", "-", input=lab.must(lab.pi1, "token", "create").stdout)

    def test_the_absent_voter_is_named(self):
        lab = flock.Three(found=False)
        self.addCleanup(lab.down)
        pi1, pi2, pi3 = lab.pis
        for pi in lab.pis:
            pi.start()
        lab.must(pi1, "init")
        self.assertEqual(self.join(lab, pi2).stderr, "")
        lab.push({"cluster.yaml": CLUSTER, "apps/edge/front.yaml": VIP})
        for pi in (pi1, pi2):
            eventually(lambda pi=pi: pi.vip().get("gatewayRegister") == "kept", pi.vip, 60)
        lab.hand_to(pi2)
        lab.cut(pi2, [pi1, pi3])
        eventually(lambda: "Do not revoke it" in pi1.headline(), pi1.headline, 60)
        for command in ("node revoke pi2", "node replace pi2", "restore nothing --empty",
                        "restore --all", "restore nothing --accept-loss"):
            refused = pi1.ctl(*command.split())
            self.assertEqual(refused.status, 6, command)
            self.assertRegex(refused.stderr, "(?s)is still running.*--force", command)
        self.assertEqual(pi1.member("pi2")["state"], "dead")
        self.assertIn("warning: pi2 is not responding", self.join(lab, pi3).stderr)
        advice = "Only if it is gone for good: agentctl node revoke pi2"
        eventually(lambda: advice in pi3.headline(), pi3.headline, 60)


if __name__ == "__main__":
    flock.main()
