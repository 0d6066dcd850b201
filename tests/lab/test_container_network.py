"""docs/design/container-networks.md: each container has its own network, and the guards of the Pi
hold for it. The home network is 10.0.0.0/8. The cases build on each other."""

import json
import os
import re
import signal
import socket

import debian_images as images
import flock
from app_lab import server
from flock import eventually
from front import document
from network_lab import OUTSIDE, PYTHON, SILENCE_S, NetworkTest, ask, enter, find_holder, web
from policy_lab import INTERNET, LAN, PI1, PI2, program

COMPOSE = """
services:
  front: {{image: "{web}", ports: ["80:80"], environment: {{PEER: "${{PEER:-}}"}}}}
  inner: {{image: "{web}", networks: {{default: {{aliases: [second.example]}}}}}}
  filter:
    image: {dnsmasq}
    command: --server=127.0.0.11
    ports: ["53:53/udp", "53:53"]
"""
K3S = f"""table ip pods {{
    chain arriving {{ type nat hook prerouting priority -100;
        ip daddr 10.43.0.10 tcp dport 80 dnat to {LAN}:{OUTSIDE}; }}
    chain leaving {{ type nat hook postrouting priority 100; ip saddr 10.42.0.0/16 masquerade; }}
    chain transit {{ type filter hook forward priority 0; ct state invalid drop; }}
    chain localnet {{ ip saddr != 127.0.0.0/8 ip daddr 127.0.0.0/8 \\
        ct state != {{ established, related }} ct status & dnat == 0 drop; }}
    chain received {{ type filter hook input priority 0; jump localnet; }}
    chain sent {{ type filter hook output priority 0; jump localnet; }}
}}
"""


