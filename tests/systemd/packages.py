"""Run by tests/systemd/packages in a Debian that never had Covey: the packages' whole life.
Each test begins where the one before it ended."""

import json
import os
import re
import subprocess
import sys
import time
import unittest
from collections.abc import Callable
from pathlib import Path

WAIT_S = 20
HERE = Path("/opt/check")
STATE = Path("/var/lib/covey")
GROUPS = Path("/sys/fs/cgroup/covey")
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
figures: dict[str, float] = {}


def run(*command: object, check: bool = True, **options: object) -> subprocess.CompletedProcess:
    result = subprocess.run([str(c) for c in command], capture_output=True, text=True, **options)
    if check and result.returncode != 0:
        raise AssertionError(f"{' '.join(map(str, command))}: {result.stderr or result.stdout}")
    return result


def eventually(condition: Callable[[], object], what: Callable[[], str]) -> object:
    end = time.monotonic() + WAIT_S
    while not (value := condition()):
        if time.monotonic() > end:
            raise AssertionError(what())
        time.sleep(0.02)
    return value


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


def older() -> None:
    """The same package under a version that comes before it, beside setup.sh."""
    tree = Path("/var/tmp/older")
    run("dpkg-deb", "-R", HERE / "covey.deb", tree)
    control = tree / "DEBIAN/control"
    text = control.read_text()
    version = f"0.0.1{re.search('~deb[0-9]+u1', text)[0]}"
    file = HERE / f"covey_{version}_{re.search('Architecture: (.*)', text)[1]}.deb"
    control.write_text(re.sub("(?m)^Version: .*", f"Version: {version}", text))
    run("dpkg-deb", "-Znone", "-b", tree, file)


