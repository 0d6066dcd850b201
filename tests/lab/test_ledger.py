"""add orders, beside the shop: each order that was accepted has one outcome, whichever Pi goes."""

import json
import signal

import flock
from flock import eventually
from link_lab import PLAIN, LinkTest
from test_links_queues import PUBLISH

START_S = 300  # of RabbitMQ on a busy machine
# Orders come faster than they are shipped, so the broker always has some that its copy lacks.
BUSY = ("INTERVAL_MIN=1", "INTERVAL_MAX=1", "DELAY_MIN=0.4", "DELAY_MAX=0.5")
IDLE = ("INTERVAL_MIN=86400", "INTERVAL_MAX=86400", "DELAY_MIN=0", "DELAY_MAX=0")
UNFINISHED = "SELECT count(*) FROM order_ledger WHERE finished_at IS NULL"


class Ledger(LinkTest):
    def query(self, pi: flock.Pi, statement: str) -> list[str]:
        done = self.shell("db", "open", "orders", pi=pi.name, check=False,
                          input=f"COPY ({statement}) TO STDOUT;\n")
        return done.stdout.split() if done.returncode == 0 else [done.stderr]

    def logged(self, workload: str, message: str) -> list[str]:
        """The orders in such lines, also on a Pi that is off."""
        lines = [line for log in self.flock.folder.glob(f"pi?/state/logs/{workload}.0/log*")
                 for line in log.read_text().splitlines()
                 if f'"{message}"' in line and line.endswith("}")]
        return [json.loads(line[line.index("{"):])["order_id"] for line in lines]

    def shipped(self) -> list[str]:
        return self.logged("fulfillment-service", "shipment created")

    def await_flow(self, pi: flock.Pi) -> None:
        def describe() -> str:
            return "\n".join([pi.headline(), *(
                self.shell("logs", name, "-n", "5", pi=pi.name, check=False).stdout
                for name in ("order-generator", "payment-service", "fulfillment-service",
                             "rabbitmq"))])

        before = len(self.shipped())
        eventually(lambda: len(self.shipped()) >= before + 5, describe, START_S)

    def broker(self, pi: flock.Pi) -> dict:
        return next(item for item in pi.items("data") if item["name"] == "rabbitmq.0")

    def await_both_ready(self) -> tuple[flock.Pi, flock.Pi]:
        """Returns the broker's Pi, and the one with its copy."""
        self.await_pair()
        for pi in self.flock.pis:
            eventually(lambda pi=pi: "All good" in pi.headline(), pi.headline, START_S)
        self.flock.await_votes()
        home = self.pi1 if self.broker(self.pi1)["node"] == "pi1" else self.pi2
        other = self.flock.other(home)
        eventually(lambda: self.broker(other)["currentCopy"].get("node") == other.name,
                   lambda: self.broker(other), START_S)
        self.await_flow(home)
        return home, other

    def publish(self, broker: flock.Pi) -> int:
        """Adds to a queue that nothing consumes, and returns its length."""
        # A client gets the address of a broker that has moved by a restart, some seconds later.
        eventually(lambda: f"@{broker.address}:" in self.inside("mail", "echo $AMQP_URL"),
                   broker.headline, START_S)
        return int(self.inside("mail", "/usr/bin/python3 publish $AMQP_URL"))

    def check_ledger(self, pi: flock.Pi) -> None:
        self.shell("config", "orders", "set", *IDLE, pi=pi.name)
        eventually(lambda: self.query(pi, UNFINISHED) == ["0"], lambda: self.query(pi, UNFINISHED),
                   START_S)
        accepted = set(self.logged("order-generator", "order published"))
        self.assertGreater(len(accepted), 10)
        self.assertLessEqual(accepted, set(self.query(pi, "SELECT order_id FROM order_ledger")))
        shipped = self.shipped()
        self.assertEqual(len(shipped), len(set(shipped)))
        self.assertLessEqual(set(shipped), set(self.query(
            pi, "SELECT order_id FROM order_ledger WHERE tracking_number IS NOT NULL")))

    def test_1_each_pi_reboots_and_no_message_is_lost(self) -> None:
        self.shell("timeout", str(START_S))
        self.shell("add", "smartbiz", "orders", *BUSY, "RABBITMQ_RETRY_DELAY=1",
                   "RABBITMQ_RETRY_MAX=2")
        self.shell("add", "rabbitmq", "--for", "mail")
        self.push("mail", {**PLAIN, "publish": PUBLISH})
        for _ in self.flock.pis:
            home, other = self.await_both_ready()
            length = self.publish(home)
            home.process.send_signal(signal.SIGPWR)
            self.assertEqual(home.process.wait(START_S), 0)
            self.flock.power_off(home)
            self.await_flow(other)
            self.assertEqual(self.publish(other), length + 1)
            self.flock.power_on(home)

    def test_2_the_brokers_pi_dies_and_one_command_brings_it_back(self) -> None:
        home, other = self.await_both_ready()
        self.flock.power_off(home)
        # A round of the copy may take along any write from before the power cut.
        (home.state / "instances/rabbitmq.0/unsaved").write_text("the last write")
        eventually(lambda: "restore" in other.headline(), other.headline)
        self.assertIn("will come again", self.shell("restore", "--all", pi=other.name).stderr)
        self.await_flow(other)
        self.check_ledger(other)
        repeated = "SELECT count(*) > 0 FROM order_ledger WHERE deliveries > 1"
        self.assertEqual(self.query(other, repeated), ["t"])

        self.flock.power_on(home)
        eventually(lambda: home.has_event("rabbitmq.0", "has writes that the copy"),
                   lambda: self.shell("data", "list", "rabbitmq", pi=home.name).stdout)
        self.assertIn(f"restore rabbitmq folder-on-{home.name}",
                      self.shell("restore", "rabbitmq", "--list", pi=home.name).stdout)
        made = self.shell("data", "backup", "rabbitmq", "--with-db", "-o", "json")
        point = json.loads(made.stdout)["id"]
        plan = self.shell("restore", "rabbitmq", point, "--dry-run").stdout
        self.assertIn("will come again", plan)
        self.shell("data", "remove", "rabbitmq", f"folder-on-{home.name}", "--yes", pi=home.name)

    def test_3_with_the_setting_it_takes_no_command(self) -> None:
        self.shell("settings", "rabbitmq", "set", "backup.failoverAfterSeconds=20")
        self.config("orders", "set", *BUSY)
        home, other = self.await_both_ready()
        self.flock.power_off(home)
        eventually(lambda: other.has_event("rabbitmq", "starts from its current copy"),
                   other.headline, START_S)
        self.await_flow(other)
        self.check_ledger(other)

    def test_4_an_empty_broker_loses_no_order_either(self) -> None:
        pi = next(pi for pi in self.flock.pis if pi.process.poll() is None)
        self.shell("config", "orders", "set", *BUSY, pi=pi.name)
        self.await_flow(pi)
        done = self.shell("restore", "rabbitmq", "--empty", pi=pi.name)
        self.assertIn("without its queues", done.stderr)
        self.check_ledger(pi)
        letters = self.shell("run", "order-generator", "orderctl", "dead-letters", pi=pi.name,
                             input="")
        self.assertNotIn("order-", letters.stdout)


if __name__ == "__main__":
    flock.main()
