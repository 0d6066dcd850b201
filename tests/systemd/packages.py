"""Run by tests/systemd/packages in a Debian that never had Covey: the packages' whole life.
Each test begins where the one before it ended."""

import contextlib
import hashlib
import json
import os
import platform
import re
import shutil
import subprocess
import sys
import time
import unittest
from collections.abc import Callable, Iterator
from pathlib import Path

import polling  # tests/lib/polling.py, which is copied beside this file

WAIT_S = 20
HERE = Path("/opt/check")
PACKAGE = next(HERE.glob("covey_*.deb"))
RELEASED = HERE / "released.deb"  # the package of the previous release
CONFIG = Path("/etc/covey/agent.yaml")
STATE = Path("/var/lib/covey")
KEY = Path("/var/tmp/key")
SSH = f"ssh -i {KEY} -o BatchMode=yes -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null"
WORK = Path("/var/tmp/desired")
BACKUP = Path("/var/tmp/pi1.backup")
PASSPHRASE = "three small words"
ADDRESS = "10.77.0.200"
DESIRED = {
    "cluster.yaml": f"""apiVersion: covey.dev/v1
kind: Cluster
metadata: {{name: home}}
spec:
  pool: {ADDRESS}-{ADDRESS}
""",
    "apps/x/ticker.yaml": """apiVersion: covey.dev/v1
kind: Workload
metadata: {name: ticker}
spec:
  command: [/bin/sh, -c, "n=0; while :; do n=$((n+1)); echo $n; sleep 0.1; done"]
""",
    "apps/x/address.yaml": """apiVersion: covey.dev/v1
kind: VirtualIP
metadata: {name: front}
spec: {mode: solo}
""",
}
K3S = """apiVersion: covey.dev/v1
kind: K3s
metadata: {name: home}
spec: {servers: [NODE], version: v1.34.3+k3s1}
"""
K3S_PROGRAM = """#!/bin/sh
[ "$1" = server ] || exec echo k3s version v1.34.3+k3s1
touch /etc/k3s-may-write
cat /etc/rancher/k3s/config.yaml.d/covey.yaml
exec python3 -c 'import os, signal, socket
socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM).sendto(b"READY=1", os.environ["NOTIFY_SOCKET"])
signal.pause()'
"""
ROUTE = """apiVersion: covey.dev/v1
kind: Workload
metadata: {name: web}
spec:
  command: [/usr/bin/python3, -m, http.server, -d, /usr/share/covey, "5000"]
  listen: all
  ports: [{name: http, port: 5000}]
---
apiVersion: covey.dev/v1
kind: Route
metadata: {name: web}
spec:
  hosts: [web.local]
  service: {name: web}
"""
OUTSIDE = ("ip", "netns", "exec", "witness")
figures: dict[str, float] = {}


def eventually(condition: Callable[[], object], what: Callable[[], str]) -> object:
    return polling.eventually(condition, what, WAIT_S, pause=0.02)  # some waits are timed


def run(*command: object, check: bool = True, **options: object) -> subprocess.CompletedProcess:
    result = subprocess.run([str(c) for c in command], capture_output=True, text=True, **options)
    if check and result.returncode != 0:
        raise AssertionError(f"{' '.join(map(str, command))}: {result.stderr or result.stdout}")
    return result


def journal() -> str:
    return run("journalctl", "-u", "agentd", "--no-pager", "-n", "30").stdout


def ctl(*arguments: str, check: bool = True) -> subprocess.CompletedProcess:
    return run("agentctl", *arguments, check=check)


def ticker() -> dict:
    apps = json.loads(ctl("apps", "-o", "json", check=False).stdout or '{"items": []}')
    return next((i for a in apps["items"] for i in a["instances"] if i["name"] == "ticker.0"), {})


def has_address() -> bool:
    return ADDRESS in run("ip", "-4", "address").stdout


def install(file: Path) -> str:
    result = run("apt-get", "install", "-y", file,
                 env={**os.environ, "DEBIAN_FRONTEND": "noninteractive"})
    return result.stdout + result.stderr


