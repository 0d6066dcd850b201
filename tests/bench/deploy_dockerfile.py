"""tests/bench/deploy --dockerfile: one line of an app with a Dockerfile changes. The peer is podman
build and a restart by hand. Its base has Debian's Python, about as large as a slim image."""

import argparse
import subprocess
import sys
from pathlib import Path

from images import ROOT, Bench, flock, images, time_until
from report import SMOKE, Report, median, parse_options, run_main

ALLOWANCE_S = 3
PYTHON = Path(sys.executable).resolve()
DOCKERFILE = f"""FROM scratch
ADD base.tar /
WORKDIR /app
COPY requirements.txt .
RUN mkdir /packages && cp requirements.txt /packages
COPY app.py .
EXPOSE 80
CMD ["{PYTHON}", "app.py"]
"""
APP = """import signal, socket, sys
signal.signal(signal.SIGTERM, lambda *_: sys.exit())
server = socket.create_server(("", 80))
while True:
    with server.accept()[0] as link:
        link.recv(4096)
        link.sendall(b"HTTP/1.0 200 OK\\r\\n\\r\\nVERSION")
"""


def make_base() -> bytes:
    layer = images.Layer().program(str(PYTHON), str(PYTHON))
    layer.entries.update(images.base().entries)
    for path in Path("/usr/lib", PYTHON.name).rglob("*"):
        if path.is_file():
            layer.add(str(path), path.read_bytes(), mode=0o644)
    return layer.archive


class Deploy(Bench):
    def serves(self, version: str) -> bool:
        try:
            return self.get("app") == version
        except flock.NoAnswer:
            return False

    def serves_by_hand(self, version: str) -> bool:
        return self.flock.inside("client", "curl", "-s", "--noproxy", "*", "http://127.0.0.1/",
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
        folder = self.commit("app", {"Dockerfile": DOCKERFILE, "requirements.txt": ""})
        (folder / "base.tar").write_bytes(make_base())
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
                   "s", goal=median(theirs) + ALLOWANCE_S, peer=median(theirs), samples=ours)


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("--dockerfile", action="store_true")
    parser.add_argument("--quick", action="store_true")
    parser.add_argument("--json")
    parser.add_argument("--build", required=True)
    options = parse_options(parser)
    flock.programs = flock.for_every_user(Path(options.build, "bin").resolve())
    flock.leases = flock.SLOW_TIMERS if SMOKE else ""
    report = Report("deploy", ROOT)
    Deploy.rounds = 1 if SMOKE else 3 if options.quick else 9
    try:
        Deploy.setUpClass()
        Deploy().measure(report)
    finally:
        Deploy.doClassCleanups()
    return report.end("podman", options.json)


if __name__ == "__main__":
    run_main("tests/bench/deploy", main, AssertionError)
