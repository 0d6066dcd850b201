"""What reach.sh says when a login fails although the SSH agent lists a key, with OpenSSH."""

import os
import socketserver
import struct
import subprocess
import tempfile
import threading
import unittest
from base64 import b64decode
from pathlib import Path

REACH = Path(__file__).resolve().parents[2] / "provisioning/others/reach.sh"
FAILURE, LIST, KEYS = b"\x05", b"\x0b", b"\x0c"


def with_length(data):
    return struct.pack(">I", len(data)) + data


class Agent(socketserver.StreamRequestHandler):
    """It lists one key. It refuses any other request, or hangs up as that of Windows did."""

    def handle(self):
        while length := self.rfile.read(4):
            if self.rfile.read(int.from_bytes(length)) == LIST:
                answer = KEYS + struct.pack(">I", 1) + with_length(self.server.key) + bytes(4)
            elif self.server.hangs_up:
                return
            else:
                answer = FAILURE
            self.wfile.write(with_length(answer))


class Reach(unittest.TestCase):
    def refusal(self, authorized, hangs_up=False):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        subprocess.run(["ssh-keygen", "-qt", "ed25519", "-N", "", "-f", folder / "key"], check=True)
        agent = self.enterContext(socketserver.UnixStreamServer(str(folder / "agent"), Agent))
        agent.key = b64decode((folder / "key.pub").read_text().split()[1])
        agent.hangs_up = hangs_up
        threading.Thread(target=agent.serve_forever).start()
        self.addCleanup(agent.shutdown)
        Path("/run/sshd").mkdir(exist_ok=True)
        (folder / "config").write_text(
            f"BatchMode yes\nIdentityFile none\nUserKnownHostsFile {folder}/hosts\n"
            "StrictHostKeyChecking accept-new\n"
            f"ProxyCommand /usr/sbin/sshd -i -f /dev/null -h {folder}/key -o StrictModes=no "
            f"-o UsePAM=yes -o AuthorizedKeysFile={folder}/{authorized}\n")
        return subprocess.check_output(
            ["bash", "-c", '. "$0"; reach_nodes pi2=there; refusal pi2', REACH], text=True,
            env={"PATH": os.environ["PATH"], "COVEY_SSH": f"ssh -F {folder}/config",
                 "SSH_AUTH_SOCK": str(folder / "agent")})

    def test_each_cause_has_its_advice(self):
        self.assertIn("Install a current OpenSSH", self.refusal("key.pub", hangs_up=True))
        self.assertIn("does not sign with it", self.refusal("key.pub"))
        self.assertIn(".ssh/authorized_keys", self.refusal("none"))


if __name__ == "__main__":
    unittest.main()
