"""The Pis' addresses change under a program that has saved nothing yet. It must not start a second
time, and no Pi may be taken for off. cluster.yaml has no holdDownSeconds, as after bootstrap."""

import os
from concurrent.futures import ThreadPoolExecutor

import flock
from flock import ADDRESS, CLUSTER, Pi, eventually, fixture


class NewAddress(flock.FlockTest):
    @classmethod
    def prepare(cls) -> None:
        cls.flock.apply({"cluster.yaml": CLUSTER.replace("  holdDownSeconds: 5\n", ""),
                         "apps/x/notes.yaml": fixture("notes", ["sleep", "1d"])})
        cls.home = getattr(cls, cls.pi1.instances()["notes.0"]["node"])
        cls.other = cls.flock.other(cls.home)

    def give(self, addresses: dict[Pi, str | None]) -> None:
        """As DHCP clients do after a refusal: the old address goes before the new one comes."""
        for pi in addresses:
            self.flock.inside(pi.name, "ip", "-4", "address", "flush", "dev", "wlan0")
        for pi, address in addresses.items():
            if address is not None:
                pi.address = address
                self.flock.inside(pi.name, "ip", "-batch", "-", input=(
                    f"address add {address}/24 dev wlan0\n"
                    f"route replace default via {ADDRESS['ap']}\n"))

    def swap(self) -> None:
        self.give({self.pi1: self.pi2.address, self.pi2: self.pi1.address})

    def assert_undisturbed(self) -> None:
        def members(pi: Pi) -> set[tuple[str, str, str]]:
            return {(m["name"], m["address"].rpartition(":")[0], m["state"])
                    for m in pi.items("members")}

        expected = {(pi.name, pi.address, "alive") for pi in self.flock.pis}
        for pi in self.flock.pis:
            eventually(lambda pi=pi: members(pi) == expected, lambda pi=pi: members(pi))
            self.assertEqual(pi.has_event("is off or cut off"), [])
        self.flock.settle()
        self.assertEqual(self.other.has_event("notes.0 is ready"), [])
        self.assertNotEqual(self.home.has_event("notes.0 is ready"), [])

    def await_end_of_hold_down(self) -> None:
        instance = eventually(lambda: self.other.instances().get("notes.0", {}).get("node")
                              == self.other.name and self.other.instances()["notes.0"],
                              self.other.headline)
        self.assertIn("it may still run on", instance["reason"])

    def test_1_swapped(self) -> None:
        for _ in range(4):
            self.swap()
            self.assert_undisturbed()

    def test_2_fresh_on_one_and_on_both(self) -> None:
        self.give({self.home: "10.77.0.31"})
        self.assert_undisturbed()
        self.give({self.home: "10.77.0.32", self.other: "10.77.0.33"})
        self.assert_undisturbed()

    def test_3_the_dhcp_server_is_slow(self) -> None:
        self.give({self.home: None})
        self.await_end_of_hold_down()
        self.give({self.home: "10.77.0.34"})
        self.assert_undisturbed()

    def test_4_both_have_one_address_until_the_second_renews(self) -> None:
        former = self.home.address
        self.give({self.home: self.other.address})
        self.await_end_of_hold_down()
        self.give({self.other: former})
        self.assert_undisturbed()

    def test_5_swapped_while_an_agent_is_down(self) -> None:
        self.home.kill()
        self.swap()
        self.await_end_of_hold_down()
        self.home.start()
        self.assert_undisturbed()

    def test_6_swapped_across_a_power_cut(self) -> None:
        self.flock.power_off(*self.flock.pis)
        for pi in self.flock.pis:
            flock.lab("lab_host_up", self.flock.prefix, pi.name)
        self.swap()
        for pi in self.flock.pis:
            pi.start()
        self.assert_undisturbed()

    def test_7_a_copy_under_way_ends_and_can_be_repeated(self) -> None:
        backup = {"maxRate": "1Mi", "stop": True, "schedule": "0 0 29 2 *"}
        self.flock.apply({"apps/y/files.yaml": fixture(
            "files", ["sleep", "2d"], nodeSelector={"disk": "ssd"}, backup=backup)})
        file = self.pi1.state / "instances/files.0/large"
        file.write_bytes(os.urandom(32 << 20))
        with ThreadPoolExecutor() as pool:
            copy = pool.submit(self.pi1.ctl, "data", "backup", "files")
            eventually(lambda: list(self.pi2.state.glob("data/**/.large.*")), "no copy begins")
            self.swap()
            self.assertIn("a node got a new address", copy.result().stderr)
        file.write_text("small")
        self.assert_undisturbed()
        self.flock.must(self.pi1, "data", "backup", "files")

    def test_8_a_pi_that_is_off_is_still_noticed(self) -> None:
        self.flock.power_off(self.home)
        eventually(lambda: self.other.has_event("is off or cut off"), self.other.events)


if __name__ == "__main__":
    flock.main(timers=flock.LONG_LEASES)
