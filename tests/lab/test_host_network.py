"""docs/reference/grants.md: a container in the Pi's network, with a socket of the Pi. It has Home
Assistant's library for mDNS. The cases build on each other."""

import json
import shutil
import socket
import tempfile
from pathlib import Path

import debian_images as images
import flock
from flock import eventually, run
from network_lab import NetworkTest, web
from policy_lab import LAN

# As Home Assistant's documentation has it, but for the folder of the socket and the broker.
COMPOSE = """
services:
  homeassistant:
    container_name: homeassistant
    image: "{image}"
    volumes:
      - ./config:/config
      - /etc/localtime:/etc/localtime:ro
      - {run}:/run/dbus:ro
    restart: unless-stopped
    privileged: true
    network_mode: host
  broker: {{image: "{web}"}}
"""
# It serves what it has discovered on two ports, and announces the second.
HUB = f"""import http.server, json, socket, threading, zeroconf
found = {{}}
class Page(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200), self.end_headers(), self.wfile.write(json.dumps(found).encode())
def on_change(zeroconf, service_type, name, state_change):
    found[name] = True
with socket.socket(type=socket.SOCK_DGRAM) as link:
    link.connect(("{LAN}", 9))
    own = link.getsockname()[0]
mdns = zeroconf.Zeroconf([own])
zeroconf.ServiceBrowser(mdns, "_lamp._tcp.local.", [on_change])
for port in 8123, 631:
    threading.Thread(target=http.server.HTTPServer(("", port), Page).serve_forever).start()
mdns.register_service(zeroconf.ServiceInfo("_hub._tcp.local.", "hub._hub._tcp.local.", 631,
                                           parsed_addresses=[own], server="hub.local."),
                      allow_name_change=True)
threading.Event().wait()
"""
# A device that announces itself, and answers a broadcast.
LAMP = f"""import socket, zeroconf
mdns = zeroconf.Zeroconf(["{LAN}"])
mdns.register_service(zeroconf.ServiceInfo("_lamp._tcp.local.", "desk._lamp._tcp.local.", 80,
                                           parsed_addresses=["{LAN}"]))
link = socket.socket(type=socket.SOCK_DGRAM)
link.bind(("", 9999))
print(flush=True)
while True:
    link.sendto(b"lamp", link.recvfrom(99)[1])
"""
FIND_HUB = f"""import zeroconf
hub = zeroconf.Zeroconf(["{LAN}"]).get_service_info("_hub._tcp.local.", "hub._hub._tcp.local.")
print(f"{{hub.parsed_addresses()[0]}}:{{hub.port}}" if hub else "")
"""
BROADCAST = """import socket
link = socket.socket(type=socket.SOCK_DGRAM)
link.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
link.settimeout(30)
link.sendto(b"?", ("255.255.255.255", 9999))
print(link.recv(99).decode())
"""
# As the system's bus has it, any user whom the Pi knows may connect.
BUS = """<busconfig><auth>EXTERNAL</auth><listen>unix:dir=/none</listen><policy context="default">
<allow user="*"/><allow send_destination="*"/><allow receive_sender="*"/></policy></busconfig>"""
ASK_BUS = ("dbus-send --bus=unix:path=/run/dbus/system_bus_socket --print-reply=literal "
           "--dest=org.freedesktop.DBus / org.freedesktop.DBus.GetConnectionUnixUser string::1.0")
SYSTEM_PYTHON = "/usr/bin/python3"


