"""An owner's mistakes with a pushed app cost no data."""

import flock
from safe_lab import SafeTest
from test_recreate import SAVER

WEB = "web: python3 serve\n"
SLOW_SAVER = SAVER.replace("os._exit", "import time; time.sleep(4); os._exit")
SETTINGS = "apiVersion: covey.dev/v1\nkind: Settings\nspec: {workloads: {list: %s}}\n"


class Mistakes(SafeTest):
    def test_1_a_push_is_judged_although_its_copy_stops_the_app(self) -> None:
        self.push("list", {"Procfile": WEB + "release: touch ~/saved\n", "serve": SLOW_SAVER,
                           "version": "1"})
        self.flock.must(self.pi1, "wait", "settled")
        for procfile in (WEB, WEB + "release: true\n"):
            # An empty folder needs that stop.
            self.flock.must(self.pi1, "restore", "list", "--empty")
            self.add("list", "milk")
            said = self.push("list", {"Procfile": procfile, "version": "broken"}, succeeds=False)
            self.assertNotIn("untried", said)
            self.assertIn("AssertionError", said)
            self.expect("list", "/notes", "milk")

    def test_2_the_copy_from_before_a_failure_outlasts_later_ones(self) -> None:
        self.push("list", {"Procfile": WEB, "serve": SAVER, "version": "2"})
        self.pull()
        self.flock.apply({"apps/list/settings.yaml": SETTINGS % "{backup: {keep: 1}}"})
        self.push("list", {"Procfile": WEB + "release: rm ~/saved; mkdir ~/saved; touch ~/new\n"},
                  succeeds=False)  # no version can read that
        self.flock.must(self.pi1, "data", "backup", "list")
        self.assertIn("from before the last attempt", self.pi1.ctl("data", "list", "list").stdout)
        self.follow_advice(self.pi1, self.pi1.ctl("status").stdout)
        self.expect("list", "/notes", "milk")

    def test_3_another_home_gets_a_warning(self) -> None:
        self.push("list", {"Procfile": WEB})
        self.assertIn("this HOME is elsewhere", self.config("list", "set", "HOME=/tmp").stderr)


if __name__ == "__main__":
    flock.main()
