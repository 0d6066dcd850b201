"""The processes of the lab, as /proc shows them."""

import contextlib
import os
import re
import signal
from pathlib import Path

from documents import FIXTURE_PROBE


def survives_sigterm(pid):
    """Whether a process catches or ignores SIGTERM by now. An instance without a probe is ready
    before its program has run a single line."""
    try:
        status = Path(f"/proc/{pid}/status").read_text()
    except OSError:
        return False
    return any(int(mask, 16) >> (signal.SIGTERM - 1) & 1
               for mask in re.findall(r"Sig(?:Ign|Cgt):\s*(\w+)", status))


def kill_all(pids):
    """Some of the processes may have ended since they were listed."""
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)


def find_workloads(state, agent):
    """The processes of workloads as the kernel knows them: a list of (instance, pid).
    Exec probes are the agent's own children, and are left out. One whose agent was killed has lost
    that parent, so the probe of the fixtures is also left out by its name."""
    home = f"HOME={state}/instances/".encode()
    found = {}
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            with open(f"/proc/{pid}/environ", "rb", buffering=0) as file:
                variables = file.read()
            if home not in variables:  # most processes belong to other tests
                continue
            head, _, fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")
        except OSError:
            continue
        program, parent = head.partition("(")[2], fields.split()[1]
        if program == FIXTURE_PROBE:
            continue
        environment = variables.split(b"\0")
        instance = next((v[9:] for v in environment if v.startswith(b"INSTANCE=")), None)
        if instance and any(v.startswith(home) for v in environment):
            found[int(pid)] = (instance.decode(), int(parent))
    return sorted((name, pid) for pid, (name, parent) in found.items()
                  if parent not in found and parent != agent)


def list_descendants(pid: int) -> list[int]:
    children = [int(word) for path in Path(f"/proc/{pid}/task").glob("*/children")
                for word in path.read_text().split()]
    return [found for child in children for found in (child, *list_descendants(child))]
