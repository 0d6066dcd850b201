"""What stands between a cluster and its Git remote is named, and nothing is published by surprise.
Git runs as a user of its own here, as on a Pi. The cases build on each other."""

import signal

import flock
from flock import eventually, workload
from remote_lab import POLL, URL, Host
from test_secret import Flock

CONFIG = POLL + "  user: nobody\n"
# What GitHub prints, and the state that it stands for.
REFUSALS = {
    "error: GH006: Protected branch update failed for refs/heads/main.": "is protected",
    "error: File big.zip is 150.00 MB; this exceeds GitHub's file size limit of 100.00 MB\n"
    "error: GH001: Large files detected.": "refuses a file: error: File big.zip",
    "error: GH013: Repository rule violations found for refs/heads/main.\n"
    "- Push cannot contain secrets\nhttps://host/unblock-secret/1": "secret in plain text",
}


class Owned(Flock):
    names = ("pi1", "pi2", "pi3")
    configs = dict.fromkeys(names, CONFIG)


def sleeper(name, seconds):
    return {f"apps/{name}/{name}.yaml": workload(name, ["sleep", str(seconds)])}


class Faults(flock.FlockTest):
    make = Owned
    found = False

    @classmethod
    def prepare(cls):
        cls.later = cls.flock.pis.pop()
        cls.flock.form()
        cls.host = Host(cls.flock)
        cls.addClassCleanup(cls.host.stop)
        cls.host.start()
        cls.flock.write({"cluster.yaml": flock.CLUSTER, "apps/a/src/.env": "TOKEN=1\n",
                         "apps/a/src/.env.example": "TOKEN=\n", **sleeper("a", 9000)})
        cls.first = cls.push({"apps/a/src/.env": None})

    @classmethod
    def in_clone(cls, verb, *words):
        """Pulls from or pushes to pi1, as the owner of its repository."""
        option, program = (("--receive-pack", "receive-pack") if verb == "push"
                           else ("--upload-pack", "upload-pack"))
        user = "" if verb == "push" else "setpriv --reuid=nobody --regid=nogroup --clear-groups"
        cls.flock.git(verb, "-q", f"{option}={user} git -c 'safe.directory=*' {program}", *words)
        flock.run("chown", "-R", "nobody", cls.pi1.repository / "objects",
                  cls.pi1.repository / "refs", check=False)

    @classmethod
    def push(cls, files, pulls=False):
        if pulls:
            cls.in_clone("pull", "--no-rebase", cls.pi1.repository, "main")
        commit = cls.flock.write(files)
        cls.in_clone("push", "-o", "no-wait", cls.pi1.repository, "HEAD:main")
        return commit

    def change(self):
        return self.push({"notes.txt": self.id() + str(self.host.head())}, pulls=True)

    def connect(self, *words, status=0):
        done = self.pi1.ctl("remote", "connect", *words, input="")
        self.assertEqual(done.status, status, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def await_report(self, words, step):
        for pi in self.flock.pis:
            eventually(lambda pi=pi: words in pi.ctl("remote").stdout.replace("\n         |", ":"),
                       lambda pi=pi: pi.ctl("remote").stdout)
        said = eventually(lambda: words in (text := self.pi1.ctl("status").stdout) and text,
                          self.pi1.headline)
        self.assertIn(step, " ".join(said.split()))

    def await_recovery(self):
        for pi in self.flock.pis:
            pi.ctl("remote", "sync")
        self.flock.settle(self.host.await_same_commit())

    def test_01_bad_input(self):
        self.assertIn("only over SSH", self.connect("https://github.com/ann/home.git", status=1))
        self.assertIn("no SSH URL", self.connect("ssh://-oProxyCommand=x/y", status=1))
        self.assertIn("name the repository", self.connect(status=1))
        self.assertIn("cannot reach", self.connect(URL.replace("2222", "2223"), status=4))
        self.assertIn("is not SHA256:x", self.connect(URL, "--fingerprint", "SHA256:x", status=5))

    def test_02_a_history_of_its_own_is_joined_and_not_overwritten(self):
        own = self.host.edit({"LICENSE": "mine\n"})
        self.host.add_key(self.connect(URL, status=2))
        self.assertIn("--allow-unrelated-histories", self.connect(URL, "--yes", status=6))
        self.host.git("branch", "-m", "main", "master")
        self.assertIn("Add --branch master", self.connect(URL, "--yes", status=6))
        self.host.git("branch", "-m", "master", "main")
        self.assertEqual(self.host.head(), own)
        self.flock.git("pull", "--no-rebase", "--no-edit", "--allow-unrelated-histories",
                       self.host.repository, "main")
        self.push({})

    def test_03_each_warning_needs_its_own_consent(self):
        before = self.host.head()
        self.host.make_public()
        said = self.connect(URL, "--yes", "--public", status=2)
        self.assertIn("1 file that may hold secrets in plain text:\napps/a/src/.env\n", said)
        self.assertIn("anybody can read", self.connect(URL, "--yes", "--with-secrets", status=2))
        self.assertEqual(self.host.head(), before)
        self.host.stop(443)
        self.connect(URL, "--yes", "--with-secrets")
        self.host.await_same_commit()

    def test_04_a_later_card_gets_the_key(self):
        self.flock.pis.append(self.later)
        self.later.start()
        self.flock.must(self.later, "join", "-",
                        input=self.flock.must(self.pi1, "token", "create").stdout)
        self.host.await_same_commit()

    def test_05_a_key_that_may_only_read(self):
        printed = self.connect()
        self.host.add_key(printed, "read")
        self.change()
        self.await_report("may only read", "add it again with write access")
        edit = self.host.edit(sleeper("b", 9000))
        eventually(lambda: self.pi2.instances("b"), f"{edit} is not deployed")
        self.host.add_key(printed)
        self.await_recovery()

    def test_05_then_a_repaired_key_needs_no_command_and_one_poll(self):
        def restart_pi2(config):
            self.pi2.kill(signal.SIGTERM)
            self.pi2.write_config(config)
            self.pi2.start()

        printed = self.connect()
        self.host.add_key(printed, "read")
        self.change()
        self.await_report("may only read", "add it again with write access")
        restart_pi2(CONFIG.replace("poll_seconds: 5", "poll_seconds: 3600"))
        self.await_report("may only read", "add it again with write access")
        self.host.add_key(printed)
        eventually(lambda: self.pi2.json("remote").get("state") == "InSync", self.pi2.headline)
        restart_pi2(CONFIG)
        self.await_recovery()

    def test_06_refused_pushes(self):
        for message, words in REFUSALS.items():
            self.host.refuse(message)
            self.change()
            self.await_report(words, "agentctl remote")
            self.assertIn(message.split()[-1], self.pi1.ctl("remote").stdout)
            self.host.refuse(None)
            self.await_recovery()

    def test_07_a_commit_there_that_is_not_valid(self):
        self.host.edit({"apps/x/bad.yaml": "kind: [\n"})
        self.await_report("is not applied: apps/x/bad.yaml", "Push a fix to the remote")
        self.flock.must(self.pi2, "destroy", "b", "--yes")
        self.host.edit({"apps/x/bad.yaml": None})
        self.await_recovery()
        self.assertNotIn("apps/b", self.host.git("ls-tree", "main", "apps/"))

    def test_08_a_conflict_that_a_person_must_merge(self):
        self.host.stop()
        self.change()
        self.host.edit({"notes.txt": "theirs\n"})
        self.host.start()
        self.await_report("both change notes.txt", "git pull --no-rebase")
        self.flock.git("pull", "--no-rebase", "--no-edit", "-Xtheirs", self.host.repository, "main")
        self.push({})
        self.await_recovery()

    def test_09_a_rewritten_history_is_not_published_again(self):
        kept = self.host.head()
        # pi2 never sees the next commit on the remote.
        self.assertEqual(self.pi2.kill(signal.SIGTERM), 0)
        removed = self.change()
        for pi in (self.pi1, self.later):  # or a push that is under way would publish it again
            eventually(lambda pi=pi: pi.json("remote").get("remoteCommit") == removed, "not pushed")
        self.host.git("update-ref", "refs/heads/main", kept)
        eventually(lambda: "was rewritten" in self.pi1.text("status"), self.pi1.headline)
        self.pi2.start()
        eventually(lambda: self.pi2.json("remote").get("state") == "Held",
                   lambda: self.pi2.ctl("remote").stdout)
        self.assertEqual(self.host.head(), kept)
        self.assertIn("published again", self.connect(status=2))
        self.connect("--yes")
        self.assertIn(removed, self.host.git("rev-list", self.host.await_same_commit()))

    def test_10_a_new_host_key(self):
        self.host.stop()
        self.host.make_host_key()
        self.host.start()
        self.await_report("host key of the Git remote has changed", "Compare the new fingerprint")
        self.assertIn(self.host.fingerprint, self.connect("--yes", status=5))
        self.connect("--yes", "--fingerprint", self.host.fingerprint)
        self.await_recovery()

    def test_11_going_back_neither_ends_nor_renews_a_connection(self):
        self.flock.must(self.pi1, "rollback", self.first)
        connected = self.host.await_same_commit()
        self.assertIn("Go back to", self.host.git("log", "-1", "main"))
        self.flock.must(self.pi2, "remote", "disconnect")
        self.flock.must(self.pi2, "rollback", connected)
        self.flock.settle(self.pi2.get("/v1/files?rev=branch")["commit"])
        self.flock.settle(self.change())
        for pi in self.flock.pis:
            self.assertIn("No Git remote is connected", pi.text("remote", "sync"))
        self.assertEqual(self.host.head(), connected)

    def test_12_a_connection_takes_the_place_of_agent_yaml(self):
        self.pi1.kill()
        self.pi1.write_config(CONFIG + f"  remotes: [{{url: 'file://{self.host.repository}'}}]\n")
        self.pi1.start()
        before = self.host.head()
        self.assertIn("remote connect", self.pi1.ctl("destroy", "a", "--yes").stderr)
        self.flock.must(self.pi1, "sync")
        self.assertEqual(self.host.head(), before)
        old = (self.host.folder / "authorized_keys").read_text()
        self.assertNotIn(self.host.add_key(self.connect(URL, status=2)), old)
        self.connect(URL, "--yes")
        self.assertFalse(self.pi1.get("/v1/repository")["pulls"])
        self.host.await_same_commit()

    def test_13_the_connection_of_another_cluster_is_not_used(self):
        values = self.flock.folder / "values"
        values.write_text(f"url={URL}\nbranch=main\nkey=k\nhostKey=h\ncluster=other\nid=1\n"
                          "withSecrets=no\n")
        sealed = self.pi1.text("secret", "seal", "covey-git-remote", "--from-env-file", values)
        self.push({"apps/covey-git-remote/secret.yaml": sealed}, pulls=True)
        self.await_report("connected to another cluster", "If that cluster is gone")

    def test_14_a_signed_cluster_does_not_connect(self):
        (self.pi1.state / "flock.git.signers").write_text(
            "ann " + (self.host.folder / "key.pub").read_text())
        self.assertIn("only signed commits", self.connect(URL, "--yes", status=5))
        self.assertIn("does not use", self.pi1.ctl("remote", "sync").stdout)


if __name__ == "__main__":
    flock.main()
