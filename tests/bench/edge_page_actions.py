"""tests/bench/edge --page: the page of a device that has signed in, among few apps and many."""

import gzip
import http.client
import os
import re
import socket
import ssl
import time
import urllib.parse
from typing import NamedTuple

import flock as lab
from edge_policies import private_mib
from link_lab import PLAIN
from page_lab import HOST, ORIGIN, PageTest
from report import SMOKE, Report, median

APPS = (3,) if SMOKE else (3, 50)
VIEW_MS = 100
ACTION_MS = 300
MEMORY_MIB = 4
FILE_MIB = 2 if SMOKE else 100
VIEWS = {"Overview": "/", "Deployments": "/deployments", "Apps": "/apps", "an app": "/apps/shop",
         "its log": "/log?name=shop", "Data": "/data", "Nodes": "/nodes",
         "Addresses": "/addresses", "Events": "/events", "Devices": "/devices"}
ACTIONS = {"Show the variables": {"action": "variables"},
           "Browse its data": {"action": "browse"},
           "Restart": {"action": "restart"},
           "Set the variable": {"action": "set", "name": "WORD"}}
SITE = {"index.html": "hello"}


class Answer(NamedTuple):
    headers: http.client.HTTPMessage
    body: bytes


class Phone:
    """Each request has a connection of its own, so its time includes the TLS handshake."""

    def __init__(self, cluster: PageTest) -> None:
        self.cluster = cluster
        self.tls = ssl.create_default_context(cafile=cluster.flock.folder / "ca.crt")
        self.cookie = ""
        answer = self.ask("/sign-in", {"code": cluster.code(), "name": "phone"})
        self.cookie = answer.headers["Set-Cookie"].partition(";")[0]

    def ask(self, path: str, form: dict[str, str] | None = None,
            file: bytes | None = None) -> Answer:
        plain = self.cluster.flock.socket("client")
        plain.settimeout(lab.WAIT_S)
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        plain.connect((self.cluster.address, 443))
        link = http.client.HTTPConnection(HOST)
        with self.tls.wrap_socket(plain, server_hostname=HOST) as link.sock:
            headers = {"Cookie": self.cookie, "Origin": ORIGIN, "Accept-Encoding": "gzip"}
            fields = urllib.parse.urlencode(form or {})
            if file is not None:
                headers["Covey-Form"] = fields
            link.request("POST" if form else "GET", path, file or fields or None, headers)
            answer = link.getresponse()
            body = answer.read()
        if answer.headers["Content-Encoding"] == "gzip":
            body = gzip.decompress(body)
        if answer.status not in (200, 303):
            raise AssertionError(f"{path} answers {answer.status}: {body[-1000:]!r}")
        return Answer(answer.headers, body)

    def time_view(self, path: str) -> float:
        """In milliseconds."""
        began = time.monotonic()
        body = self.ask(path).body
        took = 1000 * (time.monotonic() - began)
        if b'data-key="guest"' in body:
            raise AssertionError(f"{path} is not the view of a device that has signed in")
        return took

    def act(self, file: bytes | None = None, /, **form: str) -> float:
        """Runs an action on the app shop to its end. Returns the milliseconds from its POST to the
        first view with its output or its end."""
        began = time.monotonic()
        started = self.ask("/upload" if file else "/run", {"app": "shop", **form}, file)
        path = started.headers["Location"]
        first = None
        while time.monotonic() < began + lab.WAIT_S:
            view = self.ask(path).body.decode()
            state = re.findall(r'id="state"[^>]* data-state="(\w+)"', view)[0]
            if first is None and (state != "busy" or 'class="output"' in view):
                first = 1000 * (time.monotonic() - began)
            if first is not None and state == "ok":
                return first
            if state != "busy":
                break
            time.sleep(0.05 if time.monotonic() < began + 1 else 0.5)  # as app.js does
        raise AssertionError(f"{form['action']} has not succeeded: {view[-1500:]}")


def count_lost_leases(flock: lab.Flock) -> int:
    log = "".join(pi.log.read_text(errors="replace") for pi in flock.pis)
    return log.count("renewed it in time") + log.count("nor the router answered")


def move_file(phone: Phone, holder: lab.Pi, report: Report) -> None:
    file, began = os.urandom(FILE_MIB << 20), time.monotonic()
    phone.act(file, action="upload", path="~/large", size=str(len(file)), force="yes")
    report.add(f"  after an upload of {FILE_MIB} MiB", private_mib(holder), "MiB", goal=MEMORY_MIB)
    uploaded = time.monotonic()
    if phone.ask("/run", {"action": "download", "app": "shop", "path": "~/large"}).body != file:
        raise AssertionError("the download differs from the upload")
    report.add("  after its download", private_mib(holder), "MiB", goal=MEMORY_MIB)
    report.add("  that upload", FILE_MIB / (uploaded - began), "MiB/s")
    report.add("  that download", FILE_MIB / (time.monotonic() - uploaded), "MiB/s")


def measure_page(cluster: PageTest, phone: Phone, apps: int, turns: int, report: Report) -> None:
    flock = cluster.flock
    holder, lost = flock.owner(), count_lost_leases(flock)
    before = private_mib(holder)
    views = {name: [phone.time_view(path) for _ in range(turns)] for name, path in VIEWS.items()}
    report.add(f"with {apps} apps: the slowest view, median", max(map(median, views.values())),
               "ms", goal=VIEW_MS)
    for name, samples in views.items():
        report.add(f"  {name}, median", median(samples), "ms", goal=VIEW_MS, samples=samples)
    for name, samples in views.items():  # agentd keeps what it has read for some seconds
        report.add(f"  {name}, the first time", samples[0], "ms", goal=VIEW_MS)
    for name, form in ACTIONS.items():
        samples = [phone.act(**form, value=f"{apps}-{turn}") for turn in range(turns)]
        report.add(f'  first result of "{name}", median', median(samples), "ms", goal=ACTION_MS,
                   samples=samples)
    samples = []
    for turn in range(turns):
        phone.act(action="set", name="WORD", value=f"{apps}-again-{turn}")
        samples.append(phone.time_view(VIEWS["an app"]))
    report.add("  an app just after a change, median", median(samples), "ms", goal=VIEW_MS,
               samples=samples)
    flock.settle()
    report.add("  private memory of agentd before these requests", before, "MiB")
    report.add("  after them", private_mib(holder), "MiB", goal=MEMORY_MIB)
    move_file(phone, holder, report)
    report.add("  leases lost", count_lost_leases(flock) - lost, "", goal=0)


def measure(turns: int, report: Report) -> None:
    """One app has files and a program. The others are static sites."""
    try:
        PageTest.setUpClass()
        PageTest.let_sandbox_see_agentctl()
        cluster = PageTest()
        cluster.push("shop", PLAIN)
        phone = Phone(cluster)
        cluster.commit("site", SITE)
        pushed = 2  # with the app "welcome" of the first commit
        for apps in APPS:
            for number in range(pushed, apps):
                cluster.flock.git("push", "-o", "no-wait", f"covey@pi1:site{number}.git", "main",
                                  folder=cluster.flock.folder / "own/site")
            pushed = apps
            for pi in cluster.flock.pis:
                cluster.flock.must(pi, "--timeout", "600", "wait", "settled")
            cluster.flock.settle()
            measure_page(cluster, phone, apps, turns, report)
    finally:
        PageTest.doClassCleanups()
