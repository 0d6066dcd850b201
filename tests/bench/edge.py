"""tests/bench/edge: the reverse proxy beside a HAProxy configured by hand. See edge --help."""

import argparse
import contextlib
import itertools
import json
import os
import re
import shutil
import socket
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from report import SMOKE, Report, cpu_seconds, median, parse_options, run_main

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/lab"))
import edge_faults  # noqa: E402
import edge_https  # noqa: E402
import edge_page  # noqa: E402
import edge_page_actions  # noqa: E402
import edge_policies  # noqa: E402
import edge_sign_in  # noqa: E402
import flock as lab  # noqa: E402  (it lies beside the lab tests)

HAND_PORT = 18080
CONNECTIONS = 16
ROUND_S = 1
ROUNDS = 1 if SMOKE else 3  # of a turn, behind its first
CHANGE_S = 8  # with this pause before each request five of them take some 100,000
PAUSE_MS = 4
REACTIONS = 9
CUTS = 7
SILENCE_S = 6  # an agent without a memory votes after so long: docs/design/leases.md, rules 8, 15
BY_HAND = """\
global
    nbthread 1
    maxconn 1000
    stats socket {folder}/hand-{port}.sock mode 600
defaults
    mode http
    timeout connect 500ms
    timeout client 1h
    timeout server 1h
    option forwardfor
frontend web
    bind {address}:{port}
    default_backend api
backend api
    balance leastconn
"""


class Failed(Exception):
    """What went wrong, for people."""


def wrk_begin(flock: lab.Flock, url: str, seconds: int, pause_ms: int = 0) -> subprocess.Popen:
    script = flock.folder / "pause.lua"
    script.write_text(f"function delay() return {pause_ms} end\n", encoding="utf-8")
    return subprocess.Popen(
        ["ip", "netns", "exec", f"{flock.prefix}-client", "wrk", "-t1", f"-c{CONNECTIONS}",
         f"-d{seconds}s", "--latency", "--timeout", "10s", *(["-s", script] if pause_ms else []),
         url],
        stdout=subprocess.PIPE, text=True)


def wrk_end(load: subprocess.Popen) -> dict[str, Any]:
    """requests, rate, p99 in ms, how many were lost, and how."""
    said = load.communicate()[0]
    p99 = re.search(r"99%\s+([\d.]+)(us|ms|s)", said)
    rate = re.search(r"Requests/sec:\s+([\d.]+)", said)
    requests = re.search(r"(\d+) requests in", said)
    if not (p99 and rate and requests):
        raise Failed(f"wrk says: {said}")
    errors = {what: int(number) for what, number in re.findall(
        r"(connect|read|write|timeout|Non-2xx or 3xx responses):? (\d+)", said)}
    return {"rate": float(rate[1]), "requests": int(requests[1]),
            "p99": float(p99[1]) * {"us": 0.001, "ms": 1, "s": 1000}[p99[2]],
            "lost": sum(errors.values()),
            "errors": ", ".join(f"{n} {what}" for what, n in errors.items() if n)}


def wrk(flock: lab.Flock, url: str, seconds: int) -> dict[str, Any]:
    return wrk_end(wrk_begin(flock, url, seconds))


def start_by_hand(flock: lab.Flock, holder: lab.Pi, port: int) -> subprocess.Popen:
    """In a session of its own, as the proxy is: the kernel shares the processor out by sessions."""
    config = flock.folder / f"hand-{port}.cfg"
    text = BY_HAND.format(folder=flock.folder, address=holder.address, port=port)
    for number, instance in enumerate(flock.pi1.instances("api").values()):
        address = next(pi.address for pi in flock.pis if pi.name == instance["node"])
        backup = "" if address == holder.address else " backup"
        text += f"    server s{number} {address}:{instance['ports']['http']}{backup}\n"
    config.write_text(text, encoding="utf-8")
    return subprocess.Popen([str(word) for word in holder.inside("haproxy", "-db", "-f", config)],
                            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                            start_new_session=True)


def answers(flock: lab.Flock, url: str) -> bool:
    return flock.inside("client", "curl", "-sf", url, check=False).returncode == 0


