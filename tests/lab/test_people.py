"""What a person does by agentctl on one Pi with the whole flock."""

import subprocess
from typing import Any

import flock
from flock import eventually, fixture

ON_PI2 = {"covey.dev/node": "pi2"}


class People(flock.FlockTest):
    @classmethod
    def prepare(cls) -> None:
        cls.flock.apply(
            {
                "cluster.yaml": flock.CLUSTER + "  sync: {rollback: false}\n",
                "apps/web/far.yaml": fixture("far", ["sleep", "1d"], nodeSelector=ON_PI2),
            }
        )

    def setUp(self) -> None:
        super().setUp()
        self.flock.apply({"apps/web/crash.yaml": None})

    def seen(self, *options: str) -> list[dict[str, Any]]:
        return self.pi1.items_of("events", "-n", "200", *options)

    def test_numbers_of_events_tell_what_is_new(self) -> None:
        last = max(e["number"] for e in self.seen())
        self.flock.push({"apps/web/crash.yaml": fixture("brief", ["false"], nodeSelector=ON_PI2)})
        events = eventually(
            lambda: any("brief.0 exited" in e["text"] for e in self.seen()) and self.seen(),
            self.seen,
        )
        numbers = [e["number"] for e in events]
        self.assertEqual(numbers, sorted(set(numbers)))
        self.assertGreater(min(e["number"] for e in events if "brief.0" in e["text"]), last)

    def test_a_crash_loop_elsewhere_is_seen_here(self) -> None:
        with subprocess.Popen(
            [
                flock.programs / "agentctl",
                "--socket",
                self.pi1.run / "agent.sock",
                "events",
                "-f",
                "-n",
                "1",
            ],
            text=True,
            stdout=subprocess.PIPE,
        ) as follower:
            self.addCleanup(follower.kill)
            follower.stdout.readline()
            self.flock.push(
                {"apps/web/crash.yaml": fixture("crash", ["false"], nodeSelector=ON_PI2)}
            )
            line = next(
                line for line in follower.stdout if "crash.0 exited with code 1" in line
            )
            self.assertIn(" pi2 ", line)
            follower.kill()
        eventually(
            lambda: (
                'crash.0 exited with code 1 <span class="quiet">on pi2<'
                in self.flock.inside("pi1", "curl", "-s", "http://127.0.0.1:8800/events").stdout
            ),
            "the page does not say so",
        )
        told = [e for e in self.seen() if "crash.0 exited" in e["text"]]
        self.assertEqual({e["node"] for e in told}, {"pi2"})
        # What both have seen is told once.
        self.flock.must(self.pi1, "suspend", "web", "--reason", "a look")
        eventually(
            lambda: [e["also"] for e in self.seen() if "a look" in e["text"] and "also" in e],
            self.seen,
        )
        self.assertEqual(len([e for e in self.seen() if "a look" in e["text"]]), 1)
        self.flock.must(self.pi1, "resume", "web")
        times = [e["time"] for e in self.seen()]
        self.assertEqual(times, sorted(times))
        self.assertEqual([e for e in self.seen("--node", "pi1") if e["node"] != "pi1"], [])

    def test_restart_takes_turns(self) -> None:
        """Two replicas on two Pis: one answers at any time, and neither is the process it was."""
        both = {"pi1", "pi2"}
        self.flock.apply({"apps/web/pair.yaml": flock.http_workload("pair", replicas=2, port=5100)})
        before = self.pi1.instances("pair")
        self.assertEqual({i["node"] for i in before.values()}, both)
        with subprocess.Popen(
            [
                flock.programs / "agentctl",
                "--socket",
                self.pi1.run / "agent.sock",
                "restart",
                "pair",
            ],
            text=True,
            stdout=subprocess.PIPE,
        ) as restart:
            while restart.poll() is None:
                ready = [i for i in self.pi1.instances("pair").values() if i["state"] == "ready"]
                self.assertGreaterEqual(len(ready), 1)
            self.assertEqual(restart.returncode, 0)
            self.assertEqual(len(restart.stdout.readlines()), 2)
        for name, instance in self.pi1.instances("pair").items():
            self.assertNotEqual(instance["pid"], before[name]["pid"])
            self.assertEqual(instance["node"], before[name]["node"])

    def test_restart_elsewhere(self) -> None:
        far = self.pi1.instances("far")["far.0"]["pid"]
        self.assertEqual(
            self.pi1.ctl("restart", "far.0").stdout, "far.0 on pi2 has been restarted\n"
        )
        self.assertNotEqual(self.pi1.instances("far")["far.0"]["pid"], far)
        self.assertIn("no workload or instance nobody", self.pi1.ctl("restart", "nobody").stderr)
        eventually(lambda: self.pi2.has_event("far.0 is restarted on request"), "no event")

    def test_restart_what_does_not_run(self) -> None:
        """A job runs again; the second of a singleton, which waits, is no replica of it."""
        self.flock.push(
            {
                "apps/jobs/job.yaml": fixture("job", ["true"], restartPolicy="Never"),
                "apps/jobs/one.yaml": fixture("one", ["sleep", "1d"], singleton=True),
            }
        )
        self.addCleanup(self.flock.push, {"apps/jobs/job.yaml": None, "apps/jobs/one.yaml": None})
        for name, state in (("job", "completed"), ("one", "ready")):
            eventually(
                lambda name=name, state=state: (
                    (app := self.pi1.app(name)) and state in [i["state"] for i in app["instances"]]
                ),
                self.pi1.headline,
            )
        self.assertEqual(len(self.flock.must(self.pi1, "restart", "job").stdout.splitlines()), 1)
        self.assertEqual(len(self.flock.must(self.pi1, "restart", "one").stdout.splitlines()), 1)

    def test_drain_from_another_node(self) -> None:
        self.assertIn("pi2 moves its", self.flock.must(self.pi1, "drain", "pi2").stdout)
        eventually(lambda: self.pi1.member("pi2")["draining"], self.pi1.headline)
        self.assertIn("pi1: no other node", self.pi2.ctl("drain", "pi1").stderr)
        self.assertIn("pi2 is no longer drained",
                      self.flock.must(self.pi1, "undrain", "pi2").stdout)
        eventually(lambda: not self.pi1.member("pi2")["draining"], self.pi1.headline)

    def test_a_first_program(self) -> None:
        """One command on a Pi, without YAML or a working copy; what is wrong is said at once."""
        run = ["run", "hello", "--port", "8080", "--env", "GREETING=it's: 5", "--node", "pi2"]
        self.flock.must(self.pi1, *run, "--yes", "--", "python3", "-m", "http.server", "8080")
        eventually(
            lambda: self.pi1.instances("hello").get("hello.0", {}).get("state") == "ready",
            self.pi1.headline,
        )
        self.assertEqual(self.pi1.ctl(*run, "--", "sleep").status, 6)  # the name is taken
        self.assertIn(
            "Nothing has changed", self.pi1.ctl("run", "other", "--", "sleep", "1d").stderr
        )
        self.assertEqual(self.pi1.ctl("get", "workload", "other").status, 1)
        self.flock.git("pull", "-q", "--no-rebase", "--no-edit", str(self.pi1.repository), "main")
        # Beside it, as it is seen there.
        said = self.pi2.ctl(
            "exec", "hello", "--", "sh", "-c", 'echo "$GREETING $INSTANCE"; pwd; id -u'
        )
        self.assertEqual(
            said.stdout.splitlines()[:2], ["it's: 5 hello.0", f"{self.pi2.state}/instances/hello.0"]
        )
        self.assertNotEqual(said.stdout.splitlines()[2], "0")
        self.assertEqual(self.pi2.ctl("exec", "hello.0", "--", "sh", "-c", "exit 7").status, 7)
        self.assertIn("agentctl --host pi2 exec hello.0", self.pi1.ctl("exec", "hello").stderr)
        described = self.flock.must(self.pi1, "describe", "hello").stdout
        for words in ("apps/hello/hello.yaml:", "python3 -m http.server", "hello.0 is ready"):
            self.assertIn(words, described)
        self.assertIn("hello.0", self.flock.must(self.pi1, "describe", "node", "pi2").stdout)

    def test_a_rollback_that_is_refused(self) -> None:
        before = self.pi1.commit()["commit"]
        wrong = self.flock.write({"apps/y/y.yaml": "nonsense: [\n"})
        flock.run(
            "git", "--git-dir", self.pi1.repository, "fetch", "-q", self.flock.desired, "HEAD"
        )
        self.flock.git("reset", "-q", "--hard", "HEAD~1")
        said = self.pi1.ctl("rollback", wrong)
        self.assertEqual((said.status, said.stdout), (6, ""))
        self.assertIn("apps/y/y.yaml:2: invalid YAML", said.stderr)
        self.assertEqual(self.pi1.commit()["commit"], before)

    def test_top(self) -> None:
        said = self.flock.must(self.pi1, "top").stdout
        self.assertRegex(said, r"(?m)^pi2  +\d+ %  +\d")
        self.assertRegex(said, r"(?m)^far\.0  +pi2 ")

    def test_a_node_that_cannot_be_asked(self) -> None:
        self.assertIn("no node pi9", self.pi1.ctl("events", "--node", "pi9").stderr)


if __name__ == "__main__":
    flock.main()
