"""No spelling of a request gets past a password, and no client can shut out the others."""

import contextlib
import socket

import flock
from flock import eventually
from front import AUTH, TUNNEL, FrontTest, basic, document, exchange, joined, mirror, route, tunnel

ANN = basic("ann:secret")
CLIENT_MAX = 256
# Some program reads each of these as a path below /admin.
ESCAPES = """
/public/../admin/x /public/%2e%2e/admin/x /public/.%2E/admin/x /public/..%2fadmin/x
/public/..%5cadmin/x /public/..\\admin/x /public/..;/admin/x /public/..%3b/admin/x
/public/%252e%252e/admin/x /public/%25%32%65%25%32%65/admin/x /public/%c0%ae%c0%ae/admin/x
/public/%u002e%u002e/admin/x /public/x/../../admin /public/..%00/admin /public/.%09./admin
http://HOST/public/../admin/x
""".split()
DISGUISES = """
//admin/x /./admin/x /%2e/admin/x /%61dmin/x /%2561dmin/x /admin%2fx /admin%2Fx /admin\\x /ADMIN/x
/%41dmin /admin;a=b/x /;a/admin/x /admin%3fx /admin#x /admin%00 /admin%0a admin/x /x/../admin
http://HOST//admin/x http://HOST/admin/x /admin?/x
""".split()


