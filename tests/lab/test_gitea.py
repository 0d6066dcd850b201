"""A real Gitea as the Git remote: each of its refusals is quoted, and none is called an outage.
The cases build on each other."""

import json
import re
import subprocess
import sys
from pathlib import Path

import flock
from app_lab import AppTest
from flock import eventually, run
from remote_lab import SERVER, Host

URL = f"ssh://git@{SERVER}:2222/ann/home.git"
SETTINGS = """RUN_USER = nobody
WORK_PATH = {folder}
[server]
HTTP_ADDR = 127.0.0.1
START_SSH_SERVER = true
BUILTIN_SSH_SERVER_USER = git
SSH_LISTEN_HOST = {server}
SSH_PORT = 2222
SSH_SERVER_HOST_KEYS = {folder}/key
OFFLINE_MODE = true
[database]
DB_TYPE = sqlite3
[security]
INSTALL_LOCK = true
[cron.update_checker]
ENABLED = false
"""


class Gitea(AppTest):
    @classmethod
    def prepare(cls):
        found = run(Path(__file__).with_name("gitea.sh"), check=False, timeout=900)
        if found.returncode != 0:
            print(found.stderr, file=sys.stderr)
            raise SystemExit(found.returncode)
        cls.host = Host(cls.flock)
        cls.addClassCleanup(cls.host.stop)
        folder = cls.host.folder
        (folder / "app.ini").write_text(SETTINGS.format(folder=folder, server=SERVER))
        run("cp", found.stdout.strip(), folder)  # Gitea refuses to run as root
        run("chown", "-R", "nobody", folder)
        gitea = ["setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups", "env",
                 "USER=nobody", f"HOME={folder}", folder / "gitea", "-c", folder / "app.ini"]
        run(*gitea, "migrate", stdin=subprocess.DEVNULL)
        run(*gitea, "admin", "user", "create", "--username", "ann", "--password", "made-up-1",
            "--email", "ann@example.org", "--must-change-password=false")
        cls.host.serve(3000, *gitea, "web")
        eventually(lambda: ":2222 " in cls.flock.inside("ap", "ss", "-Hltn").stdout, "no ssh")
        for name in "home", "other":
            cls.call("POST", "user/repos", {"name": name, "private": True})

    @classmethod
    def call(cls, method, path, body=None):
        done = cls.flock.inside(
            "ap", "curl", "-sS", "--fail-with-body", "--noproxy", "*", "-u", "ann:made-up-1",
            "-X", method, "--json", json.dumps(body), f"http://127.0.0.1:3000/api/v1/{path}")
        return json.loads(done.stdout or "null")

    def connect(self, *words):
        done = self.shell("remote", "connect", *words, check=False, input="")
        return done.stdout + done.stderr

    def give_key(self, repository, read_only=False):
        key = re.search(r"(?m)^ssh-ed25519 \S+", self.connect(URL))[0]
        for name in "home", "other":
            for old in self.call("GET", f"repos/ann/{name}/keys"):
                self.call("DELETE", f"repos/ann/{name}/keys/{old['id']}")
        self.call("POST", f"repos/ann/{repository}/keys",
                  {"title": "covey", "key": key, "read_only": read_only})

    def sync(self):
        return self.shell("remote", "sync", check=False).stdout

    def test_1_the_reasons_while_connecting(self):
        self.assertIn("does not know the deploy key yet", self.connect(URL))
        self.give_key("home", read_only=True)
        self.assertIn("may only read", self.connect(URL))
        self.give_key("home")
        self.assertRegex(self.connect(URL.replace("home", "hone")),
                         "no such repository.*Cannot find repository: ann/hone")
        self.assertIn("State:   connected", self.connect(URL, "--yes"))

    def test_2_the_key_of_another_repository(self):
        self.give_key("other")
        self.assertIn("belongs to another one", self.sync())
        status = " ".join(self.shell("status", check=False).stdout.split())
        self.assertIn("not authorized to read ann/home", status)
        self.give_key("home")
        self.assertIn("State:   connected", self.sync())

    def test_3_a_protected_branch(self):
        self.call("POST", "repos/ann/home/branch_protections", {"rule_name": "main"})
        self.shell("timeout", "121")
        self.assertIn("its branch is protected", self.sync())
        self.call("DELETE", "repos/ann/home/branch_protections/main")
        self.assertIn("State:   connected", self.sync())

    def test_4_a_reason_that_covey_does_not_know(self):
        self.call("PATCH", "repos/ann/home", {"archived": True})
        self.shell("timeout", "122")
        self.assertRegex(self.sync(), r"refuses the push\n.*is archived")

    def test_5_only_silence_is_an_outage(self):
        self.host.stop()
        self.assertIn("is unreachable", self.sync())


if __name__ == "__main__":
    flock.main()
