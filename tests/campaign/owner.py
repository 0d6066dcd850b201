"""What the owner does. Faults happen meanwhile, so each command may fail; the apps record what
Covey has promised. A command takes a Pi, the name of an app and a random generator."""

import contextlib
import itertools
import re
import signal
import time

import apps
from apps import App
from flock import NoAnswer, eventually
from house import require

PATIENCE = ("--timeout", "240")
RESCUES = ("data move", "restore ")


class Owner:
    def __init__(self, house):
        self.house = house
        self.apps = {name: App(name) for name in apps.NAMES}
        self.serial = itertools.count(1)
        self.key_holder = house.pi1
        self.to_undo = []  # commands for the end of the round
        self.failed_moves = []  # the app and the Pi that it was to go to

    def push_version(self, pi, name, kind="v"):
        """Returns the change, with its verdict."""
        app = self.apps[name]
        with app.lock:
            version = f"{kind}{next(self.serial)}"
            commit = self.house.commit_app(name, apps.list_sources(name, version), version)
        change = app.versions.begin(version)
        change.end(self.house.push_app(pi, name, commit, version))
        if apps.is_defective(version):
            require(change.verdict != "ready", "verdicts are true", f"{version} was called ready")
        elif change.verdict != "failed":
            app.usable.add(version)
        return change

    def set_value(self, pi, name):
        change = self.apps[name].settings.begin(f"s{next(self.serial)}")
        words = ("seal", "SETTING") if name == "shop" else ("set", f"SETTING={change.value}")
        change.end(self.house.shell(pi, "config", name, *words, text=change.value).stderr)
        return change

    # ---- the commands of a round ----

    def push(self, pi, name, _):
        self.push_version(pi, name)

    def bad_push(self, pi, name, random):
        self.push_version(pi, name, random.choice(apps.DEFECTS[name]))

    def config(self, pi, name, _):
        self.set_value(pi, name)

    def rollback(self, pi, name, _):
        change = self.apps[name].versions.begin(apps.EARLIER)
        change.end(self.house.shell(pi, "rollback", name).stderr)

    def restart(self, pi, name, _):
        self.house.agentctl(pi, "restart", name)

    def suspend(self, pi, name, _):
        self.house.agentctl(pi, "suspend", name, "--reason", "a test")
        self.to_undo.append(("resume", name))

    def drain(self, pi, *_):
        self.house.agentctl(pi, "drain")
        self.to_undo.append(("undrain",))
        # A drain moves the folders, and does not tell whether a move has failed.
        self.failed_moves += [(name, heir.name) for name in apps.STORES
                              for heir in self.house.pis if heir is not pi]

    def move_address(self, pi, _, random):
        self.house.agentctl(pi, "vip", "move", "front", random.choice(self.house.names))

    def switch_over(self, pi, *_):
        with contextlib.suppress(NoAnswer):
            for pair in pi.status().get("pairs", []):
                if pair["state"] == "paired":
                    self.house.agentctl(pi, "data", "move", "postgres", pair["standby"])

    def rotate_keys(self, *_):
        self.house.agentctl(self.key_holder, "keys", "rotate")

    def move_data(self, pi, name, random):
        others = [one.name for one in self.house.pis if f"{name}.0" not in dict(one.processes())]
        move = (name, random.choice(others))
        if self.house.agentctl(pi, *PATIENCE, "data", "move", *move).returncode != 0:
            self.failed_moves.append(move)

    def backup(self, pi, name, _):
        """Returns the id of the new copy, or None."""
        done = self.house.agentctl(pi, *PATIENCE, "data", "backup", name)
        return re.search(r"\d+T\d+Z", done.stdout)[0] if done.returncode == 0 else None

    def restore(self, pi, name, random):
        """Only the notes between its backup and its end may be lost."""
        app = self.apps[name]
        copied = app.listed_at if apps.STORES[name] == "memory" else time.monotonic()
        if copy := self.backup(pi, name, random):
            span = app.allow_loss(copied)
            if self.house.agentctl(pi, *PATIENCE, "restore", name, copy).returncode == 0:
                span[1] = time.monotonic()

    # ---- after the faults ----

    def undo(self):
        """On each Pi, because not all may have heard of a suspension yet."""
        while self.to_undo:
            words = self.to_undo.pop()
            for pi in self.house.running():
                self.house.agentctl(pi, *words)

    def finish_moves(self):
        """A move that was cut off at its last step leaves a folder on both Pis. Covey keeps both,
        and the manual says to run the move again."""
        pi = self.house.pi1
        while self.failed_moves:
            name, target = self.failed_moves.pop()
            if f"folder-on-{target}" in self.house.insist(pi, "data", "list", name):
                self.house.insist(pi, *PATIENCE, "data", "move", name, target)

    def back_up_all(self):
        """Returns the time up to which all notes are copied."""
        began = time.monotonic()
        for name in apps.STORES:
            self.house.insist(self.house.pi1, *PATIENCE, "data", "backup", name)
        return began

    def end_distrust(self):
        """A card that has failed twice gets no work for ten minutes or more. The manual says that a
        restart of agentd ends that wait."""
        for pi in self.house.pis:
            if any(trouble.get("code") == "DiskUnsteady" and trouble["node"] == pi.name and
                   " min " in trouble["what"] for trouble in pi.status().get("troubles", [])):
                self.house.note(f"agentd of {pi.name} is restarted")
                pi.kill(signal.SIGTERM)
                pi.start()

    def recover(self, pi, words, copied):
        """Runs a data command that Covey has named. A restore may lose the notes since @copied,
        but nothing excuses a loss in PostgreSQL."""
        restored = words[1].removesuffix(".0") if words[0] == "restore" else None
        spans = [self.apps[name].allow_loss(copied) for name in apps.STORES
                 if restored in (name, "--all")]
        done = self.house.agentctl(pi, *PATIENCE, *words)
        # Just after a move, the previous folder is the newest.
        advice = re.search(r"agentctl (restore \S+ aside-[\d-]+)", done.stderr)
        if done.returncode != 0 and advice:
            done = self.house.agentctl(pi, *PATIENCE, *advice[1].split())
        for span in spans:
            span[1] = time.monotonic()
        return done

    def take_next_step(self, pi, copied):
        """Does what the status of another Pi says about @pi, whose card has failed for good.
        Returns those words, or None if only the replacement is left."""
        self.undo()
        survivor = self.house.other(pi)
        summary = survivor.status()["summary"]
        said = f"{summary['cause']} / {summary['next']}"
        commands = [step["command"].partition("agentctl ")[2].split()
                    for step in summary.get("commands", [])]
        rescues = [words for words in commands
                   if " ".join(words).startswith(RESCUES) and "--empty" not in words]
        is_silent = summary.get("code") == "PiAway"
        if pi.is_on and (is_silent or f"switch {pi.name} off" in said):
            self.house.power_off(pi)  # the card would still fail, so it is left off
        elif rescues:
            self.recover(survivor, rescues[0], copied)
        elif is_silent or ["node", "replace", pi.name] in commands:
            return None
        return said

    def replace_card(self, pi, copied):
        """As docs/reference/nodes.md says: one command, one join, and the restores that Covey
        names."""
        if pi is self.key_holder:
            self.key_holder = self.house.other(pi)
        survivor = self.key_holder
        eventually(lambda: survivor.member(pi.name)["state"] not in ("alive", "suspect"),
                   survivor.headline, pause=1)
        token = self.house.insist(survivor, "-q", "node", "replace", pi.name)
        self.house.insist(pi, "join", "-", text=token)
        self.house.insist(survivor, *PATIENCE, "wait", f"members={len(self.house.pis)}")
        self.undo()
        rescues = [("restore", item["workload"]) for item in survivor.items("data")
                   if item["state"] == "waiting" and item["workload"] in apps.STORES]
        if "--accept-loss" in str(survivor.status()["pairs"]):
            rescues.append(("restore", "postgres", "--accept-loss"))
        for words in rescues:
            done = self.recover(survivor, words, copied)
            require(done.returncode == 0, "commands work", f"{' '.join(words)}: {done.stderr}")


# How often each is chosen.
WEIGHTS = {Owner.push: 6, Owner.bad_push: 3, Owner.config: 2, Owner.rollback: 1, Owner.restart: 1,
           Owner.suspend: 1, Owner.drain: 1, Owner.move_address: 1, Owner.rotate_keys: 1,
           Owner.move_data: 3, Owner.backup: 1, Owner.restore: 1, Owner.switch_over: 1}
NEED_NO_FOLDER = (Owner.push, Owner.rollback, Owner.restart, Owner.suspend)
