"""An ext4 card that root has filled to the last block."""

import card_lab
import flock
from app_lab import AppTest
from flock import eventually

SPARE_FILES = 8


class FullCard(AppTest):
    make = card_lab.Flock

    @classmethod
    def prepare(cls) -> None:
        """With diskReserve, the end of agentd would free the space that it keeps."""
        text = (cls.flock.desired / "cluster.yaml").read_text()
        cls.flock.apply({"cluster.yaml": text.replace("    diskReserve: 1Gi\n", "")})
        cls.pi1.kill()
        cls.pi1.start()
        cls.flock.settle()

    def is_drained_after_a_power_cut(self) -> bool:
        self.flock.power_off(self.pi1)
        self.flock.power_on(self.pi1)
        return self.pi1.member("pi1")["draining"]

    def await_writes(self) -> None:
        self.flock.must(self.pi1, "token", "list")  # it queues behind them

    def make_room(self) -> None:
        card_lab.make_room(self.pi1)
        eventually(lambda: len(list(self.pi1.state.glob("spare.*"))) == SPARE_FILES, "no reserve")
        eventually(lambda: "disk" not in self.pi1.headline(), self.pi1.headline)

    def test_1_a_command_is_stored_and_agentd_starts(self) -> None:
        card_lab.fill(self.pi1)
        self.flock.must(self.pi1, "drain")
        self.await_writes()
        card_lab.fill(self.pi1)
        self.assertTrue(self.is_drained_after_a_power_cut())
        eventually(lambda: "is full" in self.pi1.headline(), self.pi1.headline)
        self.make_room()

    def test_2_without_the_reserve_it_is_stored_later(self) -> None:
        card_lab.fill(self.pi1)
        for path in self.pi1.state.glob("spare.*"):
            path.rename(path.with_name(f"taken-{path.name}"))
        self.flock.must(self.pi1, "keys", "rotate")
        for command in ("undrain", "drain", "undrain"):
            self.flock.must(self.pi1, command)
        self.await_writes()
        self.assertNotIn("epoch = 2", (self.pi1.state / "epoch.keys").read_text())
        self.push("site", {"index.html": "one"}, succeeds=False)
        self.make_room()
        eventually(lambda: "epoch = 2" in (self.pi1.state / "epoch.keys").read_text(), "no key")
        self.await_writes()
        self.assertFalse(self.is_drained_after_a_power_cut())
        self.flock.settle()
        self.push("site", None)


if __name__ == "__main__":
    flock.main()
