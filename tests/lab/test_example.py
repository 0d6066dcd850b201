"""The example with its apps switched on: what a guest gets, and what is on the card."""

import json
import re

import flock
from flock import eventually, workload
from test_secret import Flock

TOPIC = "a-topic-nobody-guesses"
PAGES = {
    "smartbiz": "/api/customers",
    "prometheus": "/api/v1/labels",
    "alertmanager": "/api/v2/status",
}
BACK_ENDS = ("smartbiz-ui", "smartbiz-api", "postgres", "prometheus", "alertmanager")


class Example(flock.FlockTest):
    make = Flock  # /run is a tmpfs

    @classmethod
    def prepare(cls):
        cls.said = cls.flock.switch_on("postgres", "smartbiz", "monitoring")
        manager = cls.flock.desired / "apps/monitoring/alertmanager.yaml"
        sealed = cls.flock.must(
            cls.pi1, "secret", "seal", "alerts", "ntfy", input=f"http://127.0.0.1:9/{TOPIC}"
        )
        commit = cls.flock.write(
            {
                "cluster.yaml": flock.CLUSTER.replace("{disk: ssd}", '{data: "true"}'),
                "apps/web/vip.yaml": flock.VIP,
                "apps/monitoring/secret.yaml": sealed.stdout,
                manager: manager.read_text().replace("# - {name: NTFY_URL", "- {name: NTFY_URL"),
            }
        )
        cls.push = cls.flock.push_head()
        eventually(
            lambda: (
                cls.pi1.ctl("--timeout", "10", "wait", "healthy", f"commit={commit}").status == 0
            ),
            lambda: cls.push.stderr + cls.pi1.headline(),
            seconds=240,
        )
        cls.address = cls.flock.owner().vip()["address"]

    def status(self, name: str, *options: str) -> str:
        """Repeats a request that gets no answer, because the address may be moving."""
        return eventually(lambda: (code := self.ask(name, *options)) != "000" and code, name)

    def ask(self, name: str, *options: str) -> str:
        return self.flock.inside(
            "client",
            "curl",
            "-s",
            "-m",
            "10",
            "-o",
            "/dev/null",
            "-w",
            "%{http_code}",
            "-H",
            f"Host: {name}.local",
            *options,
            f"http://{self.address}{PAGES[name]}",
            check=False,
        ).stdout

    def connects(self, host: str, address: str, port: int) -> bool:
        with self.flock.socket(host) as connection:
            connection.settimeout(10)
            return connection.connect_ex((address, port)) == 0

    def on_cards(self, secret: str) -> str:
        return flock.run(
            "grep",
            "-rlF",
            "-D",
            "skip",
            "-e",
            secret,
            self.pi1.state,
            self.pi2.state,
            self.flock.desired,
            check=False,
        ).stdout

    def open_entries(self) -> list[tuple[str, str, str]]:
        return [
            (item["from"], item["at"], item["workload"])
            for item in self.pi2.items_of("routes", "--open")
        ]

    def test_1_pages_ask_for_the_printed_password(self):
        self.assertNotIn("warning", self.push.stderr)
        for name in PAGES:
            eventually(
                lambda name=name: self.status(name, "-u", self.flock.logins[name]) == "200", name
            )
            self.assertEqual(self.status(name), "401")
            self.assertEqual(self.on_cards(self.flock.logins[name].partition(":")[2]), "")
        self.assertEqual(self.status("smartbiz", "-u", self.flock.logins["prometheus"]), "401")

    def test_2_ports_answer_members_only(self):
        for name in BACK_ENDS:
            [instance] = self.pi1.instances(name).values()
            [port] = instance["ports"].values()
            node = flock.ADDRESS[instance["node"]]
            self.assertTrue(
                self.connects("pi2" if instance["node"] == "pi1" else "pi1", node, port), name
            )
            for address in (node, self.address):
                self.assertFalse(self.connects("client", address, port), f"{name} at {address}")
        self.assertEqual(self.open_entries(), [("lan", "*:8800", "agentd")])

    def test_3_secrets_stay_off_the_card(self):
        self.flock.inside(
            "pi1",
            flock.programs / "agentctl",
            "--socket",
            self.pi1.run / "agent.sock",
            "alerts",
            "test",
        )
        eventually(
            lambda: (
                "127.0.0.1:9" in self.pi1.ctl("logs", "alertmanager").stdout.partition("Notify")[2]
            ),
            lambda: self.pi1.ctl("logs", "alertmanager").stdout,
        )
        self.assertEqual(self.on_cards(TOPIC), "")

    def test_4_the_owner_can_see_a_password_again(self):
        password, command = re.search(r"password (\S+)\n.*sudo agentctl (.*)", self.said).groups()
        self.assertEqual(self.flock.must(self.pi1, *command.split()).stdout.strip(), password)
        self.assertEqual(self.on_cards(password), "")

    def test_5_a_new_login(self):
        old = self.flock.logins["smartbiz"]
        self.assertNotIn("password", self.flock.run_switch_on("smartbiz"))
        (self.flock.desired / "apps/smartbiz/login.yaml").unlink()
        self.flock.run_switch_on("smartbiz")
        self.flock.push({})
        eventually(
            lambda: self.status("smartbiz", "-u", self.flock.logins["smartbiz"]) == "200",
            "the new login",
        )
        # For a moment after a reload, the previous HAProxy accepts connections too.
        eventually(lambda: self.status("smartbiz", "-u", old) == "401", "the old login still works")

    def test_6_a_tunnel_past_the_password_is_reported(self):
        self.flock.write(
            {
                "apps/t/t.yaml": workload(
                    "t",
                    [
                        "sh",
                        "-c",
                        "exec sleep 1d",
                        "cloudflared",
                        "http://${service:smartbiz-api/http}",
                        "smartbiz.local",
                    ],
                )
            }
        )
        warnings = re.findall("warning: (.*tunnel.*)", self.flock.push_head().stderr)
        self.assertEqual(len(warnings), 1, warnings)
        self.assertIn("the tunnel t opens *:8000 (smartbiz-api) to the internet", warnings[0])
        eventually(
            lambda: ("internet", "*:8000", "smartbiz-api") in self.open_entries(), self.open_entries
        )
        self.assertRegex(
            self.pi2.ctl("routes", "--open").stdout, r"internet \(t\) +\*:8000 +smartbiz-api"
        )
        doctor = self.flock.inside(
            "pi2",
            flock.programs / "agentctl",
            "--socket",
            self.pi2.run / "agent.sock",
            "-o",
            "json",
            "doctor",
            check=False,
        )
        found = {item["name"]: item for item in json.loads(doctor.stdout)["items"]}
        self.assertEqual(found["open-to-internet"]["result"], "warning")
        self.assertIn("*:8000 (smartbiz-api)", found["open-to-internet"]["evidence"])
        self.assertIn("*:8800 (agentd)", found["open-to-lan"]["evidence"])


if __name__ == "__main__":
    flock.main()
