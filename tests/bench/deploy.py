"""tests/bench/deploy: rest-api is built from the cluster's repository. See README.md.

Each time starts before git push, or before make, and ends when the new version answers."""

import argparse
import contextlib
import ctypes
import http.client
import re
import shutil
import socket
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import deploy_app
import deploy_small
import flock as flocks
from flock import Failed, await_true
from own_source import use_source
from report import SMOKE, Report, median, parse_options, run_main

MANIFEST = "apps/web/rest-api.yaml"
PORT = 5000
POLL_S = 0.01
PACKAGED = """apiVersion: covey.dev/v1
kind: Workload
metadata: {name: packaged}
spec:
  replicas: 2
  command: [rest-api]
  listen: all
  ports: [{name: http, port: 5001}]
  readinessProbe: {httpGet: {path: /ready, port: http}, periodSeconds: 2, timeoutSeconds: 2}
"""


def say(text):
    print(f"==> {text}", flush=True)


def change_line(folder, version):
    """Makes rest-api serve its description at /VERSION."""
    main = Path(folder, "main.c")
    main.write_text(re.sub(r'"/[\w.]+", openapi,', f'"/{version}", openapi,', main.read_text()))


def is_at_rest(pi):
    """A replica returns to its declared port after an update; the next update waits for that."""
    return len(list(Path(pi.run_dir, "shim").glob("rest-api.*"))) <= 1 and all(
        instance["ports"]["http"] == PORT for instance in pi.own_instances("rest-api"))


class Client:
    def __init__(self, lab):
        self.namespace = f"/run/netns/{lab.prefix}-client"
        self.setns = ctypes.CDLL(None).setns

    def answers(self, address, port, path):
        with open("/proc/thread-self/ns/net", "rb") as own, open(self.namespace, "rb") as there:
            if self.setns(there.fileno(), 0) != 0:
                raise Failed("cannot enter the client's network")
            connection = http.client.HTTPConnection(address, port)
            connection.sock = socket.socket()
            self.setns(own.fileno(), 0)
        with contextlib.closing(connection):
            try:
                connection.sock.settimeout(2)
                connection.sock.connect((address, port))
                connection.request("GET", path)
                reply = connection.getresponse()
                return bool(reply.read()) and reply.status == 200
            except (OSError, http.client.HTTPException):
                return False

    @contextlib.contextmanager
    def load(self, address, results):
        """Meanwhile asks about 100 times a second, each time on a new connection."""
        stop = threading.Event()

        def ask():
            while not stop.wait(POLL_S):
                results.append(self.answers(address, PORT, "/health"))

        thread = threading.Thread(target=ask)
        thread.start()
        try:
            yield
        finally:
            stop.set()
            thread.join()


class Bench:
    def __init__(self, flock):
        self.flock = flock
        self.client = Client(flock.lab)
        self.addresses = {name: flock.lab.address(name) for name in flock.pis}
        self.source = Path(flock.work, "src/rest-api")
        self.round = 0

    def deploy(self, is_new=lambda pi, instance: True):
        """Pushes. Returns the seconds until @is_new holds for a ready replica on each Pi."""
        for pi in self.flock.pis.values():
            await_true(60, f"the end of the last update on {pi.name}", lambda pi=pi: is_at_rest(pi))
        self.flock.commit("a change")
        commit = self.flock.git("rev-parse", "HEAD")
        with ThreadPoolExecutor() as pool:  # git push waits until the commit is good
            began = time.monotonic()
            push = pool.submit(self.flock.push)
            for pi in self.flock.pis.values() if is_new else ():
                await_true(120, f"the new version on {pi.name}", lambda pi=pi: any(
                    is_new(pi, instance) for instance in self.ready(pi, "rest-api")), POLL_S)
            seconds = time.monotonic() - began
            push.result()
        for pi in self.flock.pis.values():
            pi.agentctl("--timeout", "240", "wait", "healthy", f"commit={commit}")
        return seconds

    @staticmethod
    def ready(pi, workload):
        return [i for i in pi.own_instances(workload) if i["state"] == "ready"]

    def results(self):
        return {path for pi in self.flock.pis.values()
                for path in Path(pi.disk, "state/builds/results").iterdir()}

    def use_source(self):
        use_source(Path(self.flock.bin), Path(self.flock.work), "apps/web/rest-api.yaml",
                   "rest-api")
        return self.deploy_version("first")

    def deploy_version(self, version):
        change_line(self.source, version)
        return self.deploy(lambda pi, instance: self.client.answers(
            self.addresses[pi.name], instance["ports"]["http"], f"/{version}"))

    def change_manifest(self):
        self.round += 1
        self.flock.set_env(MANIFEST, "ROUND", self.round)
        return self.deploy(lambda _, instance: b"ROUND=%d" % self.round in Path(
            f"/proc/{instance['pid']}/environ").read_bytes().split(b"\0"))

    def by_hand(self, count):
        """The seconds of make, and of a copy and a restart, on one machine."""
        folder = Path(self.flock.disk, "by-hand")
        shutil.copytree(self.source, folder)
        env = {"PATH": f"{self.flock.bin}:/usr/bin:/bin", "PORT": str(PORT), "LOG_LEVEL": "off"}
        makes, restarts, process = [], [], None
        for n in range(count + 1):
            change_line(folder, f"hand{n}")
            began = time.monotonic()
            subprocess.run(["make", "-j4", "-C", folder], env=env, check=True,
                           stdout=subprocess.DEVNULL)
            made = time.monotonic()
            if process is not None:
                process.terminate()
                process.wait()
            shutil.copy(folder / "rest-api", folder / "installed")
            process = self.flock.lab.start("client", folder / "installed", env=env)
            await_true(20, "rest-api",
                       lambda n=n: self.client.answers("127.0.0.1", PORT, f"/hand{n}"), POLL_S / 5)
            makes.append(made - began)
            restarts.append(time.monotonic() - made)
        process.terminate()
        process.wait()
        return median(makes[1:]), median(restarts[1:])

    def failover(self):
        """One power cut moves a packaged workload, and a version that the other Pi never ran."""
        manifest = Path(self.flock.work, MANIFEST)
        manifest.write_text(manifest.read_text().replace("replicas: 2", "replicas: 1"))
        self.flock.write("apps/web/packaged.yaml", PACKAGED)
        change_line(self.source, "last")
        self.deploy(None)
        dead, alive = sorted(self.flock.pis.values(), key=lambda pi: not self.ready(pi, "rest-api"))
        began, seconds = time.monotonic(), {}
        dead.cut_power()

        def both_moved():
            for workload, replicas in ("rest-api", 1), ("packaged", 2):
                if len(self.ready(alive, workload)) == replicas:
                    seconds.setdefault(workload, time.monotonic() - began)
            return len(seconds) == 2

        await_true(90, f"the workloads on {alive.name}", both_moved, POLL_S)
        return seconds["rest-api"], seconds["packaged"]


