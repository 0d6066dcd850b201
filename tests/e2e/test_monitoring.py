"""provisioning/demo.sh --monitoring as somebody starts it, looks at every dashboard, cuts the
power of the database's primary, and ends it.

    /usr/bin/python3 tests/e2e/test_monitoring.py build/debug"""

import json
import os
import re
import signal
import subprocess
import sys
import unittest
import urllib.request
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from polling import eventually  # noqa: E402
from ports import free_port  # noqa: E402

DEMO = Path(__file__).resolve().parents[2] / "provisioning/demo.sh"
NAME = f"watched{os.getpid()}"
BEGIN_S = 260  # PostgreSQL and RabbitMQ start on a busy machine
FILL_S = 120
FILL_PAUSE_S = 2  # each check starts a process for every panel
BLIND = {"Temperature"}  # what this machine does not say


def demo(*words: str, check: bool = True) -> str:
    return subprocess.run([DEMO, "--name", NAME, *words], capture_output=True, text=True,
                          check=check).stdout


def empty_panels() -> list[str]:
    shown = re.findall(r"(?m)^  (\S.{42,}?)\s(.*)$", demo("dashboards"))
    assert len(shown) > 40, shown
    return [title.strip() for title, value in shown
            if not value.strip() and title.strip().partition(":")[0] not in BLIND]


class Monitoring(unittest.TestCase):
    def every_target_answers(self, prometheus: str) -> None:
        def targets() -> list[dict]:
            opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
            with opener.open(f"{prometheus}/api/v1/targets?state=active", timeout=FILL_S) as answer:
                return json.load(answer)["data"]["activeTargets"]

        def all_answer() -> bool:
            """Prometheus discovers an instance some seconds after it is ready."""
            known = targets()
            return all(t["health"] == "up" for t in known) and ("smartbiz", "smartbiz-api.0") in [
                (t["labels"].get("app"), t["labels"]["instance"]) for t in known]

        eventually(all_answer, targets, FILL_S)

    def orders_survive_a_power_cut(self) -> None:
        def read_until(pattern: str) -> re.Match[str]:
            assert orders.stdout is not None
            for line in orders.stdout:
                self.assertRegex(line, r" (\d+) acknowledged, \1 in the database")
                if found := re.search(pattern, line):
                    return found
            raise AssertionError("demo.sh orders has ended")

        with subprocess.Popen(["timeout", str(BEGIN_S), DEMO, "--name", NAME, "orders"],
                              stdout=subprocess.PIPE, text=True) as orders:
            try:
                primary = read_until(r"primary (pi\d), paired")[1]
                demo("kill", primary)
                # An overloaded machine may miss the failover. The pair then waits for this Pi.
                demo("start", primary)
                read_until(r"primary pi\d, (alone|copying)|after \d{4,} ms")
                read_until(r"primary pi\d, paired")
            finally:
                orders.terminate()

    def test_to_its_end(self) -> None:
        command = [DEMO, "--monitoring", "--name", NAME, "--port", str(free_port(4)),
                   "--build", BUILD]
        process = self.enterContext(subprocess.Popen(
            command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
            start_new_session=True))
        # This runs first. The demo never ends by itself, so a failure would look like a hang.
        self.addCleanup(subprocess.run, [DEMO, "--name", NAME, "down"], check=False)
        signal.signal(signal.SIGALRM, lambda *_: process.send_signal(signal.SIGINT))
        signal.alarm(BEGIN_S)
        said = ""
        assert process.stdout is not None
        while "Ctrl-C ends" not in said:
            line = process.stdout.readline()
            self.assertTrue(line, said)
            said += line
        signal.alarm(0)
        self.assertRegex(said, r"(?m)^\W*pi2 +\w")  # the status, as it was at that moment
        eventually(lambda: "All good: 2 nodes" in demo("ctl", "pi1", "status", check=False),
                   lambda: demo("ctl", "pi1", "status", check=False), FILL_S)
        self.every_target_answers(
            re.search(r"Prometheus +(http://127\.0\.0\.1:\d+)/targets", said)[1])
        eventually(lambda: not empty_panels(), empty_panels, FILL_S, pause=FILL_PAUSE_S)
        self.orders_survive_a_power_cut()
        self.assertIn("Stopping the demo", demo("down"))
        process.stdout.read()
        self.assertEqual(process.wait(), 130)
        spaces = subprocess.run(["ip", "netns", "list"], capture_output=True, text=True, check=True)
        self.assertNotIn(NAME, spaces.stdout)


if __name__ == "__main__":
    BUILD = sys.argv.pop(1)
    unittest.main(verbosity=2)
