"""spec.build and spec.downloads, from git push to the answer of the program."""

import contextlib
import functools
import hashlib
import http.server
import os
import signal
import socket
import threading
from unittest import mock

import flock
from flock import FlockTest, eventually, run, workload

SERVER = (flock.ADDRESS["ap"], 8080)
URL = f"http://{SERVER[0]}:{SERVER[1]}/tool"
PATIENCE_S = 120  # builds run at idle priority
PROGRAM = r"""#include <netinet/in.h>
#include <stdlib.h>
#include <unistd.h>

int main(void)
{
    struct sockaddr_in address = {AF_INET, htons(atoi(getenv("PORT")))};
    int server = socket(AF_INET, SOCK_STREAM, 0), on = 1;

    setsockopt(server, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (bind(server, (struct sockaddr *)&address, sizeof address) != 0 || listen(server, 9) != 0)
        return 1;
    for (;;) {
        int client = accept(server, NULL, NULL);
        send(client, ANSWER, sizeof ANSWER - 1, MSG_NOSIGNAL);
        close(client);
    }
}
"""
# With a file "gate" among the sources, the build waits until the test adds a file "open".
MAKEFILE = """hello: hello.c
\twhile [ -e gate -a ! -e open ]; do : >waiting; sleep 0.1; done
\tcc -o $@ $<
"""
SOURCE = "apps/hello/src/hello.c"
GATE = "apps/hello/src/gate"


def hello(**spec):
    return workload("hello", ["${self:buildDir}/hello"], replicas=2, data="scratch", listen="all",
                    ports=[{"name": "http"}], readinessProbe={"tcpSocket": {}, "periodSeconds": 1},
                    topologySpreadConstraints=[{"topologyKey": "covey.dev/node"}],
                    build={"command": ["make"], "packages": ["gcc", "make"]}, **spec)


def saying(answer):
    return PROGRAM.replace("ANSWER", f'"{answer}"')


class Quiet(http.server.SimpleHTTPRequestHandler):
    def log_message(self, *_):
        pass


