#!/usr/bin/env python3
"""Writes what a Raspberry Pi needs on its SD card, so that it joins the flock at its first boot."""

import argparse
import hashlib
import hmac
import io
import json
import os
import re
import secrets
import shlex
import shutil
import subprocess
import sys
import time
import uuid
from pathlib import Path

from card_input import Refused, check_ssh_key, find_ssh_key, read_password, read_text
from cluster_key import cluster_key_file, derive_public_key, make_token
from source_archive import pack_source

HERE = Path(__file__).resolve().parent
PACKAGES = Path(os.environ.get("COVEY_PACKAGES", HERE.parent / "build/packages"))
TOKENS = 16  # further Pis that join without anybody asking the first one
UNFINISHED = "/etc/systemd/system/cloud-init-local.service.d/covey.conf"  # by first-boot.sh
SCRIPT = "/boot/firmware/covey/first-boot.sh"
SCRIPTS = ("card/first-boot.sh", "card/join.sh", "card/covey-join.service", "others/from-source.sh",
           "others/wifi.sh")
FIRST_BOOT = "init=/usr/lib/raspberrypi-sys-mods/firstboot"  # of a card never started
COUNTRY_WORD = "cfg80211.ieee80211_regdom="
KEY_VERSION = 1  # of the encrypted key in flock.json
SCRYPT_COSTS = {"n": 2**17, "r": 8, "p": 1}  # for new keys: 128 MiB
SCRYPT_MEMORY_MAX = 2**30 + 2**20
# What a key means that records neither its version nor its costs. This never changes.
UNVERSIONED_KEY = {"version": 1, "scrypt": {"n": 2**17, "r": 8, "p": 1}}
NAME = re.compile(r"[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?")
# ISO 3166-1, which raspi-config checks too. With another code the radio stays off.
COUNTRIES = """
AD AE AF AG AI AL AM AO AQ AR AS AT AU AW AX AZ BA BB BD BE BF BG BH BI BJ BL BM BN BO BQ BR BS BT
BV BW BY BZ CA CC CD CF CG CH CI CK CL CM CN CO CR CU CV CW CX CY CZ DE DJ DK DM DO DZ EC EE EG EH
ER ES ET FI FJ FK FM FO FR GA GB GD GE GF GG GH GI GL GM GN GP GQ GR GS GT GU GW GY HK HM HN HR HT
HU ID IE IL IM IN IO IQ IR IS IT JE JM JO JP KE KG KH KI KM KN KP KR KW KY KZ LA LB LC LI LK LR LS
LT LU LV LY MA MC MD ME MF MG MH MK ML MM MN MO MP MQ MR MS MT MU MV MW MX MY MZ NA NC NE NF NG NI
NL NO NP NR NU NZ OM PA PE PF PG PH PK PL PM PN PR PS PT PW PY QA RE RO RS RU RW SA SB SC SD SE SG
SH SI SJ SK SL SM SN SO SR SS ST SV SX SY SZ TC TD TF TG TH TJ TK TL TM TN TO TR TT TV TW TZ UA UG
UM US UY UZ VA VC VE VG VI VN VU WF WS YE YT ZA ZM ZW
"""
USER = re.compile(r"[a-z][a-z0-9-]{0,31}")
HELP = """The card has Raspberry Pi OS (Bookworm or Trixie, written by any imager without settings);
CARD is its first partition, "bootfs". The first card creates the cluster and needs the WiFi
settings; later cards reuse the most recent ones:

  provisioning/card.py /media/ann/bootfs --name pi1 --wifi "my network" --country DE
  provisioning/card.py /media/ann/bootfs --name pi2

Two passphrases are asked for, or read from files (- is a line of standard input): the WiFi's, then
one for your copy of the cluster key. The card gets Covey's source, which the Pi compiles unless
build/packages has packages for its system. docs/reference/installation.md has more."""
# Run on a Pi, with the public key as $1 and the key's file on standard input.
TAKE_KEY = """set -e; umask 077; cd /var/lib/covey
grep -qs "$1" cluster.pub || { echo "$(hostname) is not in this cluster" >&2; exit 1; }
cat >cluster.key.new; grep -q '^check = ' cluster.key.new; sync cluster.key.new
mv cluster.key.new cluster.key; systemctl restart agentd"""


