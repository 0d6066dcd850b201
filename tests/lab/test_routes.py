"""What Routes do beyond plain HTTP: TLS and HTTP/2 to the real nghttpd, wildcards, prefixes, large
headers, tokens, and streams that outlast pushes."""

import contextlib
import socket

import flock
from flock import eventually
from front import AUTH, FrontTest, basic, document, exchange, joined, mirror, route, server
from test_secret import Flock

NGHTTPD = (
    'cd "$CONFIG_DIR" && '
    'exec /usr/sbin/nghttpd --no-content-length --trailer "grpc-status: 0" $PORT '
)
H2C = "--http2-prior-knowledge"


class Routes(FrontTest):
    make = Flock
    files: list[dict[str, str]]
    holder: flock.Pi

    @classmethod
    def servers(cls, https: dict[str, str], h2c: dict[str, str]) -> str:
        return joined(
            server(
                "tls",
                ["sh", "-c", NGHTTPD + "tls.key tls.crt"],
                {"port": 8443, **https},
                files=cls.files,
            ),
            server(
                "grpc", ["sh", "-c", NGHTTPD + "--no-tls"], {"port": 9090, **h2c}, files=cls.files
            ),
        )

    @classmethod
    def prepare(cls) -> None:
        contents = {"index.html": "hello", **cls.certificate("tls.lan", 90)}
        cls.files = [{"path": path, "content": text} for path, text in contents.items()]
        cls.flock.apply(
            {
                "cluster.yaml": flock.CLUSTER,
                "apps/web/vip.yaml": flock.VIP,
                "apps/web/users.yaml": cls.users(),
                "apps/web/servers.yaml": cls.servers({}, {}),
                "apps/web/programs.yaml": joined(mirror("shop", 5000), mirror("blog", 5001)),
                "apps/web/routes.yaml": joined(
                    route("tls", "tls.lan", "tls"),
                    route("grpc", "grpc.lan", "grpc"),
                    route("wild", "*.apps.lan", "blog"),
                    route("wild-admin", "*.apps.lan", "shop", path="/admin", auth=AUTH),
                    route("exact", "shop.apps.lan", "shop"),
                    route("strip", "tools.lan", "blog", path="/my/blog/", stripPrefix=True),
                    route("api", "api.lan", "shop", auth={**AUTH, "exemptPaths": ["/api"]}),
                ),
            }
        )
        cls.holder = cls.flock.owner()
        cls.vip = cls.holder.vip()["address"]

    def setUp(self) -> None:
        self.expect(200, "a.apps.lan")
        self.expect(200, "shop.apps.lan")

    def expect_page(self, url: str, *options: str) -> str:
        """Waits for nghttpd's page; returns it with its headers and trailers."""

        def fetch() -> str:
            return self.flock.inside(
                "client", "curl", "-sik", "-m", "5", *options, url, check=False
            ).stdout

        return eventually(lambda: "hello" in (text := fetch()) and text, fetch)

    def expect_ports(self) -> None:
        self.expect_page(f"https://{self.vip}:8443/")
        self.expect_page(f"http://{self.vip}:9090/", H2C)

    def test_a_route_leaves_other_protocols_on_its_port_alone(self) -> None:
        self.expect_ports()
        with self.connect((self.vip, 5001)) as link:
            for _ in range(2):
                answer = exchange(link, "x", "/")
                self.assertEqual(answer.values("x-forwarded-for"), [flock.ADDRESS["client"]])

    def test_back_ends_with_tls_and_http2(self) -> None:
        self.flock.apply(
            {
                "apps/web/servers.yaml": self.servers(
                    {"appProtocol": "https"}, {"appProtocol": "grpc"}
                )
            }
        )
        for host in ("tls.lan", "grpc.lan"):  # with an offer to upgrade to h2c
            self.expect_page(f"http://{self.vip}/", "--http2", "-H", f"Host: {host}")
        self.expect_page(f"http://{self.vip}/", "-H", "Host: tls.lan")
        self.assertIn(
            "grpc-status: 0",
            self.expect_page(
                f"http://{self.vip}/", H2C, "-H", "Host: grpc.lan", "-H", "TE: trailers"
            ),
        )
        self.expect_ports()

    def test_wildcards(self) -> None:
        self.assertEqual(self.ask("A.apps.lan.").instance, "blog.0")
        self.assertEqual(self.ask("shop.apps.lan").instance, "shop.0")
        for host in ("apps.lan", "a.b.apps.lan", ".apps.lan"):
            self.assertEqual(self.ask(host).status, 404, host)
        for host in ("a.apps.lan", "shop.apps.lan"):
            self.assertEqual(self.ask(host, "/admin").status, 401)
            self.assertEqual(self.ask(host, "/%61dmin").status, 400)

    def test_a_prefix_is_removed(self) -> None:
        for sent, received in (
            ("", "/"),
            ("/", "/"),
            ("?a=/b", "/?a=/b"),
            ("/a%2Fb/?c", "/a%2Fb/?c"),
        ):
            answer = self.ask("tools.lan", f"/my/blog{sent}", "X-Forwarded-Prefix: /forged")
            self.assertEqual(
                (answer.target, answer.values("x-forwarded-prefix")), (received, ["/my/blog"])
            )

    def test_32_kb_of_headers(self) -> None:
        self.assertEqual(self.ask("a.apps.lan", "/cookies", "Cookie: " + "x" * 32768).status, 200)

    def test_tokens_pass_on_exempt_paths(self) -> None:
        token = "Authorization: Bearer abc"
        self.assertEqual(
            self.ask("api.lan", "/api/x", token).values("authorization"), ["Bearer abc"]
        )
        self.assertEqual({self.ask("api.lan", "/", token).status for _ in range(12)}, {401})
        self.assertEqual(self.ask("api.lan", "/api/../x", token).status, 400)
        answer = self.ask("api.lan", "/api", basic("ann:secret"), "X-User: boss")
        self.assertEqual(answer.values("authorization") + answer.values("x-user"), [])

    def test_what_cannot_work_is_refused(self) -> None:
        udp = flock.workload("udp", ["x"], ports=[{"port": 53, "protocol": "UDP"}])
        for text, reason in (
            (route("x", "x.lan", "shop", path="/x", stripPrefix=True), "opens every path"),
            (
                route("x", "x.lan", "shop", path="/x", auth={**AUTH, "exemptPaths": ["/xy"]}),
                "below the Route's",
            ),
            (joined(udp, route("x", "x.lan", "udp")), "a Route needs a TCP port"),
            (
                joined(udp, document("VirtualIP", "x", ports=[{"port": 53, "workload": "udp"}])),
                "write the same protocol",
            ),
            (server("x", ["x"], {"port": 53, "protocol": "UDP"}), "probe a TCP port"),
        ):
            self.flock.write({"apps/web/x.yaml": text})
            self.assertIn(reason, self.flock.push_head().stderr)
            self.flock.git("reset", "-q", "--hard", "HEAD~1")

    def stopping(self) -> int:
        """How many HAProxy processes of the holder have a deadline."""
        count = 0
        for path in (self.holder.run / "door/shim").glob("*/sock"):
            with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as shim:
                if shim.connect_ex(str(path)) == 0:
                    with contextlib.suppress(ConnectionResetError):  # it has just ended
                        count += b"state=stopping" in shim.recv(65536)
        return count

    def test_z_streams_have_no_deadline_until_access_is_revoked(self) -> None:
        with self.connect((self.vip, 5001)) as link:
            link.sendall(b"POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\n\r\n1")
            self.flock.push({"apps/web/new.yaml": route("new", "new.lan", "grpc")})
            eventually(lambda: self.ask("new.lan").status != 404, "the name is not served")
            self.assertEqual(self.stopping(), 0)
            for config in (self.holder.run / "door").glob("*/haproxy.cfg"):
                with contextlib.suppress(FileNotFoundError):  # the reload removes old folders
                    self.assertNotIn("hard-stop-after", config.read_text())
            self.flock.push({"apps/web/new.yaml": route("new", "new.lan", "grpc", auth=AUTH)})
            eventually(self.stopping, "the stream outlasts the password")
            link.sendall(b"2")
            self.assertIn(b" 200 ", link.recv(4096))


if __name__ == "__main__":
    flock.main()
