"""The campaign's Pis: slow ext4 cards, a new boot id at each start, and commands that run on a Pi
and so end with its power."""

import contextlib
import ctypes
import os
import subprocess
import threading
import time
import uuid

import app_lab
import card_lab
import flock
import wifi_lab
from flock import run

COMMAND_S = 600  # a command that takes longer hangs
CLONE_NEWNS = 0x20000
HAS_SLOW_CARDS = card_lab.BLKIO.exists()
ON_PI = """#!/bin/sh
exec nsenter --net=/run/netns/{prefix}-"${{1#covey@}}" sh {folder}/sshd "$@"
"""
WITH_BOOT_ID = 'mount --bind "$0" /proc/sys/kernel/random/boot_id; exec "$@"'
IN_GROUP = 'echo $$ >"$0/cgroup.procs"; exec "$@"'


class Violation(AssertionError):
    """The cluster has broken the promise @check."""

    def __init__(self, check, detail):
        super().__init__(f"{check}: {detail}")
        self.check = check


def require(condition, check, detail):
    if not condition:
        raise Violation(check, detail)


def hide_mounts():
    """No other process of the machine can then reach a card that hangs."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNS) != 0:
        raise OSError(ctypes.get_errno(), "unshare")
    run("mount", "--make-rslave", "/")
    run("mount", "--make-rshared", "/")  # with the agents' own namespaces


class Pi(flock.Pi):
    is_on = True
    card_fault = None  # the function of faults.py, while that lasts

    def __init__(self, house, name):
        super().__init__(house, name)
        self.card_hold, self.wifi_hold = contextlib.ExitStack(), contextlib.ExitStack()
        self.change_boot_id()

    def change_boot_id(self):
        (self.folder / "boot_id").write_text(f"{uuid.uuid4()}\n")

    def inside(self, *command):
        if command[0] == flock.programs / "agentd":
            command = ("unshare", "--mount", "--propagation", "slave", "sh", "-ec", WITH_BOOT_ID,
                       self.folder / "boot_id", *command)
            if HAS_SLOW_CARDS:
                command = ("sh", "-ec", IN_GROUP, card_lab.make_group(self), *command)
        return super().inside(*command)

    def start(self, wait=True):
        if HAS_SLOW_CARDS:
            card_lab.slow_down(self)
        if self.address not in self.addresses():  # the lab boots a Pi with its first address
            wifi_lab.change_address(self, flock.ADDRESS[self.name])
        super().start(wait)

    def release_card(self):
        self.card_hold.close()
        self.card_fault = None


class House(card_lab.Flock):
    make_pi = Pi
    card_size = "3G"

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
            if pi.process.poll() is not None and not pi.card_fault:
                raise Violation("agentd runs", f"{pi.name}: {pi.log_tail(5)}")

    def freeze(self, pis):
        """A frozen singleton would keep its lock, and a frozen Pi's kernel would answer."""
        super().freeze(pis)
        flock.kill_all(pid for pi in pis for name, pid in pi.processes() if name == "only.0")
        self.set_links(pis, "down")
        for pi in pis:
            pi.release_card()
            pi.wifi_hold.close()

    def power_off(self, *pis):
        self.check_agents()
        for pi in pis:
            pi.is_on = False
        super().power_off(*pis)

    def power_on(self, pi):
        pi.change_boot_id()
        super().power_on(pi)
        pi.is_on = True

    def take_card_out(self, pi):
        """The Pi is off afterwards, and has an empty card."""
        if pi.is_on:
            self.power_off(pi)
        card_lab.replace(pi, self.card_size)

    def down(self):
        for pi in self.pis:
            pi.release_card()
            pi.wifi_hold.close()
        super().down()

    def set_links(self, pis, state):
        self.inside("ap", "ip", "-batch", "-",
                    input="".join(f"link set port-{pi.name} {state}\n" for pi in pis))