def proxy_pids(flock: lab.Flock, pi: lab.Pi) -> list[int]:
    """Of the reverse proxy's HAProxy, while there is none by hand."""
    found = []
    for pid in lab.run("ip", "netns", "pids", f"{flock.prefix}-{pi.name}").stdout.split():
        with contextlib.suppress(OSError):  # a git or nft of the agent has ended since
            if Path(f"/proc/{pid}/comm").read_text(encoding="utf-8").strip() == "haproxy":
                found.append(int(pid))
    return found


def pss_mib(flock: lab.Flock, pi: lab.Pi) -> float:
    rollups = [Path(f"/proc/{pid}/smaps_rollup").read_text(encoding="utf-8")
               for pid in proxy_pids(flock, pi)]
    return sum(int(re.search(r"^Pss:\s+(\d+)", text, re.M)[1]) for text in rollups) / 1024


def ask(path: Path, question: bytes) -> str:
    """What answers on a socket until it is closed. Its path may be longer than a name can be."""
    folder = os.open(path.parent, os.O_PATH)
    try:
        with socket.socket(socket.AF_UNIX) as link:
            link.connect(f"/proc/self/fd/{folder}/{path.name}")
            link.sendall(question)
            return b"".join(iter(lambda: link.recv(65536), b"")).decode()
    finally:
        os.close(folder)


def is_served(pi: lab.Pi, address: str) -> bool:
    """Whether this Pi's HAProxy gives requests to the replica at @address."""
    path = max((pi.run / "door").glob("[0-9]*/*.sock"), key=lambda found: int(found.stem))
    servers = [line.split() for line in ask(path, b"show servers state\n").splitlines()]
    return any(len(s) > 5 and s[4] == address and s[5] == "2" for s in servers)  # 2: it runs


def is_ready(pi: lab.Pi, name: str) -> bool:
    """Whether its record says so, as this Pi has it."""
    said = ask(pi.run / "agent.sock", b"GET /v1/apps?name=api HTTP/1.1\r\nHost: agent\r\n"
                                      b"Connection: close\r\n\r\n")
    apps = json.loads(said[said.index("{"):said.rindex("}") + 1])["items"]
    return any(i["name"] == name and i["state"] == "ready" for a in apps for i in a["instances"])


def api(number: int, replicas: int = 2) -> dict[str, str]:
    return {"apps/web/api.yaml": lab.http_workload("api", replicas=replicas,
                                                   env=[{"name": "N", "value": str(number)}])}


def measure(flock: lab.Flock, url: str, pid: int) -> dict[str, Any]:
    """One round, and the processor time in µs that @pid has taken for a request."""
    before = cpu_seconds(pid)
    result = wrk(flock, url, ROUND_S)
    return {**result, "cpu": 1e6 * (cpu_seconds(pid) - before) / result["requests"]}


def speed(flock: lab.Flock, holder: lab.Pi, address: str, turns: int, report: Report) -> None:
    """Beside two that are the same: what these differ by is the noise. A turn's first round stands
    apart, for the proxy keeps a copy of each request until it has seen that there are very many."""
    ports = {"hand": HAND_PORT, "twin": HAND_PORT + 1}
    pids = {"proxy": proxy_pids(flock, holder)[0]}
    by_hand = {which: start_by_hand(flock, holder, port) for which, port in ports.items()}
    pids |= {which: process.pid for which, process in by_hand.items()}
    urls = {"proxy": f"http://{address}:5000/health",
            **{which: f"http://{holder.address}:{port}/health" for which, port in ports.items()}}
    found: dict[str, list[dict[str, Any]]] = {which: [] for which in urls}
    first: dict[str, list[dict[str, Any]]] = {which: [] for which in urls}
    try:
        for url in urls.values():
            lab.eventually(lambda url=url: answers(flock, url), f"{url} does not answer")
        for order in itertools.islice(itertools.cycle(itertools.permutations(urls)), turns):
            for which in order:
                first[which].append(measure(flock, urls[which], pids[which]))
                found[which] += [measure(flock, urls[which], pids[which]) for _ in range(ROUNDS)]
    finally:
        for process in by_hand.values():
            process.kill()
            process.wait()
    if min(r["cpu"] for r in found["proxy"]) < 1:
        raise Failed(f"requests have not gone through the HAProxy of {holder.name}")
    for what, unit in (("rate", "requests/s"), ("p99", "ms")):
        proxy, hand, twin = (median([r[what] for r in results]) for results in found.values())
        goal = 1.10 * hand if what == "p99" else None
        report.add(f"through Covey's proxy: {what}", proxy, unit, goal, hand)
        report.add("  through a second HAProxy by hand", twin, unit, peer=hand)
        proxy, hand, _ = (median([r[what] for r in results]) for results in first.values())
        report.add("  Covey's first second after a pause", proxy, unit, peer=hand)
    proxy, hand = (median([r["cpu"] for r in found[which]]) for which in ("proxy", "hand"))
    report.add("HAProxy's processor time for a request", proxy, "µs", peer=hand)


