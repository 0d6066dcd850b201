#!/usr/bin/python3
"""What a Pi with k3s has beside its network: folders of its own and a systemd for k3s' units.

Run in its own mount namespace by pi.py. It reads the real unit files, starts and restarts what
they say, and answers bin/systemctl on a socket. With "bare" behind its arguments it has no
systemd."""

import contextlib
import ctypes
import os
import selectors
import shlex
import signal
import socket
import subprocess
import sys
import time
from pathlib import Path

SOCKET = "/run/systemctl"
FOLDERS = ("/etc/rancher", "/etc/systemd/system", "/usr/local/bin", "/var/cache/covey",
           "/var/lib/rancher", "/var/lib/cni", "/var/lib/kubelet", "/var/log/pods",
           "/var/log/containers")
# The kubelet would set these for the whole machine: here it finds them as it wants them.
SETTINGS = {"vm/overcommit_memory": 1, "vm/panic_on_oom": 0, "kernel/panic": 10,
            "kernel/panic_on_oops": 1, "kernel/keys/root_maxkeys": 1000000,
            "kernel/keys/root_maxbytes": 25000000}
PR_SET_PDEATHSIG = 1


def mount(*words: str | Path) -> None:
    subprocess.run(["mount", *words], check=True)


def own_folders(folder: Path, name: str) -> None:
    mount("--make-rshared", "/")
    mount("-t", "tmpfs", "-o", "mode=755", "tmpfs", "/run")
    for inside in ("netns", "lock", "systemd/system"):
        Path("/run", inside).mkdir(parents=True)
    Path("/run/covey-pi").write_text(name)
    for path in FOLDERS:
        own = folder / path[1:]
        own.mkdir(parents=True, exist_ok=True)
        Path(path).mkdir(parents=True, exist_ok=True)
        mount("--bind", own, path)
    for setting, value in SETTINGS.items():
        file = folder / "proc" / setting
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(f"{value}\n")
        mount("--bind", file, f"/proc/sys/{setting}")
    names = folder / "resolv.conf"
    names.write_text("# no name server\n")
    mount("--bind", names, "/etc/resolv.conf")


def end_with_machine() -> None:
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGTERM)


class Unit:
    """One unit, as far as its file says ExecStart=, Environment…= and Restart…=."""

    def __init__(self, name: str, logs: Path) -> None:
        self.name = name
        self.log = logs / f"{name}.log"
        self.process: subprocess.Popen[bytes] | None = None
        self.state = "inactive"
        self.restarts = 0
        self.again = 0.0
        self.notify = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.notify.bind(f"/run/{name}.notify")
        self.notify.setblocking(False)

    def settings(self) -> dict[str, str]:
        file = Path("/etc/systemd/system", self.name)
        lines = file.read_text().splitlines() if file.exists() else []
        return dict(line.split("=", 1) for line in lines if "=" in line and line[0] != "#")

    def start(self) -> None:
        if self.process and self.process.poll() is None:
            return
        settings = self.settings()
        if "ExecStart" not in settings:  # its file was removed while it ran
            self.stop()
            return
        environment = {"PATH": "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
                       "HOME": os.environ.get("HOME", "/root"),
                       "NOTIFY_SOCKET": f"/run/{self.name}.notify"}
        file = Path(settings.get("EnvironmentFile", "-/none").removeprefix("-"))
        if file.exists():
            lines = [line for line in file.read_text().splitlines() if "=" in line]
            environment |= dict(shlex.split(line)[0].split("=", 1) for line in lines)
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(
                shlex.split(settings["ExecStart"]), stdin=subprocess.DEVNULL, stdout=log,
                stderr=log, env=environment, start_new_session=True, preexec_fn=end_with_machine)
        self.state = "activating"

    def stop(self) -> None:
        """Only its main process, as KillMode=process has it."""
        self.again = 0.0
        if self.process:
            self.process.terminate()
            self.process.wait()
        self.process = None
        self.state = "inactive"

    def look(self) -> None:
        try:
            while b"READY=1" in self.notify.recv(4096):
                self.state = "active"
        except BlockingIOError:
            pass
        if self.again and time.monotonic() >= self.again:
            self.again = 0.0
            self.restarts += 1
            self.start()
        elif self.process and self.process.poll() is not None and not self.again:
            self.state = "activating"  # auto-restart
            pause = self.settings().get("RestartSec", "0.1").removesuffix("s")
            self.again = time.monotonic() + float(pause)

    def show(self) -> str:
        pid = self.process.pid if self.process and self.process.poll() is None else 0
        status = self.process.returncode if self.process and self.process.returncode else 0
        sub = {"active": "running", "inactive": "dead"}.get(self.state, "start")
        values = {"LoadState": "loaded" if self.settings() else "not-found",
                  "ActiveState": self.state, "SubState": "auto-restart" if self.again else sub,
                  "NRestarts": self.restarts, "ExecMainStatus": abs(status), "MainPID": pid}
        return "".join(f"{name}={value}\n" for name, value in values.items())


class Systemd:
    """Answers systemctl's usual commands about a unit."""

    def __init__(self, logs: Path) -> None:
        self.units = {name: Unit(name, logs) for name in ("k3s.service", "k3s-agent.service")}

    def answer(self, words: list[str]) -> tuple[int, str]:
        command, *names = [w for w in words if not w.startswith("-")]
        if len(names) > 1:
            return max(self.answer([command, name]) for name in names)
        unit = self.units.get(words[-1].removesuffix(".service") + ".service")
        if command == "daemon-reload":
            return 0, ""
        if unit is None:
            return 5, f"Unit {words[-1]} not found.\n"
        if command == "show" and "--property=ExecStart" in words:
            return 0, f"ExecStart={{ argv[]={unit.settings().get('ExecStart', '')} ; }}\n"
        if command == "show":
            return 0, unit.show()
        if command == "cat":
            return (0, "") if unit.settings() else (1, f"No files found for {unit.name}.\n")
        if command == "is-active":
            return 0 if unit.state == "active" else 3, unit.state + "\n"
        if command == "try-restart":
            command = "restart" if unit.state != "inactive" else ""
        if command in ("stop", "restart") or (command == "disable" and "--now" in words):
            unit.stop()
        if command in ("start", "restart") or (command == "enable" and "--now" in words):
            if not unit.settings():
                return 5, f"Failed to start {unit.name}: Unit {unit.name} not found.\n"
            unit.start()
        return 0, ""

    def serve(self) -> None:
        listener = socket.socket(socket.AF_UNIX)
        listener.bind(SOCKET)
        listener.listen()
        ready = selectors.DefaultSelector()
        ready.register(listener, selectors.EVENT_READ)
        print("ready", flush=True)
        while True:
            if ready.select(0.1):
                client = listener.accept()[0]
                # systemctl may be killed before it has asked, or before it has the answer.
                with contextlib.suppress(ConnectionError), client, client.makefile("rw") as talk:
                    asked = talk.readline()
                    if asked:
                        status, text = self.answer(asked.removesuffix("\n").split("\0"))
                        talk.write(f"{status} {text}")
            for unit in self.units.values():
                unit.look()


def main() -> None:
    folder, name = Path(sys.argv[1]), sys.argv[2]
    own_folders(folder, name)
    os.chdir("/")
    if sys.argv[3:] == ["bare"]:
        Path("/run/systemd/system").rmdir()
        print("ready", flush=True)
        signal.pause()
    Systemd(folder).serve()


if __name__ == "__main__":
    main()
