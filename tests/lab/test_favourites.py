"""Compose files in their makers' form: a DNS filter in front of Unbound, and a site whose nginx and
Valkey are inner services. Both move for a reboot."""

import shutil

import debian_images as images
import flock
from debian_images import Image, Layer
from flock import eventually
from network_lab import NetworkTest, web
from policy_lab import INTERNET, LAN

FILTER = """
services:
  pihole:
    container_name: pihole
    image: {filter}
    ports:
      - "53:53/tcp"
      - "53:53/udp"
    environment:
      TZ: 'Europe/London'
      FTLCONF_dns_upstreams: unbound
    volumes:
      - './etc-pihole:/etc/pihole'
    cap_add:
      - NET_ADMIN
      - SYS_TIME
      - SYS_NICE
    depends_on: [unbound]
    restart: unless-stopped
  unbound:
    image: {unbound}
    restart: unless-stopped
"""
FILTER_START = """#!/bin/sh
exec dnsmasq -k --no-resolv --log-queries --log-facility=- --address=/ads.example/0.0.0.0 \\
    --server="$(nslookup -type=a "$FTLCONF_dns_upstreams." | sed -n 's/^Address: //p')"
"""
UNBOUND_CONFIG = """server:
    interface: 0.0.0.0
    access-control: 172.16.0.0/12 allow
    username: nobody
    chroot: ""
    pidfile: ""
    use-syslog: no
    do-not-query-localhost: no
    module-config: iterator
forward-zone:
    name: .
    forward-addr: 127.0.0.11
"""
SITE = """
services:
  proxy: {{image: "{web}", ports: ["80:80"], depends_on: [nginx], restart: always}}
  nginx: {{image: "{web}", restart: always}}
  valkey:
    image: {valkey}
    command: valkey-server --protected-mode no --appendonly yes --appendfsync always
    volumes: [valkey-data:/data]
    healthcheck: {{test: "valkey-cli ping || exit 1", interval: 1s}}
    restart: always
volumes: {{valkey-data: null}}
"""


def valkey() -> Image:
    """Debian 12 has only Redis, from which it was forked."""
    maker = "valkey" if shutil.which("valkey-server") else "redis"
    layer = Layer().folder("/data")
    for part in "server", "cli":
        layer.program(f"{maker}-{part}", f"/usr/bin/valkey-{part}")
    return Image([images.base(), layer], {"WorkingDir": "/data"})


class Favourites(NetworkTest):
    def assert_served(self, visits: int) -> None:
        for protocol in "+notcp", "+tcp":
            eventually(lambda how=protocol: (self.dig("ads.example", how),
                                             self.dig("far.example", how)) == ("0.0.0.0", INTERNET),
                       f"dig {protocol} gets no answers", 4 * flock.WAIT_S)
        pi = self.home("site").name
        eventually(lambda: self.get("site", "/via/nginx").startswith("172."), "nginx is silent")
        said = eventually(lambda: self.sh("site", "echo INCR visits | nc valkey 6379; true", pi),
                          "Valkey is silent")
        self.assertEqual(said, f":{visits}")

    def test_they_run_and_move_for_a_reboot(self) -> None:
        start = Layer().file("/start", FILTER_START)
        unbound = Layer().program("unbound").file("/etc/unbound/unbound.conf", UNBOUND_CONFIG)
        resolver = Image([images.base(), unbound], {"Cmd": ["unbound", "-d"]})
        self.grant("dns", {"compose.yaml": FILTER.format(
            filter=self.registry.push("filter:1",
                                      images.dnsmasq().changed(start, Entrypoint=["/start"])),
            unbound=self.registry.push("unbound:1", resolver))})
        self.push("site", {"compose.yaml": SITE.format(
            web=self.registry.push("web:1", web()),
            valkey=self.registry.push("valkey:1", valkey()))})
        self.assert_served(1)
        self.assertIn(f"ads.example from {LAN}", self.shell("logs", "dns").stdout)
        for visits, pi in enumerate(self.flock.pis, 2):
            self.shut_down(pi)
            self.assert_served(visits)
            self.power_on(pi)


if __name__ == "__main__":
    flock.main()
