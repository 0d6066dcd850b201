"""A Pi returns without a disk that its apps need. They stay on the other Pi until it is mounted."""

import flock
import own_mounts
from flock import CLUSTER, eventually, fixture

MOUNT = "mount -t tmpfs tmpfs /mnt"


class Pi(own_mounts.Pi):
    setup = MOUNT


class Flock(own_mounts.Flock):
    make_pi = Pi


def apps() -> dict[str, str]:
    spec = {"replicas": 2, "requiredMounts": ["/mnt"]}
    return {"apps/x/unsaved.yaml": fixture("unsaved", ["sleep", "1d"], data="auto", **spec),
            "apps/x/scratch.yaml": fixture("scratch", ["sleep", "1d"], data="scratch", **spec)}


class Takeover(flock.FlockTest):
    make = Flock

    def pids(self, pi: flock.Pi, state: str = "ready") -> list[int]:
        """As pi1 knows them."""
        return sorted(i["pid"] or 0 for app in self.pi1.items("apps") for i in app["instances"]
                      if i["node"] == pi.name and i["state"] == state)

    def await_counts(self, *counts: int) -> None:
        eventually(lambda: tuple(len(self.pids(pi)) for pi in self.flock.pis) == counts,
                   lambda: self.pi1.text("apps"))

    def test_apps_stay_until_the_other_pi_can_run_them(self) -> None:
        self.flock.apply({"cluster.yaml": CLUSTER} | apps())
        self.flock.must(self.pi2, "drain", "pi2")
        self.await_counts(4, 0)
        before = self.pids(self.pi1)
        self.pi2.sh("umount /mnt")
        self.pi2.kill()
        self.pi2.start()
        self.flock.must(self.pi2, "undrain", "pi2")
        eventually(lambda: len(self.pids(self.pi2, "waiting")) == 2, lambda: self.pi1.text("apps"))
        self.assertEqual(self.pids(self.pi1), before)
        flock.run("kill", "-KILL", *before)
        eventually(lambda: len(set(self.pids(self.pi1)) - set(before)) == 4,
                   lambda: self.pi1.text("apps"))
        self.pi2.sh(MOUNT)
        self.await_counts(2, 2)


if __name__ == "__main__":
    flock.main()
