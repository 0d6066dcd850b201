"""defaults.updateOrder: the old version serves until the new one is ready, and a change that
restarts nothing goes to one replica at a time."""

import json
import select
import socket
import subprocess
import sys
from pathlib import Path

import flock

CLUSTER = flock.CLUSTER

# Answers with its version and its file. What else it does is in its environment.
SERVER = """
import http.server, os, signal, time, urllib.request
env = os.environ.get
def read(*_):
    global text
    text = open(env("CONFIG_DIR") + "/conf").read()
    if text == "bad":
        os._exit(1)
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        body = f"{env('VERSION')} {text}".encode()
        if env("UPSTREAM"):
            body = urllib.request.urlopen("http://" + env("UPSTREAM")).read()
        self.send_response(200)
        self.end_headers()
        self.wfile.write(body)
    def log_message(self, *_):
        pass
signal.signal(signal.SIGHUP, read)
read()
if env("WRITES"):
    open(env("HOME") + "/data", "w").close()
while env("GATE") and not os.path.exists(env("GATE")):
    time.sleep(0.05)
http.server.ThreadingHTTPServer.request_queue_size = 64
http.server.HTTPServer.server_bind = http.server.socketserver.TCPServer.server_bind
http.server.ThreadingHTTPServer(("", int(env("OWN") or env("PORT"))), Handler).serve_forever()
"""

ECHO = """
import os, socket
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
s.bind(("", int(os.environ["PORT"])))
while True:
    s.sendto(os.environ["VERSION"].encode(), s.recvfrom(16)[1])
"""

# Asks until its input ends, and prints each answer that differs from the one before.
CLIENT = """
import select, sys, urllib.request
last = None
opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
while not select.select([sys.stdin], [], [], 0.02)[0]:
    try:
        answer = opener.open(sys.argv[1], timeout=30).read().decode()
    except OSError as error:
        answer = f"failed: {error}"
    if answer != last:
        print(answer, flush=True)
    last = answer
"""

PROBE = {"httpGet": {"path": "/", "port": "http"}, "periodSeconds": 1, "timeoutSeconds": 10}


def server(name, port, version, conf="good", env=None, **spec):
    spec.setdefault("readinessProbe", PROBE)
    spec = {field: value for field, value in spec.items() if value is not None}
    values = {"VERSION": str(version), **(env or {})}
    return {f"apps/web/{name}.yaml": flock.workload(
        name, ["python3", "-c", SERVER], listen="all", ports=[{"name": "http", "port": port}],
        env=[{"name": key, "value": value} for key, value in values.items()],
        files=[{"path": "conf", "content": conf, "onChange": "Signal"}], **spec)}


