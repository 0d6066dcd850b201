"""The campaign's Pis: ext4 cards, a new boot id at each start, and commands that run on a Pi and so
end with its power."""

import os
import subprocess
import threading
import time
import uuid

import app_lab
import card_lab
import flock
from flock import run

COMMAND_S = 600  # a command that takes longer hangs
ON_PI = """#!/bin/sh
exec nsenter --net=/run/netns/{prefix}-"${{1#covey@}}" sh {folder}/sshd "$@"
"""
WITH_BOOT_ID = 'mount --bind "$0" /proc/sys/kernel/random/boot_id; exec "$@"'


class Violation(AssertionError):
    """The cluster has broken the promise @check."""

    def __init__(self, check, detail):
        super().__init__(f"{check}: {detail}")
        self.check = check


def require(condition, check, detail):
    if not condition:
        raise Violation(check, detail)


class Pi(flock.Pi):
    is_on = True

    def __init__(self, house, name):
        super().__init__(house, name)
        self.change_boot_id()

    def change_boot_id(self):
        (self.folder / "boot_id").write_text(f"{uuid.uuid4()}\n")

    def inside(self, *command):
        if command[0] == flock.programs / "agentd":
            command = ("unshare", "--mount", "--propagation", "slave", "sh", "-ec", WITH_BOOT_ID,
                       self.folder / "boot_id", *command)
        return super().inside(*command)


class House(card_lab.Flock):
    make_pi = Pi

    def __init__(self, count):
        self.names = flock.Three.names[:count]
        self.namespace_lock = threading.Lock()
        super().__init__()
        self.diary = self.folder / "diary.log"
        self.ssh = self.folder / "ssh"
        (self.folder / "sshd").write_text(app_lab.SSH.format(
            folder=self.folder, programs=flock.programs, run=self.run_folder))
        self.ssh.write_text(ON_PI.format(prefix=self.prefix, folder=self.folder))
        self.ssh.chmod(0o755)
        os.environ.update(GIT_SSH=str(self.ssh), GIT_SSH_VARIANT="simple",
                          GIT_CONFIG_GLOBAL="/dev/null")
        os.environ.pop("GIT_SSH_COMMAND", None)

    def note(self, text):
        with open(self.diary, "a") as diary:
            diary.write(f"{time.strftime('%H:%M:%S')} {text}\n")

    def socket(self, host, *kind):
        """For any thread. The caller closes the socket."""
        with self.namespace_lock:
            super().socket(host, *kind)
            return self.sockets.pop()

    def running(self):
        return [pi for pi in self.pis if pi.is_on]

    def head(self, pi):
        return self.git("rev-parse", "main", folder=pi.repository).stdout.strip()

    # ---- commands ----

    def type(self, label, *command, text=""):
        """Runs a command, which may fail, with @text as its input."""
        self.note(f"$ {label}")
        try:
            done = run(*command, check=False, input=text, errors="replace", timeout=COMMAND_S)
        except subprocess.TimeoutExpired as error:
            raise Violation("commands end", f"{label}: {error.stderr}") from None
        lines = "".join(f"\n    {line}" for line in (done.stdout + done.stderr).splitlines())
        self.note(f"{label} has ended with {done.returncode}{lines}")
        return done

    def agentctl(self, pi, *words, text=""):
        command = pi.inside(flock.programs / "agentctl", "--socket", pi.run / "agent.sock", *words)
        return self.type(f"{pi.name}: agentctl {' '.join(words)}", *command, text=text)

    def insist(self, pi, *words, text=""):
        """A command that must succeed, because no fault is under way. Returns its output."""
        done = self.agentctl(pi, *words, text=text)
        require(done.returncode == 0, "commands work", f"{' '.join(words)}: {done.stderr}")
        return done.stdout

    def shell(self, pi, *words, text=""):
        return self.type(f"ssh {pi.name} {' '.join(words)}", self.ssh, f"covey@{pi.name}", *words,
                         text=text)

    # ---- power ----

    def check_agents(self):
        for pi in self.running():
            if pi.process.poll() is not None:
                raise Violation("agentd runs", f"{pi.name}: {pi.log_tail(5)}")

    def freeze(self, pis):
        """A frozen singleton would keep its lock, and a frozen Pi's kernel would answer."""
        super().freeze(pis)
        flock.kill_all(pid for pi in pis for name, pid in pi.processes() if name == "only.0")
        self.set_links(pis, "down")

    def power_off(self, *pis):
        self.check_agents()
        for pi in pis:
            pi.is_on = False
        super().power_off(*pis)

    def power_on(self, pi):
        pi.change_boot_id()
        super().power_on(pi)
        pi.is_on = True

    def set_links(self, pis, state):
        self.inside("ap", "ip", "-batch", "-",
                    input="".join(f"link set port-{pi.name} {state}\n" for pi in pis))
