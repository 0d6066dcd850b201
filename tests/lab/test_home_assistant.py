"""docs/reference/grants.md with the real Home Assistant, but without the files of its web page. It
runs from the Compose file of its documentation. The cases build on each other."""

import json
import re
import subprocess
import sys
from pathlib import Path

import debian_images as images
import flock
from flock import eventually, run
from network_lab import NetworkTest
from policy_lab import LAN

COMPOSE = """
services:
  homeassistant:
    container_name: homeassistant
    image: "{image}"
    volumes:
      - ./config:/config
      - /etc/localtime:/etc/localtime:ro
    restart: unless-stopped
    privileged: true
    network_mode: host
"""
CONFIGURATION = """
frontend: {development_repo: /opt}
zeroconf:
"""
ENTRYPOINT = """#!/bin/sh
cp /configuration.yaml /config
exec /opt/bin/python3 -m homeassistant --config /config --skip-pip
"""
# It announces itself, and notes in the file of its argument who then asks it for its model.
PRINTER = f"""import http.server, sys, zeroconf
class Printer(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        with open(sys.argv[1], "a") as notes:
            print(self.client_address[0], self.headers["User-Agent"], file=notes)
        self.send_response(404), self.end_headers()
    def log_message(self, *arguments): pass
server = http.server.HTTPServer(("", 631), Printer)
mdns = zeroconf.Zeroconf(["{LAN}"])
mdns.register_service(zeroconf.ServiceInfo("_ipp._tcp.local.", "desk._ipp._tcp.local.", 631,
                                           parsed_addresses=["{LAN}"], server="desk.local."))
print(flush=True)
server.serve_forever()
"""
FIND_HUB = f"""import zeroconf
kind = "_home-assistant._tcp.local."
hub = zeroconf.Zeroconf(["{LAN}"]).get_service_info(kind, f"Home.{{kind}}")
print(f"{{hub.parsed_addresses()[0]}}:{{hub.port}}" if hub else "")
"""
SYSTEM_PYTHON = "/usr/bin/python3"
UNUSED = re.compile(r"/(translations|pip|botocore/data|terminfo|tests)/|/(lib)?t(cl|k)\d|\.a$")
START_S = 600  # it compiles its modules first


def make_image() -> images.Image:
    made = subprocess.run([Path(__file__).with_name("home_assistant.sh")], stdout=subprocess.PIPE,
                          text=True, check=False)
    if made.returncode:
        sys.exit(made.returncode)
    folder = Path(made.stdout.strip())
    layer = images.Layer().program(str(folder / "bin/python3"), "/opt/bin/python3")
    for name in "librt.so.1", "libstdc++.so.6":  # wheels expect them of the system
        layer.program(images.read_output("cc", f"-print-file-name={name}").strip(), f"/lib/{name}")
    for file in folder.glob("lib/**/*"):
        inside = f"/opt/{file.relative_to(folder)}"
        if file.is_symlink():
            layer.link(inside, str(file.readlink()))
        elif not UNUSED.search(inside) and file.is_file():
            layer.add(inside, file.read_bytes(), mode=0o755, mtime=file.stat().st_mtime)
    layer.folder("/opt/hass_frontend")
    layer.file("/configuration.yaml", CONFIGURATION).file("/init", ENTRYPOINT)
    return images.Image([images.base(), layer], {"Entrypoint": ["/init"]})


class HomeAssistant(NetworkTest):
    @classmethod
    def prepare(cls) -> None:
        cls.notes = cls.flock.folder / "printer"
        cls.notes.touch()
        cls.start("client", SYSTEM_PYTHON, "-c", PRINTER, str(cls.notes))
        cls.compose = COMPOSE.format(image=cls.registry.push("home-assistant:1", make_image()))

    def await_discovery(self) -> None:
        def ask_hub() -> str:
            hub = run(*self.client, SYSTEM_PYTHON, "-c", FIND_HUB).stdout.strip()
            return hub and run(*self.client, "curl", "-sf", "-m", "9", "--noproxy", "*",
                               f"{hub}/api/onboarding", check=False).stdout

        def read_log() -> str:
            return self.shell("logs", "home").stdout

        steps = json.loads(eventually(ask_hub, read_log, START_S))
        self.assertIn({"step": "user", "done": False}, steps)
        asked = f"{self.home('home').address} PythonIPP"
        eventually(lambda: asked in self.notes.read_text(), read_log, START_S)

    def test_1_it_discovers_a_printer_and_is_found(self) -> None:
        self.grant("home", {"compose.yaml": self.compose})
        self.await_discovery()

    def test_2_it_moves_for_a_reboot(self) -> None:
        self.shut_down(self.home("home"))
        self.await_discovery()


if __name__ == "__main__":
    flock.main()
