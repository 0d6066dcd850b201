"""The reverse proxy of three real agents: every address answers on every declared port and for
every host name, wherever the program runs, and goes on to while things change."""

import contextlib
import hashlib
import itertools
import json
import os
import socket
import subprocess
import sys
import unittest
from collections.abc import Callable
from pathlib import Path
from typing import Any
from unittest import mock

from flock import (ADDRESS, CLUSTER, ROOT, WAIT_S, Pi, Three, eventually, http_workload,
                   kill_all, main, run, workload)

NAMES = ("front", "second", "third", "fourth")
VIPS = "\n---\n".join("apiVersion: covey.dev/v1\nkind: VirtualIP\n"
                      f"metadata: {{name: {name}}}\nspec: {{mode: solo}}" for name in NAMES)
PORTS = [{"port": 8080, "workload": "api", "targetPort": "http"},
         {"port": 9101, "address": ADDRESS["client"]}]
# No valid document is known that HAProxy rejects: this one finds a wrong word beside one name.
PICKY = """#!/bin/sh
[ "$1" != -c ] || cd "$3"
grep -q unloved haproxy.cfg && echo nonsense >>haproxy.cfg
exec /usr/sbin/haproxy "$@"
"""
LOAD = ROOT / "tests/lib/http_load.py"
TALKER = Path(__file__).with_name("talker.py")
WEBSOCKET = ("Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"
             "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n")
UPLOAD = bytes(50_000_000)
LOAD_S = 4
STREAMS = 200  # HAProxy takes longer to end so many than an address takes to go
QUIET_S = 5  # a stream that ends does so within a fraction


def route(name: str, service: str, *hosts: str) -> str:
    return json.dumps({"apiVersion": "covey.dev/v1", "kind": "Route", "metadata": {"name": name},
                       "spec": {"hosts": list(hosts), "service": {"name": service}}})


def name_of(pid: str) -> str:
    """Of its program; "" where it has ended."""
    try:
        return Path(f"/proc/{pid}/comm").read_text(encoding="utf-8").strip()
    except (FileNotFoundError, ProcessLookupError):
        return ""


