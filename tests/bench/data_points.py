"""For tests/bench/data: how long an app's clients wait in a push, without and with a restore point.

The app has files, so it is stopped for its release step. It is measured before it has a database,
and then with one, of which each push stores a dump."""

from __future__ import annotations

import json
import re
import subprocess
import sys
import time
from pathlib import Path

from flock import Failed, Flock
from house_database import CLIENT, Shop
from report import Report, median

GOAL_S = 1
ROW_BYTES = 1000
FILES = {
    "Procfile": "web: python3 serve\nrelease: true\n",
    "serve": """import http.server, os
class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    def do_POST(self):
        with open(os.environ["HOME"] + "/orders", "a") as orders:
            orders.write(self.path)
        self.send_response(200)
        self.send_header("Connection", "close")
        self.end_headers()
    do_GET = do_POST
http.server.ThreadingHTTPServer.request_queue_size = 512
http.server.ThreadingHTTPServer(("", int(os.environ["PORT"])), Handler).serve_forever()
""",
}
FILL = ("SELECT n, (SELECT string_agg(md5(n || '.' || k), '') FROM generate_series(1, 30) k) "
        "INTO orders FROM generate_series(1, %d) n")


def push(shop: Shop) -> None:
    (shop.own / "version").write_text(str(time.monotonic()))
    for words in ("add .", "commit -q -m next", "push covey@pi1:shop.git main"):
        shop.git(shop.own, *words.split())


def deploy(shop: Shop, files: dict[str, str]) -> None:
    shop.own.mkdir()
    Path(shop.flock.work).mkdir()
    for name, text in files.items():
        (shop.own / name).write_text(text)
    shop.git(shop.own, "init", "-q", "-b", "main")
    shop.address = re.findall(r"\d+(?:\.\d+){3}", shop.run("bootstrap", "--yes"))[0]
    push(shop)
    shop.inside("client", "curl", "-sfo", shop.ca, "--noproxy", "*",
                f"http://{shop.flock.lab.address('pi1')}:8800/ca.crt")


def time_pushes(shop: Shop, count: int) -> tuple[list[float], list[float]]:
    """Returns the longest wait of a client in each push, and the seconds of each push."""
    waits, seconds = [], []
    shop.taken_after(time.monotonic())
    shop.run("data", "backup", "shop", "--with-db")  # it waits for the first copy of the files
    for _ in range(count):
        shop.run("wait", "settled", "--timeout", "300")
        start = time.monotonic()
        push(shop)
        seconds.append(time.monotonic() - start)
        shop.taken_after(time.monotonic())
        waits.append(max(end - began for _, began, end in shop.orders() if began > start))
    return waits, seconds


def measure_points(flock: Flock, report: Report, size: int, count: int) -> None:
    shop = Shop(flock)
    deploy(shop, FILES)
    client = flock.lab.command("client", sys.executable, "-c", CLIENT, shop.address, str(shop.ca))
    with shop.log.open("a") as log, subprocess.Popen(client, stdin=subprocess.PIPE, stdout=log):
        without, plain_s = time_pushes(shop, count)
        shop.run("add", "postgres", "--for", "shop")
        shop.run("db", "open", "shop", "--", "-c", FILL % (size // ROW_BYTES))
        waits, seconds = time_pushes(shop, count)
    points = json.loads(shop.run("restore", "shop", "--list", "-o", "json"))["items"]
    if sum(point["reason"] == "push" for point in points) < count:
        raise Failed("a push has made no restore point")
    report.add(f"a restore point of {size // 1000000} MB adds to the clients' wait in a push",
               median(waits) - median(without), "s", goal=GOAL_S)
    report.add("  their longest wait with it, median", median(waits), "s", samples=waits)
    report.add("  without it, median", median(without), "s", samples=without)
    report.add("  it adds to the push itself", median(seconds) - median(plain_s), "s")
