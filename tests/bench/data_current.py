"""For tests/bench/data --current: what the current copy of a pushed SQLite app costs and saves.

Each Pi has an ext4 card of its own, whose device counts what is written, the journal included."""

from __future__ import annotations

import contextlib
import json
import os
import sqlite3
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from data_points import deploy
from flock import Flock, Pi, await_true, cpu_seconds
from house_database import CLIENT, Shop
from report import SMOKE, Report, median

MB = 1000 * 1000
ROW_BYTES = 1000
ROW_S = 10
UPLOADS = 30 if SMOKE else 3000
UPLOAD_BYTES = 10000
ROUNDS_A_DAY = 86400 // 20
BACKUPS_A_DAY = 24
FILES = {
    "Procfile": "web: python3 serve\n",
    "serve": """import http.server, os, sqlite3
db = sqlite3.connect(os.environ["HOME"] + "/shop.db", isolation_level=None)
db.executescript("pragma journal_mode = wal; create table if not exists orders (id, padding)")
class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    def do_GET(self):
        self.send_response(200)
        self.send_header("Connection", "close")
        self.end_headers()
    def do_POST(self):
        db.execute("insert into orders values (?, randomblob(100))", [self.path[1:]])
        self.do_GET()
http.server.HTTPServer.request_queue_size = 512
http.server.HTTPServer(("", int(os.environ["PORT"])), Handler).serve_forever()
""",
}
# A history this short reaches at once the state in which each backup lets an old one expire.
SETTINGS = {"apiVersion": "covey.dev/v1", "kind": "Settings", "spec": {"workloads": {"shop": {
    "backup": {"keep": 2, "keepDaily": 0, "keepWeekly": 0, "verify": {"suspend": True}}}}}}
# $1 is the folder, $2 a folder in memory, and $3 the target.
BY_HAND = """sqlite3 "$1/shop.db" ".backup $2/shop.db"
rsync -a --inplace --no-whole-file "$2/shop.db" "$3/"
rsync -a --inplace --no-whole-file --delete --exclude='/shop.db*' "$1/" "$3/"
rm "$2/shop.db"; sync -f "$3"
"""
# Asks without a pause until its input ends, and prints the longest wait for an answer.
ASKER = """import http.client, select, sys, time
longest = 0
while not select.select([sys.stdin], [], [], 0)[0]:
    began = time.monotonic()
    connection = http.client.HTTPConnection(sys.argv[1], int(sys.argv[2]))
    connection.request(sys.argv[3], "/asked")
    connection.getresponse().read()
    longest = max(longest, time.monotonic() - began)
print(longest)
"""


class Cards(Flock):
    def prepare(self, pi: Pi) -> None:
        card, state = Path(pi.disk, "card"), Path(pi.disk, "state")
        state.mkdir()
        subprocess.run(["mkfs.ext4", "-q", "-E", "lazy_itable_init=0,lazy_journal_init=0", card,
                        "4G"], check=True, stdout=subprocess.DEVNULL)
        subprocess.run(["mount", "-o", "loop,noatime,nobarrier", card, state], check=True)

    def close(self, failed: bool) -> None:
        for pi in self.pis.values():
            subprocess.run(["umount", "--lazy", Path(pi.disk, "state")], check=False)
        super().close(failed)


def count_written(pi: Pi) -> int:
    device = Path(pi.disk, "state").stat().st_dev
    counters = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat").read_text()
    return int(counters.split()[6]) * 512


