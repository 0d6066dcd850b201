"""Prometheus and Alertmanager by one git push: a Pi that has no power is one alert.
e2e.monitoring checks the dashboards and the targets of the whole example."""

import http.server
import json
import urllib.parse
from typing import Any

import flock
from catalog_files import FRONT_YAML
from flock import eventually
from test_alerts import HTTP, People, serve
from test_secret import Flock

CLUSTER = flock.CLUSTER.replace("{disk: sd}", '{disk: sd, data: "true"}')


class Monitoring(flock.FlockTest):
    make = Flock  # the passwords of Routes need a tmpfs

    @classmethod
    def prepare(cls) -> None:
        serve(cls.flock, HTTP, http.server.ThreadingHTTPServer, People)
        cls.flock.switch_on("monitoring", "alerts")
        settings = "apps/monitoring/files/prometheus.yml"
        quick = (cls.flock.desired / settings).read_text()
        quick = quick.replace("_interval: 30s", "_interval: 1s")
        hooks = {}
        for document in ("apps/alerts/alerts.yaml", "apps/monitoring/alertmanager.yaml"):
            at = f"http://{flock.ADDRESS['client']}:{HTTP}/{document}"
            hooks[document] = (cls.flock.desired / document).read_text().replace(
                "  env:\n", f"  env:\n    - {{name: WEBHOOK_URL, value: {at}}}\n")
        cls.flock.push({"cluster.yaml": CLUSTER, settings: quick, **hooks,
                        "apps/web/vip.yaml": FRONT_YAML.read_text()})

    def ask(self, port: int, path: str, **query: str) -> Any:
        """What the server on pi2 answers a member; None: it does not yet."""
        answer = self.flock.inside(
            "pi2", "curl", "-sf", "--max-time", "10",
            f"http://{self.pi2.address}:{port}{path}?{urllib.parse.urlencode(query)}", check=False)
        return json.loads(answer.stdout) if answer.returncode == 0 else None

    def alerts(self, *arguments: str) -> str:
        """What agentctl alerts prints on pi2."""
        return self.flock.inside("pi2", flock.programs / "agentctl", "--socket",
                                 self.pi2.run / "agent.sock", "alerts", *arguments).stdout

    def page(self) -> str:
        return self.flock.inside("client", "curl", "-s", f"http://{self.pi2.address}:8800/").stdout

    def is_empty(self, query: str) -> bool:
        answer = self.ask(9090, "/api/v1/query", query=query)
        return answer is None or not any(
            sample["value"][1] != "NaN" for sample in answer["data"]["result"])

    def test_a_dead_pi_is_one_alert(self) -> None:
        eventually(lambda: not self.is_empty("count(covey_event_loop_lag_seconds_count) == 2"),
                   "Prometheus to scrape both agents", seconds=150)
        self.flock.settle()
        self.pi1.kill()
        eventually(lambda: [a for a in self.ask(9090, "/api/v1/alerts")["data"]["alerts"]
                            if a["labels"]["alertname"] == "PiAway"
                            and a["labels"]["node"] == "pi1"], "an alert for pi1")
        eventually(lambda: self.ask(9090, "/api/v1/alertmanagers")["data"]["activeAlertmanagers"],
                   "Prometheus to find Alertmanager")
        told = eventually(lambda: People.heard["/apps/alerts/alerts.yaml"],
                          "a message by the survivor", seconds=150)
        self.assertIn("pi1 is not responding", told[0])
        self.alerts("test")
        eventually(lambda: "reach you" in self.alerts(), "the test alert")
        eventually(lambda: "reach you" in self.page(), self.page, 120)  # cached for 30 s
        self.assertRegex(self.alerts(), r"(?m)^\d\w+ +info +Test ")
        eventually(lambda: People.heard["/apps/monitoring/alertmanager.yaml"],
                   "a message of Alertmanager")
        eventually(lambda: [a for a in self.ask(9093, "/api/v2/alerts") or []
                            if a["labels"]["alertname"] == "PiAway" and a["status"]["inhibitedBy"]],
                   "Alertmanager to leave out what was told already")


if __name__ == "__main__":
    flock.main()
