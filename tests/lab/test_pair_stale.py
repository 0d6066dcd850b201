"""A pair's copies that are not current: those that a new folder replaces, and a stale standby."""

import flock
from flock import eventually
from pair_lab import PairTest, ledger


class Stale(PairTest):
    def test_a_stale_copy_never_serves_by_itself(self) -> None:
        self.flock.push({"cluster.yaml": flock.CLUSTER, **ledger()})
        primary, standby = self.paired()
        self.write()

        self.flock.must(primary, "data", "move", "ledger", standby.name)
        self.assertEqual(self.paired(), (standby, primary))
        primary, standby = standby, primary

        # A restore takes the same way. Neither of the old folders is deleted.
        self.must("restore", "ledger", "--empty", "--yes")
        for pi in (primary, standby):
            aside = eventually(lambda pi=pi: list(pi.state.glob("data/aside/ledger.0/*/ledger")),
                               pi.headline)
            self.assertEqual(aside[0].read_text().split(), self.acknowledged)
        self.paired()
        self.assertIn("back the empty start", self.must("restore", "ledger", "--undo").stderr)
        self.paired()
        self.write()
        self.must("restore", "ledger", "--undo")
        self.acknowledged.clear()
        primary, standby = self.paired()
        self.write()

        # The standby dies, and the primary goes on alone.
        self.lose(standby)
        self.write()

        # The stale Pi boots alone. It waits, and goes on when the other arrives.
        self.power_off(primary)
        self.power_on(standby)
        self.expect("waiting", "agentctl restore ledger --accept-loss")
        self.assertNotIn("ledger.0", dict(standby.processes()))
        eventually(lambda: f"has no primary, because {primary.name} is not responding"
                   in standby.ctl("one-off", "ledger", "true").stderr,
                   lambda: standby.ctl("one-off", "ledger", "true").stderr)
        self.power_on(primary)
        self.paired(primary)
        self.write()

        # It misses another word.
        self.lose(standby)
        self.write()

        # The owner accepts the loss of that word. The other copy is set aside when it returns.
        self.power_off(primary)
        self.power_on(standby)
        self.expect("waiting")
        for words in (["ledger"], ["ledger", "--empty"]):
            self.refused("agentctl restore ledger --accept-loss", "restore", *words)
        self.assertIn("restore ledger --accept-loss", standby.ctl("restore", "--all").stderr)
        self.must("restore", "ledger", "--accept-loss")
        lost = self.acknowledged.pop()
        self.assertNotIn(lost, eventually(lambda: self.ask("list"), "no list"))
        self.refused("If that Pi is off", "restore", "ledger", "--undo")
        self.power_on(primary)
        self.paired(standby)
        self.write()
        aside = primary.state.glob("data/aside/ledger.0/*/ledger")
        self.assertIn([*self.acknowledged[:-1], lost], [file.read_text().split() for file in aside])
        self.must("restore", "ledger", "--undo")
        self.acknowledged[-1] = lost
        self.paired()
        self.write()

        # No promotion is advised while the primary is known to run.
        primary, standby = self.paired()
        self.flock.apply({"apps/edge/front.yaml": flock.VIP})
        self.flock.hand_to(primary)
        self.flock.cut()
        eventually(lambda: "Do not promote" in standby.headline(), standby.headline, 60)


if __name__ == "__main__":
    flock.main()
