"""The recipe sign-in in Chromium: two apps, a WebSocket, a power cut and a sign-out."""

import sys

import flock
import sign_in_lab
from flock import eventually
from front import joined, route, server
from https_lab import HttpsTest

sys.path.insert(0, str(flock.ROOT / "tests/e2e"))
import browser

# Greets the user, on a page or on a WebSocket.
APP = """
import base64, hashlib, http.server, os
class App(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    def log_message(self, *_): pass
    def do_GET(self):
        text = f"Hello {self.headers['X-User']}".encode()
        key = self.headers["Sec-WebSocket-Key"]
        self.send_response(101 if key else 200)
        if key:
            digest = hashlib.sha1(key.encode() + b"258EAFA5-E914-47DA-95CA-C5AB0DC85B11").digest()
            self.send_header("Sec-WebSocket-Accept", base64.b64encode(digest).decode())
            self.send_header("Upgrade", "websocket")
            self.send_header("Connection", "Upgrade")
            text = bytes([0x81, len(text)]) + text
        else:
            self.send_header("Content-Type", "text/html")
            self.send_header("Content-Length", len(text))
        self.end_headers()
        self.wfile.write(text)
http.server.ThreadingHTTPServer(("", int(os.environ["PORT"])), App).serve_forever()
"""
SOCKET = """new Promise(done => Object.assign(new WebSocket("wss://one.apps.lan/live"),
    {onmessage: event => done(event.data), onerror: () => done("refused")}))"""
HELLO = "Hello ann@example.com"
TEXT = "document.body.innerText"


class OAuth2Proxy(HttpsTest):
    @classmethod
    def prepare(cls):
        cls.provider = sign_in_lab.Provider(cls.flock, PROGRAM)
        cls.addClassCleanup(cls.provider.server_close)
        spec = {"auth": sign_in_lab.AUTH, "tls": {"issuer": "cluster"}}
        routes = [route(name, f"{name}.apps.lan", "app", **spec) for name in ("one", "two")]
        app = server("app", ["python3", "-c", APP], {}, replicas=2)
        files = {"cluster.yaml": flock.CLUSTER, "apps/web/vip.yaml": flock.VIP}
        files["apps/web/app.yaml"] = joined(app, *routes)
        commit = cls.flock.push(files | cls.provider.recipe())
        cls.flock.must(cls.pi1, "--timeout", "240", "wait", "healthy", f"commit={commit}")
        cls.hold_address(cls.pi2)
        browser.FLAGS += [f"--host-resolver-rules=MAP *.apps.lan {cls.vip}", "--no-proxy-server"]
        browser.FLAGS += ["--ignore-certificate-errors"]
        cls.browser = browser.Browser(["nsenter", f"--net=/run/netns/{cls.flock.prefix}-client"])
        cls.addClassCleanup(cls.browser.close)

    def sign_in(self, email):
        page = browser.Page(self.browser)
        self.assertIsNone(page.open("http://one.apps.lan/a?b=c"))
        self.assertEqual(page.evaluate("location.origin"), sign_in_lab.ISSUER)
        page.evaluate(f"document.forms[0].email.value = '{email}'; document.forms[0].submit()")
        page.until("location.protocol == 'https:' && document.readyState == 'complete'", "the app")
        return page

    def test_1_a_stranger_is_refused(self):
        page = self.sign_in("eve@example.com")
        self.assertIn("Forbidden", page.evaluate(TEXT))
        self.assertEqual(page.evaluate(SOCKET), "refused")

    def test_2_one_sign_in_lasts_until_the_sign_out(self):
        page = self.sign_in("ann@example.com")
        sign_ins = self.provider.sign_ins
        self.assertEqual(page.evaluate("location.href"), "https://one.apps.lan/a?b=c")
        self.assertEqual(page.evaluate(TEXT), HELLO)
        self.assertIsNone(page.open("https://two.apps.lan/"))
        self.assertEqual([page.evaluate(TEXT), page.evaluate(SOCKET)], [HELLO, HELLO])

        self.flock.await_votes()
        self.flock.inside("ap", "ip", "link", "set", "port-pi2", "down")
        flock.lab("lab_host_down", self.flock.prefix, "pi2")
        eventually(lambda: self.vip in str(self.pi1.addresses()), self.pi1.headline)
        self.assertIsNone(page.open("https://two.apps.lan/after"))
        self.assertEqual([page.evaluate(TEXT), page.evaluate(SOCKET)], [HELLO, HELLO])
        self.assertEqual(self.provider.sign_ins, sign_ins)

        page.open("https://auth.apps.lan/oauth2/sign_out")
        page.open("https://one.apps.lan/")
        self.assertEqual(page.evaluate("location.origin"), sign_in_lab.ISSUER)


if __name__ == "__main__":
    PROGRAM = sign_in_lab.find_program()
    flock.main()
