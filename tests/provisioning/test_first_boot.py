"""A Pi's first boot, on a copy of this machine's files: provisioning/card with what card.py writes.
tests/systemd/cards has the whole way; here is what goes wrong on it, as the card says it."""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
import time
import unittest
from pathlib import Path

from own_copy import ROOT, commit_source, enter, make_package, run
from public_keys import ANN

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from polling import eventually  # noqa: E402

BUILD = Path(sys.argv.pop(1)).resolve() if len(sys.argv) > 1 else ROOT / "build/release"
BOOT = Path("/boot/firmware")
CARD = BOOT / "covey"
OWN = Path("/var/lib/covey-join")
STATE = Path("/var/lib/covey")
CONFIG = Path("/etc/covey/agent.yaml")
UNITS = Path("/etc/systemd/system")
PROFILE = Path("/etc/NetworkManager/system-connections/covey-wifi.nmconnection")
HOME = Path("/root/first-boot")
SAID = HOME / "said"  # what systemctl and date were asked to do
ADDRESS = "10.77.0.12"  # of the first Pi
WRITTEN = 1_766_000_000
SECRET = "0123456789abcdef"
WAIT_S = 30

# There is no systemd here, and the clock is everybody's.
STAND_INS = {
    "systemctl": f'echo "systemctl $*" >>{SAID}',
    "raspi-config": f'echo "raspi-config $*" >>{SAID}',
    "nmcli": f'echo "nmcli $*" >>{SAID}',
    "date": f'[ "$1" = -s ] && echo "date $*" >>{SAID} || echo "${{CLOCK:-{WRITTEN + 60}}}"',
}
# Counts the commands, and cuts the power instead of one; a removal has come half way then.
CUT = """PATH=/usr/bin:/bin
n=$(($(cat {home}/count) + 1))
echo "$n" >{home}/count
[ "$n" = "$CUT" ] || exec {real} "$@"
for folder; do :; done
[ {real} != /usr/bin/rm ] || ls "$folder" | head -n 3 | sed "s|^|$folder/|" | xargs -r rm -r
kill -KILL "$(cat {home}/pid)" $PPID
"""
# The same for all that has led here from join.sh: apt, dpkg, a package's script.
CUT_ALL = """pid=$$ all=""
until [ "$pid" = "$(cat {home}/pid)" ]; do
    pid=$(sed 's/.*) . \\([0-9]*\\) .*/\\1/' "/proc/$pid/stat")
    all="$pid $all"
done
kill -KILL $all
"""


