"""A standby takes over when the primary's Pi loses power. It must win the lease within its right of
6 s, so this test runs alone."""

import flock
from flock import eventually, workload
from pair_lab import ADDRESS, PORT, FailoverFlock, PairTest, ledger

CLIENT = workload("client", ["sh", "-c", "echo $LEDGER; exec sleep 1d"], replicas=2, data="scratch",
                  env=[{"name": "LEDGER", "value": "${service:ledger/ledger}"}])


class Failover(PairTest):
    make = FailoverFlock

    def test_the_standby_takes_over(self) -> None:
        self.flock.push({"cluster.yaml": flock.CLUSTER, "apps/client/client.yaml": CLIENT,
                         **ledger()})
        first, second = self.paired()
        self.write()
        eventually(lambda: f"{ADDRESS}:{PORT}" in second.ctl("logs", "client").stdout, "no client")
        clients = eventually(lambda: {p for p in second.processes() if "client" in p[0]}, "none")
        self.refused("has a working primary", "restore", "ledger", "--accept-loss")

        # The primary dies. The standby takes over, and no client is restarted.
        self.lose(first)
        self.write()
        self.expect("alone", f"{first.name} is not responding, and ledger runs alone")
        self.assertEqual(second.ctl("status").status, 3)
        self.assertLessEqual(clients, set(second.processes()))
        self.refused(first.name, "data", "move", "ledger", first.name)


if __name__ == "__main__":
    flock.main()
