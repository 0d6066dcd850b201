"""Each check of the campaign fails when its promise is broken: on paper, and on a real cluster."""

import contextlib
import fcntl
import math
import os
import signal
import sys
import time
import unittest
from pathlib import Path
from random import Random
from unittest import mock

sys.path.insert(1, str(Path(__file__).resolve().parents[1] / "lab"))
import apps
import faults
import flock
import promises
from flock import eventually
from house import Violation
from kept_apps import Sizes
from promises import Ledger, Promise
from rounds import Campaign
from stories import STORIES, DataCampaign, choose_story

NOW = 1000


class Promises(unittest.TestCase):
    """These need no cluster."""

    def read(self, headline="pi1 is not responding", message="", **copy):
        folder = {"instance": "shop.0", "node": "pi1", "message": message, "currentCopy": copy}
        made = promises.read_status({"headline": headline, "data": [folder]}, ["shop"], NOW)
        self.assertLessEqual({(one.app, one.holder, one.at) for one in made},
                             {("shop", "pi2", NOW)})
        return {one.kind: one.lag_s for one in made}

    def test_each_statement_of_the_status_is_a_promise(self):
        self.assertEqual(self.read("All good: 2 nodes", node="pi2", behindSeconds=0),
                         {"All good": 60, "up to date": 15})
        self.assertEqual(self.read(node="pi2", behindSeconds=35), {"behind": 35})
        self.assertEqual(self.read(message="its copy on pi2 lacks at most the last 3 min. Run",
                                   node="pi2", behindSeconds=130),
                         {"lacks at most": 180, "behind": 130})
        self.assertEqual(self.read("Running: 2 nodes; but", node=None), {})

    def test_a_worker_s_reason_for_waiting_is_a_promise_too(self):
        worker = {"app": "shop", "pending": "its copy on pi2 lacks at most the last 19 s"}
        [made] = promises.read_status({"headline": "", "apps": [worker]}, ["shop"], NOW)
        self.assertEqual((made.kind, made.lag_s), ("lacks at most", 19))

    def test_all_good_speaks_for_an_app_without_a_copy(self):
        self.assertEqual(self.read("All good: 2 nodes", node=None), {"All good": 60})

    def test_a_restore_makes_a_promise_for_each_app(self):
        said = ("shop.0 was restored from its current copy and is ready on pi2. "
                "What it wrote on pi1 in the last 2 min may be missing.\n"
                "wiki.0 was restored from its current copy and is ready on pi2. "
                "That copy was up to date.\n")
        self.assertEqual([(one.app, one.lag_s) for one in promises.read_restore(said, "pi2", NOW)],
                         [("shop", 120), ("wiki", 15)])

    def test_a_promise_is_broken_by_a_write_that_is_older_than_it_allows(self):
        promise = Promise(promises.AT_MOST, "shop", "pi2", NOW, 15)
        self.assertEqual([promise.is_broken_by(NOW - age) for age in (66, 18, 17, 0, -math.inf)],
                         [True, True, False, False, False])

    def test_the_ledger_knows_since_when_writes_are_missing(self):
        ledger = Ledger()
        ledger.confirmed = {1: 10, 3: 30, 4: 40}  # the second was never confirmed
        self.assertEqual([ledger.find_first_after(note) for note in range(5)],
                         [10, 30, 30, 40, math.inf])
        self.assertEqual(ledger.list_missing({2, 3}, asked=35), {1: 10})
        ledger.write_off([1])
        self.assertEqual(ledger.list_missing({3}, asked=45), {4: 40})

    def test_a_later_and_weaker_promise_withdraws_none(self):
        ledger = Ledger()
        made = [Promise(promises.BEHIND, "shop", "pi2", at, lag_s)
                for at, lag_s in ((100, 60), (110, 15), (120, 60))]
        for promise in made:
            ledger.note_promise(promise)
        self.assertIs(ledger.strongest, made[1])

    def test_as_many_rounds_as_stories_play_them_all(self):
        numbers = range(1, len(STORIES) + 1)
        self.assertCountEqual([choose_story(7, n, list(STORIES)) for n in numbers], STORIES)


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
        self.expect("commands work", self.house.insist, self.pi1, "restore", "unknown")
        with mock.patch("house.COMMAND_S", 1):
            self.expect("commands end", self.house.agentctl, self.pi1, "wait", "members=9")
        with mock.patch("checks.DESCRIPTORS_MAX", 3):
            self.expect("nothing leaks", self.checks.measure_agents)
        self.pi1.kill()
        self.expect("agentd runs", self.checks.converges)


class DataSabotage(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        stack = cls.enterClassContext(contextlib.ExitStack())
        cls.campaign = campaign = DataCampaign(stack, Sizes(500, 1, 1), 0, Random(1))
        campaign.set_up()
        cls.house, cls.auditor, cls.apps = campaign.house, campaign.auditor, campaign.apps
        cls.homes = campaign.list_homes(cls.house.pi1)

    expect = Sabotage.expect

    def test_1_a_copy_lacks_a_write(self):
        """No copy can have a note that the client has made up."""
        for app in self.apps.values():
            holder = self.house.other(self.homes[app.name])
            promise = Promise(promises.UP_TO_DATE, app.name, holder.name, math.inf, 15)
            newest = eventually(lambda: self.auditor.read_copy(app, holder), holder.headline, 120)
            self.assertLess(newest, next(app.numbers))
            app.ledger.confirmed[999_999] = time.monotonic()
            self.expect("its current copy", eventually,
                        lambda: self.auditor.try_comparing(promise, 0), "it is not read")
            self.expect("the restored app", self.auditor.accept_loss, promise)
            app.ledger.write_off([999_999])

    def test_2_each_pi_s_status_is_compared(self):
        self.apps["tree"].ledger.confirmed[999_999] = 0
        for _ in self.house.pis:
            self.expect("promises are true", eventually, self.auditor.check, "it is not noticed")
        self.expect("no write is lost", self.campaign.keeps_all)
        self.apps["tree"].ledger.write_off([999_999])

    def test_3_a_pi_that_does_not_wait(self):
        self.expect("a lone Pi waits", self.campaign.serves_nothing, self.homes["tree"])

    def test_4_a_former_folder_that_is_not_reported(self):
        with mock.patch.dict(self.campaign.left_behind, tree=1):
            self.expect("lost writes are kept", self.campaign.finish_round)

    def test_5_a_power_cut_drops_what_was_not_synced(self):
        """Without its agent, nothing syncs the whole card."""
        pi = self.homes["dump"]
        file = pi.state / "instances/dump.0/dump"
        self.house.kill_agent(pi)
        file.write_bytes(damaged := b"9" * 100)
        with open(file, "r+b") as opened:
            os.fsync(opened.fileno())
            opened.write(b"unsynced")
        self.campaign.cut(pi)
        self.assertEqual(file.read_bytes(), damaged)
        self.campaign.boot(pi)
        self.campaign.write_to_all()
        self.expect("the data is whole", self.campaign.keeps_all)


if __name__ == "__main__":
    flock.main()
