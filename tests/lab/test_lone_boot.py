"""A Pi that boots alone starts nothing on data that the other Pi may have replaced. The
simulations current-rules and standby-rules have more orders of return."""

import os
import signal

import flock
from flock import eventually, workload
from pair_lab import PairTest, ledger

COMMAND = "restore --all --accept-loss"
WRITER = ["sh", "-c", "echo $NODE_NAME >>starts; exec sleep 1d"]
APPS = {f"apps/{name}/{name}.yaml": workload(name, WRITER, data="keep")
        for name in ("near", "far")}
WORKER = {"apps/near/worker.yaml": workload("worker", ["sleep", "1d"], dataFrom="near")}
INSTANCES = {"near.0", "far.0", "worker.0", "ledger.0"}


class LoneBoot(PairTest):
    def running(self, pi: flock.Pi) -> dict[str, int]:
        return {name: pid for name, pid in pi.processes() if name in INSTANCES}

    def expect_wait(self, pi: flock.Pi) -> None:
        """Only a Pi that has given up waiting for the other one's claims gives this reason."""
        def one_off() -> str:
            return pi.ctl("one-off", "near", "true").stderr

        eventually(lambda: "may have taken it over" in one_off(), one_off)
        self.expect("waiting", COMMAND)
        self.assertIn(COMMAND, pi.headline())
        self.assertEqual(self.running(pi), {})

    def expect_all_on(self, pi: flock.Pi) -> None:
        eventually(lambda: self.running(pi).keys() == INSTANCES, pi.headline, 120)

    def await_current_copies(self) -> None:
        for name in ("near", "far"):
            eventually(lambda name=name: self.item(name)["currentCopy"].get("behindSeconds") == 0,
                       lambda name=name: self.item(name), 120)

    def test_1_both_come_back_without_a_command(self) -> None:
        self.flock.push({"cluster.yaml": flock.CLUSTER, **ledger(), **APPS, **WORKER})
        primary, _ = self.paired()
        for name, pi in (("ledger", self.pi1), ("near", self.pi1), ("far", self.pi2)):
            if (primary if name == "ledger" else self.kept(name)) is not pi:
                self.must("data", "move", name, pi.name)
        self.paired(self.pi1)
        self.write()
        self.flock.power_off(self.pi1, self.pi2)
        self.power_on(self.pi1)
        self.expect_wait(self.pi1)
        self.power_on(self.pi2)
        self.assertEqual((self.kept("near"), self.kept("far")), (self.pi1, self.pi2))
        self.paired(self.pi1)
        self.write()
        self.await_current_copies()

    def test_2_a_new_agent_needs_no_other_pi(self) -> None:
        self.lose(self.pi2)
        before = self.running(self.pi1)
        self.pi1.kill()
        self.pi1.start()
        os.kill(before["near.0"], signal.SIGKILL)
        eventually(lambda: self.running(self.pi1).get("near.0") not in (None, before["near.0"]),
                   self.pi1.headline)
        self.assertEqual(self.running(self.pi1)["ledger.0"], before["ledger.0"])
        self.expect("alone")

    def test_3_one_command_starts_everything_and_is_not_needed_again(self) -> None:
        self.power_off(self.pi1)
        self.power_on(self.pi2)
        self.expect("waiting", COMMAND)
        eventually(lambda: self.item("near")["currentCopy"].get("node") == "pi2",
                   lambda: self.item("near"))
        self.must("shell", "--", COMMAND)  # as the login covey
        self.expect_all_on(self.pi2)
        self.write()
        eventually(lambda: len(list(self.pi2.state.glob("data/sole/*"))) == 3, "a mark is missing")
        self.power_off(self.pi2)
        self.power_on(self.pi2)
        self.expect_all_on(self.pi2)
        self.write()

    def test_4_the_replaced_pi_serves_nothing(self) -> None:
        self.power_off(self.pi2)
        self.power_on(self.pi1)
        self.expect_wait(self.pi1)
        self.pi1.kill()
        self.pi1.start()
        self.expect_wait(self.pi1)
        self.power_on(self.pi2)
        self.paired(self.pi2)
        self.write()
        self.expect_all_on(self.pi2)
        eventually(lambda: not list(self.pi2.state.glob("data/sole/*")), "a mark stays")


if __name__ == "__main__":
    flock.main()
