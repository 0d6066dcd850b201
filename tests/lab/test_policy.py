"""The kernel's verdicts on the rules of docs/reference/isolation.md, in a new cluster."""

import os
import socket

import flock
from flock import eventually
from policy_lab import (ASK, INTERNET, INTERNET_V6, LAN, LAN_V6, OUTSIDE_PORT, PI1, PI2, PI2_V6,
                        PYTHON, PolicyTest, program)


def both(port: int, *hosts: str) -> list[str]:
    return [f"{host}:{port}{protocol}" for host in hosts for protocol in ("", "/udp")]


NEAR = both(6001, PI1, "127.0.0.2", "::1", "::ffff:127.0.0.1", PolicyTest.address)
FAR = both(6002, PI2, PI2_V6, PolicyTest.address)
HOME, ABROAD = both(OUTSIDE_PORT, LAN, LAN_V6), both(OUTSIDE_PORT, INTERNET, INTERNET_V6)
TUNNEL = "127.0.0.1:15000"


class Policy(PolicyTest):
    @classmethod
    def prepare(cls) -> None:
        cls.add_outside()
        cls.flock.apply({
            **program("near", "pi1", 6001, networkPolicy={
                "ingress": {"from": ["friend"]}, "egress": {"homeNetwork": False}}),
            **program("far", "pi2", 6002, networkPolicy={
                "egress": {"homeNetwork": False, "internet": False, "ipBlocks": [LAN]}}),
            **program("friend", "pi1", env=[{"name": "FAR", "value": "${service:far/tcp}"}]),
            **program("guest", "pi1"),
            **program("named", "pi1", user="daemon"),
            **program("scraper", "pi1", env=[{"name": "A", "value": "localhost:8800/v1/targets"}]),
            **program("tunnel", "pi1", env=[{"name": "TO", "value": TUNNEL}])})
        cls.flock.hand_to(cls.pi1)
        cls.flock.settle()

    def test_1_apps_are_closed_unless_linked(self) -> None:
        service = self.pi1.text("exec", "friend", "--", "printenv", "FAR").strip()
        for name in ("friend", "scraper"):
            self.assert_all("open", name, *NEAR, *FAR, service)
        for name in ("guest", "named"):
            self.assert_all("refused", name, *NEAR, *FAR, service)
        self.assert_all("open", "near", *NEAR)
        self.assert_all("open", "guest", f"{self.address}:443", f"{PI2}:8800", *HOME, *ABROAD)

    def test_2_only_a_tunnel_counts_as_one(self) -> None:
        self.assert_all("open", "tunnel", TUNNEL)
        self.assert_all("refused", "guest", TUNNEL, f"{self.address}:443@127.0.0.1")

    def test_3_the_home_network_and_the_internet(self) -> None:
        self.assert_all("refused", "near", *HOME, f"{PI2}:8800", f"{self.address}:443")
        self.assert_all("open", "near", *ABROAD, f"{LAN}:53/udp")
        self.assert_all("refused", "far", *ABROAD, *both(OUTSIDE_PORT, LAN_V6))
        self.assert_all("refused", "far", f"{self.address}:443")  # the other Pi holds that address
        self.assert_all("open", "far", *both(OUTSIDE_PORT, LAN))
        for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM):  # it still answers its clients
            client = self.flock.socket("client", socket.AF_INET, kind)
            client.settimeout(flock.WAIT_S)
            client.connect((PI1, 6001))
        client.send(b"echo")
        self.assertEqual(client.recv(10), b"echo")

    def test_4_a_port_that_is_not_announced_yet_is_closed(self) -> None:
        listener = self.flock.socket("pi2")
        listener.bind((PI2, 29999))
        listener.listen()
        self.assert_all("refused", "friend", f"{PI2}:29999")
        self.assert_all("open", "scraper", f"{PI2}:29999")

    def test_5_describe_shows_the_policy_and_counts_refusals(self) -> None:
        self.ask("tunnel", *[f"{PI2}:6002"] * 3)
        self.ask("far", f"{INTERNET_V6}:9/udp")
        for name in ("tunnel", "far"):
            said = self.pi2.text("describe", name)
            self.assertRegex(said, rf"tunnel +pi1 +{PI2}:6002 +3 .* a link to far")
        self.assertRegex(said, rf"far +pi2 +\[{INTERNET_V6}]:9/udp +1 .* egress.internet")
        self.assertIn("its own app, friend, scraper (cluster.yaml isolates apps)", said)
        self.assertIn("not the home network; not the internet", said)

    def test_6_the_rules_outlive_agentd_and_return_after_a_flush(self) -> None:
        users = [os.stat(self.pi1.state / f"instances/{name}.0").st_uid
                 for name in ("guest", "friend")]
        users.append(65532)  # as of a pod in the host's network

        def verdicts() -> list[str]:
            return [flock.run(*self.pi1.inside("setpriv", f"--reuid={uid}", *PYTHON, ASK, NEAR[0],
                                               FAR[0]), env={"PATH": os.defpath}).stdout
                    for uid in users]

        expected = ["refused refused\n", "open open\n", "open open\n"]
        self.pi1.kill()
        self.assertEqual(verdicts(), expected)
        self.pi1.start()
        self.assertEqual(verdicts(), expected)
        self.flock.inside("pi1", "nft", "delete table inet covey_policy")
        eventually(lambda: verdicts() == expected, verdicts)

    def test_7_describe_tells_which_refusals_are_resolved(self) -> None:
        targets = (FAR[0], HOME[0], ABROAD[0])
        limits = {"homeNetwork": False, "internet": False}
        granted = {"homeNetwork": False, "ipBlocks": [LAN], "to": ["far"]}
        for egress, verdict, resolved in (limits, "refused", 0), (granted, "open", len(targets)):
            self.flock.apply(program("late", "pi1", networkPolicy={"egress": egress}))
            self.await_all(verdict, "late", *targets)
            self.assertEqual(self.pi1.text("describe", "late").count("allowed now"), resolved)


if __name__ == "__main__":
    flock.main()
