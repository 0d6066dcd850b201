"""What a push and the status say about the other Pi's build, and about what does not start."""

import itertools
import subprocess

import flock
from app_lab import AppTest, server
from flock import eventually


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

    def test_a_failed_start_leaves_the_app_stopped(self) -> None:
        self.push("idle", {**server("v1"), "Procfile": "web: python3 serve\n"})
        self.addCleanup(self.shell, "destroy", "idle", "--yes")
        self.shell("stop", "idle")
        self.push("idle", {"serve": "exit(1)"})
        for command in ("start idle", "status", "doctor"):
            done = self.shell(*command.split(), check=False)
            said = " ".join((done.stdout + done.stderr).split())
            self.assertIn("idle stays stopped", said)
            self.assertNotRegex(said, "runs again|still runs")

    def test_an_app_is_not_down_with_its_worker(self) -> None:
        worker = "worker: until test -e $HOME/crash; do sleep 0.2; done; exit 1\n"
        self.push("shop", {**server("v1"), "Procfile": "web: python3 serve\n" + worker})
        self.addCleanup(self.shell, "destroy", "shop", "--yes")
        for folder in self.flock.folder.glob("pi?/state/instances/shop*"):
            (folder / "crash").touch()
        eventually(lambda: "shop runs, but a part of it is down" in self.pi1.ctl("status").stdout,
                   lambda: self.pi1.ctl("status").stdout)

    def test_a_limit_that_ends_a_start_names_the_command_that_raises_it(self) -> None:
        self.shell("timeout", "5")
        self.addCleanup(self.shell, "timeout", "600")
        self.addCleanup(self.shell, "destroy", "slow", "--yes")  # or it would be tried again
        said = self.push("slow", {"Procfile": "web: sleep 1d\n"}, succeeds=False)
        self.assertRegex(said, r"if it only starts slowly, .* timeout 600")


if __name__ == "__main__":
    flock.main()