def cut_power(flock: lab.Flock, pi: lab.Pi) -> None:
    """Silence first: whoever kills programs lets the kernel end their connections."""
    flock.inside("ap", "ip", "link", "set", f"port-{pi.name}", "down")
    lab.lab("lab_host_down", flock.prefix, pi.name)


def move(flock: lab.Flock, target: lab.Pi) -> None:
    lab.eventually(lambda: flock.pi1.ctl("vip", "move", "front", target.name).status in (0, 6),
                   f"the address does not move to {target.name}")  # 6: it is there already


def losses(flock: lab.Flock, address: str, report: Report) -> None:
    """wrk runs from the client while each of them happens. What is in flight on a dead Pi may be
    lost, nothing else. The address ends where no replica runs, so that each request crosses."""
    runs_on = {replica["node"] for replica in flock.pi1.instances("api").values()}
    others = [pi for pi in flock.pis if pi.name in runs_on]
    target = next(pi for pi in flock.pis if pi not in others)
    if flock.owner() is target:
        move(flock, others[0])
    changes: list[tuple[str, int, Callable[[], object]]] = [
        *((f"push {n} that replaces the program", 0, lambda n=n: flock.apply(api(n)))
          for n in (1, 2, 3)),
        ("a move of the address", 0, lambda: move(flock, target)),
        ("a power cut of another Pi", CONNECTIONS,
         lambda: cut_power(flock, others[-1]))]
    total = 0
    for what, goal, change in changes:
        load = wrk_begin(flock, f"http://{address}:5000/health", CHANGE_S, PAUSE_MS)
        time.sleep(1)  # it has its connections
        change()
        result = wrk_end(load)
        total += result["requests"]
        report.add(f"lost by {what}", result["lost"], "requests", goal=goal)
        if result["lost"]:
            report.notes.append(f"Lost by {what}: {result['errors']}.")
    report.add("requests while all this happened", total, "requests")


def reaction(flock: lab.Flock, pi: lab.Pi) -> float:
    """From the record that a replica on another Pi ends to its end in HAProxy, in ms."""
    name, other = next((i["name"], p) for i in pi.instances("api").values() for p in flock.pis
                       if i["node"] == p.name and p is not pi)
    known = taken = None
    deadline = time.monotonic() + 10
    with subprocess.Popen([lab.programs / "agentctl", "--socket", other.run / "agent.sock",
                           "restart", name], stdout=subprocess.DEVNULL):
        while taken is None and time.monotonic() < deadline:
            if known is None and not is_ready(pi, name):
                known = time.monotonic()
            if not is_served(pi, other.address):
                taken = time.monotonic()
    if taken is None:
        raise Failed(f"HAProxy goes on with {name}, which has ended")
    lab.eventually(lambda: is_ready(pi, name) and is_served(pi, other.address),
                   f"{name} does not come back")
    return 1000 * max(0.0, taken - (known or taken))


def reactions(flock: lab.Flock, pi: lab.Pi, report: Report) -> None:
    samples = [reaction(flock, pi) for _ in range(REACTIONS)]
    report.add("from a replica's record to its removal from the proxy", median(samples), "ms",
               goal=50, samples=samples)