# ---- what the owner keeps ----


def mask_seed(seed: bytes, password: str, salt: bytes, costs: dict) -> tuple[bytes, bytes]:
    """Encrypts and decrypts: each salt's stream masks one seed. And a key for its HMAC."""
    if not hasattr(hashlib, "scrypt"):
        raise Refused("this Python was built without scrypt: install the one from python.org")
    stream = hashlib.scrypt(password.encode(), salt=salt, n=costs["n"], r=costs["r"], p=costs["p"],
                            maxmem=SCRYPT_MEMORY_MAX, dklen=64)
    return bytes(a ^ b for a, b in zip(seed, stream[:32], strict=True)), stream[32:]


def lock_key(seed: bytes, public: bytes, source: str | None) -> dict:
    password = read_password(source, "A new passphrase, for your copy of the cluster key")
    if len(password) < 8:
        raise Refused("the cluster key's passphrase needs at least 8 characters")
    if source is None and read_password(None, "Repeat it") != password:
        raise Refused("the passphrases do not match")
    salt = secrets.token_bytes(32)
    masked, key = mask_seed(seed, password, salt, SCRYPT_COSTS)
    return {"version": KEY_VERSION, "scrypt": SCRYPT_COSTS, "public": public.hex(),
            "salt": salt.hex(), "masked": masked.hex(),
            "hmac": hmac.digest(key, public + masked, "sha256").hex()}


def unlock_key(flock: dict, source: str | None) -> str:
    """The text of cluster.key."""
    if "key" not in flock:
        raise Refused("no cluster key is stored here: is --flock the folder of its first card?")
    locked: dict = {**UNVERSIONED_KEY, **flock["key"]}
    if locked["version"] != KEY_VERSION:
        raise Refused(f"the key in flock.json has format version {locked['version']}, and this "
                      f"card.py reads version {KEY_VERSION}: use the Covey that wrote it")
    password = read_password(source, "Passphrase of the cluster key")
    try:
        public, salt, masked, check = (
            bytes.fromhex(locked[part]) for part in ("public", "salt", "masked", "hmac"))
        seed, key = mask_seed(masked, password, salt, locked["scrypt"])
    except (KeyError, TypeError, ValueError):
        raise Refused("the key in flock.json is damaged: restore the file from a backup") from None
    if not hmac.compare_digest(check, hmac.digest(key, public + masked, "sha256")):
        raise Refused("wrong passphrase for the cluster key, or flock.json is damaged")
    return cluster_key_file(seed, public)


def wifi_key(ssid: str, password: str) -> str:
    """The 64 digits that WPA makes of a passphrase (IEEE 802.11i, H.4)."""
    if re.fullmatch(r"[0-9a-fA-F]{64}", password):
        return password.lower()
    if "\n" in password or "\0" in password:
        raise Refused("a WiFi's passphrase is one line of text: save only that line, as UTF-8")
    if not 8 <= len(password.encode()) <= 63:
        raise Refused("a WiFi's passphrase has 8 to 63 characters")
    return hashlib.pbkdf2_hmac("sha1", password.encode(), ssid.encode(), 4096, 32).hex()


