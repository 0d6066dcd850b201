"""A Route that is locked, before the real HAProxy: who gets in, and by which ways."""

import http.client
import json
import os
import re
import socket
import ssl
import time

import flock
import front
from flock import eventually, run, workload
from front import Answer, basic, exchange
from test_secret import Flock

SECRET = {
    "ann": "$2y$05$abcdefghijklmnopqrstuuOQiyCxlgf/oeuTqixKmWdcYUh4Hjl0a",  # each "secret"
    "bob": "$6$a6C0VZ/c3We9Pah7$zW0LFwh9cVOGQstTQ9Grc5CIt8GhPSIIO2.zPlGJUlTExqx8mLF8QGerCGfGQe8t"
    "6dgz8.VKvH/aEdHQwkHVX/",
}
MD5 = "old:$apr1$FZn5I90G$LuodetB415wIEHx6Mz6qX.\n"  # what htpasswd writes where nothing is said
USERS = "".join(f"{name}:{digest}\n" for name, digest in SECRET.items())
# Answers with what it was told.
ECHO = """
import http.server, os
class Echo(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    def do_GET(self):
        body = str(self.headers).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)
http.server.ThreadingHTTPServer(("", int(os.environ["PORT"])), Echo).serve_forever()
"""
# Answers with the client's address, as the PROXY protocol has it.
PROXY = """
import os, socket
server = socket.create_server(("", int(os.environ["PORT"])))
while True:
    link, _ = server.accept()
    head = link.recv(28)
    link.sendall(socket.inet_ntoa(head[16:20]).encode() if len(head) == 28 else b"nobody")
    link.close()
"""
NETWORK = "192.0.2.0/24"  # of nobody here
WINDOW_S = 10  # over which HAProxy counts a client's requests


def echo(name: str, port: int) -> str:
    return workload(
        name,
        ["python3", "-c", ECHO],
        listen="all",
        ports=[{"name": "http", "port": port}],
        readinessProbe={"tcpSocket": {"port": "http"}, "periodSeconds": 1},
    )


def route(name: str, service: str, **spec: object) -> str:
    return json.dumps(
        {
            "apiVersion": "covey.dev/v1",
            "kind": "Route",
            "metadata": {"name": name},
            "spec": {"hosts": [f"{name}.local"], "service": {"name": service}, **spec},
        }
    )


