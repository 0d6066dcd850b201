"""Pis without systemd: a shim runs k3s."""

import json
import os
import signal
from datetime import datetime
from pathlib import Path
from typing import Any

from pi import START_S, K3sFlock, K3sPi
from test_k3s import POD

from flock import CLUSTER, FlockTest, eventually, main

K3S = """\
apiVersion: covey.dev/v1
kind: K3s
metadata: {name: home}
spec: {servers: [pi1], version: v1.34.3+k3s1}
"""
CONFIG = "etc/rancher/k3s/config.yaml.d/covey.yaml"
BROKEN = "#!/bin/sh\necho no room for the datastore >&2\nexit 1\n"


class BarePi(K3sPi):
    systemd = False

    def run_of_k3s(self) -> dict[str, str]:
        """What its shim says; {} between two runs."""
        try:
            lines = (self.run / "k3s/shim/k3s/status").read_text().splitlines()
        except FileNotFoundError:
            return {}
        return dict(line.split("=", 1) for line in lines[1:])

    def pid(self) -> int:
        return int(self.run_of_k3s().get("pid", 0))


class BareFlock(K3sFlock):
    make_pi = BarePi


class Bare(FlockTest):
    make = BareFlock

    @classmethod
    def prepare(cls) -> None:
        for pi in cls.flock.pis:
            pi.offer("v1.34.3+k3s1")
            pi.offer("v1.34.4+k3s1")
        cls.flock.push({"cluster.yaml": CLUSTER, "apps/home/k3s.yaml": K3S})
        eventually(lambda: cls.kubectl("apply", "-f", "-", input=json.dumps(POD)),
                   cls.pi1.headline, START_S)
        eventually(lambda: "Running" in cls.kubectl("get", "pod", "hello"),
                   lambda: (cls.pi2.headline(), cls.kubectl("describe", "pod", "hello")), START_S)
        cls.pod = cls.processes_of_the_pod()

    @classmethod
    def kubectl(cls, *words: str, **options: Any) -> str:
        return cls.pi1.k3s("kubectl", *words, check=False, **options).stdout

    @classmethod
    def processes_of_the_pod(cls) -> list[int]:
        """Its program, and containerd's shim above it."""
        for pid in cls.pi2.own_processes():
            try:
                if Path(f"/proc/{pid}/cmdline").read_bytes() == b"sleep\x001000\x00":
                    return [pid, int(Path(f"/proc/{pid}/stat").read_text().split()[3])]
            except OSError:
                pass  # it has just ended
        return []

    def comes_back(self, pi: BarePi, before: int) -> None:
        eventually(lambda: pi.pid() not in (0, before), pi.headline, START_S)
        eventually(lambda: pi.status()["health"] == "ok", pi.headline, START_S)
        self.assertTrue(self.pod)
        self.assertEqual(self.processes_of_the_pod(), self.pod)

    def shows(self, words: str) -> None:
        eventually(lambda: words in self.pi1.ctl("status").stdout, self.pi1.headline, START_S)

    def test_1_it_has_no_walls_and_a_log(self) -> None:
        def walls(pid: int) -> list[str]:
            return [os.readlink(f"/proc/{pid}/ns/mnt"),
                    *(line for line in Path(f"/proc/{pid}/status").read_text().splitlines()
                      if line.startswith(("Uid", "CapBnd", "CapEff", "NoNewPrivs", "Seccomp")))]

        self.assertEqual(walls(self.pi2.pid()), walls(self.pi2.machine.pid))
        said = self.flock.must(self.pi1, "logs", "k3s").stdout
        self.assertIn("k3s is up and running", said)
        self.assertIn("k3s agent is up and running", said)

    def test_2_the_next_agentd_finds_it(self) -> None:
        pid = self.pi2.pid()
        config = self.pi2.root / CONFIG
        self.pi2.kill()
        config.write_text("")  # shows when it has looked
        self.pi2.start()
        eventually(config.read_text, self.pi2.headline)
        self.flock.settle()
        self.assertEqual(self.pi2.pid(), pid)

    def test_3_pods_outlive_k3s_and_its_shim(self) -> None:
        for whom in ("pid", "shim_pid"):
            run = self.pi2.run_of_k3s()
            os.kill(int(run[whom]), signal.SIGKILL)
            self.comes_back(self.pi2, int(run["pid"]))

    def test_4_another_address_and_another_version(self) -> None:
        pid = self.pi2.pid()
        self.pi2.kill()
        self.flock.inside("pi2", "ip", "address", "del", "10.77.0.12/24", "dev", "wlan0")
        self.pi2.start()
        eventually(lambda: self.pi2.has_event("k3s waits for an address on wlan0"), self.pi2.events)
        self.flock.inside("pi2", "ip", "address", "add", "10.77.0.22/24", "dev", "wlan0")
        self.flock.inside("pi2", "ip", "route", "replace", "default", "via", "10.77.0.1")
        eventually(lambda: "10.77.0.22" in self.kubectl("get", "node", "pi2", "-o", "wide"),
                   self.pi2.headline, START_S)
        self.comes_back(self.pi2, pid)
        pid = self.pi2.pid()
        self.flock.push({"apps/home/k3s.yaml": K3S.replace("34.3", "34.4")})
        self.comes_back(self.pi2, pid)
        eventually(lambda: self.pi1.ctl("logs", "k3s").stdout.count("Starting k3s v1.34.4") == 2,
                   lambda: self.pi1.ctl("logs", "k3s").stdout)

    def test_5_another_role_is_left_to_people(self) -> None:
        pid, document = self.pi2.pid(), K3S.replace("34.3", "34.4")
        self.flock.push({"apps/home/k3s.yaml": document.replace("pi1", "pi2")})
        self.shows(f"requires its server: kill {pid},")
        self.assertEqual(self.pi2.pid(), pid)
        self.flock.apply({"apps/home/k3s.yaml": document})

    def test_6_one_that_ends_at_once_is_started_with_pauses_and_named(self) -> None:
        def ends() -> list[datetime]:
            lines = self.pi1.ctl("-o", "json", "logs", "k3s").stdout.splitlines()
            return [datetime.fromisoformat(json.loads(line)["time"]) for line in lines
                    if "no room for the datastore" in line]

        new = self.pi2.root / "usr/local/bin/k3s.new"
        new.write_text(BROKEN)
        new.chmod(0o755)
        new.rename(new.with_suffix(""))
        self.shows("k3s keeps exiting: agentctl logs k3s")
        times = eventually(lambda: len(found := ends()) >= 4 and found, ends)
        # A pause counts from a start, and a run may write its line long after that. But the second
        # run starts after the first one's line.
        self.assertGreaterEqual((times[3] - times[0]).total_seconds(), 2 + 4, times)

    def test_7_one_of_before_is_only_watched(self) -> None:
        for pi in self.flock.pis:
            (pi.root / CONFIG).unlink()
        self.shows("the previous k3s is not running")
        eventually(lambda: self.pi1.has_event("keeps its own configuration"), self.pi1.events)


if __name__ == "__main__":
    main()
