"""Pis of tests/lab/flock.py that can run k3s, each with folders and a systemd of its own."""

import os
import signal
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
sys.path[:0] = [str(HERE), str(HERE.parent / "lab")]
import flock  # noqa: E402
from control_groups import find_groups  # noqa: E402
from images import write_images  # noqa: E402
from kubernetes import programs  # noqa: E402
from release import VERSION, write_release  # noqa: E402

GONE_S = 20
START_S = 240  # for k3s, Helm or a pod; a server, an agent and their pods take 25 s when idle


class K3sPi(flock.Pi):
    """A Pi on which systemctl and k3s work."""

    systemd = True
    machine: subprocess.Popen[str] | None = None
    kubeconfig = "/etc/rancher/k3s/k3s.yaml"

    def switch_on(self) -> None:
        """Its folders and its systemd; agentd is started by start()."""
        self.root = self.folder / "root"
        write_images(self.root / "var/lib/rancher/k3s/agent/images")
        network = f"--net=/run/netns/{self.flock.prefix}-{self.name}"
        self.machine = subprocess.Popen(
            ["nsenter", network, "--", "unshare", "--mount", "--propagation", "private",
             HERE / "machine.py", self.root, self.group(), *([] if self.systemd else ["bare"])],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, start_new_session=True)
        if self.machine.stdout.readline() != "ready\n":
            raise AssertionError(f"{self.name} has no systemd")

    def offer(self, version: str = VERSION) -> None:
        """A release of the stand-in, where k3s' installer finds it without internet."""
        write_release(self.root / "var/cache/covey/k3s", version)

    def install(self) -> None:
        """As people install it."""
        self.offer()
        flock.run(*self.inside(flock.programs / "agentctl", "software", "install", "k3s",
                               "--version", VERSION))

    def group(self) -> str:
        return f"{self.flock.prefix}-{self.name}"

    def inside(self, *command: Any) -> list[Any]:
        stand_ins = f"{HERE}/bin:" if self.systemd else ""
        return ["nsenter", f"--net=/run/netns/{self.flock.prefix}-{self.name}",
                f"--mount=/proc/{self.machine.pid}/ns/mnt", "--", "env",
                f"PATH={stand_ins}/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", *command]

    def k3s(self, *words: str, **options: Any) -> subprocess.CompletedProcess[str]:
        return flock.run(*self.inside("k3s", *words), **options)

    def agentctl(self, *words: str) -> str:
        """What it prints where it sees this Pi's own files."""
        program = [flock.programs / "agentctl", "--socket", self.run / "agent.sock"]
        return flock.run(*self.inside(*program, *words)).stdout

    def systemctl(self, *words: str) -> str:
        return flock.run(*self.inside("systemctl", *words)).stdout

    def start(self, wait: bool = True) -> None:
        if self.machine is None:
            self.switch_on()
        super().start(wait)

    def own_processes(self) -> list[int]:
        """Those of its systemd and of its pods, which have networks and mounts of their own."""
        mounts = os.readlink(f"/proc/{self.machine.pid}/ns/mnt")
        group = f"/covey-k3s-{self.group()}"
        found = []
        for folder in Path("/proc").iterdir():
            try:
                if folder.name.isdigit() and (os.readlink(folder / "ns/mnt") == mounts
                                              or group in (folder / "cgroup").read_text()):
                    found.append(int(folder.name))
            except OSError:
                pass  # it has just ended
        return found

    def lose_power(self) -> float:
        """It falls silent first, or the kernel would end its connections. Returns when."""
        self.flock.inside(self.name, "ip", "link", "set", "wlan0", "down")
        when = time.monotonic()
        self.power_off()
        self.process.wait()
        return when

    def regain_power(self) -> None:
        self.flock.inside(self.name, "ip", "link", "set", "wlan0", "up")
        self.flock.inside(self.name, "ip", "route", "add", "default", "via", flock.ADDRESS["ap"])
        self.start()

    def power_off(self) -> None:
        """Ends all that runs on it at once."""
        if self.machine is None:
            return

        def kill_others() -> list[int]:
            others = [pid for pid in self.own_processes() if pid != self.machine.pid]
            for pid in others:
                try:
                    os.kill(pid, signal.SIGKILL)
                except ProcessLookupError:
                    pass
            return others

        flock.eventually(lambda: not kill_others(),
                         lambda: f"{self.name}: {kill_others()} do not end", GONE_S)
        self.machine.kill()
        self.machine.communicate()
        self.machine = None
        flock.eventually(self.remove_groups, f"{self.name}: its cgroups stay in use", GONE_S)

    def remove_groups(self) -> bool:
        """A process that exits leaves its namespaces before it leaves its cgroup."""
        try:
            for group in find_groups(lambda name: name == f"covey-k3s-{self.group()}"):
                os.rmdir(group)
        except OSError:
            return False
        return True


class K3sFlock(flock.Flock):
    """Two such Pis."""

    make_pi = K3sPi

    def __init__(self, found: bool = True) -> None:
        programs()
        super().__init__(found)

    def down(self) -> None:
        for pi in self.pis:
            pi.power_off()
        super().down()