def choose_wifi(known: dict | None, options: argparse.Namespace) -> dict | None:
    if not (options.wifi or options.country or options.wifi_password):
        return None if options.wired else known
    known = known or {}
    ssid, country = options.wifi or known.get("ssid"), options.country or known.get("country", "")
    if options.wired or not ssid:
        raise Refused("a card has either --wifi NAME, with country and passphrase, or --wired")
    if country not in COUNTRIES.split():
        raise Refused("WiFi needs an ISO 3166 country code of two capitals, for example "
                      "--country DE, or GB for the United Kingdom")
    if re.search("[\0-\x1f\x7f-\x9f\ud800-\udfff]", ssid):
        raise Refused("--wifi: the name has a control character, or is not valid text")
    if len(ssid.encode()) > 32:
        raise Refused("the name of a WiFi has at most 32 bytes")
    key = known.get("key")
    if options.wifi or options.wifi_password:
        key = wifi_key(ssid, read_password(options.wifi_password, "Passphrase of the WiFi"))
    return {"ssid": ssid, "country": country, "key": key}


def choose_settings(flock: dict, options: argparse.Namespace) -> None:
    """What is said now replaces what was said for the cards before."""
    if not (flock or options.wifi or options.wired):
        raise Refused("the first card needs --wifi NAME and --country XX, or --wired")
    flock["user"] = options.user or flock.get("user", "pi")
    if not USER.fullmatch(flock["user"]):
        raise Refused(f"--user {options.user}: a user's name has a to z, 0 to 9 and -, at most 32")
    if options.ssh_key or "ssh_key" not in flock:
        flock["ssh_key"] = find_ssh_key(options.ssh_key)
    check_ssh_key(flock["ssh_key"], "flock.json")  # releases up to 0.5 kept a damaged one
    flock["wifi"] = choose_wifi(flock.get("wifi"), options)


def choose_entry(flock: dict, options: argparse.Namespace) -> tuple[str, dict[str, str]]:
    """What this Pi does at its first boot, and the files by which it does that."""
    if options.bare:
        return "waits for agentctl restore or join", {}
    if "first" not in flock:
        seed = secrets.token_bytes(32)
        public = derive_public_key(seed)
        flock.update(first=options.name, key=lock_key(seed, public, options.key_password),
                     tokens=[make_token(public) for _ in range(TOKENS)])
        does, key = "creates the cluster", cluster_key_file(seed, public)
    elif options.name == flock["first"]:
        does = "creates the cluster again (if other Pis have joined already, it needs --bare)"
        key = unlock_key(flock, options.key_password)
    else:
        given = flock.get("given", 0)  # they stay: a first card that is written again needs them
        if given == len(flock["tokens"]):
            raise Refused("all tokens are used: write it with --bare, and join it by ssh "
                          f"{flock['first']} sudo agentctl token create")
        flock["given"] = given + 1
        return f"joins {flock['first']}", {"token": flock["tokens"][given] + "\n"}
    return does, {"cluster.key": key, "tokens": "\n".join(flock["tokens"]) + "\n"}


def load(folder: Path) -> dict:
    file = folder / "flock.json"
    try:
        return json.loads(read_text(file)) if file.exists() else {}
    except json.JSONDecodeError as error:
        raise Refused(f"{file} is damaged ({error}): restore it from a backup") from None


def keep(folder: Path, flock: dict) -> None:
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    write(folder / "flock.json", json.dumps(flock, indent=2), 0o600)


# ---- the card ----


def recognise(card: Path) -> str:
    """Which form of settings its system reads. A wrong one would make a Pi that nobody reaches."""
    if not card.is_dir():
        raise Refused(f"there is no folder {card}: put the card into the reader, and name its "
                      "first partition, bootfs")
    cmdline = card / "cmdline.txt"
    if not cmdline.exists():
        raise Refused(f"{card} is not a boot partition of Raspberry Pi OS: it has no cmdline.txt")
    if (card / "user-data").exists() and (card / "meta-data").exists():
        return "cloud-init"
    if FIRST_BOOT in read_text(cmdline):  # Bookworm of any date; no Trixie has this program
        return "firstrun"
    raise Refused("this SD card is not recognised: expected Raspberry Pi OS Bookworm, or "
                  "Trixie from 24 November 2025 on, that has not been started yet. Flash it again "
                  "with Raspberry Pi Imager, without settings. If the image is newer than this "
                  "Covey, see \"Install on a running Pi\" in docs/reference/installation.md")