class Lock(flock.FlockTest):
    make = Flock
    vip: str

    @classmethod
    def seal(cls, name: str, **values: str) -> str:
        options = []
        for key, value in values.items():
            path = cls.flock.folder / key
            path.write_text(value, encoding="utf-8-sig", newline="\r\n")  # as Notepad saves it
            options += ["--from-file", f"{key.replace('_', '.')}={path}"]
        return cls.flock.must(cls.pi1, "secret", "seal", name, *options).stdout

    @classmethod
    def certificate(cls) -> str:
        """A new one for safe.local, sealed."""
        folder = cls.flock.folder
        run(
            "openssl",
            "req",
            "-x509",
            "-newkey",
            "ec",
            "-pkeyopt",
            "ec_paramgen_curve:prime256v1",
            "-nodes",
            "-subj",
            "/CN=safe.local",
            "-addext",
            "subjectAltName=DNS:safe.local",
            "-days",
            "90",
            "-keyout",
            folder / "key",
            "-out",
            folder / "chain",
        )
        return cls.seal(
            "cert",
            tls_crt=(folder / "chain").read_text(encoding="utf-8"),
            tls_key=(folder / "key").read_text(encoding="utf-8"),
        )

    @classmethod
    def prepare(cls) -> None:
        cls.flock.apply(
            {
                "cluster.yaml": flock.CLUSTER,
                "apps/edge/front.yaml": flock.VIP,
                "apps/web/users.yaml": cls.seal("users", htpasswd=USERS),
                "apps/web/cert.yaml": cls.certificate(),
                "apps/tunnel/tunnel.yaml": front.tunnel("plain.local", "near.local"),
                "apps/web/shop.yaml": echo("shop", 5000),
                "apps/web/open.yaml": echo("open", 5001),
                "apps/web/proxy.yaml": workload(
                    "proxy",
                    ["python3", "-c", PROXY],
                    listen="all",
                    ports=[{"name": "any", "port": 5002, "proxyProtocol": True}],
                ),
                "apps/web/routes.yaml": "\n---\n".join(
                    (
                        route("shop", "shop", auth={"secret": "users"}),
                        route("near", "shop", allow=[NETWORK]),
                        route("slow", "open", requestsPerSecond=1),
                        route("safe", "open", tls={"secret": "cert"}),
                        route("plain", "open"),
                    )
                ),
            }
        )
        cls.vip = cls.flock.owner().vip()["address"]
        curl = ("curl", "-sfm5", "-H", "Host: plain.local", "http://127.0.0.1:15000/")
        for pi in cls.flock.pis:
            eventually(
                lambda: cls.flock.inside(pi.name, *curl, check=False).returncode == 0, pi.headline
            )

    def setUp(self) -> None:
        self.expect(401, "shop.local")

    def ask(
        self, host: str, *options: str, at: str = "", source: str = "client"
    ) -> tuple[int, str]:
        """Status and body; 0 where nobody answers."""
        said = self.flock.inside(
            source,
            "curl",
            "-s",
            "-m",
            str(flock.WAIT_S),
            "-w",
            "\n%{http_code}",
            "-H",
            f"Host: {host}",
            *options,
            f"http://{at or self.vip}/",
            check=False,
        ).stdout
        body, _, status = said.rpartition("\n")
        return int(status), body

    def ask_quickly(self, host: str, *headers: str) -> Answer:
        """For requests that HAProxy must count in one window. On a busy machine, it can take longer
        than WINDOW_S to start curl a dozen times."""
        with self.flock.socket("client", socket.AF_INET, socket.SOCK_STREAM) as link:
            link.settimeout(flock.WAIT_S)
            link.connect((self.vip, 80))
            return exchange(link, host, "/", *headers)

    def expect(self, status: int, host: str, *options: str, **where: str) -> None:
        eventually(
            lambda: self.ask(host, *options, **where)[0] == status,
            lambda: f"{host} {options}: {self.ask(host, *options, **where)}",
        )

    def table(self, name: str) -> str:
        """One of HAProxy's on the Pi that holds the address."""
        path = max(
            (self.flock.owner().run / "door").glob("[0-9]*/*.sock"), key=lambda p: int(p.stem)
        )
        folder = os.open(path.parent, os.O_PATH)
        try:
            with socket.socket(socket.AF_UNIX) as link:
                link.connect(f"/proc/self/fd/{folder}/{path.name}")
                link.sendall(f"show table {name}\n".encode())
                return b"".join(iter(lambda: link.recv(65536), b"")).decode()
        finally:
            os.close(folder)

    def test_1_a_password_is_asked_for_and_hashed_once(self) -> None:
        self.expect(200, "shop.local", "-u", "ann:secret")
        self.assertEqual(self.ask_quickly("shop.local").status, 401)
        self.assertEqual(self.ask_quickly("shop.local", basic("ann:wrong")).status, 401)
        for _ in range(5):
            answer = self.ask_quickly("shop.local", basic("bob:secret"), "X-User: eve")
            self.assertEqual(answer.status, 200)
            self.assertIn("x-user: bob\n", answer.text)
            self.assertNotIn("eve", answer.text)
            self.assertNotIn("authorization", answer.text)
        self.assertIn("gpc0_rate(10000)=3", self.table("clients"))  # ann's two and bob's
        self.assertEqual(self.ask("open.local", "-H", "X-User: eve")[0], 404)

    def test_2_no_way_leads_around_it(self) -> None:
        runs_on = next(
            pi
            for pi in self.flock.pis
            if pi.name == next(iter(self.pi1.instances("shop").values()))["node"]
        )
        other = next(pi for pi in self.flock.pis if pi is not runs_on)
        for address in (self.vip, runs_on.address):
            self.assertEqual(self.ask("x", at=f"{address}:5000")[0], 0, address)
        self.expect(200, "x", at=f"{runs_on.address}:5000", source=other.name)
        self.expect(200, "x", at=f"{self.vip}:5001")

    def test_3_networks_and_how_often(self) -> None:
        self.assertEqual(self.ask("near.local")[0], 403)
        tunnel = {"at": "127.0.0.1:15000", "source": self.pi1.name}
        status, told = self.ask(
            "near.local",
            "-H",
            "X-Forwarded-For: 192.0.2.7",
            "-H",
            "X-Forwarded-Host: x.trycloudflare.com",
            "-H",
            "X-Forwarded-Proto: https",
            **tunnel,
        )
        self.assertEqual(status, 200)
        self.assertIn("host: x.trycloudflare.com\n", told)
        self.assertEqual(
            self.ask("near.local", "-H", "X-Forwarded-For: 198.51.100.7", **tunnel)[0], 403
        )
        self.assertIn("x-forwarded-proto: https\n", told)
        answers = [self.ask_quickly("slow.local").status for _ in range(12)]
        self.assertEqual(answers, 10 * [200] + 2 * [429])

    def test_3a_what_a_tunnel_serves_has_a_bound(self) -> None:
        """Of each client 50 a second, over ten seconds, where the Route says nothing."""
        self.expect(200, "plain.local")
        link = self.flock.socket(self.pi1.name, socket.AF_INET, socket.SOCK_STREAM)
        link.settimeout(flock.WAIT_S)
        link.connect(("127.0.0.1", 15000))
        tunnel = http.client.HTTPConnection("127.0.0.1")
        tunnel.sock = link

        def ask(client: str) -> int:
            tunnel.request("GET", "/", headers={"Host": "plain.local", "X-Forwarded-For": client})
            answer = tunnel.getresponse()
            answer.read()
            return answer.status

        began = time.monotonic()
        served = 0
        while (status := ask("192.0.2.10")) == 200:
            served += 1
            self.assertLessEqual(served, 500 * (1 + (time.monotonic() - began) // WINDOW_S))
        self.assertEqual(status, 429)
        self.assertGreaterEqual(served, 500)
        self.assertEqual(ask("192.0.2.9"), 200)

    def test_3b_the_client_by_the_proxy_protocol(self) -> None:
        link = self.flock.socket("client", socket.AF_INET, socket.SOCK_STREAM)
        with link:
            link.settimeout(flock.WAIT_S)
            link.connect((self.vip, 5002))
            self.assertEqual(link.recv(100), b"10.77.0.100")

    def test_3c_nobody_else_says_how_clients_speak(self) -> None:
        self.expect(200, "plain.local")
        for where, said in ({}, "http"), ({"at": f"{self.vip}:5001"}, None):
            told = self.ask("plain.local", "-H", "X-Forwarded-Proto: https", **where)[1]
            self.assertIn("x-forwarded-for: 10.77.0.100\n", told)
            self.assertEqual(re.findall("x-forwarded-proto: (.*)", told), [said] if said else [])

    def connect(self) -> ssl.SSLSocket:
        context = ssl.create_default_context()
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        raw = self.flock.socket("client", socket.AF_INET, socket.SOCK_STREAM)
        raw.settimeout(flock.WAIT_S)
        raw.connect((self.vip, 443))
        return context.wrap_socket(raw, server_hostname="safe.local")

    def shown(self) -> bytes | None:
        with self.connect() as link:
            return link.getpeercert(binary_form=True)

    def test_4_a_certificate_is_renewed_without_a_cut(self) -> None:
        self.assertEqual(self.ask("safe.local")[0], 308)
        with self.connect() as link:
            before = link.getpeercert(binary_form=True)
            # HAProxy waits only 10 s for the first request of a connection, and 60 s for the next.
            self.assertEqual(exchange(link, "safe.local", "/").status, 200)
            self.flock.push({"apps/web/cert.yaml": self.certificate()})
            eventually(lambda: self.shown() != before, "the old one stays")
            link.sendall(b"GET / HTTP/1.1\r\nHost: safe.local\r\n\r\n")
            self.assertIn(b"200 OK", link.recv(4096))

    def test_4b_a_bad_certificate_harms_nobody(self) -> None:
        # For a moment after a reload, the previous HAProxy accepts connections too.
        before = ssl.PEM_cert_to_DER_cert((self.flock.folder / "chain").read_text(encoding="utf-8"))
        eventually(lambda: self.shown() == before, "the newest one is not shown")
        self.certificate()
        chain = (self.flock.folder / "chain").read_text(encoding="utf-8")
        self.certificate()  # and the key of another one
        key = (self.flock.folder / "key").read_text(encoding="utf-8")
        more = {"apps/web/more.yaml": route("more", "open")}
        mixed = self.seal("cert", tls_crt=chain, tls_key=key)
        self.flock.push({"apps/web/cert.yaml": mixed, **more})
        refused = "HAProxy refuses the certificate of the Route safe: "
        eventually(lambda: refused in self.pi1.headline(), self.pi1.headline)
        self.expect(200, "more.local")
        self.assertEqual(self.shown(), before)
        self.flock.push({"apps/web/cert.yaml": self.certificate()})
        eventually(lambda: refused not in self.pi1.headline(), self.pi1.headline)
        eventually(lambda: self.shown() != before, "the old one stays")

    def test_5_secrets_stay_in_memory(self) -> None:
        door = self.flock.owner().run / "door"

        def listed() -> dict | None:
            try:
                paths = [door, *door.glob("[0-9]*"), *door.glob("[0-9]*/*")]
                return {path: path.stat() for path in paths}
            except FileNotFoundError:  # the last reload is removing the previous folder
                return None

        for path, status in eventually(listed, f"{door} keeps changing").items():
            self.assertEqual((status.st_mode & 0o077, status.st_uid), (0, 0), path)

    def test_6_another_password(self) -> None:
        self.flock.push(
            {"apps/web/users.yaml": self.seal("users", htpasswd=f"{MD5}ann:{SECRET['bob']}\n")}
        )
        self.expect(401, "shop.local", "-u", "bob:secret")
        self.expect(200, "shop.local", "-u", "ann:secret")
        eventually(
            lambda: "old is neither bcrypt nor SHA-512" in self.pi1.headline(), self.pi1.headline
        )
        answers = [self.ask_quickly("shop.local", basic(f"ann:{n}")).status for n in range(12)]
        self.assertIn(429, answers)
        self.expect(200, "shop.local", "-u", "ann:secret")


if __name__ == "__main__":
    flock.main()
