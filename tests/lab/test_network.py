"""Addresses change, and cables are plugged in, as they do at home: the Pis find each other, and
nobody shuts off what is a Pi's own."""

import flock
from flock import ADDRESS, CLUSTER, VIP, eventually, run

OWN_POOL = CLUSTER.replace("10.77.0.210-10.77.0.230", "10.77.0.11-10.77.0.20")


class Network(flock.FlockTest):
    @classmethod
    def prepare(cls) -> None:
        cls.flock.apply({"cluster.yaml": CLUSTER})

    def tearDown(self) -> None:
        self.flock.apply({"cluster.yaml": CLUSTER} | {f"apps/web/{x}.yaml": None for x in "ab"})

    def moves(self, pi: flock.Pi, old: str, new: str) -> None:
        """As a DHCP client does it."""
        self.flock.inside(
            pi.name,
            "sh",
            "-c",
            "sysctl -qw net.ipv4.conf.wlan0.promote_secondaries=1; "
            f"ip addr add {new}/24 dev wlan0; "
            f"ip addr del {old}/24 dev wlan0; ip route replace default via {ADDRESS['ap']}",
        )

    def answers(self, address: str) -> bool:
        return (
            self.flock.inside(
                "client", "ping", "-n", "-c", "1", "-W", "1", address, check=False
            ).returncode
            == 0
        )

    def together(self) -> None:
        eventually(
            lambda: all(
                m["state"] == "alive" for pi in self.flock.pis for m in pi.items("members")
            ),
            lambda: [pi.items("members") for pi in self.flock.pis],
        )

    def held(self) -> dict[str, str] | None:
        """The virtual addresses, when each is held and answers."""
        found = {v["name"]: v["address"] for v in self.pi1.items("vip") if v["owner"]}
        return found if found and all(self.answers(a) for a in found.values()) else None

    def test_a_pool_over_the_pis_own_addresses(self) -> None:
        self.flock.push(
            {
                "cluster.yaml": OWN_POOL,
                "apps/web/a.yaml": VIP.replace("front", "a"),
                "apps/web/b.yaml": VIP.replace("front", "b"),
            }
        )
        found = eventually(
            lambda: len(self.held() or {}) == 2 and self.held(), lambda: self.pi1.items("vip")
        )
        self.assertFalse(set(found.values()) & {pi.address for pi in self.flock.pis}, found)
        for pi in self.flock.pis:
            self.assertTrue(self.answers(pi.address))

    def test_a_document_that_names_a_pis_own_address(self) -> None:
        named = VIP.replace("front", "a").replace("solo", f"solo, address: {self.pi2.address}")
        self.flock.push({"cluster.yaml": OWN_POOL, "apps/web/a.yaml": named})
        for pi in self.flock.pis:
            eventually(
                lambda: pi.has_event(
                    "error", self.pi2.address, "pi2 uses it as its own IP address"
                ),
                pi.events,
            )
            eventually(lambda: "pi2 uses it" in pi.headline(), pi.headline)
            self.assertTrue(self.answers(pi.address))
        self.together()

    def test_a_pi_gets_a_virtual_address_by_dhcp(self) -> None:
        self.flock.push({"apps/web/a.yaml": VIP.replace("front", "a")})
        address = eventually(self.held, lambda: self.pi1.items("vip"))["a"]
        other = self.flock.other(self.flock.owner())
        for pi in self.flock.pis:  # nobody holds it while the router gives it away
            pi.kill(15)
        self.moves(other, other.address, address)
        # The client still has the holder's MAC, and ignores another one that it overhears within
        # a second of learning it (locktime).
        self.flock.inside("client", "ip", "neigh", "flush", "to", address)
        for pi in self.flock.pis:
            pi.start()
        self.together()
        for pi in self.flock.pis:
            eventually(
                lambda: f"{other.name} uses it as its own IP address" in pi.headline(),
                pi.headline,
            )
        self.assertTrue(self.answers(address))
        self.moves(other, address, other.address)
        self.together()
        eventually(lambda: self.held() == {"a": address}, lambda: self.pi1.items("vip"))

    def test_all_get_new_addresses_at_once(self) -> None:
        old = {pi: pi.address for pi in self.flock.pis}
        for number, pi in enumerate(self.flock.pis):
            pi.address = f"10.77.0.{31 + number}"
            self.moves(pi, old[pi], pi.address)
        for pi in self.flock.pis:
            eventually(
                lambda: (
                    {m["address"].rpartition(":")[0] for m in pi.items("members")}
                    == {p.address for p in self.flock.pis}
                ),
                lambda: pi.items("members"),
            )
        self.together()
        for pi in self.flock.pis:
            self.moves(pi, pi.address, old[pi])
            pi.address = old[pi]
        self.together()

    def test_a_cable_beside_the_radio(self) -> None:
        """The kernel answers on each interface for the addresses of all, as Debian has it."""
        for pi, last in ((self.pi1, 21), (self.pi2, 22)):
            run(
                "ip",
                "-n",
                f"{self.flock.prefix}-{pi.name}",
                "link",
                "add",
                "eth0",
                "type",
                "veth",
                "peer",
                "name",
                f"eth-{pi.name}",
                "netns",
                f"{self.flock.prefix}-ap",
            )
            self.flock.inside("ap", "ip", "link", "set", f"eth-{pi.name}", "master", "br0", "up")
            self.flock.inside(
                pi.name,
                "sh",
                "-c",
                f"ip addr add 10.77.0.{last}/24 dev eth0; ip link set eth0 up; "
                "ip route add default via 10.77.0.1 dev eth0 metric 100",
            )
        self.flock.push({"apps/web/a.yaml": VIP.replace("front", "a")})
        address = eventually(self.held, lambda: self.pi1.items("vip"))["a"]
        owner = self.flock.owner()
        radio = self.flock.inside(owner.name, "cat", "/sys/class/net/wlan0/address").stdout.strip()
        for _ in range(10):
            self.flock.inside("client", "ip", "neigh", "flush", "all")
            self.assertTrue(self.answers(address))
            self.assertIn(radio, self.flock.inside("client", "ip", "neigh", "show", address).stdout)
        # The cable still carries leases, but no client comes by it.
        self.flock.inside(owner.name, "ip", "link", "set", "wlan0", "down")
        eventually(lambda: self.flock.owner() is not owner, lambda: self.pi1.vip())
        eventually(lambda: self.answers(address), lambda: self.pi1.vip())
        self.flock.inside(owner.name, "ip", "link", "set", "wlan0", "up")
        for pi in self.flock.pis:
            self.assertFalse(pi.has_event("not in the cluster, uses"))
            self.flock.inside(pi.name, "ip", "link", "del", "eth0")


if __name__ == "__main__":
    flock.main()
