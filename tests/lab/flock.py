"""A flock of real agents in network namespaces, for the tests beside this file.

Each test program is a unittest of its own and is given the folder of the programs:
    /usr/bin/python3 tests/lab/test_push.py build/debug/bin [TestCase.test_name ...]
The network is that of provisioning/lab.sh under a prefix of this process, so that programs can run
side by side. Nothing waits for a time to pass: conditions are polled, with a bound."""

import ctypes
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
import steps
from agentd_unit import AGENTD_ENVIRONMENT
from catalog_files import copy_app
from cluster_yaml import CLUSTER, OLD_DEFAULTS
from control_groups import remove_groups
from documents import VIP, fixture, http_workload, workload
from polling import WAIT_S, NoAnswer, eventually
from proc import find_workloads, kill_all, survives_sigterm
from reachable import for_every_user

ROOT = Path(__file__).resolve().parents[2]
LAB = ROOT / "provisioning/lab.sh"
ADDRESS = {"ap": "10.77.0.1", "pi1": "10.77.0.11", "pi2": "10.77.0.12", "pi3": "10.77.0.13",
           "client": "10.77.0.100"}
PORT = 8801
LIMIT_S = 1780  # of a whole program, so that it ends in order before ctest ends it
LOG_LINES = 40
# Below /tmp, a workload's private /tmp would hide what it can see in /var/lib/covey.
STATE_PARENT = "/srv"

# A lease of the default length ends when an agent gets no processor for a quarter of a second.
LONG_LEASES = "lease_min: 4s\n"
# By default, an agent is also called dead after a second. Releases before 0.5 refuse this key.
SLOW_TIMERS = LONG_LEASES + "member_timeout_seconds: 4\n"

# What these commands of agentctl print as JSON. Tests poll them, and a request costs a tenth of a
# process.
PATHS = {("status",): "/v1/status", ("members",): "/v1/members", ("vip",): "/v1/vips",
         ("apps",): "/v1/apps?pods=1"}
ANSWER_S = 15  # as agentctl waits

# OpenSSH's default, sntrup761, costs 0.4 s of processor time for each connection.
SSH_KEX = "KexAlgorithms curve25519-sha256\n"

programs = None  # the folder of agentd, agentctl and the workloads; set by main()
leases = ""  # for an agent.yaml that sets no length; main() sets it, so benchmarks keep the default


def run(*command, check=True, **options):
    result = subprocess.run([str(word) for word in command], text=True, capture_output=True,
                            **options)
    if check and result.returncode != 0:
        raise AssertionError(f"{' '.join(map(str, command))} ended with {result.returncode}:\n"
                             f"{result.stdout}{result.stderr}")
    return result


def lab(function, *arguments, pis=("pi1", "pi2")):
    run("bash", "-c", f'. "$0" && LAB_PIS=({" ".join(pis)}) && "$@"', LAB, function, *arguments)


