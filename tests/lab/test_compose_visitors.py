"""docs/reference/compose.md, "Ports": a visitor gets the page of an app that is called ready. The
cases build on each other."""

import re

import debian_images as images
import flock
from debian_images import Image, Layer
from flock import eventually
from image_lab import ImageTest

# It refuses X-Forwarded-For, as Home Assistant does until it is told of the proxy.
HUB = """#!/bin/sh
answer='200 OK'
while read -r line && [ ${#line} -gt 1 ]; do
    echo "$line" | grep -qi ^x-forwarded-for: && answer='400 Bad Request'
done
printf 'HTTP/1.0 %s\\r\\nContent-Length: 3\\r\\n\\r\\nhub' "$answer"
"""
COMPOSE = """
services:
  hub: {{image: "{image}", command: nc -ll -p 8123 -e /hub, ports: ["8124:8123"],
    stop_signal: KILL}}
"""
# Before its setup, AdGuard Home listens only on its second port.
FILTER = """
services:
  dns:
    image: "{image}"
    command: sh -c "nc -ll -p 3000 -e /page 3000 & until [ -e /tmp/set-up ]; do sleep 1; done;
      nc -ll -p 80 -e /page 80"
    ports: ["81:80", "3000:3000"]
    stop_signal: KILL
"""
PAGE = """#!/bin/sh
while read -r line && [ ${#line} -gt 1 ]; do :; done
printf 'HTTP/1.0 200 OK\\r\\nContent-Length: %s\\r\\n\\r\\n%s' ${#1} "$1"
"""
GAME = """
services:
  game: {{image: "{image}", command: nc -ll -p 7777 -e echo welcome, ports: ["7777:7777"],
    stop_signal: KILL}}
"""


class Visitors(ImageTest):
    def visit(self, url: str, *options: str, source: str = "client") -> str:
        return self.flock.inside(source, "curl", "-skm5", "-o", "/dev/null", "-w", "%{http_code}",
                                 "--connect-to", f"::{self.address}:", *options, url,
                                 check=False).stdout

    def read(self, url: str) -> str:
        return self.flock.inside("client", "curl", "-skm5", "--connect-to", f"::{self.address}:",
                                 url, check=False).stdout

    def test_1_a_program_that_refuses_the_proxy_fails_its_push_with_the_remedy(self) -> None:
        image = self.registry.push("hub:1", Image([images.base(), Layer().file("/hub", HUB)]))
        said = self.push("homeassistant", {"compose.yaml": COMPOSE.format(image=image)},
                         succeeds=False)
        self.shell(*re.search(r"settings homeassistant set \S+=true", said)[0].split())
        self.push("homeassistant", {"README": ""})
        eventually(lambda: self.visit("https://homeassistant.local/") == "200", self.pi1.headline)

    def test_2_the_header_stays_for_the_router_which_may_carry_anybody(self) -> None:
        self.shell("settings", "homeassistant", "set", f"allow={flock.ADDRESS['ap']}/32")
        eventually(lambda: self.visit("https://homeassistant.local/", source="ap") == "400",
                   self.pi1.headline)
        self.assertEqual(self.visit("http://homeassistant.local:8124/"), "000")
        self.shell("settings", "homeassistant", "unset", "allow")

    def test_3_the_port_of_the_file_answers_until_the_app_has_a_password(self) -> None:
        self.push("homeassistant", {"README": "The owner's push opens the port."})
        eventually(lambda: self.visit("http://homeassistant.local:8124/") == "200",
                   self.pi1.headline)
        done = self.shell("password", "homeassistant", "set", "ann", "--stdin",
                          input="a-long-password\n")
        self.assertIn("port 8124 is closed now", done.stdout + done.stderr)
        eventually(lambda: self.visit("https://homeassistant.local/") == "401", self.pi1.headline)
        self.assertEqual(self.visit("http://homeassistant.local:8124/"), "000")

    def test_4_the_name_follows_the_page_from_its_setup_to_its_own_port(self) -> None:
        image = self.registry.push("setup:1", Image([images.base(), Layer().file("/page", PAGE)]))
        self.push("filter", {"compose.yaml": FILTER.format(image=image)})
        eventually(lambda: self.read("https://filter.local/") == "3000", self.pi1.headline)
        self.shell("run", "filter", "--", "touch", "/tmp/set-up")
        eventually(lambda: self.read("https://filter.local/") == "80", self.pi1.headline)
        self.assertEqual(self.read("http://filter.local:3000/"), "3000")

    def test_5_a_server_without_pages_runs_and_keeps_its_protocol(self) -> None:
        image = self.registry.push("game:1", Image([images.base()]))
        said = self.push("game", {"compose.yaml": GAME.format(image=image)})
        self.assertNotIn("https://game.local", said)
        for source in ("client", "pi2"):  # the proxy carries the connections of a Pi
            eventually(lambda source=source: self.flock.inside(
                source, "curl", "-sm5", f"telnet://{self.address}:7777", input="", check=False,
            ).stdout == "welcome\n", self.pi1.headline)

    def test_6_a_health_check_does_not_hide_that_visitors_are_refused(self) -> None:
        image = self.registry.push("hub:1", Image([images.base(), Layer().file("/hub", HUB)]))
        compose = COMPOSE.replace("stop_signal", "healthcheck: {{test: 'true'}}, stop_signal")
        said = self.push("checked", {"compose.yaml": compose.format(image=image)}, succeeds=False)
        self.assertIn("settings checked set hideHomeClients=true", said)


if __name__ == "__main__":
    flock.main()
