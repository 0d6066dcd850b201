"""docs/reference/networking.md: clients of ${service:...} while the service moves, and visitors of
an app that is down."""

import contextlib
import signal
import threading

import flock
from app_lab import AppTest, server
from flock import eventually, workload

# It does not finish its requests when it is stopped, and each takes long enough to be open then.
API = """import http.server, os, time
class Api(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    def do_GET(self):
        time.sleep(0.2)
        body = f"{os.environ['NODE_NAME']} {self.headers['X-User']}".encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)
    do_POST = do_GET
http.server.ThreadingHTTPServer(("", int(os.environ["PORT"])), Api).serve_forever()
"""
GREETER = """import os, socket
listener = socket.create_server(("", int(os.environ["PORT"])))
while True:
    with listener.accept()[0] as client:
        client.send(b"hello")
"""
# It keeps one connection to the API, and tries nothing twice.
PAGE = """import http.client, http.server, os, socket
api = http.client.HTTPConnection(os.environ["API"])
def call():
    api.request("POST", "/", headers={"X-User": "ann"})
    answer = api.getresponse().read()
    with socket.create_connection(os.environ["GREETER"].split(":")) as greeter:
        return answer + b" " + greeter.recv(5)
class Page(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        body = call() if self.path == "/call" else b""
        self.send_response(200)
        self.end_headers()
        self.wfile.write(body)
call()
http.server.HTTPServer(("", int(os.environ["PORT"])), Page).serve_forever()
"""
READER = """apiVersion: covey.dev/v1
kind: Settings
spec: {env: [{name: DIARY, value: "${service:diary/http}"}]}
"""
HTTP = {"httpGet": {"path": "/"}, "timeoutSeconds": 30}


def python(name, program, probe, port=0, **spec):
    return {f"apps/shop/{name}.yaml": workload(
        name, ["/usr/bin/python3", "-c", program], data="scratch",
        ports=[{"name": "main", "port": port}], readinessProbe=probe, **spec)}


