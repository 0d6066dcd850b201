"""Counts how often an agent stood still. Its peers rightly suspect it then, or call it dead."""

import contextlib
import threading
import time

from flock import NoAnswer, Pi

ASK_S = 0.05
# The shortest pauses that can have these results. A peer probes every 120 ms, suspects after five
# probes and gives up after ten (proto/member/probe.c). The third is the first that goes over TCP.
SUSPECT_S = 0.3
DEAD_S = 0.9


class Pauses:
    """Asks the control socket of a Pi until the with statement ends. The same thread of the agent
    answers that socket and the probes."""

    def __init__(self, pi: Pi) -> None:
        self.pi = pi
        self.answers = [time.monotonic()]  # when they came
        self.ending = threading.Event()
        self.thread = threading.Thread(target=self.ask)

    def __enter__(self) -> "Pauses":
        self.thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.ending.set()
        self.thread.join()

    def ask(self) -> None:
        while not self.ending.wait(ASK_S):
            with contextlib.suppress(NoAnswer):
                self.pi.get("/v1/upgrade")  # a short answer
                self.answers.append(time.monotonic())

    def count(self, seconds: float) -> int:
        """Of the pauses that were at least this long, with one that has not ended yet."""
        times = [*self.answers, time.monotonic()]
        return sum(end - start >= seconds for start, end in zip(times, times[1:], strict=False))
