"""tests/bench/monitoring: what Prometheus costs a flock. See README.md."""

from __future__ import annotations

import argparse
import json
import os
import re
import subprocess
import time
import urllib.parse
from pathlib import Path
from typing import Any

from flock import ROOT, Failed, Flock, Pi, await_true
from catalog_files import write_example
from report import SMOKE, Report, parse_options, run_main

WEB = ("apps/batch/batch-job.yaml",)  # runs each minute: nothing is idle then
HEAVY = ("postgres", "smartbiz", "rabbitmq", "orders")
MONITORING = "monitoring"
HEAD_SAMPLES = 240  # of each series in memory: two hours, one each 30 s
SETTLE_S = 0 if SMOKE else 10
COUNTERS = """
table inet covey_bench {
    counter agents { }
    counter others { }
    chain out {
        type filter hook output priority 300
        oifname != wlan0 return
        udp sport 8801 counter name agents return
        tcp sport 8801 counter name agents return
        tcp dport 8801 counter name agents return
        counter name others
    }
}
"""


def say(text: str) -> None:
    print(f"==> {text}", flush=True)


def sent(pi: Pi) -> dict[str, int]:
    text = pi.lab.run(pi.name, "nft", "-j", "list", "counters", "table", "inet", "covey_bench")
    found = [item["counter"] for item in json.loads(text)["nftables"] if "counter" in item]
    return {counter["name"]: counter["bytes"] for counter in found}


def rates(flock: Flock, seconds: int) -> dict[str, float]:
    """Bytes a second that both Pis send by the radio, with the headers of IP."""
    time.sleep(SETTLE_S)
    began = time.monotonic()
    before = [sent(pi) for pi in flock.pis.values()]
    time.sleep(seconds)
    after = [sent(pi) for pi in flock.pis.values()]
    past = time.monotonic() - began
    return {
        name: sum(now[name] - then[name] for now, then in zip(after, before, strict=True)) / past
        for name in before[0]
    }


def switch_on(flock: Flock, *apps: str) -> None:
    keys = Path(flock.disk, "flock.keys")
    keys.write_text(flock.pis["pi1"].agentctl("secret", "keys"))
    subprocess.run(
        [Path(ROOT, "tests/lab/enable_example.sh"), flock.work, *apps],
        check=True,
        stdout=subprocess.DEVNULL,
        env={**os.environ, "PATH": f"{flock.bin}:{os.environ['PATH']}", "KEYS": str(keys)},
    )
    flock.commit(" and ".join(apps))
    flock.push()
    commit = flock.git("rev-parse", "HEAD")
    await_true(
        240,
        f"{', '.join(apps)} to be ready",
        lambda: all(pi.own_commit() == commit for pi in flock.pis.values()) and flock.healthy(),
        pause=0.5,
    )


def ask(flock: Flock, query: str) -> list[dict[str, Any]]:
    url = f"http://{flock.lab.address('pi2')}:9090/api/v1/query?"
    answer = flock.lab.run("pi2", "curl", "-sf", url + urllib.parse.urlencode({"query": query}))
    return json.loads(answer)["data"]["result"]


def number(flock: Flock, query: str) -> float:
    """0: there is none yet."""
    found = ask(flock, query)
    return float(found[0]["value"][1]) if found else 0


def prometheus(flock: Flock) -> int:
    return next(i["pid"] for i in flock.pis["pi2"].own_instances("prometheus"))


def pss_mib(pid: int) -> float:
    """Of the program itself, which a shell may have started."""
    children = Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
    texts = [Path(f"/proc/{p}/smaps_rollup").read_text() for p in (pid, *children)]
    return sum(int(re.search(r"\nPss: +(\d+)", text)[1]) for text in texts) / 1024


def measure_traffic(flock: Flock, report: Report, seconds: int) -> None:
    for pi in flock.pis.values():
        pi.lab.run(pi.name, "nft", "-f", "-", input=COUNTERS)
    say(f"Idle without monitoring: {seconds} s")
    alone = rates(flock, seconds)
    switch_on(flock, MONITORING)
    say(f"Idle, scraped each 30 s: {seconds} s")
    watched = rates(flock, seconds)
    report.add("the agents among themselves, both Pis", alone["agents"], "bytes/s")
    report.add("  with Prometheus", watched["agents"], "bytes/s", goal=1.05 * alone["agents"])
    report.add("scrapes and their answers", watched["others"] - alone["others"], "bytes/s")


def measure_memory(flock: Flock, report: Report, samples: int) -> None:
    say("The whole example")
    settings = Path(flock.work, "apps/monitoring/files/prometheus.yml")
    settings.write_text(settings.read_text().replace("_interval: 30s", "_interval: 1s"))
    switch_on(flock, *HEAVY)
    pid = prometheus(flock)
    seen = [pss_mib(pid)]
    say(f"Prometheus fills its memory with {samples} samples of each series")
    oldest = 'min(count_over_time(up{job="smartbiz-api"}[1h]))'
    end = time.monotonic() + max(4 * samples, 120)
    while number(flock, oldest) < samples:
        if time.monotonic() > end:
            raise Failed("Prometheus does not scrape each second")
        seen.append(pss_mib(pid))
        time.sleep(1)
    report.add(
        "Prometheus with the whole example, memory at most",
        max(seen),
        "MiB PSS",
        goal=250,
        samples=seen,
    )
    report.add("  series", number(flock, "prometheus_tsdb_head_series"), "")


def main() -> int:
    parser = argparse.ArgumentParser(prog="tests/bench/monitoring")
    parser.add_argument("--quick", action="store_true")
    parser.add_argument("--json")
    parser.add_argument("--build", required=True)
    options = parse_options(parser)
    report = Report("monitoring", ROOT)
    with Flock("monitoring", options.build) as flock:
        write_example(Path(flock.work))
        cluster = Path(flock.work, "cluster.yaml")
        text = re.sub(r"(name: pi2\n *labels: {)", r'\1data: "true", ', cluster.read_text())
        # On a busy machine RabbitMQ alone takes a minute to start, and its clients wait for it.
        cluster.write_text(text.replace("sync: {", "sync: {healthTimeoutSeconds: 600, "))
        for path in WEB:
            Path(flock.work, path).unlink()
        flock.clone()
        flock.commit("the example")
        flock.push()
        await_true(45, "the example to be healthy on both Pis", flock.healthy)
        measure_traffic(flock, report, 2 if SMOKE else 30 if options.quick else 120)
        measure_memory(flock, report, 1 if SMOKE else 30 if options.quick else HEAD_SAMPLES)
    return report.end("-", options.json)


if __name__ == "__main__":
    run_main("tests/bench/monitoring", main, Failed)
