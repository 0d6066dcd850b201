"""A push loses no data and no request: a program that saves only when it stops, requests that wait
for a restart, downloads that outlast a push, and the copy from before a failed version."""

import http.client
import re
import selectors
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import flock
from flock import WAIT_S, eventually, run

CLUSTER = flock.CLUSTER

# Counts POSTs in memory, and saves the count when it is stopped. /upload reads a body to its end,
# and /socket answers each byte with the version.
COUNTER = """
import http.server, os, signal, socketserver, sys, threading
version, path = os.environ["VERSION"], os.environ["HOME"] + "/count"
if version == "broken" or os.path.exists(path + ".broken"):
    sys.exit(1)
posts = [None] * (int(open(path).read()) if os.path.exists(path) else 0)
uploading = threading.Lock()
def save(*_):
    uploading.acquire()
    with open(path, "w") as file:
        file.write(str(len(posts)))
    os._exit(0)
class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    def do_GET(self):
        if self.path == "/upload":
            self.wfile.write(b"HTTP/1.1 103 Begun\\r\\n\\r\\n")
            with uploading:
                self.rfile.read(int(self.headers["Content-Length"]))
        if self.path == "/socket":
            self.wfile.write(b"HTTP/1.1 101 Yes\\r\\nConnection: Upgrade\\r\\n"
                             b"Upgrade: websocket\\r\\n"
                             b"Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\\r\\n\\r\\n")
            while self.rfile.read(1):
                self.wfile.write(version.encode())
            return
        body = f"{version} {len(posts)}"
        head = f"HTTP/1.1 200 OK\\r\\nContent-Length: {len(body)}\\r\\n\\r\\n"
        self.wfile.write((head + body).encode())
    def do_POST(self):
        if self.path == "/break":
            open(path + ".broken", "w").close()
        if self.path in ("/crash", "/break"):
            self.server.socket.shutdown(2)  # or the next request could reach it as it exits
            os._exit(1)
        posts.append(None)
        self.do_GET()
signal.signal(signal.SIGTERM, save)
socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer.request_queue_size = 64
socketserver.ThreadingTCPServer(("", int(os.environ["PORT"])), Handler).serve_forever()
"""
HTTP = {"httpGet": {"path": "/", "port": "main"}, "periodSeconds": 1, "timeoutSeconds": 10}
TCP = {"tcpSocket": {"port": "main"}, "periodSeconds": 1, "timeoutSeconds": 10}


def counter(name, port, version, probe=None, **spec):
    return {f"apps/{name}/{name}.yaml": flock.workload(
        name, ["python3", "-c", COUNTER], listen="all", ports=[{"name": "main", "port": port}],
        env=[{"name": "VERSION", "value": str(version)}], readinessProbe=probe or HTTP,
        terminationGracePeriodSeconds=600, **spec)}


def documents(version):
    return {**counter("web", 8081, version), **counter("raw", 8082, version, TCP)}


def read_answer(link):
    with http.client.HTTPResponse(link) as response:
        response.begin()
        return f"{response.status} {response.read().decode()}"