def check_not_taken(card: Path, name: str) -> None:
    """Refuses the card of another Pi: it is easy to forget to change cards between two runs."""
    for file, pattern in (("covey/settings", r"^host=(.+)"), ("covey.txt", r"\A([a-z0-9-]+)[: ]")):
        if not (card / file).exists():
            continue
        found = re.search(pattern, read_text(card / file, "ignore"), re.M)
        if found and found[1] != name:
            raise Refused(f"{card} is the card of {found[1]}: insert the card for {name}. To reuse "
                          "this one, first write its system again with Raspberry Pi Imager")


def quoted(value: str) -> str:
    return json.dumps(value, ensure_ascii=False)  # YAML and TOML take JSON's strings


def write(path: Path, content: str | bytes, mode: int = 0o666) -> None:
    """Replaces a file atomically. Text is UTF-8 with LF, whatever this system's default is."""
    new = path.with_name(path.name + ".new")
    with open(new, "wb", opener=lambda name, flags: os.open(name, flags, mode)) as file:
        file.write(content.encode() if isinstance(content, str) else content)
        file.flush()
        os.fsync(file.fileno())
    new.replace(path)


def add_words(card: Path, *words: str) -> None:
    """Adds to the kernel's command line. A new WiFi country replaces the one that is there."""
    line = read_text(card / "cmdline.txt").split()
    if any(word.startswith(COUNTRY_WORD) for word in words):
        line = [word for word in line if not word.startswith(COUNTRY_WORD)]
    write(card / "cmdline.txt", " ".join(line + [w for w in words if w not in line]) + "\n")


def format_keyfile(wifi: dict) -> str:
    """A NetworkManager profile. The SSID is a list of bytes, which needs no escaping."""
    return f"""[connection]
id=covey-wifi
uuid={uuid.uuid4()}
type=wifi
interface-name=wlan0
autoconnect-priority=10
autoconnect-retries=0

[wifi]
mode=infrastructure
ssid={"".join(f"{byte};" for byte in wifi["ssid"].encode())}

[wifi-security]
key-mgmt=wpa-psk
psk={wifi["key"]}

[ipv4]
method=auto

[ipv6]
method=auto
"""


def write_cloud_init(card: Path, flock: dict, name: str) -> None:
    wifi = flock["wifi"]
    write(card / "meta-data", f"instance-id: covey-{name}-{int(time.time())}\n")
    write(card / "user-data", f"""#cloud-config
hostname: {quoted(name)}
manage_etc_hosts: true
user:
  name: {quoted(flock["user"])}
  shell: /bin/bash
  lock_passwd: true
  sudo: "ALL=(ALL) NOPASSWD:ALL"
  ssh_authorized_keys:
    - {quoted(flock["ssh_key"])}
ssh_pwauth: false
# At each boot, so that a power cut in the first one costs nothing.
bootcmd:
  - [sh, -c, "[ ! -e {SCRIPT} ] || sh {SCRIPT}"]
runcmd:
  - [systemctl, enable, --now, ssh]
  - [sh, -c, "sync; rm -f {UNFINISHED}; sync"]
""")
    network = "network:\n  version: 2\n  ethernets:\n    eth0: {dhcp4: true, optional: true}\n"
    if wifi:
        network += f"""  wifis:
    wlan0:
      dhcp4: true
      optional: true
      regulatory-domain: "{wifi["country"]}"
      access-points:
        {quoted(wifi["ssid"])}:
          password: "{wifi["key"]}"
"""
    write(card / "network-config", network)


