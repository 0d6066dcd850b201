"""What the table of test_whole_commands.py cannot do to a commit: the first one, an app's push, an
answer that is lost, a commit that is overtaken, and a server that fails."""

import os
import re
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

import flock
from app_lab import server
from flock import eventually
from whole_commits import ROLLBACK, SET, push_site
from whole_lab import COMMITTED, LONG_S, Lab, Point

GIT_DEFAULT_SLEEPS = 10  # their lengths grow, so that fewer of them fit into its 100 ms
WAITS = "another change came first; this one waits for its turn"
HAS_TURN = Point("its turn", lambda lab: lab.relay.posts[-1:] == [{}])


class Faults(Lab):
    bootstrapped = False

    def setUp(self) -> None:
        super().setUp()
        self.need(Faults.bootstrap_on_both)
        self.head_before = self.head()

    def bootstrap_on_both(self) -> None:
        row = replace(SET, command="bootstrap --yes", as_covey=False)
        commands = [self.start(replace(row, pi=pi)) for pi in self.flock.names]
        self.noted["bootstraps"] = [self.finish(command) for command in commands]
        self.trust_ca()

    def count_commits(self) -> int:
        return int(self.in_cluster("rev-list", "--count", f"{self.head_before.strip()}..main"))

    def test_1_two_first_commits_become_one(self) -> None:
        results = self.noted["bootstraps"]
        self.assertEqual(sorted(status == 0 for status, _ in results), [False, True], results)

    def test_2_a_refused_push_leaves_nothing(self) -> None:
        self.push("odd", {"notes.txt": "no app"}, succeeds=False)
        self.assertEqual(list(self.pi1.state.glob("flock.git.apps/odd*")), [])
        self.assertEqual(self.count_commits(), 0)

    def test_3_a_push_is_cut_off_and_repeated(self) -> None:
        for text in ("disconnected", "without power"):
            self.head_before = self.head()
            folder = self.commit("cut", {"index.html": text})
            with subprocess.Popen(["git", "-C", folder, "push", "covey@pi1:cut.git", "main"],
                                  stderr=subprocess.DEVNULL, start_new_session=True) as push:
                eventually(self.count_commits, "the push makes no commit", LONG_S)
                os.killpg(push.pid, signal.SIGKILL)
            if text == "without power":
                self.cut_power(SET, push)
            self.rest()
            self.expect("cut", "/", text, LONG_S)
            self.push("cut", None)
            self.assertEqual(self.get("cut"), text)

    def test_3_git_dies_before_its_last_hook(self) -> None:
        self.pull()
        self.flock.write({"README.md": "no hook reports this"})
        self.flock.git("push", "--receive-pack=git -c core.hooksPath=/dev/null receive-pack",
                       self.pi1.repository, "main")
        eventually(lambda: self.head()[:10] in self.shell("history").stdout,
                   "the agent does not load the commit", LONG_S)

    def test_4_an_overtaken_rollback_is_made_again_and_only_once(self) -> None:
        ROLLBACK.prepare(self)
        with self.open_relay(ROLLBACK, HAS_TURN) as relay:
            command = self.start(ROLLBACK, relay=relay)
            eventually(relay.check, "the rollback gets no turn", LONG_S)
            self.push("other", {"index.html": "other"})
            self.head_before = self.head()
            self.hang_up(ROLLBACK, command)
            relay.released.set()
            command.wait(LONG_S)
        self.assertIn("makes no other rollback", self.shell("rollback", "page").stderr)
        self.assertEqual((self.get("page"), self.get("other"), self.count_commits()),
                         ("first", "other", 1))

    def test_5_a_push_and_a_setting_on_different_pis_both_count(self) -> None:
        self.need(push_site)
        with self.open_relay(SET, HAS_TURN) as relay, ThreadPoolExecutor() as pool:
            command = self.start(SET, relay=relay)
            eventually(relay.check, "the setting gets no turn", LONG_S)
            refused = self.config("site", "set", "SIZE=1", "--timeout", "3", pi="pi2", check=False)
            push = pool.submit(self.push, "site", server("v2"), pi="pi2")
            relay.released.set()
            status, said = self.finish(command)
        self.assertEqual(status, 0, said + push.result())
        self.assertIn("nothing was changed", refused.stderr)
        self.assertEqual([self.get("site", path) for path in ("/COLOR", "/SIZE")],
                         ["v2 new", "v2 None"])
        self.assertEqual(self.in_cluster("rev-list", "--merges", "main"), "")

    def test_6_without_an_answer_no_password_is_shown(self) -> None:
        self.need(push_site)
        self.head_before = self.head()
        with self.open_relay(SET, COMMITTED) as relay:
            status, said = self.finish(self.start(SET, "password site set ann --timeout 10", relay))
        self.assertEqual(status, 7, said)
        self.assertIn("it is not known whether", said)
        self.assertNotRegex(said, "committed as|with the password")

    def test_6_a_setting_is_overtaken_only_once(self) -> None:
        def overtake_and_find_lock(lab: Lab) -> bool:
            if HAS_TURN.is_reached(lab) and self.count_commits() == 0:
                self.push("first", {"index.html": "first"})
            return flock.run("flock", "--nonblock", self.pi1.repository, "true",
                             check=False).returncode != 0

        self.need(push_site)
        self.head_before = self.head()
        folder = self.commit("later", {"index.html": "later"})
        with self.open_relay(SET, Point("its precedence", overtake_and_find_lock)) as relay:
            command = self.start(SET, "settings site set resources.limits.pids=99", relay)
            eventually(relay.reached.is_set, "the setting gets no precedence", LONG_S)
            with subprocess.Popen(["git", "-C", folder, "push", "covey@pi1:later.git", "main"],
                                  stderr=subprocess.PIPE, text=True) as push:
                self.assertTrue(any(WAITS in line for line in push.stderr))
                relay.released.set()
                push.communicate(timeout=LONG_S)
            status, said = self.finish(command)
        self.assertEqual((status, push.returncode, said.count(WAITS)), (0, 0, 1), said)
        self.assertIn("later", self.in_cluster("log", "-1", "--format=%s", "main"))

    def test_6_git_waits_for_the_lock_of_a_push_that_is_being_synced(self) -> None:
        lock = self.pi1.repository / "refs/waiting.lock"
        lock.touch()
        with subprocess.Popen(["git", "-c", "safe.directory=*", "-C", self.pi1.repository,
                               "update-ref", "refs/waiting", "main"]) as git:
            def count_sleeps() -> int:
                status = Path(f"/proc/{git.pid}/status").read_text()
                return int(re.search(r"\nvoluntary_ctxt_switches:\s*(\d+)", status)[1])

            eventually(lambda: git.poll() is not None or count_sleeps() > GIT_DEFAULT_SLEEPS,
                       "Git does not try again")
            lock.unlink()
        self.assertEqual(git.returncode, 0)
        self.in_cluster("update-ref", "-d", "refs/waiting")

    def test_7_a_failed_setting_is_not_called_done(self) -> None:
        self.push("picky", {**server("v1"), "Procfile": 'web: test -z "$BAD" && python3 serve\n'})
        for _ in range(2):
            done = self.config("picky", "set", "BAD=1", check=False)
            self.assertEqual(done.returncode, 3, done.stdout + done.stderr)
        self.config("picky", "unset", "BAD")
        self.assertIn("Nothing has changed", self.config("picky", "unset", "BAD").stdout)

    def test_8_the_app_runs_on_if_its_server_fails(self) -> None:
        self.link_to_failing_server()


if __name__ == "__main__":
    flock.main()
