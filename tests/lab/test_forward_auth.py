"""A Route asks another workload whether a request may pass. test_oauth2_proxy.py has a real one."""

import http.client
import json

import flock
from front import FrontTest, joined, mirror, route, server

# The cookie chooses the answer. A refusal shows the question.
GUARD = """
import http.server, itertools, json, os, socketserver, time
slow = itertools.cycle(("crash", "ann"))
class Guard(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    def log_message(self, *_): pass
    def do_GET(self):
        cookie = self.headers.get("Cookie")
        if cookie == "slow":
            cookie = next(slow)
            time.sleep(8)
        self.close_connection = cookie == "crash"
        if cookie == "crash":
            return
        self.send_response({"ann": 202, "nameless": 200, "error": 500}.get(cookie, 302))
        if cookie == "ann":
            self.send_header("X-Auth-Request-User", "ann")
            self.send_header("X-Groups", "staff")
        self.send_header("X-Private", "1")
        self.send_header("Set-Cookie", "a=1")
        self.send_header("Set-Cookie", "b=2")
        self.send_header("Transfer-Encoding", "chunked")
        self.end_headers()
        body = json.dumps(["guard", self.path, self.headers.items()]).encode()
        for part in body[:9], body[9:], b"":
            self.wfile.write(b"%x\\r\\n%s\\r\\n" % (len(part), part))
socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer(("", int(os.environ["PORT"])), Guard).serve_forever()
"""
PATH = "/check?a='%20\"\\"
FORWARD = {"service": {"name": "guard"}, "path": PATH, "headers": ["X-Groups"]}
FORGED = ("X-User: eve", "X_Groups: admin", "X-Groups: admin", "X-Auth-Request-User: eve")
ANN = "Cookie: ann"


def guard(**spec):
    return {"apps/web/guard.yaml": server("guard", ["python3", "-c", GUARD], {}, **spec)}


class ForwardAuth(FrontTest):
    @classmethod
    def prepare(cls):
        auth = {"forward": FORWARD, "exemptPaths": ["/api"]}
        cls.flock.apply(
            {
                "cluster.yaml": flock.CLUSTER,
                "apps/web/vip.yaml": flock.VIP,
                "apps/web/web.yaml": mirror("web", 5000),
                "apps/web/routes.yaml": joined(
                    route("web", "web.lan", "web", auth=auth),
                    route("open", "open.lan", "web", path="/public"),
                ),
            }
            | guard()
        )
        cls.hold_address(cls.pi1)

    def setUp(self):
        self.expect(200, "web.lan", "/", ANN)

    def test_the_program_gets_only_what_the_service_says(self):
        names = ("x-user", "x-groups", "x-auth-request-user", "x-private")
        for request, values in (
            (("web.lan", "/", ANN), [["ann"], ["staff"], [], []]),
            (("web.lan", "/", "Cookie: nameless"), [[]] * 4),
            (("web.lan", "/api"), [[]] * 4),
            (("open.lan", "/public"), [[]] * 4),
        ):
            answer = self.ask(*request, *FORGED)
            self.assertEqual(answer.instance, "web.0")
            self.assertEqual([answer.values(name) for name in names], values, request)

    def test_a_refusal_reaches_the_client(self):
        lies = ("X-Forwarded-Host: a", "X-Forwarded-Uri: /api", "X_Forwarded_Method: HEAD")
        lies += ("X-Original-Uri: /api", "X-Forwarded-For-Real: a", "Team: te: host: a")
        answer = self.ask("web.lan", "/a?b", *lies, "X-Covey-Service: web.main")
        self.assertEqual((answer.status, answer.instance, answer.target), (302, "guard", PATH))
        self.assertEqual(
            [answer.values(f"x-forwarded-{n}") for n in ("host", "uri", "method", "proto", "for")],
            [["web.lan"], ["/a?b"], ["GET"], ["http"], [flock.ADDRESS["client"]]],
        )
        self.assertEqual(
            [answer.values(name) for name in ("x-original-uri", "x-forwarded-for-real", "team")],
            [[], [], ["te: host: a"]],
        )

    def test_a_refusal_of_a_large_upload_reaches_the_client(self):
        upload = self.flock.folder / "upload"
        upload.write_bytes(bytes(5_000_000))
        for version in "--http2-prior-knowledge", "--http1.1":
            curl = ["curl", "-sS", version, "-H", "Host: web.lan", "-H", "Expect:", "-T", upload]
            said = self.flock.inside("client", *curl, "-w", " %{http_code}", f"{self.vip}/").stdout
            self.assertRegex(said, r'^\["guard", .*\] 302$')

    def test_all_tries_share_one_deadline(self):
        answer = self.ask("web.lan", "/", "Cookie: slow")
        self.assertEqual(answer.status, 503)
        self.assertIn("The sign-in service does not answer", answer.text)

    def test_large_headers_pass(self):
        padding = [f"X-Pad-{n}: {'x' * 4000}" for n in range(8)]
        self.assertEqual(self.ask("web.lan", "/", ANN, *padding).instance, "web.0")

    def test_uploads_and_renewed_cookies_pass(self):
        client = http.client.HTTPConnection("web.lan")
        with self.connect() as client.sock:
            for cookie, instance in (("ann", "web.0"), ("none", "guard")):
                body = b"x" * (200_000 if cookie == "ann" else 9)
                client.request("POST", "/", body, {"Cookie": cookie})
                answer = client.getresponse()
                self.assertEqual(json.load(answer)[0], instance)
                self.assertEqual(answer.headers.get_all("Set-Cookie"), ["a=1", "b=2"])

    def test_it_cannot_be_bypassed(self):
        self.assertEqual(self.ask("web.lan", "/api/../admin").status, 400)
        self.assertEqual(self.ask("open.lan", "/public/../admin").status, 400)
        self.assertEqual(self.ask("x", at=(self.vip, 5000)).status, 0)

    def test_z_it_fails_closed(self):
        self.assertEqual(self.ask("web.lan", "/", "Cookie: error").status, 500)
        self.assertIn(self.ask("web.lan", "/", "Cookie: crash").status, (502, 503))
        self.flock.push(guard(replicas=0))
        self.expect(503, "web.lan", "/", ANN)
        self.assertEqual(self.ask("web.lan", "/api").status, 200)
        flock.eventually(lambda: "refuses its requests" in self.pi1.headline(), self.pi1.headline)


if __name__ == "__main__":
    flock.main()