def retransmissions(flock: lab.Flock) -> int:
    """How often the client's TCP has sent something again because its timer expired."""
    shown = flock.inside("client", "nstat", "-asjz", "TcpExtTCPTimeouts").stdout
    return int(json.loads(shown)["kernel"]["TcpExtTCPTimeouts"])


def waits(flock: lab.Flock, address: str, report: Report) -> None:
    """Of somebody who loads pages while the holder's power is cut, time and again."""
    flock.apply({"apps/web/page.yaml": edge_page.workload()})
    reader = edge_page.Reader(flock, f"http://{address}:{edge_page.PORT}/")
    samples, moves, repeats = [], [], []
    try:
        for _ in range(CUTS):
            reader.await_pages()
            holder = flock.owner()
            others = [pi for pi in flock.pis if pi is not holder]
            before, cut = retransmissions(flock), time.monotonic()
            cut_power(flock, holder)
            silent = time.monotonic()
            lab.eventually(lambda pis=others: any(address in pi.addresses() for pi in pis),
                           "the address does not move", pause=0.02)
            moves.append(time.monotonic() - silent)
            reader.await_pages()
            repeats.append(retransmissions(flock) - before)
            samples.append(reader.longest_wait(cut))
            holder.process.wait()
            shutil.rmtree(holder.run)
            lab.lab("lab_host_up", flock.prefix, holder.name)
            holder.start()
            flock.settle()
            time.sleep(SILENCE_S)
    finally:
        reader.close()
    report.add("power cut of the holder: Chromium waits for a page", median(samples), "s",
               samples=samples)
    report.add("  of that, until another Pi has the address", median(moves), "s", samples=moves)
    report.add("  TCP timeouts of the client meanwhile", median(repeats), "", samples=repeats)
    report.add("  of that, what any page takes",
               median([b - a for a, b in itertools.pairwise(reader.loaded)]), "s")


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("--quick", action="store_true")
    parser.add_argument("--https", action="store_true")
    parser.add_argument("--sign-in", action="store_true")
    parser.add_argument("--policies", action="store_true")
    parser.add_argument("--page", action="store_true")
    parser.add_argument("--json")
    parser.add_argument("--build", required=True)
    options = parse_options(parser)
    lab.programs = lab.for_every_user(Path(options.build, "bin").resolve())
    sys.argv[0] = "edge"
    report = Report("edge", ROOT)
    if options.page:
        edge_page_actions.measure(1 if SMOKE else 5 if options.quick else 25, report)
        return report.end("peer", options.json)
    if options.policies:
        edge_policies.measure(1 if SMOKE else 2 if options.quick else 6, wrk, report)
        return report.end("without", options.json)
    if options.sign_in:
        edge_sign_in.measure(2 if options.quick or SMOKE else 9, wrk_end, report)
        return report.end("nginx", options.json)
    if options.https or not SMOKE:
        edge_https.measure(2 if options.quick else 9, wrk_end, report)
    if options.https:
        return report.end("by hand", options.json)
    flock = lab.Three(found=False)
    try:
        flock.form()
        flock.apply({"cluster.yaml": lab.CLUSTER, "apps/edge/front.yaml": lab.VIP, **api(0)})
        address = flock.owner().vip()["address"]
        runs_on = {replica["node"] for replica in flock.pi1.instances("api").values()}
        holder = next(pi for pi in flock.pis if pi.name in runs_on and pi is not flock.owner())
        move(flock, holder)  # what somebody has moved stays
        lab.eventually(lambda: flock.owner() is holder, "the address does not move")
        lab.eventually(lambda: answers(flock, f"http://{address}:5000/health"),
                       "the proxy is not open")
        speed(flock, holder, address, 1 if SMOKE else 3 if options.quick else 18, report)
        report.add("memory of the proxy (PSS)", pss_mib(flock, holder), "MiB", goal=15)
        if not options.quick:
            reactions(flock, holder, report)
            waits(flock, address, report)
            losses(flock, address, report)
    finally:
        flock.down()
    if not options.quick:
        edge_faults.dns(report)
        edge_faults.dead_replica(report)
    return report.end("by hand", options.json)


if __name__ == "__main__":
    run_main("edge", main, (Failed, AssertionError))
