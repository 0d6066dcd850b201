"""From a cluster without a commit to apps that are pushed from their own repositories.
lab.readme does the same over a real ssh."""

import contextlib
import os
import re
import shlex
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import flock
from flock import ROOT, eventually, run
from https_lab import fetch_ca
from test_secret import Flock

ADDRESS = "10.77.0.239"
# What sshd does for the user covey. FORCED is the command of a key in authorized_keys.
SSH = """#!/bin/sh
pi=${{1#covey@}}
shift
cd {folder}/$pi/state
export SSH_ORIGINAL_COMMAND="$*"
exec {programs}/agentctl --socket {run}/$pi/agent.sock shell -- "${{FORCED:-$*}}"
"""
# It has no page at /, as many APIs have not.
SERVER = """import http.server, os
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(404 if self.path == "/" else 200)
        self.end_headers()
        self.wfile.write(f"{version} {{os.environ.get(self.path[1:])}}".encode())
http.server.HTTPServer(("", int(os.environ["PORT"])), Handler).serve_forever()
"""
PROCFILE = """web: MODE=$(cat ~/mode) python3 serve
release: echo new > ~/mode
worker: test -e serve && test -e ~/mode && exec sleep 1d
"""


def server(version: str) -> dict[str, str]:
    return {"serve": SERVER.format(version=version)}


def find_sleepers(seconds: str) -> list[int]:
    found = []
    for path in Path("/proc").glob("[0-9]*/cmdline"):
        with contextlib.suppress(OSError):
            if path.read_bytes() == f"sleep\0{seconds}\0".encode():
                found.append(int(path.parent.name))
    return found


