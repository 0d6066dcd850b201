"""No connection escapes the rules of a Route, and changed rules take effect."""

import base64
import socket

import flock
from flock import eventually, run
from front import (
    AUTH,
    HASH,
    MIRROR,
    TUNNEL,
    FrontTest,
    basic,
    exchange,
    joined,
    mirror,
    route,
    server,
    tunnel,
)
from test_secret import Flock

ANN = basic("ann:secret")
H2C = ("Connection: Upgrade, HTTP2-Settings", "HTTP2-Settings: AAMAAABk")
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + bytes([0, 0, 0, 4, 0, 0, 0, 0, 0])
ROUTES = joined(
    route("shop", "shop.lan", "shop", auth=AUTH),
    route("shop-too", "too.lan", "shop", auth={**AUTH, "exemptPreflight": True}),
    route("shop-open", "open.lan", "shop", path="/public"),
    route("near", "near.lan", "shop", allow=["10.77.0.0/24"]),
    route("blog", "blog.lan", "blog"),
    route("blog-login", "blog.lan", "blog", path="/login", requestsPerSecond=5),
    route("bound", "bound.lan", "blog", virtualIP="front"),
)


def user(password):
    return "ann:" + run("openssl", "passwd", "-6", password).stdout


def is_answered_over_h2(link, stream, host, credentials):
    """Sends a GET, and ignores GOAWAY. True: its answer has a body from the mirror."""
    fields = {
        ":method": "GET",
        ":scheme": "http",
        ":authority": host,
        ":path": "/",
        "authorization": "Basic " + base64.b64encode(credentials.encode()).decode(),
    }
    block = b"".join(
        bytes([0, len(k)]) + k.encode() + bytes([len(v)]) + v.encode() for k, v in fields.items()
    )
    link.sendall(len(block).to_bytes(3, "big") + b"\1\5" + stream.to_bytes(4, "big") + block)
    body = b""
    while len(head := link.recv(9, socket.MSG_WAITALL)) == 9:
        payload = b""
        while len(payload) < (size := int.from_bytes(head[:3], "big")):
            payload += link.recv(size - len(payload))
        if int.from_bytes(head[5:], "big") == stream:
            body += payload
            if head[3] == 3 or (head[3] <= 1 and head[4] & 1):  # RST_STREAM or END_STREAM
                break
    return b".0" in body


