"""Two Pis without a witness and without a virtual IP, of which one loses power. The router is the
kernel of the access point. The simulator has the variations and the times."""

import socket

import flock
from data_lab import DataTest
from flock import eventually, fixture

CLUSTER = flock.CLUSTER.replace("  holdDownSeconds: 5\n", "")
# The router keeps an unanswered ARP entry for 8 s. The second file appears after that.
SCRIPT = """until [ -e $HOME/count ]; do sleep 0.1; done
sleep 10; touch $HOME/counted; exec sleep 1d"""


class Unplugged(flock.FlockTest):
    found = False

    def test_a_port_outside_the_bridge_is_no_router(self):
        """If the port answered with its own MAC address, pi2 would see a new router."""
        def entry():
            return self.flock.inside("pi2", "ip", "neigh", "show", flock.ADDRESS["ap"]).stdout

        self.flock.inside("ap", "ip", "link", "set", "port-pi2", "nomaster")
        self.flock.socket("pi2", socket.AF_INET, socket.SOCK_DGRAM).sendto(
            b"", (flock.ADDRESS["ap"], 9))
        eventually(lambda: "FAILED" in entry() or "lladdr" in entry(), entry)
        self.assertNotIn("lladdr", entry())


class OnePiOff(DataTest):
    def home_of(self, instance):
        def only():
            found = [pi for pi in self.flock.pis if instance in dict(pi.processes())]
            return len(found) == 1 and found[0]

        return eventually(only, lambda: [pi.headline() for pi in self.flock.pis])

    def await_votes(self):
        for pi in self.flock.pis:
            eventually(lambda pi=pi: pi.json("members").get("leaseWaitMs") == 0, pi.headline)

    def test_1_a_singleton_survives_the_loss_of_either_pi(self):
        self.flock.apply({"cluster.yaml": CLUSTER, "apps/a/mailer.yaml": fixture(
            "mailer", ["sh", "-c", SCRIPT], singleton=True, data="scratch")})
        for pi in self.flock.pis:
            eventually(lambda pi=pi: pi.has_event("the router can act as tie-breaker"), pi.events)
        self.await_votes()
        home = self.home_of("mailer.0")
        other, before = self.flock.other(home), home.processes()
        eventually(lambda: "peers' commit" not in other.text("apps"), other.instances)
        folder = home.state / "instances/mailer.0"

        self.power_off(other)
        (folder / "count").touch()
        eventually((folder / "counted").exists, home.headline)
        self.power_on(other)
        self.flock.settle()
        self.await_votes()
        self.assertEqual(home.processes(), before)

        self.flock.cut()
        eventually(lambda: other.has_event("is not responding"), other.events)
        eventually(lambda: "waits for its vote" in other.headline(), other.headline)
        for command in ("restore nothing --empty", f"node replace {home.name}"):
            refused = other.ctl(*command.split(), timeout=60)
            self.assertEqual(refused.status, 6, command)
            self.assertIn("answers the router for mailer", refused.stderr)
        self.assertIn("Do not revoke it", other.headline())
        self.flock.heal()
        self.flock.settle()
        self.assertEqual((home.processes(), other.processes()), (before, []))

        self.power_off(home)
        self.assertIs(self.home_of("mailer.0"), other)
        eventually(lambda: other.status().get("health") == "degraded", other.headline)
        self.assertIn(f"{home.name} is not responding", other.headline())
        self.power_on(home)
        self.flock.settle()

    def test_2_a_replica_waits_for_the_hold_down_only_in_doubt(self):
        self.flock.apply({"apps/a/mailer.yaml": None,
                          "apps/a/web.yaml": fixture("web", ["sleep", "1d"], data="scratch")})
        home = self.home_of("web.0")
        other = self.flock.other(home)

        def count_verdicts():
            return len(other.has_event(f"{home.name} is off"))

        before = count_verdicts()
        home.kill()
        eventually(lambda: "web.0" in dict(other.processes()), other.headline)
        self.assertEqual(count_verdicts(), before)
        home.start()
        self.flock.settle()
        self.power_off(home)
        eventually(lambda: count_verdicts() > before, other.events)


if __name__ == "__main__":
    flock.main()
