"""What Covey promises about an app's copy, and whether its confirmed writes agree. Pure.

Times are seconds of one monotonic clock. docs/reference/failover.md defines the statements."""

import math
import re
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

ALL_GOOD, UP_TO_DATE, BEHIND, AT_MOST, RESTORED = KINDS = (
    "All good", "up to date", "behind", "lacks at most", "may be missing")
ALL_GOOD_S = 60  # a copy that is further behind ends "All good"
UP_TO_DATE_S = 15  # the age of the look that has found the folder equal to its copy
ROUNDING_S = 2  # Covey subtracts times in whole seconds, and the Pis exchange them
UNITS = {"s": 1, "min": 60, "h": 3600, "days": 86400}
SPAN = r"the last (\d+) (s|min|h|days)\b"


@dataclass(frozen=True)
class Promise:
    """The copy of .app on .holder lacks nothing that was confirmed .lag_s before .at."""

    kind: str
    app: str
    holder: str
    at: float
    lag_s: int

    @property
    def complete_at(self) -> float:
        return self.at - self.lag_s

    def is_broken_by(self, missing_since: float) -> bool:
        return missing_since < self.complete_at - ROUNDING_S


def read_spans(pattern: str, text: str) -> list[int]:
    return [int(count) * UNITS[unit] for count, unit in re.findall(pattern, text)]


def read_status(status: dict[str, Any], apps: Iterable[str], at: float) -> list[Promise]:
    """The promises in a status of two Pis. "All good" speaks for each of @apps, also for one that
    has no copy."""
    folders = {item["instance"]: item for item in status.get("data", [])}
    promises = []
    for app in apps:
        folder = folders.get(f"{app}.0", {})
        copy = folder.get("currentCopy", {})
        reasons = [item["pending"] for item in status.get("apps", []) if item["app"] == app]
        text = " ".join(filter(None, (folder.get("message"), *reasons)))
        lags = [(AT_MOST, seconds) for seconds in set(read_spans(f"{AT_MOST} {SPAN}", text))]
        if copy.get("node"):
            behind_s = copy["behindSeconds"]
            lags.append((BEHIND, behind_s) if behind_s else (UP_TO_DATE, UP_TO_DATE_S))
        if status["headline"].startswith(ALL_GOOD):
            lags.append((ALL_GOOD, ALL_GOOD_S))
        holder = copy.get("node") or ("pi2" if folder.get("node") == "pi1" else "pi1")
        promises += [Promise(kind, app, holder, at, lag_s) for kind, lag_s in lags]
    return promises


def read_restore(said: str, holder: str, at: float) -> list[Promise]:
    """A promise for each app that a restore on @holder has reported."""
    promises = []
    for app, rest in re.findall(r"^([\w-]+)\.0 was restored from (.*)", said, re.MULTILINE):
        [lag_s] = [UP_TO_DATE_S] if UP_TO_DATE in rest else read_spans(f"{SPAN} {RESTORED}", rest)
        promises.append(Promise(RESTORED, app, holder, at, lag_s))
    return promises


class Ledger:
    """The writes that one app has confirmed. Each is a note with a rising number."""

    def __init__(self) -> None:
        self.confirmed: dict[int, float] = {}  # when each one was
        self.strongest: Promise | None = None  # a restore that keeps this one keeps all others

    def note_promise(self, promise: Promise) -> None:
        if self.strongest is None or promise.complete_at > self.strongest.complete_at:
            self.strongest = promise

    def find_first_after(self, newest: int) -> float:
        """Since when a copy lacks writes, if @newest is its last note. Infinite: it lacks none."""
        return min((at for note, at in self.confirmed.copy().items() if note > newest),
                   default=math.inf)

    def list_missing(self, held: set[int], asked: float) -> dict[int, float]:
        """What an app lacks that has answered with @held to a question at @asked."""
        return {note: at for note, at in self.confirmed.copy().items()
                if at < asked and note not in held}

    def write_off(self, notes: Iterable[int]) -> None:
        for note in notes:
            del self.confirmed[note]
