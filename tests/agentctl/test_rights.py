"""Each kind of key may give exactly those orders about data that Covey 0.7 allowed it.

    test_rights.py AGENTCTL
    test_rights.py AGENTCTL_OF_0.7 --write

Each order is typed into the real ssh login. tests/released/36ec00ab-rights.txt has two lines for
it. The first is today's command, and then those that did the same in 0.7. The second names the keys
that could use any of them, which --write records; tests/released/build.sh builds that program. The
limited keys are those of shop.
"""

import http.client
import json
import os
import socketserver
import subprocess
import sys
import tempfile
import threading
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from older_verbs import OLDER_COMMANDS

PROGRAM = str(Path(sys.argv[1]).resolve())
RECORDED = Path(__file__).resolve().parents[1] / "released/36ec00ab-rights.txt"
USAGE, DENIED = 2, 5
SHOP = "{apiVersion: covey.dev/v1, kind: Workload, metadata: {name: %s}, spec: {command: [a]}}\n"

# No key may use these. They name a file, or add a harmless option to one that needs a right.
FORBIDDEN = (
    "restore shop --from none", "restore shop --from -", "restore --offsite --from none",
    "restore --offsite --password-file none", "restore --offsite --ssh-key none",
    "restore --identity none", "restore none --state-dir none",
    "restore none --passphrase-file none", "data list shop --file note",
    "data export shop --file note", "restore shop --list --accept-loss",
    "restore shop --list --offsite", "restore shop --verify --sheet",
    "restore shop --accept-loss --snapshot 1a",
)
RIGHTS = ("view", "logs", "restart", "config", "run", "data", "admin", "all")
FULL = {"plain": "", **{right: f"allow {right}" for right in RIGHTS}}
LIMITED = {f"shop:{name}": f"{grant} push-only shop".strip() for name, grant in FULL.items()}
# By their names: whether the cluster needs signed commits, and the key's forced command. Without
# signatures a grant adds nothing to a full key.
KEYS = {"plain": (False, ""), **{name: (False, forced) for name, forced in LIMITED.items()},
        **{f"signed:{name}": (True, forced) for name, forced in (FULL | LIMITED).items()}}


class Agent(socketserver.UnixStreamServer):
    """It describes its repository, which is all that the login needs, and refuses the rest."""

    repository: dict[str, object]

    def handle_error(self, *_: object) -> None:
        """A command may exit without reading its answer."""


class Request(socketserver.StreamRequestHandler):
    server: Agent

    def handle(self) -> None:
        is_known = b" /v1/repository" in self.rfile.readline()
        self.rfile.read(int(http.client.parse_headers(self.rfile).get("Content-Length", 0)))
        body = json.dumps(self.server.repository) if is_known else "{}"
        head = f"HTTP/1.1 {200 if is_known else 400} -\r\nContent-Type: application/json\r\n\r\n"
        self.wfile.write((head + body).encode())


class Rights(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for app in ("shop", "blog"):
            (self.folder / "apps" / app).mkdir(parents=True)
            (self.folder / "apps" / app / "app.yaml").write_text(SHOP % app)
        for words in ("init -q -b main", "add .", "commit -qm apps"):
            subprocess.run(["git", "-c", "user.name=Test", "-c", "user.email=test@example.org",
                            *words.split()], cwd=self.folder, check=True)
        self.agent = self.enterContext(Agent(f"{self.folder}/agent.sock", Request))
        threading.Thread(target=self.agent.serve_forever, args=(0.02,), daemon=True).start()
        self.addCleanup(self.agent.shutdown)

    def log_in(self, key: str, line: str) -> subprocess.CompletedProcess[str]:
        is_signed, forced = KEYS[key]
        self.agent.repository = {"path": f"{self.folder}/.git", "branch": "main", "node": "pi1",
                                 "mustBeSigned": is_signed}
        return subprocess.run(
            [PROGRAM, "--socket", self.folder / "agent.sock", "shell", "--", forced or line],
            env={**os.environ, "SSH_ORIGINAL_COMMAND": line}, cwd=self.folder, input="",
            capture_output=True, text=True, check=False)

    def is_allowed(self, key: str, line: str) -> bool:
        done = self.log_in(key, line)
        self.assertGreater(done.returncode, 0, f"{line} has not failed: {done.stderr}")
        return done.returncode != DENIED

    def list_keys(self, *lines: str) -> str:
        return " ".join(key for key in KEYS if any(self.is_allowed(key, line) for line in lines))

    def record(self) -> None:
        RECORDED.write_text("".join(f"{lines}\n    {self.list_keys(*lines.split(' | '))}\n"
                                    for lines in RECORDED.read_text().splitlines()[::2]))

    def test_each_order_has_the_keys_that_it_had(self) -> None:
        rows = RECORDED.read_text().splitlines()
        self.assertGreater(len(rows), 60)
        for lines, keys in zip(rows[::2], rows[1::2], strict=True):
            line = lines.partition(" | ")[0]
            with self.subTest(line):
                self.assertCountEqual(self.list_keys(line).split(), keys.split())

    def test_no_key_gets_around_its_rights(self) -> None:
        for line in FORBIDDEN:
            with self.subTest(line):
                self.assertEqual(self.list_keys(line), "")

    def test_an_older_command_is_as_unknown_as_any_other(self) -> None:
        def answer(name: str, verb: str) -> list[tuple[int, str]]:
            on_a_pi = subprocess.run(
                [PROGRAM, "--socket", self.folder / "agent.sock", name, verb, "shop"], input="",
                capture_output=True, text=True, check=False)
            return [(done.returncode, done.stderr)
                    for done in (on_a_pi, self.log_in("plain", f"{name} {verb} shop"))]

        for name, verb in map(str.split, OLDER_COMMANDS):
            with self.subTest(f"{name} {verb}"):
                answers = answer(name, verb)
                self.assertEqual(answers, answer(name, "nonsense"))
                self.assertEqual(answers[0][0], USAGE, answers)

    def test_a_message_is_written_for_the_login(self) -> None:
        self.assertRegex(self.log_in("plain", "data move").stderr,
                         "^agentctl data: .* See ssh covey@pi1.local help data\n$")


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1], defaultTest="Rights.record" if "--write" in sys.argv else None)
