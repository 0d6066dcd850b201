"""What a WiFi and its DHCP server do to a Pi."""

import contextlib
import socket
from collections.abc import Iterator

import flock
from flock import run

# Not every kernel has netem or plug. At this rate, one large frame blocks the queue for 45 s.
STOPPED = "rate 240bit burst 1600"
FLOWING = "rate 10gbit burst 4m"
FRAME_FOR_NOBODY = bytes.fromhex("020000000001 020000000001 88b5") + bytes(1486)


def shape(lab: flock.Flock, host: str, device: str, rate: str) -> None:
    run("tc", "-n", f"{lab.prefix}-{host}", "qdisc", "replace", "dev", device, "root", "tbf",
        *rate.split(), "limit", "4m")
    with lab.socket(host, socket.AF_PACKET, socket.SOCK_RAW) as link:
        for _ in range(2):  # they use up the tokens, or wake the queue
            with contextlib.suppress(OSError):  # the link may be down
                link.sendto(FRAME_FOR_NOBODY, socket.MSG_DONTWAIT, (device, 0))


@contextlib.contextmanager
def paused(pi: flock.Pi) -> Iterator[None]:
    """Frames wait in both directions, and none is lost."""
    ends = (("ap", f"port-{pi.name}"), (pi.name, "wlan0"))
    for end in ends:
        shape(pi.flock, *end, STOPPED)
    try:
        yield
    finally:
        for end in reversed(ends):
            shape(pi.flock, *end, FLOWING)


def change_address(pi: flock.Pi, former: str) -> None:
    """Replaces the address @former by pi.address, as a DHCP client does."""
    run(*pi.inside("ip", "-batch", "-"), input=(
        f"address del {former}/24 dev wlan0\naddress add {pi.address}/24 dev wlan0\n"
        f"route replace default via {flock.ADDRESS['ap']}\n"))
