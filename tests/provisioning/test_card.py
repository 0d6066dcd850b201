"""provisioning/card.py: what it writes on which card, and what it refuses."""

import base64
import json
import os
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
import tomllib
import unittest
from pathlib import Path

import yaml
from public_keys import ANN, BOB

ROOT = Path(__file__).resolve().parents[2]
BOOKWORM = "console=tty1 root=PARTUUID=1 rootwait init=/usr/lib/raspberrypi-sys-mods/firstboot"
KEY = ("--key-password", "-")
WIFI = ("--wifi", 'Ann"s: net', "--country", "DE", "--wifi-password", "-", *KEY)
OF_KEY = "battery staple\n"
PASSPHRASE = f"correct horse\n{OF_KEY}"
# Runs card.py as Python does on Windows: text in code page 1252, no calls of Unix, no OpenSSH.
WINDOWS = """import builtins, io, os, runpy, sys
real_open = io.open
def open_cp1252(file, mode="r", buffering=-1, encoding=None, *more, **named):
    default = "b" not in mode and encoding in (None, "locale")
    return real_open(file, mode, buffering, "cp1252" if default else encoding, *more, **named)
builtins.open = io.open = open_cp1252
for name in ("sync", "fchmod", "chown", "geteuid", "getuid", "fdatasync", "O_DIRECTORY"):
    delattr(os, name)
os.environ["PATH"] = ""
sys.stdin.reconfigure(encoding="cp1252")
sys.stdout.reconfigure(encoding="cp1252")
sys.argv.pop(0)
sys.path.insert(0, os.path.dirname(sys.argv[0]))
runpy.run_path(sys.argv[0], run_name="__main__")
"""


