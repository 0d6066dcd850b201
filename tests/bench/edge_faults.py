"""Two parts of tests/bench/edge: DNS on a virtual address, and a replica that loses power.

Each forms a cluster of three with the address on pi1, and then cuts one Pi off."""

import contextlib
import re
import socket
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import flock as lab
import front
from report import Report, median

DNS_PORT = 5300
DNS_ROUNDS = 5
BY_HAND_PORT = 5301
BY_HAND = """\
table ip by_hand {{
    chain in {{ type nat hook prerouting priority -100; udp dport {port} dnat to {server}; }}
    chain out {{ type nat hook postrouting priority 100; ct status dnat masquerade; }}
}}
"""
LINKS = 8
SILENCE_S = 6  # a new agent votes only after this time
QUERY = bytes.fromhex("000101000001000000000000") + b"\x07printer\x03lan\x00\x00\x01\x00\x01"


@contextlib.contextmanager
def cluster(nodes: str, *documents: str) -> Iterator[tuple[lab.Flock, str]]:
    """Yields the cluster and its virtual address. @nodes continues cluster.yaml."""
    flock = lab.Three()
    try:
        flock.apply(
            {
                "cluster.yaml": lab.CLUSTER + nodes,
                "apps/edge/all.yaml": front.joined(lab.VIP, *documents),
            }
        )
        lab.eventually(
            lambda: flock.pi1.ctl("vip", "move", "front", "pi1").status in (0, 6),
            "the address does not move",
        )
        time.sleep(SILENCE_S)
        yield flock, flock.owner().vip()["address"]
    finally:
        flock.down()


def cut_off(flock: lab.Flock, name: str) -> None:
    flock.inside("ap", "ip", "link", "set", f"port-{name}", "down")


def queries_per_second(flock: lab.Flock, address: str, port: int) -> float:
    queries = flock.folder / "queries"
    queries.write_text("printer.lan A\n", encoding="utf-8")
    said = flock.inside("client", "dnsperf", "-s", address, "-p", str(port), "-c", "16", "-l", "2",
                        "-t", "1", "-d", queries).stdout
    return float(re.findall(r"Queries per second:\s+([\d.]+)", said)[0])


def is_answered(flock: lab.Flock, address: str) -> bool:
    """Asks from a new port, as a resolver does."""
    with flock.socket("client", socket.AF_INET, socket.SOCK_DGRAM) as link:
        link.settimeout(0.02)
        try:
            link.connect((address, DNS_PORT))
            link.send(QUERY)
            return bool(link.recv(512))
        except OSError:
            return False


def dns(report: Report) -> None:
    """The peers are the same dnsmasq at its Pi's own address, and behind two NAT rules on pi1."""
    server = lab.workload(
        "dns",
        ["sh", "-c", front.DNSMASQ],
        listen="all",
        ports=[{"port": DNS_PORT, "protocol": "UDP"}],
        nodeSelector={"disk": "sd"},
    )
    with cluster("", server) as (flock, address):
        lab.eventually(lambda: is_answered(flock, address), "DNS does not answer")
        rules = BY_HAND.format(port=BY_HAND_PORT, server=f"{flock.pi2.address}:{DNS_PORT}")
        flock.inside("pi1", "nft", "-f", "-", input=rules)
        targets = ((address, DNS_PORT), (flock.pi2.address, DNS_PORT),
                   (flock.pi1.address, BY_HAND_PORT))
        rounds = [[queries_per_second(flock, *to) for to in targets] for _ in range(DNS_ROUNDS)]
        proxy, direct, by_hand = (median(list(rates)) for rates in zip(*rounds, strict=True))
        report.add("DNS to the other Pi, beside asking it directly", proxy, "queries/s",
                   peer=direct)
        report.add("  beside NAT by hand on the same Pi", proxy, "queries/s", peer=by_hand)
        cut_off(flock, "pi1")
        cut = time.monotonic()
        lab.eventually(lambda: is_answered(flock, address), "DNS does not come back")
        report.add(
            "power cut of the holder: DNS answers again", time.monotonic() - cut, "s", goal=1
        )


def dead_replica(report: Report) -> None:
    """Half of the connections are kept alive to the replica that loses power."""
    web = front.mirror("web", 5000, replicas=2, nodeSelector={"disk": "sd"})
    with (
        cluster(
            "    - {name: pi3, labels: {disk: sd}}\n", web, front.route("web", "web.lan", "web")
        ) as (flock, address),
        ThreadPoolExecutor(LINKS) as pool,
    ):
        links = [flock.socket("client", socket.AF_INET, socket.SOCK_STREAM) for _ in range(LINKS)]
        for link in links:
            link.settimeout(lab.WAIT_S)
            link.connect((address, 80))

        def ask_all(path: str) -> list[front.Answer]:
            return list(pool.map(lambda link: front.exchange(link, "web.lan", path), links))

        if len({answer.instance for answer in ask_all("/slow")}) != 2:
            raise AssertionError("the replicas do not share the requests")
        cut_off(flock, "pi2")
        cut = time.monotonic()
        if {answer.status for answer in ask_all("/")} != {200}:
            raise AssertionError("a GET to the dead replica has failed")
        report.add(
            "power cut of a replica: another answers its GETs",
            time.monotonic() - cut,
            "s",
            goal=3.5,
        )
