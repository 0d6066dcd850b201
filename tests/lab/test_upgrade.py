"""agentctl upgrade: the agent becomes another program, and no workload notices."""

import contextlib
import fcntl
import json
import os
import shutil
import signal
import subprocess
from pathlib import Path

import flock
from pauses import DEAD_S, Pauses

COUNTS = ["/bin/sh", "-c", "n=0; while :; do n=$((n + 1)); echo $n; sleep 0.02; done"]
# Its startup probe succeeds only once. Its readiness probe answers when the file "hold" is gone.
PROBED = flock.fixture(
    "probed", ["/bin/sleep", "1000000"], nodeSelector={"disk": "ssd"}, data="scratch",
    startupProbe={"exec": {"command": ["/bin/sh", "-c", 'mkdir "$HOME/started"']},
                  "failureThreshold": 1, "timeoutSeconds": 60},
    readinessProbe={"exec": {"command": ["/bin/sh", "-c", """cd "$HOME"
        while [ -e hold ]; do touch "held-$(cat hold)"; sleep 0.1; done; [ ! -e unready ]"""]},
                    "failureThreshold": 1, "periodSeconds": 1, "timeoutSeconds": 120})
FILES = {"apps/x/probed.yaml": PROBED,
         "cluster.yaml": flock.CLUSTER, "apps/web/vip.yaml": flock.VIP,
         "apps/x/counts.yaml": flock.fixture("counts", COUNTS, nodeSelector={"disk": "ssd"}),
         "apps/web/rest-api.yaml": flock.http_workload("rest-api", replicas=2)}


