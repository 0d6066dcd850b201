"""What lifts the rules of docs/reference/isolation.md, and what they omit."""

import socket
from pathlib import Path

import flock
from app_lab import server
from policy_lab import LAN, PI1, PYTHON, PolicyTest, program

DIARY, BROKER = f"{PI1}:6001", f"{PI1}:6002"
NO_VIEW = {"readOnlyRootFilesystem": False, "privateTmp": False}
ONLY_PI1 = f"""apiVersion: covey.dev/v1
kind: Settings
spec:
  routes:
    site:
      allow: [{PI1}]
"""
USE = """import socket
socket.socket(socket.AF_UNIX).connect("\\0helper")
socket.create_server(("", 6004))
"""
NO_HOME = {"egress": {"homeNetwork": False}}
ETHER_TYPE = 0x88B5  # for local experiments
SEND_FRAME = f"""import socket
link = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM)
link.sendto(b"frame", ("wlan0", {ETHER_TYPE}, 0, 0, bytes([255] * 6)))
"""


class Exceptions(PolicyTest):
    @classmethod
    def prepare(cls) -> None:
        cls.flock.apply({
            **program("diary", "pi1", 6001),
            **program("broker", "pi1", 6002, networkPolicy={"ingress": {"from": ["*"]}}),
            **program("guest", "pi1"),
            **program("depends", "pi1", dependsOn=["diary"]),
            **program("local", "pi1", env=[{"name": "DIARY", "value": "localhost:6001"}]),
            **program("admin", "pi1", user="root"),
            **program("nobody", "pi1", user="nobody"),
            **program("named", "pi1", user="daemon"),
            **program("namesake", "pi1", user="daemon"),
            **program("first", "pi1"),
            **program("dumps", "pi1", data="keep",
                      backup={"exec": {"command": ["sh", "-c", "date >$BACKUP_DIR/dump"]}}),
            "apps/first/second.yaml": program("second", "pi1")["apps/second/second.yaml"],
            **program("raw", "pi1", networkPolicy=NO_HOME,
                      securityContext={"capabilities": {"add": ["NET_RAW", "NET_ADMIN"]}}),
            **program("bare", "pi1", securityContext=NO_VIEW)})

    def pid(self, name: str) -> int:
        return self.pi1.instances(name)[f"{name}.0"]["pid"]

    def can_read(self, name: str, path: object) -> bool:
        script = f"if test -r {path}; then echo yes; fi"
        return self.flock.must(self.pi1, "exec", name, "--", "sh", "-c", script).stdout == "yes\n"

    def test_1_links_and_exempt_users(self) -> None:
        self.assertEqual(self.ask("guest", DIARY, BROKER), {DIARY: "refused", BROKER: "open"})
        for name in ("depends", "local", "admin", "nobody"):
            self.assert_all("open", name, DIARY)

    def test_2_undeclared_ports_and_the_system_are_open(self) -> None:
        helper = self.flock.socket("pi1", socket.AF_INET)
        helper.bind(("127.0.0.1", 6003))
        helper.listen()
        self.assert_all("open", "guest", "127.0.0.1:6003")
        self.assertTrue(self.can_read("guest", "/etc/os-release"))
        abstract = self.flock.socket("pi1", socket.AF_UNIX)
        abstract.bind("\0helper")
        abstract.listen()
        self.run_in("guest", *PYTHON, USE)

    def test_3_processes(self) -> None:
        for name, other, sees in (("named", "namesake", True), ("named", "diary", False),
                                  ("bare", "diary", True), ("guest", "diary", False)):
            self.assertEqual(self.can_read(name, f"/proc/{self.pid(other)}/cmdline"), sees, name)

    def test_4_a_data_folder_that_its_app_has_opened(self) -> None:
        home = self.pi1.state / "instances/diary.0"
        names = ("guest", "named", "first", "dumps", "bare")
        self.assertEqual([name for name in names if self.can_read(name, home)], [])
        home.chmod(0o755)
        self.assertEqual([name for name in names if self.can_read(name, home)], list(names[1:]))

    def test_5_a_changed_policy_restarts_nothing(self) -> None:
        pid = self.pid("guest")
        self.flock.apply(program("guest", "pi1", networkPolicy={"egress": {"to": ["diary"]}}))
        self.await_all("open", "guest", DIARY)
        self.assertEqual(self.pid("guest"), pid)

    def request_site(self, *options: str) -> str:
        return self.run_in("guest", "curl", "-ksS", "--noproxy", "*", "--interface", PI1, *options,
                           "--resolve", f"site.local:443:{self.address}", "https://site.local/")

    def test_6_a_route_takes_an_app_for_its_pi(self) -> None:
        self.push("site", {"index.html": "site"})
        self.pull()
        self.flock.apply({"apps/site/settings.yaml": ONLY_PI1})
        self.assertNotEqual(self.get("site"), "site")
        self.assertEqual(self.request_site(), "site")

        as_client = ("-H", f"X-Forwarded-For: {LAN}")
        self.flock.apply({"apps/site/settings.yaml": ONLY_PI1.replace(PI1, LAN)})
        self.assertNotEqual(self.request_site(*as_client), "site")
        written = (self.flock.desired / "cluster.yaml").read_text()
        self.flock.apply({"cluster.yaml": f"{written}  trustedProxies: [{PI1}]\n"})
        self.assertEqual(self.request_site(*as_client), "site")

    def test_7_a_site_links_to_a_file_of_the_system(self) -> None:
        (self.commit("site", {}) / "system").symlink_to("/etc/debian_version")
        self.push("site", {})
        self.expect("site", "/system", Path("/etc/debian_version").read_text())

    def run_one_off(self, name: str, *command: str) -> str:
        """Unlike a command of exec, it has the workload's capabilities."""
        return self.shell("run", name, *command, input="").stdout

    def test_8_capabilities_get_around_the_rules(self) -> None:
        self.assert_all("refused", "raw", f"{LAN}:9/udp")
        client = self.flock.socket("client", socket.AF_PACKET, socket.SOCK_DGRAM)
        client.bind(("wlan0", ETHER_TYPE))
        client.settimeout(flock.WAIT_S)
        self.run_one_off("raw", *PYTHON, SEND_FRAME)
        self.assertEqual(client.recv(5), b"frame")
        change = "/usr/sbin/nft --check delete table inet covey_policy 2>&1 && echo allowed; true"
        self.assertEqual(self.run_one_off("raw", "sh", "-c", change), "allowed\n")
        self.assertIn("not permitted", self.run_one_off("guest", "sh", "-c", change))

    def test_9_identical_builds_are_shared(self) -> None:
        files = {}
        for name, source in ("one", "same"), ("two", "same"), ("three", "other"):
            files |= {f"apps/{name}/src/file": source, **program(
                name, "pi1", workingDir="${self:buildDir}", build={"command": ["true"]})}
        self.pull()
        self.flock.apply(files)
        file = self.run_in("one", "pwd").strip() + "/file"
        self.assertEqual([self.can_read(name, file) for name in ("two", "three")], [True, False])

    def test_9_logs_are_not_masked_and_lack_the_output_of_exec(self) -> None:
        self.push("talker", {"Procfile": 'web: echo "${KEY:+key: $KEY}"; python3 serve\n',
                             **server("talker")})
        self.config("talker", "seal", "KEY", input="sealed")
        self.assertEqual(self.run_in("talker", "expr", "12345", "*", "1001"), "12357345\n")
        self.assertEqual(self.await_log("talker", "key:"), "sealed")
        self.assertNotIn("12357345", self.pi1.text("logs", "talker") + str(self.pi1.events()))

    def test_9_an_app_reads_names_on_the_status_page(self) -> None:
        self.pull()
        self.flock.settle(self.flock.push(program("late", "pi1"), message="a private subject"))
        pages = [f"http://{PI1}:8800{path}" for path in ("/", "/apps", "/deployments")]
        shown = self.run_in("guest", "curl", "-fsS", "--noproxy", "*", *pages)
        for name in ("diary", "welcome", "pi2", "a private subject"):
            self.assertIn(name, shown)


if __name__ == "__main__":
    flock.main()
