"""Checks for the tests of containers' networks. All addresses are in the lab."""

import contextlib
import functools
import os
import re
import signal
import subprocess
import sys
from pathlib import Path

import debian_images as images
import flock
from debian_images import Image, Layer
from image_lab import ImageTest
from policy_lab import INTERNET

# Prints the last line of the answer, or the error, for each argument HOST:PORT[/udp][@SOURCE].
ASK = """import socket, sys
def ask(target):
    target, _, source = target.partition("@")
    host, _, port = target.removesuffix("/udp").rpartition(":")
    kind = socket.SOCK_DGRAM if target.endswith("/udp") else socket.SOCK_STREAM
    with socket.socket(type=kind) as link:
        link.settimeout(float(sys.argv[1]))
        try:
            link.bind((source, 0))
            link.connect((host, int(port)))
            link.send(b"GET /client HTTP/1.0\\r\\n\\r\\n")
            return link.recv(999).decode().strip().split("\\n")[-1]
        except ConnectionRefusedError:
            return "refused"
        except OSError:
            return "silent"
print(*map(ask, sys.argv[2:]), sep="\\n")
"""
# Answers with the client's address on each argument, a port of TCP and UDP. A request of digits
# names the length of the answer.
TELL = """import select, socket, sys
streams = [socket.create_server(("", int(port))) for port in sys.argv[1:]]
grams = [socket.socket(type=socket.SOCK_DGRAM) for _ in streams]
for gram, stream in zip(grams, streams):
    gram.bind(stream.getsockname())
def answer(request, client):
    return client[0].rjust(int(request) if request.isdigit() else 0).encode()
print(flush=True)
while True:
    for ready in select.select(streams + grams, [], [])[0]:
        if ready in grams:
            request, client = ready.recvfrom(99)
            ready.sendto(answer(request, client), client)
            continue
        link, client = ready.accept()
        try:
            link.sendall(answer(link.recv(99), client))
        except OSError:
            pass
        link.close()
"""
PYTHON = [sys.executable, "-IS", "-c"]
DNSMASQ = ["dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts",
           "--bind-interfaces"]
OUTSIDE = 7000  # a port of the router, of a device at home, and of each Pi's system
SILENCE_S = 1  # an answer takes microseconds


@functools.cache
def web() -> Image:
    """nginx with clients. /client tells its address, and /NAME asks that service by DNS."""
    uploads = "location /uploads/ { dav_methods PUT; autoindex on; }"
    config = images.NGINX_CONFIG.replace(uploads, """
        resolver 127.0.0.11;
        location = /client { return 200 $remote_addr; }
        location = /visitor { return 200 $http_x_forwarded_for; }
        location ~ ^/via/(.*) { proxy_pass http://$1/client; }""")
    layer = Layer().file("/etc/nginx/nginx.conf", config)
    return images.nginx().changed(layer.program("ping").program("dig").program("curl"))


def enter(pi: flock.Pi, workload: str) -> list[str]:
    """The command that runs a program of the test as root in the network of a container."""
    return ["nsenter", f"--net=/proc/{pi.instances(workload)[f'{workload}.0']['pid']}/ns/net"]


def find_holder(pid: int) -> int:
    """The process that holds the network of the container with @pid, and is its name server."""
    network = os.readlink(f"/proc/{pid}/ns/net")
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if (process.joinpath("cmdline").read_bytes().split(b"\0")[1:2] == [b"network"]
                    and network in map(os.readlink, process.glob("fd/*"))):
                return int(process.name)
    raise AssertionError(f"the network of {pid} has no holder")


def ask(place: list[str], *targets: str, wait_s: int = 30) -> list[str]:
    return flock.run(*place, *PYTHON, ASK, str(wait_s), *targets).stdout.splitlines()


def find_name_server() -> str:
    """The lab's Pis have this machine's resolv.conf, so the lab needs a server at its address."""
    found = re.search(r"(?m)^nameserver\s+([\d.]+)", Path("/etc/resolv.conf").read_text())
    return found[1] if found else "127.0.0.1"


class NetworkTest(ImageTest):
    """The router has the address INTERNET too. It tells a client its address on the port OUTSIDE,
    and so do the client and each Pi's system. The Pis' name server knows far.example."""

    @classmethod
    def start(cls, host: str | list[str], *command: str) -> subprocess.Popen:
        """Runs @command on a host of the lab or at a place, and waits for its first line."""
        process = cls.enterClassContext(subprocess.Popen(
            [*(cls.place(host) if isinstance(host, str) else host), *command],
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT))
        cls.addClassCleanup(process.kill)
        process.stdout.readline()
        return process

    @classmethod
    def place(cls, host: str) -> list[str]:
        return ["nsenter", f"--net=/run/netns/{cls.flock.prefix}-{host}"]

    @classmethod
    def set_up_cluster(cls) -> None:
        super().set_up_cluster()
        cls.name_server = find_name_server()
        cls.client = cls.place("client")
        cls.flock.inside("ap", "ip", "-batch", "-", input=(
            f"link set lo up\naddress add {INTERNET} dev lo\n"
            f"address replace {cls.name_server} dev lo"))
        for pi in cls.flock.pis:
            cls.flock.inside(pi.name, "sysctl", "net.ipv4.ip_forward=0",
                             "net.ipv4.conf.all.rp_filter=2")
        for host in "ap", "client", "pi1", "pi2":
            cls.start(host, *PYTHON, TELL, str(OUTSIDE))
        for host in ("pi1", "pi2") if cls.name_server.startswith("127.") else ("ap",):
            cls.start_name_server(host)

    @classmethod
    def start_name_server(cls, host: str) -> None:
        cls.start(host, *DNSMASQ, f"--listen-address={cls.name_server}",
                  f"--address=/far.example/{INTERNET}")

    def power_on(self, pi: flock.Pi) -> None:
        self.flock.power_on(pi)
        if self.name_server.startswith("127."):
            self.start_name_server(pi.name)

    def pin(self, app: str, pi: str) -> None:
        self.shell("settings", app, "set", f"nodeSelector={{covey.dev/node: {pi}}}")

    def assert_all(self, answer: str, place: list[str], *targets: str) -> None:
        said = ask(place, *targets, wait_s=SILENCE_S if answer == "silent" else 30)
        self.assertEqual(dict(zip(targets, said, strict=True)), dict.fromkeys(targets, answer))

    def await_all(self, answer: str, place: list[str], *targets: str) -> None:
        def ask_all() -> list[str]:
            return ask(place, *targets, wait_s=SILENCE_S)

        flock.eventually(lambda: set(ask_all()) == {answer}, lambda: (answer, targets, ask_all()),
                         4 * flock.WAIT_S)

    def grant(self, app: str, files: dict[str, str]) -> str:
        """Pushes, runs the commands in the refusal, and pushes again. Returns the refusal."""
        said = self.push(app, files, succeeds=False)
        self.shell("settings", app, "set", re.search(r'set "(grants=\S+)"', said)[1])
        for setting in re.findall(r'set "(source.without=\S+)"', said):
            self.shell("settings", app, "set", setting)
        self.push(app, None)
        return said

    def shut_down(self, pi: flock.Pi) -> None:
        """As for a reboot. Its apps move first."""
        self.await_all_good()
        self.flock.await_votes()
        pi.kill(signal.SIGPWR)
        flock.run("sync", "--file-system", pi.state)
        self.flock.power_off(pi)