class Pi:
    """One node: its configuration, its agent and what that says."""

    kubeconfig = "/nonexistent/kubeconfig"  # a k3s of this machine is none of theirs

    def __init__(self, flock, name):
        self.flock = flock
        self.name = name
        self.address = ADDRESS[name]
        self.folder = flock.folder / name
        self.state = self.folder / "state"
        self.run = flock.run_folder / name
        self.repository = self.state / "flock.git"
        self.config = self.folder / "agent.yaml"
        self.log = self.folder / "agentd.log"
        self.process = None
        self.folder.mkdir()
        self.write_config()

    def write_config(self, extra=""):
        self.config.write_text(f"node: {self.name}\ninterface: wlan0\n"
                               f"state_dir: {self.state}\nrun_dir: {self.run}\n"
                               f"workload_path: {programs}:/usr/bin:/bin\n"
                               f"kubeconfig: {self.kubeconfig}\n{extra}"
                               + ("" if "lease_m" in extra else f"\n{leases}"))

    def spawn(self, *arguments):
        """agentd in this Pi's network, with other arguments: as start, but for starts that fail."""
        return run(*self.inside(programs / "agentd", *arguments), check=False, timeout=WAIT_S)

    def inside(self, *command):
        return ["nsenter", f"--net=/run/netns/{self.flock.prefix}-{self.name}", "--", *command]

    def start(self, wait=True):
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(
                [str(word) for word in self.inside(programs / "agentd", "--config", self.config)],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True,
                env={**os.environ, **AGENTD_ENVIRONMENT, **self.flock.bus(self.name)})
        if not wait:
            return
        eventually(lambda: self.ctl("status").status != 4 or self.process.poll() is not None,
                   lambda: f"agentd of {self.name} does not answer: {self.log_tail(5)}")
        if self.process.poll() is not None:
            raise AssertionError(f"agentd of {self.name} ended: {self.log_tail(5)}")

    def kill(self, number=signal.SIGKILL):
        """Ends the agent alone and returns its exit status; the workloads go on."""
        self.process.send_signal(number)
        return self.process.wait(WAIT_S)

    def erase(self):
        """Removes the folders of a killed agent, in which its shims or git may still be writing."""
        def gone():
            for folder in (self.state, self.run):
                shutil.rmtree(folder, ignore_errors=True)
            return not self.state.exists() and not self.run.exists()

        eventually(gone, f"the folders of {self.name} cannot be removed")

    def ctl(self, *arguments, **options):
        result = run(programs / "agentctl", "--socket", self.run / "agent.sock", *arguments,
                     check=False, **options)
        result.status = result.returncode
        return result

    def get(self, path):
        """A document of the control socket. Raises NoAnswer, as do the methods that use it."""
        try:
            with socket.socket(socket.AF_UNIX) as agent, agent.makefile("rb") as answer:
                agent.settimeout(ANSWER_S)
                agent.connect(str(self.run / "agent.sock"))
                agent.sendall(f"GET {path} HTTP/1.0\r\n\r\n".encode())
                head, _, body = answer.read().partition(b"\r\n\r\n")
        except OSError as error:
            raise NoAnswer(f"{self.name} does not answer {path}: {error}") from None
        is_whole = f"content-length: {len(body)}".encode() in head.lower().split(b"\r\n")
        if head[9:12] != b"200" or not is_whole:
            raise NoAnswer(f"{self.name} answers {path} with {head[9:12]} {body[:200]}")
        return json.loads(body)

    def text(self, *arguments):
        """What a command prints. It may fail, as "status" does, but not without printing."""
        result = self.ctl(*arguments)
        if result.status != 0 and not result.stdout:
            raise NoAnswer(f"agentctl {arguments} on {self.name}: {result.stderr}")
        return result.stdout

    def json(self, *arguments):
        """The document that a command prints, also if its exit status reports bad health."""
        if arguments in PATHS:
            return self.get(PATHS[arguments])
        return json.loads(self.text("-o", "json", *arguments))

    def status(self):
        return self.json("status")

    def headline(self):
        return f"{self.name} says: {self.status()['headline']}"

    def items(self, command):
        return self.json(command)["items"]

    def items_of(self, *command):
        return self.json(*command)["items"]

    def newest_copy(self, name):
        """The id of the newest copy or dump of a workload."""
        return self.items_of("data", "list", name)[0]["copies"][0]["id"]

    def member(self, name):
        """A node as this one sees it."""
        return next((m for m in self.items("members") if m["name"] == name), None)

    def commit(self):
        own = self.member(self.name)
        return own["commit"] if own else {}

    def app(self, name):
        return next((a for a in self.items("apps") if a["name"] == name), None)

    def instances(self, app=None):
        """Instances on living nodes as this node sees them, by name; of one app or of all."""
        return {i["name"]: i for a in self.items("apps") if app in (None, a["name"])
                for i in a["instances"] if i["nodeAlive"]}

    def vip(self):
        return next(iter(self.items("vip")), {})

    def pending(self):
        """The work that this node has not finished: a list of (code, subject). A release before 0.5
        shows only its health check."""
        own = next(node for node in self.items("members") if node["self"])
        if re.match(r"0\.[0-4]\.", own["version"]):
            return [("commit", own["name"])] if own["commit"]["health"] in ("trying", "ready") else []
        return [(item["code"], item["subject"])
                for item in self.get(f"/v1/pending?node={own['name']}")["items"]]

    def dropped(self):
        return self.status()["wire"]["dropped"]

    def events(self, count=200):
        """What this node has seen itself."""
        return [f"{e['severity']} {e['subject']}: {e['text']}"
                for e in self.json("events", "-n", str(count), "--node", self.name)["items"]]

    def has_event(self, *words):
        return [e for e in self.events() if all(word in e for word in words)]

    def addresses(self):
        """What stands on wlan0."""
        def shown():  # nothing at all when it changed while it was listed
            return json.loads(run("ip", "-n", f"{self.flock.prefix}-{self.name}", "-j", "address",
                                  "show", "dev", "wlan0").stdout)

        link = eventually(shown, f"ip shows no wlan0 on {self.name}")[0]
        return [a["local"] for a in link["addr_info"] if a["family"] == "inet"]

    def processes(self):
        return find_workloads(self.state, self.process and self.process.pid)

    def log_tail(self, lines=LOG_LINES):
        return "\n".join(self.log.read_text(errors="replace").splitlines()[-lines:])


