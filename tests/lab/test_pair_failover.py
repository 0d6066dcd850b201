"""A pair survives the loss of either Pi, and waits when its copy may be stale."""

import flock
from flock import eventually, workload
from pair_lab import ADDRESS, PORT, FailoverFlock, PairTest, ledger

CLIENT = workload("client", ["sh", "-c", "echo $LEDGER; exec sleep 1d"], replicas=2, data="scratch",
                  env=[{"name": "LEDGER", "value": "${service:ledger/ledger}"}])


class Failover(PairTest):
    make = FailoverFlock

    def test_either_pi_may_die(self) -> None:
        self.flock.push({"cluster.yaml": flock.CLUSTER, "apps/client/client.yaml": CLIENT,
                         **ledger()})
        first, second = self.paired()
        self.write()
        eventually(lambda: f"{ADDRESS}:{PORT}" in second.ctl("logs", "client").stdout, "no client")
        clients = eventually(lambda: {p for p in second.processes() if "client" in p[0]}, "none")
        self.refused("has a working primary", "data", "promote", "ledger", "--accept-loss")

        # The primary dies. The standby takes over, and no client is restarted.
        self.lose(first)
        self.write()
        self.expect("alone", f"{first.name} is not responding")
        self.assertEqual(second.ctl("status").status, 3)
        self.assertLessEqual(clients, set(second.processes()))
        self.refused("no current standby", "data", "switchover", "ledger")

        # The stale Pi boots alone. It waits, and goes on when the other arrives.
        self.power_off(second)
        self.power_on(first)
        self.expect("waiting", "agentctl data promote ledger --accept-loss")
        self.assertNotIn("ledger.0", dict(first.processes()))
        self.power_on(second)
        self.paired(second)
        self.write()

        # The standby dies, and the primary goes on alone.
        self.lose(first)
        self.write()

        # The owner accepts the loss of that word. The other copy is set aside when it returns.
        self.power_off(second)
        self.power_on(first)
        self.expect("waiting")
        self.refused("add --accept-loss", "data", "promote", "ledger")
        self.must("data", "promote", "ledger", "--accept-loss")
        lost = self.acknowledged.pop()
        self.assertNotIn(lost, eventually(lambda: self.ask("list"), "no list"))
        self.power_on(second)
        self.paired(first)
        self.write()
        aside = next(second.state.glob("data/aside/ledger.0/*/ledger"))
        self.assertIn(lost, aside.read_text())


if __name__ == "__main__":
    flock.main()
