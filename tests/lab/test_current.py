"""A pushed SQLite app with a current copy, under writes: it moves, is restored, and fails over."""

import json
import os
import re
import signal
from pathlib import Path

import card_lab
import flock
from flock import eventually
from safe_lab import SafeTest
from test_safe_app import version
from wifi_lab import FLOWING, shape

WORKER = """import os, time
while True:
    with open(os.environ["HOME"] + "/worked", "a") as log:
        log.write(".")
    time.sleep(1)
"""
SAVES_AT_EXIT = """import os, signal
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
signal.sigwait([signal.SIGTERM])
with open(os.environ["HOME"] + "/saved", "wb") as file:
    file.write(os.urandom(20_000_000))
"""
# Its file is never closed, and always looks as if it were being saved.
EMPTIES_ITS_JOURNAL = """import itertools, os, time
path = os.environ["HOME"] + "/journal"
with open(path, "w"):
    for size in itertools.cycle((100, 1)):
        with open(path, "w") as journal:
            journal.write("." * size)
        time.sleep(0.1)
"""


class CurrentTest(SafeTest):
    make = card_lab.Flock

    def deploy(self, app: str, worker: str = "") -> str:
        files = version("text", "create table if not exists notes(text)")
        if worker:
            files |= {"Procfile": files["Procfile"] + "worker: python3 work\n", "work": worker}
        said = self.push(app, files)
        self.expect(app, "/", "text")
        return said

    def copy(self, pi: flock.Pi, app: str) -> dict:
        return next(item for item in pi.items("data") if item["name"] == f"{app}.0")["currentCopy"]

    def await_copy(self, app: str) -> None:
        """Until the copy has all that was written."""
        home = self.home(app)
        other, last = self.flock.other(home), self.notes(app)[-1].encode()
        copy = other.state / f"data/current/{app}.0"

        def has_last_note() -> bool:
            info = (copy / "info").read_text().split() if (copy / "info").exists() else None
            return (info and self.copy(other, app).get("behindSeconds") == 0
                    and last in (copy / "ab"[int(info[7])] / "app.db").read_bytes())

        eventually(has_last_note, lambda: self.copy(other, app), 120)

    def await_all_good(self) -> None:
        for pi in self.flock.pis:
            eventually(lambda pi=pi: "All good" in pi.headline(), pi.headline, 120)
        self.flock.await_votes()

    def running(self, pi: flock.Pi) -> list[str]:
        return [name for name, _ in pi.processes() if not name.startswith("welcome.")]

    def assert_runs_on(self, pi: flock.Pi, *instances: str) -> None:
        eventually(lambda: set(instances) <= dict(pi.processes()).keys(), pi.headline, 120)


class Moves(CurrentTest):
    def shut_down(self, pi: flock.Pi) -> str:
        pi.process.send_signal(signal.SIGPWR)
        self.assertEqual(pi.process.wait(200), 0)
        card_lab.sync(pi)
        self.flock.power_off(pi)
        return ""

    def test_a_reboot_a_drain_and_a_read_only_card_lose_nothing(self):
        self.assertIn("failoverAfterSeconds", self.deploy("notes", worker=WORKER))
        rows = []
        for _ in self.flock.pis:
            self.await_all_good()
            home = self.home("notes")
            other = self.flock.other(home)
            eventually(lambda other=other: self.copy(other, "notes")["node"], other.headline)
            rows += self.add_during("notes", lambda home=home: self.shut_down(home))[0]
            self.assert_runs_on(other, "notes.0", "notes-worker.0")
            self.assertEqual(self.notes("notes"), rows)
            self.flock.power_on(home)

        self.await_all_good()
        home = self.home("notes")
        other = self.flock.other(home)

        def drain() -> str:
            self.flock.must(other, "drain", home.name)
            return self.flock.must(home, "wait", "drained").stdout

        rows += self.add_during("notes", drain)[0]
        self.assertEqual((self.home("notes"), self.notes("notes")), (other, rows))
        self.flock.must(other, "undrain", home.name)
        self.await_all_good()

        self.add("notes", "last")
        card_lab.sync(other)
        card_lab.make_read_only(other)
        self.assert_runs_on(home, "notes.0", "notes-worker.0")
        self.expect("notes", "/notes", " ".join([*rows, "last"]))
        eventually(lambda: "every write was copied" in home.ctl("status").stdout,
                   lambda: home.ctl("status").stdout)


