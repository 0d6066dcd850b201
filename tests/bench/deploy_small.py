"""The part of tests/bench/deploy in which one line of a Flask app and of an Express app changes.

The Pis have no internet. The packages are fetched once on this machine, and the client's host
serves them for the first push only, so a later push that needed them would fail."""

import contextlib
import json
import os
import signal
import subprocess
import sys
import time
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import urlparse

from deploy_app import App
from flock import Failed, Flock, await_true
from report import Report, median

MIRROR_PORT = 8000
HAND_PORT = 8001
POLL_S = 0.02
FLASK = """import flask
app = flask.Flask(__name__)
app.add_url_rule("/", "home", lambda: "VERSION")
"""
EXPRESS = """const app = require("express")()
app.get("/", (request, response) => response.send("VERSION"))
app.listen(process.env.PORT)
"""


def call(folder: Path, *command: str | Path) -> None:
    subprocess.run(command, cwd=folder, check=True, stdout=subprocess.DEVNULL)


def prepare_flask(folder: Path, mirror: Path, url: str) -> list[str]:
    """Writes the app's list of packages, fills @mirror, and returns the command by hand."""
    venv = folder.with_name("venv")
    call(mirror, "/usr/bin/python3", "-m", "venv", venv)
    call(mirror, venv / "bin/pip", "download", "--quiet", "flask", "gunicorn")
    call(mirror, venv / "bin/pip", "install", "--quiet", "--no-index", "-f", ".",
         "flask", "gunicorn")
    (folder / "requirements.txt").write_text(
        f"--no-index\n--trusted-host {urlparse(url).netloc}\n--find-links {url}\nflask\ngunicorn\n")
    return [str(venv / "bin/gunicorn"), "--threads", "64", "app:app"]


def prepare_express(folder: Path, mirror: Path, url: str) -> list[str]:
    (folder / "package.json").write_text('{"scripts": {"start": "node app.js"}}\n')
    (folder / ".gitignore").write_text("node_modules\n")
    call(folder, "npm", "install", "--no-audit", "--no-fund", "express")
    lock = json.loads((folder / "package-lock.json").read_text())
    wanted = set()
    for path, package in lock["packages"].items():
        if path:
            name = path.rpartition("node_modules/")[2]
            wanted.add(f"{name}@{package['version']}")
            file = name.lstrip("@").replace("/", "-")
            package["resolved"] = f"{url}{file}-{package['version']}.tgz"
    call(mirror, "npm", "pack", "--silent", "--prefer-offline", *sorted(wanted))
    (folder / "package-lock.json").write_text(json.dumps(lock))
    (folder / "node_modules").rename(folder.with_name("node_modules"))  # for the clone by hand
    return ["npm", "start"]


@contextlib.contextmanager
def serve_mirror(flock: Flock, mirror: Path) -> Iterator[None]:
    server = flock.lab.start("client", sys.executable, "-m", "http.server", str(MIRROR_PORT),
                             cwd=mirror, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    try:
        yield
    finally:
        server.kill()
        server.wait()


def list_files(flock: Flock) -> dict[str, dict[int, int]]:
    """For each Pi, the bytes on the disk by inode of its builds, caches and repositories."""
    found: dict[str, dict[int, int]] = {}
    for name, pi in flock.pis.items():
        found[name] = {}
        for folder, _, files in os.walk(Path(pi.disk, "state")):
            for path in (folder, *(os.path.join(folder, file) for file in files)):
                with contextlib.suppress(FileNotFoundError):
                    info = os.lstat(path)
                    found[name][info.st_ino] = info.st_blocks * 512
    return found


class ByHand:
    """git pull and a restart, in a clone whose packages are installed."""

    def __init__(self, own: Path, command: list[str]) -> None:
        self.clone, self.command = own.with_name(own.name + "-by-hand"), command
        call(own, "git", "clone", "-q", own, self.clone)
        self.process = self.start()

    def start(self) -> subprocess.Popen[bytes]:
        env = {**os.environ, "PORT": str(HAND_PORT),
               "GUNICORN_CMD_ARGS": f"--bind 127.0.0.1:{HAND_PORT}"}
        return subprocess.Popen(self.command, cwd=self.clone, env=env, start_new_session=True,
                                stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def stop(self) -> None:
        os.killpg(self.process.pid, signal.SIGTERM)
        self.process.wait()

    def await_version(self, version: str) -> None:
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

        def answers() -> bool:
            with opener.open(f"http://127.0.0.1:{HAND_PORT}/", timeout=5) as page:
                return bool(page.read().decode() == version)

        await_true(60, "the app that was started by hand", answers, POLL_S)

    def deploy(self, version: str) -> float:
        began = time.monotonic()
        call(self.clone, "git", "pull", "-q")
        self.stop()
        self.process = self.start()
        self.await_version(version)
        return time.monotonic() - began


def push(app: App, own: Path, version: str) -> float:
    """Returns the seconds until the version is served, which is before the push ends."""
    began = time.monotonic()
    with subprocess.Popen(["git", "push", f"covey@pi1:{own.name}.git", "main"], cwd=own,
                          stderr=subprocess.PIPE, text=True) as git:
        await_true(300, f"{version} of {own.name}",
                   lambda: app.get(own.name) == version or git.poll(), POLL_S)
        seconds = time.monotonic() - began
        said = git.communicate()[1]
    if git.returncode != 0:
        raise Failed(f"the push of {own.name}: {said}")
    return seconds


def measure(report: Report, app: App, count: int) -> None:
    flock = app.flock
    mirror = Path(flock.disk, "mirror")
    mirror.mkdir()
    url = f"http://{flock.lab.address('client')}:{MIRROR_PORT}/"
    for name, file, source, prepare in (("Flask", "app.py", FLASK, prepare_flask),
                                        ("Express", "app.js", EXPRESS, prepare_express)):
        own = Path(flock.disk, name, name.lower())
        own.mkdir(parents=True)
        command = prepare(own, mirror, url)
        app.git(own, "init", "-q", "-b", "main")
        times, peers, sizes = [], [], []
        with contextlib.ExitStack() as cleanup:
            for number in range(count + 1):
                version = f"version {number}"
                (own / file).write_text(source.replace("VERSION", version))
                app.git(own, "add", ".")
                app.git(own, "commit", "-q", "-m", version)
                if number == 0:
                    with serve_mirror(flock, mirror):
                        push(app, own, version)
                    by_hand = ByHand(own, command)
                    cleanup.callback(by_hand.stop)
                    by_hand.await_version(version)
                    continue
                before = list_files(flock)
                times.append(push(app, own, version))
                sizes.append(max(
                    sum(size for inode, size in files.items() if inode not in before[pi])
                    for pi, files in list_files(flock).items()) / (1 << 20))
                peers.append(by_hand.deploy(version))
        report.add(f"one line of {name} changed (peer: git pull and a restart)", median(times), "s",
                   median(peers) + 3, median(peers), times)
        report.add("  new files and folders on each Pi", max(sizes), "MiB", 2, None, sizes)
