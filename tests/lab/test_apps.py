"""From a cluster without a commit to apps that are pushed from their own repositories.
lab.readme does the same over a real ssh."""

import contextlib
import glob
import os
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import flock
from app_lab import AppTest, server
from cluster_yaml import read_settings
from flock import eventually, run

PROCFILE = """web: MODE=$(cat ~/mode) python3 serve
release: echo new > ~/mode
worker: test -e serve && test -e ~/mode && exec sleep 1d
"""


def find_sleepers(seconds: str) -> list[int]:
    found = []
    for path in map(Path, glob.glob("/proc/[0-9]*/cmdline")):
        with contextlib.suppress(OSError):
            if path.read_bytes() == f"sleep\0{seconds}\0".encode():
                found.append(int(path.parent.name))
    return found


class Apps(AppTest):
    bootstrapped = False
    address = "10.77.0.232"  # the client takes bootstrap's first choice

    def test_1_the_first_commit(self) -> None:
        said = self.push("site", {"index.html": "one", ".env": "hidden"}, succeeds=False)
        self.assertIn("agentctl bootstrap", said)
        self.flock.inside("client", "ip", "address", "add", "10.77.0.240/24", "dev", "wlan0")
        done = self.bootstrap("--yes")
        self.assertRegex(done.stdout, f"(?s){self.address}-10.77.0.239.*DHCP")
        self.assertIn("https://welcome.local/", done.stderr)
        self.trust_ca()
        eventually(lambda: "cluster runs" in self.get("welcome"), "the page does not answer")
        self.assertIn("has a commit already", self.bootstrap("--yes", check=False).stderr)

        self.pull("pi2")
        self.assertTrue((self.flock.desired / "README.md").exists())
        written = (self.flock.desired / "cluster.yaml").read_text()
        self.assertRegex(written, '(?s)"pi1".*"pi2"')
        self.assertEqual(read_settings(flock.CLUSTER),
                         read_settings(written) | {"holdDownSeconds": 5, "stickyVirtualIPs": True})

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
        self.assertIn("applies to the code that runs", self.config("shop", "unset", "DB").stderr)
        self.assertIn("the change stays in the settings",
                      self.config("shop", "set", "PYTHONHOME=/none", check=False).stderr)
        # The failure of one app is none of another's.
        self.assertIn("runs these files", self.push("site", None, "HEAD~1:refs/heads/master"))
        self.expect("shop", "/TOKEN", "v1 sesame")
        self.config("shop", "unset", "PYTHONHOME")
        self.push("shop", {"Procfile": PROCFILE, **server("v2")})
        self.assertEqual(len(self.pi1.instances("shop-worker")), 1)
        self.expect("shop", "/MODE", "v2 new")
        self.expect("shop", "/TOKEN", "v2 sesame")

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

    def test_5_the_push_that_a_forced_one_replaces_fails(self) -> None:
        folder = self.commit("lost", {"Makefile": "a: a.c\n\tsleep 1d\n", "a.c": ""})
        with ThreadPoolExecutor() as pool:
            first = pool.submit(self.flock.git, "push", "covey@pi1:lost.git", "main", folder=folder,
                                check=False)
            eventually(lambda: self.pi1.commit().get("next"), "it is not accepted")
            other = self.commit("unrelated", {"index.html": "other"})
            self.flock.git("push", "--force", "covey@pi2:lost.git", "main", folder=other)
        self.assertIn("was undone before its verdict", first.result().stderr)
        self.assertNotEqual(first.result().returncode, 0)
        self.expect("lost", "/", "other")

    def test_6_submodules_need_an_import(self) -> None:
        theme = self.commit("theme", {"style.css": "blue"})
        self.flock.git("-c", "protocol.file.allow=always", "submodule", "add", theme,
                       folder=self.flock.folder / "own/site")
        self.assertIn("agentctl import", self.push("site", {}, succeeds=False))
        self.pull()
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
