"""How every test waits: it polls a condition, with a deadline."""

import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

WAIT_S = 30  # enough for a slow and busy machine; an idle one needs a fraction
PAUSE_MIN_S = 0.02
PAUSE_MAX_S = 0.25
PAUSE_SHARE = 0.1  # of the time waited so far, so that polling adds at most a tenth to a wait
SLOW_S = 10  # a longer wait is logged, to show where a test spends its time


class Timeout(AssertionError):
    """A condition did not become true before its deadline."""


class NoAnswer(AssertionError):
    """A question got an error or no reply, which is no evidence for anything."""


def describe(what: str | Callable[[], object]) -> object:
    try:
        return what() if callable(what) else what
    except NoAnswer as error:
        return error


def eventually(condition: Callable[[], Any], what: str | Callable[[], object],
               seconds: float = WAIT_S, pause: float | None = None) -> Any:
    """Polls condition() until it is true and returns its value. Raises Timeout after @seconds, with
    @what, which may be a function that describes the current state. A condition that raises
    NoAnswer is not true yet.

    The pauses grow, because most conditions start a process and tests run side by side. A benchmark
    that times the wait passes a fixed @pause."""
    began = time.monotonic()
    while True:
        # Read the clock first: only a check that began after the deadline may fail the test.
        waited = time.monotonic() - began
        unanswered = None
        try:
            if value := condition():
                break
        except NoAnswer as error:
            unanswered = error
        if waited > seconds:
            raise Timeout(f"after {seconds} s: {describe(what)}") from unanswered
        time.sleep(pause or min(max(waited * PAUSE_SHARE, PAUSE_MIN_S), PAUSE_MAX_S))
    if waited > SLOW_S and pause is None:
        caller = sys._getframe(1)
        print(f"{Path(caller.f_code.co_filename).name}:{caller.f_lineno}: "
              f"waited {waited:.0f} s of at most {seconds} s", file=sys.stderr)
    return value
