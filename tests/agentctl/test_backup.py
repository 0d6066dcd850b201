#!/usr/bin/env python3
"""What agentctl restore brings back of a node's own files, out of what agentctl backup has written.

    test_backup.py AGENTCTL

In the agent's place a socket says where the node's state is.
"""

import json
import os
import pathlib
import select
import socketserver
import subprocess
import sys
import tempfile
import threading
import unittest

program = ""

FILES = {
    "cluster.pub": "the flock's",
    "cluster.key": "its secret half",
    "identity.key": "the node's",
    "covey.db": "changes while it is read",
    "covey.db.backup": "a copy of the store",
    "resealed/db": "the key of a secret, for this node",
    "replaced/pi2": "the new pi2 may ask for the keys of secrets",
    "spare.0": "room on the disk",
    "flock.git/HEAD": "ref: refs/heads/main",
    "flock.git/objects/11/22": "a commit",
}
WORDS = "three small words\n"
LEFT = ("covey.db.backup", "spare.0")


class Agent(socketserver.ThreadingUnixStreamServer):
    daemon_threads = True
    state = ""


class Request(socketserver.StreamRequestHandler):
    server: Agent

    def handle(self) -> None:
        asked = self.rfile.readline().decode().split()[1]
        while self.rfile.readline().strip():
            pass
        answer = {"node": "pi1", "stateDir": self.server.state, "store": "covey.db.backup"}
        body = json.dumps(answer).encode()
        status = "200 -" if asked == "/v1/backup" else "404 -"
        self.wfile.write(
            f"HTTP/1.1 {status}\r\nContent-Type: application/json\r\n"
            f"Content-Length: {len(body)}\r\n\r\n".encode() + body
        )


class Backup(unittest.TestCase):
    def test_what_a_node_alone_has_comes_back(self) -> None:
        self.back_up_and_restore(WORDS.encode(), WORDS.encode("utf-16"))

    def test_a_passphrase_that_an_earlier_release_took_with_its_bom(self) -> None:
        """Only the first of two marks is dropped."""
        self.back_up_and_restore(f"\ufeff{WORDS}".encode("utf-8-sig"), WORDS.encode("utf-8-sig"))

    def back_up_and_restore(self, first: bytes, second: bytes) -> None:
        with tempfile.TemporaryDirectory() as name:
            folder = pathlib.Path(name)
            for path, text in FILES.items():
                (folder / "old" / path).parent.mkdir(parents=True, exist_ok=True)
                (folder / "old" / path).write_text(text)
            with Agent(str(folder / "agent.sock"), Request) as agent:
                agent.state = str(folder / "old")
                threading.Thread(target=agent.serve_forever, args=(0.02,), daemon=True).start()
                for words in (["backup", "file"], ["restore", "file", "--state-dir", "new"]):
                    said = subprocess.run(
                        [program, "--socket", folder / "agent.sock", *words],
                        cwd=folder,
                        input=first if words[0] == "backup" else second,
                        capture_output=True,
                        timeout=60,
                        check=False,
                    )
                    self.assertEqual(said.returncode, 0, said.stderr)
                agent.shutdown()
            for path, text in (FILES | {"covey.db": FILES["covey.db.backup"]}).items():
                with self.subTest(path=path):
                    new = folder / "new" / path
                    self.assertEqual(new.exists(), path not in LEFT)
                    self.assertTrue(path in LEFT or new.read_text() == text)

    def test_from_another_machine_into_a_file(self) -> None:
        """The passphrase is asked for here, unseen. In the place of ssh: what it gets, it says."""
        keyboard, terminal = os.openpty()
        self.addCleanup(os.close, keyboard)
        self.addCleanup(os.close, terminal)
        process = self.enterContext(
            subprocess.Popen(
                [program, "--host", "pi1", "backup", "-"],
                env={**os.environ, "COVEY_SSH": "sh -c cat"},
                stdin=terminal,
                stdout=subprocess.PIPE,
                stderr=terminal,
            )
        )
        self.addCleanup(process.kill)
        shown = b""
        for question in (b"Passphrase of the backup: ", b"Repeat the passphrase: "):
            while question not in shown:
                self.assertTrue(select.select([keyboard], [], [], 20)[0], f"no {question}")
                shown += os.read(keyboard, 1024)
            os.write(keyboard, b"three small words\n")
        self.assertEqual(process.communicate(timeout=20)[0], b"three small words")
        self.assertNotIn(b"small", shown)


if __name__ == "__main__":
    program = str(pathlib.Path(sys.argv.pop(1)).resolve())
    unittest.main()
