"""Compares the outages that the client sees with what each Pi's status says."""

import contextlib
import re
import time

from flock import NoAnswer
from house import require

UNREPORTED_MAX_S = 30
POLL_S = 1
REQUEST_S = 4  # a request that takes longer has failed
# "runs with fewer replicas" and "still runs its previous release" say that an app is up.
DOWN = re.compile(r"((?:[\w-]+, )*[\w-]+)( and \d+ more)? (?:may be down|runs? without|"
                  r"(?:is|are) (?:down|unreachable|starting|on the failed card)|"
                  r"ha\w+ \w+ data on a full disk)")


def is_called_down(name, affected):
    """A sentence names its first apps in alphabetical order, and counts the others."""
    sentences = [(shown.split(", "), more) for shown, more in DOWN.findall(affected)]
    return any(name in shown or (more and name > shown[-1]) for shown, more in sentences)


class Outages:
    def __init__(self, house):
        self.house = house
        self.open = {}  # by app: when its first failed request began
        self.errors = {}  # by app: the last one
        self.longest_unreported_s = 0

    def note_failure(self, name, began, error):
        self.errors[name] = error
        self.open.setdefault(name, began)

    def note_success(self, name):
        if began := self.open.pop(name, None):
            self.house.note(f"down for {time.monotonic() - began:.0f} s: {self.errors[name]}")

    def watch(self, pi, done):
        """Adds up, for each outage, the time in which @pi says that the app is up."""
        unreported, said = {}, None  # seconds, by app and beginning
        asked = time.monotonic()
        while not done.wait(POLL_S):
            before, asked = asked, time.monotonic()
            outages = self.open.copy().items()
            summary = self.read_summary(pi) if outages else None
            if summary is None:
                asked = time.monotonic()
                continue
            text = f"{pi.name} says: {summary['cause']} / {summary['affected']}"
            said = self.house.note_change(said, text)
            for name, began in outages:
                if is_called_down(name, summary["affected"] or "") or name in summary["suspended"]:
                    continue
                # The wait for the first request counts too.
                seconds = unreported.get((name, began), min(before - began, REQUEST_S))
                unreported[name, began] = seconds = seconds + asked - before
                self.longest_unreported_s = max(self.longest_unreported_s, seconds)
                require(seconds < UNREPORTED_MAX_S, "the status is true",
                        f"{name} has been down for {asked - began:.0f} s at "
                        f"{time.strftime('%H:%M:%S')} ({self.errors[name]}), but {text}")

    @staticmethod
    def read_summary(pi):
        """None if the Pi says nothing about the apps: it is off, hangs, or has an empty card."""
        with contextlib.suppress(NoAnswer):
            if pi.is_on and (workloads := pi.items("apps")):
                suspended = [item["name"] for item in workloads if item.get("suspended")]
                return pi.status()["summary"] | {"suspended": suspended}
        return None