def write_program(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/bin/sh\n{text}\n")
    path.chmod(0o755)


def write_card(first: str = "pi1", token: str = SECRET) -> None:
    """As card.py does, for a Pi that joins."""
    shutil.copytree(ROOT / "provisioning/card", CARD)
    (CARD / "settings").write_text(
        f"first={first}\nuser=ann\ninterface=wlan0\nwritten={WRITTEN}\n")
    (CARD / "authorized_keys").write_text(f"{ANN} ann@laptop\n")
    (CARD / "token").write_text(f"{token}\n")
    (CARD / "wifi.nmconnection").write_text(f"psk={SECRET}\n")
    (CARD / "country").write_text("DE\n")
    (BOOT / "network-config").write_text(f'  password: "{SECRET}"\n')


def prepare() -> None:
    for folder in (HOME, OWN, CARD, CONFIG.parent, STATE):
        shutil.rmtree(folder, ignore_errors=True)
    BOOT.mkdir(parents=True, exist_ok=True)
    (BOOT / "covey.txt").unlink(missing_ok=True)
    HOME.mkdir()
    for name, text in STAND_INS.items():
        write_program(HOME / "bin" / name, text)


class FirstBoot(unittest.TestCase):
    """The system runs first-boot.sh, at each boot for as long as the card has it."""

    def boot(self, cut: int = 0) -> int:
        (HOME / "count").write_text("0")
        script = f'echo $$ >{HOME}/pid; exec sh {CARD}/first-boot.sh'
        return run("sh", "-c", script, check=False, env={
            "PATH": f"{HOME}/cut:{HOME}/bin:{os.environ['PATH']}", "CUT": str(cut)}).returncode

    def test_power_cuts(self) -> None:
        """After a cut in the place of any command, the next boot ends as one without."""
        prepare()
        for name in ("cp", "install", "sync", "mv", "rm", "sed", "dd", "find", "systemctl"):
            real = HOME / "bin" / name if name in STAND_INS else shutil.which(name)
            write_program(HOME / "cut" / name, CUT.format(home=HOME, real=real))
        status, cut = -signal.SIGKILL, 0
        while status != 0:
            cut += 1
            for folder in (OWN, CARD):
                shutil.rmtree(folder, ignore_errors=True)
            write_card()
            status = self.boot(cut)
            if (CARD / "first-boot.sh").exists():
                self.assertEqual(self.boot(), 0, f"after cut {cut}")
            self.assertEqual((OWN / "token").read_text().strip(), SECRET)
            self.assertTrue((UNITS / "covey-join.service").exists())
            self.assertEqual(PROFILE.stat().st_mode & 0o777, 0o600, "NetworkManager insists")
            self.assertIn(SECRET, PROFILE.read_text())
            PROFILE.unlink()
            self.assertIn("systemctl enable covey-join.service", SAID.read_text())
            SAID.unlink()
            self.assertEqual(run("grep", "-r", SECRET, BOOT, check=False).stdout, "")
            self.assertEqual(list(CARD.glob("*")), [])
        self.assertGreater(cut, 8)

    def test_secrets_are_overwritten_where_they_stand(self) -> None:
        """An open file shows what its sectors hold after it was deleted."""
        prepare()
        write_card()
        with open(CARD / "token") as token, open(BOOT / "network-config") as network:
            self.assertEqual(self.boot(), 0)
            self.assertEqual(token.read().strip("\0"), "")
            self.assertEqual(network.read(), f'  password: "{"x" * len(SECRET)}"\n')

    def test_a_card_that_was_written_again(self) -> None:
        prepare()
        for token in ("first", "second"):
            write_card(token=token)
            self.assertEqual(self.boot(), 0)
            self.assertEqual((OWN / "token").read_text().strip(), token)

    def test_bookworm(self) -> None:
        """Its image turns the script's path and end into its own, then runs it by systemd."""
        prepare()
        (BOOT / "cmdline.txt").write_text(
            "root=PARTUUID=1 rootwait init=/usr/lib/raspberrypi-sys-mods/firstboot\n")
        (BOOT / "issue.txt").write_text("Raspberry Pi reference 2025-05-13\n")
        for name, text in (("key.pub", f"{ANN} ann@laptop\n"), ("wifi", SECRET),
                           ("covey_1~deb12u1_arm64.deb", "package")):
            (HOME / name).write_text(text)
        run(ROOT / "provisioning/card.py", BOOT, "--name", "pi1", "--wifi", "net", "--country",
            "DE", "--wifi-password", HOME / "wifi", "--ssh-key", HOME / "key.pub", "--flock",
            HOME / "flock", "--key-password", HOME / "wifi",
            env={**os.environ, "COVEY_PACKAGES": str(HOME)})
        secrets = re.findall("password = .*|seed = .*", "".join(
            f.read_text() for f in (BOOT / "custom.toml", CARD / "cluster.key")))
        self.assertEqual(len(secrets), 2)

        cmdline = (BOOT / "cmdline.txt").read_text().replace("/boot/", f"{BOOT}/")
        # raspi-config moves the country to the end of the line.
        country = " cfg80211.ieee80211_regdom=DE"
        (BOOT / "cmdline.txt").write_text(cmdline.replace(country, "").strip() + country + "\n")
        script = Path(re.search(r"systemd\.run=(\S+)", cmdline)[1])
        kept, found, _ = script.read_text().partition("rm -f /boot/firstrun.sh\n")
        self.assertTrue(found)
        script.write_text(f"{kept}rm -f {script}\n")
        run("sh", script, env={"PATH": f"{HOME}/bin:{os.environ['PATH']}"})

        self.assertTrue((OWN / "cluster.key").exists())
        self.assertIn("systemctl enable covey-join.service", SAID.read_text())
        self.assertNotIn("systemctl start", SAID.read_text(), "there is no network yet")
        self.assertNotIn("systemd.", (BOOT / "cmdline.txt").read_text())
        self.assertIn(f"cgroup_enable=memory{country}", (BOOT / "cmdline.txt").read_text())
        for secret in secrets:
            self.assertEqual(run("grep", "-rF", secret, BOOT, check=False).stdout, "")


class Compiles(unittest.TestCase):
    """A card without a package for its system."""

    def join(self, status: int, *words: str) -> None:
        done = run("sh", "-c", f"echo $$ >{HOME}/pid; exec sh {OWN}/join.sh", check=False,
                   env={**os.environ, "PATH": f"{HOME}/bin:{os.environ['PATH']}"})
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        for word in words:
            self.assertIn(word, (BOOT / "covey.txt").read_text())

    def test_what_the_card_says(self) -> None:
        prepare()
        write_card()
        shutil.move(CARD, OWN)
        shutil.copy(ROOT / "provisioning/others/from-source.sh", OWN)
        (OWN / "covey_1~deb11u1_armhf.deb").touch()
        (OWN / "source.tar.gz").write_text("cut short")
        # It reaches its sources if told to, and installs nothing.
        write_program(HOME / "bin/apt-get", f'echo "apt-get $*" >>{SAID}; [ -e {HOME}/online ]')
        self.join(1, "waits for an internet connection")
        (HOME / "online").touch()
        self.join(78, "source.tar.gz is damaged")

        commit_source(HOME / "clone", f". {HOME}/compiler")
        run("git", "-C", HOME / "clone", "archive", "-o", OWN / "source.tar.gz", "HEAD")
        Path("/root/offline").touch()
        self.join(1, "the compiler cannot be installed")
        Path("/root/offline").unlink()
        (HOME / "compiler").write_text("echo main.c: error; false")
        self.join(78, "Covey does not compile", "main.c: error")

        system = '. /etc/os-release; machine=$(dpkg --print-architecture); cd build/packages\n'
        package = 'echo {} >"covey_1~deb${{VERSION_ID}}u1_$machine.deb"\n'
        (HOME / "compiler").write_text(
            system + package.format("half") + 'echo "[350/700] cc" >"$VERSION_ID-$machine.log"\n'
            f"until grep -q 50% {BOOT}/covey.txt; do sleep 0.1; done\n" + CUT_ALL.format(home=HOME))
        self.join(-signal.SIGKILL, "compiling Covey: 50% (step 3 of 6)", "10 to 20 minutes")
        (HOME / "compiler").write_text(
            system + package.format("$COVEY_COMMIT") + "cp covey_* covey-workloads$(ls | cut -c 6-)"
        )
        # Joins has the steps after the installation.
        write_program(HOME / "bin/sed", 'case $* in *agent.yaml) exit 9; esac; /usr/bin/sed "$@"')
        self.join(9, "installing Covey's packages (step 5 of 6)")
        installed = re.findall(r"install .* (/\S+deb)", SAID.read_text())
        self.assertEqual([Path(file).name.partition("_")[0] for file in installed[:2]],
                         ["covey", "covey-workloads"])
        self.assertEqual(Path(installed[0]).read_text(),
                         run("git", "-C", HOME / "clone", "rev-parse", "HEAD").stdout)
        run("git", "-C", HOME / "clone", "archive", "--prefix=covey main/", "-o", HOME / "a b.zip",
            "HEAD")
        from_tar = Path(installed[0]).resolve()
        run("bash", OWN / "from-source.sh", HOME / "a b.zip")
        self.assertNotEqual(Path(installed[0]).resolve(), from_tar)
        self.assertEqual(Path(installed[0]).read_text(), from_tar.read_text())
        (HOME / "compiler").write_text("false")
        self.join(9, "installing Covey's packages (step 5 of 6)")

    def test_packages_that_apt_cannot_install_are_compiled(self) -> None:
        prepare()
        write_card()
        shutil.move(CARD, OWN)
        shutil.copy(ROOT / "provisioning/others/from-source.sh", OWN)
        (OWN / "source.tar.gz").write_text("cut short")
        make_package(BUILD, OWN, "0.0.9")
        write_program(HOME / "bin/apt-get", f'[ "$1" = update ] && [ -e {HOME}/online ]')
        self.join(1, "covey cannot be installed: is there an internet?")
        (HOME / "online").touch()
        self.join(78, "source.tar.gz is damaged", "10 to 20 minutes")

    def test_a_pi_zero_is_told_so(self) -> None:
        prepare()
        write_card()
        shutil.move(CARD, OWN)
        write_program(HOME / "bin/uname", "echo armv6l")
        self.join(78, "it needs a Pi 2 or newer")

    def test_the_time_advances_during_a_step(self) -> None:
        prepare()
        write_card()
        shutil.move(CARD, OWN)
        (HOME / "uptime").write_text("61.50 0\n")
        run("mount", "--bind", HOME / "uptime", "/proc/uptime")
        self.addCleanup(run, "umount", "/proc/uptime")
        write_program(HOME / "bin/sleep", "exec /bin/sleep 0.05")
        write_program(HOME / "bin/apt-get", f"""printf 421.0 1<>{HOME}/uptime
timeout {WAIT_S} sh -c 'until grep -B 1 " 7 min" {BOOT}/covey.txt; do sleep 1; done' >{HOME}/seen
""")
        self.join(1, "the card has no package", "Switched on 7 min ago")
        self.assertIn("(step 1 of 6)\nSwitched on 7 min ago", (HOME / "seen").read_text())


class Joins(unittest.TestCase):
    """covey-join.service runs join.sh until it ends well."""

    first: subprocess.Popen
    agent: subprocess.Popen

    @classmethod
    def setUpClass(cls) -> None:
        """The first Pi, at the other end of wlan0."""
        prepare()
        inside = ("ip", "netns", "exec", "pi1")
        run("ip", "netns", "add", "pi1")
        run("ip", "link", "set", "ap0", "netns", "pi1")
        run(*inside, "ip", "link", "set", "ap0", "up")
        run(*inside, "ip", "address", "add", f"{ADDRESS}/24", "dev", "ap0")
        folder = HOME / "pi1"
        folder.mkdir()
        (folder / "agent.yaml").write_text(
            f"node: pi1\ninterface: ap0\nstate_dir: {folder}/state\nrun_dir: {folder}/run\n"
            "web: {enabled: false}\n")
        cls.first = subprocess.Popen(
            [*inside, BUILD / "bin/agentd", "--config", folder / "agent.yaml"],
            stderr=subprocess.DEVNULL)
        cls.addClassCleanup(cls.end, cls.first)
        eventually(lambda: cls.ask("status", check=False).returncode == 3, "pi1 answers")
        cls.ask("init")
        with open("/etc/hosts", "a") as hosts:
            hosts.write(f"{ADDRESS} pi1.local\n")
        run("systemd-sysusers", ROOT / "provisioning/sysusers.d/covey.conf")
        run("useradd", "--shell", "/usr/sbin/nologin", "ann")

    @classmethod
    def ask(cls, *words: str, check: bool = True) -> subprocess.CompletedProcess:
        return run(BUILD / "bin/agentctl", "--socket", HOME / "pi1/run/agent.sock", *words,
                   check=check)

    @staticmethod
    def end(process: subprocess.Popen) -> None:
        process.terminate()
        process.wait(WAIT_S)

    def start_agent(self) -> None:
        """As systemd does after the installation."""
        self.agent = subprocess.Popen(["/usr/libexec/covey/agentd", "--config", CONFIG],
                                      stderr=subprocess.DEVNULL)
        eventually(lambda: run("agentctl", "status", check=False).returncode == 3, "it answers")

    def join(self, status: int, word: str, **settings: str) -> None:
        """One try; what the card then says."""
        done = run("sh", "-c", f"echo $$ >{HOME}/pid; exec sh {OWN}/join.sh", check=False, env={
            **os.environ, "PATH": f"{HOME}/bin:{os.environ['PATH']}", **settings})
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        self.assertIn(word, (BOOT / "covey.txt").read_text())

    def token(self, *words: str) -> dict[str, str]:
        return json.loads(self.ask("-o", "json", "token", "create", *words).stdout)

    def test_what_the_card_says(self) -> None:
        write_card()
        shutil.move(CARD, OWN)
        self.join(1, "the card has no package covey for Debian", CLOCK="100")
        self.assertIn(f"date -s @{WRITTEN}", SAID.read_text())
        self.assertIn("raspi-config nonint do_wifi_country DE\nnmcli connection reload",
                      SAID.read_text())

        # Without internet: what the package needs cannot be fetched.
        Path("/etc/resolv.conf").write_text("nameserver 127.0.0.1\n")
        run("sh", "-c", "rm -rf /etc/apt/sources.list* /etc/apt/apt.conf.d/*")
        Path("/etc/apt/sources.list").write_text("deb http://debian.invalid/debian stable main\n")
        make_package(BUILD, OWN, "0.0.9", "Depends: covey-needs-this")
        self.join(1, "covey cannot be installed: is there an internet?")

        # With that on the card it needs none. Of two versions there it takes the later one.
        (HOME / "needed/DEBIAN").mkdir(parents=True)
        (HOME / "needed/DEBIAN/control").write_text(
            "Package: covey-needs-this\nVersion: 1\nArchitecture: all\nDescription: under test\n"
            "Maintainer: nobody <nobody@covey.invalid>\n")
        run("dpkg-deb", "-b", HOME / "needed", OWN / "needed_1_all.deb")
        make_package(BUILD, OWN, "0.0.10", "Depends: covey-needs-this")
        cut = Path("/usr/sbin/mkdir")  # where its postinst finds it before the real one
        write_program(cut, CUT_ALL.format(home=HOME))
        (BOOT / "covey.txt").unlink()
        self.join(-signal.SIGKILL, "installing Covey")
        cut.unlink()
        run("ip", "address", "flush", "dev", "wlan0")
        self.join(1, "the router gives it no address")
        self.assertRegex(run("dpkg-query", "-Wf", "${db:Status-Status} ${Version}", "covey").stdout,
                         "^installed 0.0.10~")
        self.start_agent()
        settings = (OWN / "settings").read_text()
        (OWN / "settings").write_text(settings.replace("wlan0", "eth0"))
        self.join(1, "has no eth0: write the card again with --wifi")
        (OWN / "settings").write_text(settings)
        run(*"ip netns exec pi1 ip link set ap0 down".split())
        self.join(1, "wlan0 does not connect: are the WiFi's name and passphrase right")
        # As the kernel shows a radio without a country.
        run(*"mount -t tmpfs net /sys/class/net".split())
        radio = Path("/sys/class/net/wlan0/phy80211/rfkill0")
        radio.mkdir(parents=True)
        (radio / "soft").write_text("1\n")
        self.join(1, "the radio is off: is the WiFi's country right")
        run("umount", "/sys/class/net")
        run(*"ip netns exec pi1 ip link set ap0 up".split())
        run(*"ip address add 10.77.0.11/24 dev wlan0".split())

        # As card.py --bare writes it.
        (OWN / "token").unlink()
        self.join(0, "waits for agentctl restore")
        write_card()
        shutil.move(CARD, OWN)

        expired = self.token("--ttl", "1s")
        end = time.time() + 2
        eventually(lambda: time.time() > end, "the clock stands")
        (OWN / "token").write_text(expired["token"] + "\n")
        self.join(1, "expired")

        # Two Pis of one name. The token is as PowerShell's pipe may deliver it.
        (OWN / "token").write_text(self.token()["token"] + "\r\n", "utf-8-sig")
        self.end(self.agent)
        CONFIG.write_text(CONFIG.read_text() + "node: pi1\n")
        self.start_agent()
        self.join(1, "belongs to another node")
        self.end(self.agent)
        CONFIG.write_text(CONFIG.read_text().replace("node: pi1\n", "node: pi2\n"))
        self.start_agent()
        self.addCleanup(self.end, self.agent)
        self.join(0, "is in the cluster of pi1")
        self.assertNotIn("Switched on", (BOOT / "covey.txt").read_text())
        self.assertIn(":/bin/bash", run("getent", "passwd", "ann").stdout)
        self.assertFalse(OWN.exists(), "the token is gone")
        self.assertIn("systemctl disable covey-join.service", SAID.read_text())


if __name__ == "__main__":
    enter(__file__, BUILD)
    unittest.main()
