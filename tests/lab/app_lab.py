"""The README's path: `agentctl bootstrap`, then apps that are pushed from their own repositories.

    class Site(AppTest):
        def test_it_survives_a_power_cut(self):
            self.push("site", {"index.html": "one"})
            self.flock.power_off(self.pi1)
            self.expect("site", "/", "one")

A script takes the place of sshd. lab.readme goes the same way over a real ssh."""

import os
import shlex
import shutil
import subprocess
from pathlib import Path

import flock
from cluster_yaml import STICKY
from flock import eventually, run
from https_lab import fetch_ca
from test_secret import Flock

# What sshd does for the user covey. FORCED is the command of a key in authorized_keys.
# Commands such as doctor and store add use the network, which must be that of their Pi.
SSH = """#!/bin/sh
pi=${{1#covey@}}
pi=${{pi%.local}}
shift
cd {folder}/$pi/state
export SSH_ORIGINAL_COMMAND="$*"
exec nsenter --net=/run/netns/{prefix}-$pi -- \\
    {programs}/agentctl --socket {run}/$pi/agent.sock shell -- "${{FORCED:-$*}}"
"""
# It answers /NAME with its version and that variable. It has no page at /, as many APIs have not.
SERVER = """import http.server, os
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(404 if self.path == "/" else 200)
        self.end_headers()
        self.wfile.write(f"{version} {{os.environ.get(self.path[1:])}}".encode())
http.server.HTTPServer(("", int(os.environ["PORT"])), Handler).serve_forever()
"""

Files = dict[str, str | None]  # the text by path; None removes the file
Done = subprocess.CompletedProcess[str]


def server(version: str) -> Files:
    """The program of the Procfile "web: python3 serve"."""
    return {"serve": SERVER.format(version=version)}


class AppTest(flock.FlockTest):
    make = Flock
    bootstrapped = True  # whether the first commit is made before prepare()
    address = "10.77.0.240"  # the virtual IP that bootstrap chooses

    @classmethod
    def set_up_cluster(cls) -> None:
        cls.ssh = cls.flock.folder / "ssh"
        cls.ssh.write_text(SSH.format(folder=cls.flock.folder, programs=flock.programs,
                                      run=cls.flock.run_folder, prefix=cls.flock.prefix))
        cls.ssh.chmod(0o755)
        os.environ.update(GIT_SSH=str(cls.ssh), GIT_SSH_VARIANT="simple")
        os.environ.pop("GIT_SSH_COMMAND", None)
        if cls.bootstrapped:
            cls.bootstrap("--yes")
            cls.trust_ca()
            cls.pull()
            written = (cls.flock.desired / "cluster.yaml").read_text()
            cls.flock.apply({"cluster.yaml": written + STICKY})

    @classmethod
    def bootstrap(cls, *words: str, check: bool = True) -> Done:
        return run(*cls.pi1.inside(flock.programs / "agentctl", "--socket",
                                   cls.pi1.run / "agent.sock", "bootstrap", *words),
                   check=check, stdin=subprocess.DEVNULL)

    @classmethod
    def let_sandbox_see_agentctl(cls) -> None:
        # "files" runs agentctl in the app's sandbox, which hides a build below /tmp.
        agentctl = shutil.copy(flock.programs / "agentctl", cls.flock.folder)
        cls.ssh.write_text(cls.ssh.read_text().replace(f"{flock.programs}/agentctl", agentctl))

    @classmethod
    def trust_ca(cls) -> None:
        (cls.flock.folder / "ca.crt").write_text(
            eventually(lambda: fetch_ca(cls.flock, cls.pi1), "the cluster has no CA"))

    @classmethod
    def pull(cls, pi: str = "pi1") -> None:
        """Updates the working copy of flock.git, which Flock.push and Flock.apply commit to."""
        cls.flock.git("pull", "-q", f"covey@{pi}:flock.git", "main")

    def in_cluster(self, *words: str) -> str:
        """What git prints in pi1's flock.git."""
        return self.flock.git(*words, folder=self.pi1.repository).stdout

    def commit(self, app: str, files: Files) -> Path:
        """Commits to the app's own repository, and returns its folder."""
        folder = self.flock.folder / "own" / app
        if not folder.exists():
            self.flock.git("init", "-q", "-b", "main", folder, folder=self.flock.folder)
        self.flock.write(files, folder=folder)
        return folder

    def push(self, app: str, files: Files | None, *words: str, pi: str = "pi1",
             succeeds: bool = True) -> str:
        """Commits @files, if any, and returns what "git push covey@PI:APP.git main" says, which
        waits for the verdict. @words replace "main"."""
        folder = self.flock.folder / "own" / app if files is None else self.commit(app, files)
        done = self.flock.git("push", f"covey@{pi}:{app}.git", *(words or ["main"]), folder=folder,
                              check=False)
        self.assertEqual(done.returncode == 0, succeeds, done.stderr)
        return done.stderr

    def generate_again(self, app: str, spec: str) -> None:
        """Replaces the owner's manifest with a generated one and settings, as the manual says."""
        self.pull()
        self.flock.write({f"apps/{app}/{app}.yaml": None, f"apps/{app}/settings.yaml":
                          f"apiVersion: covey.dev/v1\nkind: Settings\nspec:\n  {spec}\n"})
        self.flock.git("config", "user.name", "lab")
        self.flock.git("config", "user.email", "lab@covey.invalid")
        run(self.agentctl(), "import", self.flock.folder / "own" / app, cwd=self.flock.desired)
        self.flock.git("push", "covey@pi1:flock.git", "HEAD:main")

    def agentctl(self) -> Path:
        return flock.programs / "agentctl"

    def shell(self, *words: str, pi: str = "pi1", **options: object) -> Done:
        """Runs "ssh covey@PI WORDS". It must succeed, unless check=False is given."""
        return run(self.ssh, f"covey@{pi}", *map(shlex.quote, words), **options)

    def config(self, *words: str, **options: object) -> Done:
        return self.shell("config", *words, **options)

    def get(self, app: str, path: str = "/", *curl_options: str) -> str:
        """The body of https://APP.local/PATH as the client gets it, whatever the status is."""
        done = self.flock.inside(
            "client", "curl", "-sS", "-m", "20", "--noproxy", "*", "--cacert",
            self.flock.folder / "ca.crt", "--resolve", f"{app}.local:443:{self.address}",
            *curl_options, f"https://{app}.local{path}", check=False)
        if done.returncode != 0:
            raise flock.NoAnswer(f"https://{app}.local{path}: {done.stderr}")
        return done.stdout

    def expect(self, app: str, path: str, text: str, seconds: float = flock.WAIT_S) -> None:
        """Waits until the app answers with exactly this text."""
        eventually(lambda: self.get(app, path) == text,
                   lambda: f"{app} answers {self.get(app, path)!r}, not {text!r}", seconds)
