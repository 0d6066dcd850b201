"""The names of Routes, as clients find them: real avahi-daemons, each with a bus of its own."""

import contextlib
import os
import re
import socket
import subprocess
import sys
import time
from datetime import datetime
from pathlib import Path

import flock
from flock import eventually

sys.path.insert(1, str(flock.ROOT / "tests/e2e"))
from browser import Browser, Page  # noqa: E402

SYSTEM_BUS = "/usr/share/dbus-1/system.conf"
ROUTE = """\
apiVersion: covey.dev/v1
kind: Route
metadata: {{name: {name}}}
spec: {{hosts: [{hosts}], service: {{name: web}}, virtualIP: {vip}}}
"""
VIPS = "---\n".join(
    f"apiVersion: covey.dev/v1\nkind: VirtualIP\nmetadata: {{name: {name}}}\n"
    f"spec: {{address: {address}}}\n"
    for name, address in (("first", "10.77.0.210"), ("second", "10.77.0.211")))
HOUSE = "apps/x/house.yaml"
RETRIES_S = 3  # agent-names retries for 3.5 s before it reports a collision
RETRY_MAX_S = 60  # its pauses double for as long as the collision lasts
# Drops the mDNS answers that a host receives, but not the questions.
DEAF = """
table inet deaf {
    chain in {
        type filter hook input priority 0
        iifname != lo ip saddr != 10.77.0.100 udp dport 5353 @th,80,1 1 drop
    }
}
"""


def route(name: str, *hosts: str, vip: str = "first") -> str:
    return ROUTE.format(name=name, hosts=", ".join(hosts), vip=vip)


