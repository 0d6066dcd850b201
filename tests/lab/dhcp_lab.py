"""A home router for the lab: dnsmasq gives the Pis their addresses, and BusyBox's udhcpc asks for
them. Both run only in the lab's namespaces, and read and write only files in its folder."""

import signal
import subprocess
from pathlib import Path

import flock
from flock import Flock, Pi, eventually

# Unlike Debian's script, it leaves the machine's resolv.conf alone.
SCRIPT = """#!/bin/sh
case $1 in
deconfig) ip -4 address flush dev "$interface" ;;
bound | renew)
    ip address replace "$ip/$mask" dev "$interface"
    ip route replace default via "$router"
    ;;
esac
"""


class Router:
    """Its processes end with the lab's network."""

    def __init__(self, lab: Flock, network: str = "10.77.0") -> None:
        self.lab = lab
        self.network = network
        self.hosts = {pi.name: int(pi.address.rpartition(".")[2]) for pi in lab.pis}
        self.server: subprocess.Popen[bytes] | None = None
        self.clients: dict[str, subprocess.Popen[bytes]] = {}
        self.script = lab.folder / "udhcpc.sh"
        self.script.write_text(SCRIPT)
        self.script.chmod(0o755)
        self.serve()
        for pi in lab.pis:
            self.clients[pi.name] = self.spawn(
                pi.name, "busybox", "udhcpc", "-f", "-i", "wlan0", "-T", "1", "-A", "1",
                "-s", self.script)
        for pi in lab.pis:
            eventually(lambda pi=pi: "obtained" in self.log(pi.name).read_text(),
                       self.log(pi.name).read_text)

    def log(self, host: str) -> Path:
        return self.lab.folder / f"dhcp-{host}.log"

    def spawn(self, host: str, *command: object) -> "subprocess.Popen[bytes]":
        with open(self.log(host), "wb") as log:
            return subprocess.Popen(
                ["nsenter", f"--net=/run/netns/{self.lab.prefix}-{host}", *map(str, command)],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)

    def serve(self) -> None:
        """Starts the server anew, without the leases that it has given."""
        if self.server is not None:
            self.server.terminate()
            self.server.wait(flock.WAIT_S)
        self.server = self.spawn(
            "ap", "dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--port=0", "--no-ping",
            "--interface=br0", "--leasefile-ro", "--dhcp-authoritative",
            f"--dhcp-range={self.network}.0,static,255.255.255.0,1h",
            *(f"--dhcp-host=02:c0:7e:00:00:{16 + int(name[2:]):02x},{self.network}.{host}"
              for name, host in self.hosts.items()))
        eventually(lambda: "DHCP, static leases" in self.log("ap").read_text(),
                   self.log("ap").read_text)

    def renew(self, *pis: Pi) -> None:
        """The Pis ask to keep their addresses, are refused, and get those of self.hosts."""
        for pi in pis:
            pi.address = f"{self.network}.{self.hosts[pi.name]}"
            self.clients[pi.name].send_signal(signal.SIGUSR1)
        for pi in pis:
            eventually(lambda pi=pi: pi.address in pi.addresses(), self.log(pi.name).read_text)

    def readdress(self, *pis: Pi) -> None:
        for pi in pis:
            self.hosts[pi.name] = max(self.hosts.values()) + 1
        self.serve()
        self.renew(*pis)

    def replace(self, mac: str, network: str | None = None) -> None:
        """Another router takes this one's place, perhaps with another network."""
        self.lab.inside("ap", "ip", "link", "set", "br0", "address", mac)
        self.lab.inside("ap", "ip", "neigh", "flush", "dev", "br0")
        if network is None:
            return
        self.network = network
        for host, link, last in (("ap", "br0", 1), ("client", "wlan0", 100)):
            self.lab.inside(host, "ip", "-4", "address", "flush", "dev", link)
            self.lab.inside(host, "ip", "address", "add", f"{network}.{last}/24", "dev", link)
        self.serve()
        self.renew(*self.lab.pis)

    def close(self) -> None:
        for process in (self.server, *self.clients.values()):
            if process is not None:
                process.kill()
                process.wait(flock.WAIT_S)
