"""Edits on the Git remote and commands on a Pi both take effect, and files that a host would refuse
stay off it. The Pis poll once an hour, so only commands exchange commits. The cases build on each
other."""

import flock
from app_lab import AppTest, server
from flock import eventually, run
from remote_lab import URL, Host
from test_secret import Flock

SETTINGS = "apps/shop/settings.yaml"
POINTER = f"version https://git-lfs.github.com/spec/v1\noid sha256:{'ab' * 32}\nsize 5000\n"


class Idle(Flock):
    configs = dict.fromkeys(("pi1", "pi2"), "repository:\n  poll_seconds: 3600\n")


class Edits(AppTest):
    make = Idle

    @classmethod
    def prepare(cls):
        cls.host = Host(cls.flock)
        cls.addClassCleanup(cls.host.stop)
        cls.host.start()

    def connect(self, *words):
        return self.shell("remote", "connect", URL, *words, check=False, input="")

    def edit_setting(self, old, new):
        text = self.host.git("show", f"main:{SETTINGS}") + "\n"
        self.assertIn(old, text)
        self.host.edit({SETTINGS: text.replace(old, new)})

    def exchange(self):
        for pi in self.flock.pis:
            pi.ctl("remote", "sync")
        head = eventually(self.find_common_head, lambda: self.pi2.ctl("remote").stdout)
        self.flock.settle(head)

    def find_common_head(self):
        remotes = [pi.json("remote") for pi in self.flock.pis]
        heads = {remote["commit"] for remote in remotes}
        is_synced = all(remote["state"] == "InSync" for remote in remotes)
        return is_synced and len(heads) == 1 and heads.pop()

    def refuse(self, files):
        head = self.in_cluster("rev-parse", "main")
        said = self.push("shop", files, succeeds=False)
        self.assertEqual(self.in_cluster("rev-parse", "main"), head)
        self.commit("shop", dict.fromkeys(files))
        return said

    def test_1_what_any_host_refuses_never_enters_the_history(self):
        self.push("shop", {"Procfile": "web: exec python3 serve\n", **server("v1"),
                           ".env": "TOKEN=made-up\n"})
        self.assertIn("img/logo.png is only a pointer of Git LFS",
                      self.refuse({"img/logo.png": POINTER}))
        self.assertIn("dump.sql has more than 100 MiB",
                      self.refuse({"dump.sql": "-" * (101 << 20)}))
        self.assertIn("store no files of Git LFS",
                      self.shell("git-lfs-authenticate", "shop.git", "upload", check=False).stderr)

    def test_2_a_history_with_a_secret_is_left_out(self):
        self.host.add_key(self.connect().stdout)
        self.assertIn("add --without-history", self.connect("--yes").stdout)
        self.assertIn("apps/shop/src/.env", self.connect("--yes", "--without-history").stdout)
        self.assertEqual(self.host.head(), "")
        self.push("shop", {".env": None})
        self.assertIn("State:   connected", self.connect("--yes", "--without-history").stdout)
        self.config("shop", "set", "A=1", "B=1")
        self.exchange()
        self.assertEqual(self.host.git("rev-parse", "main:"),
                         self.in_cluster("rev-parse", "main:").strip())
        self.assertIn(".env may hold secrets", self.refuse({".env": "TOKEN=made-up\n"}))

    def test_3_a_command_takes_the_remotes_commits_first(self):
        self.host.edit({"apps/shop/src/serve": server("v2")["serve"]})
        self.shell("remote", "sync")
        self.edit_setting("{name: A, value: \"1\"}", "{name: A, value: \"2\"}")
        self.config("shop", "set", "A=1")
        self.assertEqual(self.get("shop", "/A"), "v2 1")
        self.assertEqual(self.in_cluster("rev-list", "--merges", "main"), "")
        self.assertIn("Configure shop: set A", self.in_cluster("log", "-1", "main"))
        self.exchange()

    def test_4_changes_of_neighbouring_lines_are_merged(self):
        self.host.stop()
        self.edit_setting("{name: A, value: \"1\"}", "{name: A, value: \"3\"}")
        self.config("shop", "set", "B=4", "C=5")
        self.host.start()
        self.exchange()
        self.assertEqual([self.get("shop", f"/{name}") for name in "ABC"], ["v2 3", "v2 4", "v2 5"])
        self.assertNotIn("set aside", self.pi1.headline())
        self.assertIn("ready", self.pi1.json("releases", "shop")["items"][0]["result"])

    def test_5_what_is_set_aside_is_reported_until_the_owner_answers(self):
        self.assertIn("Nothing has changed", self.shell("dismiss", "shop").stdout)
        self.host.stop()
        self.edit_setting("{name: A, value: \"3\"}", "{name: A, value: \"6\"}")
        self.config("shop", "set", "A=7")
        self.host.start()
        self.exchange()
        self.config("shop", "set", "D=8")
        self.push("shop", server("v3"))
        self.assertIn("dismiss shop", " ".join(self.shell("status").stdout.split()))
        self.assertIn("stays as it is", self.shell("dismiss", "shop").stdout)
        for pi in self.flock.pis:
            eventually(lambda pi=pi: "set aside" not in pi.headline(), pi.headline)
        self.exchange()

    def test_6_the_remote_never_got_the_secret(self):
        self.assertIn("Deploy shop", self.host.git("log", "main"))
        self.assertNotIn(".env", self.host.git("log", "--name-only", "main"))
        secret = run("git", "hash-object", "--stdin", input="TOKEN=made-up\n").stdout.strip()
        self.assertEqual(self.in_cluster("cat-file", "-t", secret), "blob\n")
        self.assertEqual(self.host.git("cat-file", "-t", secret), "")


if __name__ == "__main__":
    flock.main()
