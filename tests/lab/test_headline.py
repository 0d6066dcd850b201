"""What the headline says of things that people count on: a remote that refuses, a commit that was
refused and taken back, a port that is another program's."""

import subprocess
import sys

import flock
from flock import eventually, fixture, http_workload, run

LISTEN = ("import socket,sys; s = socket.create_server(('0.0.0.0', int(sys.argv[1]))); "
          "print(flush=True); sys.stdin.read()")
WEB = "apps/web/web.yaml"


class Headline(flock.FlockTest):
    @classmethod
    def prepare(cls) -> None:
        cls.origin = cls.flock.folder / "origin.git"
        run("git", "init", "-q", "--bare", "-b", "main", cls.origin)
        cls.good = cls.flock.write({"cluster.yaml": flock.CLUSTER,
                                    WEB: fixture("web", ["sleep", "1d"])})
        cls.publish()
        cls.pi1.kill()
        cls.pi1.write_config("repository:\n  poll_seconds: 5\n  remotes:\n"
                             f"    - url: file://{cls.origin}\n")
        cls.pi1.start()
        cls.flock.settle(cls.good)

    @classmethod
    def publish(cls, *options: str) -> str:
        cls.flock.git("push", "-q", *options, cls.origin, "HEAD:main")
        return str(cls.flock.git("rev-parse", "HEAD").stdout.strip())

    def both_say(self, words: str) -> None:
        for pi in self.flock.pis:
            eventually(lambda pi=pi: words in pi.status().get("headline", ""), pi.headline, 90)
            self.assertEqual(pi.ctl("status").status, 3)

    def metrics(self) -> str:
        return str(self.flock.inside("pi1", "curl", "-s", "http://127.0.0.1:8800/metrics").stdout)

    def test_0_the_page_by_the_names_of_the_node(self) -> None:
        for host, status in (("pi1", "200"), ("pi1.local:8800", "200"), ("pi1.example.org", "421")):
            said = self.flock.inside("pi1", "curl", "-s", "-o", "/dev/null", "-w", "%{http_code}",
                                     "-H", f"Host: {host}", "http://127.0.0.1:8800/").stdout
            self.assertEqual(said, status, host)

    def test_1_a_remote_that_refuses(self) -> None:
        self.assertEqual(self.pi1.ctl("sync").status, 0)
        self.assertNotIn("covey_remote_success_timestamp_seconds 0", self.metrics())
        away = self.origin.with_name("renamed.git")
        self.origin.rename(away)
        asked = self.pi1.ctl("sync")
        self.assertEqual(asked.status, 3, asked.stdout)
        self.assertIn("no Git remote is reachable", asked.stderr)
        self.both_say("no remote answers")
        self.assertIn('covey_trouble{subject="remote"} 1', self.metrics())
        away.rename(self.origin)
        self.assertEqual(self.pi1.ctl("sync").status, 0)
        self.flock.settle(self.good)

    def test_2_a_refused_commit_that_is_taken_back(self) -> None:
        wrong = fixture("web", ["sleep", "1d"]).replace("covey.dev/v1", "covey.dev")
        for files, words in (({WEB: wrong}, "expected covey.dev/v1"),
                             ({WEB: None, "cluster.yaml": None}, "neither cluster.yaml nor")):
            with self.subTest(words=words):
                self.flock.write(files)
                self.publish()
                self.both_say(words)
                self.assertEqual(self.pi2.commit()["commit"], self.good)
                self.flock.git("reset", "-q", "--hard", self.good)
                self.publish("--force")
                self.flock.settle(self.good)

    def test_3_a_port_that_is_another_programs(self) -> None:
        strangers = [subprocess.Popen(pi.inside(sys.executable, "-c", LISTEN, "5000"),
                                      stdin=subprocess.PIPE, stdout=subprocess.PIPE)
                     for pi in self.flock.pis]
        for stranger in strangers:
            self.addCleanup(stranger.communicate)
            stranger.stdout.readline()
        self.flock.push({"apps/web/vip.yaml": flock.VIP, WEB: http_workload("web", replicas=2)})
        address = eventually(lambda: self.pi1.vip().get("owner") and self.pi1.vip()["address"],
                             self.pi1.headline)

        def answer() -> str:  # of the workload, on whichever port it runs
            return str(self.flock.inside("client", "curl", "-s", "-m", "2",
                                         f"http://{address}:5000/health", check=False).stdout)

        eventually(lambda: "rest-api" in answer(), answer)
        # web.0 is replaced only once web.1 is ready, and must find the port taken too.
        eventually(lambda: [i["state"] for i in self.pi1.instances("web").values()
                            if i.get("ports")] == ["ready"] * 2, lambda: self.pi1.instances("web"))
        # The Pi itself answers there when the stranger has gone: nobody has to restart anything.
        for stranger in strangers:
            stranger.communicate()
        for pi in self.flock.pis:
            eventually(lambda pi=pi: "rest-api" in str(self.flock.inside(
                "client", "curl", "-s", "-m", "2", f"http://{pi.address}:5000/health",
                check=False).stdout), lambda pi=pi: pi.instances("web"), 60)
            self.assertTrue(pi.has_event("moves back to port 5000"))
        eventually(lambda: "rest-api" in answer(), answer)


if __name__ == "__main__":
    flock.main()