class GoodPush(flock.FlockTest):
    @classmethod
    def prepare(cls):
        cls.flock.apply({"cluster.yaml": CLUSTER, "apps/front/vip.yaml": flock.VIP})
        cls.flock.owner()
        cls.address = cls.pi1.vip()["address"].partition("/")[0]

    def connect(self, port, source=""):
        link = self.flock.socket("client", socket.AF_INET, socket.SOCK_STREAM)
        link.bind((source, 0))
        self.addCleanup(link.close)
        link.settimeout(2 * WAIT_S)
        link.connect((self.address, port))
        return link

    @staticmethod
    def exchange(link, method="GET", path="/"):
        link.sendall(f"{method} {path} HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\n\r\n".encode())
        return read_answer(link)

    def ask(self, port, method="GET"):
        try:
            with self.connect(port) as link:
                return self.exchange(link, method)
        except (OSError, http.client.HTTPException) as error:
            return repr(error)

    def await_version(self, port, version):
        eventually(lambda: self.ask(port).startswith(f"200 {version} "), lambda: self.ask(port),
                   2 * WAIT_S)

    def push(self, files, to=None):
        """Returns what git push prints, which ends with the verdict."""
        self.flock.write(files)
        return self.flock.git("push", (to or self.pi1).repository, "HEAD:main", check=False).stderr

    def leave_address_to_other(self, app):
        """Returns the Pi that runs @app. The other one then holds the address."""
        name = self.pi1.instances(app)[f"{app}.0"]["node"]
        pi = next(pi for pi in self.flock.pis if pi.name == name)
        self.flock.hand_to(self.flock.other(pi))
        return pi

    def deploy(self, files, *ports):
        self.assertIn("covey: ready:", self.push(files))
        for port in ports:
            self.await_version(port, 1)

    def post_during(self, ports, action):
        """Posts to each port while @action runs. Each post must be answered, and counted once."""
        done = threading.Event()

        def post(port):
            answers = [self.ask(port, "POST")]
            while not done.wait(0.02):
                answers.append(self.ask(port, "POST"))
            return [*answers, self.ask(port, "POST")]

        with ThreadPoolExecutor() as pool:
            clients = [pool.submit(post, port) for port in ports]
            try:
                result = action()
            finally:
                done.set()
        for client in clients:
            answers = client.result()
            self.assertEqual([answer for answer in answers if not answer.startswith("200 ")], [])
            counts = [int(answer.split()[2]) for answer in answers]
            self.assertEqual(counts, list(range(counts[0], counts[0] + len(counts))))
        return result

    def begin_upload(self, port):
        link = self.connect(port)
        link.sendall(b"GET /upload HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\na")
        self.assertIn(b" 103 ", link.recv(100))
        return link

    def test_an_update_and_a_restart_lose_no_write_and_no_request(self):
        def update():
            said = self.push(documents(2))
            self.flock.must(self.pi1, "restart", "web")
            return said

        self.deploy(documents(1), 8081, 8082)
        idle = self.connect(8081)  # if it counted as a request, the push would take 600 s
        self.exchange(idle)
        said = self.post_during((8081, 8082), update)
        self.assertIn("covey: ready:", said)
        self.assertRegex(said, 'web is stopped before its new version starts.*"data: scratch"')
        self.assertRegex(self.exchange(idle), "^200 2 ")

    def test_a_drain_leaves_a_program_with_what_it_saves(self):
        self.deploy(counter("drained", 8083, 1), 8083)
        pi = self.leave_address_to_other("drained")
        self.addCleanup(self.flock.must, pi, "undrain", pi.name)

        def drain():
            self.flock.must(pi, "drain", pi.name)
            eventually(lambda: pi.has_event("drained.0 exited"), pi.events)

        self.post_during((8083,), drain)
        self.assertIn("drained.0", dict(pi.processes()))

    def test_an_open_request_is_answered_by_the_old_version(self):
        def versions(version):
            return {**counter("first", 8084, version, data="scratch"),
                    **counter("only", 8085, version)}

        def is_draining(name):
            return "open requests" in self.pi1.instances(name)[name + ".0"]["reason"]

        self.deploy(versions(1), 8084, 8085)
        uploads = [self.begin_upload(port) for port in (8084, 8085)]
        websocket = self.connect(8084)
        websocket.sendall(b"GET /socket HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\n"
                          b"Upgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"
                          b"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n")
        self.assertIn(b" 101 ", websocket.recv(200))
        self.flock.push(counter("first", 8084, 2, data="scratch"))
        self.await_version(8084, 2)
        self.flock.push(versions(2))
        eventually(lambda: is_draining("only"), lambda: self.pi1.instances("only"))
        self.assertRegex(self.ask(8085), "^200 1 ")  # new requests do not wait for the upload
        for link in uploads:
            link.sendall(b"b")
            self.assertRegex(read_answer(link), "^200 1 ")
        self.await_version(8085, 2)
        websocket.sendall(b"?")
        self.assertEqual(websocket.recv(1), b"1")

    def test_a_drained_pi_keeps_its_address_for_an_open_request(self):
        self.deploy(counter("moved", 8088, 1, data="scratch"), 8088)
        holder = self.flock.owner()
        other = self.flock.other(holder)
        self.addCleanup(self.flock.must, holder, "undrain")
        upload = self.begin_upload(8088)
        self.flock.must(holder, "drain")
        eventually(lambda: other.member(holder.name)["draining"], other.headline)
        self.assertRegex(self.ask(8088), "^200 1 ")
        self.assertEqual(self.flock.owner().name, holder.name)
        upload.sendall(b"b")
        self.assertRegex(read_answer(upload), "^200 1 ")
        eventually(lambda: self.flock.owner().name == other.name, other.headline)

    def test_a_crash_fails_no_later_request_and_repeats_none(self):
        self.deploy(counter("crashing", 8089, 1), 8089)
        self.assertRegex(self.exchange(self.connect(8089), "POST", "/crash"), "^502 ")
        self.assertEqual(self.ask(8089, "POST"), "200 1 1")
        self.assertEqual(self.pi1.instances("crashing")["crashing.0"]["restarts"], 1)

    def test_no_more_than_600_requests_wait(self):
        sources = [f"10.77.0.{n}" for n in (211, 212, 213)]  # one client gets 256 connections
        for source in sources:
            run("ip", "-n", f"{self.flock.prefix}-client", "address", "add", f"{source}/24",
                "dev", "wlan0")
        self.deploy(counter("down", 8090, 1), 8090)
        self.addCleanup(self.flock.push, dict.fromkeys(counter("down", 8090, 1)))
        self.assertRegex(self.exchange(self.connect(8090), "POST", "/break"), "^502 ")
        eventually(lambda: self.pi1.instances("down")["down.0"]["restarts"] > 1, self.pi1.events)
        links = [self.connect(8090, sources[n % 3]) for n in range(610)]
        for link in links:
            link.sendall(b"GET / HTTP/1.1\r\nHost: a\r\n\r\n")
        with selectors.DefaultSelector() as answers:
            for link in links:
                answers.register(link, selectors.EVENT_READ)
            eventually(lambda: len(answers.select(0)) >= 10, "no request was refused")
            self.assertEqual([read_answer(key.fileobj)[:3] for key, _ in answers.select(0)],
                             ["503"] * 10)

    def test_a_failed_version_fails_no_request_and_its_copy_is_named(self):
        def notes(version):
            return counter("notes", 8086, version, backup={"beforeUpdate": True})

        def diary(version):
            return counter("diary", 8091, version, backup={"beforeUpdate": True})

        def list_copies(name):
            return [copy["id"] for item in self.pi1.items("data") if item["name"] == name
                    for copy in item["copies"]]

        self.deploy({**notes(1), **diary(1)}, 8086, 8091)
        self.flock.must(self.pi1, "restart", "diary")  # it saves, so it is copied while it runs
        earlier = eventually(lambda: list_copies("diary.0"), "no first copy", 2 * WAIT_S)
        # Times have whole seconds. A copy of the push's own second would be named, to be safe.
        eventually(lambda: time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(time.time() - 2))
                   > max(earlier), "the clock stands still")
        extra = counter("extra", 8087, 1, data="scratch")  # its rollback replaces HAProxy
        self.addCleanup(self.flock.write, {**notes(1), **diary(1), **dict.fromkeys(extra)})
        said = self.post_during(
            (8086,), lambda: self.push({**notes("broken"), **diary("broken"), **extra}))
        for name in ("notes.0", "diary.0"):
            named = re.search(rf"changed the data folder of {name} .* restore {name} (\w+)", said)
            self.assertTrue(named, said)
            self.assertIn(named[1], set(list_copies(name)) - set(earlier))

    def test_a_move_ends_a_request_that_keeps_new_ones_waiting(self):
        self.deploy(counter("patient", 8093, 1, data="keep"), 8093)
        upload = self.begin_upload(8093)
        other = "pi1" if self.pi1.instances("patient")["patient.0"]["node"] == "pi2" else "pi2"
        self.post_during((8093,), lambda: self.flock.must(
            self.pi1, "--timeout", "90", "data", "move", "patient", other))
        self.assertIn(upload.recv(12), (b"", b"HTTP/1.1 502"))  # by HAProxy 2.6, and by 3.0

    def test_a_renamed_workload_fails_no_request(self):
        def ask_until(done):
            return {self.ask(8092)[:3] for _ in iter(lambda: done.wait(0.02), True)}

        self.deploy(counter("ann", 8092, 1, data="scratch"), 8092)
        first = self.leave_address_to_other("ann")  # so the proxy gets the commit later
        self.await_version(8092, 1)
        done = threading.Event()
        with ThreadPoolExecutor() as pool:
            answers = pool.submit(ask_until, done)
            said = self.push({"apps/ann/ann.yaml": None, **counter("bob", 8092, 1, data="scratch")},
                             first)
            done.set()
        self.assertIn("covey: ready:", said)
        self.assertEqual(answers.result(), {"200"})


if __name__ == "__main__":
    flock.main()
