"""What a push prints about a build on the other Pi, and about a start that a limit has ended."""

import itertools
import subprocess

import flock
from app_lab import AppTest, server


class PushReports(AppTest):
    def test_a_push_shows_the_build_of_the_other_pi(self) -> None:
        self.push("far", {**server("v1"), "Procfile": "web: python3 serve\n"})
        self.shell("settings", "far", "set", "nodeSelector={covey.dev/node: pi2}")
        self.shell("settings", "far", "set", "source.build=test ! -e hangs || tail -f hangs")
        folder = self.commit("far", {"hangs": "words of the build\n"})
        with subprocess.Popen(["git", "push", "covey@pi1:far.git", "main"], cwd=folder, text=True,
                              stderr=subprocess.PIPE) as push:
            said = list(itertools.takewhile(lambda line: "words of the" not in line, push.stderr))
            self.push("far", {"hangs": None})
            push.communicate()
        self.assertIn("the build of far on pi2:", "".join(said))

    def test_a_limit_that_ends_a_start_names_the_command_that_raises_it(self) -> None:
        self.shell("timeout", "5")
        self.addCleanup(self.shell, "timeout", "600")
        self.addCleanup(self.shell, "destroy", "slow", "--yes")  # or it would be tried again
        said = self.push("slow", {"Procfile": "web: sleep 1d\n"}, succeeds=False)
        self.assertRegex(said, r"if it only starts slowly, .* timeout 600")


if __name__ == "__main__":
    flock.main()
