"""Random faults on real agents and real PostgreSQL while the shop takes orders. No acknowledged
order may be lost, none doubled, and the shop must come back by itself after each fault. Needs root.

    /usr/bin/python3 tests/postgres/campaign.py build/release/bin --seed 1 --faults 100 --minutes 30

The seed fixes the faults, their lengths and their targets by role. The timing is the machine's."""

import argparse
import contextlib
import os
import random
import shutil
import signal
import sys
import time
from collections import Counter
from collections.abc import Callable
from pathlib import Path

from postgres_lab import Pi, Shop, WithCards, eventually, flock, run

LONGEST_S = 9  # of a fault: longer than the 6 s for which a standby counts as current
OVERLAP = 0.3  # the share of faults that begin before the pair has recovered from the last one


class Campaign:
    """Each fault strikes, lasts for a time, and is repaired. The sleeps are those times."""

    def __init__(self, cluster: WithCards, seed: int) -> None:
        self.cluster = cluster
        self.random = random.Random(seed)
        self.counts: Counter[str] = Counter()
        cluster.switch_on_pair("smartbiz")
        cluster.push({})
        cluster.paired()
        self.shop = Shop(cluster)
        self.shop.takes_orders()

    def power_cut(self, pi: Pi, seconds: float) -> None:
        self.cluster.power_off(pi)
        time.sleep(seconds)
        self.cluster.power_on(pi)

    def power_cut_of_both(self, first: Pi, seconds: float) -> None:
        self.cluster.power_off(*self.cluster.pis)
        self.cluster.power_on(first)
        time.sleep(seconds)
        self.cluster.power_on(self.cluster.other(first))

    def power_cuts_in_turn(self, first: Pi, seconds: float) -> None:
        """The Pi that was off returns, possibly stale, while the other one is off."""
        second = self.cluster.other(first)
        self.cluster.power_off(first)
        time.sleep(seconds)
        self.cluster.power_off(second)
        self.cluster.power_on(first)
        time.sleep(seconds)
        self.cluster.power_on(second)

    def radio_gap(self, pi: Pi, seconds: float) -> None:
        self.cluster.silence(pi)
        time.sleep(seconds)
        self.cluster.heal()

    def router_restart(self, _pi: Pi, seconds: float) -> None:
        self.cluster.silence(*self.cluster.pis)
        time.sleep(seconds)
        self.cluster.heal()

    def isolation(self, _pi: Pi, seconds: float) -> None:
        self.cluster.cut()
        time.sleep(seconds)
        self.cluster.heal()

    def killed_agent(self, pi: Pi, seconds: float) -> None:
        pi.kill()
        time.sleep(seconds)
        pi.start()

    def killed_server(self, pi: Pi, _seconds: float) -> None:
        pid = eventually(lambda: self.cluster.server_pid(pi), self.cluster.describe, 180)
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
        time.sleep(1)

    def full_disk(self, pi: Pi, seconds: float) -> None:
        def filled() -> bool:  # PostgreSQL may free a file of its log at any time
            run("fallocate", "--length", "3G", pi.state / "filler", check=False)  # all there is
            return shutil.disk_usage(pi.state).free < 16 << 20

        eventually(filled, "the card does not fill up")
        time.sleep(seconds + 4)
        (pi.state / "filler").unlink()

    def replaced_card(self, _pi: Pi, _seconds: float) -> None:
        """Only while both cards have the data: the death of the only copy is not survivable."""
        self.cluster.lose("pi2")
        self.cluster.replace_card()
        self.cluster.paired()

    def switchover(self, pi: Pi, _seconds: float) -> None:
        for pair in pi.status().get("pairs", []):
            if pair["state"] == "paired":
                pi.ctl("data", "move", "postgres", pair["standby"])

    def deck(self) -> list:
        """One round: every kind of fault, in random order."""
        faults = (
            [self.power_cut] * 4
            + [self.radio_gap] * 3
            + [self.isolation, self.killed_agent, self.killed_server] * 2
            + [
                self.power_cut_of_both,
                self.power_cuts_in_turn,
                self.router_restart,
                self.full_disk,
                self.replaced_card,
                self.switchover,
            ]
        )
        self.random.shuffle(faults)
        return faults

    def strike(
        self, fault: Callable[[Pi, float], None], role: str, seconds: float, overlap: bool = False
    ) -> None:
        began = time.monotonic()
        pair = self.cluster.pair()
        primary = self.cluster.named(pair.get("primary") or "pi1")
        print(
            f"{self.counts.total() + 1:3} {time.strftime('%T')} "
            f"{fault.__name__:19}{role:8}{seconds:4.1f} s, "
            f"while {pair.get('state')} on {primary.name} in term {pair.get('term')}: ",
            end="",
            flush=True,
        )
        fault(primary if role == "primary" else self.cluster.other(primary), seconds)
        self.counts[fault.__name__] += 1
        if overlap:
            print("the next fault follows at once", flush=True)
        else:
            print(
                f"{self.recover()} orders are there after {time.monotonic() - began:.0f} s",
                flush=True,
            )

    def recover(self) -> int:
        self.shop.takes_orders()
        self.cluster.paired()
        return self.shop.check()

    def run(self, faults: int, minutes: float) -> None:
        deadline = time.monotonic() + 60 * minutes
        deck: list = []
        while self.counts.total() < faults and time.monotonic() < deadline:
            deck = deck or self.deck()
            self.strike(
                deck.pop(),
                self.random.choice(("primary", "primary", "standby")),
                self.random.uniform(0.3, LONGEST_S),
                self.random.random() < OVERLAP,
            )


def keep_logs(cluster: WithCards, folder: Path) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    for pi in cluster.pis:
        shutil.copy(pi.log, folder / f"{pi.name}-agentd.log")
        for name in ("postgres.0", "smartbiz-api.0", "smartbiz-api.1"):
            with contextlib.suppress(OSError):
                shutil.copy(pi.state / "logs" / name / "log", folder / f"{pi.name}-{name}.log")


def main() -> int:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    parser.add_argument("programs", type=Path)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--faults", type=int, default=100)
    parser.add_argument("--minutes", type=float, default=30, help="no fault begins after this time")
    parser.add_argument("--logs", type=Path, help="a folder for the logs of agents and servers")
    options = parser.parse_args()
    flock.programs = flock.for_every_user(options.programs.resolve())
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    began = time.monotonic()
    cluster = WithCards()
    try:
        campaign = Campaign(cluster, options.seed)
        campaign.run(options.faults, options.minutes)
        orders = campaign.recover()
    finally:
        if options.logs:
            keep_logs(cluster, options.logs)
        cluster.down()
    print(
        f"seed {options.seed}: {campaign.counts.total()} faults in "
        f"{(time.monotonic() - began) / 60:.1f} "
        f"minutes, {orders} acknowledged orders, none lost, none doubled\n{dict(campaign.counts)}"
    )
    return int(campaign.counts.total() < options.faults)


if __name__ == "__main__":
    sys.exit(main())
