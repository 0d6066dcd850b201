"""tests/bench/house: what a client that asks every 20 ms sees of two Pis. See README.md.

To add an event, write a function that takes a House and list it in CASES."""

from __future__ import annotations

import argparse
import contextlib
import json
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field

import house_database
from flock import ROOT, Failed, Flock, Pi, await_true
from lag import document
from report import PATIENCE, SMOKE, Report, median, parse_options, run_main

FRONT = "10.77.0.210"
GOAL_S = 3
BOOT_S = 10  # from the end of a shutdown to the start of agentd
ADDRESS_GOAL_S = 5
# "plain" has the cluster's default, and so might have kept data.
WORKLOADS = {"web": {"data": "scratch"}, "plain": {}, "single": {"singleton": True}}
# Starts a request every 20 ms until its input ends, whether or not earlier ones have finished.
# Then it goes on until one is served. Prints the start, the end and the success of each.
CLIENT = f"""
import concurrent.futures, http.client, json, select, sys, time
def ask():
    began = time.monotonic()
    connection = http.client.HTTPConnection(sys.argv[1], 80, timeout=15)
    try:
        connection.request("GET", "/health", headers={{"Host": sys.argv[2]}})
        served = connection.getresponse().status == 200
    except (OSError, http.client.HTTPException):
        served = False
    connection.close()
    return began, time.monotonic(), served
while not ask()[2] and not select.select([sys.stdin], [], [], 0.1)[0]:
    pass
print("asking", flush=True)
asked = []
with concurrent.futures.ThreadPoolExecutor(500) as pool:
    while not select.select([sys.stdin], [], [], 0.02)[0]:
        asked.append(pool.submit(ask))
results = [request.result() for request in asked]
limit = time.monotonic() + {30 * PATIENCE}
results.append(ask())
while not results[-1][2] and time.monotonic() < limit:
    time.sleep(0.02)
    results.append(ask())
print(json.dumps(results))
"""


@dataclass
class Requests:
    all: list[tuple[float, float, bool]] = field(default_factory=list)

    def failed(self) -> int:
        return sum(not served for _, _, served in self.all)

    def served_after(self, moment: float) -> float:
        """When the first request that began after @moment was answered."""
        ends = [end for began, end, served in self.all if served and began > moment]
        if not ends:
            raise Failed("no request was answered afterwards")
        return min(ends)


