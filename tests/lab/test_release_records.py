"""The record of each app's releases: what a push says by it, and that both Pis keep the same."""

import signal
from concurrent.futures import ThreadPoolExecutor

import flock
from flock import eventually
from revisions_lab import BROKEN, GATED, RevisionTest, app

FAILS_ON_DEMAND = "until test -e $HOME/fail; do sleep 0.1; done; exit 7"
CHANGES_COMMITS_MAX = 256  # of agent/core/revision/changes.h


def with_data(name, version, script="exec sleep 1d", **spec):
    files = app(name, version, f"date >> $HOME/starts; {script}", **spec)
    return {path: text.replace("scratch", "keep") for path, text in files.items()}


class Records(RevisionTest):
    def setUp(self):
        super().setUp()
        self.pool = ThreadPoolExecutor()
        self.addCleanup(self.pool.shutdown, wait=False)

    def releases(self, name, pi=None):
        return (pi or self.pi2).json("releases", name)["items"]

    def results(self, name, pi=None):
        return [item["result"] + "*" * item["running"] for item in self.releases(name, pi)]

    def begin_push(self, name, files):
        push = self.pool.submit(self.git_push, files)
        eventually(lambda: self.state(name) == "checking", self.pi2.headline)
        return push

    def pull(self):
        self.flock.git("pull", "-q", self.pi2.repository, "main")

    def test_0_a_release_stays_ready_that_came_among_hundreds_of_commits(self):
        self.flock.write({"cluster.yaml": flock.CLUSTER, **app("diary", 1)})
        for _ in range(CHANGES_COMMITS_MAX):
            self.flock.git("commit", "-q", "--allow-empty", "-m", "nothing")
        self.deploy({})
        self.deploy(app("diary", 2))
        self.assertEqual(self.results("diary"), ["ready*", "ready"])

    def test_1_a_failed_push_names_only_its_own_data(self):
        self.deploy({"cluster.yaml": flock.CLUSTER, **with_data("blog", 1), **with_data("shop", 1)})
        blog = self.begin_push("blog", with_data("blog", 2, FAILS_ON_DEMAND, probe="false"))
        _, said = self.git_push(with_data("shop", 2, **BROKEN))
        self.assertIn("data folder of shop.0", said)
        self.assertNotIn("blog", said)
        self.touch("blog", "fail")
        _, said = blog.result()
        self.assertIn("data folder of blog.0", said)
        self.assertNotIn("shop", said)

        said = self.flock.must(self.pi2, "rollback", "blog").stderr
        self.assertNotIn("shop", said)
        self.pull()
        _, said = self.git_push(with_data("shop", 3, resources={"requests": {"memory": "1Ti"}}))
        self.assertIn("was not applied", said)
        self.assertNotIn("data folder", said)

    def test_2_a_push_that_is_taken_back_is_not_ready(self):
        base = self.deploy({"cluster.yaml": flock.CLUSTER, **app("wiki", 1)})
        ways = {
            "the app's rollback": lambda: self.flock.must(self.pi2, "rollback", "wiki"),
            "the cluster's rollback": lambda: self.flock.must(self.pi2, "rollback", base),
            "a revert": lambda: self.deploy(app("wiki", 1)),
            "the app's removal": lambda: self.deploy(dict.fromkeys(app("wiki", 1))),
        }
        for version, (way, take_back) in enumerate(ways.items(), 2):
            push = self.begin_push("wiki", app("wiki", version, **GATED))
            self.expect("wiki", version)
            take_back()
            commit, said = push.result()
            self.assertIn(f"failed: commit {commit[:10]} was undone", said, way)
            self.assertEqual(self.pi2.ctl("wait", f"commit={commit}").status, 3, way)
            eventually(lambda: self.state("wiki") is None, self.pi2.headline)
            self.assertEqual(self.results("wiki")[1], "undone", way)
            self.pull()

    def test_3_a_release_that_waits_says_why_and_does_not_serve(self):
        self.deploy({"cluster.yaml": flock.CLUSTER, **app("db", 1, probe="! test -e $HOME/ill"),
                     **app("till", 1, dependsOn=["db"])})
        self.touch("db", "ill")
        eventually(lambda: self.pi2.instances("db")["db.0"]["state"] != "ready", self.pi2.headline)
        push = self.begin_push("till", app("till", 2, dependsOn=["db"]))
        for pi in self.flock.pis:
            eventually(lambda pi=pi: "waits for db" in self.releases("till", pi)[0]["reason"],
                       lambda pi=pi: (self.releases("till", pi), pi.instances("till")))
            self.assertEqual(self.results("till", pi), ["checking", "ready"])
        self.assertEqual(self.versions("till"), set())
        (self.pi1.state / "instances/db.0/ill").unlink()
        self.assertIn("covey: ready: ", push.result()[1])

    def test_3_the_old_release_serves_while_a_linked_app_is_away(self):
        def client(version):
            return app("desk", version, "exec sleep 1d # ${service:mail/smtp}")

        on_pi2 = {"nodeSelector": {"covey.dev/node": "pi2"}, "ports": [{"name": "smtp"}]}
        self.deploy({"cluster.yaml": flock.CLUSTER, **app("mail", 1, **on_pi2), **client(1)})
        self.deploy(client(2))
        self.pi2.kill()
        eventually(lambda: self.pi1.member("pi2")["state"] == "dead", self.pi1.headline)
        rollback = self.pool.submit(self.flock.must, self.pi1, "rollback", "desk")
        eventually(lambda: "not ready yet" in self.releases("desk", self.pi1)[0]["reason"],
                   lambda: self.releases("desk", self.pi1))
        self.assertIn("waits for", self.pi1.instances("desk")["desk.0"]["reason"])
        self.assertEqual(self.results("desk", self.pi1), ["checking", "ready*", "ready"])
        self.assertEqual(self.versions("desk"), {2})
        self.pi2.start()
        self.assertIn("covey: ready: ", rollback.result().stderr)
        self.pull()

    def test_4_a_pi_that_was_off_gets_the_records_and_keeps_them(self):
        def records(pi):
            return [(item["result"], item.get("record", {}).get("cause"))
                    for item in self.releases("news", pi)]

        self.deploy({"cluster.yaml": flock.CLUSTER, **app("news", 1)})
        self.pi2.kill(signal.SIGTERM)
        for files in (app("news", 2), app("news", 3, **BROKEN), app("news", 4)):
            self.flock.write(files)
            self.flock.git("push", self.pi1.repository, "HEAD:main")
        expected = records(self.pi1)
        self.assertEqual([result for result, _ in expected], ["ready", "failed", "ready", "ready"])
        self.assertEqual((expected[1][1]["code"], expected[1][1]["workload"]), ("Exited", "news"))
        self.pi2.start()
        eventually(lambda: records(self.pi2) == expected, lambda: records(self.pi2))
        for pi in self.flock.pis:
            pi.kill(signal.SIGTERM)
        self.pi2.start()
        eventually(lambda: records(self.pi2) == expected, lambda: records(self.pi2))


if __name__ == "__main__":
    flock.main()