def write_firstrun(card: Path, flock: dict, name: str) -> None:
    """Bookworm: custom.toml for the settings, and a script, since that runs no command."""
    wifi = flock["wifi"]
    text = f"""config_version = 1
[system]
hostname = "{name}"
[user]
name = "{flock["user"]}"
[ssh]
enabled = true
password_authentication = false
authorized_keys = [{quoted(flock["ssh_key"])}]
"""
    if wifi:
        text += f"""[wlan]
ssid = {quoted(wifi["ssid"])}
password = "{wifi["key"]}"
password_encrypted = true
country = "{wifi["country"]}"
"""
    write(card / "custom.toml", text)
    # The image puts the end of its own behind the line that removes this file.
    write(card / "firstrun.sh", f"""#!/bin/sh
sh {SCRIPT} later
sed -i -E 's/ systemd[.](run|run_success_action|unit)=[^ ]*//g' /boot/firmware/cmdline.txt
rm -f /boot/firstrun.sh
""")
    add_words(card, "systemd.run=/boot/firstrun.sh", "systemd.run_success_action=reboot",
              "systemd.unit=kernel-command-line.target")


def write_covey(card: Path, flock: dict, name: str, entry: dict[str, str]) -> None:
    """What first-boot.sh takes off the card."""
    files = {package.name: package.read_bytes() for package in PACKAGES.glob("*.deb")}
    # Also beside packages: a card does not show whether its system has 32 or 64 bits.
    if source := pack_source(HERE.parent):
        files["source.tar.gz"] = source
    elif not any(PACKAGES.glob("covey_*.deb")):
        raise Refused(f"{HERE.parent} lacks Covey's source, and {PACKAGES} has no packages: "
                      "run card.py in a complete clone or unpacked ZIP file")
    room = shutil.disk_usage(card).free - sum(map(len, files.values()))
    if room < 16 << 20:
        raise Refused(f"the packages do not fit on {card}, which has "
                      f"{shutil.disk_usage(card).free >> 20} MiB left")
    folder = card / "covey"
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()
    for script in SCRIPTS:
        write(folder / Path(script).name, read_text(HERE / script))  # LF, from a CRLF checkout too
    for file, content in {"authorized_keys": flock["ssh_key"] + "\n", **files, **entry}.items():
        write(folder / file, content)
    (card / "covey.txt").unlink(missing_ok=True)
    # Last: it says that the rest is there.
    write(folder / "settings", f"first={flock.get('first', '')}\nuser={flock['user']}\n"
          f"interface={'wlan0' if flock['wifi'] else 'eth0'}\nwritten={int(time.time())}\n"
          f"host={name}\n")


def write_card(options: argparse.Namespace) -> str:
    card, folder = Path(options.card), Path(options.flock)
    form = recognise(card)
    if not NAME.fullmatch(options.name):
        raise Refused(f"--name {options.name}: a Pi's name has a to z, 0 to 9 and -, at most 63")
    check_not_taken(card, options.name)
    flock = load(folder)
    names = flock.get("names", [])
    if options.name in names and not (options.again or options.bare):
        raise Refused(f"{options.name} has a card already, and two Pis of one name do not go "
                      "together. Another name; --again if that card never joined the cluster; "
                      "--bare if it has died (docs/reference/nodes.md)")
    choose_settings(flock, options)
    does, entry = choose_entry(flock, options)
    wifi = flock["wifi"]
    if wifi and form == "cloud-init":
        # Users report that a WiFi which only netplan knows can be lost in a power cut.
        entry |= {"wifi.nmconnection": format_keyfile(wifi), "country": wifi["country"] + "\n"}
    write_covey(card, flock, options.name, entry)
    add_words(card, "cgroup_enable=memory", *([COUNTRY_WORD + wifi["country"]] if wifi else []))
    {"cloud-init": write_cloud_init, "firstrun": write_firstrun}[form](card, flock, options.name)
    if hasattr(os, "sync"):  # Windows has none; there, ejecting the card writes its directories
        os.sync()
    flock["names"] = sorted({*names, options.name})
    keep(folder, flock)
    network = f"WiFi {quoted(wifi['ssid'])}" if wifi else "wired"
    release = 13 if form == "cloud-init" else 12
    built = ", ".join(sorted({package.stem.rpartition("_")[2]
                              for package in PACKAGES.glob(f"covey_*~deb{release}u1_*.deb")}))
    compiles = (f"It has packages for Debian {release} on {built}. Any other system" if built
                else f"It has no packages for Debian {release}, so the Pi")
    return (f"{options.name}'s card is ready ({form}, {network}, login {flock['user']}).\n"
            f"Eject it, put it into the Pi, switch it on: it {does}.\n"
            f"{compiles} compiles Covey first, which needs internet access and takes about 10 to "
            "20 minutes.\ncovey.txt on the card shows the progress: "
            f"ssh {flock['user']}@{options.name}.local cat /boot/firmware/covey.txt\n"
            "When all Pis have joined, make the first commit: "
            f"ssh -t {flock['user']}@{options.name}.local agentctl bootstrap")