def push() -> None:
    run("git", "-C", WORK, "add", "-A")
    run("git", "-C", WORK, "-c", "user.name=c", "-c", "user.email=c@c.invalid", "commit", "-qm",
        "x", "--allow-empty")
    run("git", "-C", WORK, "push", "-q", "covey@127.0.0.1:flock.git", "main",
        env={**os.environ, "GIT_SSH_COMMAND": SSH})


def repack(package: Path, version: str, folder: Path) -> Path:
    """Under another version, where {} is its own."""
    tree = Path("/var/tmp/tree")
    run("dpkg-deb", "-R", package, tree)
    control = tree / "DEBIAN/control"
    control.write_text(re.sub("(?m)(?<=^Version: ).*", lambda own: version.format(own[0]),
                              control.read_text()))
    run("dpkg-deb", "-Znone", "-b", tree, folder / package.name)
    shutil.rmtree(tree)
    return folder / package.name


def offer_updates(*names: str) -> None:
    """The only source of packages, which looks like Debian's own, has later versions of these."""
    folder = Path("/var/tmp/updates")
    folder.mkdir()
    index = ""
    for name in names:
        file = repack(next(HERE.glob(f"{name}_*.deb")), "{}+later", folder)
        index += (f"{run('dpkg-deb', '-f', file).stdout}Filename: ./{file.name}\n"
                  f"Size: {file.stat().st_size}\n"
                  f"SHA256: {hashlib.sha256(file.read_bytes()).hexdigest()}\n\n")
    (folder / "Packages").write_text(index)
    (folder / "Release").write_text(
        f"Origin: Debian\nLabel: Debian\nDate: Sat, 01 Jan 2000 00:00:00 UTC\n"
        f"Codename: {platform.freedesktop_os_release()['VERSION_CODENAME']}\nSHA256:\n"
        f" {hashlib.sha256(index.encode()).hexdigest()} {len(index.encode())} Packages\n")
    shutil.rmtree("/etc/apt/sources.list.d")
    Path("/etc/apt/sources.list").write_text(f"deb [trusted=yes] copy:{folder} ./\n")
    run("apt-get", "update", "--error-on=any")


def version(package: str) -> str:
    return run("dpkg-query", "-W", "-f", "${Version}", package).stdout


def agent_program() -> Path:
    pid = run("systemctl", "show", "agentd", "--value", "-pMainPID").stdout.strip()
    return Path(f"/proc/{pid}/exe")


def processes(pattern: str) -> list[str]:
    """But for the witness' own, which are in the unit of these tests."""
    lines = run("ps", "-ww", "-eo", "pid,cgroup:200,args").stdout.splitlines()
    return [line for line in lines if re.search(pattern, line.split(maxsplit=2)[2])
            and "check.service" not in line]


def proxy_answers() -> bool:
    return run(*OUTSIDE, sys.executable, "-c", "import urllib.request as u; u.urlopen(u.Request("
               f"'http://{ADDRESS}/', headers={{'Host': 'web.local'}}), timeout=2)",
               check=False).returncode == 0


def create_cluster() -> None:
    """With the lab's long leases: a busy machine can pause an agent beyond a default one."""
    CONFIG.write_text(CONFIG.read_text() + "lease_min: 4s\n")
    run("systemctl", "restart", "agentd")
    ctl("init")


