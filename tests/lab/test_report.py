"""agentctl doctor --report: the real figures, no secret, and a fail-over with a stopwatch."""

import contextlib
import os
import re
import subprocess
import time

import flock
from flock import eventually

PLANTED = "hunter2hunter2"


class ReportTest(flock.FlockTest):
    @classmethod
    def prepare(cls) -> None:
        cls.flock.apply({"cluster.yaml": flock.CLUSTER, "apps/web/vip.yaml": flock.VIP})

    def report(self, pi: flock.Pi, *options: str) -> subprocess.Popen:
        command = pi.inside(flock.programs / "agentctl", "--socket", pi.run / "agent.sock",
                            "doctor", "--report", *options, self.flock.folder / "report")
        return subprocess.Popen([str(word) for word in command], stderr=subprocess.PIPE, text=True,
                                env={**os.environ, "COVEY_STATE": str(pi.state),
                                     "TMPDIR": str(self.flock.folder),
                                     "PATH": f"{flock.programs}:{os.environ['PATH']}"})

    def has_counted(self) -> bool:
        """Whether the report's ping has had an answer: silence counts from the last one."""
        with contextlib.suppress(FileNotFoundError):
            return any("bytes from" in log.read_text() for log in self.flock.folder.glob("tmp.*"))
        return False


class Report(ReportTest):
    def test_1_whole_and_without_secrets(self) -> None:
        token = self.flock.must(self.pi1, "token", "create").stdout.strip()
        name = f"https://ann:{PLANTED}@git.home/x"  # becomes an event
        self.pi1.ctl("vip", "move", name, "pi2")
        self.pi1.ctl("suspend", "web", "--reason", f"{token} password={PLANTED} {name}")
        with self.report(self.pi1) as process:
            said = process.communicate()[1]
        self.assertEqual(process.returncode, 0, said)
        text = (self.flock.folder / "report").read_text()
        self.assertRegex(text, r"pi2: 0 of 20 first questions were not answered")
        self.assertEqual(len(re.findall(r"bytes .* copied, ", text)), 2, text)
        for section in ("Machine", "Radio", "Flock"):
            self.assertIn(f"==== {section}\n", text)
        self.assertIn("web is suspended by pi1", text)
        self.assertIn("firmware-arp", text)
        self.assertNotIn(PLANTED, text)
        self.assertNotIn(token, text)

    def test_2_a_power_cut_with_a_stopwatch(self) -> None:
        self.flock.await_votes()
        owner = self.flock.other(self.flock.owner())  # once the report has handed the address over
        began = time.monotonic()
        with self.report(self.flock.other(owner), "--power-cut") as process:
            for line in process.stderr:
                if line.startswith(f"Pull {owner.name}'s plug now"):
                    break
            eventually(self.has_counted, "it counts")
            owner.kill()
            flock.run("ip", "-n", f"{self.flock.prefix}-{owner.name}", "link", "set", "wlan0",
                      "down")
            said = process.stderr.read()
        silent = re.search(r"was silent for ([\d.]+) s after the end of", said)
        self.assertTrue(silent, said)
        self.assertLess(float(silent[1]), time.monotonic() - began)
        self.assertIn(silent[0], (self.flock.folder / "report").read_text())
        self.assertIn(f"{owner.name}: 0 of 20", (self.flock.folder / "report").read_text())
        self.assertIn(f"Plug {owner.name} in again", said)
        self.assertEqual(process.returncode, 0)


class SilentRouter(ReportTest):
    def silence_router(self, pi: flock.Pi) -> None:
        self.flock.inside("ap", "nft", "-f", "-", input=(
            "add table bridge silent\n"
            "add chain bridge silent output { type filter hook output priority 0; }\n"
            f"add rule bridge silent output oifname port-{pi.name} drop\n"))

    def test_it_is_a_condition_and_fails_the_power_cut(self) -> None:
        self.flock.await_votes()
        owner = self.flock.hand_to(self.flock.other(self.flock.owner()))
        other = self.flock.other(owner)

        def is_reported(pi: flock.Pi) -> bool:
            return any(trouble["subject"] == "tie-breaker"
                       for trouble in pi.status().get("troubles", []))

        self.silence_router(other)
        eventually(lambda: f"{other.name}: no router" in owner.headline(), owner.headline, 60)
        self.assertIn(("isolation", "bad"),
                      [(item["name"], item["result"]) for item in owner.items("doctor")])
        with self.report(other, "--power-cut") as process:
            eventually(self.has_counted, "it counts")
            self.flock.power_off(owner)
            self.assertIn("did not come back", process.stderr.read())
        self.assertEqual(process.returncode, 3)
        self.assertTrue(is_reported(other))
        self.flock.inside("ap", "nft", "delete", "table", "bridge", "silent")
        eventually(lambda: not is_reported(other), other.headline)


if __name__ == "__main__":
    flock.main()
