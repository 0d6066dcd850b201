"""The figures of tests/bench/edge about HTTPS with the cluster CA."""

import contextlib
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import flock as lab
from front import AUTH, HASH, basic, route
from https_lab import cluster, fetch_ca
from report import Report, cpu_seconds, median
from test_secret import Flock

Load = Callable[[subprocess.Popen], dict[str, Any]]

LOGIN = basic("ann:secret")
HOST = "api.lan"
HAND_PORT = 18443
ROUND_S = 2
RENEWAL_S = 16  # a certificate of 10 s is renewed twice in this time
# HAProxy hashes a password again for each request, so its second port has one in clear text.
BY_HAND = """\
global
    nbthread 1
    maxconn 1000
defaults
    mode http
    timeout connect 500ms
    timeout client 1h
    timeout server 1h
    option forwardfor
userlist hashed
    user ann password {hash}
userlist clear
    user ann insecure-password secret
frontend hashed
    bind {address}:{port} ssl crt {pem} alpn h2,http/1.1
    http-request auth unless {{ http_auth(hashed) }}
    default_backend api
frontend clear
    bind {address}:{clear_port} ssl crt {pem} alpn h2,http/1.1
    http-request auth unless {{ http_auth(clear) }}
    default_backend api
backend api
    server api {address}:{api}
"""


class PatientFlock(Flock):
    configs = dict.fromkeys(Flock.names, lab.LONG_LEASES)


def begin_load(flock: lab.Flock, address: str, port: int, seconds: int) -> subprocess.Popen:
    """The script gives wrk the address, so that the URL can have the name for SNI."""
    script = flock.folder / "resolve.lua"
    script.write_text(
        f'wrk.resolve = function(_, port) wrk.addrs = wrk.lookup("{address}", port) end\n',
        encoding="utf-8",
    )
    options = ["-t1", "-c16", f"-d{seconds}s", "--latency", "--timeout", "10s", "-H", LOGIN]
    client = ["ip", "netns", "exec", f"{flock.prefix}-client"]
    return subprocess.Popen(
        [*client, "wrk", *options, "-s", script, f"https://{HOST}:{port}/health"],
        stdout=subprocess.PIPE,
        text=True,
    )


def is_trusted(flock: lab.Flock, host: str, address: str, port: int = 443) -> bool:
    options = ["-sf", "-m", "5", "-H", LOGIN, "--cacert", flock.folder / "ca.crt"]
    options += ["--resolve", f"{host}:{port}:{address}", f"https://{host}:{port}/health"]
    return bool(flock.inside("client", "curl", *options, check=False).returncode == 0)


def push_route(flock: lab.Flock, holder: lab.Pi, address: str, host: str) -> float:
    """Seconds from the start of the push to a trusted answer, with the download of the CA."""
    name = host.partition(".")[0]
    document = route(name, host, "api", auth=AUTH, tls={"issuer": "cluster"})
    flock.write({f"apps/web/route-{name}.yaml": document})
    ca = flock.folder / "ca.crt"
    began = time.monotonic()
    flock.push_head()
    if not ca.exists():
        ca.write_text(lab.eventually(lambda: fetch_ca(flock, holder), "no CA"), encoding="utf-8")
    lab.eventually(lambda: is_trusted(flock, host, address), holder.headline)
    return time.monotonic() - began


def find_folder(holder: lab.Pi) -> Path:
    """Of its newest HAProxy."""
    return max(holder.run.glob("door/[0-9]*"), key=lambda path: int(path.name))


def find_proxy(flock: lab.Flock, holder: lab.Pi) -> int:
    for pid in lab.run("ip", "netns", "pids", f"{flock.prefix}-{holder.name}").stdout.split():
        with contextlib.suppress(OSError):  # it has ended since
            process = Path("/proc", pid)
            is_proxy = (process / "comm").read_text(encoding="utf-8") == "haproxy\n"
            if is_proxy and (process / "cwd").samefile(find_folder(holder)):
                return int(pid)
    raise AssertionError(f"{holder.name} runs no HAProxy")