class Flock:
    """The network, Pis with running agents, and a working copy of the desired state."""

    names = ("pi1", "pi2")
    make_pi = Pi
    last_push = None  # the Pi and the commit
    configs = {}  # what stands in their agent.yaml besides
    run_in_memory = False  # agentd writes files with secrets only to a tmpfs
    label = ""  # tells two flocks of one program apart

    def __init__(self, found=True):
        program = Path(sys.argv[0]).stem.removeprefix("test_")
        self.prefix = f"covey-lab-{program}{self.label}-{os.getpid()}"
        self.folder = Path(tempfile.mkdtemp(prefix="covey-lab-", dir=STATE_PARENT))
        self.folder.chmod(0o755)  # workloads run as users of their own
        self.desired = self.folder / "desired"
        self.run_folder.mkdir()
        self.sockets = []
        self.logins = {}
        self.pis = [self.make_pi(self, name) for name in self.names]
        self.pi1, self.pi2 = self.pis[:2]
        for pi in self.pis:
            pi.write_config(self.configs.get(pi.name, ""))
        try:
            self.mount_run_folder()
            lab("lab_up", self.prefix, pis=self.names)
            self.git("init", "-q", "-b", "main", self.desired, folder=self.folder)
            if found:
                self.form()
        except BaseException:
            self.down()
            raise

    @property
    def run_folder(self):
        return self.folder / "run"

    def mount_run_folder(self):
        """With the flags that Debian's initramfs gives /run."""
        source = ["-t", "tmpfs", "-o", "mode=755", "tmpfs"] if self.run_in_memory else ["--bind", self.run_folder]
        run("mount", "-o", "nodev,nosuid,noexec", *source, self.run_folder)

    def form(self):
        for pi in self.pis:
            pi.start()
        self.must(self.pi1, "init")
        for pi in self.pis[1:]:
            token = self.must(self.pi1, "token", "create").stdout
            self.must(pi, "join", "-", input=token)
        self.settle()

    def await_votes(self):
        """Until every running Pi has voted for the holder of a virtual IP, and may claim a lease
        alone. The protocol forbids both for a time after a boot or a join."""
        pis = [pi for pi in self.pis if pi.process.poll() is None]

        def all_vote(vip):
            return {vote["voter"] for vote in vip["votes"] if vote["grantedMs"]} \
                >= {pi.name for pi in pis}

        eventually(lambda: any(all_vote(vip) for pi in pis for vip in pi.items("vip")),
                   lambda: [pi.items("vip") for pi in pis], 2 * WAIT_S)
        for pi in pis:
            eventually(lambda pi=pi: pi.json("members").get("leaseWaitMs") == 0, pi.headline)

    @staticmethod
    def must(pi, *arguments, **options):
        result = pi.ctl(*arguments, **options)
        if result.status != 0:
            raise AssertionError(f"agentctl {' '.join(arguments)} on {pi.name}: {result.stderr}")
        return result

    def other(self, pi):
        return self.pi2 if pi is self.pi1 else self.pi1

    def settle(self, commit=None, pis=None, despite=()):
        """Until these Pis (all of them) see all members, the commit applied and all healthy, and
        have no pending work. @despite has the codes of work that the test itself holds up."""
        pis = pis or self.pis
        ignored = {"verification", *despite}  # at idle priority, it may get no processor

        def is_healthy(pi):
            status = pi.status()
            alive = [node for node in status["nodes"] if node["state"] == "alive"]
            return status["health"] == "ok" and len(alive) >= len(self.pis) and all(
                node["role"] == "witness" or node["commit"]["commit"].startswith(commit or "")
                for node in alive)

        def is_settled(pi):
            return is_healthy(pi) and all(code in ignored for code, _ in pi.pending())

        eventually(lambda: all(map(is_settled, pis)),
                   lambda: [(pi.headline(), pi.pending()) for pi in pis], 2 * WAIT_S)

    # ---- the desired state ----

    def git(self, *arguments, folder=None, check=True):
        return run("git", "-C", folder or self.desired, "-c", "user.name=lab", "-c",
                   "user.email=lab@covey.invalid", "-c", "maintenance.auto=false", *arguments,
                   check=check,
                   env={**os.environ, "GIT_CONFIG_GLOBAL": "/dev/null", "GIT_CONFIG_NOSYSTEM": "1"})

    def write(self, files, message="a change", folder=None):
        """Commits files (path: text, or None to remove) and returns the commit's id."""
        for path, text in files.items():
            file = (folder or self.desired) / path
            if text is None:
                file.unlink(missing_ok=True)
            else:
                file.parent.mkdir(parents=True, exist_ok=True)
                file.write_text(text)
        self.git("add", "-A", folder=folder)
        self.git("commit", "-q", "--allow-empty", "-m", message, folder=folder)
        return self.git("rev-parse", "HEAD", folder=folder).stdout.strip()

    def push(self, files, to=None, message="a change"):
        """Writes, pushes and returns the commit's id; fails when the push is refused. What is
        taken away is meant so."""
        if None in files.values():
            message += "\n\nAllow-Empty: yes"
        commit = self.write(files, message)
        self.await_last_push(to or self.pi1)
        result = self.push_head(to)
        if result.returncode != 0:
            raise AssertionError(f"the push was refused: {result.stderr}")
        self.last_push = (to or self.pi1, commit)
        return commit

    def await_last_push(self, pi):
        """Until @pi has fetched the commit that another Pi took last, or has lost that Pi. Git
        refuses a push during which the branch moves. A paused agent seems dead, but ping tells."""
        source, commit = self.last_push or (pi, None)
        ping = ("ping", "-c", "1", "-W", "0.2", source.address)

        def fetched():
            return self.git("merge-base", "--is-ancestor", commit, "main", folder=pi.repository,
                            check=False).returncode == 0

        def is_lost():
            if pi.process.poll() is not None:  # it fetches nothing
                return True
            state = (pi.member(source.name) or {}).get("state")
            if source.process.poll() is None and state in ("suspect", "dead"):
                return run(*pi.inside(*ping), check=False).returncode != 0
            return source.process.poll() is not None or state != "alive"

        if source is not pi:
            eventually(lambda: fetched() or is_lost(),
                       lambda: f"{pi.name} does not fetch {commit}. {pi.headline()}")

    def push_head(self, to=None, *options, reference="HEAD:main"):
        """Returns when the commit is accepted, without waiting for its health check."""
        words = ("-q", *options, (to or self.pi1).repository, reference)
        result = self.git("push", "-o", "no-wait", *words, check=False)
        if "does not support push options" in result.stderr:  # an earlier release never waits
            result = self.git("push", *words, check=False)
        return result

    def switch_on(self, *apps):
        """Copies apps of the example into the working copy and switches them on."""
        for app in apps:
            copy_app(app, self.desired)
        self.keys = self.folder / "flock.keys"
        self.keys.write_text(self.must(self.pi1, "secret", "keys").stdout)
        return self.run_switch_on(*apps)

    def run_switch_on(self, *apps):
        """Returns what the script prints. self.logins gets "user:password" by NAME of NAME.local."""
        said = run(ROOT / "tests/lab/enable_example.sh", self.desired, *apps, env={
            **os.environ, "PATH": f"{programs}:{os.environ['PATH']}", "KEYS": str(self.keys)}).stdout
        for name, user, password in re.findall(r"//(\w+)\.local/ asks for user (\w+), password (\S+)", said):
            self.logins[name] = f"{user}:{password}"
        return said

    def apply(self, files, to=None, despite=()):
        """Pushes, and waits until the commit is good and all Pis have settled."""
        commit = self.push(files, to)
        self.settle(commit, despite=despite)
        return commit

    # ---- the network ----

    def bus(self, host):
        """The environment with a host's own system bus, which lab/names.py starts: never the machine's,
        whose avahi-daemon would take the flock's names."""
        return {"DBUS_SYSTEM_BUS_ADDRESS": f"unix:path={self.folder}/bus-{host}"}

    def inside(self, host, *command, check=True, **options):
        return run("ip", "netns", "exec", f"{self.prefix}-{host}", *command, check=check, **options)

    def socket(self, host, *kind):
        """A socket that lives in the network of a host."""
        libc = ctypes.CDLL(None, use_errno=True)
        with open("/proc/self/ns/net", "rb") as own, \
                open(f"/run/netns/{self.prefix}-{host}", "rb") as there:
            if libc.setns(there.fileno(), 0) != 0:
                raise OSError(ctypes.get_errno(), "setns")
            try:
                made = socket.socket(*kind)
            finally:
                libc.setns(own.fileno(), 0)
        self.sockets.append(made)
        return made

    def power_off(self, *pis):
        """A power cut: their processes, links and run folders are gone."""
        cuts = "".join(f"link set port-{pi.name} down\n" for pi in pis)
        self.inside("ap", "ip", "-batch", "-", input=cuts)  # together, and with no last packet
        for pi in pis:
            lab("lab_host_down", self.prefix, pi.name)
            pi.process.wait(WAIT_S)
            shutil.rmtree(pi.run, ignore_errors=True)

    def power_on(self, pi):
        lab("lab_host_up", self.prefix, pi.name)
        pi.start()

    def cut(self, one=None, others=None, only=""):
        """The access point carries nothing between these Pis (pi1 and pi2), but each still reaches
        the gateway. @only: an nftables match for the frames to drop, instead of all."""
        one = one or self.pi1
        rules = ("add table bridge cut\nadd chain bridge cut forward "
                 "{ type filter hook forward priority 0; }\n")
        for other in others or [self.pi2]:
            for a, b in ((one, other), (other, one)):
                rules += (f"add rule bridge cut forward iifname port-{a.name} "
                          f"oifname port-{b.name} {only} drop\n")
        self.inside("ap", "nft", "-f", "-", input=rules)

    def heal(self):
        self.inside("ap", "nft", "delete", "table", "bridge", "cut")

    def owner(self):
        """The Pi that both name as holder of the virtual address."""
        def agreed():
            names = {pi.vip().get("owner") for pi in self.pis}
            return len(names) == 1 and next((pi for pi in self.pis if pi.name in names), None)

        return eventually(agreed, lambda: [pi.vip() for pi in self.pis])

    def hand_to(self, pi, name="front"):
        """Moves a virtual IP to @pi, and returns @pi. With CLUSTER, it stays there. A move is
        refused until the address has a holder and @pi may vote."""
        def handed():
            is_here = any(vip["here"] and name in (vip["name"], vip["address"])
                          for vip in pi.items("vip"))
            return (is_here or pi.ctl("vip", "move", name, pi.name).status == 0) and pi

        return eventually(handed, lambda: pi.items("vip"), 2 * WAIT_S)

    def pings(self, address, during, after=50):
        """Pings from the client every 20 ms while during() runs, and until more are answered after
        it. Returns how many were sent, and how many were not answered."""
        log = self.folder / "pings"
        with open(log, "wb") as output:
            ping = subprocess.Popen(
                ["nsenter", f"--net=/run/netns/{self.prefix}-client", "ping", "-n", "-i", "0.02",
                 address], stdout=output, stderr=output, start_new_session=True)
        try:
            def answered():
                return log.read_text().count(" bytes from ")

            eventually(lambda: answered() > 10, f"{address} does not answer")
            during()
            before = answered()
            eventually(lambda: answered() >= before + after, f"{address} does not answer any more")
        finally:
            ping.send_signal(signal.SIGINT)
            ping.wait(WAIT_S)
        # ping's summary counts a request as lost if the signal comes before it reads the answer.
        answers = {int(n) for n in re.findall(r"bytes from .* icmp_seq=(\d+)", log.read_text())}
        return max(answers), max(answers) - len(answers)

    def down(self):
        for opened in self.sockets:
            opened.close()
        lab("lab_down", self.prefix, pis=self.names)
        for pi in self.pis:
            if pi.process is not None:
                pi.process.wait(WAIT_S)
        run("umount", "--lazy", self.run_folder, check=False)
        shutil.rmtree(self.folder, ignore_errors=True)
        remove_groups(self.folder)


