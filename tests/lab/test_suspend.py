"""Suspended apps: commits do not reach them, on no node, until they are resumed or their time ends."""

import json
import re
import socket

import flock
from flock import eventually, fixture

ROUTE = """apiVersion: covey.dev/v1
kind: Route
metadata: {name: silent}
spec: {hosts: [silent.local], service: {name: silent}}
"""


def program(name, number):
    return fixture(name, ["sleep", "1d"], env=[{"name": "NUMBER", "value": str(number)}])


def files(number):
    return {"apps/web/web.yaml": program("web", number), "apps/job/job.yaml": program("job", number)}


class Suspend(flock.FlockTest):
    @classmethod
    def prepare(cls):
        cls.flock.apply({"cluster.yaml": flock.CLUSTER, **files(1)})

    def running(self, pi, name):
        """The generation that runs, as this Pi sees it; None while it is not ready."""
        return next((i["generation"] for i in pi.instances(name).values()
                     if i["state"] == "ready"), None)

    def settled(self, name):
        return eventually(lambda: self.running(self.pi1, name) == self.running(self.pi2, name) and
                          self.running(self.pi1, name), lambda: self.pi1.instances())

    def changed(self, name, before):
        eventually(lambda: self.settled(name) != before, lambda: self.pi1.instances(name))

    def suspended(self, pi, name="web"):
        return (pi.app(name) or {}).get("suspended")

    def test_1_a_commit_does_not_reach_it(self):
        web, job = self.settled("web"), self.settled("job")
        said = self.flock.must(self.pi2, "suspend", "web", "--reason", "a backup runs", "--for", "1h")
        self.assertIn("on all nodes", said.stdout)
        for pi in self.flock.pis:
            eventually(lambda pi=pi: self.suspended(pi), pi.events)
            self.assertEqual(self.suspended(pi)["reason"], "a backup runs")
            self.assertEqual(self.suspended(pi)["by"], "pi2")
            self.assertIsNone(self.suspended(pi, "job"))
            self.assertTrue(pi.has_event("app/web", "suspended", "a backup runs"))
            self.assertIn("web is suspended by pi2 until 20", pi.ctl("apps").stdout)
        commit = self.flock.push(files(2))
        self.changed("job", job)
        self.flock.settle(commit)
        self.assertEqual(self.settled("web"), web)
        # Not even when it leaves Git.
        self.flock.settle(self.flock.push({"apps/web/web.yaml": None}))
        self.assertEqual(self.settled("web"), web)
        self.flock.settle(self.flock.push(files(2)))

    def test_2_it_outlives_agents_and_is_resumed_from_anywhere(self):
        web = self.settled("web")
        pids = {i["pid"] for i in self.pi1.instances("web").values()}
        for pi in self.flock.pis:
            pi.kill()
        for pi in self.flock.pis:
            pi.start()
        self.flock.settle()
        for pi in self.flock.pis:
            self.assertEqual(eventually(lambda pi=pi: self.suspended(pi), pi.events)["by"], "pi2")
        self.assertEqual(self.settled("web"), web)
        self.assertEqual({i["pid"] for i in self.pi1.instances("web").values()}, pids)
        self.flock.must(self.pi1, "resume", "web")
        self.changed("web", web)
        for pi in self.flock.pis:
            eventually(lambda pi=pi: not self.suspended(pi), pi.events)
            self.assertTrue(pi.has_event("app/web", "resumed by pi1"))

    def test_3_it_ends_by_itself(self):
        """It is shortened when both Pis know of it: one that hears too late reports no end."""
        web = self.settled("web")
        self.flock.must(self.pi1, "suspend", "web", "--reason", "for a while", "--for", "1h")
        eventually(lambda: self.suspended(self.pi2), self.pi2.events)
        self.flock.apply(files(3))
        self.assertEqual(self.settled("web"), web)
        self.flock.must(self.pi1, "suspend", "web", "--reason", "for a moment", "--for", "3s")
        self.changed("web", web)
        for pi in self.flock.pis:
            eventually(lambda pi=pi: pi.has_event("app/web", "suspension expired"), pi.events)

    def post(self, path, body):
        """Sends a request to pi1 without waiting for the answer."""
        text = json.dumps(body)
        connection = self.flock.socket("pi1", socket.AF_UNIX)
        connection.connect(str(self.pi1.run / "agent.sock"))
        connection.sendall(f"POST {path} HTTP/1.1\r\nHost: agent\r\nContent-Type: application/json"
                           f"\r\nContent-Length: {len(text)}\r\n\r\n{text}".encode())

    def test_3_one_that_begins_while_a_commit_loads(self):
        """The node must not return to the commit that it had when the suspension began."""
        commit = self.flock.write({"apps/job/job.yaml": program("job", 33)})
        self.flock.git("fetch", "-q", self.flock.desired, "main:main", folder=self.pi1.repository)
        self.post("/v1/sync", {})
        self.post("/v1/suspend", {"app": "web", "reason": "at once", "forSeconds": 3600})
        eventually(lambda: self.suspended(self.pi1), self.pi1.events)
        self.flock.settle(commit)
        self.flock.must(self.pi1, "resume", "web")
        self.flock.settle(commit)

    def test_4_what_cannot_be(self):
        self.assertEqual(self.pi1.ctl("suspend", "web").status, 2)
        self.assertEqual(self.pi1.ctl("suspend", "web", "--reason", "x", "--for", "soon").status, 2)
        unknown = self.pi1.ctl("suspend", "nobody", "--reason", "x")
        self.assertEqual(unknown.status, 1)
        self.assertIn("no app nobody", unknown.stderr)
        self.assertIn("not suspended", self.pi1.ctl("resume", "web").stdout)

    def test_5_one_word_for_it_everywhere(self):
        """What is off, not placed or suspended is called so by apps, status, page and JSON."""
        self.flock.settle(self.flock.push({
            "apps/rest/front.yaml": flock.VIP,
            "apps/rest/off.yaml": flock.http_workload("silent", replicas=0),
            "apps/rest/route.yaml": ROUTE,
            "apps/rest/lost.yaml": fixture("lost", ["sleep", "1d"], nodeSelector={"disk": "sd"})}))
        self.flock.must(self.pi1, "suspend", "job", "--reason", "a test")
        self.pi2.kill()
        eventually(lambda: self.pi1.app("lost")["pending"], lambda: self.pi1.app("lost"))
        self.assertEqual([(a["name"], a["off"], bool(a["pending"]), bool(a["suspended"]))
                          for a in self.pi1.items("apps") if a["name"] != "web"],
                         [("job", False, False, True), ("lost", False, True, False),
                          ("silent", True, False, False)])
        apps, status = (self.pi1.text(command) for command in ("apps", "status"))
        self.assertRegex(apps, r"(?m)^silent .*\boff\b")
        self.assertRegex(status, r"(?m)^OFF\nsilent$")
        for text in (apps, status):
            self.assertRegex(text, r"(?m)^lost .*not placed.*is unavailable")
            self.assertRegex(text, "(?m)^job is suspended by pi1 until .*: a test")
        page = self.flock.inside("client", "curl", "-sf", f"http://{self.pi1.address}:8800/apps").stdout
        page = re.sub(r"<[^>]*>|\s+", " ", page.partition("<main")[2])
        self.assertRegex(page, r"\bOff\b.* silent")
        self.assertRegex(page, r" lost .* not placed .*is unavailable")
        self.assertRegex(page, r" job .* suspended .* by pi1.*: a test")
        self.assertRegex(self.pi1.ctl("get").stdout, r"(?m)^Workload +silent .* off$")
        self.assertEqual([text.count("not placed") for text in (apps, status, page)], [1, 1, 1])
        self.assertRegex(self.pi1.ctl("routes").stdout, r"(?m)^http://silent.local/ +silent .* off$")

    def test_6_an_app_is_off_although_a_dead_pi_ran_it_last(self):
        def run(replicas):
            self.flock.push({"apps/both/both.yaml": fixture("both", ["sleep", "1d"],
                                                            replicas=replicas)})

        self.pi2.start()
        run(2)
        eventually(lambda: "pi2" in [i["node"] for i in self.pi1.instances("both").values()],
                   self.pi1.headline)
        self.flock.power_off(self.pi2)
        run(0)
        eventually(lambda: self.pi1.app("both")["off"], lambda: self.pi1.app("both"))

    def test_7_a_suspended_job_is_off_once_the_pi_of_its_run_is_dead(self):
        self.flock.power_on(self.pi2)
        self.flock.settle(self.flock.push({"apps/paused/paused.yaml": fixture(
            "paused", ["sleep", "1d"], kind="CronWorkload", schedule="@daily", suspend=True,
            nodeSelector={"covey.dev/node": "pi2"})}))
        self.flock.must(self.pi1, "cron", "run", "paused")
        eventually(lambda: not self.pi1.app("paused")["off"], lambda: self.pi1.app("paused"))
        self.flock.power_off(self.pi2)
        eventually(lambda: self.pi1.app("paused")["off"], lambda: self.pi1.app("paused"))


if __name__ == "__main__":
    flock.main()
