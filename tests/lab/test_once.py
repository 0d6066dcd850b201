"""A request reaches an app once, however the app fails to answer it. curl repeats a request when
the proxy invites that, as browsers do."""

import flock
from app_lab import AppTest

# /HOW/ID fails in that way, and /count/ID says how often a request with that ID has arrived.
SERVER = r"""import collections, http.server, os, socket, struct
seen = collections.Counter()
LAST_WORDS = {"half-head": b"HTTP/1.1 200 OK\r\nConte", "hints": b"HTTP/1.1 103 Hints\r\n\r\n",
              "half-body": b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\na"}
class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    def do_GET(self):
        how, _, name = self.path[1:].partition("/")
        if how in ("", "count"):
            self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 1\r\n\r\n%d" % seen[name])
            return
        seen[name] += 1
        self.close_connection = True
        if how != "unread":
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.wfile.write(LAST_WORDS.get(how, b""))
        if how == "reset":
            self.request.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            os.close(self.request.detach())
    do_POST = do_DELETE = do_GET
http.server.ThreadingHTTPServer(("", int(os.environ["PORT"])), Handler).serve_forever()
"""
POST = ("-d", "item=1")


class Once(AppTest):
    sent = 0

    def send(self, how, version, is_first, options):
        """Returns the status, and how often the request has arrived. One that is not the first
        uses the connections of an earlier one, on both sides of the proxy."""
        self.sent += 1
        common = ["-s", "-m", "60", "--noproxy", "*", "--cacert", self.flock.folder / "ca.crt",
                  "--resolve", f"shop.local:443:{self.address}", version, "-o", "/dev/null"]
        earlier = [] if is_first else [*common, "https://shop.local/", "--next"]
        done = self.flock.inside("client", "curl", *earlier, *common, *options, "-w",
                                 "%{http_code}", f"https://shop.local/{how}/{self.sent}",
                                 check=False)
        return done.stdout, self.get("shop", f"/count/{self.sent}")

    def check(self, how, options, status="502"):
        for version in ("--http1.1", "--http2"):
            for is_first in (True, False):
                with self.subTest(how=how, options=options, version=version, is_first=is_first):
                    answer, count = self.send(how, version, is_first, options)
                    self.assertEqual(count, "1")
                    if status is not None:
                        self.assertEqual(answer, status)

    def test_no_request_is_repeated(self):
        self.push("shop", {"Procfile": "web: python3 serve\n", "serve": SERVER})
        self.expect("shop", "/", "0")
        upload = self.flock.folder / "upload"
        upload.write_bytes(bytes(2 << 20))
        large = ("--data-binary", f"@{upload}")
        for how in ("close", "reset", "half-head", "hints"):
            self.check(how, POST)
        for options in ((), ("-X", "DELETE"), large):
            self.check("close", options)
        # curl may notice the broken transfer before it has read the status.
        self.check("half-body", POST, status=None)
        self.check("unread", large, status=None)
        self.assertIn("may have carried out", self.get("shop", "/close/last", *POST))


if __name__ == "__main__":
    flock.main(timers=flock.LONG_LEASES)
