"""The case "database" of tests/bench/house: bootstrap, add postgres --for shop, and a push of a
FastAPI app. Then the Pi of the primary or of the standby loses power, with the app or without it.

The app has one connection and no timeout, so it depends on Covey to end a dead connection."""

from __future__ import annotations

import json
import re
import subprocess
import sys
import time
from pathlib import Path

from deploy_app import App
from flock import Failed, Flock, Pi, await_true
from report import Report, median

GOAL_S = 5
FILES = {
    "Procfile": "web: /usr/bin/python3 -m uvicorn shop:app --host $HOST --port $PORT\n"
                "release: psql $DATABASE_URL -c 'CREATE TABLE IF NOT EXISTS orders (id text)'\n",
    "shop.py": """import fastapi, os, psycopg2, threading
app, lock, connection = fastapi.FastAPI(), threading.Lock(), None
@app.post("/{order}")
def take(order: str):
    global connection
    with lock:
        if connection is None or connection.closed:
            connection = psycopg2.connect(os.environ["DATABASE_URL"])
        with connection, connection.cursor() as cursor:
            cursor.execute("INSERT INTO orders VALUES (%s)", [order])
""",
}
# Starts an order over HTTPS every 100 ms until its input ends. Prints each one, with its start
# and its end. One that has failed has no name.
CLIENT = """
import json, os, select, socket, ssl, sys, threading, time, uuid
tls = ssl.create_default_context(cafile=sys.argv[2])
def order():
    began, name = time.monotonic(), uuid.uuid4().hex
    try:
        with tls.wrap_socket(socket.create_connection((sys.argv[1], 443), 15),
                             server_hostname="shop.local") as s:
            s.sendall(f"POST /{name} HTTP/1.1\\r\\nHost: shop.local\\r\\n\\r\\n".encode())
            if not s.recv(4096).startswith(b"HTTP/1.1 200"):
                name = None
    except OSError:
        name = None
    os.write(1, json.dumps([name, began, time.monotonic()]).encode() + b"\\n")
while not select.select([sys.stdin], [], [], 0.1)[0]:
    threading.Thread(target=order, daemon=True).start()
"""


class Shop(App):
    def __init__(self, flock: Flock) -> None:
        super().__init__(flock)
        self.log = Path(flock.disk, "orders")

    def run(self, *words: str) -> str:
        done = self.inside("pi1", *self.agentctl, *words)
        if done.returncode != 0:
            raise Failed(f"agentctl {words[0]}: {done.stderr}")
        return done.stdout

    def deploy(self) -> float:
        """Returns the seconds of the two commands."""
        self.own.mkdir()
        Path(self.flock.work).mkdir()
        for name, text in FILES.items():
            (self.own / name).write_text(text)
        for words in ("init -q -b main", "add .", "commit -q -m first"):
            self.git(self.own, *words.split())
        self.address = re.search(r"\d+(\.\d+){3}", self.run("bootstrap", "--yes"))[0]
        began = time.monotonic()
        self.run("add", "postgres", "--for", "shop")
        self.git(self.own, "push", "covey@pi1:shop.git", "main")
        seconds = time.monotonic() - began
        self.inside("client", "curl", "-sfo", self.ca, "--noproxy", "*",
                    f"http://{self.flock.lab.address('pi1')}:8800/ca.crt")
        return seconds

    def requests(self) -> list[tuple[str | None, float, float]]:
        return [json.loads(line) for line in self.log.read_text().split("\n")[:-1]]

    def orders(self) -> list[tuple[str, float, float]]:
        return [request for request in self.requests() if request[0] is not None]

    def taken_after(self, moment: float) -> float:
        """When the first order that began after @moment was acknowledged."""
        return await_true(60, "an order", lambda: min(
            (end for _, began, end in self.orders() if began > moment), default=None), pause=0.5)

    def homes(self, *states: str) -> list[Pi]:
        return [pi for pi in self.flock.pis.values() if pi.process.poll() is None
                and any(instance["state"] in states for instance in pi.own_instances("shop"))]

    def await_rest(self) -> tuple[Pi, Pi]:
        """Returns the Pis of the app and of the primary."""
        def is_at_rest(pi: Pi) -> bool:
            pair = pi.get("/v1/status")["pairs"][0]
            return (pair["state"] == "paired" and pair["automatic"]
                    and pi.get("/v1/members")["leaseWaitMs"] == 0)

        await_true(400, "a pair and one process of the app", lambda: (
            self.flock.healthy() and all(map(is_at_rest, self.flock.pis.values()))
            and len(self.homes("starting", "running", "ready", "stopping")) == 1), pause=0.5)
        self.taken_after(time.monotonic())
        primary = self.pi.get("/v1/status")["pairs"][0]["primary"]
        return self.homes("ready")[0], self.flock.pis[primary]

    def lose(self, is_primary: bool, has_app: bool) -> tuple[float, float]:
        """Returns the seconds without orders, and those of the app's start among them."""
        home, primary = self.await_rest()
        while (home is primary) != (is_primary == has_app):
            standby = next(name for name, pi in self.flock.pis.items() if pi is not primary)
            self.run("data", "move", "postgres", standby)
            home, primary = self.await_rest()
        victim = next(pi for pi in self.flock.pis.values() if (pi is primary) == is_primary)
        cut = time.monotonic()
        victim.cut_power()
        off = started = ready = time.monotonic()
        if has_app:
            await_true(60, "the app's start", lambda: self.homes("starting", "running", "ready"))
            started = time.monotonic()
            await_true(60, "a ready app", lambda: self.homes("ready"))
            ready = time.monotonic()
        outage = self.taken_after(off) - cut
        victim.boot()
        return outage, ready - started


def measure(flock: Flock, report: Report, quick: bool) -> None:
    shop = Shop(flock)
    report.add("an app with its own PostgreSQL: add and push", shop.deploy(), "s")
    client = flock.lab.command("client", sys.executable, "-c", CLIENT, shop.address, str(shop.ca))
    with shop.log.open("a") as log, subprocess.Popen(client, stdin=subprocess.PIPE, stdout=log):
        for role in ("primary", "standby"):
            for has_app in (True, False):
                runs = [shop.lose(role == "primary", has_app) for _ in range(1 if quick else 3)]
                waits = [outage - start for outage, start in runs]
                what = " and the app: writes again, less its start" if has_app else ": writes again"
                report.add(f"  power cut, the {role}{what}, worst", max(waits), "s", goal=GOAL_S,
                           samples=waits)
                if has_app:
                    report.add("    its start, median", median([start for _, start in runs]), "s")
        shop.await_rest()
    acknowledged = {name for name, _, _ in shop.orders()}
    stored = shop.run("db", "open", "shop", "--", "-Atc", "SELECT id FROM orders").split()
    report.add("  acknowledged writes", len(acknowledged), "")
    report.add("  of those, lost", len(acknowledged - set(stored)), "", goal=0)
