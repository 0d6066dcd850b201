"""Types the console blocks of docs/tutorial.md into the demo's shell, and compares their output.

    /usr/bin/python3 tests/e2e/test_tutorial.py build/release"""

import os
import re
import shlex
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from polling import eventually  # noqa: E402
from ports import free_port  # noqa: E402

ROOT = Path(__file__).resolve().parents[2]
DEMO = [str(ROOT / "provisioning/demo.sh"), "--name", f"tutorial{os.getpid()}"]
# These change nothing, so a reader repeats them until the cluster has reached the quoted state.
QUESTION = re.compile(r"curl https:\S+|ssh \S+ (status|data list \w+)")
# A commit id, the name of a copy, or an age.
VARYING = re.compile(r"\b([0-9a-f]{10}|\d{8}T\d{6}Z|\d+ ?(s|min))\b")
POINT = re.compile(r"\d{8}T\d{6}Z")
STATE_S = 300
END = "end of the typed line: "


def read_steps(page: str) -> list[tuple[str, str]]:
    """Each command, with the output that is quoted for it."""
    blocks = "".join(re.findall(r"^```console\n(.*?)^```", page, re.S | re.M))
    return re.findall(r"^\$ (.*)\n((?:(?!\$ ).*\n)*)", blocks, re.M)


def normalize(text: str) -> str:
    return " ".join(VARYING.sub("VARYING", text).split())


def matches(command: str, quoted: str, output: str) -> bool:
    """A quote may end early, except that of an app's data."""
    pattern = ".*".join(re.escape(normalize(part)) for part in quoted.split("…"))
    compare = re.fullmatch if command.startswith("curl") else re.match
    return compare(pattern, normalize(output)) is not None


def read_until(process: "subprocess.Popen[str]", mark: str) -> str:
    assert process.stdout is not None
    text = ""
    for line in process.stdout:
        text += line
        if mark in line:
            return text
    raise AssertionError(f"it has ended before saying {mark!r}:\n{text}")


class DemoTest(unittest.TestCase):
    def start(self, *words: str) -> "subprocess.Popen[str]":
        # With SUDO_USER, the shell's own "demo" would ask for a password.
        return self.enterContext(subprocess.Popen(
            [*DEMO, *words], cwd=ROOT, env={**os.environ, "SUDO_USER": ""}, encoding="utf-8",
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT))

    def setUp(self) -> None:
        home = self.enterContext(tempfile.TemporaryDirectory())
        Path(home, ".curlrc").write_text("no-progress-meter\nmax-time 60\n")
        self.point = ""
        self.port = free_port(4)
        demo = self.start("--port", str(self.port), "--build", BUILD)
        self.addCleanup(subprocess.run, [*DEMO, "down"], check=False)
        self.assertIn("Two Pis run", read_until(demo, "Ctrl-C ends the demo"))
        self.shell = self.start("shell")
        self.type(f"HOME={shlex.quote(home)}")

    def type(self, command: str) -> tuple[str, int]:
        """Returns the output and the exit status."""
        print(f"{{ {command}; }} </dev/null; echo {END}$?", file=self.shell.stdin, flush=True)
        output, _, status = read_until(self.shell, END).partition(END)
        print(f"$ {command}\n{output}", end="", flush=True)
        return output, int(status)

    def print_cluster(self) -> None:
        """The demo deletes its logs when it ends."""
        for pi in ("pi1", "pi2"):
            self.type(f"demo ctl {pi} status; demo ctl {pi} events -n 100 --node {pi}")
            self.type(f"curl http://{pi}.local:8800/metrics | grep _lag_")

    def follow(self, command: str, quoted: str) -> None:
        try:
            self.compare(command, quoted)
        except AssertionError:
            self.print_cluster()
            raise

    def compare(self, command: str, quoted: str) -> None:
        complaint = f"the page says that {command} prints:\n{quoted}"
        if QUESTION.fullmatch(command):
            eventually(lambda: matches(command, quoted, self.type(command)[0]), complaint,
                       STATE_S, pause=2)
            return
        # A reader types the id that the last command with one has printed.
        output, status = self.type(POINT.sub(self.point, command))
        self.point = (POINT.findall(output) or [self.point])[-1]
        self.assertTrue(matches(command, quoted, output), complaint)
        self.assertEqual(status != 0, "[remote rejected]" in quoted, command)


class Tutorial(DemoTest):
    def test_from_the_first_push_to_the_restore(self) -> None:
        for command, quoted in read_steps((ROOT / "docs/tutorial.md").read_text("utf-8")):
            self.follow(command, quoted)
        page = subprocess.check_output(
            ["curl", "-sS", "--noproxy", "*", "-H", "Accept: text/html",
             f"http://todo.localhost:{self.port + 1}/"], text=True)
        self.assertIn("<li>milk<li>bread", page)
        self.follow("sudo agentctl apps", "…https://shop.local/")
        self.type("echo 'DROP TABLE notes' | ssh covey@pi1.local db open shop")
        self.assertIn("The database has failed", self.type("curl https://shop.local/")[0])


if __name__ == "__main__":
    BUILD = str(Path(sys.argv.pop(1)).resolve())
    unittest.main()
