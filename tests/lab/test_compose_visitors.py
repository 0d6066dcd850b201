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
  hub: {{image: "{image}", command: nc -ll -p 8123 -e /hub, ports: ["8124:8123"], stop_signal: KILL}}
"""
# Before its setup, AdGuard Home listens only on its second port.
FILTER = """
services:
  dns: {{image: "{image}", command: nc -ll -p 3000 -e /hub, ports: ["81:80", "3000:3000"]}}
"""


class Visitors(ImageTest):
    def visit(self, url: str, *options: str, source: str = "client") -> str:
        return self.flock.inside(source, "curl", "-skm5", "-o", "/dev/null", "-w", "%{http_code}",
                                 "--connect-to", f"::{self.address}:", *options, url,
                                 check=False).stdout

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

    def test_4_a_wrong_guess_among_several_ports_is_named(self) -> None:
        image = self.registry.push("setup:1", Image([images.base(), Layer().file("/hub", HUB)]))
        self.shell("timeout", "20")
        said = self.push("filter", {"compose.yaml": FILTER.format(image=image)}, succeeds=False)
        self.assertIn("settings filter set source.web=dns:3000", said)


if __name__ == "__main__":
    flock.main()