class Card(unittest.TestCase):
    def setUp(self) -> None:
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.home = Path(scratch.name)
        (self.home / ".ssh").mkdir()
        (self.home / ".ssh/id_ed25519.pub").write_text(f"{ANN} ann@laptop\n")
        self.packages = self.home / "packages"
        self.packages.mkdir()
        self.program = [self.copy_scripts() / "card.py"]  # packing the source takes a second
        self.kept = self.home / ".config/covey/flock/flock.json"
        (self.packages / "covey_1~deb13u1_arm64.deb").write_text("package")

    def card(self, name: str, form: str) -> Path:
        card = self.home / name
        card.mkdir()
        if form == "cloud-init":
            (card / "cmdline.txt").write_text("console=tty1 rootwait\n")
            for file in ("user-data", "meta-data", "network-config"):
                (card / file).touch()
        elif form:
            (card / "cmdline.txt").write_text(BOOKWORM + "\n")
            (card / "issue.txt").write_text(f"Raspberry Pi reference {form}\n")
        return card

    def write(
            self, card: Path, *options: str, text: str = PASSPHRASE) -> subprocess.CompletedProcess:
        return subprocess.run(
            [sys.executable, "-B", *self.program, card, *options],
            input=text, capture_output=True, text=True, errors="replace", check=False,
            env={**os.environ, "HOME": str(self.home), "COVEY_PACKAGES": str(self.packages)})

    def copy_scripts(self) -> Path:
        """card.py and what it needs, without Covey's source."""
        return shutil.copytree(ROOT / "provisioning", self.home / "covey/provisioning",
                               ignore=shutil.ignore_patterns("catalog", "__pycache__"))

    def refused(self, card: Path, *options: str, word: str, text: str = PASSPHRASE) -> None:
        before = sorted(card.rglob("*")) if card.exists() else []
        result = self.write(card, *options, text=text)
        self.assertEqual(result.returncode, 1, result.stderr)
        self.assertIn(word, result.stderr)
        self.assertEqual(sorted(card.rglob("*")) if card.exists() else [], before)

    def test_trixie(self) -> None:
        card = self.card("one", "cloud-init")
        result = self.write(card, "--name", "pi1", *WIFI)
        self.assertEqual(result.returncode, 0, result.stderr)
        network = (card / "network-config").read_text()
        self.assertIn('"Ann\\"s: net":', network)
        self.assertRegex(network, r'password: "[0-9a-f]{64}"')
        self.assertIn('regulatory-domain: "DE"', network)
        self.assertTrue((card / "user-data").read_text().startswith("#cloud-config\n"))
        self.assertEqual(
            (card / "cmdline.txt").read_text(),
            "console=tty1 rootwait cgroup_enable=memory cfg80211.ieee80211_regdom=DE\n")
        self.assertTrue((card / "covey/cluster.key").exists())
        kept = self.home / ".config/covey/flock/flock.json"
        self.assertEqual(kept.stat().st_mode & 0o777, 0o600)
        seed = re.search("seed = (.*)", (card / "covey/cluster.key").read_text())[1]
        self.assertNotIn(seed, kept.read_text())
        others = (card / "covey/tokens").read_text().split()
        second, third = self.card("two", "cloud-init"), self.card("three", "cloud-init")
        for name, other in (("pi2", second), ("pi3", third)):
            self.assertEqual(self.write(other, "--name", name).returncode, 0)
            self.assertFalse((other / "covey/cluster.key").exists())
        tokens = [(c / "covey/token").read_text().strip() for c in (second, third)]
        self.assertEqual(len({*tokens} & {*others}), 2, "each has one of its own")
        self.refused(self.card("four", "cloud-init"), "--name", "pi2", word="has a card already")

    def test_what_is_said_last_holds(self) -> None:
        self.write(self.card("one", "cloud-init"), "--name", "pi1", *WIFI)
        card = self.card("two", "2025-05-13")

        def again(*options: str) -> dict:
            result = self.write(card, "--name", "pi2", "--again", *options, text="the right one\n")
            self.assertEqual(result.returncode, 0, result.stderr)
            return tomllib.loads((card / "custom.toml").read_text())

        wrong = again()["wlan"]
        self.assertEqual(again("--country", "GB")["wlan"], {**wrong, "country": "GB"})
        self.assertEqual(re.findall("regdom=(..)", (card / "cmdline.txt").read_text()), ["GB"])
        self.assertNotEqual(again("--wifi-password", "-")["wlan"]["password"], wrong["password"])
        other = again("--wifi", "other", "--wifi-password", "-")["wlan"]
        self.assertEqual((other["ssid"], other["country"]), ("other", "GB"))
        (self.home / "bob.pub").write_text(f"{BOB} bob\n")
        wired = again("--wired", "--user", "bob", "--ssh-key", str(self.home / "bob.pub"))
        self.assertEqual((wired.get("wlan"), wired["user"], wired["ssh"]["authorized_keys"]),
                         (None, {"name": "bob"}, [f"{BOB} bob"]))

    def test_the_first_card_again(self) -> None:
        """The cards that were written meanwhile still fit it."""
        first, second, new = (self.card(name, "cloud-init") for name in ("one", "two", "new"))
        self.write(first, "--name", "pi1", *WIFI)
        self.write(second, "--name", "pi2")
        again = (new, "--name", "pi1", "--again", *KEY)
        self.refused(*again, text="not this one\n", word="wrong passphrase")
        self.assertEqual(self.write(*again, text=OF_KEY).stderr, "")
        for file in ("covey/cluster.key", "covey/tokens"):
            self.assertEqual((new / file).read_text(), (first / file).read_text())
        self.assertEqual(self.write(new, "--name", "pi1", "--bare").stderr, "")
        self.assertEqual([*new.glob("covey/token*"), *new.glob("covey/*.key")], [])

    def test_the_card_of_another_pi(self) -> None:
        card = self.card("one", "cloud-init")
        self.assertIn("packages for Debian 13 on arm64",
                      self.write(card, "--name", "pi1", *WIFI).stdout)
        for more in ((), ("--again",), ("--bare",)):
            self.refused(card, "--name", "pi2", *more, word="is the card of pi1")
        shutil.rmtree(card / "covey")  # as its first boot does
        (card / "covey.txt").write_text("pi1 is in the cluster of pi1\n")
        self.refused(card, "--name", "pi2", word="is the card of pi1")
        self.assertIn("no packages for Debian 12",
                      self.write(self.card("two", "2025-05-13"), "--name", "pi2").stdout)

    def test_bookworm(self) -> None:
        card = self.card("one", "2026-06-18")
        result = self.write(card, "--name", "pi1", *WIFI)
        self.assertEqual(result.returncode, 0, result.stderr)
        settings = tomllib.loads((card / "custom.toml").read_text())
        self.assertEqual(settings["wlan"]["ssid"], 'Ann"s: net')
        self.assertEqual(settings["system"]["hostname"], "pi1")
        self.assertRegex((card / "cmdline.txt").read_text(), "^" + re.escape(
            f"{BOOKWORM} cgroup_enable=memory cfg80211.ieee80211_regdom=DE "
            "systemd.run=/boot/firstrun.sh") + r" [^\n]*\n$")
        self.assertRegex((card / "firstrun.sh").read_text(), r"rm -f /boot/firstrun.sh\n$")

    def test_windows(self) -> None:
        """From a checkout with CRLF, with passphrase files as Notepad and PowerShell save them."""
        checkout = self.program[0].parent
        for file in filter(Path.is_file, checkout.rglob("*")):
            file.write_bytes(file.read_bytes().replace(b"\n", b"\r\n"))
        self.program = ["-c", WINDOWS, checkout / "card.py"]
        (self.home / ".ssh/id_ed25519.pub").write_bytes(ANN.encode() + b" pc\\j\xfcrgen\r\n")
        ssid, keys = "Büro; 🏠", set()
        for number, encoding in enumerate(("utf-8", "utf-8-sig", "utf-16")):
            (self.home / "phrase").write_bytes("schöne Grüße\r\n".encode(encoding))
            card = self.card(encoding, "cloud-init")
            result = self.write(card, "--name", f"00{number}", "--user", "no", "--wifi", ssid,
                                "--country", "NO", "--wifi-password", self.home / "phrase", *KEY)
            self.assertEqual(result.returncode, 0, result.stderr)
            self.assertIn("joins 000" if number else "creates", result.stdout)
            for file in filter(Path.is_file, card.rglob("*")):
                self.assertNotIn("\r", file.read_bytes().decode(), file)
            settings = yaml.safe_load((card / "user-data").read_bytes())
            self.assertEqual(settings["hostname"], f"00{number}")
            self.assertEqual(settings["user"]["name"], "no")
            wlan = yaml.safe_load((card / "network-config").read_bytes())["network"]["wifis"]
            key = wlan["wlan0"]["access-points"][ssid]["password"]
            profile = (card / "covey/wifi.nmconnection").read_text()
            self.assertIn(f"psk={key}\n", profile)
            listed = re.search("ssid=(.*);", profile)[1].split(";")
            self.assertEqual(bytes(map(int, listed)).decode(), ssid)
            keys.add(key)
        self.assertEqual(len(keys), 1)

    def test_without_packages(self) -> None:
        """The card gets all that the build needs and nothing else, on a PC without Git too."""
        shutil.rmtree(self.packages)
        card = self.card("one", "cloud-init")
        self.refused(card, "--name", "pi1", *WIFI, word="lacks Covey's source")
        self.program = ["-c", WINDOWS, ROOT / "provisioning/card.py"]
        self.assertIn("the Pi compiles Covey", self.write(card, "--name", "pi1", *WIFI).stdout)
        self.assertTrue((card / "covey/from-source.sh").exists())
        with tarfile.open(card / "covey/source.tar.gz") as archive:
            names = archive.getnames()
        self.assertIn("provisioning/debian/source/format", names)
        folders = {file.parent.name for file in ROOT.glob("*/CMakeLists.txt")} - {"tests"}
        installed = (ROOT / "cmake/install.cmake").read_text()
        named = {path.name for path in ROOT.iterdir() if path.name != "build"
                 and re.search(rf"\s{re.escape(path.name)}[\s/]", installed)}
        self.assertEqual({name.partition("/")[0] for name in names},
                         {"CMakeLists.txt", "cmake", *folders, *named})

    def test_the_public_key_is_the_one_that_openssl_derives(self) -> None:
        card = self.card("one", "cloud-init")
        self.write(card, "--name", "pi1", *WIFI)
        fields = dict(re.findall("(.*) = (.*)", (card / "covey/cluster.key").read_text()))
        private = base64.b64decode("MC4CAQAwBQYDK2VwBCIEIA==") + bytes.fromhex(fields["seed"])
        public = subprocess.run("openssl pkey -inform DER -pubout -outform DER".split(),
                                input=private, capture_output=True, check=True).stdout
        self.assertEqual(public[-32:].hex(), fields["public key"])

    def test_key_file_versions(self) -> None:
        first, new = self.card("one", "cloud-init"), self.card("new", "cloud-init")
        self.write(first, "--name", "pi1", *WIFI)
        flock = json.loads(self.kept.read_text())
        key, again = flock["key"], (new, "--name", "pi1", "--again", *KEY)
        self.assertEqual((key.pop("version"), key.pop("scrypt")), (1, {"n": 2**17, "r": 8, "p": 1}))
        for change, word in (({"version": 2}, "format version 2"), ({"salt": "x"}, "damaged"),
                             ({"scrypt": {"n": 2**40, "r": 8, "p": 1}}, "damaged"),
                             ({"scrypt": {"n": 2, "r": 8, "p": 1}}, "wrong passphrase")):
            self.kept.write_text(json.dumps({**flock, "key": {**key, **change}}))
            self.refused(*again, text=OF_KEY, word=word)
        self.kept.write_text("{")
        self.refused(*again, text=OF_KEY, word="is damaged")
        self.kept.write_text(json.dumps(flock))  # as released: without version and costs
        self.assertEqual(self.write(*again, text=OF_KEY).stderr, "")
        self.assertEqual(*((card / "covey/cluster.key").read_text() for card in (first, new)))

    def test_refuses(self) -> None:
        name = ("--name", "pi1")
        good = self.card("good", "cloud-init")
        self.refused(self.home / "none", *name, *WIFI, word="there is no folder")
        self.refused(self.card("photos", ""), *name, *WIFI, word="not a boot partition")
        started = self.card("started", "2025-10-01")
        (started / "cmdline.txt").write_text("console=tty1 rootwait\n")
        self.refused(started, *name, *WIFI, word="not recognised")
        self.refused(good, *name, "--wifi", "a\nb", *WIFI[2:], word="control character")
        self.refused(good, *name, *WIFI, "--ssh-key", "/nowhere", word="cannot read /nowhere")
        self.refused(good, "--name", "Pi 1", *WIFI, word="a to z")
        self.refused(good, *name, word="--wifi")
        self.refused(good, *name, *WIFI[:2], *WIFI[4:], word="--country")
        self.refused(good, *name, *WIFI, "--country", "UK", word="GB for the United Kingdom")
        self.refused(good, *name, *WIFI, text="short\n", word="8 to 63")
        self.refused(good, *name, *WIFI, "--wired", word="either")
        self.refused(good, *name, "--wired", *KEY, text="short\n", word="at least 8")
        (self.home / ".ssh/id_ed25519.pub").unlink()
        self.refused(good, *name, *WIFI, word="ssh-keygen")
        self.assertFalse((self.home / ".config").exists())

    @unittest.skipIf(os.geteuid() != 0, "only root mounts a card")
    def test_small_and_locked_cards(self) -> None:
        """Real ones: nothing is half written."""
        (self.packages / "covey_1~deb13u1_arm64.deb").write_bytes(bytes(8 << 20))
        files = self.card("files", "cloud-init")
        command = [sys.executable, ROOT / "provisioning/card.py", "/mnt", "--name", "pi1", *WIFI]
        for size, locked, word in (("20m", "true", "do not fit"),
                                   ("64m", "mount -o remount,ro /mnt", "locked against writing")):
            script = (f"mount -t tmpfs -o size={size} card /mnt && cp {files}/* /mnt && {locked} "
                      '&& { "$@"; status=$?; ls -A /mnt; exit $status; }')
            result = subprocess.run(
                ["unshare", "--mount", "sh", "-c", script, "sh", *command], input=PASSPHRASE,
                capture_output=True, text=True, check=False,
                env={**os.environ, "HOME": str(self.home), "COVEY_PACKAGES": str(self.packages)})
            self.assertEqual(result.returncode, 1, result.stdout)
            self.assertIn(word, result.stderr)
            self.assertEqual(result.stdout.split(), sorted(p.name for p in files.iterdir()))


if __name__ == "__main__":
    unittest.main()
