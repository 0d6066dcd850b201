"""tests/bench/data --delay: a copy over a link like a WiFi's, beside plain TCP.

Many kernels lack netem, so a process of this file delays pi2's frames between two tap devices."""

from __future__ import annotations

import collections
import fcntl
import os
import random
import select
import struct
import subprocess
import sys
import time

from flock import Failed, Lab

TUNSETIFF = 0x400454CA
IFF_TAP_NO_PI = 0x1002
FRAME_MAX = 2048
DELAY_S = (0.003, 0.007)  # in each direction; frames keep their order
PORT = 8874

DETOUR = """link add delayed type bridge forward_delay 0 mcast_snooping 0
link set delayed arp off up
link set near master delayed arp off up
link set far master br0 arp off up
link set port-pi2 master delayed
"""
LOSS = """add table bridge air
add chain bridge air loss { type filter hook prerouting priority 0; }
add rule bridge air loss iifname "port-*" numgen random mod 100 < 1 drop
"""
RECEIVER = """import socket, sys
server = socket.create_server((sys.argv[1], int(sys.argv[2])))
print(flush=True)
with server.accept()[0] as link:
    while link.recv(1 << 20):
        pass
"""
SENDER = """import socket, sys, time
began = time.monotonic()
with socket.create_connection((sys.argv[1], int(sys.argv[2]))) as link:
    link.sendall(bytes(int(sys.argv[3])))
    link.shutdown(socket.SHUT_WR)
    link.recv(1)
print(time.monotonic() - began)
"""


def start_python(lab: Lab, host: str, *arguments: str) -> None:
    """Returns when the program has printed a line. It ends with the lab at the latest."""
    process = lab.start(host, sys.executable, "-B", *arguments, stdout=subprocess.PIPE)
    if not process.stdout.readline():
        raise Failed(f"a helper of the delayed link did not start on {host}")


def add_delay(lab: Lab) -> None:
    start_python(lab, "ap", __file__)
    lab.run("ap", "ip", "-batch", "-", input=DETOUR)
    for pi in lab.pis:  # a radio sends and loses single frames
        lab.run(pi, "ip", "link", "set", "wlan0", "gso_max_segs", "1")


def add_loss(lab: Lab) -> None:
    lab.run("ap", "nft", "-f", "-", input=LOSS)


def time_plain_tcp(lab: Lab, size: int) -> float:
    target = (lab.address("pi2"), str(PORT))
    start_python(lab, "pi2", "-c", RECEIVER, *target)
    return float(lab.run("pi1", sys.executable, "-c", SENDER, *target, str(size)))


def open_tap(name: bytes) -> int:
    tap = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(tap, TUNSETIFF, struct.pack("16sH22x", name, IFF_TAP_NO_PI))
    return tap


def forward() -> None:
    near, far = open_tap(b"near"), open_tap(b"far")
    queues: dict[int, collections.deque[tuple[float, bytes]]] = {
        tap: collections.deque() for tap in (near, far)
    }
    for name in ("near", "far"):  # a device that is down refuses frames
        subprocess.run(["ip", "link", "set", name, "up"], check=True)
    os.nice(-10)
    print(flush=True)
    while True:
        waits = [max(0, queue[0][0] - time.monotonic()) for queue in queues.values() if queue]
        for tap in select.select([near, far], [], [], min(waits, default=None))[0]:
            due = time.monotonic() + random.uniform(*DELAY_S)
            queues[far if tap == near else near].append((due, os.read(tap, FRAME_MAX)))
        for tap, queue in queues.items():
            while queue and queue[0][0] <= time.monotonic():
                os.write(tap, queue.popleft()[1])


if __name__ == "__main__":
    forward()