def start_witness() -> subprocess.Popen:
    """A node that only votes, at the other end of wlan0: one alone holds no address."""
    folder = Path("/var/tmp/witness")
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()
    (folder / "agent.yaml").write_text(
        f"node: witness\nrole: witness\ninterface: ap0\nstate_dir: {folder}/state\n"
        f"run_dir: {folder}/run\nweb: {{enabled: false}}\n")
    if not Path("/run/netns/witness").exists():
        run("ip", "netns", "add", "witness")
        run("ip", "link", "set", "ap0", "netns", "witness")
        run(*OUTSIDE, "ip", "link", "set", "ap0", "up")
        run(*OUTSIDE, "ip", "address", "add", "10.77.0.12/24", "dev", "ap0")
    witness = subprocess.Popen(
        [*OUTSIDE, "/usr/libexec/covey/agentd", "--config", folder / "agent.yaml"],
        stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    socket = ("--socket", str(folder / "run/agent.sock"))
    eventually(lambda: ctl(*socket, "status", check=False).returncode == 3, journal)
    token = ctl("-o", "json", "token", "create").stdout
    run("agentctl", *socket, "join", "-", input=json.loads(token)["token"])
    eventually(lambda: ctl("wait", "members=2", check=False).returncode == 0, journal)
    return witness


class Packages(unittest.TestCase):
    witness: subprocess.Popen
    installed_s: float

    @contextlib.contextmanager
    def untouched(self, by: str) -> Iterator[None]:
        """The workload runs on, each line is in its log, and the address is there all the time;
        afterwards the agent is the program that was installed."""
        before = ticker()
        CONFIG.write_text(mine := CONFIG.read_text() + "# mine\n")
        watch = subprocess.Popen(["ip", "-4", "monitor", "address"], stdout=subprocess.PIPE,
                                 text=True)
        echoes = subprocess.Popen([*OUTSIDE, sys.executable, HERE / "echoes.py", ADDRESS],
                                  stdout=subprocess.PIPE, text=True)
        yield
        echoes.terminate()
        figures[f"longest silence of the address, {by}, ms"] = int(echoes.communicate()[0])
        self.assertTrue(agent_program().samefile("/usr/libexec/covey/agentd"))
        eventually(lambda: ticker().get("state") == "ready", journal)
        self.assertTrue(has_address())
        watch.terminate()
        self.assertNotRegex(watch.communicate()[0], f"(?m)^Deleted.*{ADDRESS}")
        self.assertEqual((ticker()["pid"], ticker()["restarts"]), (before["pid"], 0))
        lines = [int(n) for n in ctl("logs", "ticker", "-n", "all", "--raw").stdout.split()]
        self.assertEqual(lines, list(range(1, len(lines) + 1)))
        self.assertEqual(CONFIG.read_text(), mine)
        self.assertEqual(run("dpkg", "--verify", "covey").stdout, "")

    def test_1_installed(self) -> None:
        """agentd runs, in no flock, and nobody else can reach it."""
        self.assertFalse(STATE.exists())
        began = time.monotonic()
        run(HERE / "setup.sh")
        eventually(lambda: ctl("status", check=False).returncode == 3, journal)
        Packages.installed_s = time.monotonic() - began
        self.assertIn("Nothing to do", run(HERE / "setup.sh").stdout)
        self.assertIn("not in a cluster", ctl("status", check=False).stdout)
        state = run("systemctl", "show", "agentd", "-pActiveState,UnitFileState,NRestarts").stdout
        self.assertEqual(set(state.split()),
                         {"ActiveState=active", "UnitFileState=enabled", "NRestarts=0"})
        self.assertIn("interface: wlan0\n", CONFIG.read_text())
        listening = run("ss", "-Hltunp").stdout
        own = [line.split()[4] for line in listening.splitlines() if "agentd" in line]
        self.assertEqual(own, ["127.0.0.1:8800"])

    def test_2_pushed_to_over_ssh(self) -> None:
        """By the user covey, who can do nothing else."""
        began = time.monotonic()
        create_cluster()
        Packages.witness = start_witness()
        figures["installation to member, dependencies being there, s"] = round(
            self.installed_s + time.monotonic() - began, 1)
        run("ssh-keygen", "-A")
        Path("/run/sshd").mkdir(exist_ok=True)
        run("/usr/sbin/sshd")
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "ann@laptop", "-f", KEY)
        refused = ctl("ssh-key", "add", str(KEY), check=False)
        self.assertEqual(refused.returncode, 1)
        self.assertIn("private key", refused.stderr)
        ctl("ssh-key", "add", f"{KEY}.pub")
        self.assertIn("0 added", ctl("ssh-key", "add", f"{KEY}.pub").stdout)
        self.assertIn("ann@laptop", ctl("ssh-key", "list").stdout)
        shell = run(*SSH.split(), "covey@127.0.0.1", "id", check=False)
        self.assertNotEqual(shell.returncode, 0)
        self.assertNotIn("uid=", shell.stdout)
        run("git", "init", "-q", "-b", "main", WORK)
        for name, text in DESIRED.items():
            (WORK / name).parent.mkdir(parents=True, exist_ok=True)
            (WORK / name).write_text(text)
        push()
        eventually(lambda: ticker().get("state") == "ready", lambda: ctl("apps").stdout + journal())
        eventually(has_address, lambda: ctl("vip").stdout + ctl("doctor", check=False).stdout)
        ctl("ssh-key", "remove", "ann@laptop")
        self.assertNotEqual(run("git", "ls-remote", "covey@127.0.0.1:flock.git", check=False,
                                env={**os.environ, "GIT_SSH_COMMAND": SSH}).returncode, 0)

    def test_3_unattended_upgrades(self) -> None:
        """Of Covey, the library of all that runs, and the reverse proxy's program; needrestart may
        restart what it likes after each."""
        # The witness is in the unit of these tests.
        Path("/etc/needrestart/conf.d/check.conf").write_text(
            "$nrconf{override_rc}{qr(^check)} = 0;\n$nrconf{restart} = 'a';\n")
        route = WORK / "apps/x/web.yaml"
        route.write_text(ROUTE)
        ctl("ssh-key", "add", f"{KEY}.pub")
        push()
        eventually(proxy_answers, lambda: ctl("routes").stdout + journal())
        proxy = "haproxy -db|http.server"
        before = processes(proxy)
        self.assertEqual(len(before), 2)
        names = ("covey", "libc6", "haproxy")
        offer_updates(*names)
        with self.untouched("unattended-upgrades"):
            said = run("unattended-upgrade", "--verbose")
        for name in names:
            self.assertRegex(version(name), r"\+later$", said.stdout + said.stderr)
        self.assertEqual(processes(proxy), before)
        self.assertTrue(proxy_answers())
        route.unlink()

    def test_4_needrestart(self) -> None:
        """It sees the shims from before the upgrade, and leaves their unit alone."""
        agent = ("systemctl", "show", "agentd", "-pMainPID")
        before = run(*agent).stdout, ticker()["pid"]
        said = run("needrestart", "-l", "-r", "a")
        self.assertRegex(said.stdout + said.stderr, "(?s)deferred.*agentd")
        self.assertEqual((run(*agent).stdout, ticker()["pid"]), before)

    def test_5_removed(self) -> None:
        """Nothing of it runs, no address answers; what it has stored is there for the next one."""
        run("agentctl", "backup", BACKUP, input=PASSPHRASE)
        self.witness.terminate()
        self.witness.wait(WAIT_S)
        pid = ticker()["pid"]
        run("apt-get", "remove", "-y", "covey")
        self.assertFalse(Path(f"/proc/{pid}").exists())
        self.assertEqual(processes("agent|haproxy -db|http.server"), [])
        self.assertFalse(has_address())
        self.assertNotIn("covey", run("nft", "list", "tables").stdout)
        self.assertTrue((STATE / "identity.key").exists())
        install(PACKAGE)
        again = eventually(lambda: ticker().get("pid"), journal)
        self.assertNotEqual(again, pid)
        run("apt-get", "remove", "-y", "covey")

    def test_6_purged(self) -> None:
        said = run("apt-get", "purge", "-y", "covey").stdout
        kept = max(STATE.parent.glob("covey.purged-*"))
        self.assertIn(str(kept), said)
        for name in ("identity.key", "instances", "flock.git", "etc/agent.yaml"):
            self.assertTrue((kept / name).exists(), name)
        for folder in (STATE, Path("/etc/covey"), Path("/run/covey")):
            self.assertFalse(folder.exists(), folder)
        self.assertNotIn("covey", run("systemctl", "list-unit-files").stdout)

    def test_7_restored(self) -> None:
        """Who could push to the old card can to the new one."""
        install(PACKAGE)
        run("systemctl", "stop", "agentd")
        run("agentctl", "restore", BACKUP, input=PASSPHRASE)
        run("systemctl", "start", "agentd")
        eventually(lambda: (STATE / "flock.git").owner() == "covey", journal)
        push()

    def test_7b_k3s_has_a_unit_of_its_own(self) -> None:
        """agentd, within its walls, has it installed, configured and started, and k3s has none."""
        release = Path("/var/cache/covey/k3s/v1.34.3+k3s1")
        release.mkdir(parents=True)
        machine = run("dpkg", "--print-architecture").stdout.strip()
        name = "k3s" if machine == "amd64" else f"k3s-{machine}"
        (release / name).write_text(K3S_PROGRAM)
        (release / f"sha256sum-{machine.replace('armhf', 'arm')}.txt").write_text(
            run("sha256sum", name, cwd=release).stdout)

        def started_with(words: str) -> None:
            eventually(lambda: words in run("journalctl", "-u", "k3s").stdout, journal)
            eventually(lambda: re.search("server +runs", ctl("status", check=False).stdout),
                       journal)

        members = json.loads(ctl("-o", "json", "members", check=False).stdout)["items"]
        node = next(member["name"] for member in members if member["name"] != "witness")
        (WORK / "apps/x/k3s.yaml").write_text(K3S.replace("NODE", node))
        push()
        started_with("node-ip: 10.77.0.11")
        self.assertTrue(Path("/etc/k3s-may-write").exists())
        before = run("systemctl", "show", "k3s", "-pMainPID,UnitFileState").stdout
        self.assertIn("UnitFileState=enabled", before)
        run("systemctl", "restart", "agentd")
        started_with(f"node-name: {node}")
        self.assertEqual(run("systemctl", "show", "k3s", "-pMainPID,UnitFileState").stdout, before)
        (WORK / "apps/x/k3s.yaml").write_text(K3S.replace("NODE]", f"{node}], disable: [traefik]"))
        push()
        started_with("[servicelb, traefik]")

    def test_8_from_the_previous_release(self) -> None:
        """Its witness stays of that release."""
        by = "from the previous release"
        (WORK / "apps/x/k3s.yaml").unlink(missing_ok=True)
        run("apt-get", "purge", "-y", "covey")
        install(RELEASED)
        eventually(lambda: ctl("status", check=False).returncode == 3, journal)
        create_cluster()
        witness = start_witness()
        self.addCleanup(witness.wait, WAIT_S)
        self.addCleanup(witness.terminate)
        ctl("ssh-key", "add", f"{KEY}.pub")
        push()
        eventually(lambda: ticker().get("state") == "ready" and has_address(), journal)
        with self.untouched(by):
            said = install(PACKAGE)
        self.assertIn("no workload was touched", said)
        figures[f"without supervision, {by}, ms"] = int(re.search(r"(\d+) ms without", said)[1])
        push()
        head = run("git", "-C", WORK, "rev-parse", "HEAD").stdout.strip()
        ctl("--timeout", str(WAIT_S), "wait", "members=2", f"commit={head}")

    def test_9_network_manager(self) -> None:
        """It keeps power save off, and the address that setup.sh sets, with router and resolver."""
        run("dpkg", "-i", *(HERE / "network-manager").glob("*.deb"))
        run("systemctl", "start", "NetworkManager")
        self.assertIn("wifi.powersave=2", run("NetworkManager", "--print-config").stdout)
        run(*"nmcli connection add type veth ifname home0 veth.peer router0 con-name home "
            "ipv6.method disabled ip4 10.88.0.5/24 gw4 10.88.0.1 ipv4.dns 10.88.0.2".split())
        run("ip", "link", "set", "router0", "up")
        run("nmcli", "connection", "up", "home")
        setup = (HERE / "setup.sh", "--interface", "home0", "--address", "10.88.0.11/24")
        self.assertIn("sudo reboot", run(*setup).stdout)
        run("nmcli", "connection", "up", "home")
        show = ("nmcli", "-g", "IP4.ADDRESS,IP4.GATEWAY,IP4.DNS", "device", "show", "home0")
        eventually(lambda: run(*show).stdout.split() == ["10.88.0.11/24", "10.88.0.1", "10.88.0.2"],
                   lambda: run(*show).stdout + run("ip", "address").stdout)
        self.assertIn("Nothing to do", run(*setup).stdout)


if __name__ == "__main__":
    program = unittest.main(argv=[sys.argv[0], "-v", "--failfast", *sys.argv[1:]], exit=False)
    for name, value in figures.items():
        print(f"{name}: {value}")
    sys.exit(0 if program.result.wasSuccessful() else 1)
