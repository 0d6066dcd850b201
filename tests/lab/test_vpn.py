"""docs/guides/outside.md: a WireGuard server, and a downloader behind a VPN client. The cases
build on each other."""

import json
import os
from unittest import mock

import debian_images as images
import flock
from debian_images import Image, Layer
from flock import eventually, run
from image_lab import ImageTest
from network_lab import DNSMASQ, OUTSIDE, PYTHON, TELL, NetworkTest, web
from policy_lab import INTERNET, LAN

PHONE, PROVIDER = "198.51.100.2", "198.51.100.6"
# As the documentation of linuxserver/wireguard has it.
SERVICE = """
  wireguard:
    image: {image}
    container_name: wireguard
    cap_add:
      - NET_ADMIN
      - SYS_MODULE #optional
    volumes:
      - ./config:/config
      - /lib/modules:/lib/modules #optional
    ports:
      - {port}
    sysctls:
      - net.ipv4.conf.all.src_valid_mark=1
    restart: unless-stopped
"""
DOWNLOADER = """
  downloader:
    image: {image}
    network_mode: service:wireguard
    depends_on: [wireguard]
    restart: unless-stopped
  index: {{image: "{image}"}}
"""
SERVER_CONFIG = """[Interface]
Address = 10.13.13.1
ListenPort = 51820
PrivateKey = {own}
PostUp = nft 'table ip nat {{ chain out {{ type nat hook postrouting priority 100; \
oifname eth0 masquerade; }}; }}'
PostUp = dnsmasq --listen-address=10.13.13.1 --bind-interfaces
[Peer]
PublicKey = {peer}
AllowedIPs = 10.13.13.2/32
"""
# It has no firewall, so the tunnel's end would let the downloader out.
CLIENT_CONFIG = f"""[Interface]
Address = 10.2.0.2/32
DNS = 10.2.0.1
PrivateKey = {{own}}
[Peer]
PublicKey = {{peer}}
Endpoint = {PROVIDER}:51820
AllowedIPs = 0.0.0.0/0
"""
OUTSIDE_CONFIG = """[Interface]
Address = {address}
ListenPort = 51820
PrivateKey = {own}
[Peer]
PublicKey = {peer}
{rest}
"""
INIT = """#!/bin/bash
set -e
trap 'exit 0' TERM
wg-quick up /config/wg0.conf
sleep inf & wait
"""
RESOLVCONF = '#!/bin/sh\n[ "$1" != -a ] || cat >/etc/resolv.conf\n'
# Debian lets every user open it. Some machines for tests do not.
OWN_TUN = 'mount -t tmpfs none /dev/net && mknod -m 666 /dev/net/tun c 10 200 && exec "$@"'


def wireguard() -> Image:
    layer = Layer().file("/init", INIT).file("/usr/bin/resolvconf", RESOLVCONF)
    layer.link("/bin/bash", "/usr/bin/bash")
    for name in ("wg", "wg-quick", "wireguard-go", "bash", "ip", "nft", "iptables-nft", "dnsmasq",
                 "curl", "dig"):
        layer.program(name)
    return Image([images.base(), layer], {"Entrypoint": ["/init"]})


def make_keys() -> tuple[dict[str, str], dict[str, str]]:
    """The fields "own" and "peer" of both ends."""
    secrets = [run("wg", "genkey").stdout for _ in range(2)]
    publics = [run("wg", "pubkey", input=secret).stdout for secret in secrets]
    return {"own": secrets[0], "peer": publics[1]}, {"own": secrets[1], "peer": publics[0]}


class Pi(flock.Pi):
    def inside(self, *command: object) -> list:
        if os.stat("/dev/net/tun").st_mode & 0o006 == 0:
            command = ("unshare", "--mount", "--propagation=slave", "sh", "-c", OWN_TUN, "sh",
                       *command)
        return super().inside(*command)


class Flock(ImageTest.make):
    make_pi = Pi