class HostNetwork(NetworkTest):
    @classmethod
    def prepare(cls) -> None:
        cls.run_folder = Path(tempfile.mkdtemp(prefix="lab-covey-", dir="/run"))
        cls.addClassCleanup(shutil.rmtree, cls.run_folder)
        cls.run_folder.chmod(0o777)
        (cls.run_folder / "bus.xml").write_text(BUS)
        cls.start("pi1", "dbus-daemon", f"--config-file={cls.run_folder}/bus.xml", "--print-pid",
                  f"--address=unix:path={cls.run_folder}/system_bus_socket")
        cls.start("client", SYSTEM_PYTHON, "-c", LAMP)
        layer = images.python("zeroconf", "ifaddr", "async_timeout").file("/hub.py", HUB)
        hub = images.Image([images.base(), layer.program("curl").program("dbus-send")],
                           {"Cmd": ["python3", "/hub.py"], "StopSignal": "SIGKILL"})
        cls.web = cls.registry.push("web:1", web())
        cls.compose = COMPOSE.format(image=cls.registry.push("hub:1", hub), web=cls.web,
                                     run=cls.run_folder)

    def fetch(self, target: str) -> str:
        return run(*self.client, "curl", "-s", "-m", "2", "--noproxy", "*", target,
                   check=False).stdout

    def await_discovery(self) -> None:
        def ask_hub() -> str:
            hub = run(*self.client, SYSTEM_PYTHON, "-c", FIND_HUB).stdout.strip()
            return hub and self.fetch(hub)

        eventually(lambda: "desk._lamp" in ask_hub(), "the hub or the lamp is not found",
                   4 * flock.WAIT_S)

    def python(self, code: str) -> str:
        done = self.shell("run", "home", "python3", "-c", code, input="", check=False)
        return done.stdout.strip() + done.stderr

    def test_1_it_discovers_a_device_and_is_found(self) -> None:
        self.shell("settings", "home", "set", "source.web=homeassistant:8123")
        said = self.grant("home", {"compose.yaml": self.compose})
        self.assertIn(f'set "grants=unprivileged,hostNetwork,{self.run_folder}"', said)
        self.assertIn("hostNetwork opens each port", said)
        self.await_discovery()
        self.assertEqual(list(json.loads(self.get("home"))), ["desk._lamp._tcp.local."])
        self.assertIn("lamp", self.python(BROADCAST))

    def test_2_it_has_its_grants_and_no_more(self) -> None:
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as bus:
            bus.bind(str(self.run_folder / "bus"))
            (self.run_folder / "bus").chmod(0o666)
            self.python("from socket import *; socket(AF_UNIX, SOCK_DGRAM)"
                        ".sendto(b'hello', '/run/dbus/bus')")
            self.assertEqual(bus.recv(99, socket.MSG_DONTWAIT), b"hello")
        self.assertEqual(self.sh("home", ASK_BUS).split(), ["uint32", "65534"])
        self.assertIn("Read-only", self.python("open('/run/dbus/new', 'w')"))
        for code in "socket().bind(('', 22))", "socket(AF_INET, SOCK_RAW, 1)":
            self.assertIn("PermissionError", self.python(f"from socket import *; {code}"))
        self.assertEqual(self.sh("home", "curl -s broker"), "1")
        self.assertIn("desk", self.sh("home-broker", "curl -s homeassistant:8123"))

        self.image("add", "other", self.web, "--node", self.home("home").name)
        pi = self.home("other")
        closed = [f"{pi.address}:{pi.instances('other')['other.0']['ports']['http']}",
                  f"{self.sh('other', 'hostname -i')}:80", "127.0.0.1:15000"]
        self.assertEqual(self.sh("home", f"for to in {' '.join(closed)}; do curl -s -m 9 $to; "
                                         "echo $?; done").split(), ["7"] * len(closed))
        self.assertEqual(self.sh("other", f"curl -s -m 9 {pi.address}:8123; echo $?"), "7")
        self.shell("stop", "other")

    def test_3_it_moves_for_a_reboot(self) -> None:
        pi = self.home("home")
        self.shut_down(pi)
        self.await_discovery()
        self.power_on(pi)
        self.await_all_good()

    def test_4_a_password_closes_its_ports(self) -> None:
        address = self.home("home").address
        self.shell("password", "home", "set", "ann")
        eventually(lambda: not self.fetch(f"{address}:8123") and not self.fetch(f"{address}:631"),
                   "a port answers without the password")
        self.assertIn("desk", self.sh("home-broker", "curl -s homeassistant:631"))
        self.shell("settings", "home", "set", "exemptPorts=631")
        self.await_discovery()


if __name__ == "__main__":
    flock.main()