def give_key(options: argparse.Namespace) -> str:
    flock = load(Path(options.flock))
    key = unlock_key(flock, options.key_password)
    there = shlex.join(["sudo", "sh", "-c", TAKE_KEY, "sh", flock["key"]["public"]])
    ssh = [*os.environ.get("COVEY_SSH", "ssh").split(), "--", options.key_to, there]
    if shutil.which(ssh[0]) is None:
        raise Refused(f"{ssh[0]} is not installed: --key-to needs an OpenSSH client")
    if subprocess.run(ssh, input=key.encode(), check=False).returncode != 0:
        raise Refused(f"{options.key_to} has not taken the key (see above). If sudo asked for a "
                      "password, run setup.sh --sudo-without-password on that Pi")
    return f"{options.key_to} holds the cluster key: it admits and replaces Pis."


def main() -> int:
    parser = argparse.ArgumentParser(
        prog="card.py", description=__doc__, epilog=HELP,
        formatter_class=argparse.RawDescriptionHelpFormatter)
    what = parser.add_mutually_exclusive_group(required=True)
    what.add_argument("card", nargs="?", metavar="CARD", help="the card's first partition, mounted")
    what.add_argument("--key-to", metavar="LOGIN@PI", help="give the cluster key to this member")
    parser.add_argument("--name", help="host name of the Pi")
    parser.add_argument("--wifi", metavar="NAME", help="name of the WiFi network")
    parser.add_argument("--wifi-password", metavar="FILE", help="holds the passphrase")
    parser.add_argument("--country", metavar="XX", help="WiFi country code: DE, GB, US")
    parser.add_argument("--wired", action="store_true", help="no WiFi")
    parser.add_argument("--user", help="login on the Pi, by SSH key (pi)")
    parser.add_argument("--ssh-key", metavar="FILE", help="public key of the login (your own)")
    parser.add_argument("--flock", metavar="DIR", default=str(Path.home() / ".config/covey/flock"),
                        help="keeps settings, tokens and the encrypted key (%(default)s)")
    parser.add_argument("--key-password", metavar="FILE", help="holds that key's passphrase")
    parser.add_argument("--again", action="store_true", help="write a card of this name once more")
    parser.add_argument("--bare", action="store_true",
                        help="install Covey without joining, to replace a failed SD card")
    options = parser.parse_args()
    if not options.key_to and not (options.card and options.name):
        parser.error("a card needs CARD and --name")
    if isinstance(sys.stdout, io.TextIOWrapper):  # a Windows code page lacks most characters
        sys.stdout.reconfigure(errors="backslashreplace")
    try:
        print(give_key(options) if options.key_to else write_card(options))
    except Refused as refused:
        print(f"card.py: {refused}", file=sys.stderr)
        return 1
    except OSError as error:
        print(f"card.py: {error}. Is the card full, or locked against writing?", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
