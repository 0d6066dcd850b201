"""What git push, agentctl push, sync --wait and wait say about a commit, and where the Pis end."""

import os
import signal
import subprocess

import flock
from flock import eventually, run, workload

CLUSTER = flock.CLUSTER + "  defaults: {data: scratch, updateOrder: StopFirst}\n"
WORKER = "apps/a/worker.yaml"
ON_PI1 = {"nodeSelector": {"covey.dev/node": "pi1"}}
GIT = {**os.environ, "GIT_CONFIG_GLOBAL": "/dev/null", "GIT_CONFIG_NOSYSTEM": "1"}


def worker(script, probe="true", name="worker", **spec):
    if probe is not None:
        spec["readinessProbe"] = {
            "exec": {"command": ["sh", "-c", probe]},
            "periodSeconds": 1,
            "timeoutSeconds": 20,
        }
    return workload(name, ["sh", "-c", script], **{**ON_PI1, **spec})


GOOD = "echo the good version starts; exec sleep 1d"
CRASH = "echo 'config.ini:3: no such key' >&2; echo 'covey: ready: only a log line'; exit 7"


class Verdict(flock.FlockTest):
    def git_push(self, *options):
        return self.flock.git("push", *options, self.pi2.repository, "HEAD:main").stderr

    def agentctl_push(self, *arguments):
        return run(
            flock.programs / "agentctl",
            "--socket",
            "/nonexistent/agent.sock",
            "push",
            self.pi2.repository,
            *arguments,
            check=False,
            cwd=self.flock.desired,
            env=GIT,
        )

    def good(self, files):
        commit = self.flock.write({"cluster.yaml": CLUSTER, **files}, "it works")
        self.assertIn(f"covey: ready: commit {commit[:10]} runs on pi1, pi2", self.git_push())
        return commit

    def history(self, pi, commit):
        return [
            entry["reason"]
            for entry in pi.items("history")
            if entry["commit"] == commit and entry["state"] == "failed"
        ]


class Push(Verdict):
    def test_1_a_crash_is_shown_everywhere(self):
        good = self.good({WORKER: worker(GOOD)})
        self.assertRegex(self.pi2.headline(), "says: All good")
        bad = self.flock.write({WORKER: worker(CRASH, probe="false")})
        result = self.agentctl_push()
        said = result.stderr
        self.assertEqual(result.returncode, 3, said)
        cause = next(app["candidate"]["cause"] for app in self.pi2.status()["revisions"]
                     if app["candidate"])
        self.assertRegex(cause, r"^worker.0 on pi1 failed \d+ times \(exited with code 7\)$")
        self.assertIn(f"covey: failed: {cause}", said)
        self.assertEqual(said.count("covey:   | config.ini:3: no such key"), 1, said)
        self.assertIn(f"{bad[:10]} was rolled back, and {good[:10]} (it works) runs again", said)
        self.assertNotIn("the good version starts", said.split("no such key", 1)[1])
        for words in (["sync", "--wait"], ["wait", "healthy", f"commit={bad}"]):
            result = self.pi2.ctl("--timeout", "600", *words)
            self.assertEqual(result.status, 3, words)
            self.assertIn(cause, result.stderr)

        for pi in self.flock.pis:  # the cause outlives all agents
            eventually(
                lambda pi=pi: self.history(pi, bad) == [cause], lambda pi=pi: pi.items("history")
            )
        for pi in self.flock.pis:
            pi.kill(signal.SIGTERM)
        for pi in self.flock.pis:
            pi.start()
        for pi in self.flock.pis:
            eventually(
                lambda pi=pi: f"was rolled back: {cause}. {good[:10]} runs again" in pi.headline(),
                pi.headline,
            )
            self.assertIn(
                cause, self.flock.inside(pi.name, "curl", "-s", "http://127.0.0.1:8800/").stdout
            )

    def test_2_a_slow_start_is_followed_and_ctrl_c_is_harmless(self):
        commit = self.flock.write({WORKER: worker(GOOD + " # slow", probe="test -e $HOME/open")})
        with subprocess.Popen(
            ["git", "push", self.pi2.repository, "HEAD:main"],
            cwd=self.flock.desired,
            env=GIT,
            stderr=subprocess.PIPE,
            text=True,
            start_new_session=True,
        ) as push:
            self.assertTrue(any("worker.0 on pi1: running; " in line for line in push.stderr))
            os.killpg(push.pid, signal.SIGINT)
        self.assertEqual(
            self.pi2.ctl("--timeout", "1", "wait", "healthy", f"commit={commit}").status, 7
        )

        commit = self.flock.write({})
        result = self.agentctl_push("--timeout", "1")
        self.assertEqual(result.returncode, 7, result.stderr)
        self.assertIn(f"agentctl wait healthy commit={commit[:10]}", result.stderr)
        self.flock.write({})
        self.assertEqual(self.agentctl_push("--no-wait").returncode, 0)
        commit = self.flock.write({})
        said = self.git_push("-o", "no-wait", "-o", "wait=soon")
        self.assertIn('the push option "wait=soon" is ignored', said)
        self.assertNotIn("waiting", said)

        (self.pi1.state / "instances/worker.0/open").touch()
        self.flock.must(
            self.pi2, "--timeout", str(flock.WAIT_S), "wait", "healthy", f"commit={commit}"
        )
        self.assertEqual(self.pi1.commit()["health"], "good")

    def test_3_a_workload_that_runs_nowhere_is_not_ready(self):
        nowhere = {"nodeSelector": {"disk": "none"}}
        self.flock.write({WORKER: worker(GOOD, **nowhere)})
        said = self.git_push()
        self.assertRegex(said, "(?s)failed: worker fits no node: .* was not applied")
        self.assertNotIn(f"applied: {self.pi2.commit()['commit'][:10]}", said)
        self.flock.write({"apps/new/new.yaml": worker(GOOD, name="new", **nowhere)})
        result = self.agentctl_push()
        self.assertEqual(result.returncode, 3, result.stderr)
        self.assertIn("failed: new fits no node: ", result.stderr)
        self.flock.write({"apps/new/new.yaml": None})

    def test_4_a_push_with_a_tag_names_what_it_removes(self):
        bell = worker(GOOD, name="bell")
        self.good({WORKER: worker(GOOD), "apps/a/bell.yaml": bell})
        self.flock.git("tag", "-a", "-m", "the first release", "v1.0")
        commit = self.flock.write({"apps/a/bell.yaml": None, "apps/a/bell.yaml.bak": bell})
        said = self.git_push("--follow-tags")
        self.assertIn("this push removes the Workload bell, which was in apps/a/bell.yaml", said)
        self.assertIn(f"covey: ready: commit {commit[:10]}", said)

    def test_5_a_workload_with_data_that_its_pi_no_longer_suits(self):
        def notes(**spec):
            return {WORKER: worker(f"touch $HOME/notes; {GOOD}", data="keep", **spec)}

        self.good(notes())
        eventually(lambda: "data" in self.pi2.status(), "pi2 knows where the folder is")
        self.flock.write(notes(resources={"requests": {"memory": "1Ti"}}))
        said = self.git_push()
        self.assertIn("failed: worker does not fit pi1, which has its data", said)
        self.flock.write(notes(nodeSelector={"covey.dev/node": "pi2"}))
        self.assertRegex(
            self.git_push(), "warning: worker.0 stays with its data on pi1.*agentctl data move"
        )

    def test_6_a_changed_cron_is_named(self):
        def nightly(program):
            job = workload("nightly", [program], kind="CronWorkload", schedule="0 3 * * *")
            return {"apps/c/c.yaml": job}

        self.good(nightly("true"))
        self.flock.write(nightly("false"))
        self.assertIn("changes the CronWorkload nightly, and does not try it", self.git_push())


