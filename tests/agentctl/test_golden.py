#!/usr/bin/env python3
"""What agentctl prints, its JSON and its tables, against the files in golden/.

    test_golden.py AGENTCTL              compares
    test_golden.py AGENTCTL --write      writes the files anew: look at the difference

The program is the real one. In the agent's place a socket answers with documents that agentd's own
code has made: ../unit/golden, held by test_state_json and test_status_json. Their times are moved to
now, so that an age is the same each time.
"""
import datetime
import difflib
import http.client
import json
import os
import pathlib
import pty
import re
import socketserver
import subprocess
import sys
import tempfile
import termios
import threading
import unittest
from unittest import mock

import yaml

HERE = pathlib.Path(__file__).parent
GOLDEN = HERE / "golden"
API = HERE.parent / "unit/golden"
THEN = datetime.datetime(2026, 11, 22, 17, 2, 42)  # STATUS_FIXTURE_NOW
TIME = re.compile(r'"(20\d\d-\d\d-\d\dT\d\d:\d\d:\d\dZ)"')

program = None
write = False
documents = {}  # by path, in the place of agentd's


def files_of(folder, commit):
    files = {str(p.relative_to(folder)): p.read_text() for p in sorted(folder.rglob("*.yaml"))}
    return {"apiVersion": "covey.dev/v1", "kind": "Files", "commit": commit, "files": files}


def answer(path):
    """The document that agentd would give; None: there is none."""
    path = path.removesuffix("?pods=1").removesuffix("?brief=1").removesuffix("&brief=1")
    if path in documents:
        return documents[path]
    if path.startswith("/v1/files"):
        branch = "rev=" in path
        return files_of(HERE / ("state" if branch else "before"), ("2" if branch else "1") * 40)
    name = {"/v1/objects": "objects", "/v1/history": "history", "/v1/apps": "apps",
            "/v1/vips": "vips"}.get(path)
    return json.loads((API / f"{name}.json").read_text()) if name is not None else None


def moved(text):
    """Ages are counted from now. A minute for each second and half a minute more, so that no tick of
    the clock changes what is printed."""
    now = datetime.datetime.now(datetime.timezone.utc).replace(tzinfo=None)

    def shift(match):
        ago = THEN - datetime.datetime.strptime(match.group(1), "%Y-%m-%dT%H:%M:%SZ")
        then = now - 60 * ago - datetime.timedelta(seconds=30)
        return f'"{then.strftime("%Y-%m-%dT%H:%M:%SZ")}"'
    return TIME.sub(shift, text)


class Agent(socketserver.ThreadingUnixStreamServer):
    daemon_threads = True
    move = True


class Request(socketserver.StreamRequestHandler):
    def handle(self):
        path = self.rfile.readline().decode().split()[1]
        # Closing with the body unread would reset the connection before the client has the answer.
        self.rfile.read(int(http.client.parse_headers(self.rfile).get("Content-Length", 0)))
        document = answer(path)
        text = json.dumps(document) if document is not None else f"there is no {path}\n"
        if self.server.move:
            text = moved(text)
        kind = "application/json" if document is not None else "text/plain"
        body = text.encode()
        self.wfile.write(f"HTTP/1.1 {200 if document is not None else 404} -\r\nContent-Type: {kind}\r\n"
                         f"Content-Length: {len(body)}\r\n\r\n".encode() + body)