class BuildsTest(FlockTest):
    @classmethod
    def prepare(cls):
        cls.flock.apply({"cluster.yaml": flock.CLUSTER,
                         "apps/other/other.yaml": workload("other", ["sleep", "1d"])})

    def setUp(self):
        self.deploy({"apps/hello/hello.yaml": hello(), "apps/hello/src/Makefile": MAKEFILE,
                     GATE: None, SOURCE: saying("one")}, "one")

    def is_good(self, commit):
        eventually(lambda: all((pi.commit().get("commit"), pi.commit().get("health"))
                               == (commit, "good") for pi in self.flock.pis),
                   lambda: [self.pi1.headline(), self.pi1.items("builds")], PATIENCE_S)

    def deploy(self, files, answer):
        self.is_good(self.flock.push(files))
        self.serves(answer)

    def answers(self):
        found = []
        for instance in self.pi1.instances("hello").values():
            # A replica that is being stopped resets the connections that it has not accepted.
            with self.flock.socket("client") as client, contextlib.suppress(ConnectionResetError):
                client.settimeout(5)
                if instance["ports"] and client.connect_ex(
                        (flock.ADDRESS[instance["node"]], instance["ports"]["http"])) == 0:
                    found.append(client.recv(99).decode())
        return found

    def serves(self, answer):
        eventually(lambda: self.answers() == [answer] * 2, self.answers, PATIENCE_S)

    def pids(self, app=None):
        return {name: i["pid"] for name, i in self.pi1.instances(app).items()}

    def jobs(self):
        """Every job that has ended, with the time of its end."""
        return sorted((b["node"], b["id"], b["finished"], b["durationMs"])
                      for b in self.pi1.items("builds"))

    def building(self):
        """Waits until both Pis are at the gate, and returns the folders of their builds."""
        def folders():
            found = [pi.state / "builds/results" / b["id"] for pi in self.flock.pis
                     for b in pi.items_of("builds", "--node", pi.name) if b["state"] == "building"]
            return len(found) == 2 and all((f / "gate").exists() for f in found) and found

        return eventually(folders, lambda: self.pi1.items("builds"), PATIENCE_S)

    def has_failed(self, commit):
        eventually(lambda: all(pi.commit().get("givenUp") == commit for pi in self.flock.pis),
                   self.pi1.headline, PATIENCE_S)

    def test_only_changed_sources_build_and_restart(self):
        self.deploy({"apps/other/twin.yaml": workload(
            "twin", ["sh", "-c", "test -x hello && ! touch hello && exec sleep 1d"],
            buildFrom="hello", workingDir="${self:buildDir}")}, "one")
        other, twin = self.pids("other"), self.pids("twin")
        self.deploy({SOURCE: saying("two")}, "two")
        self.assertEqual(self.pids("other"), other)
        self.assertNotEqual(self.pids("twin"), twin)
        jobs = self.jobs()
        self.deploy({"apps/hello/hello.yaml": hello(env=[{"name": "A", "value": "b"}]),
                     "apps/other/twin.yaml": None}, "two")
        self.deploy({SOURCE: saying("one")}, "one")
        self.assertEqual(self.jobs(), jobs)

    def test_a_secret_is_no_input_and_a_rebuild_may_drop_the_cache(self):
        def seal(value):
            (self.flock.folder / "token").write_text(f"token={value}\n")
            return self.flock.must(self.pi1, "secret", "seal", "index", "--from-env-file",
                                   self.flock.folder / "token").stdout

        def built():
            pid = self.pids("tool")["tool.0"]
            with open(f"/proc/{pid}/cwd/seen", encoding="utf-8") as seen:
                return seen.read().split()

        self.is_good(self.flock.push({
            "apps/tool/secret.yaml": seal("tiger"), "apps/tool/src/empty": "",
            "apps/tool/tool.yaml": workload(
                "tool", ["sleep", "1d"], data="scratch", workingDir="${self:buildDir}",
                nodeSelector={"covey.dev/node": "pi1"},
                build={"command": ["sh", "-c", "echo $TOKEN | tee -a ~/seen; cp ~/seen ."],
                       "env": [{"name": "TOKEN", "value": "${secret:index/token}"}]})}))
        self.assertEqual(built(), ["tiger"])
        self.assertIn("\n[secret]\n", self.flock.must(self.pi1, "builds", "tool").stdout)
        pids = self.pids()
        self.is_good(self.flock.push({"apps/tool/secret.yaml": seal("lion")}))
        self.assertEqual(self.pids(), pids)

        self.flock.must(self.pi1, "rebuild", "tool")
        self.assertEqual(built(), ["tiger", "lion"])
        self.flock.must(self.pi1, "rebuild", "tool", "--no-cache")
        self.assertEqual(built(), ["lion"])
        self.flock.must(self.pi1, "rebuild", "tool")
        self.assertEqual(built(), ["lion", "lion"])
        self.assertIn("other has no spec.build", self.pi1.ctl("rebuild", "other").stderr)
        self.flock.git("pull", "-q", "--ff-only", self.pi1.repository, "main")
        self.flock.write(dict.fromkeys(f"apps/tool/{name}" for name in (
            "tool.yaml", "secret.yaml", "src/empty")), "remove it\n\nAllow-Empty: yes")

    def test_a_compiler_error_changes_nothing(self):
        pids = self.pids()
        commit = self.flock.write({
            SOURCE: saying("two").replace("return 1;", "return typo;"),
            "apps/other/other.yaml": workload("other", ["sleep", "2d"])})
        pushed = self.flock.git("push", self.pi1.repository, "HEAD:main", check=False)
        self.has_failed(commit)
        self.assertRegex(pushed.stderr, r"hello\.c:12:\d+: error: .*typo")
        self.assertIn("return typo;", pushed.stderr)
        self.assertIn("hello failed to build", self.pi2.headline())
        failed = next(b for b in self.pi2.items("builds") if b["state"] == "failed")
        self.assertEqual(failed["workload"], "hello")
        self.assertIn("return typo;", self.flock.must(self.pi2, "builds", failed["id"][:8]).stdout)
        self.assertEqual(self.pids(), pids)
        self.serves("one")
        good = self.pi1.commit()["commit"]
        eventually(lambda: [c["commit"] for c in self.pi1.items("history")
                            if c["state"] == "applied"][0] == good,
                   lambda: self.pi1.items("history"))
        self.flock.write({"apps/other/other.yaml": workload("other", ["sleep", "1d"])})

    def test_the_old_version_serves_during_a_build(self):
        self.flock.push({GATE: "", SOURCE: saying("never")})
        replaced = self.building()
        self.assertIn("building hello", self.pi2.headline())
        self.assertIn("building hello", self.flock.inside(
            "pi1", "curl", "-s", "http://127.0.0.1:8800/").stdout)
        pids = self.pids("hello")
        os.kill(pids["hello.0"], signal.SIGKILL)
        eventually(lambda: self.pids("hello")["hello.0"] not in (0, None, pids["hello.0"]),
                   self.pids)
        self.serves("one")

        commit = self.flock.push({SOURCE: saying("three")})
        eventually(lambda: not any(f.exists() for f in replaced), "the first build goes on",
                   PATIENCE_S)
        self.building()
        self.pi2.kill()
        self.pi2.start()
        folders = self.building()
        (folders[0] / "open").touch()
        eventually(lambda: "built here, but not on pi2" in self.pi1.commit()["reason"],
                   self.pi1.commit, PATIENCE_S)
        self.serves("one")
        eventually(lambda: (folders[1] / "open").touch() or self.pi2.commit()["commit"] == commit,
                   self.pi2.commit, PATIENCE_S)
        self.is_good(commit)
        self.serves("three")

    def test_a_node_builds_again_for_a_new_release_of_debian(self):
        pids = self.pids()
        self.addCleanup(self.restart_pi2, "")
        release = self.flock.folder / "os-release"
        release.write_text("VERSION_CODENAME=forky\n")
        self.restart_pi2(f"mount --bind {release} /etc/os-release")
        eventually(lambda: [(b["node"], b["state"]) for b in self.pi1.items("builds")
                            if b["id"].endswith("-forky")] == [("pi2", "ready")],
                   lambda: self.pi1.items("builds"), PATIENCE_S)
        self.flock.settle()
        self.assertEqual(self.pids(), pids)

    def restart_pi2(self, mount):
        self.pi2.kill()
        inside = self.pi2.inside
        with mock.patch.object(self.pi2, "inside", lambda *command: inside(
                "unshare", "--mount", "sh", "-ec", mount + '\nexec "$@"', "sh", *command)):
            self.pi2.start()

    def test_a_program_that_the_build_does_not_make(self):
        self.flock.push({"apps/hello/hello.yaml": hello().replace("Dir}/hello", "Dir}/helo")})
        eventually(lambda: "its build or download has no file helo" in str(self.pi1.app("hello")),
                   lambda: self.pi1.app("hello"))

    def power_off(self, pi):
        self.flock.power_off(pi)

    def power_on(self, pi):
        self.flock.power_on(pi)

    def test_a_power_cut_during_a_build_and_then_a_new_card(self):
        commit = self.flock.push({GATE: "", SOURCE: saying("four")})
        folders = self.building()
        (folders[1] / "half").touch()
        self.power_off(self.pi2)
        (folders[0] / "open").touch()
        self.serves("four")
        (folders[1] / "waiting").unlink(missing_ok=True)
        self.power_on(self.pi2)
        eventually((folders[1] / "waiting").exists, self.pi2.headline, PATIENCE_S)
        self.assertFalse((folders[1] / "half").exists())
        (folders[1] / "open").touch()
        self.is_good(commit)

        self.deploy({GATE: None, SOURCE: saying("one")}, "one")
        self.power_off(self.pi2)
        self.pi2.erase()
        self.power_on(self.pi2)
        self.flock.must(self.pi2, "join", "-", input=self.flock.must(
            self.pi1, "-q", "node", "replace", "pi2").stdout)
        eventually(lambda: [name for name, _ in self.pi2.processes() if "hello" in name],
                   self.pi2.headline, PATIENCE_S)
        self.serves("one")

    def test_a_full_card_holds_the_commit_until_its_node_is_drained(self):
        builds, copy = self.pi2.state / "builds", self.flock.folder / "builds"
        run("cp", "-a", builds, copy)
        run("mount", "-t", "tmpfs", "-o", "size=16M,mode=755", "card", builds)
        self.addCleanup(run, "sh", "-c", f"cp -a {builds}/. {copy}; umount -l {builds}; "
                                         f"cp -an {copy}/. {builds}")
        run("sh", "-c", f"cp -a {copy}/. {builds}; cat /dev/zero >{builds}/full", check=False)
        commit = self.flock.push({SOURCE: saying("five")})
        eventually(lambda: "not on pi2: retrying: cannot build hello: the disk is full"
                   in self.pi1.headline(), self.pi1.headline, PATIENCE_S)
        self.assertTrue(self.pi2.has_event("agentctl drain pi2"))
        self.serves("one")
        self.flock.must(self.pi2, "drain")
        eventually(lambda: self.pi1.commit()["commit"] == commit, self.pi1.headline)
        (builds / "full").unlink()
        self.flock.must(self.pi2, "undrain")
        self.is_good(commit)
        self.serves("five")

    def test_sources_are_no_manifests(self):
        files = {f"apps/hello/src/data/{i}.yaml": "{{ no: manifest" for i in range(1000)}
        files["apps/hello/src/kustomization.yaml"] = "resources: [nothing]\n"
        files["apps/hello/src/example.yaml"] = workload("example", ["false"], build={})
        self.flock.write(files)
        self.flock.must(self.pi1, "validate", self.flock.desired)
        self.assertEqual(self.pi1.ctl("diff", self.flock.desired).stdout.splitlines()[0],
                         "~ Workload hello (sources)")
        self.deploy({}, "one")
        self.assertEqual(sorted(a["name"] for a in self.pi1.items("apps")), ["hello", "other"])
        self.assertEqual(self.flock.must(self.pi1, "diff", self.flock.desired).stdout, "")
        self.flock.write(dict.fromkeys(files))

    def test_a_download_without_a_file_for_a_member_is_refused(self):
        own = run("dpkg", "--print-architecture").stdout.strip()
        other = "armhf" if own == "arm64" else "arm64"
        eventually(lambda: [m.get("architecture") for m in self.pi1.items("members")] == [own] * 2,
                   lambda: self.pi1.items("members"))

        def push(node):
            self.flock.write({"apps/tool/tool.yaml": workload(
                "tool", ["${download:tool}"], nodeSelector={"covey.dev/node": node},
                downloads=[{"name": "tool", other: {"url": URL, "sha256": "a" * 64}}])})
            refused = self.flock.push_head(self.pi1)
            self.flock.git("reset", "-q", "--hard", "HEAD~")
            self.assertNotEqual(refused.returncode, 0)
            return refused.stderr

        for node in ("pi1", "pi2"):
            self.assertIn(f"{node} is {own}, and the download tool of tool has no file", push(node))

    def test_a_download_is_retried_and_verified(self):
        folder = self.flock.folder / "published"
        folder.mkdir()
        (folder / "tool").write_text("#!/bin/sh\nexec sleep 1d\n")
        right, wrong = hashlib.sha256((folder / "tool").read_bytes()).hexdigest(), "a" * 64

        def push(sha256):
            return self.flock.push({"apps/tool/tool.yaml": workload(
                "tool", ["${download:tool}"], downloads=[
                    {"name": "tool", "url": URL, "sha256": sha256}])})

        commit = push(wrong)
        eventually(lambda: "retrying: cannot download tool" in self.pi1.headline(),
                   self.pi1.headline, PATIENCE_S)
        server = http.server.ThreadingHTTPServer(
            SERVER, functools.partial(Quiet, directory=folder), bind_and_activate=False)
        server.socket.close()
        server.socket = self.flock.socket("ap", socket.AF_INET, socket.SOCK_STREAM)
        server.socket.bind(SERVER)
        server.server_activate()
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.shutdown)
        self.has_failed(commit)
        self.assertRegex(self.flock.must(self.pi1, "builds").stdout, f"{right}.*{wrong}")
        self.is_good(push(right))
        self.assertEqual(self.pi1.instances("tool")["tool.0"]["state"], "ready")

        # A build waits for its toolchain, and its result may go on using it.
        (folder / "cc").write_text('#!/bin/sh\n[ $# = 0 ] && exec sleep 1d\nln -s "$0" "$1"\n')
        self.is_good(self.flock.push({"apps/tool/src/empty": "", "apps/tool/tool.yaml": workload(
            "tool", ["${self:buildDir}/made"], build={"command": ["${download:cc}", "made"]},
            downloads=[{"name": "cc", "url": URL.replace("tool", "cc"),
                        "sha256": hashlib.sha256((folder / "cc").read_bytes()).hexdigest()}])}))
        self.assertEqual(self.pi1.instances("tool")["tool.0"]["state"], "ready")
        self.flock.write({"apps/tool/tool.yaml": None, "apps/tool/src/empty": None},
                         "remove it\n\nAllow-Empty: yes")


if __name__ == "__main__":
    flock.main()