class Early(Verdict):
    def test_1_a_worker_without_a_probe_that_crashes_later(self):
        self.good({WORKER: worker(GOOD)})
        self.flock.write({WORKER: worker("sleep 3; exit 9", probe=None)})
        self.assertRegex(
            self.git_push(), r"failed: worker.0 on pi1 failed \d+ times \(exited with code 9"
        )

    def test_2_exits_do_not_count_while_the_database_starts(self):
        gate = self.pi1.state / "instances/db.0/open"
        before = self.pi1.instances("worker")["worker.0"]["restarts"]
        commit = self.flock.push(
            {
                "apps/a/db.yaml": worker(GOOD, probe="test -e $HOME/open", name="db"),
                WORKER: worker(
                    "test -e $HOME/db && exec sleep 1d; exit 1", probe="test -e $HOME/db"
                ),
            }
        )
        eventually(
            lambda: (
                self.pi1.instances("worker").get("worker.0", {}).get("restarts", 0) >= before + 5
                and self.pi1.commit()["commit"] == commit
            ),
            self.pi1.headline,
        )
        (self.pi1.state / "instances/worker.0/db").touch()
        gate.touch()
        self.flock.must(self.pi2, "--timeout", "100", "wait", "healthy", f"commit={commit}")


class Apps(Verdict):
    def other(self, version):
        return {"apps/b/other.yaml": worker(f"{GOOD} # {version}", name="other")}

    def pid(self):
        def ready():
            found = self.pi1.instances("worker").get("worker.0", {})
            return found.get("state") == "ready" and found["pid"]

        return eventually(ready, self.pi1.headline)

    def test_1_a_failed_app_is_held_back_until_an_empty_commit(self):
        good = self.good({WORKER: worker(GOOD), **self.other(1)})
        self.flock.write({WORKER: worker("test -e $HOME/mended && exec sleep 1d; exit 7")})
        self.assertIn("was rolled back", self.git_push())
        pid = self.pid()
        self.pi2.kill()
        self.pi2.start()
        eventually(lambda: self.pi2.commit().get("commit") == good, self.pi2.commit)
        self.flock.write(self.other(2))
        said = self.git_push()
        self.assertIn(f"covey: a is held back at {good[:10]}, because worker.0 on pi1 failed", said)
        self.assertIn("covey: ready: ", said)
        self.assertEqual(self.pid(), pid)
        self.assertRegex(self.pi2.headline(), "Running: .*; but a is held back")
        (self.pi1.state / "instances/worker.0/mended").touch()
        self.good({})
        self.assertNotEqual(self.pid(), pid)
        eventually(lambda: "All good" in self.pi2.headline(), self.pi2.headline)

    def test_2_a_resumed_app_that_fails_goes_back_alone(self):
        self.flock.must(self.pi2, "suspend", "a", "--reason", "a test")
        commit = self.flock.write({WORKER: worker(CRASH), **self.other(3)})
        self.assertIn("untried: worker gets no change while", self.git_push())
        self.flock.must(self.pi2, "resume", "a")
        eventually(lambda: "but a is held back" in self.pi1.headline(), self.pi1.headline)
        waited = self.pi2.ctl("--timeout", "100", "wait", "healthy", f"commit={commit}")
        self.assertEqual(waited.status, 3, waited.stderr)

    def test_3_a_listener_on_loopback_fails(self):
        server = "exec python3 -m http.server --bind 127.0.0.1 $PORT"
        ports = [{"name": "http", "port": 8081}]
        self.flock.write({WORKER: worker(server, probe=None, listen="all", ports=ports)})
        self.assertRegex(self.git_push(), r"failed: worker.0 listens on port \d+ only at loopback")