class Network(NetworkTest):
    @classmethod
    def prepare(cls) -> None:
        for pi in cls.flock.pis:
            cls.flock.inside(pi.name, "ip", "route", "add", "10.0.0.0/8", "dev", "wlan0")
        cls.flock.inside("pi2", "ip", "route", "add", "172.16.0.0/12", "dev", "wlan0")
        cls.web = cls.registry.push("web:1", web())
        cls.compose = COMPOSE.format(web=cls.web,
                                     dnsmasq=cls.registry.push("dnsmasq:1", images.dnsmasq()))

    def inside(self, workload: str) -> list[str]:
        return enter(self.pi1, workload)

    def find_address(self, workload: str) -> str:
        shown = flock.run(*self.inside(workload), "ip", "-json", "address", "show", "eth0").stdout
        return json.loads(shown)[0]["addr_info"][0]["local"]

    def find_endpoint(self, workload: str) -> str:
        instance = self.pi1.instances(workload)[f"{workload}.0"]
        return f"{flock.ADDRESS[instance['node']]}:{next(iter(instance['ports'].values()))}"

    def nft(self, script: str) -> str:
        return self.flock.inside("pi1", "nft", script).stdout

    def test_1_services_find_each_other_and_the_world(self) -> None:
        self.pin("shop", "pi1")
        self.push("shop", {"compose.yaml": self.compose})
        front, inner = self.find_address("shop"), self.find_address("shop-inner")
        self.assertRegex(front, r"^172\.(2[4-9]|3[01])\.")
        self.assertEqual([self.get("shop", f"/via/{name}") for name in ("inner", "second.example")],
                         [front, front])
        said = self.sh("shop-inner", f"""
            for how in +notcp +tcp; do dig +short $how INNER shop.local far.example; done
            dig inner AAAA | grep -o 'NOERROR\\|ANSWER: 0'
            dig +short @filter shop.example front
            for host in front {INTERNET}; do /usr/bin/ping -c1 $host | grep -o '1 received'; done
            curl -sk https://shop.local/visitor; echo; curl -4s localhost/client; echo
            ls /sys/class/net | grep -x 'eth0\\|wlan0'""")
        self.assertEqual(said.splitlines(), [
            *[inner, self.address, INTERNET] * 2, "NOERROR", "ANSWER: 0", "192.0.2.1", front,
            *["1 received"] * 2, self.address if self.flock.owner() is self.pi1 else PI1,
            "127.0.0.1", "eth0"])
        self.assertIn(inner, self.flock.must(self.pi1, "exec", "shop-inner", "--", "ip", "address",
                                             input="").stdout)
        self.assert_all(PI1, self.inside("shop"), *(f"{host}:{OUTSIDE}{protocol}"
                                                    for host in (PI1, PI2, LAN)
                                                    for protocol in ("", "/udp")),
                        f"{INTERNET}:{OUTSIDE}", self.find_endpoint("shop"))

    def test_2_its_ports_and_its_name_answer_through_either_pi(self) -> None:
        for pi in self.pi2, self.pi1:
            self.flock.hand_to(pi)
            for protocol in "+notcp", "+tcp":
                eventually(lambda how=protocol: self.dig("shop.example", how) == "192.0.2.1",
                           f"dig {protocol} gets no answer through {pi.name}")
            self.assertEqual(self.get("shop", "/client"), pi.address)
            self.assertEqual(self.sh("shop", f"dig +short @{self.address} shop.example; "
                                             "curl -sk https://shop.local/visitor").split(),
                             ["192.0.2.1", self.address if pi is self.pi1 else PI1])
        self.assertIn(f"from {LAN}", self.shell("logs", "shop-filter").stdout)

    def test_3_only_a_link_leads_to_another_app(self) -> None:
        for app, pi in ("near", "pi1"), ("far", "pi2"):
            self.pin(app, pi)
            self.image("add", app, self.web)
        self.assertRegex(self.find_address("far"), r"^100\.1[01]\d\.")
        self.pin("plain", "pi1")
        self.push("plain", {**server("1"), "Procfile": "web: python3 serve\n"})
        closed = [self.find_endpoint(name) for name in ("near", "far", "plain")]
        direct = f"{self.find_address('near')}:80"
        self.assert_all("refused", self.inside("shop"), *closed, direct, f"{direct}/udp")
        self.assertIn("near", self.shell("describe", "shop").stdout)
        self.assertEqual(self.sh("plain", f"curl -s -m 30 {direct}; echo $?"), "7")

        self.config("shop", "set", "PEER=${service:near/http} ${service:far/http}")
        seen = self.sh("shop", "for to in $PEER; do curl -s $to/client; echo; done")
        self.assertEqual(seen.split(), [PI1, PI1])
        stable = self.sh("shop", "echo $PEER").split()
        self.assertTrue(all(peer.startswith("127.") for peer in stable), stable)
        self.assert_all(PI1, self.inside("shop"), *closed[:2])
        self.assert_all("refused", self.inside("shop"), closed[2], direct)
        self.assert_all("refused", self.inside("near"), stable[1], closed[1])

    def test_4_localhost_is_a_link_in_the_settings_of_an_image(self) -> None:
        self.pull()
        self.flock.apply(program("fixed", "pi1", 6001))
        self.assert_all("refused", self.inside("near"), "127.0.0.1:6001", f"{PI1}:6001")
        self.config("near", "set", "FIXED=localhost:6001")
        self.sh("near", "nc localhost 6001 </dev/null")
        self.assert_all("refused", self.inside("near"), f"127.0.0.1:{OUTSIDE}")

    def test_4_nothing_at_home_reaches_a_container_or_through_the_pi(self) -> None:
        address = self.find_address("shop")
        for target in address, INTERNET:
            self.flock.inside("client", "ip", "route", "add", target, "via", PI1)
        self.flock.inside("pi1", "sysctl", "net.ipv4.conf.all.send_redirects=0",
                          "net.ipv4.conf.wlan0.send_redirects=0")
        self.assert_all("silent", self.client, f"{address}:80", f"{INTERNET}:{OUTSIDE}")
        self.assert_all("refused", self.client, self.find_endpoint("shop"))

    def test_4_a_forged_address_gains_nothing(self) -> None:
        near = self.inside("near")
        heard = self.flock.socket("client", socket.AF_INET, socket.SOCK_DGRAM)
        heard.bind((LAN, OUTSIDE + 1))
        heard.settimeout(30)
        send = ("import socket, sys; link = socket.socket(type=socket.SOCK_DGRAM); link.bind("
                f"(sys.argv[1], 0)); link.sendto(sys.argv[1].encode(), ('{LAN}', {OUTSIDE + 1}))")
        for forged in self.find_address("shop"), PI2:
            flock.run(*near, "ip", "address", "add", forged, "dev", "eth0")
            flock.run(*near, *PYTHON, send, forged)
            flock.run(*near, "ip", "address", "delete", f"{forged}/32", "dev", "eth0")
        flock.run(*near, *PYTHON, send, own := self.find_address("near"))
        self.assertEqual(heard.recv(99).decode(), own)

        gateway = own.rpartition(".")[0] + ".254"
        flock.run(*near, "ip", "route", "add", "127.0.0.2", "via", gateway, "src", own, "table",
                  "local")
        self.assert_all("refused", near, f"127.0.0.2:{OUTSIDE}", "127.0.0.2:15000")

    def test_5_a_password_and_the_limits_of_a_policy(self) -> None:
        self.shell("password", "near", "set", "ann")
        self.assertEqual(self.sh("far", "curl -sko /dev/null -w %{http_code} https://near.local/"),
                         "401")
        self.assert_all("refused", self.inside("far"), self.find_endpoint("near"))
        self.assert_all(PI1, self.inside("shop"), self.find_endpoint("near"))  # it has a link

        self.shell("settings", "near", "set", "networkPolicy.egress.homeNetwork=false")
        near = self.inside("near")
        self.assert_all("refused", near, f"{LAN}:{OUTSIDE}", f"{LAN}:{OUTSIDE}/udp",
                        f"{PI1}:{OUTSIDE}", f"{self.address}:80")
        self.assert_all(PI1, near, f"{INTERNET}:{OUTSIDE}")
        self.assertEqual(self.sh("near", "dig +short far.example"), INTERNET)
        self.shell("settings", "near", "set", "networkPolicy.egress.internet=false",
                   f"networkPolicy.egress.ipBlocks=[{LAN}]")
        near = self.inside("near")
        self.assert_all("refused", near, f"{INTERNET}:{OUTSIDE}", f"{flock.ADDRESS['ap']}:53/udp")
        self.assert_all(PI1, near, f"{LAN}:{OUTSIDE}")
        if not self.name_server.startswith("127."):
            self.assertIn("SERVFAIL", self.sh("near", "dig far.example"))

    def test_6_a_container_works_beside_the_rules_of_k3s(self) -> None:
        self.nft(K3S)
        for value in 1, 0:  # each change resets the setting of all interfaces
            self.flock.inside("pi1", "sysctl", f"net.ipv4.ip_forward={value}")
            eventually(lambda: ask(self.inside("shop"), "10.43.0.10:80", wait_s=SILENCE_S) == [PI1],
                       "the container does not reach a Service")
            self.assert_all("refused", self.inside("near"), "10.43.0.10:80")
            self.assert_all("silent", self.client, f"{self.find_address('shop')}:80")
        self.assert_all(PI1, self.inside("shop"), *self.sh("shop", "echo $PEER").split())

    def test_6_another_firewall_that_cuts_containers_off_is_a_finding(self) -> None:
        def find() -> str:
            return "".join(one["message"] for one in self.pi1.status()["findings"]
                           if one["code"] == "FirewallBlocksContainers")

        self.await_all_good()
        self.nft("table ip own { chain transit { type filter hook forward priority 0; "
                 "policy drop; }; "
                 'chain in { type filter hook input priority 0; iifname "covey*" drop; }; }')
        eventually(lambda: "to this Pi" in find(), find)
        self.assertNotIn("All good", self.pi1.headline())
        self.nft("flush chain ip own in")
        eventually(lambda: "to each other" in find(), find)
        self.nft('add rule ip own transit iifname "covey*" accept')
        eventually(lambda: ask(self.pi2.inside(), self.find_endpoint("shop"), wait_s=SILENCE_S)
                   and "other machines" in find(), find)
        self.nft('add rule ip own transit oifname "covey*" accept')
        self.assert_all(PI2, self.pi2.inside(), self.find_endpoint("shop"))
        self.await_all_good()

    def test_7_a_container_ends_with_its_name_server(self) -> None:
        before = self.pi1.instances("near")["near.0"]["pid"]
        os.kill(find_holder(before), signal.SIGKILL)
        eventually(lambda: self.pi1.instances("near")["near.0"].get("pid") not in (before, 0, None),
                   "it is not started again")
        self.assertIn("holds its network has ended", self.shell("logs", "near").stdout)
        self.await_all_good()

    def test_8_without_agentd_and_without_its_rules(self) -> None:
        shop, near = self.inside("shop"), self.inside("near")
        front, inner = self.find_address("shop"), self.find_address("shop-inner")
        endpoint, closed = self.find_endpoint("shop"), self.find_endpoint("plain")
        own_endpoint = self.find_endpoint("near")
        pid = self.pi1.instances("near")["near.0"]["pid"]
        self.pi1.kill()
        self.assert_all(front, shop, f"{inner}:80")
        self.assert_all(PI2, self.pi2.inside(), endpoint)
        self.assert_all("refused", near, endpoint, closed, f"{INTERNET}:{OUTSIDE}")
        self.assertEqual(flock.run(*shop, "dig", "+short", "@127.0.0.11", "inner").stdout,
                         f"{inner}\n")

        links = self.flock.inside("pi1", "ip", "-brief", "link").stdout.count("covey")
        os.kill(pid, signal.SIGKILL)
        eventually(lambda: self.flock.inside("pi1", "ip", "-brief", "link").stdout.count("covey")
                   == links - 1, "the network outlives its container")
        for place in self.pi1.inside(), self.pi2.inside(), shop:
            self.assert_all("refused", place, own_endpoint)

        self.nft("flush ruleset")
        self.assert_all("silent", shop, closed, f"{PI1}:{OUTSIDE}", f"{inner}:80")
        for place in self.client, self.pi1.inside():
            self.assert_all("silent", place, f"{front}:80")
        self.assert_all("silent", self.client, f"{INTERNET}:{OUTSIDE}")  # its route is via the Pi
        self.pi1.start()
        eventually(lambda: ask(self.pi2.inside(), endpoint, wait_s=SILENCE_S) == [PI2],
                   "the rules do not return")
        self.assertEqual(self.inside("shop"), shop)
        self.assert_all("refused", shop, closed)
        self.await_all_good()

    def test_9_the_network_ends_with_a_lease(self) -> None:
        self.pull()
        manifest = self.in_cluster("show", "main:apps/far/far.yaml")
        pinned = re.search(r"http\S+@sha256:\w+", manifest)[0]
        self.flock.apply({"apps/only/only.yaml": document(
            "Workload", "only", image=pinned, singleton=True, data="scratch",
            ports=[{"name": "http", "port": 80}], nodeSelector={"covey.dev/node": "pi2"})})
        endpoint, address = self.find_endpoint("only"), self.find_address("only")
        self.assert_all(PI1, self.pi1.inside(), endpoint)
        self.pi2.kill()
        eventually(lambda: f"{address} " not in self.flock.inside("pi2", "ip", "route").stdout,
                   "the network outlives the lease")
        self.assert_all("refused", self.pi1.inside(), endpoint)


if __name__ == "__main__":
    flock.main()