class ServiceAddress(AppTest):
    def host_of(self, name):
        return getattr(self.flock, self.pi1.instances(name)[f"{name}.0"]["node"])

    def deploy_shop(self):
        """Returns the API's Pi, and the other, which has the page."""
        self.pull()
        self.flock.apply(python("api", API, HTTP) | python("greeter", GREETER, {"tcpSocket": {}}))
        home = self.host_of("api")
        other = self.flock.other(home)
        # Each case gets a new process, because the proxy closes a connection that stays idle.
        self.flock.apply(python(
            "page", PAGE, HTTP, 8090, nodeSelector={"covey.dev/node": other.name},
            updateStrategy={"order": "StopFirst"},
            env=[{"name": "CASE", "value": self.id()},
                 {"name": "API", "value": "${service:api/main}"},
                 {"name": "GREETER", "value": "${service:greeter/main}"}]))
        self.url = f"http://{flock.ADDRESS[other.name]}:8090/call"
        self.assertEqual(self.call(), f"{home.name} ann hello")
        return home, other

    def call(self):
        """It bypasses the virtual IP, whose failover is not under test."""
        done = self.flock.inside("client", "curl", "-sS", "-m", "60", "--noproxy", "*", self.url,
                                 check=False)
        return done.stdout + done.stderr

    @contextlib.contextmanager
    def calling(self, pi):
        """No call may fail meanwhile, and the page on @pi must keep its process."""
        answers, done = set(), threading.Event()
        before = pi.instances("page")["page.0"]

        def call():
            while not done.is_set():
                answers.add(self.call())

        thread = threading.Thread(target=call)
        thread.start()
        try:
            yield
        finally:
            done.set()
            thread.join()
        self.assertLessEqual(answers, {"pi1 ann hello", "pi2 ann hello"})
        page = pi.instances("page")["page.0"]
        self.assertEqual((page["pid"], page["restarts"]), (before["pid"], before["restarts"]))

    def await_move(self, old, new):
        eventually(lambda: not any(name.startswith("api.") for name, _ in old.processes()),
                   "the API has not moved", flock.WAIT_S + 60)
        self.assertEqual(self.call(), f"{new.name} ann hello")

    def test_a_drain_fails_no_call(self):
        home, other = self.deploy_shop()
        self.assertIn(":15005", other.text("routes"))
        with self.calling(other):
            self.flock.must(home, "drain")
            self.await_move(home, other)
            self.flock.must(home, "undrain")
            self.await_move(other, home)

    def test_a_restart_and_a_reboot_fail_no_call(self):
        home, other = self.deploy_shop()
        with self.calling(other):
            self.flock.must(other, "restart", "api")
            self.flock.must(other, "restart", "greeter")
            home.process.send_signal(signal.SIGPWR)
            home.process.wait(flock.WAIT_S)
            self.flock.power_off(home)
            self.await_move(home, other)
            self.flock.power_on(home)
            self.await_move(other, home)

    def test_a_pushed_app_with_data_has_one_too(self):
        self.push("diary", {"Procfile": "web: touch ~/db; python3 serve\n", **server("one")})
        self.push("reader", {"Procfile": "web: python3 serve\n", **server("one")})
        self.pull()
        self.flock.apply({"apps/reader/settings.yaml": READER})
        address = self.get("reader", "/DIARY")  # the verdict must have waited for the restart
        self.assertRegex(address, r"^one 127\..*:15005$")
        pid = self.pi1.instances("reader")["reader.0"]["pid"]
        self.flock.must(self.pi1, "data", "move", "diary",
                        self.flock.other(self.host_of("diary")).name)
        self.flock.settle()
        self.assertEqual(self.get("reader", "/DIARY"), address)
        self.assertEqual(self.pi1.instances("reader")["reader.0"]["pid"], pid)

        self.push("early", {"Procfile": "web: false\n"}, succeeds=False)
        self.shell("config", "early", "set", "DIARY=${service:diary/http}", check=False)
        script = "curl -sS --noproxy '*' $DIARY/A; echo $DIARY"
        for app in ("reader", "early"):
            done = self.shell("run", app, "sh", "-c", script, input="")
            self.assertEqual(done.stdout, f"one None{address.split()[1]}\n", done.stderr)
        self.shell("destroy", "early", "--yes")

    def test_no_stable_address_makes_a_replica_outlast_its_clients(self):
        self.pull()
        written = (self.flock.desired / "cluster.yaml").read_text()
        self.flock.apply({"cluster.yaml": written.replace("    serviceAddress: Stable\n", ""),
                          "apps/shop/page.yaml": None})
        home, other = self.deploy_shop()
        pid = other.instances("page")["page.0"]["pid"]
        self.flock.must(home, "drain")
        eventually(lambda: other.instances("page")["page.0"]["pid"] != pid,
                   "the page was not restarted")
        self.assertIn("api.0", dict(home.processes()))
        self.flock.must(home, "undrain")
        self.flock.settle()

    def test_visitors_get_a_page_while_the_pi_is_off(self):
        """Its name comes last, because replicas move back at some time after it."""
        self.push("notes", {"Procfile": "web: touch ~/db; python3 serve\n", **server("one")})
        home = self.host_of("notes")
        other = self.flock.other(home)
        self.flock.hand_to(other)
        self.flock.settle()

        home.kill()
        eventually(lambda: other.member(home.name)["state"] == "dead", other.headline)
        self.expect("notes", "/x", "one None")

        self.flock.power_off(home)
        eventually(lambda: "<h1>notes is down</h1>" in
                   self.get("notes", "/", "-H", "Accept: text/html,*/*"), "there is no page")
        self.assertRegex(self.get("notes", "/", "-w", "%{http_code}"), "The app is down.*\n503$")
        self.flock.power_on(home)
        self.expect("notes", "/x", "one None")


if __name__ == "__main__":
    flock.main()
