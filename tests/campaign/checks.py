"""What must hold after the faults have ended. Each check raises a Violation with its name."""

import os
import re
import time
from pathlib import Path

import apps
from flock import NoAnswer, eventually
from house import Violation, require
from polling import Timeout

PATIENCE_S = 300  # Covey's own timeouts and pauses between retries take minutes
POLL_S = 1
DESCRIPTORS_MAX = 150
NO_AVAHI = re.compile(r"; (but )?pi\d publishes no names[^;]*")


class Checks:
    def __init__(self, house, client):
        self.house, self.client = house, client
        self.patience_s = PATIENCE_S

    def await_none(self, check, find_problem):
        """Waits until find_problem() returns nothing."""
        problems = [None]

        def is_over():
            self.house.check_agents()
            try:
                problem = find_problem()
            except NoAnswer as error:
                problem = str(error)
            if problem:
                self.house.note_change(f"waiting: {problems[-1]}", f"waiting: {problem}")
                problems.append(problem)
            return not problem

        try:
            eventually(is_over, "", self.patience_s, pause=POLL_S)
        except Timeout:
            raise Violation(check, problems[-1]) from None

    def ask(self, check, name, path="/"):
        """One request, which must be answered."""
        try:
            return self.client.get(name, path)
        except NoAnswer as error:
            raise Violation(check, error) from None

    # ---- the cluster converges alone ----

    def find_unsettled(self):
        revisions = []
        for pi in self.house.pis:
            # A verification runs at idle priority, and may get no processor.
            if pending := [item for item in pi.pending() if item[0] != "verification"]:
                return f"{pi.name} has pending work: {pending}"
            status = pi.status()
            if sum(node["state"] == "alive" for node in status["nodes"]) != len(self.house.pis):
                return pi.headline()
            if [pair["state"] for pair in status["pairs"]] != ["paired"]:
                return pi.headline()
            revisions.append({app["app"]: (app["candidate"] or {}).get("state")
                              for app in status["revisions"] if app["app"] in apps.NAMES})
        if any(other != revisions[0] for other in revisions):
            return f"the Pis have different verdicts: {revisions}"
        if len({self.house.head(pi) for pi in self.house.pis}) > 1:
            return "the Pis have different commits"
        return self.find_wrong_processes()

    def find_wrong_processes(self):
        """A replica without data may run on both Pis for minutes after one has returned."""
        names = [name for pi in self.house.pis for name in dict(pi.processes())
                 if not name.startswith(("tick", "postgres"))]
        twice = {name for name in names
                 if names.count(name) > 1 and not name.startswith(("site", "welcome"))}
        if wrong := twice | (set(names) ^ set(apps.INSTANCES)):
            return f"missing or left over: {sorted(wrong)}"
        for name in apps.NAMES:
            self.client.get(name, seconds=5)
        self.client.get("orders", "/add/settled", seconds=5)
        return None

    def converges(self):
        self.await_none("converges alone", self.find_unsettled)

    def find_failed_card(self):
        return [trouble["what"] for pi in self.house.pis
                for trouble in pi.status().get("troubles", [])
                if trouble.get("code") in ("DiskHangs", "DiskReadOnly", "DiskErrors")]

    def find_complaint(self):
        for pi in self.house.pis:
            status = pi.status()
            headline = NO_AVAHI.sub("", status["headline"])
            if status["health"] != "ok" or "; but" in headline:
                return f"{pi.name}: {headline}"
        return None

    def becomes_all_good(self):
        self.await_none("conditions end", lambda: self.find_complaint() or self.find_unsettled())

    # ---- verdicts are true ----

    def find_worker_version(self):
        [pid] = [pid for pi in self.house.pis for name, pid in pi.processes()
                 if name == "shop-worker.0"]
        return re.search(r"\bVERSION=(\w+)", Path(f"/proc/{pid}/environ").read_text())[1]

    def serves_what_was_promised(self, app, was_merged):
        """Returns the version and the setting that serve."""
        check = "verdicts are true"
        version, setting = self.ask(check, app.name)
        require(version in app.list_allowed_versions(was_merged), check,
                f"{app.name} serves {version} after {app.versions.items}")
        require(setting in app.list_allowed_settings(was_merged), check,
                f"{app.name} has the setting {setting} after {app.settings.items}")
        if app.name == "shop":
            worker = self.find_worker_version()
            require(worker == version, check, f"the shop is {version}, and its worker {worker}")
            is_new = any(change.value == version for change in app.versions.items[1:])
            if is_new and not app.losses:  # a restore takes the step's mark away
                require(version in self.ask(check, "shop", "/released"), check,
                        f"{version} runs without its release step")
        return version, setting

    def push_works(self, owner, pi, name):
        check = "the next push works"
        change = owner.push_version(pi, name)
        require(change.verdict == "ready", check, f"{name} {change.value} is {change.verdict}")
        version, _ = self.ask(check, name)
        require(version == change.value, check, f"{change.value} is ready, but {version} serves")

    # ---- no acknowledged write is lost ----

    def keeps_notes(self, app):
        check = "no write is lost" if app.name in apps.STORES else "no PostgreSQL write is lost"
        began, acknowledged = time.monotonic(), app.notes.copy()
        missing = acknowledged.keys() - set(self.ask(check, app.name, "/notes"))
        times = [app.notes.pop(note) for note in missing]
        ages = [round(began - at, 1) for at in sorted(times)
                if not any(since <= at <= until for since, until in app.losses)]
        require(not ages, check, f"{app.name} lacks the notes of {ages} s ago")
        app.listed_at, app.losses = began, []

    # ---- at all times ----

    def ran_once(self):
        self.client.check()
        for pi in self.house.pis:
            require(f"only.0 exited with code {apps.OVERLAP}" not in pi.log.read_text(),
                    "one singleton", f"{pi.name} has started a second process")

    def measure_agents(self):
        """Returns the private memory of each agentd, in KiB."""
        sizes = []
        for pi in self.house.pis:
            process = Path(f"/proc/{pi.process.pid}")
            count = len(os.listdir(process / "fd"))
            require(count <= DESCRIPTORS_MAX, "nothing leaks", f"{pi.name}: {count} descriptors")
            sizes.append(int(re.search(r"RssAnon:\s+(\d+)", (process / "status").read_text())[1]))
        return sizes