def start_by_hand(flock: lab.Flock, holder: lab.Pi) -> subprocess.Popen:
    pem = find_folder(holder) / "api.pem"
    api = next(i for i in holder.instances("api").values() if i["node"] == holder.name)
    config = flock.folder / "hand.cfg"
    values = {"address": holder.address, "port": HAND_PORT, "clear_port": HAND_PORT + 1}
    config.write_text(
        BY_HAND.format(**values, hash=HASH, pem=pem, api=api["ports"]["http"]), encoding="utf-8"
    )
    command = [str(word) for word in holder.inside("haproxy", "-db", "-f", config)]
    return subprocess.Popen(command, stderr=subprocess.DEVNULL, start_new_session=True)


def speed(flock: lab.Flock, holder: lab.Pi, turns: int, end: Load, report: Report) -> None:
    places = {"covey": (holder.vip()["address"], 443), "hand": (holder.address, HAND_PORT)}
    places["clear"] = (holder.address, HAND_PORT + 1)
    rates: dict[str, list[float]] = {which: [] for which in places}
    costs: dict[str, list[float]] = {which: [] for which in places}
    by_hand = start_by_hand(flock, holder)
    try:
        lab.eventually(lambda: is_trusted(flock, HOST, *places["hand"]), "no HAProxy by hand")
        pids = {"covey": find_proxy(flock, holder), "hand": by_hand.pid, "clear": by_hand.pid}
        for turn in range(turns):
            for which in sorted(places, reverse=turn % 2 == 1):
                before = cpu_seconds(pids[which])
                result = end(begin_load(flock, *places[which], ROUND_S))
                if result["lost"]:
                    raise AssertionError(f"HTTPS, {which}: {result['errors']}")
                rates[which].append(result["rate"])
                costs[which].append(1e6 * (cpu_seconds(pids[which]) - before) / result["requests"])
    finally:
        by_hand.kill()
        by_hand.wait()
    rate, hand, clear = map(median, rates.values())
    report.add("HTTPS with a password: rate", rate, "requests/s", peer=hand, least=0.95 * hand)
    report.add("  beside a password in clear text", rate, "requests/s", peer=clear)
    cost, _, clear = map(median, costs.values())
    report.add("  processor time for a request, likewise", cost, "µs", peer=clear)


def renewals(flock: lab.Flock, address: str, end: Load, report: Report) -> None:
    def count() -> int:
        return sum(len(pi.has_event("Route api has a new certificate")) for pi in flock.pis)

    before = count()
    flock.apply({"cluster.yaml": cluster(lifetimeSeconds=10)})
    lab.eventually(lambda: count() > before, "the certificate is not renewed")
    before = count()
    result = end(begin_load(flock, address, 443, RENEWAL_S))
    if count() == before:
        raise AssertionError("no certificate was renewed under load")
    report.add("failed during renewals of a certificate", result["lost"], "requests", goal=0)
    report.add(f"  requests in {RENEWAL_S} s of renewals", result["requests"], "requests")
    if result["lost"]:
        report.notes.append(f"Failed during renewals: {result['errors']}.")


def measure(turns: int, end: Load, report: Report) -> None:
    """@end waits for a wrk and reads its results."""
    flock = PatientFlock()
    try:
        users = flock.must(flock.pi1, "secret", "seal", "users", "htpasswd", input=f"ann:{HASH}\n")
        files = {"cluster.yaml": lab.CLUSTER, "apps/web/vip.yaml": lab.VIP}
        files["apps/web/users.yaml"] = users.stdout
        flock.apply(files | {"apps/web/api.yaml": lab.http_workload("api", replicas=2)})
        holder = flock.hand_to(flock.pi2)
        address = holder.vip()["address"]
        hosts = [HOST, *(f"more{n}.lan" for n in range(turns - 1))]
        samples = [push_route(flock, holder, address, host) for host in hosts]
        what = "from a push to a trusted HTTPS answer"
        report.add(what, median(samples), "s", goal=3, samples=samples)
        report.add("  the first, which creates the CA", samples[0], "s", goal=3)
        speed(flock, holder, turns, end, report)
        renewals(flock, address, end, report)
    finally:
        flock.down()