class Upgrade(flock.FlockTest):
    lines = 0  # of the one that counts, when it was looked at last

    @classmethod
    def prepare(cls):
        cls.flock.apply(FILES)

    def program(self, source, name):
        """A copy elsewhere, as a user would bring one; its helpers lie where they are installed."""
        path = self.flock.folder / name
        shutil.copy(flock.programs / source, path)
        path.chmod(0o755)
        for helper in ("agent-shim", "agent-seccomp", "agentctl"):
            if not (self.flock.folder / helper).exists():
                (self.flock.folder / helper).symlink_to(flock.programs / helper)
        return path

    def upgrade(self, path):
        return self.pi1.ctl("--timeout", "60", "upgrade", str(path))

    def raw_sockets(self):
        process = Path(f"/proc/{self.pi1.process.pid}")
        rows = (process / "net/packet").read_text().splitlines()[1:]
        names = {f"socket:[{row.split()[8]}]" for row in rows}
        count = 0
        for file in (process / "fd").iterdir():
            with contextlib.suppress(FileNotFoundError):  # it has just been closed
                count += os.readlink(file) in names
        return count

    def same(self, before):
        self.flock.settle()
        self.assertEqual(self.pi1.processes(), before, "a workload was started anew")
        self.assertIsNone(self.pi1.process.poll(), "it is the same process")

        def more():
            found = self.flock.must(self.pi1, "logs", "counts", "-n", "all", "--raw").stdout.split()
            return len(found) > self.lines and found

        lines = [int(line) for line in flock.eventually(more, "it does not write on")]
        self.assertEqual(lines, list(range(1, len(lines) + 1)), "a line of its log was lost")
        type(self).lines = len(lines)

    def test_to_another_program_and_on(self):
        self.flock.hand_to(self.pi1)
        before, on_pi2 = self.pi1.processes(), self.pi2.processes()
        for number in range(2):
            with Pauses(self.pi2) as pauses:
                result = self.upgrade(self.program("agentd", f"agentd-{number}"))
            self.assertEqual(result.status, 0, result.stderr)
            changes = result.stdout.splitlines()[1:]
            if changes and pauses.count(DEAD_S):
                for change in changes:
                    self.assertRegex(change, r" on pi2 was ready .* its Pi is not responding$")
            else:
                self.assertIn("no workload was touched", result.stdout)
            self.same(before)
            self.assertEqual(self.pi2.processes(), on_pi2)
        self.assertTrue(self.pi1.has_event("upgraded from agentd"), self.pi1.events())
        # A program leaves its raw sockets, at most two, to the next one, which closes them.
        flock.eventually(lambda: 0 < self.raw_sockets() <= 2, "no raw socket is left open")

    def test_readiness_outlives_the_agent(self):
        def states():
            return {pi.instances().get("probed.0", {}).get("state") for pi in self.flock.pis}

        home = self.pi1.state / "instances/probed.0"
        pid = self.pi1.instances()["probed.0"]["pid"]
        for state in ("ready", "running"):
            flock.eventually(lambda state=state: states() == {state}, states)
            self.pi1.kill()
            (home / "hold").write_text(state)
            self.pi1.start()
            flock.eventually((home / f"held-{state}").exists, self.pi1.events)
            # A probe of the killed agent may have made that file, before this one lists anything.
            first = flock.eventually(lambda: self.pi1.instances().get("probed.0"), self.pi1.events)
            self.assertEqual(first["state"], state)
            (home / "unready").touch()
            (home / "hold").unlink()
        (home / "unready").unlink()
        self.flock.settle()
        self.assertEqual(self.pi1.instances()["probed.0"]["pid"], pid)

    def test_it_reports_what_has_changed(self):
        self.flock.settle()
        victim = next(i for i in self.pi1.instances("rest-api").values() if i["node"] == "pi2")
        program = self.program("agentd", "agentd-reports")
        # The agent cannot open a leased file, so the state "trial" lasts until the lease ends.
        lease = self.enterContext(program.open("rb"))
        fcntl.fcntl(lease, fcntl.F_SETSIG, signal.SIGURG)  # SIGIO would end this process
        fcntl.fcntl(lease, fcntl.F_SETLEASE, fcntl.F_WRLCK)
        with subprocess.Popen([flock.programs / "agentctl", "--socket", self.pi1.run / "agent.sock",
                               "--timeout", "60", "upgrade", program],
                              stdout=subprocess.PIPE, text=True) as upgrade:
            flock.eventually(lambda: self.pi1.get("/v1/upgrade").get("state") == "trial", "no trial")
            upgrade.send_signal(signal.SIGSTOP)
            try:
                fcntl.fcntl(lease, fcntl.F_SETLEASE, fcntl.F_UNLCK)
                os.kill(victim["pid"], signal.SIGKILL)
                flock.eventually(lambda: self.pi1.instances().get(victim["name"], victim)["pid"]
                                 not in (victim["pid"], 0, None), self.pi1.headline)
            finally:
                upgrade.send_signal(signal.SIGCONT)
            said = upgrade.stdout.read()
        self.assertIn(f"{victim['name']} on pi2 was ready with pid {victim['pid']}, and is", said)
        self.assertNotIn("no workload was touched", said)
        self.flock.settle()

    def test_the_check_names_a_step(self):
        """The commit goes past the hook, as one that an earlier release has accepted."""
        def route(name, **spec):
            return json.dumps({"apiVersion": "covey.dev/v1", "kind": "Route",
                               "metadata": {"name": name}, "spec": {
                                   "hosts": ["home.local"], "path": f"/{name}",
                                   "service": {"name": "rest-api"}, **spec}})

        self.assertEqual(self.pi1.json("upgrade", "--check")["steps"], [])
        commit = self.flock.write({
            "apps/web/wiki.yaml": route("wiki", stripPrefix=True, allow=["10.77.0.0/24"]),
            "apps/web/admin.yaml": route("admin", allow=["10.77.0.100/32"])})
        self.flock.git("fetch", "-q", self.flock.desired, "main:main", folder=self.pi1.repository)
        [step] = self.pi1.json("upgrade", "--check")["steps"]
        self.assertIn("apps/web/wiki.yaml:1: spec.stripPrefix", step)
        self.assertIn(step, self.upgrade(self.program("agentd", "agentd-warns")).stderr)
        self.flock.settle(commit)
        self.pi1.write_config("unknown_key: 1\n")
        self.addCleanup(self.pi1.write_config)
        refused = self.pi1.ctl("upgrade", "--check")
        self.assertEqual(refused.status, 1)
        self.assertIn("unknown_key", refused.stderr)

    def failing(self, how, reason):
        before = self.pi1.processes()
        commit = self.pi1.commit()
        result = self.upgrade(self.program("failing_agentd", f"agentd-{how}"))
        self.assertEqual(result.status, 1, result.stdout)
        self.assertIn(reason, result.stderr)
        self.same(before)
        # A commit that was on probation begins that again.
        self.assertEqual({**self.pi1.commit(), "health": ""}, {**commit, "health": ""})

    def test_one_that_crashes(self):
        self.failing("crash", "crashed by signal 11; agentd")

    def test_one_that_ends(self):
        self.failing("end", "ended at its start")

    def test_one_that_leaves_a_newer_store(self):
        self.failing("store", "crashed by signal 6")

    def test_what_is_no_program_changes_nothing(self):
        before = self.pi1.processes()
        broken = self.flock.folder / "agentd-broken"
        broken.write_text("#!/no/such/interpreter\n")
        broken.chmod(0o755)
        self.assertEqual(self.upgrade(broken).status, 1)
        other = self.program("agentd", "agentd-writable")
        other.chmod(0o777)
        self.assertIn("writable only by root", self.upgrade(other).stderr)
        self.same(before)

    def test_one_that_cannot_start_here(self):
        """For another processor, or without a library that it needs: the running one stays, and says why."""
        before = self.pi1.processes()
        whole = (flock.programs / "agentd").read_bytes()
        for name, data, reason in (
                ("foreign", whole[:18] + b"\x16\x00" + whole[20:], "agentd-foreign"),  # S/390
                ("lacking", whole.replace(b"\0libuv.so.1\0", b"\0libuv.so.9\0"), "libuv.so.9")):
            self.assertNotEqual(data, whole)
            program = self.program("agentd", f"agentd-{name}")
            program.write_bytes(data)
            result = self.upgrade(program)
            self.assertEqual(result.status, 1, result.stdout)
            self.assertIn(reason, result.stderr)
        self.same(before)

    def test_a_program_that_is_none_of_ours(self):
        """It passes every try, ends at once, and would leave no agent."""
        before = self.pi1.processes()
        result = self.upgrade("/bin/true")
        self.assertEqual(result.status, 1, result.stdout)
        self.assertIn("is not an agentd", result.stderr)
        self.same(before)

    def test_the_pages_socket_goes_along(self):
        """It was passed in, as systemd does: nobody else could open it again."""
        start = ("import os, socket, sys; s = socket.create_server(('127.0.0.1', 8899)); "
                 "os.dup2(s.fileno(), 3); os.set_inheritable(3, True); "
                 "os.environ.update(LISTEN_PID=str(os.getpid()), LISTEN_FDS='1'); "
                 "os.execv(sys.argv[1], sys.argv[1:])")
        self.pi1.kill()
        with open(self.pi1.log, "ab") as log:
            self.pi1.process = subprocess.Popen(
                [str(word) for word in self.pi1.inside(
                    "/usr/bin/python3", "-c", start, flock.programs / "agentd", "--config",
                    self.pi1.config)],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
        self.flock.settle()
        ask = ("pi1", "curl", "-s", "http://127.0.0.1:8899/")
        flock.eventually(lambda: "All good" in self.flock.inside(*ask).stdout, self.pi1.headline)
        for source, status in (("agentd", 0), ("failing_agentd", 1)):
            self.assertEqual(self.upgrade(self.program(source, f"{source}-end")).status, status)
            self.assertIn("Covey", self.flock.inside(*ask).stdout)
        self.pi1.kill()
        self.pi1.start()


if __name__ == "__main__":
    flock.main(timers=flock.LONG_LEASES)  # it tests the default failure detector