class Names(flock.FlockTest):
    daemons: dict[str, list[subprocess.Popen]]

    @classmethod
    def prepare(cls) -> None:
        cls.daemons = {}
        for host in ("pi1", "pi2", "client"):
            cls.start_avahi(host)
        cls.flock.push({
            "cluster.yaml": flock.CLUSTER, "apps/x/vips.yaml": VIPS,
            "apps/x/web.yaml": flock.http_workload("web"),
            HOUSE: route("house", "house.local", "www.example.org")})
        eventually(lambda: cls.resolve("house.local") == "10.77.0.210", cls.pi1.log_tail)

    @classmethod
    def start(cls, host: str, *command: str) -> subprocess.Popen:
        """In the host's network."""
        with (cls.flock.folder / f"avahi-{host}.log").open("ab") as log:
            return subprocess.Popen(
                ["nsenter", f"--net=/run/netns/{cls.flock.prefix}-{host}", "--", *command],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True,
                env={**os.environ, **cls.flock.bus(host)})

    @classmethod
    def start_avahi(cls, host: str) -> None:
        bus = Path(cls.flock.folder / f"bus-{host}")
        bus.unlink(missing_ok=True)
        config = cls.flock.folder / f"avahi-{host}.conf"
        config.write_text(f"[server]\nhost-name={host}\nuse-ipv6=no\n")
        daemon = cls.start(host, "dbus-daemon", f"--config-file={SYSTEM_BUS}", "--nofork",
                           "--nopidfile", f"--address=unix:path={bus}")
        with socket.socket(socket.AF_UNIX) as link:  # the file is there before anybody listens
            eventually(lambda: link.connect_ex(str(bus)) == 0, f"{host} has no bus")
        # Its socket for the C library stands below /run: each host has its own.
        own = 'mount -t tmpfs -o mode=755 tmpfs /run && exec avahi-daemon -f "$0"'
        avahi = cls.start(host, "unshare", "--mount", "sh", "-c", own, str(config))
        cls.daemons[host] = [avahi, daemon]

    @classmethod
    def stop_avahi(cls, host: str) -> None:
        for process in cls.daemons.pop(host):
            process.terminate()
            process.wait(flock.WAIT_S)

    @classmethod
    def client(cls, *command: str) -> str:
        """What a command says that runs on the client, beside its avahi-daemon."""
        avahi = cls.daemons["client"][0].pid
        return flock.run("nsenter", f"--target={avahi}", "--net", "--mount", "--", *command,
                         check=False, env={**os.environ, **cls.flock.bus("client")}).stdout

    @classmethod
    def resolve(cls, name: str) -> str:
        return cls.client("avahi-resolve", "-4", "-n", name).partition("\t")[2].strip()

    def answer(self, name: str) -> str:
        """The first one: a resolver gives up on a daemon that is slow."""
        return eventually(lambda: self.resolve(name), f"nobody answers for {name}")

    def names(self, pi: flock.Pi, *arguments: str) -> subprocess.CompletedProcess:
        agentctl = [flock.programs / "agentctl", "--socket", pi.run / "agent.sock"]
        return flock.run(*pi.inside(*agentctl, "names", *arguments), check=False)

    def line(self, pi: flock.Pi, name: str) -> str:
        return next((" ".join(line.split()) for line in self.names(pi).stdout.splitlines()
                     if line.startswith(name)), "")

    def test_clients_find_them(self) -> None:
        found = eventually(lambda: self.client("getent", "ahostsv4", "house.local"), "no answer")
        self.assertEqual(found.split()[0], "10.77.0.210")
        both = re.compile("10.77.0.210 house web (pi1, pi2|pi2, pi1)$")
        eventually(lambda: both.search(self.line(self.pi1, "house")), lambda: self.names(self.pi1))
        eventually(lambda: self.names(self.pi2).returncode == 0, lambda: self.names(self.pi2))
        hosts = self.names(self.pi1, "--hosts").stdout.splitlines()
        self.assertEqual(hosts[2:], ["10.77.0.210     house.local"])

    def test_chromium_opens_it(self) -> None:
        avahi = self.daemons["client"][0].pid
        browser = Browser(within=["nsenter", f"--target={avahi}", "--net", "--mount", "--"])
        self.addCleanup(browser.close)
        page = Page(browser)

        def told() -> str:
            failed = page.open("http://house.local/health")
            return failed or page.evaluate("document.body.innerText")

        eventually(lambda: '"healthy"' in told(), told, 120)

    def test_a_pi_keeps_its_own_name(self) -> None:
        def holds(pi: flock.Pi) -> bool:
            """A move is refused while the lease has lapsed, and either Pi may take it then."""
            self.pi1.ctl("vip", "move", "10.77.0.210", pi.name)
            return "10.77.0.210" in pi.addresses()

        for pi in self.flock.pis:
            eventually(lambda pi=pi: holds(pi), self.pi1.events)
            self.assertEqual(self.answer(f"{pi.name}.local"), pi.address)

    def test_an_upgrade_keeps_them_and_leaves_no_dead_process(self) -> None:
        agent = self.pi1.process.pid
        children = Path(f"/proc/{agent}/task/{agent}/children")
        before = set(children.read_text().split())
        self.assertTrue(before, "nobody publishes")
        self.flock.must(self.pi1, "--timeout", "60", "upgrade")
        eventually(lambda: before.isdisjoint(children.read_text().split()),
                   "the former program's children are gone")
        eventually(lambda: "pi1" in self.line(self.pi1, "house"), lambda: self.names(self.pi1))

    def test_a_name_moves_and_goes(self) -> None:
        self.flock.push({"apps/x/moving.yaml": route("moving", "moving.local")})
        eventually(lambda: self.resolve("moving.local") == "10.77.0.210", self.pi1.log_tail)
        pushed = int(time.time())
        self.flock.push({"apps/x/moving.yaml": route("moving", "moving.local", vip="second")})
        moved = "moving.local 10.77.0.211 moving web pi"
        eventually(lambda: self.line(self.pi1, "moving").startswith(moved),
                   lambda: self.names(self.pi1))
        eventually(lambda: self.resolve("moving.local") == "10.77.0.211", self.pi1.log_tail)
        # pi2 has the old address until it applies the commit. Only a long delay is a collision.
        for event in self.pi1.items_of("events", "-n", "200", "--node", "pi1"):
            if "moving.local" in event["text"] and "cannot be published" in event["text"]:
                reported = datetime.fromisoformat(event["time"]).timestamp()
                self.assertGreaterEqual(reported - pushed, RETRIES_S, event)
        self.flock.push({"apps/x/moving.yaml": None})
        eventually(lambda: self.resolve("moving.local") == "", "it is withdrawn")

    def test_a_foreign_owner_keeps_its_name(self) -> None:
        """If the owner is late with its objection, the Pis announce the name. Unlike a printer,
        avahi-publish would then give it up for good, so it does not hear announcements."""
        self.flock.inside("client", "nft", "-f", "-", input=DEAF)
        printer = self.start("client", "avahi-publish", "-a", "-R", "printer.local", "10.77.0.100")
        eventually(lambda: self.resolve("printer.local") == "10.77.0.100", "the printer is there")
        self.flock.push({"apps/x/printer.yaml": route("printer", "printer.local")})
        refused = "the name printer.local cannot be published: another machine has this name"
        eventually(lambda: refused in self.pi1.status()["headline"], self.pi1.headline)
        alone = re.compile(r"(?m)^printer.local .* web +10.77.0.100 says 10.77.0.100$")
        shown = eventually(lambda: alone.search((said := self.names(self.pi1)).stdout) and said,
                           lambda: self.names(self.pi1))
        self.assertEqual(shown.returncode, 3)
        self.assertEqual(self.answer("printer.local"), "10.77.0.100")
        printer.terminate()
        printer.wait(flock.WAIT_S)
        self.flock.inside("client", "nft", "delete", "table", "inet", "deaf")
        eventually(lambda: self.resolve("printer.local") == "10.77.0.210", self.pi1.events,
                   2 * RETRY_MAX_S)
        self.flock.push({"apps/x/printer.yaml": None})
        eventually(lambda: "printer" not in self.pi1.status()["headline"], self.pi1.headline)

    def test_without_avahi_the_rest_goes_on(self) -> None:
        self.stop_avahi("pi2")
        eventually(lambda: "; pi2 publishes no names: avahi-daemon is not running (apt install "
                   "avahi-daemon)" in self.pi2.status()["headline"], self.pi2.headline)
        self.assertEqual(self.pi2.ctl("wait", "healthy").status, 0)
        self.assertEqual(self.answer("house.local"), "10.77.0.210")
        self.assertIn("avahi-daemon is not running", self.names(self.pi2).stdout)
        self.start_avahi("pi2")
        eventually(lambda: "names" not in self.pi2.status()["headline"], self.pi2.headline)
        eventually(lambda: "pi2" in self.line(self.pi1, "house"), lambda: self.names(self.pi1))

    def test_the_publisher_ends_with_its_work(self) -> None:
        own = flock.run("ip", "netns", "pids", f"{self.flock.prefix}-pi1").stdout.split()
        pids = []
        for pid in own:
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                if Path(f"/proc/{pid}/comm").read_text() == "agent-names\n":
                    pids.append(pid)
        self.assertEqual(len(pids), 1)
        status = Path(f"/proc/{pids[0]}/status").read_text()
        self.assertRegex(status, r"Uid:\t65534\t65534\t65534")
        self.assertRegex(status, r"CapEff:\t0+\n")
        self.assertRegex(status, r"Seccomp:\t2")
        self.pi1.kill()
        eventually(lambda: not Path(f"/proc/{pids[0]}").exists(), "it outlives agentd")
        self.assertEqual(self.answer("house.local"), "10.77.0.210")
        self.pi1.start()
        eventually(lambda: "pi1" in self.line(self.pi2, "house"), lambda: self.names(self.pi2))


if __name__ == "__main__":
    flock.main()
