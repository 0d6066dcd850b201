"""Checks for the tests of containers' networks. All addresses are in the lab."""

import contextlib
import functools
import os
import sys
from pathlib import Path

import debian_images as images
import flock
from debian_images import Image, Layer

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
        except (TimeoutError, PermissionError):
            return "silent"
print(*map(ask, sys.argv[2:]), sep="\\n")
"""
# Answers with the client's address on each argument, a port of TCP and UDP.
TELL = """import select, socket, sys
streams = [socket.create_server(("", int(port))) for port in sys.argv[1:]]
grams = [socket.socket(type=socket.SOCK_DGRAM) for _ in streams]
for gram, stream in zip(grams, streams):
    gram.bind(stream.getsockname())
print(flush=True)
while True:
    for ready in select.select(streams + grams, [], [])[0]:
        if ready in grams:
            client = ready.recvfrom(99)[1]
            ready.sendto(client[0].encode(), client)
            continue
        link, client = ready.accept()
        try:
            link.recv(99), link.send(client[0].encode())
        except OSError:
            pass
        link.close()
"""
PYTHON = [sys.executable, "-IS", "-c"]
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