class AnyMoment(CurrentTest):
    def test_no_open_file_is_waited_for_if_the_owner_says_so(self):
        self.deploy("notes")
        self.shell("settings", "notes", "set", "backup.currentCopy=always")
        self.deploy("notes", worker=EMPTIES_ITS_JOURNAL)
        journal = self.home("notes").state / "instances/notes.0/journal"
        eventually(journal.exists, "the worker to open its journal")
        self.shell("data", "backup", "notes")
        self.assertTrue(list(self.flock.folder.glob("pi?/state/data/copies/notes.0/**/journal")))


class InterruptedMove(CurrentTest):
    def test_its_last_round_is_cancelled_before_the_app_runs_again(self):
        """That round takes no snapshots, so it must not read what a running app writes."""
        self.deploy("notes", worker=SAVES_AT_EXIT)
        self.add("notes", "first")
        self.await_copy("notes")
        home = self.home("notes")
        other = self.flock.other(home)
        shape(self.flock, home.name, "wlan0", "rate 4mbit burst 64k")
        self.flock.must(home, "drain")
        eventually(lambda: list(other.state.glob("data/current/notes.0/?/*saved*")), home.events)
        sender = int(flock.run("pgrep", "--parent", str(home.process.pid), "--full",
                               "agent-data accept").stdout)
        os.kill(sender, signal.SIGSTOP)
        self.flock.cut(only="meta l4proto tcp")  # so the hold expires

        self.assert_runs_on(home, "notes.0")
        pending = re.search(r"ShdPnd:\s*(\w+)", Path(f"/proc/{sender}/status").read_text())
        self.assertTrue(int(pending[1], 16) & 1 << (signal.SIGTERM - 1))

        os.kill(sender, signal.SIGCONT)
        shape(self.flock, home.name, "wlan0", FLOWING)
        self.flock.heal()
        self.assert_runs_on(other, "notes.0")
        self.expect("notes", "/notes", "first")


class Restore(CurrentTest):
    def test_one_command_starts_all_apps_and_only_lost_writes_are_reported(self):
        for app in ("idle", "busy"):
            self.deploy(app)
            self.add(app, "first")
        home = self.home("idle")
        other = self.flock.other(home)
        if self.home("busy") is not home:
            eventually(lambda: self.copy(home, "busy")["node"], home.headline)
            self.flock.must(home, "data", "move", "busy", home.name)
        for app in ("idle", "busy"):
            self.await_copy(app)
        self.await_all_good()

        self.flock.cut()
        with open(home.state / "instances/busy.0/upload", "w") as upload:
            upload.write("the copy lacks this")
        card_lab.sync(home)
        self.flock.power_off(home)
        self.flock.heal()
        eventually(lambda: "lacks at most" in other.ctl("status").stdout, other.headline)
        eventually(lambda: "restore --all" in other.ctl("status").stdout, other.headline)
        self.assertEqual(self.running(other), [])
        done = json.loads(self.flock.must(other, "restore", "--all", "-o", "json").stdout)
        self.assertEqual([(item["name"], item["missingSeconds"] > 0) for item in done["items"]],
                         [("busy.0", True), ("idle.0", True)])
        for app in ("idle", "busy"):
            self.expect(app, "/notes", "first")
            self.add(app, "second")
        self.assertIn("current copy already", other.ctl("restore", "idle", "current").stderr)

        self.flock.power_on(home)
        eventually(lambda: home.has_event("busy.0", "has writes that the copy lacked"), home.events)
        eventually(lambda: list(home.state.glob("data/aside/idle.0/*/app.db")), home.events)
        self.assertFalse(home.has_event("idle.0", "has writes"))
        self.assertEqual(len(list(home.state.glob("**/busy.0/**/upload"))), 1)
        for app in ("idle", "busy"):
            self.assertEqual(self.notes(app), ["first", "second"])