class Vpn(NetworkTest):
    make = Flock

    @classmethod
    def add_outside(cls, address: str, config: str) -> list[str]:
        """A machine behind the router's other side, with WireGuard. Returns its place."""
        pid = cls.start(["unshare", "--net", "--mount"], "sh", "-c",
                        "mount -t tmpfs none /run && echo && exec sleep inf").pid
        place = ["nsenter", f"--target={pid}", "--net", "--mount"]
        router = address[:-1] + str(int(address[-1]) - 1)
        cls.flock.inside("ap", "ip", "-batch", "-", input=(
            f"link add out{pid} up type veth peer name eth0 netns {pid}\n"
            f"address add {router}/30 dev out{pid}"))
        run(*place, "ip", "-batch", "-", input=(
            f"link set lo up\nlink set eth0 up\naddress add {address}/30 dev eth0\n"
            f"route add default via {router}"))
        run(*place, "sh", "-ec", "cat >/run/wg0.conf; wg-quick up /run/wg0.conf >/run/log 2>&1",
            input=config)
        cls.addClassCleanup(run, *place, "ip", "link", "delete", "wg0")  # wireguard-go ends then
        return place

    @classmethod
    def prepare(cls) -> None:
        cls.wireguard = cls.registry.push("wireguard:1", wireguard())
        cls.web = cls.registry.push("web:1", web())
        cls.flock.inside("ap", "sysctl", "net.ipv4.ip_forward=1")
        cls.flock.inside("ap", "nft", "-f", "-", input=f"""table ip router {{
            counter leaked {{}}
            chain forwarded {{ type nat hook prerouting priority -100;
                ip daddr {INTERNET} udp dport 51820 dnat to {cls.address}; }}
            chain received {{ type filter hook input priority 0;
                ip daddr {INTERNET} meta l4proto {{ tcp, udp }} counter name leaked; }}
            }}""")
        cls.server_keys, keys = make_keys()
        cls.phone = cls.add_outside(PHONE, OUTSIDE_CONFIG.format(
            address="10.13.13.2", **keys,
            rest=f"Endpoint = {INTERNET}:51820\nAllowedIPs = 10.13.13.1, 10.77.0.0/24"))
        cls.client_keys, keys = make_keys()
        provider = cls.add_outside(PROVIDER, OUTSIDE_CONFIG.format(
            address=f"10.2.0.1/24, {INTERNET}", **keys, rest="AllowedIPs = 10.2.0.2"))
        cls.start(provider, *PYTHON, TELL, str(OUTSIDE))
        cls.start(provider, *DNSMASQ, "--listen-address=10.2.0.1",
                  "--address=/far.example/192.0.2.9")

    def await_phone(self) -> None:
        def visit() -> str:
            address = run(*self.phone, "dig", "+short", "+time=1", "+tries=1", "@10.13.13.1",
                          "wiki.local", check=False).stdout.strip()
            return address == self.address and run(
                *self.phone, "curl", "-s", "-m", "5", "--noproxy", "*", "--cacert",
                self.flock.folder / "ca.crt", "--resolve", f"wiki.local:443:{address}",
                "https://wiki.local/", check=False).stdout

        eventually(lambda: visit() == "1", "the phone does not reach the app", 4 * flock.WAIT_S)

    def count_leaks(self) -> int:
        shown = self.flock.inside("ap", "nft", "--json", "list", "counter", "router", "leaked")
        return json.loads(shown.stdout)["nftables"][1]["counter"]["packets"]

    def execute(self, workload: str, script: str) -> str:
        return self.flock.must(self.home(workload), "exec", workload, "--", "sh", "-c",
                               f"{script}; true", input="").stdout

    def download(self) -> list[str]:
        """The addresses that the world sees of the downloader, and gives it for a name."""
        return self.execute("media-downloader", f"""
            echo | nc -w 1 {INTERNET} {OUTSIDE}; echo
            echo | nc -u -w 1 {INTERNET} {OUTSIDE + 1} >/dev/null
            dig +short +time=1 +tries=1 far.example | grep ^[0-9]""").split()

    def await_tunnel(self) -> None:
        eventually(lambda: self.download() == ["10.2.0.2", "192.0.2.9"], self.download,
                   4 * flock.WAIT_S)

    def test_1_only_the_owner_lets_a_server_give_a_phone_the_apps(self) -> None:
        self.image("add", "wiki", self.web)
        files = {"compose.yaml": "services:" + SERVICE.format(image=self.wireguard,
                                                              port="51820:51820/udp"),
                 "config/wg0.conf": SERVER_CONFIG.format(**self.server_keys)}
        self.assertRegex(self.grant("vpn", files),
                         r'(?s)set "grants=NET_ADMIN,NET_RAW,tun"\s.*NET_ADMIN lets it change')
        with mock.patch.dict(os.environ, FORCED="allow all push-only vpn"):
            done = self.shell("settings", "vpn", "set", "grants=NET_ADMIN,tun", check=False)
        self.assertIn("only the cluster's owner", done.stderr)
        self.await_phone()

    def test_2_the_guards_hold_against_its_capabilities(self) -> None:
        pi = self.home("vpn")
        instance = pi.instances("wiki")["wiki.0"]
        closed = f"{flock.ADDRESS[instance['node']]}:{instance['ports']['http']}"
        said = self.sh("vpn", f"""
            try() {{ curl -s -m 2 --http0.9 "$@" >/dev/null; echo $?; }}
            own=$(hostname -i)
            try {LAN}:{OUTSIDE}; try {closed}
            nft 'table ip forge {{ chain out {{ type filter hook postrouting priority 0;
                oifname eth0 meta mark set 0xffffffff; }}; }}'
            try {closed}
            ip route add 127.0.0.2 via ${{own%.*}}.254 src $own table local
            try 127.0.0.2:{OUTSIDE}
            nft delete table ip nat
            ip address add ${{own%.*}}.9 dev eth0
            try --interface ${{own%.*}}.9 {LAN}:{OUTSIDE}
            ip link set eth0 group 0; try {closed}
            ip link show wlan0 || echo none""")
        refused, silent = "7", "28"
        self.assertEqual(said.split(), ["0", refused, refused, refused, silent, refused, "none"])
        self.shell("restart", "vpn")
        self.assertNotIn("forge", self.sh("vpn", "nft list tables"))
        self.await_phone()

    def test_3_a_downloader_sends_only_through_its_tunnel(self) -> None:
        before = self.count_leaks()
        compose = ("services:" + SERVICE.format(image=self.wireguard, port="8080:80") +
                   DOWNLOADER.format(image=self.web))
        self.grant("media", {"compose.yaml": compose,
                             "config/wg0.conf": CLIENT_CONFIG.format(**self.client_keys)})
        self.await_tunnel()
        self.assertEqual(self.get("media"), "1")
        self.assertEqual(self.sh("media-downloader", "curl -s index; dig +short @127.0.0.11 index")
                         [:5], "1172.")

        self.execute("media", "wg-quick down /config/wg0.conf; "
                              "echo nameserver 127.0.0.11 >/etc/resolv.conf")
        self.assertEqual(self.download(), [])
        self.assertEqual(self.sh("media-downloader", f"curl -s -m 1 {INTERNET}:{OUTSIDE}; echo $?"),
                         "28")
        self.assertEqual(self.count_leaks(), before)
        if not self.name_server.startswith("127."):  # the VPN itself must find its server
            self.assertEqual(self.sh("media", "dig +short far.example"), INTERNET)

        self.sh("media", "iptables-nft -F && iptables-nft -t nat -F && nft flush ruleset")
        self.assertIn("table ip covey_tunnel", self.sh("media", "nft list ruleset"))
        self.assertEqual(self.download(), [])
        self.assertEqual(self.count_leaks(), before)
        self.assertEqual(self.get("media"), "1")
        self.shell("restart", "media-downloader")  # it joins the flushed network
        self.assertEqual(self.download(), [])
        self.assertEqual(self.count_leaks(), before)
        self.assertRegex(self.sh("media-downloader", "dig +short @127.0.0.11 index"), r"^172\.")

        self.shell("restart", "media")
        self.await_tunnel()
        self.assertEqual(self.count_leaks(), before)

    def test_4_both_move_for_a_reboot(self) -> None:
        for pi in self.flock.pis:
            self.shut_down(pi)
            self.await_phone()
            self.await_tunnel()
            self.power_on(pi)

    def test_5_the_owner_can_let_it_past_the_tunnel(self) -> None:
        self.await_all_good()
        self.shell("settings", "media", "set", "grants=NET_ADMIN,NET_RAW,tun,bypassVpn")
        self.await_tunnel()
        self.execute("media", "wg-quick down /config/wg0.conf")
        before = self.count_leaks()
        self.assertEqual(self.download()[0], self.home("media").address)
        self.assertGreater(self.count_leaks(), before)


if __name__ == "__main__":
    flock.main()
