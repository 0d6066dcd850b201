"""A standby takes over by the vote of a witness. Like test_pair_failover.py, this runs alone."""

import flock
from pair_lab import FailoverFlock, PairTest, ledger


class Witnessed(FailoverFlock):
    names = flock.Three.names
    configs = {**FailoverFlock.configs, "pi3": "role: witness\n"}


class WithWitness(PairTest):
    make = Witnessed

    def test_the_standby_takes_over(self) -> None:
        self.flock.push({"cluster.yaml": flock.CLUSTER, **ledger()})
        first, _ = self.paired()
        self.write()
        self.lose(first)
        self.write()


if __name__ == "__main__":
    flock.main()
