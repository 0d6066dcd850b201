"""The shop on a pair after a power cut in the whole house. sim.standby-rules has the other orders
of return."""

from postgres_lab import SETTLE_S, ShopTest, WithCards, eventually, flock


class WholeHouse(ShopTest):
    make = WithCards

    def test_the_first_to_return_waits_for_the_other(self) -> None:
        pi = self.standby
        self.flock.power_off(*self.flock.pis)
        self.flock.power_on(pi)
        self.flock.await_state("waiting")
        eventually(
            lambda: "agentctl restore postgres --accept-loss" in pi.ctl("status").stdout,
            self.flock.describe,
            SETTLE_S,
        )
        self.assertIsNone(self.flock.server_pid(pi))
        self.flock.power_on(self.flock.other(pi))


if __name__ == "__main__":
    flock.main()
