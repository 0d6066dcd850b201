"""Apps that are pushed to both Pis while those cannot reach each other."""

from concurrent.futures import ThreadPoolExecutor

import flock
from app_lab import AppTest, server
from flock import eventually


class Merge(AppTest):
    def head(self, pi: flock.Pi) -> str:
        return self.flock.git("rev-parse", "main", folder=pi.repository).stdout.strip()

    def send(self, app: str, text: str, pi: flock.Pi) -> str:
        """Pushes without waiting, and returns the cluster's commit."""
        self.push(app, {"index.html": text}, "-o", "no-wait", "main", pi=pi.name)
        return self.head(pi)[:10]

    def results(self, app: str) -> list[str]:
        return [item["result"] for item in self.pi1.json("releases", app)["items"]]

    def cut_until_dead(self) -> None:
        self.flock.cut()
        for pi in self.flock.pis:
            eventually(lambda pi=pi: pi.member(self.flock.other(pi).name)["state"] == "dead",
                       pi.headline)

    def expect_conflict(self, *versions: str) -> None:
        for pi in self.flock.pis:
            eventually(lambda pi=pi: "set aside" in pi.headline(), pi.headline)
            for version in versions:
                self.assertIn(version, pi.headline())

    def test_both_sides_are_merged_and_a_push_settles_the_same_app(self) -> None:
        self.flock.cut()
        self.send("left", "left", self.pi1)
        self.send("right", "right", self.pi2)
        versions = {self.send("both", pi.name, pi): pi for pi in self.flock.pis}
        self.flock.heal()
        self.expect("left", "/", "left")
        self.expect("right", "/", "right")
        self.expect_conflict(*versions)
        self.assertEqual(self.head(self.pi1), self.head(self.pi2))
        taken = next(pi for version, pi in versions.items()
                     if f"{version} was taken" in self.pi1.headline())
        self.expect("both", "/", taken.name)

        # The next push would replace a release whose health check has not ended.
        eventually(lambda: self.results("left") == ["ready"], lambda: self.results("left"))
        self.push("left", {"index.html": "not stuck"}, pi="pi2")
        self.expect("left", "/", "not stuck")
        self.expect_conflict(*versions)

        # Git has nothing to send for this push, and the files run already.
        same = "main~1" if taken is self.pi1 else "main"
        self.push("both", None, f"{same}:refs/heads/main", pi=taken.name)
        for pi in self.flock.pis:
            eventually(lambda pi=pi: "set aside" not in pi.headline(), pi.headline)
        self.expect("both", "/", taken.name)
        _, merge, *pushes = self.pi1.json("releases", "both")["items"]
        self.assertEqual((merge["merge"], merge["result"]), (True, "ready"))
        self.assertEqual([push["result"] for push in pushes if push["code"] == merge["code"]],
                         ["ready"])
        self.assertEqual(self.results("left"), ["ready", "ready"])

    def test_pushes_at_the_same_moment_both_get_their_verdict(self) -> None:
        with ThreadPoolExecutor() as pool:
            pushes = {pi.name: pool.submit(self.push, f"via-{pi.name}", {"index.html": pi.name},
                                           pi=pi.name) for pi in self.flock.pis}
        for name, push in pushes.items():
            self.assertIn("covey: ready: ", push.result())
            self.expect(f"via-{name}", "/", name)

    def test_a_rejected_push_does_not_displace_the_other_side(self) -> None:
        self.push("shop", {**server("v1"), "Procfile": "web: python3 serve\n"})
        self.cut_until_dead()
        self.push("shop", server("v2"))
        self.push("shop", {"a.c": "", "Makefile": "a: a.c\n\tfalse\n"}, pi="pi2", succeeds=False)
        rejected = self.head(self.pi2)[:10]
        self.flock.heal()
        self.expect_conflict(f"{rejected} set aside")
        self.expect("shop", "/X", "v2 None")
        self.assertRegex(self.shell("releases", "shop").stdout, f"{rejected} .* set aside")
        self.push("shop", {"a.c": None, "Makefile": None})
        for pi in self.flock.pis:
            eventually(lambda pi=pi: "set aside" not in pi.headline(), pi.headline)

    def test_two_rejected_pushes_are_not_tried_again(self) -> None:
        self.push("blog", {**server("v1"), "Procfile": "web: python3 serve\n"})
        self.cut_until_dead()
        for pi in self.flock.pis:
            self.push("blog", {"a.c": pi.name, "Makefile": "a: a.c\n\tfalse\n"}, pi=pi.name,
                      succeeds=False)
        self.flock.heal()
        for pi in self.flock.pis:
            eventually(lambda pi=pi: "had failed before" in pi.text("status"), pi.headline)
        self.expect("blog", "/X", "v1 None")
        self.assertIn("ready: ", self.push("blog", {"a.c": None, "Makefile": None}))


if __name__ == "__main__":
    flock.main()
