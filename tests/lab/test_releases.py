"""Listing an app's releases and rolling it back, and pushes beside a build that hangs."""

import os
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import flock
from app_lab import AppTest, server
from flock import eventually


class Releases(AppTest):
    def results(self, pi: flock.Pi, app: str = "shop") -> list[str]:
        """Of the app's releases, the newest first; * marks the one that runs."""
        return [item["result"] + "*" * item["running"]
                for item in pi.json("releases", app)["items"]]

    def builds(self) -> dict[Path, int]:
        return {path: path.stat().st_mtime_ns
                for path in self.flock.folder.glob("pi?/state/builds/logs/*")}

    def test_one_app_goes_back_on_either_pi(self) -> None:
        self.push("shop", {**server("v1"), "Procfile": "web: MODE=old python3 serve\n"})
        self.assertIn("no earlier release", self.shell("rollback", "shop", check=False).stderr)
        self.push("shop", {"serve": "exit(1)"}, succeeds=False)
        self.push("shop", {**server("v2"), "Procfile": "web: MODE=new python3 serve\n"})
        self.config("shop", "set", "COLOUR=red")
        self.push("site", {"index.html": "stays"})
        self.push("shop", {"serve": "exit(2)"}, succeeds=False)
        expected = ["failed", "ready*", "ready", "failed", "ready"]
        for pi in self.flock.pis:
            eventually(lambda pi=pi: self.results(pi) == expected, lambda pi=pi: self.results(pi))
        failed, _, second, *_ = self.pi1.json("releases", "shop")["items"]
        self.assertRegex(self.shell("releases", "shop").stdout,
                         f"{second['sourceCommit'][:7]} .* set COLOUR")
        builds = self.builds()
        self.assertTrue(builds)

        self.assertIn("stays in place", self.shell("rollback", "shop", pi="pi2").stderr)
        self.expect("shop", "/MODE", "v2 new")
        self.shell("rollback", "shop")
        self.expect("shop", "/MODE", "v1 old")
        self.expect("shop", "/COLOUR", "v1 red")
        done = self.pi2.ctl("rollback", "shop", second["sourceCommit"][:7])
        self.assertEqual(done.status, 0, done)
        self.assertIn(f"to the code of {second['sourceCommit'][:7]} (Deploy shop", done.stderr)
        self.expect("shop", "/MODE", "v2 new")
        self.expect("site", "/", "stays")
        self.assertEqual(self.builds(), builds)

        head = self.in_cluster("rev-parse", "main")
        for words, why in ((["shop", failed["commit"]], "has failed"), (["main"], "no app main"),
                           (["main~1"], "needs an app"), (["shop", "nothing"], "no release")):
            self.assertIn(why, self.shell("rollback", *words, check=False).stderr)
        limited = {**os.environ, "FORCED": "push-only site"}
        self.assertIn("may only push",
                      self.shell("rollback", "shop", check=False, env=limited).stderr)
        self.assertEqual(self.in_cluster("rev-parse", "main"), head)

    def test_the_history_of_a_pi_that_was_off_has_the_pushes_that_it_missed(self) -> None:
        def history(pi: flock.Pi) -> list[tuple[str, str]]:
            """Without the newest push, which each Pi checks itself."""
            return [(one["subject"], one["result"])
                    for one in pi.json("history", "-n", "4")["deployments"][1:]]

        def newest(pi: flock.Pi) -> list[str]:
            return [pi.json("history")["deployments"][0][key] for key in ("commit", "subject")]

        self.push("missed", {**server("v1"), "Procfile": "web: python3 serve\n"})
        self.flock.await_votes()
        self.flock.power_off(self.pi2)
        self.push("missed", server("v2"))
        self.push("missed", {"serve": "exit(1)"}, succeeds=False)
        self.push("missed", server("v3"))
        self.flock.power_on(self.pi2)
        expected = history(self.pi1)
        self.assertEqual([result for _, result in expected], ["failed", "ready", "ready"])
        eventually(lambda: history(self.pi2) == expected, lambda: history(self.pi2))

        self.flock.await_votes()
        self.flock.power_off(self.pi2)
        self.push("missed", {"serve": "exit(2)"}, succeeds=False)
        self.flock.power_on(self.pi2)
        eventually(lambda: newest(self.pi2) == newest(self.pi1), lambda: newest(self.pi2))
        self.push("missed", server("v4"))

    def test_a_release_that_has_passed_with_a_later_commit_comes_back(self) -> None:
        web = "web: touch ~/hangs; until [ -e ~/go ]; do sleep 0.1; done; python3 serve\n"
        self.push("late", {**server("v1"), "Procfile": web}, "-o", "no-wait", "main")
        [mark] = eventually(
            lambda: list(self.flock.folder.glob("pi?/state/instances/late.0/hangs")),
            "the app has not started", 120)
        self.pull()
        self.flock.git("commit", "-qm", "Take it along", "--allow-empty")
        self.flock.git("push", "-o", "no-wait", "covey@pi1:flock.git", "main")
        commit = self.in_cluster("rev-parse", "main").strip()
        eventually(lambda: all(node["commit"]["commit"] == commit
                               for node in self.pi1.json("status")["nodes"]), self.pi1.headline)
        mark.with_name("go").touch()
        self.flock.must(self.pi1, "--timeout", "120", "wait", "healthy", f"commit={commit}")
        self.push("late", server("v2"))
        for pi in self.flock.pis:
            eventually(lambda pi=pi: self.results(pi, "late") == ["ready*", "ready"],
                       lambda pi=pi: self.results(pi, "late"))
        self.shell("rollback", "late")
        self.expect("late", "/X", "v1 None")

    def test_a_setting_applies_to_the_code_that_runs(self) -> None:
        self.push("blog", {**server("v1"), "Procfile": "web: printenv A && python3 serve\n"},
                  succeeds=False)
        self.config("blog", "set", "A=1")
        self.push("blog", {**server("v2"), "Procfile": "web: printenv B && python3 serve\n"},
                  succeeds=False)
        self.config("blog", "set", "B=2")
        self.assertEqual(self.get("blog", "/B"), "v1 2")
        self.push("blog", None)
        self.expect("blog", "/B", "v2 2")

    def test_a_limited_key_takes_back_no_limit_before_the_first_push(self) -> None:
        self.shell("settings", "guest", "set", "resources.limits.memory=1Gi")
        self.shell("settings", "guest", "set", "resources.limits.memory=64Mi")
        limited = {**os.environ, "FORCED": "allow config push-only guest"}
        self.assertIn("cannot take back settings",
                      self.shell("rollback", "guest", check=False, env=limited).stderr)
        self.assertIn("memory=64Mi", self.shell("settings", "guest").stdout)

    def test_commits_that_arrive_at_once_are_all_taken(self) -> None:
        self.push("wiki", {**server("v1"), "Procfile": "web: python3 serve\n"})
        with ThreadPoolExecutor(5) as pool:
            pushes = [pool.submit(self.push, f"page{i}", {"index.html": "up"}) for i in range(5)]
            for i in range(3):
                self.config("wiki", "set", f"A={i}")
        for push in pushes:
            self.assertNotRegex(push.result(), "but expected|rejected")
        self.expect("wiki", "/A", "v1 2")

    def test_a_rollback_waits_for_the_step_that_has_stopped_the_app(self) -> None:
        web = ("web: echo 1 > $HOME/data; while [ -e $HOME/slow ]; do sleep 0.1; done; "
               "python3 serve\n")
        self.push("till", {**server("v1"), "Procfile": web})
        step = "release: cd; touch slow hangs; while [ -e hangs ]; do sleep 0.1; done\n"
        self.push("till", {"Procfile": web + step}, "-o", "no-wait", "main")
        [mark] = eventually(
            lambda: list(self.flock.folder.glob("pi?/state/instances/till.0/hangs")),
            "the step has not begun")
        obstacles = [mark, mark.with_name("slow")]  # for the step, and for the start after it
        with ThreadPoolExecutor(1) as pool:
            rollback = pool.submit(self.shell, "rollback", "till")
            try:
                eventually(lambda: "Roll till" in self.in_cluster("log", "-1", "main"), "no commit")
                for obstacle in obstacles:
                    for text in ("one", "two"):  # later commits get their verdicts meanwhile
                        self.push("aside", {"index.html": text})
                    self.assertFalse(rollback.done(), obstacle)
                    obstacle.unlink()
            finally:
                for obstacle in obstacles:
                    obstacle.unlink(missing_ok=True)
        self.assertIn("ready: ", rollback.result().stderr)
        self.assertEqual(self.get("till", "/X"), "v1 None")

    def test_a_route_is_not_changed_on_top_of_a_failed_setting(self) -> None:
        self.push("desk", {**server("v1"),
                           "Procfile": 'web: python3 serve\nrelease: [ -z "$BAD" ]\n'})
        [good] = self.pi1.json("releases", "desk")["items"]
        self.push("aside", {"index.html": "a later commit"})
        self.assertEqual(self.config("desk", "set", "BAD=1", check=False).returncode, 3)
        eventually(lambda: f"{good['commit'][:10]} keeps running" in self.pi1.headline(),
                   self.pi1.headline)
        for command in ("domain desk add office.local", "password desk set ann"):
            done = self.shell(*command.split(), check=False, input="a long password\n")
            self.assertIn("take it back: rollback desk", done.stderr)
        self.assertEqual(self.results(self.pi1, "desk"), ["failed", "ready*"])
        self.assertEqual(self.shell("domain", "desk").stderr, "")
        self.shell("rollback", "desk")
        self.shell("domain", "desk", "add", "office.local")
        self.expect("office", "/BAD", "v1 None")
        done = self.shell("wait", "healthy", f"commit={good['commit']}", check=False)
        self.assertIn("a later release has replaced it", done.stderr)

    def test_the_host_of_a_release_that_does_not_run_is_marked(self) -> None:
        self.push("never", {"Procfile": "web: true\nrelease: false\n"}, succeeds=False)
        eventually(lambda: "never.local does not run" in self.shell("domain", "never").stderr,
                   self.pi1.headline)
        self.shell("destroy", "never", "--yes")

    def test_git_accepts_both_of_two_overlapping_pushes(self) -> None:
        def all_wait() -> bool:
            return all(node["commit"].get("next") for node in self.pi1.json("status")["nodes"])

        self.push("twice", {**server("v1"), "Procfile": "web: python3 serve\n"})
        with ThreadPoolExecutor(1) as pool:
            first = pool.submit(self.push, "twice", {"a.c": "", "Makefile": "a: a.c\n\tsleep 1d\n"})
            try:
                eventually(all_wait, self.pi1.headline)
            finally:
                self.push("twice", {**server("v3"), "a.c": None, "Makefile": None})
        self.assertIn("ready: ", first.result())
        self.assertEqual(self.results(self.pi1, "twice"), ["ready*", "dropped", "ready"])
        self.shell("rollback", "twice")
        self.expect("twice", "/X", "v1 None")

    def test_the_rollback_of_a_failed_merge_keeps_what_runs(self) -> None:
        def hanging() -> list[Path]:
            return list(self.flock.folder.glob("pi?/state/builds/jobs/both/hangs"))

        self.push("both", {**server("v1"), "Procfile": "web: python3 serve\n"})
        self.flock.cut()
        for pi in self.flock.pis:
            eventually(lambda pi=pi: pi.member(self.flock.other(pi).name)["state"] == "dead",
                       pi.headline)
        self.push("both", server("v2"))
        build = "cd $$TMPDIR; touch slow hangs; while [ -e hangs ]; do sleep 0.1; done; false"
        self.push("both", {"a.c": "", "Makefile": f"a: a.c\n\t{build}\n"},
                  "-o", "no-wait", "main", pi="pi2")
        self.flock.heal()
        eventually(lambda: len(hanging()) == len(self.flock.pis), self.pi1.headline, 120)
        self.push("later", {"index.html": "the merge is not the head"})
        hanging()[0].unlink()
        expected = ["failed", "failed", "ready*", "ready"]
        eventually(lambda: self.results(self.pi1, "both") == expected,
                   lambda: self.results(self.pi1, "both"))
        self.assertIn("stays in place", self.shell("rollback", "both").stderr)
        self.expect("both", "/X", "v2 None")

    def test_a_hanging_build_delays_no_other_and_can_be_taken_back(self) -> None:
        def hanging() -> list[Path]:
            return list(self.flock.folder.glob("pi?/state/builds/jobs/slow/hangs"))

        self.push("slow", {**server("v1"), "Procfile": "web: python3 serve\n"})
        self.push("slow", {"a.c": "", "Makefile": "a: a.c\n\ttouch $$TMPDIR/hangs; sleep 1d\n"},
                  "-o", "no-wait", "main")
        eventually(lambda: len(hanging()) == len(self.flock.pis), hanging, 120)
        self.push("quick", {"index.html": "built"})
        self.expect("quick", "/", "built")
        self.assertEqual(len(hanging()), len(self.flock.pis))
        head = self.in_cluster("rev-parse", "main")
        self.assertIn("rollback slow", self.config("slow", "set", "X=1", check=False).stderr)
        self.assertEqual(self.in_cluster("rev-parse", "main"), head)
        done = self.pi1.ctl("rollback", "slow")
        self.assertEqual(done.status, 0, done)
        self.assertEqual(self.results(self.pi1, "slow"), ["ready*", "dropped", "ready"])
        eventually(lambda: not hanging(), hanging)
        self.expect("slow", "/X", "v1 None")


if __name__ == "__main__":
    flock.main()
