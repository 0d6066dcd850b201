"""Two Pis that reach the gateway and the client, and not each other, as behind an access point that
isolates its clients: never do both answer for an address. Once the gateway's ARP cache settles it, once
a witness does; and where neither can, the user is told."""

import subprocess
import sys
import time
import unittest

import flock
from flock import CLUSTER, ROOT, VIP, Flock, eventually, main, run

sys.path.append(str(ROOT / "tests/bench"))
from vip_watch import Watch  # noqa: E402

ADDRESS = "10.77.0.210"


class Network:
    """As vip_watch wants to see it."""

    def __init__(self, lab):
        self.flock = lab
        self.lab = self
        self.pis = ["pi1", "pi2"]

    def command(self, host, *command):
        return ["nsenter", f"--net=/run/netns/{self.flock.prefix}-{host}", "--", *command]

    def run(self, host, *command):
        return run(*self.command(host, *command)).stdout

    def start(self, host, *command, **options):
        return subprocess.Popen(self.command(host, *command), stdin=subprocess.DEVNULL,
                                start_new_session=True, **options)


class Witnessed(Flock):
    names = flock.Three.names
    configs = {"pi3": "role: witness\n"}


class Isolated(unittest.TestCase):
    make = Flock

    def setUp(self):
        self.flock = self.make()
        self.addCleanup(self.flock.down)
        self.addCleanup(self.show_logs)
        self.flock.apply({"cluster.yaml": CLUSTER, "apps/edge/front.yaml": VIP})
        self.owner = self.flock.owner()
        self.other = self.flock.other(self.owner)

    def show_logs(self):
        outcome = self._outcome.result
        if outcome.failures or outcome.errors:
            for pi in self.flock.pis:
                print(f"---- {pi.name}\n{pi.log_tail()}", file=sys.stderr)

    def silent(self, pi, name):
        """Neither hears the other: so it is known, and some leases have gone by."""
        member = pi.member(name)
        return member and member["state"] == "dead"

    def isolate(self):
        """Returns what a client sees of it, when it has settled."""
        self.flock.await_votes()
        watch = Watch(Network(self.flock), [ADDRESS])
        since = time.time()
        self.flock.cut()
        eventually(lambda: self.settled(since), lambda: [pi.vip() for pi in self.flock.pis], 120)
        return watch, since

    def holder(self):
        """The Pi that has the address, once it answers."""
        if self.flock.inside("client", "ping", "-c", "1", "-W", "1", ADDRESS,
                             check=False).returncode != 0:
            return None
        return next((pi for pi in (self.owner, self.other) if ADDRESS in pi.addresses()), None)

    def held_alone(self, seen, pi):
        self.assertEqual(seen.overlap(), 0)
        self.assertTrue(any(pi.name in hosts for hosts in seen.holding[-50:]),
                        f"{pi.name} does not answer: {seen.holding[-50:]}")


class ByRegister(Isolated):
    def register(self, word):
        return all(pi.vip().get("gatewayRegister") == word for pi in self.flock.pis)

    def settled(self, _):
        """Each takes the other for dead, and who does not hold it has found that somebody does."""
        return self.silent(self.owner, self.other.name) and \
            self.silent(self.other, self.owner.name) and \
            any(pi.has_event("held by a node that this node cannot reach") for pi in self.flock.pis)

    def test_the_gateway_names_who_holds_it(self):
        eventually(lambda: self.register("kept"), lambda: [pi.vip() for pi in self.flock.pis])
        watch, _ = self.isolate()
        # It stays with who held it, unless the machine is too busy to read in time: then there is a
        # holder again, and one alone.
        holder = eventually(self.holder, "nobody holds it")
        seen = watch.stop()
        if holder is not self.owner:
            self.owner, self.other = self.other, self.owner
        self.held_alone(seen, self.owner)
        # The gateway reaches the holder, which is what the challenge had put in doubt.
        eventually(lambda: self.flock.inside("ap", "ping", "-c", "1", "-W", "1", ADDRESS,
                                             check=False).returncode == 0, "the gateway is led astray")
        watch = Watch(Network(self.flock), [ADDRESS])
        self.flock.heal()
        eventually(lambda: not self.silent(self.owner, self.other.name) and
                   not self.silent(self.other, self.owner.name), "they do not meet again")
        self.flock.settle()
        self.held_alone(watch.stop(), self.owner)


class GatewayThatDoesNotKeep(Isolated):
    def setUp(self):
        self.real_up = flock.lab

        def up(function, *arguments, **options):
            self.real_up(function, *arguments, **options)
            if function == "lab_up":  # an entry that was set by hand
                run("ip", "-n", f"{arguments[0]}-ap", "neigh", "replace", ADDRESS, "lladdr",
                    "02:c0:7e:00:00:11", "nud", "permanent", "dev", "br0")

        flock.lab = up
        self.addCleanup(setattr, flock, "lab", self.real_up)
        super().setUp()

    def test_it_is_found_out_and_told(self):
        for pi in self.flock.pis:
            eventually(lambda: pi.vip().get("gatewayRegister") == "lost", pi.vip)
            self.assertIn("The router cannot act as tie-breaker", pi.ctl("vip").stdout)
            doctor = {i["name"]: i for i in pi.json("doctor")["items"]}
            self.assertEqual(doctor["isolation"]["result"], "warning")
            self.assertIn("witness", doctor["isolation"]["fix"])
            self.assertTrue(pi.has_event("warning gateway"))


class ByWitness(Isolated):
    make = Witnessed

    def settled(self, since):
        """The witness tells each that the other lives; but some leases have gone by."""
        return time.time() - since > 8

    def test_a_witness_settles_who_holds_it(self):
        self.assertEqual(self.flock.pis[2].member("pi3")["role"], "witness")
        eventually(lambda: self.owner.vip().get("gatewayRegister") is None and
                   len(self.owner.vip()["votes"]) == 3, self.owner.vip, 60)
        watch, _ = self.isolate()
        seen = watch.stop()
        # It stays, unless the machine was too busy for the owner to renew in time: then it moves.
        if self.other.name in seen.holding[-1]:
            self.owner, self.other = self.other, self.owner
        self.held_alone(seen, self.owner)
        self.assertNotIn(ADDRESS, self.flock.pis[2].addresses())
        # Its death is no concern of the witness, and the other one takes over, though they never met.
        watch = Watch(Network(self.flock), [ADDRESS])
        self.owner.kill()
        eventually(lambda: self.other.vip().get("owner") == self.other.name, self.other.vip)
        eventually(lambda: ADDRESS in self.other.addresses(), self.other.addresses)
        self.assertEqual(watch.stop().overlap(), 0)


if __name__ == "__main__":
    main()
