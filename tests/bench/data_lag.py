"""For tests/bench/data: agentd's event loop during a backup, a verification and a move."""

from __future__ import annotations

from pathlib import Path

from flock import Flock
from lag import BUCKET, GOAL_MS
from report import Report


def read_turns(flock: Flock, name: str) -> dict[float, int]:
    """The turns of a Pi's event loop, by upper bound of their lag in milliseconds."""
    text = flock.lab.run(name, "curl", "-sS", "http://127.0.0.1:8800/metrics")
    return {1000 * float(bound): int(count) for bound, count in BUCKET.findall(text)}


def count_lost_leases(flock: Flock) -> int:
    logs = "".join(Path(pi.disk, "agentd.log").read_text() for pi in flock.pis.values())
    return logs.count("renewed it in time") + logs.count("nor the router answered")


def measure_lag(flock: Flock, report: Report, workload: str, files: int) -> None:
    """@workload is on pi1. Each figure is that of the worse Pi."""
    for what, command in (
        ("backup", ("data", "backup", workload)),
        ("verification", ("restore", workload, "--verify")),
        ("move", ("data", "move", workload, "pi2")),
    ):
        before = {name: read_turns(flock, name) for name in flock.pis}
        lost = count_lost_leases(flock)
        flock.pis["pi1"].agentctl(*command)
        p99 = longest = 0.0
        for name in flock.pis:
            turns = {bound: n - before[name][bound] for bound, n in read_turns(flock, name).items()}
            total = max(turns.values())
            p99 = max(p99, min(bound for bound, n in turns.items() if n >= 0.99 * total))
            longest = max(longest, min(bound for bound, n in turns.items() if n == total))
        report.add(f"{what} of {files:,} files: lag, p99 at most", p99, "ms", goal=GOAL_MS)
        report.add(f"  longest lag of the {what} at most", min(longest, 9999), "ms")
        report.add(f"  leases lost in the {what}", count_lost_leases(flock) - lost, "", goal=0)
