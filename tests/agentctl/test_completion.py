"""Completion of agentctl, by the shells themselves.

    test_completion.py AGENTCTL
"""

import os
import pathlib
import pty
import select
import subprocess
import sys
import tempfile
import threading
import unittest

from test_golden import Agent, Request

WAIT_S = 30

program = pathlib.Path()


class Completion(unittest.TestCase):
    def setUp(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = folder.name
        agent = Agent(os.path.join(self.folder, "agent.sock"), Request)
        threading.Thread(target=agent.serve_forever, args=(0.02,), daemon=True).start()
        self.addCleanup(agent.server_close)
        self.addCleanup(agent.shutdown)
        self.environment = {"COVEY_SOCKET": str(agent.server_address), "HOME": self.folder,
                            "PATH": f"{program.parent}:/usr/bin:/bin", "LC_ALL": "C.UTF-8",
                            "TERM": "dumb"}
        (pathlib.Path(self.folder) / "signers").touch()

    def run_shell(self, *command: str) -> list[str]:
        result = subprocess.run(command, cwd=self.folder, env=self.environment, timeout=WAIT_S,
                                capture_output=True, text=True, check=False)
        self.assertEqual(result.stderr, "")
        return result.stdout.split()

    def bash(self, *words: str) -> list[str]:
        return self.run_shell(
            "bash", "--norc", "-c", 'source <(agentctl completion bash); COMP_WORDS=("$@"); '
            'COMP_CWORD=$(($# - 1)); compopt() { :; }; _agentctl; echo "${COMPREPLY[@]}"',
            "bash", "agentctl", *words)

    def fish(self, line: str) -> list[str]:
        return self.run_shell("fish", "--no-config", "-c",
                              f"agentctl completion fish | source; complete -C '{line}'")

    def types(self, shell: str, begin: str, line: str, wanted: str) -> None:
        """Types @line and a tab to a shell of a person, and waits until @wanted stands there."""
        pid, screen = pty.fork()
        if pid == 0:
            os.chdir(self.folder)
            os.execvpe("env", ["env", *shell.split()], self.environment)
        self.addCleanup(os.close, screen)
        self.addCleanup(os.waitpid, pid, 0)
        self.addCleanup(os.kill, pid, 9)
        os.write(screen, f"PS1=; {begin} && echo rea''dy\n".encode())
        self.read_until(screen, "ready")
        os.write(screen, line.encode() + b"\t")
        self.read_until(screen, wanted)

    def read_until(self, screen: int, wanted: str) -> None:
        text = ""
        while wanted not in text:
            if not select.select([screen], [], [], WAIT_S)[0]:
                self.fail(f"no {wanted!r} in {text!r}")
            text += os.read(screen, 4096).decode(errors="replace")

    def test_bash(self) -> None:
        self.assertEqual(self.bash("stat"), ["status"])
        self.assertEqual(self.bash("logs", "re"), ["rest-api"])
        self.assertEqual(self.bash("logs", "rest-api", "--level", "w"), ["warning"])
        self.assertEqual(self.bash("token", ""), ["create", "add", "list", "revoke"])
        self.assertEqual(self.bash("trust", "on", "sig"), ["signers"])
        self.assertEqual(self.bash("-o", "json", "hist"), ["history"])

    def test_fish(self) -> None:
        self.assertEqual(self.fish("agentctl stat"), ["status"])
        self.assertEqual(self.fish("agentctl logs re"), ["rest-api"])
        self.assertEqual(self.fish("agentctl token "), ["add", "create", "list", "revoke"])
        self.assertEqual(self.fish("agentctl trust on sig"), ["signers"])

    def test_on_a_terminal(self) -> None:
        for shell, begin in (("zsh -f -i", "autoload -Uz compinit && compinit -u && "
                                           "source <(agentctl completion zsh)"),
                             ("bash --norc -i", "source <(agentctl completion bash)")):
            for line, wanted in (("logs re", "rest-api"), ("trust on sig", "signers"),
                                 ("apps -o y", "yaml")):
                with self.subTest(shell=shell, line=line):
                    self.types(shell, begin, f"agentctl {line}", wanted)


if __name__ == "__main__":
    program = pathlib.Path(sys.argv.pop(1)).resolve()
    unittest.main()
