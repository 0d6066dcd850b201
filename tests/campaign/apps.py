"""The campaign's apps, and what the owner may expect of each after what Covey has told them."""

import math
import threading
import time
from dataclasses import dataclass, field
from pathlib import Path

import flock

STORES = {"shop": "database", "notes": "file", "list": "memory"}  # see server.py
WRITERS = STORES | {"orders": "postgres"}  # it has no data folder
NAMES = ("site", *WRITERS)
# A version whose name begins with one of these words fails at that step.
DEFECTS = {"shop": ("build", "release", "crash"), "notes": ("crash",), "list": ("crash",)}
INSTANCES = ["list.0", "notes.0", "only.0", "orders.0", "shop-worker.0", "shop.0", "site.0",
             "site.1", "welcome.0", "welcome.1"]
LOCKED = "agent-seccomp"  # by the singleton: a file that it sees on every Pi
OVERLAP = 99  # the singleton's exit code if another of its processes holds their lock
EARLIER = "an earlier version"  # the value of a rollback

SERVER = Path(__file__).with_name("server.py").read_text()
MIGRATE = """sleep 1
if grep release version; then exit 1; fi
echo " $(cat version)" >>~/released
sync ~/released ~
"""


def list_sources(name, version):
    if name == "site":
        return {"index.html": f"{version} none"}
    files = {"serve": SERVER, "version": version,
             "Procfile": f"web: python3 -S serve {WRITERS[name]}\n"}
    if name == "shop":
        files["Procfile"] += "release: sh -e migrate\nworker: sh work\n"
        files |= {"migrate": MIGRATE, "work": "exec env VERSION=$(cat version) sleep 1d\n",
                  "main.c": "", "Makefile": "all: main.c\n\tsleep 1\n\t! grep build version\n"}
    return files


def list_manifests():
    """A singleton and a cron, which only the cluster's repository can have."""
    lock = ["flock", "-F", "-n", "-E", str(OVERLAP), str(flock.programs / LOCKED)]
    return {"apps/jobs/only.yaml": flock.fixture("only", [*lock, "sleep", "1d"], singleton=True,
                                                 data="scratch"),
            "apps/jobs/tick.yaml": flock.workload("tick", ["true"], kind="CronWorkload",
                                                  schedule="@every 20s")}


def is_defective(version):
    return version.startswith(DEFECTS["shop"])


@dataclass
class Change:
    value: str
    verdict: str = "open"  # or "ready", or "failed"
    began: float = field(default_factory=time.monotonic)
    ended: float = math.inf

    def end(self, said):
        """Takes the verdict from what the command has @said."""
        self.ended = time.monotonic()
        git_has_refused = "[remote rejected]" in said and "this push all the same" not in said
        is_rejected = "covey: failed: " in said or git_has_refused
        if is_rejected and "goes live after all" not in said:
            self.verdict = "failed"
        elif "covey: ready: " in said and "a later push" not in said:
            self.verdict = "ready"


class Changes:
    """What the owner has done to one value of an app since it was last seen."""

    def __init__(self, value):
        self.items = [Change(value, "ready", 0, 0)]

    def begin(self, value):
        change = Change(value)
        self.items.append(change)
        return change

    def list_current(self, was_merged):
        """A change that is ready replaces those that ended before it began. A merge may take either
        side, and reports that."""
        last = 0 if was_merged else max(c.began for c in self.items if c.verdict == "ready")
        return [change for change in self.items if change.ended >= last]


class App:
    def __init__(self, name):
        self.name = name
        self.lock = threading.Lock()  # of its working copy
        self.versions, self.settings = Changes("none"), Changes("none")
        self.usable = set()  # versions that were pushed and have not failed
        self.notes = {}  # when each was acknowledged
        self.listed_at = 0  # when its notes were last checked
        self.losses = []  # spans of time whose notes may be lost, as [from, to]

    def allow_loss(self, since):
        span = [since, math.inf]
        self.losses.append(span)
        return span

    def list_allowed_versions(self, was_merged):
        values = {change.value for change in self.versions.list_current(was_merged)
                  if change.verdict != "failed"}
        return self.usable if EARLIER in values else self.usable & values

    def list_allowed_settings(self, was_merged):
        """A setting that has failed stays in the repository, and comes with the next push."""
        return {change.value for change in self.settings.list_current(was_merged)}

    def is_unfinished(self):
        return any(c.verdict != "ready" for c in self.versions.items + self.settings.items)
