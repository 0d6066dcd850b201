"""SIGPWR, which covey-shutdown.service sends: the node hands over, then stops dependents first.
tests/systemd/shutdown shows the same under systemd."""

import signal

import flock
from flock import eventually, fixture
from pair_lab import PairTest, ledger

# It ends when the test has seen it stopping, so the order does not depend on any timing.
SCRIPT = """trap 'touch $HOME/stopping; until [ -e $HOME/may-end ]; do sleep 0.05; done; exit' TERM
touch $HOME/ready; sleep 1d & wait"""
CHAIN = ("shop", "queue", "database")


def chained(name, *needs):
    return fixture(name, ["sh", "-c", SCRIPT], dependsOn=needs, data="scratch",
                   nodeSelector={"disk": "ssd"}, terminationGracePeriodSeconds=300)


class Shutdown(PairTest):
    def home(self, name):
        return self.pi1.state / "instances" / f"{name}.0"

    def test_a_node_hands_over_and_stops_dependents_first(self):
        self.flock.apply({
            "cluster.yaml": flock.CLUSTER, "apps/a/vip.yaml": flock.VIP, **ledger(),
            "apps/a/web.yaml": fixture("web", ["sleep", "1d"], replicas=2, data="scratch"),
            "apps/a/shop.yaml": chained("shop", "queue"),
            "apps/a/queue.yaml": chained("queue", "database"),
            "apps/a/database.yaml": chained("database")})
        if self.paired()[0] is not self.pi1:
            self.flock.must(self.pi1, "data", "move", "ledger", "pi1")
        self.paired(self.pi1)
        self.write()
        self.flock.hand_to(self.pi1)
        eventually(lambda: all((self.home(name) / "ready").exists() for name in CHAIN), "no traps")

        self.pi1.process.send_signal(signal.SIGPWR)
        for i, name in enumerate(CHAIN):
            eventually((self.home(name) / "stopping").exists, f"{name} is not asked to stop")
            if i == 0:
                self.assertLessEqual({"web.0", "web.1"}, dict(self.pi2.processes()).keys())
                self.assertNotIn("10.77.0.210", self.pi1.addresses())
                eventually(lambda: "10.77.0.210" in self.pi2.addresses(), self.pi2.addresses)
                eventually(lambda: self.pair(self.pi2)["primary"] == "pi2", self.pair)
                self.write()
            states = self.pi1.instances()
            for later in CHAIN[i + 1:]:
                self.assertEqual(states[f"{later}.0"]["state"], "ready")
            (self.home(name) / "may-end").touch()
        self.assertEqual(self.pi1.process.wait(flock.WAIT_S), 0)
        self.assertEqual(self.pi1.processes(), [])

        self.power_off(self.pi1)
        self.power_on(self.pi1)
        self.paired()
        self.flock.settle()  # it is not drained any more
        self.write()


if __name__ == "__main__":
    flock.main()
