"""under_unit.py SUBJECT PROGRAMS: runs a lab test with each agentd as a copy of agentd.service.
tests/systemd/isolation calls it in a container."""

import os
import re
import runpy
import shlex
import signal
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/lab"))
import flock  # noqa: E402

UNIT = (ROOT / "provisioning/systemd/agentd.service").read_text()
# Only where it runs differs, and that the test decides when it starts again.
CHANGES = """
[Service]
ExecStart=
ExecStart={command}
Environment=PATH={path} DBUS_SYSTEM_BUS_ADDRESS={DBUS_SYSTEM_BUS_ADDRESS}
StandardOutput=append:{pi.log}
Restart=no
"""


def unit_of(pi: flock.Pi) -> str:
    return f"{pi.flock.prefix}-{pi.name}.service"


def main_pid(pi: flock.Pi) -> int:
    return int(flock.run("systemctl", "show", "--value", "-pMainPID", unit_of(pi)).stdout)


def start(pi: flock.Pi) -> None:
    words = pi.inside(f"{flock.programs}/agentd", "--config", str(pi.config))
    Path("/run/systemd/system", unit_of(pi)).write_text(UNIT + CHANGES.format(
        command=shlex.join(words).replace("$", "$$"), pi=pi,
        path=os.environ["PATH"], **pi.flock.bus(pi.name)))
    flock.run("systemctl", "daemon-reload")
    pi.process = subprocess.Popen(["systemctl", "start", "--wait", unit_of(pi)])
    flock.eventually(pi.status, pi.log_tail)
    granted = re.search(r"CapEff:\s+(\w+)", Path(f"/proc/{main_pid(pi)}/status").read_text())[1]
    listed = " ".join(re.findall(r"CapabilityBoundingSet=(.*)", UNIT)).split()
    assert int(granted, 16).bit_count() <= len(listed), "agentd has too many capabilities"


def kill(pi: flock.Pi, number: int = signal.SIGKILL) -> int:
    pid = main_pid(pi)
    assert pid > 0, f"agentd of {pi.name} has ended"
    os.kill(pid, number)
    return pi.process.wait(flock.WAIT_S)


if __name__ == "__main__":
    flock.Pi.start, flock.Pi.kill = start, kill
    runpy.run_path(str(ROOT / f"tests/lab/test_{sys.argv.pop(1)}.py"), run_name="__main__")
