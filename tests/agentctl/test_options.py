"""The command line parser of agentctl, seen through the requests that reach the agent's socket.

test_options.py AGENTCTL
"""

import json
import os
import pathlib
import shlex
import socketserver
import subprocess
import sys
import tempfile
import threading
import unittest

program = ""
requests = []


class Recorder(socketserver.StreamRequestHandler):
    def handle(self):
        path = self.rfile.readline().decode().split()[1]
        length = 0
        while line := self.rfile.readline().strip().lower():
            if line.startswith(b"content-length:"):
                length = int(line.split(b":")[1])
        requests.append((path, json.loads(self.rfile.read(length) or "null")))
        self.wfile.write(
            b'HTTP/1.1 200 OK\r\nContent-Type: application/json\r\n\r\n{"message": "done"}'
        )


class Options(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)
        socket = str(self.folder / "agent.sock")
        server = socketserver.UnixStreamServer(socket, Recorder)
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        # In place of ssh, echo prints the remote command line.
        self.environment = {"PATH": os.environ["PATH"], "COVEY_SOCKET": socket, "COVEY_SSH": "echo"}

    def agentctl(self, line: str) -> subprocess.CompletedProcess:
        requests.clear()
        return subprocess.run(
            [program, *shlex.split(line)],
            env=self.environment,
            cwd=self.folder,
            text=True,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            timeout=60,
            check=False,
        )

    def test_a_value_is_never_read_as_an_option(self):
        for value in ("-q", "--help", "-o", "--", "--socket=a"):
            for separator in "= ":
                result = self.agentctl(f"suspend web --reason{separator}{value}")
                self.assertEqual((result.returncode, result.stdout), (0, "done\n"), result.stderr)
                self.assertEqual(
                    requests,
                    [("/v1/suspend", {"app": "web", "reason": value, "forSeconds": 86400})],
                )

    def test_options_may_appear_in_any_order(self):
        for line in (
            "-q suspend web --reason r --for ever",
            "suspend --for=ever -q --reason r web",
            "suspend --reason x --reason r --for ever -q -- web",
        ):
            self.assertEqual(self.agentctl(line).stdout, "")
            self.assertEqual(
                requests, [("/v1/suspend", {"app": "web", "reason": "r", "forSeconds": 0})]
            )

    def test_aliases(self):
        for line in ("logs web -n 5 -p", "logs -n=5 --previous web", "logs web --tail=5 -p --json"):
            self.agentctl(line + " --probes")
            self.assertEqual(
                requests, [("/v1/logs?name=web&lines=5&since=0&follow=0&previous=1&apps=1", None)]
            )

    def test_only_the_text_for_people_lacks_the_probes(self):
        for options, lacks in ("", True), ("--raw", False), ("--json", False):
            self.agentctl(f"logs web {options}")
            self.assertEqual("&probes=0" in requests[0][0], lacks, options)

    def test_a_limited_key_never_asks_for_the_logs_of_an_app(self):
        self.environment["COVEY_ONLY_APP"] = "shop"
        self.agentctl("logs shop-admin")
        self.assertNotIn("apps=1", requests[0][0])

    def test_a_mistake_sends_no_request(self):
        for line, message in (
            ("suspend web --reason", "write --reason TEXT"),
            ("drain --force", '"--force"'),
            ("token list --ttl 1h", '"--ttl"'),
            ("secret rotate f --keys k", '"--keys"'),
            ("logs web --raw=no", '"--raw=no"'),
            ("logs web --fol", '"--fol"'),
            ("status --timeout 0", "--timeout expects"),
            ("--host -x status", "--host expects"),
            ("upgrade --system", "needs --all"),
            ("suspend web --reason r -w", "nothing to watch"),
        ):
            result = self.agentctl(line)
            self.assertEqual((result.returncode, requests), (2, []), line)
            self.assertIn(message, result.stderr)

    def test_arguments_of_another_program_are_kept(self):
        self.assertIn(
            'command: ["ls", "-q", "--a=b", "--"]',
            self.agentctl("run a --port=80 -- ls -q --a=b --").stdout,
        )
        for line, remote in (
            ("--host pi exec web ls -l", "exec web ls -l"),
            ("exec web --host=pi -- ls --host pi", "exec web -- ls --host pi"),
            ("software install k3s --version=1 --host pi", "software install k3s --version 1"),
        ):
            self.assertEqual(shlex.split(self.agentctl(line).stdout)[7:], remote.split())

    def test_run_refuses_an_argument_that_is_not_utf8(self):
        latin1 = os.fsdecode(b"\xe4")
        for line in (f"run a --yes -- cat {latin1}", f"run a --yes --env A={latin1} -- env"):
            result = self.agentctl(line)
            self.assertEqual((result.returncode, result.stdout), (2, ""))
            self.assertIn("must be UTF-8", result.stderr)

    def test_completion_reads_the_option_table(self):
        self.assertEqual(
            self.agentctl("__complete secret rotate f --").stdout.split(),
            ["--node", "--all", "--keep-values", "--help"],
        )
        self.assertEqual(self.agentctl("__complete run a --key ''").stdout, "/\n")


if __name__ == "__main__":
    program = os.path.abspath(sys.argv.pop(1))
    unittest.main()