class House:
    """Two Pis with the example's defaults, a virtual IP, and a Route for each workload."""

    def __init__(self, flock: Flock, report: Report, quick: bool, listen: str) -> None:
        self.flock = flock
        self.report = report
        self.quick = quick
        self.runs = 1 if quick else 3
        self.most_singletons = 0
        defaults = {"data": "keep", "updateOrder": "StartFirst", "singletonFailover": True}
        flock.clone()
        flock.write("cluster.yaml", document(
            "Cluster", "bench", {"pool": f"{FRONT}-10.77.0.230", "defaults": defaults}))
        flock.write("apps/front/vip.yaml", document("VirtualIP", "front", {}))
        for port, (name, spec) in enumerate(WORKLOADS.items(), 5000):
            flock.write(f"apps/{name}/workload.yaml", document("Workload", name, {
                "command": ["rest-api"], "listen": listen,
                "ports": [{"name": "http", "port": port}],
                "readinessProbe": {"httpGet": {"path": "/ready", "port": "http"}}, **spec}))
            flock.write(f"apps/{name}/route.yaml", document(
                "Route", name, {"hosts": [f"{name}.example"], "service": {"name": name}}))
        flock.commit("bench")
        flock.push()
        flock.pis["pi1"].agentctl("--timeout", "120", "wait", "healthy",
                                  f"commit={flock.git('rev-parse', 'HEAD')}")

    def processes(self) -> set[tuple[str, str, int]]:
        """The workload, the Pi and the pid of everything that the running Pis run."""
        running = [pi for pi in self.flock.pis.values() if pi.process.poll() is None]
        found = {(name, pi.name, instance["pid"]) for pi in running for name in WORKLOADS
                 for instance in pi.own_instances(name) if instance["state"] != "waiting"}
        self.most_singletons = max(self.most_singletons, sum(row[0] == "single" for row in found))
        return found

    def is_at_rest(self) -> bool:
        return self.flock.healthy() and len(self.processes()) == len(WORKLOADS) and all(
            pi.get("/v1/members")["leaseWaitMs"] == 0
            and pi.get("/v1/status")["vips"][0]["gatewayRegister"] == "kept"
            for pi in self.flock.pis.values())

    def await_rest(self) -> None:
        await_true(400, "one process of each workload", self.is_at_rest, pause=0.5)

    def home(self, workload: str) -> Pi:
        """A singleton runs nowhere while its lease has lapsed."""
        return await_true(60, f"a process of {workload}", lambda: next(
            (self.flock.pis[pi] for name, pi, _ in self.processes() if name == workload), None))

    def other(self, pi: Pi) -> Pi:
        return next(other for other in self.flock.pis.values() if other is not pi)

    @contextlib.contextmanager
    def ask(self, workload: str) -> Iterator[Requests]:
        """A client asks during the block. Its requests are known afterwards."""
        requests = Requests()
        words = (sys.executable, "-c", CLIENT, FRONT, f"{workload}.example")
        with subprocess.Popen(self.flock.lab.command("client", *words), text=True,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as client:
            client.stdout.readline()
            yield requests
            time.sleep(1)
            requests.all = json.loads(client.communicate("")[0])

    def await_state(self, pi: Pi, workload: str, *states: str) -> float:
        await_true(60, f"{workload} on {pi.name}", lambda: any(
            instance["state"] in states for instance in pi.own_instances(workload)), pause=0.02)
        return time.monotonic()

    def drop(self, rule: str) -> None:
        """The access point drops what @rule matches, also on the way to and from the router."""
        chains = "".join(f"chain {hook} {{ type filter hook {hook} priority 0; {rule} drop; }}\n"
                         for hook in ("forward", "input", "output") if rule)
        self.flock.lab.run("ap", "nft", "-f", "-", input="table bridge house\n"
                           f"delete table bridge house\ntable bridge house {{\n{chains}}}\n")


def measure_power_cut(house: House, workload: str, title: str) -> None:
    outages, starts = [], []
    for _ in range(house.runs):
        house.await_rest()
        home = house.home(workload)
        with house.ask(workload) as requests:
            cut = time.monotonic()
            home.cut_power()
            off = time.monotonic()
            started = house.await_state(house.other(home), workload, "starting", "running", "ready")
            ready = house.await_state(house.other(home), workload, "ready")
        outages.append(requests.served_after(off) - cut - (ready - started))
        starts.append(ready - started)
        home.boot()
    house.report.add(f"power cut, {title}: served again, less its start, worst", max(outages), "s",
                     goal=GOAL_S, samples=outages)
    house.report.add("  its start, median", median(starts), "s")


def case_power(house: House) -> None:
    measure_power_cut(house, "web", "the only replica")


def case_singleton(house: House) -> None:
    measure_power_cut(house, "single", "a singleton")
    if not SMOKE:
        house.await_rest()
    house.report.add("  processes at once, also after the Pi's return", house.most_singletons, "",
                     goal=1)


def case_reboot(house: House) -> None:
    """SIGPWR is what covey-shutdown.service sends. The clients ask until all has moved back."""
    for workload in WORKLOADS:
        house.await_rest()
        home = house.home(workload)
        with house.ask(workload) as requests:
            home.process.send_signal(signal.SIGPWR)
            home.process.wait(120 * PATIENCE)
            home.cut_power()
            time.sleep(BOOT_S)
            home.boot()
            house.await_rest()
        house.report.add(f"reboot of the Pi with {workload}: failed requests", requests.failed(),
                         "", goal=0)
        house.report.add("  the slowest", max(end - began for began, end, _ in requests.all), "s")


def case_loss(house: House) -> None:
    house.await_rest()
    seen = house.processes()
    try:
        for _ in range(1 if SMOKE else 2 if house.quick else 12):
            house.drop("numgen random mod 100 < 20")
            time.sleep(1 if SMOKE else 9)
            house.drop("counter")
            time.sleep(1)
            seen |= house.processes()
    finally:
        house.drop("")
    house.await_rest()
    house.report.add("20 % loss and dropouts of a second: processes started",
                     len(seen | house.processes()) - len(WORKLOADS), "", goal=0)


def measure_new_addresses(house: House, hosts: dict[str, int]) -> float:
    """Seconds until the last Route answers, and goes on answering."""
    house.await_rest()
    with contextlib.ExitStack() as clients:
        asked = [clients.enter_context(house.ask(workload)) for workload in WORKLOADS]
        began = time.monotonic()
        for pi, host in hosts.items():
            house.flock.lab.run(pi, "ip", "-4", "-batch", "-", input=(
                f"address flush dev wlan0\naddress add 10.77.0.{host}/24 dev wlan0\n"
                "route replace default via 10.77.0.1\n"))
        changed = time.monotonic()
        time.sleep(ADDRESS_GOAL_S)
        house.await_rest()
    return max(requests.served_after(max([changed, *(at for at, _, ok in requests.all if not ok)]))
               for requests in asked) - began


def case_address(house: House) -> None:
    """The programs listen on $HOST. tests/lab/test_dhcp.py does this with a DHCP server."""
    for first, title, groups in ((20, "one Pi", (["pi1"], ["pi2"])),
                                 (40, "both Pis at once", (["pi1", "pi2"],))):
        outages = [measure_new_addresses(house, {pi: first + 2 * run + int(pi[2:]) for pi in group})
                   for run in range(house.runs) for group in groups]
        house.report.add(f"a new address for {title}: every Route answers again, worst",
                         max(outages), "s", goal=ADDRESS_GOAL_S, samples=outages)


# Each case gets a new cluster, because the nodes remember a bad link or a failure.
CASES: dict[str, Callable[[House], None]] = {
    "reboot": case_reboot,
    "singleton": case_singleton,
    "power": case_power,
    "loss": case_loss,
    "address": case_address,
}
DATABASE = "database"  # this case starts from bootstrap, and needs no House
SMOKE_CASES = ("singleton",)


def main() -> int:
    parser = argparse.ArgumentParser(prog="tests/bench/house")
    parser.add_argument("--quick", action="store_true")
    parser.add_argument("--case", action="append", choices=[*CASES, DATABASE])
    parser.add_argument("--json", metavar="FILE")
    parser.add_argument("--build", metavar="DIR", required=True)
    parser.add_argument("--keep", action="store_true")
    options = parse_options(parser)
    report = Report("house", ROOT)
    for name in options.case or (SMOKE_CASES if SMOKE else [*CASES, DATABASE]):
        with Flock("bench-house", options.build, options.keep) as flock:
            if name == DATABASE:
                house_database.measure(flock, report, options.quick)
                continue
            CASES[name](House(flock, report, options.quick, "node" if name == "address" else "all"))
    return int(report.end("", options.json))


if __name__ == "__main__":
    run_main("tests/bench/house", main, Failed)
