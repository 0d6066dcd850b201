"""SSH keys and join tokens as people paste and save them work, or are refused with the cause.

test_keys.py AGENTCTL, as root
"""

import fcntl
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "provisioning"))
from card_input import Refused, find_ssh_key
from cluster_key import make_token

PROGRAM = Path(sys.argv.pop(1)).resolve()
WITH_OWN_USERS = ["unshare", "--mount", "sh", "-c", 'mount --bind passwd /etc/passwd && "$0" "$@"']


def saved_forms(line):
    texts = [line, f"{line} \n", f"{line}\r", f"{line}\t \r\n", f"\r\n  {line}\r\r\n\n",
             f"\ufeff{line}\r\n", f"{line}\xa0\n", line.replace(" ", "\t")]
    return [*map(str.encode, texts),
            *(f"\ufeff{line}\r\n".encode(order) for order in ("utf-16-le", "utf-16-be"))]


class Keys(unittest.TestCase):
    def setUp(self):
        self.home = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.home / "passwd").write_text(f"covey:x:877:877::{self.home}:/bin/false\n")
        self.stored = self.home / ".ssh/authorized_keys"
        self.key = self.make_key("ed25519")

    def keygen(self, *words):
        return subprocess.check_output(["ssh-keygen", *words], cwd=self.home, text=True)

    def make_key(self, kind):
        self.keygen("-t", kind, "-N", "", "-C", "bob@pc", "-f", kind)
        return (self.home / f"{kind}.pub").read_text().strip()

    def ctl(self, *words, data=b""):
        done = subprocess.run([*WITH_OWN_USERS, PROGRAM, "--socket", self.home / "none", *words],
                              input=data, cwd=self.home, capture_output=True, check=False)
        return (done.stdout + done.stderr).decode()

    def for_card(self, data):
        (self.home / "given").write_bytes(data)
        return find_ssh_key(str(self.home / "given"))

    def test_saved_forms_give_the_clean_key(self):
        for key in (self.key, self.make_key("ecdsa"), self.make_key("rsa")):
            for data in saved_forms(key):
                self.assertEqual(self.ctl("ssh-key", "add", "-", data=data), "1 added\n", data)
                self.assertEqual(self.stored.read_bytes(), f"restrict,pty {key}\n".encode())
                self.stored.unlink()
                self.assertEqual(self.for_card(data), key)

    def test_a_missing_permission_names_sudo(self):
        self.ctl("ssh-key", "add", "ed25519.pub")
        self.make_key("ecdsa")
        for mode, *words in (0o500, "add", "ecdsa.pub"), (0o500, "remove", "bob@pc"), (0, "list"):
            self.stored.parent.chmod(mode)
            done = subprocess.run(
                [*WITH_OWN_USERS, "setpriv", "--bounding-set=-all", "--inh-caps=-all", PROGRAM,
                 "--socket", self.home / "none", "ssh-key", *words],
                cwd=self.home, capture_output=True, text=True, check=False)
            self.assertIn("with sudo", done.stderr)

    def test_the_second_of_two_commands_is_refused(self):
        self.ctl("ssh-key", "add", "ed25519.pub")
        lock = os.open(self.stored.parent, os.O_RDONLY)
        self.addCleanup(os.close, lock)
        fcntl.flock(lock, fcntl.LOCK_EX)
        self.assertIn("another command", self.ctl("ssh-key", "remove", "bob@pc"))
        self.assertIn(self.key, self.stored.read_text())

    def test_each_key_of_a_list_is_added(self):
        data = f"# ours\n{self.key}\r\ufeff{self.make_key('ecdsa')}\r".encode()
        self.assertEqual(self.ctl("ssh-key", "add", "-", data=data), "2 added\n")

    def test_a_key_that_is_cut_off_anywhere_is_refused(self):
        key = self.make_key("ecdsa")
        for size in range(key.index(" "), key.rindex(" ")):
            self.assertIn("cut off", self.ctl("ssh-key", "add", "-", data=key[:size].encode()))
            self.assertRaisesRegex(Refused, "cut off", self.for_card, key[:size].encode())

    def test_a_refusal_names_the_cause(self):
        for text, cause in {
            f"{self.key[:60]}\n{self.key[60:]}": "wrapped",
            f"{self.key[:60]} {self.key[60:]}": "damaged",
            self.key.replace("ed25519", "rsa"): "damaged",
            self.key * 2: "(two|several) keys",
            f'"{self.key}" \r\n': "quotes",
            (self.home / "ed25519").read_text(): "private key",
            "PuTTY-User-Key-File-3: ssh-ed25519\r\nEncryption: none\r\n": "private key of PuTTY",
            self.keygen("-e", "-f", "ed25519.pub"): "ssh-keygen -i",
            "\0".join(self.key): "zero byte",
            "\r\n": "has no (public )?key",
        }.items():
            self.assertRegex(self.ctl("ssh-key", "add", "-", data=text.encode()), cause)
            self.assertFalse(self.stored.exists())
            self.assertRaisesRegex(Refused, cause, self.for_card, text.encode())

    def test_what_an_earlier_release_has_stored_can_be_removed(self):
        self.stored.parent.mkdir()
        self.stored.write_text(f"restrict {self.key} \nrestrict {self.key[:70]}\n")
        self.assertRegex(self.ctl("ssh-key", "list"), r"^bob@pc +…\S+\n +…\S+  cut off")
        for name in ("bob@pc", self.key[58:70]):
            self.assertEqual(self.ctl("ssh-key", "remove", name), "1 removed\n")
        self.assertEqual(self.stored.read_text(), "")

    def test_a_key_that_may_use_run_gets_a_terminal(self):
        self.stored.parent.mkdir()
        for options, words, terminal in (
                ("restrict", [], ",pty"),
                ('restrict,command="push-only shop"', ["--app", "shop"], ""),
                ('restrict,command="allow run push-only shop"', ["--app", "shop"], ",pty"),
                ('from="192.0.2.1",restrict', [], "")):
            self.stored.write_text(f"{options} {self.key}\n")
            for _ in range(2):
                self.ctl("ssh-key", "add", *words, "-", data=self.key.encode())
                self.assertEqual(self.stored.read_text(), f"{options}{terminal} {self.key}\n")

    def test_signers_are_checked_before_they_are_sent(self):
        for text, cause in {"": "has no key", self.key: "no name",
                            f"ann {self.key}\n\nbob {self.key[:70]}": "line 3 .*cut off"}.items():
            (self.home / "signers").write_text(text)
            self.assertRegex(self.ctl("trust", "on", "signers"), cause)

    def test_tokens(self):
        """With --at, agentctl reads the token before it finds that there is no agent."""
        token, join = make_token(bytes(32)), ("join", "--at", "127.0.0.1")
        accepted = self.ctl(*join, token)
        self.assertNotIn("token", accepted)
        for data in saved_forms(token):
            self.assertEqual(self.ctl(*join, "-", data=data), accepted, data)
        self.assertIn("one line", self.ctl(*join, "-", data=f"{token[:80]}\n{token[80:]}".encode()))


if __name__ == "__main__":
    unittest.main()