def measure(report, flock, count):
    flock.push_example(without=["apps/batch/batch-job.yaml", "apps/web/metrics-app.yaml"])
    bench = Bench(flock)
    say("changes of the manifest of the packaged program")
    packaged = median([bench.change_manifest() for _ in range(count)])
    say("the first build, and make by hand")
    first = bench.use_source()
    make, restart = bench.by_hand(count)

    say("changed lines")
    requests = []
    with bench.client.load(await_true(30, "the virtual IP", flock.vip)[0], requests):
        times = [bench.deploy_version(f"v{n}") for n in range(count)]
    report.add("one line changed, until both replicas serve it", median(times), "s", make + 2,
               make + restart, times)
    report.add(f"  failed requests of {len(requests)}", requests.count(False), "", 0)
    report.add("  the first build", first, "s")

    say("rollbacks")
    before = bench.results()
    versions = ["first", *(f"v{n}" for n in range(count))]
    times = [bench.deploy_version(version) for version in reversed(versions[:-1])]
    report.add("rollback to the previous version", median(times), "s", 1.0, restart, times)
    say("changes of the manifest of the built program")
    times = [bench.change_manifest() for _ in range(count)]
    report.add("a push that changes no source (peer: packaged)", median(times), "s",
               None, packaged, times)
    report.add("  builds for these pushes and the rollbacks", len(bench.results() - before), "", 0)

    say("a power cut")
    built, packaged = bench.failover()
    report.add("failover of a built workload (peer: packaged)", built, "s", packaged + 0.1,
               packaged)
    report.notes.append(f"By hand, make takes {make:.2f} s, and a copy and a restart of one "
                        f"replica {restart:.3f} s. Covey's two Pis share this machine's cores.")


def main():
    parser = argparse.ArgumentParser(prog="tests/bench/deploy")
    parser.add_argument("--quick", action="store_true")
    parser.add_argument("--json", metavar="FILE")
    parser.add_argument("--build", required=True)
    parser.add_argument("--keep", action="store_true")
    parser.add_argument("--small", action="store_true")
    options = parse_options(parser)
    report = Report("deploy", flocks.ROOT)
    count = 1 if SMOKE else 2 if options.quick else 9
    config = "lease_min: 4s\n" if SMOKE else ""
    if options.small:
        with flocks.Flock("bench-deploy", options.build, options.keep, config=config) as flock:
            app = deploy_app.App(flock)
            app.start()
            deploy_small.measure(report, app, count)
        return report.end("by hand", options.json)
    with flocks.Flock("bench-deploy", options.build, options.keep, config=config) as flock:
        measure(report, flock, count)
    say("an app's own repository, on a new cluster")
    with flocks.Flock("bench-deploy", options.build, options.keep, config=config) as flock:
        deploy_app.measure(report, flock, count)
    return report.end("by hand", options.json)


if __name__ == "__main__":
    run_main("tests/bench/deploy", main, (Failed, subprocess.CalledProcessError))
