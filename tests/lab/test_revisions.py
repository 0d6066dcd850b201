"""Apps are deployed, judged and rolled back one by one, and every command reads the same record."""

import flock
from flock import eventually
from revisions_lab import BROKEN, GATED, RevisionTest, app

FAILS_ON_DEMAND = "until test -e $HOME/fail; do sleep 0.1; done; exit 7"


class Overlapping(RevisionTest):
    def test_a_failure_and_a_build_leave_other_apps_alone(self):
        first = self.deploy({"cluster.yaml": flock.CLUSTER, **app("blog", 1), **app("shop", 1)})
        endless = {"source": "src", "command": ["sleep", "1d"]}
        self.flock.push({"apps/wiki/src/input": "1\n", **app("wiki", 1, build=endless)})
        bad = self.flock.push(app("blog", 2, FAILS_ON_DEMAND, "false"))
        eventually(lambda: self.state("blog") == "checking", self.pi2.headline)
        shop = self.deploy(app("shop", 2))
        self.assertEqual((self.state("blog"), self.state("wiki")), ("checking", "building"))

        self.touch("blog", "fail")
        eventually(lambda: self.state("blog") == "failed", self.pi2.headline)
        self.expect("blog", 1)
        self.assertEqual(self.versions("shop"), {2})
        blog = self.record("blog")
        self.assertEqual((blog["revision"], blog["good"]), (first, first))
        self.assertEqual(blog["candidate"]["revision"], bad)
        self.assertIn("exited with code 7", blog["candidate"]["cause"])

        last = self.deploy({"apps/wiki/wiki.yaml": None, "apps/wiki/src/input": None})
        self.assertRegex(self.pi2.ctl("status").stdout, f"blog +{first[:10]} .* {bad[:10]} +failed")
        self.assertIn("~ Workload blog", self.flock.must(self.pi2, "diff").stdout)
        self.assertEqual(self.pi2.json("diff", self.flock.desired)["changes"], [])
        self.assertEqual(self.pi2.ctl("diff", first).status, 1)
        results = {one["commit"]: one["result"] for one in self.pi2.json("history")["deployments"]}
        self.assertEqual((results[bad], results[shop]), ("failed", "ready"))
        page = self.flock.inside("pi2", "curl", "-s", "http://127.0.0.1:8800/deployments").stdout
        self.assertIn('data-key="revision-blog"', page)
        for words in (["sync", "--wait"], ["wait", "healthy", f"commit={last}"]):
            result = self.pi2.ctl("--timeout", "100", *words)
            self.assertEqual(result.status, 3, result.stderr)
            self.assertIn("blog is held back", result.stderr)


class SeveralCommits(RevisionTest):
    def test_each_commit_of_a_push_has_a_verdict(self):
        self.deploy({"cluster.yaml": flock.CLUSTER, **app("blog", 1), **app("shop", 1)})
        self.flock.write(app("blog", 2, "test -e $HOME/open-2 && exec sleep 1d; exit 7", **GATED))
        _, said = self.git_push(app("shop", 2))
        self.assertIn("covey: failed: blog.0", said)
        self.assertEqual(self.versions("shop"), {2})

        self.touch("blog", "open-2")
        retry = self.deploy({}, "try it again\n\nRetry: blog")
        self.assertEqual(self.versions("blog"), {2})

        # The first commit is invalid without the second.
        self.flock.write(app("shop", 3, dependsOn=["db"]))
        self.deploy(app("db", 1))
        self.assertEqual(self.versions("shop"), {3})

        # A label is added, and then renamed, so that neither commit fits without the other.
        for version, label in enumerate(("attic", "cellar"), 2):
            labels = flock.CLUSTER.replace("labels: {", f"labels: {{room: {label}, ", 1)
            self.flock.write({"cluster.yaml": labels})
            self.deploy(app("db", version, nodeSelector={"room": label}))
            self.assertEqual(self.versions("db"), {version})

        self.flock.write(app("cache", 1, **BROKEN))
        _, said = self.git_push(app("shop", 4, dependsOn=["cache"]))
        self.assertIn("covey: failed: it needs a failed or suspended change", said)
        self.assertEqual(self.versions("shop"), {3})

        _, said = self.git_push(app("blog", 3, nodeSelector={"room": "none"}))
        self.assertIn(f"{retry[:10]} (the previous revision of blog) keeps running", said)


if __name__ == "__main__":
    flock.main()
