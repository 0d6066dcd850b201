"""A node that joins during or after a rollback runs the commit that the cluster has returned to."""

import unittest

from flock import CLUSTER, Flock, eventually, main, workload


class Joins(unittest.TestCase):
    def setUp(self) -> None:
        self.flock = Flock(found=False)
        self.addCleanup(self.flock.down)
        self.pi1, self.pi2 = self.flock.pis
        for pi in self.flock.pis:
            pi.start()
        self.flock.must(self.pi1, "init")

    def push_good_and_bad(self, canary: str) -> str:
        """Returns the good commit. It has no health check, so it cannot be rolled back itself."""
        def cluster(timeout: int) -> str:
            return CLUSTER + f"  sync: {{healthTimeoutSeconds: {timeout}{canary}}}\n"

        good = self.flock.push({"cluster.yaml": cluster(0),
                                "apps/a/a.yaml": workload("a", ["sleep", "1d"], replicas=2)})
        eventually(lambda: self.pi1.commit().get("health") == "good", self.pi1.commit)
        never_ready = workload("b", ["sleep", "1d"], replicas=2,
                               readinessProbe={"exec": {"command": ["false"]}})
        self.flock.push({"cluster.yaml": cluster(4), "apps/b/b.yaml": never_ready})
        return good

    def join(self) -> None:
        token = self.flock.must(self.pi1, "token", "create").stdout
        self.flock.must(self.pi2, "join", "-", input=token)

    def expect_rollback(self) -> None:
        eventually(lambda: self.pi1.commit().get("health") == "rolled back", self.pi1.commit)

    def expect_on_pi2(self, commit: str) -> None:
        eventually(lambda: (self.pi2.commit().get("commit"), self.pi2.commit().get("health"))
                   in ((commit, "good"), (commit, "rolled back")), self.pi2.commit)
        eventually(lambda: "commit" not in dict(self.pi2.pending()), self.pi2.pending)

    def test_after_the_canary_has_rolled_back(self) -> None:
        good = self.push_good_and_bad(", canary: pi1")
        self.expect_rollback()
        self.join()
        self.expect_on_pi2(good)

    def test_while_the_canary_tries(self) -> None:
        good = self.push_good_and_bad(", canary: pi1")
        self.join()
        self.expect_rollback()
        self.expect_on_pi2(good)
        self.pi2.kill()
        self.pi2.start()
        self.expect_on_pi2(good)

    def test_while_all_nodes_try(self) -> None:
        good = self.push_good_and_bad("")
        self.join()
        self.expect_rollback()
        self.expect_on_pi2(good)


if __name__ == "__main__":
    main()