class NotFinal(Verdict):
    def test_1_a_commit_that_stays_applied_has_not_failed(self):
        self.good({"cluster.yaml": CLUSTER + "  sync: {rollback: false}\n", WORKER: worker(GOOD)})
        self.flock.write({WORKER: worker(CRASH)})
        done = self.agentctl_push()
        self.assertIn("covey: no verdict yet: unhealthy: worker", done.stderr)
        self.assertNotIn("covey: failed", done.stderr)
        self.assertEqual(done.returncode, 3)

    def test_2_a_pi_that_is_cut_off_may_come_to_another_verdict(self):
        self.good({WORKER: worker(GOOD)})
        script = "until test -e ~/crash; do sleep 0.2; done; exit 7"
        commit = self.flock.push({WORKER: worker(script, probe="false")})
        eventually(lambda: self.pi1.member("pi2")["commit"]["commit"] == commit, self.pi1.headline)
        self.flock.cut()
        eventually(lambda: self.pi1.member("pi2")["state"] == "dead", self.pi1.headline)
        (self.pi1.state / "instances/worker.0/crash").touch()
        said = self.pi1.ctl("--timeout", "120", "wait", "healthy", f"commit={commit}").stderr
        self.assertIn("pi2 got this commit and does not respond", said)


class Missed(Verdict):
    def test_a_pi_that_missed_the_last_good_commit_returns_to_it(self):
        self.good({WORKER: worker(GOOD)})
        self.pi2.kill(signal.SIGTERM)
        missed = self.flock.push({WORKER: worker(GOOD + " # second")})
        eventually(
            lambda: (self.pi1.commit()["commit"], self.pi1.commit()["health"]) == (missed, "good"),
            self.pi1.commit,
        )
        bad = self.flock.push(
            {WORKER: worker("until test -e $HOME/fail; do sleep 0.1; done; exit 7", probe="false")}
        )
        self.pi2.start()
        eventually(lambda: self.pi2.commit().get("commit") == bad, self.pi2.commit)
        (self.pi1.state / "instances/worker.0/fail").touch()
        for pi in self.flock.pis:
            eventually(
                lambda pi=pi: (
                    (pi.commit()["commit"], pi.commit()["health"]) == (missed, "rolled back")
                ),
                pi.commit,
            )


class Absent(Verdict):
    def test_a_change_for_a_pi_that_is_off_is_judged_when_it_returns(self):
        def notes(script):
            return {WORKER: worker(f"touch $HOME/notes; {script}", data="keep", nodeSelector={})}

        good = self.good(notes(GOOD))
        owner, other = self.flock.pis
        if self.pi1.instances("worker")["worker.0"]["node"] != owner.name:
            owner, other = other, owner
        eventually(lambda: "data" in other.status(), "the other Pi knows where the folder is")
        owner.kill(signal.SIGTERM)
        eventually(lambda: "waits for" in other.headline(), other.headline)
        bad = self.flock.write(notes(CRASH))
        said = self.flock.git("push", other.repository, "HEAD:main").stderr
        self.assertIn(f"no verdict yet: worker.0 waits for {owner.name}", said)
        owner.start()
        for pi in self.flock.pis:
            eventually(
                lambda pi=pi: (
                    (pi.commit().get("commit"), pi.commit().get("givenUp")) == (good, bad)
                ),
                pi.commit,
            )


if __name__ == "__main__":
    flock.main()
