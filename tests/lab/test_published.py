"""docs/reference/images.md#ports: published ports, their clients' addresses, and the networks that
apps share. The cases build on each other."""

import contextlib
import socket

import debian_images as images
import flock
from flock import eventually
from network_lab import PYTHON, TELL, NetworkTest, ask, enter, web
from policy_lab import LAN

RANGE = [str(port) for port in (9000, 9001, 9050)]
KEEP_DATA = "open('/note', 'w').write('1')\n"
TELLER = """
services:
  teller:
    image: {image}
    command: [python3, /tell.py, "22", "23", {range}]
    ports: ["2222:22", "2222:22/udp", "9000-9050:9000-9050", "9000-9050:9000-9050/udp"]
    expose: ["23", "23/udp"]
    container_name: oracle
    networks: [shared]
    healthcheck: {{test: echo | nc localhost 22, interval: 1s}}
networks: {{shared: {{name: house}}}}
"""
CALLER = """
services:
  member: {{image: "{image}", ports: ["8080:80"], networks: [default, house]}}
  stranger: {{image: "{image}"}}
networks: {{house: {{external: true}}}}
"""
SEND = f"""import socket, sys
link = socket.socket(type=socket.SOCK_DGRAM)
link.bind(("", int(sys.argv[1])))
link.sendto(b"?", ("{LAN}", 5060))
"""


class Published(NetworkTest):
    @classmethod
    def prepare(cls) -> None:
        image = images.Image([images.base(), images.python().file("/tell.py", KEEP_DATA + TELL)],
                             {"StopSignal": "SIGKILL"})
        cls.compose = TELLER.format(image=cls.registry.push("teller:1", image),
                                    range=", ".join(f'"{port}"' for port in RANGE))
        cls.ports = [f"{cls.address}:{port}{protocol}" for port in ("2222", *RANGE)
                     for protocol in ("", "/udp")]

    def connect(self, kind: int, port: int) -> socket.socket:
        link = self.flock.socket("client", socket.AF_INET, kind)
        link.settimeout(1)
        link.connect((self.address, port))
        return link

    def await_answer(self, link: socket.socket) -> None:
        def ask_again() -> bool:
            with contextlib.suppress(OSError):
                link.send(b"?")
                return link.recv(99).decode() == LAN
            return False

        eventually(ask_again, "the client stays bound to the old Pi", 4 * flock.WAIT_S)

    def separate(self) -> flock.Pi:
        """Gives the virtual IP to the Pi that lacks the app, by a first app with a UDP port."""
        other = self.flock.other(self.home("teller"))
        self.pin("anchor", other.name)
        return self.flock.hand_to(other)

    def test_1_a_port_sees_its_client_on_the_pi_of_the_virtual_ip(self) -> None:
        said = self.push("teller", {"compose.yaml": self.compose})
        self.assertIn("teller.local:9000-9050/udp", said)
        self.flock.hand_to(self.home("teller"))
        self.await_all(LAN, self.client, *self.ports)
        self.assert_all("refused", self.client, f"{self.address}:9051", f"{self.address}:23")
        self.assertEqual(self.sh("teller", "nslookup -type=a teller.local").split()[-1],
                         self.address)

        peer = self.flock.socket("client", socket.AF_INET, socket.SOCK_DGRAM)
        peer.bind(("", 5060))
        peer.settimeout(flock.WAIT_S)
        for port, is_kept in (9020, True), (9051, False):
            flock.run(*enter(self.home("teller"), "teller"), *PYTHON, SEND, str(port))
            self.assertEqual(peer.recvfrom(9)[1][1] == port, is_kept, port)

    def test_2_and_on_the_other_pi(self) -> None:
        self.pin("anchor", self.flock.other(self.home("teller")).name)
        self.image("add", "anchor", self.registry.push("dnsmasq:1", images.dnsmasq()), "--publish",
                   "53/udp")
        holder = self.separate()
        self.await_all(LAN, self.client, *self.ports)
        self.assertIs(self.flock.owner(), holder)
        for kind, size in (socket.SOCK_DGRAM, 5000), (socket.SOCK_STREAM, 5_000_000):
            link = self.connect(kind, 2222)
            link.settimeout(flock.WAIT_S)
            link.send(str(size).encode())
            self.assertEqual(len(link.makefile("rb", size).read(size)), size)
        for pi in self.flock.pis:  # the Pis' own programs come by another way
            self.assertFalse({"refused", "silent"} & set(ask(pi.inside(), *self.ports)), pi.name)

    def test_3_linked_apps_find_each_other_in_an_external_network(self) -> None:
        self.pin("shop", "pi1")
        self.push("shop", {"compose.yaml": CALLER.format(image=self.registry.push("web:1", web()))})
        look_up = "dig +short teller; dig +short oracle; dig +short anchor"
        self.assertEqual(self.sh("shop", look_up), "")
        self.shell("settings", "shop", "set", "networkPolicy.egress.to=teller,anchor")
        address, same = self.sh("shop", look_up).split()
        self.assertEqual(address, same)
        self.assertEqual(self.sh("shop-stranger", look_up), "")
        self.assertEqual(self.sh("teller", "nslookup member | grep -c ^Name; true"), "0")
        ports = [f"{address}:{port}" for port in ("22", "23", "23/udp")]
        member = enter(self.pi1, "shop")
        for _ in self.flock.pis:
            eventually(lambda: not {"refused", "silent"} & set(ask(member, *ports, wait_s=1)),
                       lambda: ask(member, *ports, wait_s=1))
            self.assert_all("refused", enter(self.pi1, "shop-stranger"), *ports)
            self.assert_all("refused", member, f"{address}:24")
            self.shell("data", "move", "teller", self.flock.other(self.home("teller")).name)
        self.assertRegex(self.shell("describe", "shop").stdout,
                         rf"(?s)Refused connections.*{address}:24 ")
        self.shell("settings", "shop", "unset", "networkPolicy.egress.to")
        self.assert_all("refused", member, *ports)
        self.shell("stop", "shop")

    def test_4_no_client_stays_bound_to_the_old_pi(self) -> None:
        links = [self.connect(socket.SOCK_DGRAM, port) for port in (2222, 9050)]
        holder = self.separate()
        for home in self.flock.other(holder), holder, self.flock.other(holder):
            if self.home("teller") is not home:
                self.shell("data", "move", "teller", home.name)
            for link in links:
                self.await_answer(link)
            self.await_all(LAN, self.client, *self.ports)

        self.await_all_good()
        self.flock.await_votes()
        stream = self.connect(socket.SOCK_STREAM, 2222)
        self.flock.power_off(self.flock.other(holder))
        eventually(lambda: "restore" in holder.headline(), holder.headline, 4 * flock.WAIT_S)
        self.flock.must(holder, "restore", "teller")
        for link in links:
            self.await_answer(link)
        stream.settimeout(flock.WAIT_S)
        stream.send(b"?")
        self.assertRaises(ConnectionResetError, stream.recv, 99)


if __name__ == "__main__":
    flock.main()
