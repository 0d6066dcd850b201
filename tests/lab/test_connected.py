"""A cluster with a connected Git remote has every daily command: docs/reference/git-remotes.md."""

import os
import subprocess
from unittest import mock

import flock
from app_lab import AppTest, server
from flock import eventually
from remote_lab import POLL, URL, Host
from test_secret import Flock

WEB = {"Procfile": "web: exec python3 serve\n"}


class Polling(Flock):
    configs = {"pi1": POLL, "pi2": POLL}


class Connected(AppTest):
    make = Polling

    @classmethod
    def prepare(cls):
        cls.host = Host(cls.flock)
        cls.addClassCleanup(cls.host.stop)
        cls.host.start()

    def test_1_only_an_unlimited_key_may_connect(self):
        for verb in (["connect", URL, "--yes"], ["disconnect"], ["sync"], []):
            with mock.patch.dict(os.environ, FORCED="allow all push-only shop"):
                self.assertEqual(self.shell("remote", *verb, check=False).returncode, 5)

    def test_2_one_command_connects(self):
        asked = self.shell("remote", "connect", URL, check=False, input="")
        self.assertEqual(asked.returncode, 2, asked.stderr)
        for words in (self.host.fingerprint, "source of all apps", "plain variables"):
            self.assertIn(words, asked.stdout)
        self.assertIn("--yes", asked.stderr)
        self.assertFalse(self.pi1.json("remote")["connected"])

        with subprocess.Popen([self.ssh, "covey@pi1", f"remote connect {URL} --yes"], text=True,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as command:
            while "Waiting for the key" not in (line := command.stdout.readline()):
                self.assertNotEqual(line, "")
            self.assertEqual(self.host.head(), "")
            self.host.add_key(asked.stdout)
            said = command.stdout.read()
        self.assertEqual(command.returncode, 0, said)
        self.assertIn(f"have commit {self.host.head()[:10]}", said)
        self.host.await_same_commit()
        self.assertNotIn("PRIVATE KEY", self.host.git("log", "-p", "main") + asked.stdout + said)
        self.assertFalse((self.pi1.state / "deploy-key").exists())

    def test_3_commands_are_pushed_and_edits_are_deployed(self):
        self.push("todo", {**WEB, **server("v1")})
        self.config("todo", "set", "WORD=one", pi="pi2")
        self.host.await_same_commit()
        self.assertIn("WORD", self.host.git("show", "main:apps/todo/settings.yaml"))
        self.host.edit({"apps/todo/src/serve": server("v2")["serve"]})
        self.expect("todo", "/WORD", "v2 one")

    def test_3_then_a_secrets_file_waits_for_consent(self):
        self.host.await_same_commit()
        said = self.push("todo", {".env": "TOKEN=1\n", **server("v2")}, succeeds=False)
        self.assertIn("remote connect --yes --with-secrets", said)
        self.shell("remote", "connect", "--yes", "--with-secrets")
        self.push("todo", None)
        self.host.await_same_commit()
        self.assertEqual(self.host.git("show", "main:apps/todo/src/.env"), "TOKEN=1")

    def test_4_an_outage_stops_nothing(self):
        self.flock.settle(self.host.await_same_commit())
        self.host.stop()
        self.push("shop", {**WEB, **server("s1")}, pi="pi2")
        self.push("shop", {"serve": "import htlm\n"}, succeeds=False)
        self.push("shop", server("s2"))
        self.shell("rollback", "shop")
        self.shell("domain", "shop", "add", "store.local")
        self.shell("password", "shop", "set", "ann", "--stdin", input="open sesame\n")
        eventually(lambda: "the Git remote is unreachable" in self.pi1.headline(),
                   self.pi1.headline)
        self.flock.settle()
        self.assertEqual(self.shell("remote", check=False).returncode, 3)
        edit = self.host.edit({"apps/todo/src/serve": server("v3")["serve"]})

        self.host.start()
        self.expect("todo", "/WORD", "v3 one")
        self.host.await_same_commit()
        self.assertIn(edit, self.host.git("rev-list", "main"))
        self.assertEqual(self.get("shop", "/WORD", "-u", "ann:open sesame"), "s1 None")
        eventually(lambda: "remote" not in self.pi1.headline(), self.pi1.headline)

    def test_5_the_other_pi_pushes_alone(self):
        self.flock.settle(self.host.head())
        self.flock.power_off(self.pi1)
        self.shell("destroy", "shop", "--yes", "--no-wait", pi="pi2")
        for command in ("destroy", "rollback"):
            self.assertIn("remote disconnect",
                          self.shell(command, "covey-git-remote", pi="pi2", check=False).stderr)
        eventually(lambda: "shop" not in self.host.git("ls-tree", "main", "apps/"), "not pushed")
        self.flock.power_on(self.pi1)
        head = self.host.await_same_commit()
        for pi in self.flock.pis:
            self.assertEqual(self.flock.git("rev-parse", "main", folder=pi.repository).stdout,
                             head + "\n")


if __name__ == "__main__":
    flock.main()
