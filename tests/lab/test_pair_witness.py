"""A pair with a witness: a new folder replaces both copies, and the standby takes over."""

import flock
from flock import eventually
from pair_lab import FailoverFlock, PairTest, ledger


class Witnessed(FailoverFlock):
    names = flock.Three.names
    configs = {**FailoverFlock.configs, "pi3": "role: witness\n"}


class WithWitness(PairTest):
    make = Witnessed

    def test_new_folder_and_failover(self) -> None:
        self.flock.push({"cluster.yaml": flock.CLUSTER, **ledger()})
        first, second = self.paired()
        eventually(lambda: len(first.vip()["votes"]) == 3, first.vip, 60)
        self.write()
        self.refused("use agentctl data switchover", "data", "move", "ledger", second.name)

        # A restore takes the same way. Neither of the old folders is deleted.
        self.must("data", "new", "ledger")
        for pi in (first, second):
            aside = eventually(lambda pi=pi: list(pi.state.glob("data/aside/ledger.0/*/ledger")),
                               pi.headline)
            self.assertEqual(aside[0].read_text().split(), self.acknowledged)
        self.acknowledged.clear()
        first, second = self.paired()
        self.write()

        self.lose(first)
        self.write()


if __name__ == "__main__":
    flock.main()