class Access(FrontTest):
    @classmethod
    def prepare(cls) -> None:
        cls.flock.apply(
            {
                "cluster.yaml": flock.CLUSTER,
                "apps/web/vips.yaml": joined(
                    flock.VIP, document("VirtualIP", "second", mode="solo")
                ),
                "apps/web/users.yaml": cls.users(),
                "apps/web/programs.yaml": joined(mirror("shop", 5000), mirror("blog", 5001)),
                "apps/tunnel/tunnel.yaml": tunnel("blog.lan", *(f"{one}.lan" for one in "abcdef")),
                "apps/web/routes.yaml": joined(
                    route("a", "a.lan", "shop", auth=AUTH),
                    route("a-public", "a.lan", "shop", path="/public"),
                    route("a-blog", "a.lan", "blog", path="/blog"),
                    route("b", "b.lan", "shop"),
                    route("b-admin", "b.lan", "shop", path="/admin", auth=AUTH),
                    route("c", "c.lan", "shop", virtualIP="front"),
                    route("c-admin", "c.lan", "shop", path="/admin/", auth=AUTH),
                    route("d", "d.lan", "shop"),
                    route("d-admin", "d.lan", "shop", path="/admin", auth=AUTH, virtualIP="second"),
                    route("e-public", "e.lan", "shop", path="/public"),
                    route("f", "f.lan", "shop"),
                    route("f-admin", "f.lan", "shop", path="/admin", allow=["192.0.2.0/24"]),
                    route("whole", "whole.lan", "shop", auth=AUTH),
                    route("blog", "blog.lan", "blog"),
                    route("cafe", "odd.lan", "blog", path="/caf%C3%A9"),
                    route("format", "odd.lan", "blog", path="/%[src]"),
                ),
            }
        )
        # A proxy that starts after a hand-over may undo it. The health check waits for all.
        cls.flock.must(cls.pi1, "--timeout", "120", "wait", "healthy")
        cls.hold_address(cls.pi1)
        cls.hold_address(cls.pi2, "second")

    def setUp(self) -> None:
        for at in (None, TUNNEL):
            self.expect(200, "a.lan", "/public/x", at=at)
            self.expect(200, "blog.lan", at=at)

    def test_no_spelling_of_a_path_passes(self) -> None:
        requests = [(host, target) for host in ("a.lan", "e.lan") for target in ESCAPES]
        requests += [(f"{host}.lan", target) for host in "bcdf" for target in ESCAPES + DISGUISES]
        for host, target in requests:
            for at in (None, TUNNEL):
                answer = self.ask(
                    host, target.replace("HOST", host), "X-Forwarded-For: 10.1.1.1", at=at
                )
                self.assertIn(answer.status, (400, 401, 403, 404), (host, target, at, answer))

    def test_no_spelling_of_a_host_passes(self) -> None:
        for host in ("a.lan/public", "a.lan/public:80", "a.lan, blog.lan", "x@a.lan", "a.lan:1/x"):
            self.assertEqual(self.ask(host, "/admin/x").status, 400, host)
        for host in ("B.LAN", "b.lan:80", "b.lan.", "b.lan.:80"):
            self.assertEqual(self.ask(host, "/admin/x").status, 401, host)
            self.assertEqual(self.ask(host, "/x").status, 200, host)
        self.assertEqual(self.ask("blog.lan", "http://a.lan/admin").status, 400)
        self.assertEqual(
            self.ask("b.lan", "/", "X-Original-URL: /admin").values("x-original-url"), []
        )

    def test_ordinary_paths_arrive_unchanged(self) -> None:
        for target in (
            "/a%20b/caf%C3%A9.txt",
            "/.well-known/x",
            "/administer",
            "/100%25",
            "/x/",
            "/x?next=//admin/../%2f",
            "/x;v=1/...",
            "/x/admin",
        ):
            self.assertEqual(self.ask("b.lan", target).target, target)
        self.assertEqual(self.ask("c.lan", "/admin/x", ANN).target, "/admin/x")
        for host in ("blog.lan", "whole.lan"):
            self.assertEqual(self.ask(host, "/a%2Fb//c", ANN).target, "/a%2Fb//c")

    def test_a_path_is_text(self) -> None:
        self.assertEqual(self.ask("odd.lan", "/caf%C3%A9").status, 200)
        self.assertIn("http://odd.lan/%[src]\n", self.ask("none.lan").text)

    def test_only_the_proxy_names_the_user(self) -> None:
        forged = ("X-User: boss", "X_User: boss", "x.user: boss")
        self.assertEqual(self.ask("a.lan", "/", ANN, *forged).values("x-user"), ["ann"])
        self.assertEqual(self.ask("a.lan", "/", basic("boss:wrong"), ANN).status, 400)
        both = basic("boss:wrong") + "," + ANN.partition(":")[2]
        self.assertEqual(self.ask("a.lan", "/", both).status, 401)
        self.assertEqual(self.ask("a.lan", "/", basic("boss:secret")).status, 401)
        self.assertEqual(self.ask("a.lan", "/public", *forged).values("x-user"), [])
        self.assertEqual(self.ask("blog.lan", "/", "X-User: eve").values("x-user"), [])

    def test_no_program_gets_the_password(self) -> None:
        for request in (
            ("a.lan", "/"),
            ("a.lan", "/public"),
            ("a.lan", "/blog"),
            ("e.lan", "/public"),
        ):
            answer = self.ask(*request, ANN)
            self.assertEqual((answer.status, answer.values("authorization")), (200, []), request)
        for own in (basic("own:word"), "Authorization: Bearer abc"):
            self.assertEqual(
                self.ask("a.lan", "/public", own).values("authorization"), [own.partition(": ")[2]]
            )

    def test_one_address_of_the_client(self) -> None:
        forged = (
            "X_Forwarded_For: 10.1.1.1",
            "X-Real-IP: 10.1.1.1",
            "Forwarded: for=10.1.1.1",
            "X-Forwarded-For: 10.1.1.1",
            "X-Forwarded-For: 10.1.1.1, 192.0.2.9",
        )
        client = flock.ADDRESS["client"]
        for at, address in ((None, client), ((self.vip, 5001), client), (TUNNEL, "192.0.2.9")):
            answer = self.ask("blog.lan", "/", *forged, at=at)
            self.assertEqual(answer.values("x-forwarded-for"), [address])
            self.assertNotIn("10.1.1.1", answer.text)

    def open_until_refused(self, stack: contextlib.ExitStack) -> list[socket.socket]:
        """Each connection is answered before the next is opened, so HAProxy has counted it."""
        stack.close()
        links = []
        with contextlib.suppress(OSError):
            while len(links) <= CLIENT_MAX:
                port = (80, 5001)[len(links) % 2]
                link = stack.enter_context(self.connect((self.vip, port), "pi2"))
                if exchange(link, "blog.lan", "/").status != 200:
                    break
                links.append(link)
        return links

    def test_one_client_leaves_room_for_the_others(self) -> None:
        with contextlib.ExitStack() as stack:
            links = []

            def at_the_limit() -> bool:  # a reload of HAProxy starts the count again
                links[:] = self.open_until_refused(stack)
                return len(links) == CLIENT_MAX

            eventually(at_the_limit, lambda: f"{len(links)} connections were accepted", 120)
            self.assertEqual(self.ask("blog.lan").status, 200)
            self.assertEqual(exchange(links[0], "blog.lan", "/").status, 200)
            for _ in range(CLIENT_MAX):
                stack.enter_context(self.connect(TUNNEL))
            self.assertEqual(self.ask("blog.lan", at=TUNNEL).status, 200)
        self.expect(200, "blog.lan", source="pi2")

    def test_z_certificates_that_clients_refuse(self) -> None:
        safe = route("safe", "safe.lan", "blog", tls={"secret": "cert"})
        for host, days, problem in (
            ("other.lan", 90, "Route safe lacks the host safe.lan"),
            ("safe.lan", 13, "Route safe expires on"),
            ("safe.lan", 15, "All good"),
        ):
            sealed = self.seal("cert", self.certificate(host, days))
            self.flock.write({"apps/web/safe.yaml": joined(safe, sealed)})
            said = self.flock.git("push", self.pi1.repository, "HEAD:main").stderr
            warned = days != 15
            self.assertEqual(said.count("the certificate of"), warned, said)
            self.assertEqual(said.count(problem), warned, said)
            self.assertEqual(self.pi1.headline().count(problem), 1, self.pi1.headline())
            if days == 13:
                self.flock.must(self.pi1, "--timeout", "120", "wait", "healthy")


if __name__ == "__main__":
    flock.main()
