"""ssh covey@PI add, on a bootstrapped cluster. tests/agentctl/test_catalog.py has the updates and
the refusals, and tests/systemd/test_add.py the whole example."""

import http.server
import re

import flock
from app_lab import AppTest
from flock import ADDRESS, eventually, run, workload
from test_alerts import HTTP, People, serve
from test_manual import blocks


def read_password(said: str, app: str) -> str:
    return re.search(rf"log in to {app} as \w+ with the password (\w+)", said)[1]


class Catalog(AppTest):
    def add(self, line: str, status: int = 0) -> str:
        done = self.shell("add", *line.split(), check=False, timeout=600)
        self.assertEqual(done.returncode, status, done.stderr)
        return done.stdout + done.stderr

    def test_1_alerts_as_the_manual_adds_them(self) -> None:
        serve(self.flock, HTTP, http.server.ThreadingHTTPServer, People)
        line = next(b for b in blocks("guides/monitoring") if "add alerts" in b).splitlines()[0]
        line = re.sub(r"https://\S+", f"http://{ADDRESS['client']}:{HTTP}/topic", line)
        run("sh", "-c", line.replace("ssh", str(self.ssh)))
        self.assertRegex(self.add(""), "alerts +added")
        self.flock.settle()
        run(*self.pi1.inside(flock.programs / "agentctl", "--socket", self.pi1.run / "agent.sock",
                             "alerts", "test"))
        self.assertTrue(any("This is a test" in text for text in People.heard["/topic"]))

    def test_2_a_failed_addition_changes_nothing_and_can_be_repeated(self) -> None:
        before = [dict(pi.processes()) for pi in self.flock.pis]
        self.assertIn("repeat this command", self.add("web INTERVAL=never", status=3))
        eventually(lambda: [dict(pi.processes()) for pi in self.flock.pis] == before,
                   lambda: [before, [pi.processes() for pi in self.flock.pis]])
        self.assertRegex(self.add(""), "web +failed")
        self.assertIn("committed as", self.add("web", status=3))
        self.assertIn("https://api.local/", self.add("web INTERVAL=10"))
        self.assertIn(" rest-api.", self.shell("logs", "web", "-n", "all").stdout)
        self.assertRegex(self.shell("status", "web").stdout, "^web is healthy")
        self.assertIn("rest-api.0 is ready", self.shell("events", "web").stdout)
        for command in ("restart web", "run web true"):
            self.assertIn("one of its workloads: metrics-app, rest-api",
                          self.shell(*command.split(), check=False, input="").stderr)

    def test_3_recipes_with_sources_and_with_a_password(self) -> None:
        password = read_password(self.add("c mqtt"), "mqtt")

        def publish(*login: str) -> int:
            return self.flock.inside("client", "mosquitto_pub", "-h", self.address, "-t", "a", "-m",
                                     "b", *login, check=False).returncode

        eventually(lambda: publish("-u", "covey", "-P", password) == 0, "mqtt refuses its password")
        self.assertNotEqual(publish(), 0)

    def test_4_the_shop_and_a_singleton_outlive_a_pi(self) -> None:
        said = self.add("smartbiz prometheus")
        login = f"admin:{read_password(said, 'smartbiz')}"

        def ask(*options: str) -> str:
            return self.get("smartbiz", "/api/customers", "-o", "/dev/null", "-w", "%{http_code}",
                            *options)

        eventually(lambda: ask("-u", login) == "200", "the shop does not answer")
        self.assertEqual(ask(), "401")
        self.pull()
        self.flock.apply({"apps/one/one.yaml": workload("one", ["sleep", "1d"], singleton=True)})
        self.flock.await_votes()
        home = next(pi for pi in self.flock.pis if "one.0" in dict(pi.processes()))
        self.flock.power_off(home)
        eventually(lambda: "one.0" in dict(self.flock.other(home).processes()),
                   self.flock.other(home).headline, 120)
        eventually(lambda: ask("-u", login) == "200", self.flock.other(home).headline, 120)


if __name__ == "__main__":
    flock.main()