class Proxy(unittest.TestCase):
    flock: Three
    addresses: list[str]

    @classmethod
    def setUpClass(cls) -> None:
        cls.flock = Three(found=False)
        cls.addClassCleanup(cls.flock.down)
        cls.flock.form()
        vips = VIPS.replace("mode: solo", f"mode: solo, ports: {json.dumps(PORTS)}", 1)
        # One replica, and a service that never gets ready.
        cls.flock.push({"cluster.yaml": CLUSTER, "apps/edge/vips.yaml": vips,
                        "apps/web/api.yaml": http_workload("api"),
                        "apps/web/lame.yaml": workload(
                            "lame", ["sleep", "1000"], listen="all",
                            ports=[{"name": "http", "port": 5001}],
                            readinessProbe={"tcpSocket": {"port": "http"}, "periodSeconds": 1}),
                        "apps/web/talker.yaml": workload(
                            "talker", ["python3", "-c", TALKER.read_text(encoding="utf-8")],
                            listen="all", ports=[{"name": "http", "port": 5005}],
                            readinessProbe={"httpGet": {"path": "/", "port": "http"},
                                            "periodSeconds": 1}),
                        "apps/web/routes.yaml": "\n---\n".join(
                            (route("api", "api", "api.local"),
                             route("lame", "lame", "lame.local")))})
        cls.addresses = eventually(cls.all_held, lambda: cls.flock.pi1.items("vip"))
        # Some Pis have an address and no program.
        for name, pi in zip(NAMES, itertools.cycle(cls.flock.pis)):
            cls.flock.hand_to(pi, name)

    @classmethod
    def all_held(cls) -> list[str]:
        vips = cls.flock.pi1.items("vip")
        held = [v["address"] for v in vips if v.get("owner")]
        return held if len(held) == len(NAMES) else []

    def run(self, result: unittest.TestResult | None = None) -> unittest.TestResult | None:
        before = len(result.failures) + len(result.errors) if result else 0
        result = super().run(result)
        if result and len(result.failures) + len(result.errors) > before:
            for pi in self.flock.pis:
                print(f"---- {pi.name}\n{pi.log_tail(20)}", file=sys.stderr)
        return result

    def get(self, address: str, port: int = 5000, host: str = "",
            path: str = "/health") -> tuple[int, str, str]:
        """Status, headers and body; status 0 where nobody answers."""
        answer = self.flock.inside("client", "curl", "-si", "-m", "5", "-H",
                                   f"Host: {host or address}", f"http://{address}:{port}{path}",
                                   check=False).stdout
        head, _, body = answer.partition("\n\n")
        return int(head.split()[1]) if head else 0, head.lower(), body

    def page(self, host: str) -> tuple[int, str, str]:
        """As get, for a host name at the first address, and repeated until there is an answer."""
        return eventually(lambda: (got := self.get(self.addresses[0], 80, host))[0] and got, host)

    def expect(self, status: int, port: int = 5000, host: str = "") -> None:
        for address in self.addresses:
            eventually(lambda a=address: self.get(a, port, host)[0] == status,
                       lambda a=address: f"{a}:{port} {host}: {self.get(a, port, host)}")

    def load(self, change: Callable[[], object]) -> dict:
        """What became of requests to all addresses while something changed."""
        urls = [f"http://{a}:5000/health" for a in self.addresses]
        load = subprocess.Popen(
            ["ip", "netns", "exec", f"{self.flock.prefix}-client", sys.executable, str(LOAD),
             str(LOAD_S), "8", *urls], stdout=subprocess.PIPE, text=True)
        with load:
            assert load.stdout is not None
            self.assertEqual(load.stdout.readline(), "started\n")
            change()
            return json.loads(load.stdout.read())

    def haproxies(self, pi: Pi) -> list[int]:
        pids = run("ip", "netns", "pids", f"{self.flock.prefix}-{pi.name}").stdout.split()
        return [int(p) for p in pids if name_of(p) == "haproxy"]

    def streams_end(self, meanwhile: Callable[[], object]) -> bool:
        """Whether all who only listen hear that the address goes."""
        def seen() -> list[dict[str, Any]]:
            return [next(v for v in pi.items("vip") if v["name"] == "front")
                    for pi in self.flock.pis]

        front = eventually(lambda: len({v["owner"] for v in seen()}) == 1 and seen()[0], seen)
        owner = next(pi for pi in self.flock.pis if pi.name == front["owner"])
        with contextlib.ExitStack() as open_ones:
            streams = [open_ones.enter_context(self.flock.socket(
                "client", socket.AF_INET, socket.SOCK_STREAM)) for _ in range(STREAMS)]
            for stream in streams:
                stream.settimeout(QUIET_S)
                stream.connect((front["address"], 5000))
                stream.sendall(b"POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 10\r\n\r\nhalf")
            eventually(lambda: any(r.get("open", 0) >= STREAMS for r in owner.items_of("routes")),
                       lambda: owner.items_of("routes"))
            meanwhile()
            self.flock.must(self.flock.pi1, "vip", "move", "front",
                            next(pi.name for pi in self.flock.pis if pi is not owner))
            try:
                for stream in streams:
                    while stream.recv(4096):
                        pass
            except TimeoutError:
                return False
        return True

    # In this order: the last ones take things away.

    def test_1_every_address_answers(self) -> None:
        self.expect(200)
        for port in (80, 30683):
            self.expect(200, port, "api.local")
            self.expect(200, port, "API.local:80")
        routes = {r["at"]: r for r in self.flock.pi2.items_of("routes")}
        self.assertEqual(len(routes["*:5000"]["endpoints"]), 1)
        self.assertEqual(routes["http://api.local/"]["workload"], "api")

    def test_1b_before_what_kubernetes_redirects(self) -> None:
        """As kube-proxy does with the NodePort of a Service."""
        rules = ("table ip kube { chain c { type nat hook prerouting priority dstnat; "
                 "fib daddr type local tcp dport 30683 redirect to :1; }; }")
        for pi in self.flock.pis:
            run(*pi.inside("nft", rules))
        try:
            self.expect(200, 30683, "api.local")
        finally:
            for pi in self.flock.pis:
                run(*pi.inside("nft", "delete table ip kube"))

    def test_1b_a_pod_reaches_the_address_of_its_own_pi(self) -> None:
        """k3s makes bridges pass their packets through the rules for IP."""
        pi = self.flock.pi1
        if not os.path.exists("/proc/sys/net/bridge"):
            self.skipTest("the module br_netfilter is not loaded")
        pod = f"{self.flock.prefix}-pod"
        run("ip", "netns", "add", pod)
        self.addCleanup(run, "ip", "netns", "delete", pod)
        self.flock.inside(pi.name, "sh", "-ec", f"""
            ip link add cni0 up type bridge; ip address add 10.42.0.1/24 dev cni0
            ip link add veth0 up master cni0 type veth peer name eth0 netns {pod}
            sysctl -qw net.bridge.bridge-nf-call-iptables=1""")
        self.addCleanup(self.flock.inside, pi.name, "ip", "link", "delete", "cni0")
        self.flock.inside("pod", "sh", "-ec", "ip address add 10.42.0.5/24 dev eth0; "
                          "ip link set eth0 up; ip route add default via 10.42.0.1")

        def ask() -> list[str]:
            return [self.flock.inside("pod", "curl", "-si", "-m", "5", "-H", "Host: api.local",
                                      f"http://{address}/health", check=False).stdout[:12]
                    for address in self.addresses if address in pi.addresses()]

        eventually(lambda: "HTTP/1.1 200" in ask(), ask)

    def ask_talker(self, path: str, headers: str = "", address: str = "") -> socket.socket:
        link = self.flock.socket("client", socket.AF_INET, socket.SOCK_STREAM)
        link.settimeout(WAIT_S)
        link.connect((address or self.addresses[0], 5005))
        link.sendall(f"GET {path} HTTP/1.1\r\nHost: x\r\n{headers}\r\n".encode())
        return link

    def read_until(self, link: socket.socket, end: bytes) -> bytes:
        said = b""
        while end not in said:
            part = link.recv(4096)
            self.assertTrue(part, said)
            said += part
        return said

    def test_1c_what_browsers_speak(self) -> None:
        self.expect(200, 5005)
        with self.ask_talker("/socket", WEBSOCKET) as link:
            self.assertIn(b" 101 ", self.read_until(link, b"\r\n\r\n"))
            link.sendall(b"\x81\x85maskhello")
            self.read_until(link, b"hello")
        with self.ask_talker("/events") as link:
            self.read_until(link, b"data: first\n\n")
            self.get(self.addresses[0], 5005, path="/second")
            self.read_until(link, b"data: second\n\n")
        upload = self.flock.folder / "upload"
        upload.write_bytes(UPLOAD)
        for version, option in (("1.1", "--http1.1"), ("2", "--http2-prior-knowledge")):
            said = self.flock.inside("client", "curl", "-s", option, "-w", " %{http_version}",
                                     "--data-binary", f"@{upload}",
                                     f"http://{self.addresses[0]}:5005/").stdout
            self.assertEqual(said, f"{len(UPLOAD)} {hashlib.sha256(UPLOAD).hexdigest()} {version}")

    def test_1d_what_it_counts(self) -> None:
        front = next(v for v in self.flock.pi1.items("vip") if v["address"] == self.addresses[0])
        owner = next(pi for pi in self.flock.pis if pi.name == front["owner"])
        self.get(self.addresses[0], 5005, path="/fails")

        def counted() -> bool:
            self.get(self.addresses[0], 5005)
            route = next(r for r in owner.items_of("routes") if r["at"] == "*:5005")
            return all(route.get(key) for key in ("errors", "requestsPerSecond", "p95Ms"))

        # Figures are up to 5 s old and may hold only HAProxy's own 503s from before the talker
        # was ready, which count as requests and errors but have no response time.
        eventually(counted, lambda: owner.items_of("routes"))
        said = self.flock.inside(owner.name, "curl", "-s", "http://127.0.0.1:8800/metrics").stdout
        for name in ("requests_total", "errors_total", "p95_seconds"):
            self.assertRegex(said, rf'covey_door_{name}{{service="talker.http"[^}}]*}} [\d.]*[1-9]')

    def test_1e_ports_that_an_address_names(self) -> None:
        at = {v["name"]: v["address"] for v in self.flock.pi1.items("vip")}
        eventually(lambda: self.get(at["front"], 8080)[0] == 200, "8080 does not lead to api")
        self.assertEqual(self.get(at["second"], 8080)[0], 0)
        with (self.flock.socket("client", socket.AF_INET, socket.SOCK_STREAM) as printer,
              self.flock.socket("client", socket.AF_INET, socket.SOCK_STREAM) as link):
            printer.settimeout(WAIT_S)
            printer.bind((ADDRESS["client"], 9101))
            printer.listen()
            link.settimeout(WAIT_S)
            link.connect((at["front"], 9101))
            link.sendall(b"a page")
            with printer.accept()[0] as job:
                job.settimeout(WAIT_S)
                self.read_until(job, b"a page")
                job.sendall(b"printed")
                self.read_until(link, b"printed")

    def test_2_who_cannot_be_reached_says_so(self) -> None:
        self.expect(404, 80, "aip.local")
        self.assertIn("http://api.local/", self.page("aip.local")[2])
        self.expect(503, 80, "lame.local")
        _, head, body = self.page("lame.local")
        self.assertIn("retry-after:", head)
        self.assertRegex(body, r"^lame has no ready replica since \d\d:\d\d\.")

    def test_3_changes_cut_nothing(self) -> None:
        self.flock.apply({"apps/web/lame.yaml": None,
                          "apps/web/routes.yaml": route("api", "api", "api.local"),
                          "apps/web/api.yaml": http_workload("api", replicas=2)})
        pi1 = self.flock.pi1
        for what, change in {
                "another port": lambda: self.flock.push(
                    {"apps/web/more.yaml": http_workload("more", port=5002)}),
                "the program replaced": lambda: self.flock.push({"apps/web/api.yaml": http_workload(
                    "api", replicas=2, env=[{"name": "NEW", "value": "1"}])}),
                "agentd killed": lambda: (pi1.kill(), pi1.start()),
                "an address moved": lambda: pi1.ctl("vip", "move", "front", "pi2"),
                "one moved while the proxy changes": lambda: (
                    self.flock.push({"apps/web/many.yaml": http_workload("many", port=5004)}),
                    pi1.ctl("vip", "move", "front", "pi3"))}.items():
            with self.subTest(what):
                result = self.load(change)
                self.assertEqual(result["failed"], 0, result)
                self.assertGreater(result["ok"], 100)
        self.expect(200, 5002)
        # Until each Pi has reloaded HAProxy. A new one does not count the streams of the last.
        head = self.flock.git("rev-parse", "HEAD").stdout.strip()
        self.flock.must(pi1, "--timeout", "120", "wait", "healthy", f"commit={head}")
        self.assertTrue(self.streams_end(lambda: None))
        self.assertTrue(self.streams_end(lambda: self.flock.push(
            {"apps/web/even-more.yaml": http_workload("even-more", port=5003)})),
            "one that began before the last change hears nothing")
        killed = self.haproxies(pi1)
        kill_all(killed)
        eventually(lambda: set(self.haproxies(pi1)) - set(killed), "HAProxy does not come back")
        self.expect(200)

    def test_3a_a_move_leaves_the_other_addresses_of_a_replaced_haproxy_alone(self) -> None:
        pi1, pi2 = self.flock.pi1, self.flock.pi2
        at = {v["name"]: v["address"] for v in pi1.items("vip")}
        for name in ("front", "second"):
            self.flock.hand_to(pi2, name)
        self.expect(200, 5005)
        with (self.ask_talker("/socket", WEBSOCKET, at["front"]) as leaving,
              self.ask_talker("/socket", WEBSOCKET, at["second"]) as staying):
            for link in (leaving, staying):
                self.assertIn(b" 101 ", self.read_until(link, b"\r\n\r\n"))
            pushed = self.flock.push({"apps/web/last.yaml": http_workload("last", port=5007)})
            self.flock.must(pi1, "--timeout", "120", "wait", "healthy", f"commit={pushed}")
            self.flock.hand_to(pi1)
            self.assertEqual(leaving.recv(4096), b"")
            staying.sendall(b"\x81\x85maskhello")
            self.read_until(staying, b"hello")

    def test_3b_what_haproxy_refuses_is_not_in_force(self) -> None:
        picky = self.flock.folder / "picky/haproxy"
        picky.parent.mkdir()
        picky.write_text(PICKY)
        picky.chmod(0o755)
        with mock.patch.dict(os.environ, PATH=f"{picky.parent}:{os.environ['PATH']}"):
            for pi in self.flock.pis:
                pi.kill()
                pi.start()
        pi1 = self.flock.pi1
        self.flock.apply({"cluster.yaml": CLUSTER + "  sync: {healthTimeoutSeconds: 6}\n"})
        eventually(lambda: all(pi.commit()["health"] == "good" for pi in self.flock.pis), "tried")
        bad = self.flock.push({"apps/web/unloved.yaml": http_workload("unloved", port=5006)})
        eventually(lambda: "HAProxy rejects its configuration" in pi1.headline(), pi1.headline)
        waited = pi1.ctl("--timeout", "1", "wait", "healthy")
        self.assertNotEqual(waited.status, 0)
        self.assertIn("HAProxy rejects", waited.stderr)
        self.expect(200)
        self.expect(200, 80, "api.local")
        eventually(lambda: pi1.commit().get("givenUp") == bad, pi1.commit)
        self.flock.apply({"cluster.yaml": CLUSTER, "apps/web/unloved.yaml": None})

    def test_4_without_haproxy(self) -> None:
        pi = self.flock.pis[2]
        programs = pi.folder / "sbin"
        programs.mkdir()
        for program in Path("/usr/sbin").iterdir():
            if program.name != "haproxy":
                (programs / program.name).symlink_to(program)

        def restart() -> None:
            pi.kill()
            with mock.patch.dict(os.environ, PATH=f"{programs}:/usr/bin:/bin"):
                pi.start()

        def open_metric() -> list[str]:
            said = self.flock.inside(pi.name, "curl", "-s", "127.0.0.1:8800/metrics", check=False)
            return [line for line in said.stdout.splitlines() if line.startswith("covey_door_open")]

        restart()
        kill_all(self.haproxies(pi))
        eventually(lambda: "apt install haproxy" in self.flock.pi1.status()["headline"],
                   self.flock.pi1.headline)
        self.flock.hand_to(self.flock.pi1)  # a move to the holder is refused without a warning
        warning = self.flock.pi1.ctl("vip", "move", "front", pi.name).stderr
        self.assertIn("reverse proxy is not running", warning)
        (programs / "haproxy").write_text("#!/bin/sh\nexec sleep 1d\n")  # one that never starts
        (programs / "haproxy").chmod(0o755)
        restart()
        self.assertEqual(eventually(open_metric, pi.headline), ["covey_door_open 0"])
        pi.kill()  # it is installed now
        pi.start()
        eventually(lambda: open_metric() == ["covey_door_open 1"], "the reverse proxy stays shut")
        self.assertTrue(self.haproxies(pi))
        self.expect(200)

    def test_5_a_dead_pi_takes_no_address_along(self) -> None:
        self.flock.push({"apps/web/api.yaml": http_workload("api")})
        runs_on = eventually(lambda: {i["node"] for i in self.flock.pi1.instances("api").values()
                                      if i["state"] == "ready"}, "api does not run")
        victim = next(pi for pi in self.flock.pis if pi.name in runs_on)
        run("bash", "-c", '. "$0" && lab_host_down "$@"', ROOT / "provisioning/lab.sh",
            self.flock.prefix, victim.name)
        self.expect(200)


if __name__ == "__main__":
    main()
