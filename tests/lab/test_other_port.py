"""A pushed app that ignores $PORT is told the one command that helps, and that command works."""

import re
import shlex

import flock
from app_lab import AppTest


class Advised(AppTest):
    def is_told(self, app: str, command: str) -> str:
        said = self.push(app, {"Procfile": f"web: {command}\n", "page": "up"})
        self.assertRegex(said, r"no verdict yet: \S+ has opened")
        return said

    def obey(self, said: str) -> str:
        """Runs the advised command as a shell and ssh would."""
        words = shlex.split(re.findall(r"ssh covey@pi\d.local (settings .*)", said)[0])
        return flock.run(self.ssh, "covey@pi1", *words).stderr


class OtherPort(Advised):
    def test_each_app_is_told_its_own_port(self) -> None:
        self.obey(self.is_told("fixed", "python3 -m http.server 3000 & wait"))
        self.expect("fixed", "/page", "up")
        said = self.is_told("hidden", "python3 -m http.server --bind 127.0.0.1 8080")
        self.assertIn("localhost:8080, which no visitor can reach. Give it $HOST and $PORT", said)
        self.obey(said)
        self.expect("hidden", "/page", "up")

    def test_an_app_without_a_port(self) -> None:
        said = self.is_told("a-bot-with-a-name-that-is-rather-long", "sleep infinity")
        self.assertIn("covey: ready:", self.obey(said))


# It reports a port in use as a program in Go does.
FIXED = """import http.server, socket, sys
class Server(http.server.HTTPServer):
    address_family = socket.{family}
try:
    Server(("{host}", 8080), http.server.SimpleHTTPRequestHandler).serve_forever()
except OSError as error:
    sys.exit(f"listen tcp {host}:8080: bind: {{error.strerror}}")
"""


class SamePort(Advised):
    def test_four_apps_with_one_port_share_a_pi(self) -> None:
        apps = {"first": ("AF_INET", ""), "second": ("AF_INET", "0.0.0.0"),
                "dual": ("AF_INET6", ""), "local": ("AF_INET", "127.0.0.1")}
        self.flock.power_off(self.pi2)
        for app, (family, host) in apps.items():
            if app == "first":
                self.shell("settings", app, "set", "ports=[{name: http, port: 8080}]")
            said = self.push(app, {"Procfile": "web: python3 serve", "page": app,
                                   "serve": FIXED.format(family=family, host=host)},
                             succeeds=app == "first")
            if app != "first":
                self.obey(said)
        self.shell("restart", "first")
        self.shell("restart", "second")
        for app in apps:
            self.expect(app, "/page", app)


if __name__ == "__main__":
    flock.main()
