"""tests/bench/edge --policies: 50 apps, in turns with network policies and without."""

import re
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

import flock as lab
from report import SMOKE, Report, median

APPS = 3 if SMOKE else 50
ROUNDS = 1 if SMOKE else 10  # of four seconds of requests, in each turn
STARTS = 1 if SMOKE else 8
ON_PI1 = {"covey.dev/node": "pi1"}
STAMP = """apiVersion: covey.dev/v1
kind: CronWorkload
metadata: {name: stamp}
spec:
  schedule: "@daily"
  suspend: true
  command: [date, "+started at %s%N"]
  nodeSelector: {covey.dev/node: pi1}
"""


def repository(has_policies: bool) -> dict[str, str]:
    def policy(number: int) -> dict[str, Any]:
        rules = {"ingress": {"from": [f"app{(number + step) % APPS}" for step in (1, 2)]},
                 "egress": {"homeNetwork": False}}
        return {"networkPolicy": rules} if has_policies else {}

    default = "Isolated" if has_policies else "Open"
    return {"cluster.yaml": lab.CLUSTER + f"  defaults: {{networkPolicy: {default}}}\n",
            "apps/edge/front.yaml": lab.VIP, "apps/stamp/stamp.yaml": STAMP,
            "apps/web/api.yaml": lab.http_workload("api", replicas=1, nodeSelector=ON_PI1,
                                                   **policy(0)),
            **{f"apps/app{n}/app.yaml": lab.workload(f"app{n}", ["sleep", "1d"], data="scratch",
                                                     ports=[{"name": "tcp"}], **policy(n))
               for n in range(APPS)}}


def start_ms(flock: lab.Flock) -> float:
    """From the command until the program reads the clock."""
    def find_stamp() -> int:
        stamps = re.findall(r"started at (\d+)", flock.pi1.ctl("logs", "stamp").stdout)
        return max([0, *(int(stamp) - asked for stamp in stamps)])

    time.sleep(1)  # a run is named after its second
    asked = time.time_ns()
    flock.must(flock.pi1, "cron", "run", "stamp", "--wait")
    return lab.eventually(find_stamp, "the program has not started") / 1e6


def private_mib(pi: lab.Pi) -> float:
    status = Path(f"/proc/{pi.process.pid}/status").read_text(encoding="utf-8")
    return int(re.findall(r"RssAnon:\s+(\d+)", status)[0]) / 1024


def measure_rate(flock: lab.Flock, load: Callable[[], dict[str, Any]], has_rules: bool) -> float:
    """A dormant table is taken off its hook. That takes milliseconds, whereas a machine's speed may
    change by a third during a push of all apps."""
    flags = "" if has_rules else "{ flags dormant; }"
    flock.inside("pi1", "nft", f"add table inet covey_policy {flags}")
    rate = load()["rate"]
    table = flock.inside("pi1", "nft", "list table inet covey_policy").stdout
    assert "hook output" in table
    assert ("dormant" not in table) == has_rules
    return rate


def measure(turns: int, wrk: Callable[..., dict[str, Any]], report: Report) -> None:
    rates, starts, memory = ({False: [], True: []} for _ in range(3))
    flock = lab.Flock()
    try:
        for has_policies in (False, True) * turns:
            flock.apply(repository(has_policies))
            url = f"http://{flock.hand_to(flock.pi1).vip()['address']}:5000/health"
            flock.settle()
            tables = flock.inside("pi1", "nft", "list tables").stdout
            assert ("covey_policy" in tables) == has_policies
            starts[has_policies] += [start_ms(flock) for _ in range(STARTS)]
            memory[has_policies].append(private_mib(flock.pi1))
            if not has_policies:
                continue
            load = partial(wrk, flock, url, 1)
            load()  # the proxy's first second is slower
            for has_rules in (True, False, False, True) * ROUNDS:
                rates[has_rules].append(measure_rate(flock, load, has_rules))
    finally:
        flock.down()
    rate, start = median(rates[False]), median(starts[False])
    report.add(f"with {APPS} apps and policies: rate", median(rates[True]), "requests/s",
               least=0.95 * rate, peer=rate, samples=rates[True])
    report.add("  start of a workload", median(starts[True]), "ms", goal=start + 10, peer=start,
               samples=starts[True])
    report.add("  private memory of agentd", median(memory[True]), "MiB",
               peer=median(memory[False]))
