"""tests/bench/deploy --dockerfile: one line of an app with a Dockerfile changes. The peer is podman
build and a restart by hand. Its base has Debian's Python, as a slim image does."""

import argparse
import http.client
import socket
import ssl
import subprocess
import time
from pathlib import Path

from images import PODMAN_URL, ROOT, Bench, flock, images, make_large_layer, time_until
from report import SMOKE, Report, median, parse_options, run_main
from test_image_updates import HOST, WITH_TLS, UpdateTest

POLL_S = 0.02
GOAL = 1.25  # times the peer
BASE = f"{HOST}:{WITH_TLS}/base:1"
DOCKERFILE = f"""FROM {BASE}
WORKDIR /app
COPY requirements.txt .
RUN mkdir /packages && cp requirements.txt /packages
COPY app.py .
EXPOSE 80
CMD ["/usr/bin/python3", "app.py"]
"""
APP = """import signal, socket, sys
signal.signal(signal.SIGTERM, lambda *_: sys.exit())
server = socket.create_server(("", 80))
while True:
    with server.accept()[0] as link:
        link.recv(4096)
        link.sendall(b"HTTP/1.0 200 OK\\r\\nContent-Length: 2\\r\\n\\r\\nVERSION")
"""


class Flock(UpdateTest.make):
    card_size = "6G"


class Deploy(Bench, UpdateTest):
    make = Flock
    is_large = False
    link: http.client.HTTPConnection | None = None

    def connect(self) -> http.client.HTTPConnection:
        plain = self.flock.socket("client", socket.AF_INET)
        plain.settimeout(20)
        plain.connect((self.address, 443))
        context = ssl.create_default_context(cafile=self.flock.folder / "ca.crt")
        link = http.client.HTTPConnection("app.local")
        link.sock = context.wrap_socket(plain, server_hostname="app.local")
        return link

    def serves(self, version: str) -> bool:
        """A build yields to all other work, so the client must take little of the processor."""
        time.sleep(POLL_S)
        try:
            if self.link is None or self.link.sock is None:
                self.link = self.connect()
            self.link.request("GET", "/")
            return self.link.getresponse().read().decode() == version
        except (OSError, http.client.HTTPException):
            self.link = None
            return False

    def serves_by_hand(self, version: str) -> bool:
        return self.flock.inside("pi2", "curl", "-s", "--noproxy", "*", PODMAN_URL,
                                 check=False).stdout == version

    def deploy_by_hand(self, folder: Path) -> None:
        self.podman("build", "--isolation=chroot", "--quiet", "--tag", self.name, folder)
        self.podman("rm", "--force", "--ignore", "app")
        self.run_podman("app")

    def time_push(self, folder: Path, version: str) -> float:
        pushes = []
        seconds = time_until(lambda: self.serves(version), lambda: pushes.append(subprocess.Popen(
            ["git", "push", "-q", "covey@pi1:app.git", "main"], cwd=folder,
            stderr=subprocess.DEVNULL)))
        self.assertEqual(pushes[0].wait(), 0)
        return seconds

    def measure(self, report: Report) -> None:
        self.name = "localhost/app"
        self.start_podman_host()
        self.start_tls()
        base = images.Image([images.base(), images.python()])
        self.registry.push("base:1", base.changed(make_large_layer()) if self.is_large else base)
        self.podman("pull", "--tls-verify=false", BASE)
        folder = self.commit("app", {"Dockerfile": DOCKERFILE, "requirements.txt": ""})
        self.push("app", {"app.py": APP})
        self.deploy_by_hand(folder)
        ours, theirs = [], []
        try:
            for version in (f"v{n}" for n in range(self.rounds)):
                self.commit("app", {"app.py": APP.replace("VERSION", version)})
                self.await_all_good()
                ours.append(self.time_push(folder, version))
                self.await_all_good()
                theirs.append(time_until(lambda version=version: self.serves_by_hand(version),
                                         lambda: self.deploy_by_hand(folder)))
        finally:
            self.podman("rm", "--force", "--time=0", "--all")
        report.add("one line of an app with a Dockerfile, until it is served, median", median(ours),
                   "s", goal=GOAL * median(theirs), peer=median(theirs), samples=ours)


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("--dockerfile", action="store_true")
    parser.add_argument("--large", action="store_true")
    parser.add_argument("--quick", action="store_true")
    parser.add_argument("--json")
    parser.add_argument("--build", required=True)
    options = parse_options(parser)
    flock.programs = flock.for_every_user(Path(options.build, "bin").resolve())
    flock.leases = flock.SLOW_TIMERS if SMOKE else ""
    report = Report("deploy", ROOT)
    Deploy.rounds = 1 if SMOKE else 3 if options.quick else 9
    Deploy.is_large = options.large
    try:
        Deploy.setUpClass()
        Deploy().measure(report)
    finally:
        Deploy.doClassCleanups()
    return report.end("podman", options.json)


if __name__ == "__main__":
    run_main("tests/bench/deploy", main, AssertionError)