class Passwords(FrontTest):
    make = Flock

    @classmethod
    def prepare(cls):
        cls.flock.apply(
            {
                "cluster.yaml": flock.CLUSTER,
                "apps/edge/vip.yaml": flock.VIP,
                "apps/web/users.yaml": cls.users(),
                "apps/web/routes.yaml": ROUTES,
                "apps/tunnel/tunnel.yaml": tunnel("shop.lan", "blog.lan", "near.lan", "open.lan"),
                "apps/web/programs.yaml": joined(mirror("shop", 5000), mirror("blog", 5001)),
            }
        )
        cls.hold_address(cls.pi1)

    def setUp(self):
        for at in (None, TUNNEL):
            self.expect(200, "shop.lan", "/", ANN, at=at)
            self.expect(200, "blog.lan", at=at)

    def set_proxies(self, setting, unknown):
        """Waits until an unknown host gets the answer @unknown, which shows the client's trust."""
        self.flock.apply({"cluster.yaml": flock.CLUSTER + setting})
        eventually(lambda: unknown in self.ask("none.lan").text, lambda: self.ask("none.lan"))

    def set_users(self, lines):
        self.addCleanup(self.flock.apply, {"apps/web/users.yaml": self.users()})
        return self.flock.push({"apps/web/users.yaml": self.seal("users", {"htpasswd": lines})})

    def test_only_websockets_are_upgraded(self):
        for offer, passed in (
            ("h2c", []),
            ("TLS/1.2", []),
            ("WebSocket", ["websocket"]),
            ("h2c, websocket", ["websocket"]),
        ):
            answer = self.ask(
                "open.lan",
                "/public",
                f"Upgrade: {offer}",
                *H2C,
                "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==",
            )
            self.assertEqual((answer.status, answer.values("upgrade")), (200, passed), offer)
        for offer, passed in (("h2c", []), ("ts2021", ["ts2021"])):
            answer = self.ask("x", "/", f"Upgrade: {offer}", *H2C, at=(self.vip, 5001))
            self.assertEqual((answer.status, answer.values("upgrade")), (200, passed), offer)
        with self.connect() as link:
            link.sendall(b"CONNECT blog.lan:80 HTTP/1.1\r\nHost: blog.lan:80\r\n\r\n")
            self.assertIn(b" 405 ", link.recv(100))

    def test_a_websocket_reaches_an_http2_program_with_http1(self):
        """The mirror only speaks HTTP/1.1."""
        self.flock.apply(
            {
                "apps/both/both.yaml": joined(
                    server("both", ["python3", "-c", MIRROR], {"port": 5002, "appProtocol": "h2c"}),
                    route("both", "both.lan", "both"),
                )
            }
        )
        self.expect(
            200,
            "both.lan",
            "/",
            "Connection: Upgrade",
            "Upgrade: websocket",
            "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==",
        )

    def test_the_last_line_of_a_user_counts_on_open_connections_too(self):
        with self.connect() as h2, self.connect() as h1, self.connect() as other:
            h2.sendall(PREFACE)
            self.assertTrue(is_answered_over_h2(h2, 1, "shop.lan", "ann:secret"))
            self.assertEqual(exchange(h1, "shop.lan", "/", ANN).status, 200)
            self.assertEqual(exchange(other, "blog.lan", "/").status, 200)
            self.set_users(f"ann:{HASH}\nanna:{HASH}\n" + user("fresh"))
            self.expect(200, "too.lan", "/", basic("ann:fresh"))
            self.flock.settle()
            self.assertFalse(is_answered_over_h2(h2, 3, "shop.lan", "ann:secret"))
            self.assertNotEqual(exchange(h1, "shop.lan", "/", ANN).status, 200)
            self.assertEqual(exchange(other, "blog.lan", "/").status, 200)
        self.assertEqual(self.ask("shop.lan", "/", ANN).status, 401)
        self.assertEqual(self.ask("shop.lan", "/", basic("anna:secret")).status, 200)
        config = max(
            self.pi1.run.glob("door/*/haproxy.cfg"), key=lambda path: int(path.parent.name)
        )
        self.assertEqual(config.read_text().count("\nuserlist "), 1)

    def test_a_password_changed_during_a_suspension_counts_after_it(self):
        self.flock.must(self.pi1, "suspend", "web", "--reason", "a test")
        self.flock.settle(self.set_users(user("later")))
        self.flock.must(self.pi1, "resume", "web")
        self.expect(200, "shop.lan", "/", basic("ann:later"))

    def test_a_tunnel_has_no_privileges(self):
        self.assertEqual(self.ask("near.lan").status, 200)
        for headers, status in (
            ((), 403),
            (("X-Forwarded-For: 127.0.0.1",), 403),
            (("X-Forwarded-For: 10.77.0.9",), 200),
        ):
            self.assertEqual(self.ask("near.lan", "/", *headers, at=TUNNEL).status, status, headers)
        for claimed, seen in (("Shop.lan.:80", "open.lan"), ("a.example", "a.example")):
            answer = self.ask("open.lan", "/public", f"X-Forwarded-Host: {claimed}", at=TUNNEL)
            self.assertEqual(answer.values("host"), [seen])
        self.assertIn("shop.lan", self.ask("none.lan").text)
        self.assertEqual(self.ask("none.lan", at=TUNNEL).text, "Not found.\n")

    def test_an_address_in_host_does_not_select_a_virtual_ip(self):
        self.assertEqual(self.ask("bound.lan").status, 200)
        self.assertEqual(self.ask(self.vip, "/bound.lan/", at=TUNNEL).status, 404)

    def test_a_rate_limit_alone_refuses_no_path(self):
        for path in ("/a%2Fb", "//a"):
            self.assertEqual(self.ask("blog.lan", path).target, path)

    def test_a_trusted_proxy_names_the_client(self):
        sent = ("X-Forwarded-For: 203.0.113.9", "X-Forwarded-Proto: https", "X-User: eve")
        self.addCleanup(self.set_proxies, "", "shop.lan")
        self.set_proxies(f"  trustedProxies: [{flock.ADDRESS['client']}]\n", "Not found.\n")
        for host in ("near.lan", "blog.lan"):
            self.assertEqual(self.ask(host, "/", *sent).status, 404)
        sent = ("X-Forwarded-For: 192.168.7.9", *sent[1:])
        self.assertEqual(self.ask("near.lan", "/", *sent).status, 403)
        for at in (None, (self.vip, 5001)):
            answer = self.ask("blog.lan", "/", *sent, at=at)
            self.assertEqual(
                [answer.values(name.split(":")[0].lower()) for name in sent],
                [["192.168.7.9"], ["https"], []],
            )
        self.assertEqual(self.ask("blog.lan", "/", *sent, source="pi2").values("x-forwarded-for"),
                         [flock.ADDRESS["pi2"]])

    def test_a_preflight_can_pass_without_a_password(self):
        def status(host, *headers):
            with self.connect() as link:
                link.sendall(
                    "\r\n".join(["OPTIONS / HTTP/1.1", f"Host: {host}", *headers, "", ""]).encode()
                )
                return link.recv(100).split()[1]

        preflight = ("Origin: http://blog.lan", "Access-Control-Request-Method: PUT")
        self.assertEqual(status("too.lan", *preflight), b"501")  # from the mirror
        self.assertEqual(status("too.lan"), b"401")
        self.assertEqual(status("shop.lan", *preflight), b"401")
        self.assertEqual(self.ask("too.lan", "/", *preflight).status, 401)

    def test_z_one_bad_certificate_among_many(self):
        good = self.certificate("*.safe.lan", 90)
        bad = {**good, "tls.key": self.certificate("other.lan", 90)["tls.key"]}
        routes = [
            route(
                f"s{i}",
                f"s{i}.safe.lan",
                "blog",
                auth=AUTH,
                tls={"secret": "bad" if i == 57 else "good"},
            )
            for i in range(100)
        ]
        self.flock.push(
            {"apps/web/safe.yaml": joined(self.seal("good", good), self.seal("bad", bad), *routes)}
        )
        eventually(
            lambda: "certificate of the Route s57" in self.pi1.headline(), self.pi1.headline, 180
        )
        eventually(
            lambda: (
                "blog.0"
                in self.flock.inside(
                    "client",
                    "curl",
                    "-sk",
                    "-m",
                    "20",
                    "-u",
                    "ann:secret",
                    "--resolve",
                    f"s99.safe.lan:443:{self.vip}",
                    "https://s99.safe.lan/",
                    check=False,
                ).stdout
            ),
            "no HTTPS",
        )


if __name__ == "__main__":
    flock.main()
