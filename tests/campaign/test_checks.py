"""Each check of the campaign fails when its promise is broken on a real cluster."""

import contextlib
import fcntl
import signal
import sys
import unittest
from pathlib import Path
from unittest import mock

sys.path.insert(1, str(Path(__file__).resolve().parents[1] / "lab"))
import apps
import faults
import flock
from flock import eventually
from house import Violation
from rounds import Campaign


class Sabotage(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.campaign = campaign = Campaign(cls.enterClassContext(contextlib.ExitStack()), 2)
        campaign.set_up()
        cls.house, cls.owner, cls.checks = campaign.house, campaign.owner, campaign.checks
        cls.pi1, cls.apps = cls.house.pi1, campaign.apps
        cls.checks.patience_s = 0

    def expect(self, text, check, *arguments):
        with self.assertRaisesRegex(Violation, text):
            check(*arguments)

    def find_home(self, instance):
        return next(pi for pi in self.house.pis if instance in dict(pi.processes()))

    def test_1_lost_notes(self):
        eventually(lambda: self.apps["notes"].notes, "no note was written")
        (self.find_home("notes.0").state / "instances/notes.0/notes").write_text("")
        self.expect("no write is lost", self.checks.keeps_notes, self.apps["notes"])

    def test_1_lost_row(self):
        orders = self.apps["orders"]
        note = eventually(lambda: next(iter(orders.notes.copy()), None), "no row was written")
        self.house.shell(self.pi1, "db", "open", "orders",
                         text=f"delete from notes where note = '{note}'")
        self.expect("no PostgreSQL write is lost", self.checks.keeps_notes, orders)

    def test_1_unreported_outage(self):
        rename = ("db", "open", "orders")
        with mock.patch("outages.UNREPORTED_MAX_S", 8):
            self.house.shell(self.pi1, *rename, text="alter table notes rename to gone")
            for _ in self.house.pis:
                self.expect("the status is true: orders", eventually, self.checks.ran_once,
                            "it is not noticed")
        self.house.shell(self.pi1, *rename, text="alter table gone rename to notes")

    def test_1_useless_next_steps(self):
        with mock.patch.object(self.pi1, "card_fault", faults.hung_card):
            self.expect("the next steps work", self.campaign.replace_card, self.pi1, 0)

    def test_2_false_verdicts(self):
        site, notes, shop = (self.apps[name] for name in ("site", "notes", "shop"))
        check = self.checks.serves_what_was_promised
        site.versions.begin("v0").end("covey: ready: ")
        self.expect("site serves", check, site, False)
        self.owner.push_version(self.pi1, "site").end("[remote rejected]")
        self.expect("site serves", check, site, True)
        notes.settings.begin("s0").end("covey: ready: ")
        self.expect("has the setting", check, notes, False)
        with mock.patch("apps.MIGRATE", "true"):
            self.owner.push_version(self.pi1, "shop")
            self.expect("without its release step", check, shop, False)
            with mock.patch.object(self.checks, "find_worker_version", lambda: "v0"):
                self.expect("its worker", check, shop, False)
            self.expect("was called ready", self.owner.push_version, self.pi1, "shop", "release")
        self.expect("has served", eventually, self.checks.ran_once, "it is not noticed")

    def test_3_a_push_that_fails(self):
        with mock.patch("apps.SERVER", "raise SystemExit(1)"):
            self.expect("the next push works", self.checks.push_works, self.owner, self.pi1, "list")
        self.expect("conditions end", self.checks.becomes_all_good)

    def test_4_two_holders(self):
        address = (f"{self.checks.client.address}/32", "dev", "br0")
        self.house.inside("ap", "ip", "address", "add", *address)
        self.expect("one holder", eventually, self.checks.ran_once, "it is not noticed")
        self.house.inside("ap", "ip", "address", "del", *address)

    def test_5_two_singletons(self):
        with open(flock.programs / apps.LOCKED) as lock:
            singleton = dict(self.find_home("only.0").processes())["only.0"]
            # A running agent restarts it at once, and the new process could get the lock first.
            with contextlib.ExitStack() as paused:
                for pi in self.house.pis:
                    pi.process.send_signal(signal.SIGSTOP)
                    paused.callback(pi.process.send_signal, signal.SIGCONT)
                flock.kill_all([singleton])
                fcntl.flock(lock, fcntl.LOCK_EX)
            self.expect("one singleton", eventually, self.checks.ran_once, "it is not noticed")
            self.expect("converges alone", self.checks.converges)

    def test_6_commands_and_agents(self):
        self.expect("commands work", self.house.insist, self.pi1, "data", "restore", "unknown")
        with mock.patch("house.COMMAND_S", 1):
            self.expect("commands end", self.house.agentctl, self.pi1, "wait", "members=9")
        with mock.patch("checks.DESCRIPTORS_MAX", 3):
            self.expect("nothing leaks", self.checks.measure_agents)
        self.pi1.kill()
        self.expect("agentd runs", self.checks.converges)


if __name__ == "__main__":
    flock.main()
