"""A client that keeps a ledger of confirmed writes, and compares each status with it."""

import collections
import contextlib
import http.client
import math
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from random import Random

import promises
from client import Client
from flock import NoAnswer
from house import House, Pi, Violation, require
from kept_apps import NOTE, KeptApp
from promises import Promise

POLL_S = 1
REQUEST_S = 10
WRITE_PAUSE_S = 0.5
BURSTS = (1, 1, 10, 60, 200)  # writes
RESTS_S = (10, 40, 60)  # only an app that rests is ever called up to date
CHECK = "promises are true"


def find_whole_side(copy: Path, info: str) -> Path:
    return copy / "ab"[int(info.split()[7])]


def read_info(copy: Path) -> str:
    """Of a current copy. It is empty if there is none, or if it has become a data folder."""
    with contextlib.suppress(FileNotFoundError):
        info = (copy / "info").read_text()
        return info if find_whole_side(copy, info).exists() else ""
    return ""


class Auditor(Client):
    def __init__(self, house: House, apps: dict[str, KeptApp]) -> None:
        super().__init__(house)
        self.apps = apps
        self.direct: dict[str, tuple[Pi, int]] = {}  # by app: see writing_on
        self.handovers = 0  # it is odd while copies may become data folders
        self.copies: dict[Path, tuple[str, int]] = {}  # their info and newest note
        self.lock = threading.Lock()  # of the figures
        self.compared: collections.Counter[str] = collections.Counter()  # by kind
        self.longest_lag_s = dict.fromkeys(promises.KINDS, 0.0)

    def begin(self, random: Random) -> None:
        self.tasks = [self.pool.submit(self.keep_writing, app, Random(random.random()))
                      for app in self.apps.values()]
        self.tasks += [self.pool.submit(self.watch_status, pi) for pi in self.house.pis]
        self.tasks.append(self.pool.submit(self.watch_holders))

    # ---- writes ----

    @contextlib.contextmanager
    def writing_on(self, pi: Pi) -> Iterator[list[KeptApp]]:
        """The apps of @pi get writes without a rest, and from that Pi itself, as from a worker. So
        they need neither the virtual IP nor agentd."""
        instances = {name: pi.instances(name)[f"{name}.0"] for name in self.apps}
        self.direct = {name: (pi, min(instance["ports"].values()))
                       for name, instance in instances.items() if instance["node"] == pi.name}
        try:
            yield [self.apps[name] for name in self.direct]
        finally:
            self.direct = {}

    def connect(self, connection: http.client.HTTPConnection, name: str, seconds: float) -> None:
        pi, port = self.direct.get(name, (None, 0))
        if pi is None:
            super().connect(connection, name, seconds)
            return
        connection.sock = self.house.socket(pi.name)
        connection.sock.settimeout(seconds)
        connection.sock.connect((pi.address, port))

    def write(self, app: KeptApp) -> bool:
        number = next(app.numbers)
        try:
            self.get(app.name, f"{app.prefix}/add/note-{number:06}", REQUEST_S)
        except NoAnswer:
            return False
        app.ledger.confirmed[number] = time.monotonic()
        self.written += 1
        return True

    def keep_writing(self, app: KeptApp, random: Random) -> None:
        while True:
            for _ in range(random.choice(BURSTS)):
                if self.done.wait(WRITE_PAUSE_S):
                    return
                self.write(app)
            for _ in range(random.choice(RESTS_S)):
                if app.name in self.direct or self.done.wait(1):
                    break

    def list_missing(self, app: KeptApp) -> dict[int, float]:
        asked = time.monotonic()
        try:
            text = " ".join(self.get(app.name, f"{app.prefix}/notes"))
        except NoAnswer as error:
            raise Violation("all apps serve", error) from None
        return app.ledger.list_missing(set(map(int, NOTE.findall(text.encode()))), asked)

    # ---- promises ----

    def compare(self, promise: Promise, missing_since: float, source: str) -> None:
        lag_s = promise.at - missing_since
        require(not promise.is_broken_by(missing_since), CHECK,
                f'"{promise.kind}" allowed {promise.app} to lack {promise.lag_s} s, '
                f"{time.monotonic() - promise.at:.0f} s ago, but {source} on {promise.holder} "
                f"lacked a write of {lag_s:.0f} s before")
        with self.lock:
            self.compared[promise.kind] += 1
            self.longest_lag_s[promise.kind] = max(self.longest_lag_s[promise.kind], lag_s)

    def read_copy(self, app: KeptApp, holder: Pi) -> int | None:
        """The newest note in a current copy, or 0. None: it cannot be read just now."""
        copy = holder.state / f"data/current/{app.name}.0"
        if not holder.card_lock.acquire(timeout=POLL_S):
            return None
        try:
            info = read_info(copy)
            if self.copies.get(copy, (None, 0))[0] != info:
                newest = app.find_newest_note(find_whole_side(copy, info)) if info else 0
                if read_info(copy) != info:
                    return None
                self.copies[copy] = info, newest
            return self.copies[copy][1]
        except FileNotFoundError:  # the next round has begun on that side
            return None
        finally:
            holder.card_lock.release()

    def try_comparing(self, promise: Promise, handovers: int) -> bool:
        """@handovers is from the time of the promise. A copy that has become the data folder since
        is compared by what the app then has."""
        app = self.apps[promise.app]
        newest = self.read_copy(app, self.house.find(promise.holder))
        may_be_used = handovers % 2 == 1 or handovers != self.handovers
        if newest is not None and not (newest == 0 and may_be_used):
            self.compare(promise, app.ledger.find_first_after(newest), "its current copy")
        return newest is not None

    def watch_status(self, pi: Pi) -> None:
        waiting: collections.deque[tuple[Promise, int]] = collections.deque()
        said = None
        while not self.done.wait(POLL_S):
            asked, handovers = time.monotonic(), self.handovers
            with contextlib.suppress(NoAnswer):
                status = pi.status()
                said = self.house.note_change(said, f"{pi.name} says: {status['headline']}")
                for promise in promises.read_status(status, self.apps, asked):
                    self.apps[promise.app].ledger.note_promise(promise)
                    waiting.append((promise, handovers))
            try:
                while waiting and self.try_comparing(*waiting[0]):
                    waiting.popleft()
            except Violation as error:
                self.house.note(f"{pi.name} has broken a promise: {error}\n{status['data']}")
                raise

    @contextlib.contextmanager
    def handing_over(self) -> Iterator[None]:
        self.handovers += 1
        try:
            yield
        finally:
            self.handovers += 1

    def accept_loss(self, promise: Promise) -> dict[int, float]:
        """After the restore that has made @promise. Returns the notes that it has lost."""
        app = self.apps[promise.app]
        lost = self.list_missing(app)
        for made in filter(None, (promise, app.ledger.strongest)):
            self.compare(made, min(lost.values(), default=math.inf), "the restored app")
        app.ledger.write_off(lost)
        return lost

    def describe(self) -> str:
        def count(kind: str) -> str:
            is_fixed = kind in (promises.ALL_GOOD, promises.UP_TO_DATE)
            lag = f" (lacking up to {self.longest_lag_s[kind]:.0f} s)" if is_fixed else ""
            return f'{self.compared[kind]} "{kind}"{lag}'

        return f"{self.written} writes and {', '.join(map(count, promises.KINDS))} so far"