class StartFirst(flock.FlockTest):
    @classmethod
    def prepare(cls):
        cls.flock.apply({"cluster.yaml": CLUSTER, "apps/web/vip.yaml": flock.VIP})
        cls.address = cls.pi1.vip()["address"].partition("/")[0]

    def good(self, files):
        commit = self.flock.push(files)
        flock.eventually(lambda: all(pi.commit().get("commit") == commit and
                                     pi.commit().get("health") == "good" for pi in self.flock.pis),
                         lambda: [pi.headline() for pi in self.flock.pis], 2 * flock.WAIT_S)

    def running(self, name):
        """The processes of a workload, as a sorted list of (version, pid)."""
        found = []
        for pi in self.flock.pis:
            for instance, pid in pi.processes():
                try:
                    variables = Path(f"/proc/{pid}/environ").read_text().split("\0")
                except OSError:
                    continue  # it has just ended
                found += [(v[8:], pid) for v in variables
                          if v.startswith("VERSION=") and instance.startswith(name + ".")]
        return sorted(found)

    def await_versions(self, name, *versions):
        flock.eventually(lambda: [v for v, _ in self.running(name)] == list(versions),
                         lambda: self.running(name), 2 * flock.WAIT_S)

    def await_port(self, name, port):
        flock.eventually(lambda: self.pi1.instances(name)[name + ".0"]["ports"].get("http") == port,
                         lambda: self.pi1.instances(name), 2 * flock.WAIT_S)

    def host(self, name):
        return next(pi for pi in self.flock.pis
                    if any(instance == name + ".0" for instance, _ in pi.processes()))

    def ask(self, port):
        """Starts a client of the virtual IP. Returns a function that lists its answers so far."""
        url = f"http://{self.address}:{port}/"
        flock.eventually(lambda: self.flock.inside("client", "curl", "-sf", "--noproxy", "*", "-m",
                                                   "5", url, check=False).stdout, "no answer")
        log = self.flock.folder / f"answers-{port}"
        with open(log, "w") as output:
            client = subprocess.Popen(["ip", "netns", "exec", f"{self.flock.prefix}-client",
                                       sys.executable, "-c", CLIENT, url],
                                      stdin=subprocess.PIPE, stdout=output)
        self.addCleanup(client.communicate, timeout=flock.WAIT_S)
        flock.eventually(log.read_text, "the client prints nothing")
        return lambda: log.read_text().splitlines()

    def await_answers(self, answers, *expected):
        flock.eventually(lambda: answers()[-1] == expected[-1], answers, 2 * flock.WAIT_S)
        self.assertEqual(answers(), list(expected))

    def test_one_replica_serves_through_bad_pushes_and_a_restart_of_agentd(self):
        def web(version, conf="good", **env):
            return server("web", 8081, version, conf, env, data="scratch")

        self.good(web(1))
        answers = self.ask(8081)
        first = self.running("web")
        pi = self.host("web")
        gate = pi.state / "instances/web.0/gate"
        # The old process gets neither the file nor the signal of a version that exits.
        self.flock.push(web(2, "bad"))
        flock.eventually(lambda: pi.has_event("web.0 exited with code 1"), pi.events)
        self.flock.push(web(3, "three", GATE=str(gate)))
        self.await_versions("web", "1", "3")
        pi.kill()
        pi.start()
        self.flock.push(web(4, "four", GATE=str(gate)))
        self.await_versions("web", "1", "4")
        self.assertEqual(self.running("web")[:1], first)
        gate.touch()
        self.await_versions("web", "4")
        self.await_port("web", 8081)
        self.await_versions("web", "4")
        self.await_answers(answers, "1 good", "4 four")

    def test_without_a_probe_the_new_version_must_listen(self):
        def bare(version, **env):
            return server("bare", 8082, version, env=env, data="scratch", readinessProbe=None)

        self.good(bare(1))
        answers = self.ask(8082)
        gate = self.host("bare").state / "instances/bare.0/gate"
        self.flock.push(bare(2, GATE=str(gate)))
        flock.eventually(lambda: "does not listen" in json.dumps(self.pi1.instances("bare")),
                         lambda: self.pi1.instances("bare"))
        gate.touch()
        self.await_versions("bare", "2")
        self.await_answers(answers, "1 good", "2 good")

    def test_the_old_version_serves_again_when_the_new_one_exits(self):
        self.good(server("spare", 8088, 1, data="scratch"))
        first = self.running("spare")
        pi = self.host("spare")
        never_ready = server("late", 8089, 1, env={"GATE": "/nonexistent"})  # delays the verdict
        self.flock.push({**server("spare", 8088, 2, data="scratch"), **never_ready})
        flock.eventually(lambda: pi.has_event("spare.0 was handed over"), pi.events)
        flock.kill_all([pid for version, pid in self.running("spare") if version == "2"])
        flock.eventually(lambda: pi.has_event("spare.0 is served by its previous"), pi.events)
        self.good({**server("spare", 8088, 1, data="scratch"), **dict.fromkeys(never_ready)})
        flock.eventually(lambda: self.running("spare") == first, lambda: self.running("spare"))

    def test_a_udp_port_without_a_number_is_switched(self):
        def echo(version):
            return {"apps/web/echo.yaml": flock.workload(
                "echo", ["python3", "-c", ECHO], listen="all", data="scratch",
                ports=[{"name": "echo", "protocol": "UDP"}],
                env=[{"name": "VERSION", "value": version}])}

        def answer():
            client.sendto(b"?", (self.address, 7007))
            return client.recv(16) if select.select([client], [], [], 0.2)[0] else None

        client = self.flock.socket("client", socket.AF_INET, socket.SOCK_DGRAM)
        ports = "solo, ports: [{port: 7007, protocol: UDP, workload: echo}]"
        self.good({**echo("1"), "apps/web/vip.yaml": flock.VIP.replace("solo", ports)})
        flock.eventually(lambda: answer() == b"1", "no answer")
        pi = self.host("echo")
        self.flock.push(echo("2"))
        flock.eventually(lambda: answer() == b"2", "the client stays with the old version")
        self.assertTrue(pi.has_event("echo.0 was handed over"))

    def test_a_program_that_ignores_its_port_is_stopped_first(self):
        self.good(server("deaf", 8083, 1, env={"OWN": "8083"}, data="scratch"))
        self.good(server("deaf", 8083, 2, env={"OWN": "8083"}, data="scratch"))
        self.await_versions("deaf", "2")
        self.assertTrue(self.host("deaf").has_event("deaf.0 does not listen on $PORT"))

    def test_a_kept_folder_has_one_process_unless_the_workload_opts_in(self):
        def notes(version, **spec):
            return server("notes", 8084, version, env={"WRITES": "1"}, **spec)

        self.good(notes(1))
        pi = self.host("notes")
        flock.eventually(lambda: "notes.0" in [claim["instance"] for claim in pi.status()["data"]],
                         pi.status)
        self.good(notes(2))
        self.assertFalse(pi.has_event("notes.0 was handed over"))
        self.good(notes(3, updateStrategy={"order": "StartFirst"}))
        self.assertTrue(pi.has_event("notes.0 was handed over"))

    def test_a_dependent_moves_to_the_new_version_before_the_old_one_stops(self):
        self.good({**server("api", 8085, 1, data="scratch"),
                   **server("front", 8086, 1, env={"UPSTREAM": "${service:api/http}"},
                            data="scratch")})
        answers = self.ask(8086)
        self.good(server("api", 8085, 2, data="scratch"))
        flock.eventually(lambda: "2 good" in answers(), answers, 2 * flock.WAIT_S)
        self.assertEqual(answers(), ["1 good", "2 good"])

    def test_a_reload_stops_at_the_first_replica_that_fails(self):
        def pool(conf):
            return server("pool", 8087, 1, conf, replicas=2, updateStrategy={"order": "StopFirst"})

        def files():
            return sorted(path.read_text() for pi in self.flock.pis
                          for path in (pi.run / "files").glob("pool.*/conf"))

        self.good(pool("one"))
        before = self.running("pool")
        self.good(pool("two"))
        self.assertEqual((files(), self.running("pool")), (["two", "two"], before))
        commit = self.flock.push(pool("bad"))
        flock.eventually(lambda: any(c["commit"] == commit and c["state"] == "failed"
                                     for c in self.pi1.items("history")), self.pi1.headline,
                         2 * flock.WAIT_S)
        flock.eventually(lambda: files() == ["two", "two"] and len(self.running("pool")) == 2,
                         files)
        self.assertEqual(len(set(before) & set(self.running("pool"))), 1)
        self.flock.write(pool("two"))  # for the next test's push


if __name__ == "__main__":
    flock.main()