def start_witness() -> subprocess.Popen:
    """A node that only votes, at the other end of wlan0: one alone holds no address."""
    folder = Path("/var/tmp/witness")
    folder.mkdir()
    (folder / "agent.yaml").write_text(
        f"node: witness\nrole: witness\ninterface: ap0\nstate_dir: {folder}/state\n"
        f"run_dir: {folder}/run\nweb: {{enabled: false}}\n")
    inside = ["ip", "netns", "exec", "witness"]
    run("ip", "netns", "add", "witness")
    run("ip", "link", "set", "ap0", "netns", "witness")
    run(*inside, "ip", "link", "set", "ap0", "up")
    run(*inside, "ip", "address", "add", "10.77.0.12/24", "dev", "ap0")
    witness = subprocess.Popen(
        [*inside, "/usr/libexec/covey/agentd", "--config", folder / "agent.yaml"],
        stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    socket = ("--socket", str(folder / "run/agent.sock"))
    eventually(lambda: ctl(*socket, "status", check=False).returncode == 3, journal)
    token = ctl("-o", "json", "token", "create").stdout
    began = time.monotonic()
    run("agentctl", *socket, "join", "-", input=json.loads(token)["token"])
    eventually(lambda: ctl("wait", "members=2", check=False).returncode == 0, journal)
    figures["installation to member, dependencies being there, s"] = round(
        Packages.installed_s + time.monotonic() - began, 1)
    return witness


class Packages(unittest.TestCase):
    witness: subprocess.Popen
    installed_s: float

    def test_1_installed(self) -> None:
        """agentd runs, in no flock, and nobody else can reach it."""
        self.assertFalse(STATE.exists())
        older()
        began = time.monotonic()
        run(HERE / "setup.sh")
        eventually(lambda: ctl("status", check=False).returncode == 3, journal)
        Packages.installed_s = time.monotonic() - began
        self.assertIn("Nothing to do", run(HERE / "setup.sh").stdout)
        self.assertIn("in no flock", ctl("status", check=False).stdout)
        state = run("systemctl", "show", "agentd", "-pActiveState,UnitFileState,NRestarts").stdout
        self.assertEqual(set(state.split()),
                         {"ActiveState=active", "UnitFileState=enabled", "NRestarts=0"})
        self.assertIn("interface: wlan0\n", Path("/etc/covey/agent.yaml").read_text())
        listening = run("ss", "-Hltunp").stdout
        own = [line.split()[4] for line in listening.splitlines() if "agentd" in line]
        self.assertEqual(own, ["127.0.0.1:8800"])

    def test_2_pushed_to_over_ssh(self) -> None:
        """By the user covey, who can do nothing else."""
        ctl("init")
        Packages.witness = start_witness()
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

    def test_3_upgraded(self) -> None:
        """The workload runs on, each line is in its log, and the address is there all the time."""
        before, config = ticker(), Path("/etc/covey/agent.yaml")
        config.write_text(config.read_text() + "# mine\n")
        watch = subprocess.Popen(["ip", "-4", "monitor", "address"], stdout=subprocess.PIPE,
                                 text=True)
        echoes = subprocess.Popen(["ip", "netns", "exec", "witness", sys.executable,
                                   HERE / "echoes.py", ADDRESS], stdout=subprocess.PIPE, text=True)
        said = install(HERE / "covey.deb")
        echoes.terminate()
        figures["address silent during it, ms"] = int(echoes.communicate()[0])
        self.assertIn("no workload was touched", said)
        figures["gap of the upgrade, ms"] = int(re.search(r"(\d+) ms without supervision", said)[1])
        eventually(lambda: ticker().get("state") == "ready", journal)
        self.assertTrue(has_address())
        watch.terminate()
        self.assertNotRegex(watch.communicate()[0], f"(?m)^Deleted.*{ADDRESS}")
        self.assertEqual((ticker()["pid"], ticker()["restarts"]), (before["pid"], 0))
        lines = [int(n) for n in ctl("logs", "ticker", "-n", "all", "--raw").stdout.split()]
        self.assertEqual(lines, list(range(1, len(lines) + 1)))
        self.assertTrue(config.read_text().endswith("# mine\n"))
        self.assertEqual(run("dpkg", "--verify", "covey").stdout, "")

    def test_4_needrestart(self) -> None:
        """It sees the shims from before the upgrade, and leaves their unit alone."""
        # The witness is from before it too, in the unit of these tests.
        Path("/etc/needrestart/conf.d/check.conf").write_text(
            "$nrconf{override_rc}{qr(^check)} = 0;\n")
        agent = ("systemctl", "show", "agentd", "-pMainPID")
        before = run(*agent).stdout, ticker()["pid"]
        said = run("needrestart", "-l", "-r", "a")
        self.assertRegex(said.stdout + said.stderr, "(?s)deferred.*agentd")
        self.assertEqual((run(*agent).stdout, ticker()["pid"]), before)

    def test_5_removed(self) -> None:
        """Nothing of it runs, no address answers; what it has stored is there for the next one."""
        ctl("ssh-key", "add", f"{KEY}.pub")
        run("agentctl", "backup", BACKUP, input=PASSPHRASE)
        self.witness.terminate()
        self.witness.wait(WAIT_S)
        pid = ticker()["pid"]
        run("apt-get", "remove", "-y", "covey")
        self.assertFalse(Path(f"/proc/{pid}").exists())
        self.assertEqual(run("pgrep", "-l", "agent", check=False).stdout, "")
        self.assertFalse(has_address())
        self.assertNotIn("covey", run("nft", "list", "tables").stdout)
        self.assertTrue((STATE / "identity.key").exists())
        install(HERE / "covey.deb")
        again = eventually(lambda: ticker().get("pid"), journal)
        self.assertNotEqual(again, pid)
        run("apt-get", "remove", "-y", "covey")

    def test_6_purged(self) -> None:
        run("apt-get", "purge", "-y", "covey")
        for folder in (STATE, Path("/etc/covey"), Path("/run/covey")):
            self.assertFalse(folder.exists(), folder)
        self.assertNotIn("covey", run("systemctl", "list-unit-files").stdout)

    def test_7_restored(self) -> None:
        """Who could push to the old card can to the new one."""
        install(HERE / "covey.deb")
        run("systemctl", "stop", "agentd")
        run("agentctl", "restore", BACKUP, input=PASSPHRASE)
        run("systemctl", "start", "agentd")
        eventually(lambda: (STATE / "flock.git").owner() == "covey", journal)
        push()

    def test_8_k3s_has_a_unit_of_its_own(self) -> None:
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


if __name__ == "__main__":
    program = unittest.main(argv=[sys.argv[0], "-v", "--failfast", *sys.argv[1:]], exit=False)
    for name, value in figures.items():
        print(f"{name}: {value}")
    sys.exit(0 if program.result.wasSuccessful() else 1)
