"""A power cut leaves nothing in the Git repositories that blocks a push or takes space."""

import card_lab
import flock
from app_lab import AppTest

LEFTOVERS = ("refs/heads/main.lock", "HEAD.lock", "config.lock", "packed-refs.lock",
             "packed-refs.new", "objects/tmp_objdir-incoming-abcdef/pack/tmp_pack_abcdef",
             "objects/pack/tmp_pack_abcdef", "objects/pack/pack-1.keep", "objects/pack/pack-1.pack")


class PowerCut(AppTest):
    make = card_lab.Flock

    def leave_files(self, repository: str) -> list:
        paths = [self.pi1.state / repository / name for name in LEFTOVERS]
        for path in paths:
            path.parent.mkdir(parents=True, exist_ok=True)
            path.touch()
        return paths

    def test_1_right_after_a_push(self) -> None:
        self.push("site", {"index.html": "one"})
        self.flock.power_off(self.pi1)
        left = self.leave_files("flock.git") + self.leave_files("flock.git.apps/site.git")
        self.flock.power_on(self.pi1)
        self.assertEqual([path for path in left if path.exists()], [])
        self.flock.settle()
        self.assertNotIn("cache", self.push("site", {"index.html": "two"}))
        self.expect("site", "/", "two")

    def test_2_an_apps_repository_is_repaired_or_replaced(self) -> None:
        self.leave_files("flock.git.apps/site.git")
        self.assertNotIn("cache", self.push("site", {}))
        for pattern in ("HEAD", "config", "hooks/*", "refs/heads/*", "objects/pack/*.pack"):
            for path in (self.pi1.state / "flock.git.apps/site.git").glob(pattern):
                path.write_bytes(bytes(path.stat().st_size))
            self.assertIn("ready", self.push("site", {}), pattern)

    def test_3_the_last_events_reach_the_bug_report(self) -> None:
        self.flock.must(self.pi1, "keys", "rotate")
        flock.eventually(lambda: b"traffic key 2" in (self.pi1.state / "covey.db-wal").read_bytes(),
                         "the event is not written")
        self.flock.must(self.pi1, "token", "list")  # it queues behind that write
        self.flock.power_off(self.pi1)
        self.flock.power_on(self.pi1)
        report = self.flock.must(self.pi1, "bugreport", "-").stdout
        self.assertIn("traffic key 2", report.partition("events-before-boot")[2])

    def test_4_an_accepted_push_stays(self) -> None:
        """Without agentd, whose own writes would sync the branch by chance."""
        self.pull()
        self.pi1.kill()
        self.flock.write({"README.md": "accepted"})
        self.flock.git("push", self.pi1.repository, "main")
        self.flock.power_off(self.pi1)
        self.assertEqual(self.in_cluster("show", "main:README.md"), "accepted")


if __name__ == "__main__":
    flock.main()
