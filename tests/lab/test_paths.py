"""Datagrams between the two agents are lost and TCP is not: neither is called dead, or even suspected,
what they say of themselves still arrives, and `agentctl net` tells that the path is over TCP."""

import flock
from flock import ADDRESS, PORT, eventually
from pauses import DEAD_S, SUSPECT_S, Pauses

# What leaves a Pi for the other one, or for nobody but datagrams of gossip.
CUT = """
table inet paths {{
    chain out {{
        type filter hook output priority 0
        ip daddr {to} udp dport {port} counter drop
    }}
}}
"""


class Paths(flock.FlockTest):
    def cut(self, pi):
        """Datagrams of @pi's agent reach the other no more."""
        rules = CUT.format(to=self.flock.other(pi).address, port=PORT)
        self.flock.inside(pi.name, "nft", "-f", "-", input=rules)

    def heal(self):
        for pi in self.flock.pis:
            self.flock.inside(pi.name, "nft", "delete", "table", "inet", "paths", check=False)

    def setUp(self):
        self.pauses = {pi: self.enterContext(Pauses(pi)) for pi in self.flock.pis}
        self.suspicions = dict.fromkeys(self.flock.pis, 0)
        self.flock.settle()
        self.earlier_deaths = {pi: len(self.deaths(pi)) for pi in self.flock.pis}

    def tearDown(self):
        self.heal()

    def over(self, on, to):
        """What @on says of the path to @to."""
        return next((p["over"] for p in on.items("net") if p["to"] == to.name), None)

    def calm(self):
        """Fails when a Pi is not seen as alive, unless a pause of its agent accounts for that."""
        def seen(pi):
            return self.flock.other(pi).member(pi.name)

        for pi in self.flock.pis:
            if (member := seen(pi))["state"] != "alive":
                self.suspicions[pi] += 1
                self.assertLessEqual(self.suspicions[pi], self.pauses[pi].count(SUSPECT_S), member)
                eventually(lambda pi=pi: seen(pi)["state"] == "alive", lambda pi=pi: seen(pi))

    def await_over(self, to, way):
        """Until both Pis say so of the path to @to; meanwhile nobody is suspected."""
        def told():
            self.calm()
            return all(self.over(pi, to) == way for pi in self.flock.pis)

        eventually(told, lambda: [pi.items("net") for pi in self.flock.pis])

    def shown(self, to):
        """The line of `agentctl net` about the path to @to."""
        lines = self.pi1.ctl("net").stdout.splitlines()
        return next(line.split() for line in lines if line.startswith(to.name))

    def deaths(self, pi):
        return self.flock.other(pi).has_event("is not responding")

    def nobody_died(self):
        for pi in self.flock.pis:
            deaths = self.deaths(pi)
            self.assertLessEqual(len(deaths) - self.earlier_deaths[pi],
                                 self.pauses[pi].count(DEAD_S), deaths)

    def test_1_both_directions(self):
        self.cut(self.pi1)
        self.cut(self.pi2)
        self.await_over(self.pi1, "tcp")
        self.await_over(self.pi2, "tcp")
        eventually(lambda: self.shown(self.pi1)[:4] == ["pi1", "yes", "pi2", "tcp"],
                   lambda: self.shown(self.pi1))
        # Records and commits still come through.
        self.flock.apply({"cluster.yaml": flock.CLUSTER}, self.pi1)
        self.calm()
        self.nobody_died()
        # A crash is noticed. Datagrams would not even make a session then: who returns is found by TCP.
        self.pi2.kill()
        eventually(lambda: self.pi1.member("pi2")["state"] == "dead", self.pi1.headline)
        self.pi2.start()
        eventually(lambda: all((pi.member(self.flock.other(pi).name) or {}).get("state") == "alive"
                               for pi in self.flock.pis), self.pi1.headline)

    def test_2_one_direction(self):
        self.await_over(self.pi2, "udp")
        self.cut(self.pi1)
        self.await_over(self.pi2, "tcp")  # what pi2 has from pi1
        self.await_over(self.pi1, "udp")
        # pi1 receives datagrams, so only pi2's report can tell it to send its records over TCP.
        self.flock.apply({}, self.pi1)
        self.nobody_died()


if __name__ == "__main__":
    flock.main(timers=flock.LONG_LEASES)  # it tests the default failure detector