class Golden(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = tempfile.TemporaryDirectory()
        cls.agent = Agent(os.path.join(cls.folder.name, "agent.sock"), Request)
        threading.Thread(target=cls.agent.serve_forever, args=(0.02,), daemon=True).start()

    @classmethod
    def tearDownClass(cls):
        cls.agent.shutdown()
        cls.agent.server_close()
        cls.folder.cleanup()

    def run_program(self, *arguments, moved_times=True):
        self.agent.move = moved_times
        return subprocess.run([program, "--socket", self.agent.server_address, *arguments], cwd=HERE,
                              capture_output=True, text=True, timeout=60,
                              env={**os.environ, "NO_COLOR": "1", "LC_ALL": "C.UTF-8"})

    def terminal(self, columns, *arguments):
        """What it prints on a terminal of @columns; no line may be wider than 80 on one of 80."""
        ours, its = pty.openpty()
        termios.tcsetwinsize(its, (24, columns))
        self.agent.move = True
        with subprocess.Popen([program, "--socket", self.agent.server_address, *arguments], cwd=HERE,
                              stdout=its, env={**os.environ, "NO_COLOR": "1"}) as process:
            os.close(its)
            text = b""
            try:
                while part := os.read(ours, 65536):
                    text += part
            except OSError:  # EIO: the program has ended
                pass
            os.close(ours)
        self.assertEqual(process.returncode, 0)
        text = text.decode().replace("\r\n", "\n")
        if columns == 80:
            self.assertEqual([line for line in text.splitlines() if len(line) > columns], [])
        return text

    def compare(self, name, text):
        path = GOLDEN / name
        if write:
            path.write_text(text)
        wanted = path.read_text() if path.exists() else ""
        if text != wanted:
            self.fail("\n" + "".join(difflib.unified_diff(
                wanted.splitlines(True), text.splitlines(True), f"golden/{name}", "agentctl")))

    def check(self, name, *arguments, status=0):
        """The table NAME.txt and the JSON NAME.json."""
        table = self.run_program(*arguments)
        self.assertEqual(table.returncode, status, table.stderr)
        self.compare(f"{name}.txt", table.stdout + table.stderr)
        document = self.run_program("-o", "json", *arguments, moved_times=False)
        self.assertEqual(document.returncode, status, document.stderr)
        self.assertEqual(document.stderr, "")
        self.compare(f"{name}.json", document.stdout)

    def passed_on(self, name, *arguments):
        """agentctl -o json adds and drops nothing of what the agent says."""
        document = self.run_program("-o", "json", *arguments, moved_times=False)
        self.assertEqual(document.stdout, (API / f"{name}.json").read_text())

    def test_get(self):
        table = self.run_program("get")
        self.assertEqual(table.returncode, 0, table.stderr)
        self.compare("get.txt", table.stdout)
        self.passed_on("objects", "get")

    def test_history(self):
        table = self.run_program("history")
        self.assertEqual(table.returncode, 0, table.stderr)
        self.compare("history.txt", table.stdout)
        self.passed_on("history", "history")

    def test_off_is_off(self):
        """What shall not run is called the same wherever it is listed."""
        apps = [{"name": "web", "kind": "Workload", "app": "web", "off": True, "instances": []},
                {"name": "nightly", "kind": "CronWorkload", "app": "web", "off": True, "schedule": "0 3 * * *",
                 "nextRun": None, "instances": []}]
        documents["/v1/apps"] = {"items": apps}
        documents["/v1/status"] = {"health": "ok", "headline": "All good", "apps": apps}
        self.addCleanup(documents.clear)
        for command, names in (("apps", ("web", "nightly")), ("status", ("web", "nightly")), ("cron", ("nightly",))):
            said = self.run_program(command).stdout
            for name in names:
                line = rf"^OFF\n.*\b{name}\b" if command == "status" else rf"^{name} .* off\b"
                self.assertRegex(said, f"(?m){line}", command)
            for other in ("not placed", "suspended", "scheduled"):
                self.assertNotIn(other, said)

    def test_a_job_between_its_runs_is_scheduled(self):
        """Also after its Pi has restarted, and while that Pi is off. A job that is held up says so."""
        self.addCleanup(documents.clear)
        for alive, reason, shown in ((True, None, "scheduled"), (False, None, "scheduled"),
                                     (True, "waits for postgres", "pi2 (waiting)")):
            instance = {"node": "pi2", "nodeAlive": alive, "state": "waiting", "reason": reason}
            documents["/v1/status"] = {"health": "ok", "headline": "All good", "apps": [
                {"name": "nightly", "app": "web", "schedule": "0 3 * * *", "instances": [instance]}]}
            self.assertIn(f"0 3 * * *  {shown}\n", self.run_program("status").stdout)

    def test_a_dead_node_has_no_round_trip_time(self):
        nodes = [{"name": "pi2", "state": "alive", "rttMs": 4},
                 {"name": "pi3", "state": "dead", "rttMs": 9}]
        documents["/v1/status"] = {"nodes": nodes}
        documents["/v1/members"] = {"items": nodes}
        self.addCleanup(documents.clear)
        for command in ("status", "members"):
            self.assertEqual(re.findall(r"\d+ ms", self.run_program(command).stdout), ["4 ms"])

    def test_cron_says_what_a_run_waits_for(self):
        reason = "waits for a majority of the nodes, because pi2 is not responding"
        instances = [{"name": "slow.0", "nodeAlive": True, "reason": reason, "waits": True},
                     {"name": "slow.0", "nodeAlive": False, "reason": "waits", "waits": True},
                     {"name": "slow.1", "nodeAlive": True, "reason": "exited with code 4"}]
        documents["/v1/apps?name=slow"] = {
            "items": [{"name": "slow", "kind": "CronWorkload", "instances": instances}]}
        documents["/v1/run"] = {"name": "slow", "state": "claimed"}
        self.addCleanup(documents.clear)
        said = f"slow.0 {reason}\n"
        self.assertEqual(self.run_program("cron", "slow").stdout.partition("\n\n")[2], said)
        self.assertEqual(self.run_program("--timeout", "1", "cron", "run", "slow").stdout, said)

    def test_what_events_takes(self):
        for number in ("0", "-1", "ten", ""):
            said = self.run_program("events", "-n", number)
            self.assertEqual(said.returncode, 2)
            self.assertIn(f'-n expects a number of events, 1 or more, not "{number}"', said.stderr)

    def test_rollback_to_what_has_failed(self):
        """It says so, and commits nothing."""
        documents["/v1/rollback?rev=main~1"] = {"to": "3" * 40, "text": "", "mustBeSigned": False}
        documents["/v1/history?limit=1000"] = {"items": [{"commit": "3" * 40, "state": "failed",
                                                          "reason": "web is not ready"}]}
        self.addCleanup(documents.clear)
        said = self.run_program("rollback", "main~1")
        self.assertEqual((said.returncode, said.stdout), (6, ""))
        self.assertIn("3333333333 has failed here (web is not ready), so nothing was changed", said.stderr)

    def test_upgrade_says_what_it_has_not_checked(self):
        """It goes on to its next request, which this agent does not answer."""
        broken = {"files": {"apps/x/a.yaml": "a: b\n"}}
        package = ("--all", "covey_0.7.0_arm64.deb")
        self.addCleanup(documents.clear)
        for path, document, arguments, warning, next_path in (
                ("/v1/files?rev=branch", broken, package, "the branch's last commit", "/v1/status"),
                ("/v1/files", broken, package, "the applied commit", "/v1/status"),
                ("/v1/files", broken, (program,), "the commit", "/v1/upgrade")):
            documents.clear()
            documents[path] = document
            said = self.run_program("upgrade", *arguments).stderr
            self.assertRegex(said, f"^warning: .* without its check of {warning}, "
                                   f".*apps/x/a.yaml:1: not a manifest.*\n.*no {next_path}\n$")

    def test_apps(self):
        table = self.run_program("apps")
        self.assertEqual(table.returncode, 0, table.stderr)
        self.compare("apps.txt", table.stdout)
        self.passed_on("apps", "apps")

    def test_vip(self):
        """The holder, epoch, what is left of the lease, the last change and why, and who refused."""
        table = self.run_program("vip")
        self.assertEqual(table.returncode, 0, table.stderr)
        self.compare("vip.txt", table.stdout)
        self.passed_on("vips", "vip")

    def test_diff(self):
        self.check("diff", "diff", status=1)
        self.check("diff-folder", "diff", "state", status=1)
        self.check("diff-same", "diff", "before")

    def test_names_do_not_reach_the_terminal_as_they_are(self):
        """What a document for k3s calls itself could clear the screen, or colour a word."""
        evil = 'apiVersion: v1\nkind: ConfigMap\nmetadata: {name: "a\\e[2Jb\\x9bc"}\n'
        folder = pathlib.Path(self.folder.name, "evil")
        (folder / "apps/x").mkdir(parents=True)
        (folder / "apps/x/a.yaml").write_text(evil)
        said = self.run_program("diff", str(folder)).stdout
        self.assertIn("ConfigMap a?[2Jb?c", said)
        self.assertTrue(said.replace("\n", "").isprintable())
        objects = json.loads((API / "objects.json").read_text())
        objects["items"][0]["name"] = "a\x1b[2Jb"
        documents["/v1/objects"] = objects
        self.addCleanup(documents.clear)
        self.assertIn("a?[2Jb", self.run_program("get").stdout)

    def test_alerts_that_are_over(self):
        documents["/v1/alerts"] = {"items": [
            {"labels": {"alertname": name}, "annotations": {"summary": name}, "fires": False, "lasts": lasts}
            for name, lasts in (("PiAway", True), ("AddressHeldByNobody", False))]}
        self.addCleanup(documents.clear)
        said = self.run_program("alerts").stdout
        self.assertIn("PiAway", said)
        self.assertNotIn("AddressHeldByNobody", said)

    def test_nothing_waits_for_a_k3s_that_runs(self):
        objects = json.loads((API / "objects.json").read_text())
        objects["items"][-1]["waitingFor"] = ""
        documents["/v1/objects"] = objects
        self.addCleanup(documents.clear)
        said = self.run_program("get").stdout
        self.assertRegex(said, r"(?m)^ConfigMap .* for k3s$")
        self.assertNotIn("waiting", said)

    def test_explain(self):
        self.check("explain", "explain")
        self.check("explain-workload", "explain", "Workload.spec")
        self.check("explain-probe", "explain", "Workload.spec.readinessProbe")
        self.check("explain-field", "explain", "CronWorkload.spec.concurrencyPolicy")

    def test_what_is_not_there(self):
        said = []
        for path in ("Workload.replica", "Workload.spec.ports.nme", "Workloads", "Deployment",
                     "Workload.spec.replicas.x", "Workload.colour"):
            result = self.run_program("explain", path)
            self.assertEqual((result.returncode, result.stdout), (2, ""))
            said.append(f"$ agentctl explain {path}\n{result.stderr}")
        self.compare("explain-unknown.txt", "".join(said))

    def test_a_terminal(self):
        """Where a terminal ends, the last column goes on below itself."""
        self.compare("explain-terminal.txt", self.terminal(80, "explain", "Workload.spec"))
        self.compare("get-terminal.txt", self.terminal(80, "get"))
        self.assertEqual(self.terminal(30, "get"), self.terminal(300, "get"))  # there is no room
        shown = [self.terminal(80, command) for command in ("apps", "vip", "history")]
        self.compare("lists-terminal.txt", "\n".join(shown))

    def test_every_command_has_help(self):
        """All of it stands in help.txt, and in the manual page that is installed."""
        commands = subprocess.run([program, "__complete", ""], capture_output=True, text=True).stdout.split()
        self.assertGreater(len(commands), 30)
        said = []
        for name in ["help", *(name for name in commands if name != "help")]:
            asked = self.run_program("help", *([name] if name != "help" else []))
            self.assertEqual(asked.returncode, 0, name)
            self.assertRegex(asked.stdout, rf"(?m)^ +(sudo )?agentctl.* ?{name}|^usage: agentctl \[options", name)
            self.assertEqual(self.run_program(name, "--help").stdout, asked.stdout, name)
            said.append(f"$ agentctl help {name}\n{asked.stdout}\n")
        self.compare("help.txt", "".join(said))
        page = subprocess.run([program, "__manual"], capture_output=True, text=True, check=True).stdout
        self.compare("../../../provisioning/man/agentctl.1", page)

    def test_all_commands_are_one_step_further(self):
        self.assertNotIn("kubeconfig", self.run_program("--help").stdout)
        self.compare("help-all.txt", self.run_program("help", "--all").stdout)

    def test_the_manual_page_is_one(self):
        """No line of it is taken for a request of the formatter, and nothing is lost."""
        page = subprocess.run(["man", "-l", HERE.parent.parent / "provisioning/man/agentctl.1"], text=True,
                              capture_output=True, env={**os.environ, "MANWIDTH": "200", "LC_ALL": "C.UTF-8",
                                                        "MANROFFOPT": "-ww", "MAN_KEEP_STDERR": "1"})
        self.assertEqual((page.returncode, page.stderr), (0, ""))
        for line in re.findall(r"(?m)^  \S.*", (GOLDEN / "help.txt").read_text().split("$ agentctl help ", 2)[2]):
            self.assertIn(line.strip(), page.stdout)

    def test_forms(self):
        """wide has more columns; yaml says what json says; name is for the next command."""
        self.compare("apps-wide.txt", self.run_program("apps", "-o", "wide").stdout)
        for command in ("apps", "get", "history", "version"):
            document = json.loads(self.run_program("-o", "json", command, moved_times=False).stdout)
            text = self.run_program(command, "-o", "yaml", moved_times=False).stdout
            self.assertEqual(yaml.safe_load(text), document)
            self.assertFalse(text.startswith("{"), "that is JSON")
        self.compare("names.txt", "".join(f"$ agentctl {' '.join(command)}\n{self.run_program(*command).stdout}"
                                          for command in (["apps", "-o", "name"], ["get", "-o", "name"],
                                                          ["history", "-o", "name"])))
        self.assertIn("output has no names", self.run_program("validate", "state", "-o", "name").stderr)
        self.assertEqual(self.run_program("apps", "-o", "jsno").returncode, 2)

    def test_strings_stay_strings_in_yaml(self):
        words = ["true", "No", "1", "0x1f", "1e3", "2026-01-31", "~", "", " a", "a: b", "a #b", "- a", "null",
                 "a\nb\n", "é", "/a", "=", ".5", "12:30", "<<", "@a", "on"]
        documents["/v1/objects"] = {"kind": "ObjectList", "items": [{"kind": "Route", "name": word, word: word}
                                                                    for word in words]}
        self.addCleanup(documents.clear)
        self.assertEqual(yaml.safe_load(self.run_program("get", "-o", "yaml").stdout), documents["/v1/objects"])

    def test_other_words_lead_on(self):
        """Nobody who comes from kubectl sees an empty table."""
        said = []
        for words in ("get pods", "get deploy", "get no", "get nonsense", "member", "nonsense"):
            result = self.run_program(*words.split())
            self.assertEqual(result.stdout, "")
            said.append(f"$ agentctl {words}\n{result.stderr}")
        self.compare("other-words.txt", "".join(said))
        for words in ("get workload", "get Workloads", "get app"):
            self.assertEqual(self.run_program(*words.split()).stdout, self.run_program("get", "Workload").stdout)
        self.assertIn("Workload ", self.run_program("get", "workload").stdout)
        self.assertEqual(json.loads(self.run_program("-o", "json", "get", "pods").stdout)["items"], [])

    def answer_guess(self, guess, over_ssh):
        documents["/v1/repository"] = {"node": "pi2", "mustBeSigned": False}
        self.addCleanup(documents.clear)
        return self.run_program(*(["shell", "--", guess] if over_ssh else guess.split()))

    def test_commands_of_other_tools_are_answered(self):
        """test_suggestions.py checks the commands in these two files."""
        guesses = (HERE / "guesses.txt").read_text().splitlines()
        for name, over_ssh in ("guesses.txt", False), ("guesses-ssh.txt", True):
            said = []
            for guess in guesses:
                result = self.answer_guess(guess, over_ssh)
                self.assertIn(result.returncode, (2, 5), guess)
                self.assertEqual(result.stdout, "", guess)
                self.assertIn("\n  To ", result.stderr, guess)
                said.append(f"$ {guess}\n{result.stderr.partition(chr(10))[2]}")
            self.compare(name, "".join(said))

    def test_the_login_answers_commands_that_only_agentctl_has(self):
        for guess, command in (("exec -it web bash", "run APP COMMAND"), ("get pods", "apps"),
                               ("backup", "data backup APP"), ("help ps", "apps")):
            self.assertIn(f": ssh covey@pi2.local {command}\n", self.answer_guess(guess, True).stderr)
        self.assertNotIn("This key", self.answer_guess("ps", True).stderr)
        with mock.patch.dict(os.environ, SSH_ORIGINAL_COMMAND="psql"):
            self.assertIn("This key may run only", self.answer_guess("allow logs push-only shop", True).stderr)

    def test_variables_and_settings_as_json(self):
        def workload(name, role):
            return json.dumps({"apiVersion": "covey.dev/v1", "kind": "Workload", "metadata": {"name": name},
                               "spec": {"command": ["/bin/true"],
                                        "env": [{"name": "ROLE", "value": role}, {"name": "TZ", "value": "UTC"}]}})

        settings = {"apiVersion": "covey.dev/v1", "kind": "Settings", "metadata": {"name": "new"},
                    "spec": {"env": [{"name": "A", "value": "1"}], "processes": {"web": "serve --port=1"},
                             "workloads": {"new": {"packages": ["a", "b"]}}}}
        files = {"cluster.yaml": (HERE / "state/cluster.yaml").read_text(), "apps/shop/a.yaml": workload("api", "a"),
                 "apps/shop/b.yaml": workload("ui", "b"), "apps/new/settings.yaml": json.dumps(settings)}
        documents["/v1/files?rev=branch"] = {"commit": "2" * 40, "files": files}
        self.addCleanup(documents.clear)
        self.check("config", "config", "shop")
        self.check("config-waiting", "config", "new")
        self.check("settings", "settings", "new")

    def describe_three_apps(self):
        def workload(name, app, **more):
            return {"name": name, "app": app, "desired": 1, "ready": 1, "release": "1" * 40, **more}

        problem = {"state": "degraded", "message": "1 of 1 ready, but its database is down"}
        documents["/v1/status"] = {
            "health": "failed", "summary": {"state": "failed", "cause": "Failed: postgres is down"},
            "apps": [workload("api", "shop", problem=problem), workload("ui", "shop"),
                     workload("shop-2", "shop-2"), workload("old", "old", off=True)],
            "revisions": [{"app": "new", "candidate": {"state": "failed", "revision": "2" * 40, "cause": "exit 1"}}],
            "data": [{"instance": "ui.0", "message": "ui.0 has no backup"}]}
        self.addCleanup(documents.clear)

    def test_the_status_of_one_app(self):
        self.describe_three_apps()
        self.check("status-app", "status", "shop", status=3)
        for name, status, headline in (("shop-2", 0, "shop-2 is healthy"), ("old", 0, "old is stopped"),
                                       ("ui", 3, "shop is degraded"), ("new", 3, "new does not run"),
                                       ("sho", 1, "agentctl: there is no app sho")):
            said = self.run_program("status", name)
            self.assertEqual(said.returncode, status, name)
            self.assertRegex(said.stdout + said.stderr, f"^{headline}")

    def test_an_app_whose_worker_keeps_crashing_is_degraded(self):
        self.describe_three_apps()
        status = documents["/v1/status"]
        worker = {"name": "shop-2-worker", "app": "shop-2", "desired": 1, "ready": 1}
        status["apps"].append(worker)
        status["troubles"] = [{"subject": "failing/crashes/shop-2-worker.0"}]
        self.assertRegex(self.run_program("status", "shop-2").stdout,
                         "^shop-2 is degraded: shop-2-worker.0 keeps crashing")
        worker["problem"] = {"state": "down", "message": "0 of 1 ready"}
        self.assertRegex(self.run_program("status", "shop-2").stdout,
                         "^shop-2 is degraded: its workload shop-2-worker has 0 of 1")

    def test_the_events_of_one_app(self):
        self.describe_three_apps()
        own = [("app/api.0", "is ready"), ("shop", "has a point"), ("builds", "built ui in 1 s"),
               ("commit", "commit 3333333333 is ready"), ("commit", "commit 5555555555 failed: api.0 exits")]
        others = [("app/shop-2.0", "is ready"), ("builds", "built shop-2 in 1 s"), ("node/shop", "shop is alive"),
                  ("commit", "commit 4444444444 is ready"), ("app/gone.0", "has ended")]
        documents["/v1/events?flock=1&limit=10000"] = {
            "items": [{"subject": subject, "text": text} for subject, text in own + others]}
        documents["/v1/releases?app=shop"] = {"items": [{"commit": "3" * 40}]}
        for words, wanted in (("shop", own), ("shop -n 2", own[-2:]), ("gone", others[-1:]), ("old", [])):
            items = json.loads(self.run_program("-o", "json", "events", *words.split()).stdout)["items"]
            self.assertEqual([(item["subject"], item["text"]) for item in items], wanted)
        self.assertIn("there is no app sho.", self.run_program("events", "sho").stderr)

    def test_watching(self):
        """It is shown again when it has changed, and not before."""
        documents["/v1/apps"] = {"kind": "WorkloadList", "items": [{"name": "one"}]}
        self.addCleanup(documents.clear)
        with subprocess.Popen([program, "--socket", self.agent.server_address, "apps", "-w", "-o", "name"],
                              stdout=subprocess.PIPE, text=True) as process:
            self.assertEqual(process.stdout.readline(), "one\n")
            documents["/v1/apps"] = {"kind": "WorkloadList", "items": [{"name": "two"}]}
            self.assertEqual(process.stdout.readline(), "two\n")
            process.kill()
        self.assertIn("nothing to watch", self.run_program("version", "-w").stderr)

    def test_sync_waits_for_the_health_check(self):
        def sync(state, **app):
            nodes = 2 * [{"state": "alive", "role": "agent", "commit": {"commit": "1" * 40}}]
            nodes.append({"state": "alive", "role": "witness", "commit": {"commit": ""}})
            documents["/v1/status"] = {"health": "ok", "headline": "All good", "nodes": nodes,
                                       "revisions": [{"app": "web", **app}]}
            documents[f"/v1/verdict?commit={'1' * 40}"] = {
                "kind": "Verdict", "commit": "1" * 40, "agreed": True, "state": state}
            # The agent answers at once; only a command that must time out gets a short limit.
            done = self.run_program("--timeout", "1" if app else "30", "sync", "--wait")
            return done.returncode, done.stdout

        documents["/v1/sync?remotes=1"] = {"commit": "1" * 40}
        self.addCleanup(documents.clear)
        self.assertEqual(sync("ready", waitsFor="pi2"), (7, ""))
        self.assertEqual(sync("checking", candidate={"commit": "1" * 40, "state": "checking"}), (7, ""))
        self.assertEqual(sync("ready"), (0, "All good\n"))

    def test_a_value_may_follow_an_equals_sign(self):
        for option in (["--socket", self.agent.server_address], [f"--socket={self.agent.server_address}"]):
            result = subprocess.run([program, "get", *option], capture_output=True, text=True)
            self.assertEqual(result.returncode, 0, result.stderr)
        self.assertEqual(self.run_program("--version").stdout, self.run_program("version").stdout)

    def test_validate(self):
        self.check("validate", "validate", "state")
        for name in ("unknown", "cycle", "type", "twice"):
            self.check(f"validate-{name}", "validate", f"wrong/{name}", status=1)


if __name__ == "__main__":
    program = os.path.abspath(sys.argv[1])
    write = "--write" in sys.argv[2:]
    unittest.main(argv=sys.argv[:1])
