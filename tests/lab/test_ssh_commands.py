"""Daily work with only "ssh covey@PI": docs/reference/logins.md."""

import json
import os
import re
import subprocess
from unittest import mock

import flock
from app_lab import AppTest, server
from flock import eventually

WEB = {"Procfile": "web: echo started; exec python3 serve\n"}

OFFSITE = ("offsite", "offsite backup --new", "offsite remove 1", "offsite backup --repair",
           "restore --offsite", "restore --sheet --dry-run")


class SshCommands(AppTest):
    @classmethod
    def prepare(cls) -> None:
        cls().push("shop", {**WEB, **server("v1")})

    def refused(self, *words: str, **options: object) -> str:
        done = self.shell(*words, check=False, input="", **options)
        self.assertNotEqual(done.returncode, 0, done.stdout)
        return done.stdout + done.stderr

    def sh(self, app: str, script: str, pi: str = "pi1") -> str:
        return self.shell("run", app, "sh", "-c", script, pi=pi, input="").stdout

    def home(self, app: str = "shop") -> flock.Pi:
        return getattr(self, self.sh(app, "echo $NODE_NAME").strip())

    def begin(self, pi: flock.Pi, app: str = "shop") -> tuple[subprocess.Popen[str], str]:
        """A command that waits for its input, and its folder in /proc."""
        client = subprocess.Popen(
            [self.ssh, f"covey@{pi.name}", f"run {app} sh -c 'echo $$; exec cat'"], text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.enterContext(client)
        self.addCleanup(client.kill)
        return client, f"/proc/{int(client.stdout.readline())}"

    def test_looking_on_either_pi(self) -> None:
        self.flock.settle()
        for node in self.flock.pis:  # the current copy of a restored folder must catch up
            eventually(lambda node=node: "All good" in node.headline(), node.headline)
        for pi in ("pi1", "pi2"):
            self.assertIn("All good", self.shell("status", pi=pi).stdout)
            release = re.search(r"\* +(\w+)", self.shell("releases", "shop", pi=pi).stdout)[1]
            self.assertRegex(self.shell("apps", pi=pi).stdout,
                             f"\nshop +{release} .* https://shop.local/\n")
            self.assertIn("started", self.shell("agentctl", "logs", "shop", pi=pi).stdout)
            self.assertNotIn("HTTP/1.0", self.shell("logs", "shop", pi=pi).stdout)
            self.assertIn('"GET / HTTP/1.0"', self.shell("logs", "shop", "--probes", pi=pi).stdout)
        self.assertIn("has been restarted", self.shell("restart", "shop", pi="pi2").stdout)
        self.assertIn("run APP COMMAND", self.shell().stdout)
        self.assertIn('did you mean "logs"', self.refused("lgos"))
        self.assertIn(": ssh covey@pi1.local db open APP\n", self.refused("pg:psql"))
        self.assertIn("sh -c", self.refused("run", "shop", "ls | head"))
        self.assertIn("cannot run token", self.refused("token", "create"))
        with subprocess.Popen([self.ssh, "covey@pi1", "logs shop -f"],
                              stdout=subprocess.PIPE) as follower:
            follower.stdout.readline()
            follower.stdout.close()
            follower.wait(flock.WAIT_S)

    def test_run_is_in_the_sandbox_of_the_app(self) -> None:
        self.config("shop", "seal", "TOKEN", input="sesame\n")
        variables = json.loads(self.config("shop", "-o", "json").stdout)["variables"]
        self.assertRegex(variables["TOKEN"], r"^\$\{secret:[\w/-]+\}$")
        instance = self.pi1.instances("shop")["shop.0"]
        fields = "grep -E '^(Uid|Gid|Cap...|NoNewPrivs|Seccomp):' /proc/{}/status"
        data = os.urandom(3 << 20)
        words = ["a b", "$HOME", "${self:home}", "${secret:a/b}", "--help", "-q", "--", "", "é;"]
        for pi in ("pi1", "pi2"):
            self.assertEqual(self.sh("shop", "echo $NODE_NAME $TOKEN; ls serve", pi),
                             f"{instance['node']} sesame\nserve\n")
            self.assertEqual(self.sh("shop", fields.format("self"), pi),
                             flock.run("sh", "-c", fields.format(instance["pid"])).stdout)
            said = self.shell("run", "shop", "printf", r"%s\n", *words, pi=pi, input="").stdout
            self.assertEqual(said.splitlines(), words)
            done = subprocess.run(
                [self.ssh, f"covey@{pi}", "run shop sh -c 'cat /dev/stdin; echo no >&2; exit 42'"],
                input=data, capture_output=True, check=False)
            self.assertEqual((done.returncode, done.stderr), (42, b"no\n"))
            self.assertTrue(done.stdout == data)
        self.assertEqual(self.shell("run", "shop", "none", check=False, input="").returncode, 127)
        self.assertIn("no workload shpo", self.refused("run", "shpo", "true"))

    def test_run_ends_with_its_client_or_its_agent(self) -> None:
        home = self.home()
        client, process = self.begin(self.flock.other(home))
        client.stdout.close()
        eventually(lambda: not os.path.exists(process), "the command has outlived its client")
        client, process = self.begin(self.flock.other(home))
        home.kill()
        home.start()
        self.assertRegex(client.stderr.read(), "was restarted|result is unknown")
        self.assertEqual(client.wait(), 4)
        eventually(lambda: not os.path.exists(process), "the command has outlived its agent")
        self.flock.settle()

    def test_run_goes_on_after_a_short_outage(self) -> None:
        self.sh("shop", "touch $HOME/kept")
        home = self.home()
        other = self.flock.other(home)
        self.flock.settle()
        client, _ = self.begin(other)
        other.kill()
        print("once", file=client.stdin, flush=True)
        other.start()
        self.assertEqual((client.communicate(), client.returncode), (("once\n", ""), 0))
        self.flock.settle()

    def test_an_app_from_its_first_command_to_its_removal(self) -> None:
        self.push("blog", {"Procfile": "web: cat $HOME/db && exec python3 serve\n", **server("v1")},
                  succeeds=False)
        self.sh("blog", "echo one > $HOME/db", "pi2")
        for pi in (self.pi1, self.pi2):
            eventually(lambda pi=pi: any(item["name"] == "blog.0" and item.get("claim")
                                         for item in pi.items("data")), "the data has no claim")
        self.push("blog", None)
        self.shell("data", "backup", "blog")
        eventually(lambda: self.pi2.app("blog").get("lastBackup"), "the status names no backup")
        copy = self.pi1.items_of("data", "list", "blog")[0]["copies"][0]["id"]
        self.assertIn(copy, self.shell("data", "list", "blog", pi="pi2").stdout)
        self.sh("blog", "echo two > $HOME/db")
        client, _ = self.begin(self.pi1, "blog")
        self.shell("restore", "blog", copy, pi="pi2")
        self.assertIn("being moved, restored", client.stderr.read())
        self.assertEqual(self.sh("blog", "cat $HOME/db"), "one\n")

        self.assertRegex(self.refused("destroy", "blog"), "(?s)data stays on pi.*Add --yes")
        self.assertIn("its virtual IP", self.refused("destroy", "front", "--yes"))
        self.assertIn("no app blo.", self.refused("destroy", "blo", "--yes"))
        self.shell("destroy", "blog", "--yes")
        self.assertEqual(self.in_cluster("ls-tree", "main", "apps/blog"), "")
        self.shell("rollback", "blog")
        self.assertEqual(self.sh("blog", "cat $HOME/db"), "one\n")

    def test_a_domain_and_a_password(self) -> None:
        self.push("wiki", {**WEB, **server("v1")})
        self.assertIn("new name notes.local",
                      self.shell("domain", "wiki", "add", "Notes.local", pi="pi2").stderr)
        self.expect("notes", "/A", "v1 None")
        head = self.in_cluster("rev-parse", "main")
        for words, why in ((["add", "a.local], x: ["], "no host name"),
                           (["add", "shop.local"], "shop"),
                           (["add", "wiki.example.org"], "--email"),
                           (["set", "wiki.example.org"], "--email"),
                           (["remove", "wiki.local", "notes.local"], "one host at least")):
            self.assertIn(why, self.refused("domain", "wiki", *words))
        self.assertIn("one line", self.refused("password", "wiki", "set", "ann", "--stdin"))
        self.assertEqual(self.in_cluster("rev-parse", "main"), head)

        first = re.search(r"password (\w+)", self.shell("password", "wiki", "set", "ann").stdout)[1]
        eventually(lambda: "401" in self.get("notes", "/A", "-i"), "it asks for no password")
        self.assertEqual(self.get("wiki", "/A", "-u", f"ann:{first}"), "v1 None")
        said = self.shell("password", "wiki", "set", "ann", "--stdin", input="gr?n $x\r\n").stderr
        self.assertIn("$OutputEncoding", said)
        eventually(lambda: "401" in self.get("wiki", "/A", "-i", "-u", f"ann:{first}"),
                   "the first password still works")
        self.assertEqual(self.get("wiki", "/A", "-u", "ann:gr?n $x"), "v1 None")
        self.shell("password", "wiki", "remove")
        self.expect("wiki", "/A", "v1 None")

        # Nothing listens at this CA: lab.acme tests the order itself.
        self.pull()
        written = (self.flock.desired / "cluster.yaml").read_text()
        account = "  certificates: {acme: {email: a@example.org, server: 'https://127.0.0.1:1/'}}\n"
        self.flock.apply({"cluster.yaml": written + account})
        said = self.shell("domain", "wiki", "add", "wiki.example.org", "--email", "b@example.org")
        self.assertIn("is at https://wiki.example.org/", said.stderr)
        self.assertIn("b@example.org", self.in_cluster("show", "main:cluster.yaml"))
        self.shell("domain", "wiki", "remove", "notes.local")
        self.expect("wiki", "/A", "v1 None")
        self.shell("password", "wiki", "set", "ann")
        self.assertEqual(self.shell("password", "wiki").stdout, "".join(
            f"{host}/ asks for a password\n" for host in ("wiki.example.org", "wiki.local")))
        eventually(lambda: "401" in self.get("wiki", "/A", "-i"), "it asks for no password")
        self.shell("password", "wiki", "remove")
        self.assertIn("no longer at wiki.example.org",
                      self.shell("domain", "wiki", "set", "wiki.local").stderr)
        self.expect("wiki", "/A", "v1 None")

    def test_a_removed_log_server_gets_no_logs(self) -> None:
        self.push("sink", {**WEB, **server("v1")})
        self.pull()
        written = (self.flock.desired / "cluster.yaml").read_text()
        self.flock.write({"cluster.yaml": written.replace("spec:\n", "spec:\n  logsTo: sink\n", 1)})
        self.flock.git("push", "covey@pi1:flock.git", "HEAD:main")
        self.assertIn("stop sending", self.shell("destroy", "sink", "--yes").stdout)
        self.assertEqual(self.in_cluster("show", "main:cluster.yaml").strip(), written.strip())

    def test_a_slow_start_names_the_command_that_allows_it(self) -> None:
        self.assertIn("120 s", self.shell("timeout").stdout)
        self.addCleanup(self.shell, "timeout", "120")
        self.addCleanup(self.shell, "destroy", "slow", "--yes")
        self.shell("timeout", "3")
        go = self.flock.folder / "go"
        start = f"web: until test -e {go}; do sleep 0.5; done; exec python3 serve\n"
        said = self.push("slow", {"Procfile": start, **server("v1")}, succeeds=False)
        self.assertIn("healthTimeoutSeconds: ssh covey@pi1.local timeout 600", said)
        self.push("slow", None, succeeds=False)
        go.touch()
        self.shell("timeout", "600")
        self.expect("slow", "/A", "v1 None")

        def results() -> list[str]:
            releases = self.pi1.json("releases", "slow")["items"]
            return [item["result"] + "*" * item["running"] for item in releases]

        eventually(lambda: results()[:2] == ["ready*", "failed"], results)
        self.assertIn("up to an hour", self.refused("timeout", "2h"))

    def test_a_limited_key(self) -> None:
        with mock.patch.dict(os.environ, FORCED="allow logs,run push-only shop"):
            self.assertIn("started", self.shell("logs", "shop").stdout)
            self.assertEqual(self.sh("shop", "echo yes"), "yes\n")
            self.assertNotIn("restart", self.shell("help").stdout)
            for command in ("logs welcome", "run welcome true", "restart shop", "status",
                            "status shop", "events shop", "config welcome -o json",
                            "destroy shop --yes", "git-upload-pack flock.git"):
                self.assertIn("this key", self.refused(*command.split()))
        with mock.patch.dict(os.environ, FORCED="allow all push-only shop"):
            for command in ("logs", "apps", "restart", "releases", "cron", "data backup"):
                self.refused(*command.split(), "shop", "welcome")

    def test_the_push_shows_the_build_as_it_happens(self) -> None:
        """The build goes on only when this test has seen its first line and ended its sleep."""
        makefile = ("all: main.c\n\t@sleep 600 & echo waits in $$!; wait\n"
                    "\t@printf '10%%\\r\\033[1mgoes\\033[0m on'\n")
        folder = self.commit("made", {**WEB, **server("v1"), "Makefile": makefile, "main.c": ""})
        with subprocess.Popen(["git", "-C", folder, "push", "covey@pi2:made.git", "main"],
                              env={**os.environ, "FORCED": "push-only made"},
                              stderr=subprocess.PIPE, text=True) as push:
            line = next(line for line in push.stderr if "| waits in" in line)
            other = eventually(lambda: re.search(r"waits in (\d+)", self.pi1.ctl(
                "builds", "made", "--node", "pi1").stdout), "pi1 does not build")
            with mock.patch.dict(os.environ, FORCED="push-only site"):
                self.assertNotIn("waits in", self.push("site", {"index.html": ""}))
            flock.run("kill", line.split()[-1], other[1])
            rest = push.stderr.read()
        self.assertEqual((push.returncode, rest.count("| goes on"), rest.count("| waits in")),
                         (0, 1, 0), rest)
        self.assertNotIn("goes on", self.config("made", "set", "A=1").stderr)

    def test_a_failed_push_shows_the_log_without_colours(self) -> None:
        procfile = "web: printf '\\033[31mno\\033[0m luck\\n'; false\n"
        self.assertIn("| no luck", self.push("loud", {"Procfile": procfile}, succeeds=False))
        self.shell("destroy", "loud", "--yes")

    def test_a_programs_words_in_a_reason_are_not_reworded(self) -> None:
        procfile = "release: echo 'first run agentctl apps'; false\nweb: sleep 1d\n"
        self.addCleanup(self.shell, "destroy", "wordy", "--yes")
        said = self.push("wordy", {"Procfile": procfile}, succeeds=False)
        for text in (said, self.shell("status", check=False).stdout):
            self.assertRegex(text, r"(?m)^[^|]*first run agentctl apps")
            self.assertNotRegex(text, "first run ssh|\u206a")

    def ask_as_member(self, pi: flock.Pi) -> list[str]:
        """The HTTP statuses of guarded requests, for a user of the socket's group."""
        path = pi.run / "agent.sock"
        curl = ["curl", "-s", "-w", r"\n%{http_code}", "--unix-socket", path.name]
        said = [subprocess.check_output([*curl, *request], cwd=pi.run, user="nobody",
                                        group=path.stat().st_gid, text=True)
                for request in (["--json", "{}", "http://agent/v1/one-off"],
                                ["--json", '{"verb": "start", "type": "restore"}',
                                 "http://agent/v1/points"],
                                ["--json", "{}", "http://agent/v1/offsite/requests"],
                                ["http://agent/v1/offsite/requests"],
                                ["--json", '{"verb": "state", "type": "fetch"}',
                                 "http://agent/v1/points"],
                                ["--json", "{}", "http://agent/v1/offsite/claims"])]
        return [answer.split()[-1] for answer in said]

    def test_only_root_on_the_same_pi_gives_a_command_a_file(self) -> None:
        def exchange(pi: flock.Pi, user: str, request: dict) -> dict:
            curl = ["curl", "-s", "--unix-socket", "agent.sock", "--json", json.dumps(request)]
            return json.loads(flock.run(*curl, "http://agent/v1/one-off", cwd=pi.run, user=user,
                                        group=(pi.run / "agent.sock").stat().st_gid).stdout)

        home = self.home()
        order = {"name": "shop", "command": ["sleep", "600"], "inputFile": str(self.ssh)}
        for pi, user, head in ((home, "root", {"id": 1}), (home, "nobody", {"id": 2}),
                               (self.flock.other(home), "root", {"id": 3, "node": home.name})):
            exchange(pi, user, {**head, **order, "sequence": 0})
            answer = exchange(pi, user, {**head, "sequence": 1})
            exchange(pi, user, {**head, "sequence": 2, "stop": True})
            self.assertEqual((answer["state"], "readsFile" in answer), ("running", head["id"] == 1))

    def test_with_signed_commits(self) -> None:
        home, key = self.home(), self.flock.folder / "signer"
        flock.run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key)
        key.write_text("ann " + key.with_suffix(".pub").read_text())
        self.assertEqual(self.ask_as_member(home), ["200", "200", "400", "404", "200", "403"])
        with mock.patch.dict(os.environ, FORCED="allow all push-only shop"):
            for command in (*OFFSITE, "add offsite"):
                self.assertIn("limited to shop", self.refused(*command.split()))
        self.flock.must(home, "trust", "on", key)
        self.addCleanup(self.flock.must, home, "trust", "off")
        self.assertEqual(self.ask_as_member(home), ["403"] * 6)
        for command in ("status", "logs shop", "run shop true", "restore shop"):
            self.assertIn("needs a grant", self.refused(*command.split(), pi=home.name))
        self.refused("allow", "all", pi=home.name)
        self.shell("releases", "shop", pi=home.name)
        with mock.patch.dict(os.environ, FORCED="allow all"):
            self.assertEqual(self.sh("shop", "echo yes", home.name), "yes\n")
            self.assertIn("only signed", self.refused("destroy", "shop", "--yes", pi=home.name))
            for command in OFFSITE:
                self.assertIn("only signed", self.refused(*command.split(), pi=home.name))
            self.assertIn("no command from another Pi",
                          self.refused("run", "shop", "true", pi=self.flock.other(home).name))


if __name__ == "__main__":
    flock.main()
