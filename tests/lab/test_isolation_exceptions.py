"""What lifts the rules of docs/isolation.md and docs/network-policies.md, and what they omit."""

import socket

import flock
from policy_lab import PI1, PYTHON, PolicyTest, program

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
            "apps/first/second.yaml": program("second", "pi1")["apps/second/second.yaml"],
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
        names = ("guest", "named", "first", "bare")
        self.assertEqual([name for name in names if self.can_read(name, home)], [])
        home.chmod(0o755)
        self.assertEqual([name for name in names if self.can_read(name, home)], list(names[1:]))

    def test_5_a_changed_policy_restarts_nothing(self) -> None:
        pid = self.pid("guest")
        self.flock.apply(program("guest", "pi1", networkPolicy={"egress": {"to": ["diary"]}}))
        self.await_all("open", "guest", DIARY)
        self.assertEqual(self.pid("guest"), pid)

    def test_6_a_route_takes_an_app_for_its_pi(self) -> None:
        self.push("site", {"index.html": "site"})
        self.pull()
        self.flock.apply({"apps/site/settings.yaml": ONLY_PI1})
        self.assertNotEqual(self.get("site"), "site")
        said = self.run_in("guest", "curl", "-ksS", "--noproxy", "*", "--interface", PI1,
                           "--resolve", f"site.local:443:{self.address}", "https://site.local/")
        self.assertEqual(said, "site")


if __name__ == "__main__":
    flock.main()