class Notes(Shop):
    def __init__(self, flock: Flock) -> None:
        super().__init__(flock)
        deploy(self, FILES)
        self.git(flock.disk, "clone", "-q", "covey@pi1:flock.git", flock.work)
        flock.write("apps/shop/settings.yaml", json.dumps(SETTINGS))
        flock.commit("keep a short history")
        self.git(flock.work, "push", "-q")
        self.run("wait", "settled", "--timeout", "300")
        self.home = self.homes("ready")[0]
        self.other = next(pi for pi in flock.pis.values() if pi is not self.home)
        self.rows: dict[str, float] = {}

    def folder(self) -> Path:
        return Path(self.home.disk, "state/instances/shop.0")

    def fill(self, size: int) -> None:
        with contextlib.closing(sqlite3.connect(self.folder() / "shop.db", timeout=9)) as db:
            db.executemany("insert into orders values (0, randomblob(?))",
                           [[ROW_BYTES]] * (size // ROW_BYTES))
            db.commit()
            db.execute("pragma wal_checkpoint(truncate)")
        for number in range(UPLOADS):
            path = self.folder() / str(number // 100) / str(number)
            path.parent.mkdir(exist_ok=True)
            path.write_bytes(os.urandom(UPLOAD_BYTES))

    def read_rows(self) -> set[str]:
        with contextlib.closing(sqlite3.connect(self.folder() / "shop.db", timeout=9)) as db:
            return {name for (name,) in db.execute("select id from orders")}

    def add_row(self) -> None:
        name = f"row{time.monotonic()}"
        if self.inside("client", "curl", "-sf", "-m", "3", "-d", "", "--noproxy", "*", "--cacert",
                       self.ca, "--resolve", f"shop.local:443:{self.address}",
                       f"https://shop.local/{name}").returncode == 0:
            self.rows[name] = time.monotonic()

    @contextlib.contextmanager
    def write_rows(self) -> Iterator[None]:
        stop = threading.Event()

        def write() -> None:
            while not stop.wait(ROW_S):
                self.add_row()

        thread = threading.Thread(target=write)
        thread.start()
        try:
            yield
        finally:
            stop.set()
            thread.join()

    def read_copy_time(self) -> int:
        """0: there is no copy yet."""
        info = Path(self.other.disk, "state/data/current/shop.0/info")
        return int(info.read_text().split()[4]) if info.exists() else 0

    def await_round(self) -> float:
        """Returns how far the copy was behind just before the end of that round."""
        before = self.read_copy_time()
        await_true(600, "a round", lambda: self.read_copy_time() != before, pause=0.2)
        return time.time() - before

    def count_cpu(self) -> float:
        """Of the programs that the agents have started and waited for."""
        agents = [pi.process.pid for pi in self.flock.pis.values()]
        return sum(cpu_seconds(pid) - time.clock_gettime(~pid << 3 | 2) for pid in agents)

    def measure_writes(self, action: Callable[[], object]) -> list[int]:
        pis = (self.home, self.other)
        os.sync()
        before = [count_written(pi) for pi in pis]
        action()
        os.sync()
        return [count_written(pi) - bytes_before for pi, bytes_before in
                zip(pis, before, strict=True)]


def time_by_hand(notes: Notes) -> float:
    notes.add_row()
    before = os.times()
    subprocess.run(["sh", "-ec", BY_HAND, "sh", notes.folder(), notes.flock.memory,
                    Path(notes.flock.disk, "by-hand")], check=True)
    after = os.times()
    return sum(after[2:4]) - sum(before[2:4])


def measure_rounds(notes: Notes, report: Report, size: int, count: int) -> None:
    behind: list[float] = []
    with notes.write_rows():
        for _ in range(1 if SMOKE else 3):  # until both sides are whole
            notes.await_round()
        cpu = notes.count_cpu()
        rounds = notes.measure_writes(lambda: behind.extend(
            notes.await_round() for _ in range(count)))
        cpu = (notes.count_cpu() - cpu) / count

    def back_up() -> None:
        notes.add_row()
        notes.run("data", "backup", "shop")

    backups = [max(notes.measure_writes(back_up)) for _ in range(2 if SMOKE else 7)]
    by_hand = median([time_by_hand(notes) for _ in range(6)][1:])
    day = [written / count * ROUNDS_A_DAY / MB for written in rounds]
    history = BACKUPS_A_DAY * median(backups[-3:]) / MB
    report.add(f"database of {size // MB} MB: the copy is behind, worst", max(behind), "s", goal=30)
    report.add("  processor time of a round", cpu, "s", peer=by_hand, goal=1.5 * by_hand)
    report.add("  written to the copy's card in a day", day[1] + history, "MB",
               goal=500 if size <= 20 * MB else 1000)
    report.add("    of that, by hourly backups", history, "MB", samples=backups)
    report.add("    by those before the first has expired", BACKUPS_A_DAY * backups[1] / MB, "MB")
    report.add("  written to the app's card, its own writes included", day[0], "MB")


def time_longest_request(notes: Notes, method: str, action: Callable[[], object]) -> float:
    """In milliseconds, straight at the app's port."""
    pid = notes.home.own_instances("shop")[0]["pid"]
    variables = dict(line.partition("=")[::2]
                     for line in Path(f"/proc/{pid}/environ").read_text().split("\0"))
    command = notes.flock.lab.command(notes.home.name, sys.executable, "-c", ASKER, "127.0.0.1",
                                      variables["PORT"], method)
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as asker:
        action()
        return float(asker.communicate()[0]) * 1000


def measure_delay(notes: Notes, report: Report) -> None:
    """The peer is the same client for as long, while nothing is copied by a command."""
    for method, label in (("GET", "that only reads"), ("POST", "that writes without a pause")):
        began = time.monotonic()
        longest = time_longest_request(notes, method, lambda: [
            notes.run("data", "backup", "shop") for _ in range(1 if SMOKE else 10)])
        seconds = time.monotonic() - began
        alone = time_longest_request(notes, method, lambda seconds=seconds: time.sleep(seconds))
        report.add(f"  longest request during copies, of an app {label}", longest, "ms", peer=alone,
                   goal=250)


def measure_move(notes: Notes, report: Report) -> None:
    client = notes.flock.lab.command("client", sys.executable, "-c", CLIENT, notes.address,
                                     str(notes.ca))
    with notes.log.open("a") as log, subprocess.Popen(client, stdin=subprocess.PIPE, stdout=log):
        notes.taken_after(time.monotonic())
        notes.home.agentctl("drain")
        await_true(120, "the app's start",
                   lambda: notes.other in notes.homes("starting", "running", "ready"))
        started = time.monotonic()
        await_true(60, "a ready app", lambda: notes.other in notes.homes("ready"))
        start = time.monotonic() - started
        notes.taken_after(time.monotonic())
    notes.home.agentctl("undrain")
    notes.home, notes.other = notes.other, notes.home
    wait = max(end - began for _, began, end in notes.orders())
    report.add("  clients wait in a drain, less the app's start", wait - start, "s", goal=3)
    report.add("    its start", start, "s")
    report.add("    failed requests", len(notes.requests()) - len(notes.orders()), "", goal=0)
    report.add("    lost writes", len({name for name, _, _ in notes.orders()} - notes.read_rows()),
               "", goal=0)


def measure_dead_card(notes: Notes, report: Report) -> None:
    """The card dies as late after a round as it can."""
    with notes.write_rows():
        notes.await_round()
        notes.await_round()
        await_true(60, "the next round's time", lambda: time.time() - notes.read_copy_time() > 19)
        notes.home.cut_power()
        cut = time.monotonic()
    notes.home, notes.other = notes.other, notes.home
    await_true(60, "a waiting app", lambda: notes.home.get("/v1/status")["data"][0]["problem"])
    done = json.loads(notes.home.agentctl("restore", "shop", "-o", "json"))
    stored = notes.read_rows()
    lost = [cut - written for name, written in notes.rows.items() if name not in stored]
    report.add("  a dead card loses the writes of", max(lost, default=0), "s", goal=60)
    report.add("    restore says at most", done["missingSeconds"], "s")


def measure_current(flock: Cards, report: Report, size: int) -> None:
    notes = Notes(flock)
    notes.fill(size)
    measure_rounds(notes, report, size, 1 if SMOKE else 4)
    measure_delay(notes, report)
    measure_move(notes, report)
    if not SMOKE:
        measure_dead_card(notes, report)
