"""The campaign's Pis: slow ext4 cards, a new boot id at each start, and commands that run on a Pi
and so end with its power."""

import contextlib
import ctypes
import os
import re
import shutil
import signal
import subprocess
import tempfile
import threading
import time
import uuid
from pathlib import Path

import app_lab
import card_lab
import flock
import wifi_lab
from flock import run

COMMAND_S = 600  # a command that takes longer hangs
SHUTDOWN_S = 300  # as in covey-shutdown.service
CLONE_NEWNS = 0x20000
HAS_SLOW_CARDS = card_lab.BLKIO.exists()
AGE = re.compile(r"\d+ (s|min)\b")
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
    is_without_agent = False  # the test has ended it
    card_fault = None  # the function of faults.py, while that lasts

    def __init__(self, house, name):
        super().__init__(house, name)
        self.card_hold, self.wifi_hold = contextlib.ExitStack(), contextlib.ExitStack()
        self.card_lock = threading.Lock()  # it is held while a power cut unmounts the card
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
        if self.flock.link_mbit:
            run(*self.inside("tc", "qdisc", "replace", "dev", "wlan0", "root", "tbf", "rate",
                             f"{self.flock.link_mbit}mbit", "burst", "256k", "latency", "100ms"))
        super().start(wait)
        self.is_without_agent = False

    def release_card(self):
        self.card_hold.close()
        self.card_fault = None


class House(card_lab.Flock):
    make_pi = Pi

    def __init__(self, count, card_size="3G", link_mbit=0):
        """@link_mbit limits what each Pi sends; 0: nothing does."""
        self.card_size, self.link_mbit = card_size, link_mbit
        self.names = flock.Three.names[:count]
        self.namespace_lock = threading.Lock()
        super().__init__()
        self.diary = self.folder / "diary.log"
        self.ssh = self.folder / "ssh"
        self.ssh.write_text(app_lab.SSH.format(
            folder=self.folder, programs=flock.programs, run=self.run_folder, prefix=self.prefix))
        self.ssh.chmod(0o755)
        os.environ.update(GIT_SSH=str(self.ssh), GIT_SSH_VARIANT="simple",
                          GIT_CONFIG_GLOBAL="/dev/null")
        os.environ.pop("GIT_SSH_COMMAND", None)

    def note(self, text):
        with open(self.diary, "a") as diary:
            diary.write(f"{time.strftime('%H:%M:%S')} {text}\n")

    def note_change(self, before, text):
        """Returns @text. An age that only grows would fill the diary."""
        if AGE.sub("", str(before)) != AGE.sub("", text):
            self.note(text)
        return text

    def socket(self, host, *kind):
        """For any thread. The caller closes the socket."""
        with self.namespace_lock:
            super().socket(host, *kind)
            return self.sockets.pop()

    def find(self, name):
        return self.pis[self.names.index(name)]

    def running(self):
        return [pi for pi in self.pis if pi.is_on]

    def head(self, pi):
        return self.git("rev-parse", "main", folder=pi.repository).stdout.strip()

    def keep_evidence(self, *commands):
        """Returns a folder with the diary, each agent's log, and what @commands print on each Pi.
        {pi} in a command is the Pi's name."""
        folder = Path(tempfile.mkdtemp(prefix="covey-soak-"))
        shutil.copy(self.diary, folder)
        for pi in self.pis:
            shutil.copy(pi.log, folder / f"{pi.name}.log")
            (folder / f"{pi.name}.json").write_text(pi.ctl("-o", "json", "status").stdout)
            (folder / f"{pi.name}.txt").write_text("\n".join(
                pi.ctl(*words.format(pi=pi.name).split()).stdout for words in commands))
        return folder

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

    def commit_app(self, name, files, message):
        """To the app's own repository. Returns the commit."""
        folder = self.folder / "own" / name
        if not folder.exists():
            self.git("init", "-q", "-b", "main", folder, folder=self.folder)
        return self.write(files, message, folder=folder)

    def push_app(self, pi, name, commit, label):
        """Returns what Git says."""
        return self.type(f"git push {pi.name}:{name} ({label})", "git", "-C",
                         self.folder / "own" / name, "push", f"covey@{pi.name}:{name}.git",
                         f"{commit}:refs/heads/main").stderr

    # ---- power ----

    def check_agents(self):
        for pi in self.running():
            if pi.process.poll() is not None and not (pi.card_fault or pi.is_without_agent):
                raise Violation("agentd runs", f"{pi.name}: {pi.log_tail(5)}")

    def kill_agent(self, pi):
        self.note(f"agentd of {pi.name} is killed")
        pi.is_without_agent = True
        pi.kill()

    def shut_down(self, pi):
        """As systemd does. The power stays on."""
        self.note(f"{pi.name} shuts down")
        pi.is_without_agent = True
        pi.process.send_signal(signal.SIGPWR)
        with contextlib.suppress(subprocess.TimeoutExpired):
            pi.process.wait(SHUTDOWN_S)
        require(pi.process.poll() == 0, "commands end", f"the shutdown: {pi.log_tail(5)}")
        card_lab.sync(pi)

    def freeze(self, pis):
        """A frozen singleton would keep its lock, and a frozen Pi's kernel would answer. The kernel
        would also write to a large card for as long as its snapshot takes."""
        super().freeze(pis)
        flock.kill_all(pid for pi in pis for name, pid in pi.processes() if name == "only.0")
        self.set_links(pis, "down")
        for pi in pis:
            pi.release_card()
            pi.wifi_hold.close()
            card_lab.give_errors(pi)

    def power_off(self, *pis):
        self.check_agents()
        with contextlib.ExitStack() as locks:
            for pi in pis:
                locks.enter_context(pi.card_lock)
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