class Apps(flock.FlockTest):
    make = Flock

    @classmethod
    def prepare(cls) -> None:
        cls.ssh = cls.flock.folder / "ssh"
        cls.ssh.write_text(SSH.format(folder=cls.flock.folder, programs=flock.programs,
                                      run=cls.flock.run_folder))
        cls.ssh.chmod(0o755)
        os.environ.update(GIT_SSH=str(cls.ssh), GIT_SSH_VARIANT="simple")
        os.environ.pop("GIT_SSH_COMMAND", None)

    def commit(self, app: str, files: dict[str, str]) -> Path:
        folder = self.flock.folder / "own" / app
        if not folder.exists():
            self.flock.git("init", "-q", "-b", "main", folder, folder=self.flock.folder)
        for path, text in files.items():
            (folder / path).write_text(text)
        self.flock.git("add", "-A", folder=folder)
        self.flock.git("commit", "-q", "--allow-empty", "-m", "a change", folder=folder)
        return folder

    def push(self, app: str, files: dict[str, str] | None, *words: str, pi: str = "pi1",
             succeeds: bool = True) -> str:
        folder = self.flock.folder / "own" / app if files is None else self.commit(app, files)
        done = self.flock.git("push", f"covey@{pi}:{app}.git", *(words or ["main"]), folder=folder,
                              check=False)
        self.assertEqual(done.returncode == 0, succeeds, done.stderr)
        return done.stderr

    def config(self, *words: str, **options: object) -> subprocess.CompletedProcess[str]:
        return run(self.ssh, "covey@pi1", "config", *map(shlex.quote, words), **options)

    def get(self, app: str, path: str = "/") -> str:
        return self.flock.inside(
            "client", "curl", "-s", "-m", "20", "--noproxy", "*", "--cacert",
            self.flock.folder / "ca.crt", "--resolve", f"{app}.local:443:{ADDRESS}",
            f"https://{app}.local{path}", check=False).stdout

    def expect(self, app: str, path: str, text: str) -> None:
        eventually(lambda: self.get(app, path) == text, lambda: f"{app}: {self.get(app, path)}")

    def in_cluster(self, *words: str) -> str:
        return self.flock.git(*words, folder=self.pi1.repository).stdout

    def bootstrap(self, *words: str) -> subprocess.CompletedProcess[str]:
        return run(*self.pi1.inside(flock.programs / "agentctl", "--socket",
                                    self.pi1.run / "agent.sock", "bootstrap", *words),
                   check=False, stdin=subprocess.DEVNULL)

    def test_1_the_first_commit(self) -> None:
        said = self.push("site", {"index.html": "one", ".env": "hidden"}, succeeds=False)
        self.assertIn("agentctl bootstrap", said)
        self.flock.inside("client", "ip", "address", "add", "10.77.0.240/24", "dev", "wlan0")
        done = self.bootstrap("--yes")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertRegex(done.stdout, f"(?s){ADDRESS}.*DHCP")
        self.assertIn("https://welcome.local/", done.stderr)
        (self.flock.folder / "ca.crt").write_text(
            eventually(lambda: fetch_ca(self.flock, self.pi1), "no CA"))
        eventually(lambda: "cluster runs" in self.get("welcome"), "the page does not answer")
        self.assertIn("has a commit already", self.bootstrap("--yes").stderr)

        self.flock.git("pull", "-q", "covey@pi2:flock.git", "main")
        self.assertTrue((self.flock.desired / "README.md").exists())
        mine, example = ((top / "cluster.yaml").read_text().partition("  nodes:")
                         for top in (self.flock.desired, ROOT / "provisioning/example"))
        self.assertEqual(*([line for line in text[0].splitlines() if "#" not in line
                            and "pool:" not in line] for text in (mine, example)))
        self.assertRegex(mine[2], '(?s)"pi1".*"pi2"')

    def test_2_a_static_site_on_either_pi(self) -> None:
        self.assertIn("site is at https://site.local/", self.push("site", None))
        self.expect("site", "/", "one")
        self.assertNotIn("hidden", self.get("site", "/.env"))
        self.assertEqual(len(self.pi1.instances("site")), 2)
        head = self.in_cluster("rev-parse", "main")
        self.flock.must(self.pi2, "--timeout", "60", "wait", "healthy", f"commit={head.strip()}")
        self.assertIn("runs these files", self.push("site", None, pi="pi2"))
        self.assertEqual(self.in_cluster("rev-parse", "main"), head)
        self.push("site", {"index.html": "two"}, pi="pi2")
        self.expect("site", "/", "two")
        # pi1's branch still stands at this commit.
        said = self.push("site", None, "HEAD~1:refs/heads/main")
        self.assertIn("not in the pushed history", said)
        self.expect("site", "/", "one")
        self.assertEqual(self.in_cluster("rev-list", "--count", "main"), "4\n")

    def test_3_refusals_change_nothing(self) -> None:
        head = self.in_cluster("rev-parse", "main")
        said = self.push("notes", {"notes.txt": ""}, succeeds=False)
        self.assertRegex(said, "(?s)go.mod.*index.html.*cannot tell what to run")
        self.assertIn("HEAD:main", self.push("site", None, "main:other", succeeds=False))
        for app, file, reason in (("My_App", "index.html", "not a valid name"),
                                  ("welcome", "index.html", "Choose another name"),
                                  ("pi2", "index.html", "the name of a Pi"),
                                  ("flok", "cluster.yaml", "push it to flock.git")):
            self.assertIn(reason, self.push(app, {file: flock.CLUSTER}, succeeds=False))
        limited = {**os.environ, "FORCED": "push-only site"}
        for command in ("git-receive-pack 'flock.git'", "git-upload-pack 'site.git'", "config site",
                        "git-receive-pack 'shop.git'", "git-receive-pack 'site/../flock.git'", ""):
            said = run(self.ssh, "covey@pi1", command, env=limited, check=False, input="").stderr
            self.assertIn("may only push to site.git", said)
        self.assertEqual(self.in_cluster("rev-parse", "main"), head)

    def test_4_a_procfile_and_settings(self) -> None:
        self.push("shop", {"Procfile": "web: python3 serve\r\n", **server("v1")})
        self.config("shop", "set", "GREETING=it's \"me\": #1")
        self.config("shop", "seal", "TOKEN", input="sesame\n")
        self.expect("shop", "/GREETING", "v1 it's \"me\": #1")
        self.expect("shop", "/TOKEN", "v1 sesame")
        self.assertNotIn("sesame", self.in_cluster("log", "-p", "main"))
        self.assertNotEqual(self.config("shop", "set", "PORT=1", check=False).returncode, 0)
        self.assertIn("write ${self:home}", self.config("shop", "set", "DB=$HOME/db").stderr)

        said = self.push("shop", {"Procfile": "web: exit 1\n"}, succeeds=False)
        self.assertIn("rolled back", said)
        self.assertIn("the change stays in the settings",
                      self.config("shop", "unset", "DB", check=False).stderr)
        # The failure of one app is none of another's.
        self.assertIn("runs these files", self.push("site", None, "HEAD~1:refs/heads/master"))
        self.expect("shop", "/TOKEN", "v1 sesame")
        self.push("shop", {"Procfile": PROCFILE, **server("v2")})
        self.assertEqual(len(self.pi1.instances("shop-worker")), 1)
        self.expect("shop", "/MODE", "v2 new")
        self.expect("shop", "/TOKEN", "v2 sesame")

    def test_5_an_edited_manifest_stays(self) -> None:
        self.flock.git("pull", "-q", "covey@pi1:flock.git", "main")
        edited = (self.flock.desired / "apps/shop/shop.yaml").read_text() + "# mine\n"
        self.flock.apply({"apps/shop/shop.yaml": edited})
        said = self.push("shop", {"Procfile": PROCFILE.replace("cat", "head")})
        self.assertRegex(said, r"(?s)stays as it is.*\+ .*head")
        self.assertEqual(self.in_cluster("show", "main:apps/shop/shop.yaml"), edited)
        self.assertNotIn("stays as it is", self.push("shop", {"Procfile": PROCFILE}))

    def test_5_pushes_at_the_same_time(self) -> None:
        folder = self.commit("slow", {"Makefile": "a: a.c\n\tsleep 1d\n", "a.c": ""})
        with ThreadPoolExecutor() as pool:
            first = pool.submit(self.flock.git, "push", "covey@pi1:slow.git", "main", folder=folder,
                                check=False)
            overtaken = eventually(lambda: self.pi1.commit().get("next"), "it is not accepted")
            # If the second failed while a Pi still built the first, both would go on with that.
            seconds = f"86400.{os.getpid()}"
            second = pool.submit(self.push, "slow", {"Makefile": f"a: a.c\n\tsleep {seconds}\n"},
                                 "HEAD:master", succeeds=False)

            def prepared() -> set[str]:
                return {(pi.member(other.name) or {}).get("commit", {}).get("next") or overtaken
                        for pi in self.flock.pis for other in self.flock.pis}

            eventually(lambda: overtaken not in prepared(), prepared)
            flock.kill_all(eventually(lambda: find_sleepers(seconds), "no Pi builds the second",
                                      120))  # builds run at idle priority
            second.result()
        self.assertRegex(first.result().stderr, "(?s)a later push.*failed to build")
        self.assertNotEqual(first.result().returncode, 0)

        self.flock.cut()
        self.push("left", {"index.html": "left"}, "-o", "no-wait", "main")
        self.push("right", {"index.html": "right"}, "-o", "no-wait", "main", pi="pi2")
        self.flock.heal()
        eventually(lambda: (self.pi1.member("pi2") or {})["commit"]["state"] == "diverged",
                   self.pi1.headline)
        said = self.push("left", {"index.html": "two"}, succeeds=False)
        commands = re.findall(r"covey:   (git .*)", said.replace(".local:", ":"))
        self.assertEqual(len(commands), 2, said)
        run("sh", "-ec", "\n".join(commands), cwd=self.flock.folder / "own", env={
            **os.environ, **{f"GIT_{who}_{what}": "lab" for who in ("AUTHOR", "COMMITTER")
                             for what in ("NAME", "EMAIL")}})
        self.expect("left", "/", "two")
        self.expect("right", "/", "right")

    def test_6_submodules_need_an_import(self) -> None:
        theme = self.commit("theme", {"style.css": "blue"})
        self.flock.git("-c", "protocol.file.allow=always", "submodule", "add", theme,
                       folder=self.flock.folder / "own/site")
        self.assertIn("agentctl import", self.push("site", {}, succeeds=False))
        self.flock.git("pull", "-q", "covey@pi1:flock.git", "main")
        self.flock.git("config", "user.name", "lab")
        self.flock.git("config", "user.email", "lab@covey.invalid")
        run(flock.programs / "agentctl", "import", "../own/site", cwd=self.flock.desired)
        self.assertEqual(self.flock.git("status", "--porcelain").stdout, "")
        said = self.flock.git("push", "covey@pi1:flock.git", "main").stderr
        self.assertIn("covey: ready: ", said)
        self.expect("site", "/theme/style.css", "blue")

    def test_7_without_a_virtual_ip(self) -> None:
        self.flock.write({"apps/front/front.yaml": None})
        said = self.flock.push_head().stderr
        self.assertIn("no device of your network can reach site.local", said)

    def test_8_a_pi_does_not_sign(self) -> None:
        key = self.flock.folder / "key"
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key)
        Path(f"{self.pi1.repository}.signers").write_text(f"ann {Path(f'{key}.pub').read_text()}")
        self.assertRegex(self.push("shop", {}, succeeds=False), "signed commits.*agentctl import")
        self.assertIn("signed commits", self.config("shop", "set", "A=1", check=False).stderr)


if __name__ == "__main__":
    flock.main()