class Three(Flock):
    names = ("pi1", "pi2", "pi3")


class FlockTest(unittest.TestCase):
    """Tests that share one flock. The end of the agents' logs is shown when one of them fails."""

    make = Flock
    found = True  # whether the two Pis are a flock already

    @classmethod
    def setUpClass(cls):
        cls.flock = cls.make(cls.found)
        cls.addClassCleanup(cls.flock.down)
        cls.pi1, cls.pi2 = cls.flock.pis[:2]
        cls.set_up_cluster()
        cls.prepare()

    @classmethod
    def set_up_cluster(cls):
        """For a base class, so that its tests need not call its prepare()."""

    @classmethod
    def prepare(cls):
        """Once, before the tests."""

    def run(self, result=None):
        before = len(result.failures) + len(result.errors)
        super().run(result)
        if len(result.failures) + len(result.errors) == before:
            return
        for pi in self.flock.pis:
            if pi.log.exists():
                print(f"---- {pi.name}, {self.id()}\n{pi.log_tail()}", file=sys.stderr)


def out_of_time(_number, _frame):
    raise TimeoutError(f"the tests take longer than {LIMIT_S} s")


def main(timers=SLOW_TIMERS):
    global programs, leases
    if len(sys.argv) < 2 or not Path(sys.argv[1], "agentd").exists():
        sys.exit(f"usage: {sys.argv[0]} FOLDER-OF-PROGRAMS [TESTS]")
    programs = for_every_user(Path(sys.argv[1]).resolve())
    leases = timers
    lab("lab_possible")
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: sys.exit(1))
    signal.signal(signal.SIGALRM, out_of_time)
    signal.alarm(LIMIT_S)
    steps.main("-v", "-f", *sys.argv[2:])