class Redis(CurrentTest):
    def redis(self, pi: flock.Pi, command: str) -> str:
        return self.shell("db", "open", "notes", "--in", "redis", pi=pi.name,
                          input=command + "\n").stdout.strip()

    def server_home(self) -> flock.Pi:
        """Redis overwrites the environment by which Pi.processes would find it."""
        item = next(item for item in self.pi1.items("data") if item["name"] == "redis-notes.0")
        return next(pi for pi in self.flock.pis if pi.name == item["node"])

    def test_its_keys_survive_a_drain_and_a_dead_card(self):
        self.deploy("notes")
        self.shell("add", "redis", "--for", "notes")
        home = self.server_home()
        other = self.flock.other(home)
        self.redis(home, "set key moved")
        self.flock.must(home, "drain")
        self.flock.must(home, "wait", "drained")
        self.assertIs(self.server_home(), other)
        self.flock.must(home, "undrain")
        self.flock.must(home, "wait", "healthy")
        self.assertEqual(self.redis(other, "get key"), "moved")
        used = other.state / "data/current/redis-notes.0"
        eventually(lambda: not list(used.glob("*/*")), "the copy's other side to be deleted")

        self.redis(other, "set key copied")
        copy = home.state / "data/current/redis-notes.0"
        eventually(lambda: any(b"copied" in log.read_bytes() for log in copy.glob(
            "ab"[int((copy / "info").read_text().split()[7])] + "/*/*.aof")), home.headline, 120)
        self.flock.await_votes()
        self.flock.power_off(other)
        eventually(lambda: "agentctl restore" in home.headline(), home.headline)
        self.flock.must(home, "restore", "--all")
        self.assertEqual(self.redis(home, "get key"), "copied")


class Failover(CurrentTest):
    def test_an_app_starts_from_its_copy_but_not_while_the_router_is_off(self):
        self.deploy("notes", worker=WORKER)
        self.shell("settings", "notes", "set", "backup.failoverAfterSeconds=20")
        self.expect("notes", "/", "text")
        self.add("notes", "first")
        self.await_all_good()
        home = self.home("notes")
        other = self.flock.other(home)

        for pi in self.flock.pis:
            self.flock.inside("ap", "ip", "link", "set", f"port-{pi.name}", "down")
        eventually(lambda: self.running(home) == [], home.processes)
        self.assertEqual(self.running(other), [])
        for pi in self.flock.pis:
            self.flock.inside("ap", "ip", "link", "set", f"port-{pi.name}", "up")
        self.assert_runs_on(home, "notes.0", "notes-worker.0")
        self.await_all_good()

        copies = other.state / "data/current/notes.0"
        eventually(lambda: sum(b"first" in db.read_bytes() for db in copies.glob("?/app.db")) == 2,
                   other.headline, 150)
        self.flock.power_off(home)
        eventually(lambda: "fail over after 20 s" in other.headline(), other.headline)
        self.assert_runs_on(other, "notes.0", "notes-worker.0")
        self.expect("notes", "/notes", "first")
        self.assertTrue(other.has_event("starts from its current copy"))

        # The whole house loses power, and only the Pi with the old folder boots.
        self.add("notes", "second")
        card_lab.sync(other)
        self.flock.power_off(other)
        self.flock.power_on(home)
        eventually(lambda: "may have taken it over" in home.headline(), home.headline)
        self.assertEqual(self.running(home), [])
        self.flock.must(home, "restore", "notes", "--accept-loss")
        self.expect("notes", "/notes", "first")
        self.flock.power_on(other)
        eventually(lambda: f"{other.name} has another one" in other.ctl("status").stdout,
                   lambda: other.ctl("status").stdout)
        self.shell("stop", "notes")
        self.assertIn(f"{other.name} has another one", other.ctl("status").stdout)
        self.shell("start", "notes")
        self.assertEqual(self.home("notes"), home)
        self.assertIn("Taking back the start without the other Pi",
                      self.flock.must(home, "restore", "notes", "--undo").stderr)
        self.expect("notes", "/notes", "first second")


if __name__ == "__main__":
    flock.main()
