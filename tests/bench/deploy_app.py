"""The part of tests/bench/deploy in which an app is pushed from its own repository.

Neither push goes through ssh, which would cost both the same. Each time ends when the verdict is
there and the new version answers."""

import contextlib
import os
import re
import shutil
import subprocess
import threading
import time
from pathlib import Path

import deploy_neighbours
from flock import ROOT, Failed, await_true
from report import median

SSH = """#!/bin/sh
cd {state} && exec {agentctl} --socket {socket} shell -- "$2"
"""


class App:
    def __init__(self, flock):
        self.flock = flock
        self.pi = flock.pis["pi1"]
        self.own = Path(flock.disk, "shop")
        self.ca = Path(flock.disk, "ca.crt")
        self.agentctl = [f"{flock.bin}/agentctl", "--socket", f"{self.pi.run_dir}/agent.sock"]
        self.ssh = Path(flock.disk, "ssh")
        self.ssh.write_text(SSH.format(state=Path(self.pi.disk, "state"), agentctl=self.agentctl[0],
                                       socket=self.agentctl[2]))
        self.ssh.chmod(0o755)
        os.environ.update(GIT_SSH_COMMAND=str(self.ssh), GIT_SSH_VARIANT="simple")
        self.address = None

    def inside(self, host, *command):
        return subprocess.run(["ip", "netns", "exec", f"{self.flock.lab.prefix}-{host}", *command],
                              capture_output=True, text=True, check=False)

    def git(self, folder, *words):
        return self.flock.git("-C", str(folder), *words)

    def get(self, name="shop"):
        return self.inside("client", "curl", "-sf", "-m", "5", "--noproxy", "*", "--cacert",
                           self.ca, "--resolve", f"{name}.local:443:{self.address}",
                           f"https://{name}.local/").stdout

    def start(self):
        """Returns the seconds from the first of the two commands until the app answers."""
        self.own.mkdir()
        Path(self.flock.work).mkdir()
        shutil.copy(Path(ROOT, "provisioning/catalog/c/src/hello.c"), self.own)
        (self.own / "Makefile").write_text("hello: hello.c\n")
        self.git(self.own, "init", "-q", "-b", "main")
        self.git(self.own, "add", ".")
        self.git(self.own, "commit", "-q", "-m", "first")
        began = time.monotonic()
        done = self.inside("pi1", *self.agentctl, "bootstrap", "--yes")
        if done.returncode != 0:
            raise Failed(f"agentctl bootstrap: {done.stderr}")
        self.git(self.own, "push", "covey@pi1:shop.git", "main")
        self.address = re.search(r"\d+(\.\d+){3}", done.stdout)[0]
        url = f"http://{self.flock.lab.address('pi1')}:8800/ca.crt"
        await_true(60, "the cluster's CA", lambda: self.inside(
            "client", "curl", "-sfo", self.ca, "--noproxy", "*", url).returncode == 0)
        await_true(60, "the app's answer over HTTPS", lambda: "Hello" in self.get())
        seconds = time.monotonic() - began
        self.git(self.flock.disk, "clone", "-q", "covey@pi1:flock.git", self.flock.work)
        return seconds

    def commit(self, folder, word):
        source = Path(folder, "hello.c")
        source.write_text(re.sub(r"\\n\w+ from", rf"\\n{word} from", source.read_text()))
        self.git(folder, "commit", "-q", "-a", "-m", word)

    def change(self, folder, repository, word):
        self.commit(folder, word)
        began = time.monotonic()
        self.git(folder, "push", f"covey@pi1:{repository}", "main")
        await_true(60, f"the version that was pushed to {repository}", lambda: word in self.get())
        return time.monotonic() - began

    @contextlib.contextmanager
    def load(self, results):
        stop = threading.Event()

        def ask():
            while not stop.wait(0.05):
                results.append(" from " in self.get())

        thread = threading.Thread(target=ask)
        thread.start()
        try:
            yield
        finally:
            stop.set()
            thread.join()


def measure(report, flock, count):
    app = App(flock)
    report.add("from no commit to an app over HTTPS: bootstrap, and one push", app.start(), "s")
    own, cluster, requests = [], [], []
    with app.load(requests):
        for n in range(count):
            own.append(app.change(app.own, "shop.git", f"own{n}"))
            app.git(flock.work, "pull", "-q")
            copy = Path(flock.work, "apps/shop/src")
            cluster.append(app.change(copy, "flock.git", f"cluster{n}"))
    report.add("a push of the app (peer: of the cluster's repository)", median(own), "s",
               median(cluster) + 0.5, median(cluster), own)
    report.add(f"  failed HTTPS requests of {len(requests)}", requests.count(False), "", 0)
    deploy_neighbours.measure(report, app, count)
