"""Files as Windows and macOS save them give the clean file's result, or a message with the cause.

test_saved_files.py AGENTCTL
"""

import base64
import ctypes
import ctypes.util
import fcntl
import json
import os
import subprocess
import sys
import tempfile
import termios
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from polling import eventually

PROGRAM = sys.argv.pop(1)
BOM = b"\xef\xbb\xbf"
CLUSTER = b"apiVersion: covey.dev/v1\nkind: Cluster\nmetadata: {name: lab}\n"
WEB = (
    "apiVersion: covey.dev/v1\nkind: Workload\nmetadata: {name: web}\n"
    "spec:\n  command: [sleep, 1d] # Küche 🍰\n"
)


def windows_forms(text):
    crlf = text.replace("\n", "\r\n")
    marked = "\ufeff" + crlf
    return [crlf.encode(), marked.encode(), marked.encode("utf-16-le"), marked.encode("utf-16-be"),
            text.replace("\n", "\r").encode()]


def agentctl(*words, data=b""):
    done = subprocess.run([PROGRAM, *words], input=data, capture_output=True, check=False,
                          env={"COVEY_SOCKET": "/nonexistent", "PATH": "/usr/bin"}, timeout=100)
    return done.returncode, done.stdout.decode(), done.stderr.decode()


class Validate(unittest.TestCase):
    def validate(self, files):
        with tempfile.TemporaryDirectory() as folder:
            for name, data in {"cluster.yaml": CLUSTER, **files}.items():
                Path(folder, name).parent.mkdir(parents=True, exist_ok=True)
                Path(folder, name).write_bytes(data)
            status, out, errors = agentctl("validate", folder)
        return status, out + errors

    def assert_says(self, files, status, words):
        result = self.validate(files)
        self.assertEqual(result[0], status, result)
        self.assertIn(words, result[1])

    def with_file(self, name, data, more=""):
        document = f"{WEB}  files: [{{path: {name}, source: {name}{more}}}]\n"
        return {"apps/a/web.yaml": document.encode(), f"apps/a/files/{name}": data}

    def test_documents_in_any_encoding(self):
        for data in windows_forms(WEB):
            self.assert_says({"apps/a/web.yaml": data}, 0, "1 workload")
            beside = {"apps/a/kustomization.yaml": b"resources: []\n"}
            self.assert_says({"apps/a/web.yaml": data, **beside}, 0, "1 workload")
            self.assert_says({"apps/a/web.yaml.txt": data}, 1, "is not read")
            self.assert_says({"Apps/a/web.yaml": data}, 1, "its folder is Apps and not apps")
        broken = "\ufeffa:\nb: \ud800x".encode("utf-16-le", "surrogatepass")
        self.assert_says({"apps/a/web.yaml": broken}, 1, "web.yaml:2: invalid UTF-16")

    def test_what_pasting_adds_is_named(self):
        for text, words in ((f"```yaml\n{WEB}```\n", ":1: invalid YAML: ``` is Markdown"),
                            (WEB.replace("kind: ", "kind:\xa0"), ":2: invalid YAML: a no-break")):
            self.assert_says({"apps/a/web.yaml": text.encode()}, 1, words)

    def test_booleans_in_capitals(self):
        for word in ("TRUE", "True", "FALSE"):
            self.assert_says(self.with_file("a", b"x", f", template: {word}"), 0, "1 workload")
        self.assert_says(self.with_file("a", b"${file:b}", ", template: TRUE"), 1, "no file")

    def test_apple_double_files_are_ignored(self):
        files = {"apps/a/web.yaml": WEB.encode(), "apps/a/._web.yaml": b"\0\5\x16\7\0\2\0\0Mac"}
        self.assert_says(files, 0, "1 workload")

    def test_scripts_that_cannot_run_are_refused(self):
        self.assert_says(self.with_file("a.sh", b"true\r\n"), 1, "files/a.sh has Windows line ends")
        self.assert_says(self.with_file("a", b"#!/usr/bin/env bash\r\n"), 1, "CRLF")
        self.assert_says(self.with_file("a", BOM + b"#!/bin/sh\n"), 1, "byte order mark")
        self.assert_says(self.with_file("a", b"#!/bin/sh\rtrue\r"), 1, "CR alone")
        python = b"#!/usr/bin/python3\r\n"
        for command, status, words in (
            ('"${file:a.py}"', 1, "cannot run"),
            ("./a.py", 1, "cannot run"),
            ('python3, "${file:a.py}"', 0, "some programs misread"),
        ):
            files = self.with_file("a.py", python, ', mode: "0550"')
            files["apps/a/web.yaml"] = files["apps/a/web.yaml"].replace(
                b"sleep, 1d", command.encode()
            )
            self.assert_says(files, status, words)
        self.assert_says(self.with_file("a.py", python), 0, "some programs misread")
        self.assert_says(self.with_file("a.conf", "x\n".encode("utf-16")), 1, "is UTF-16")


class Seal(unittest.TestCase):
    def setUp(self):
        self.sodium = ctypes.CDLL(ctypes.util.find_library("sodium"))
        self.sodium.sodium_init()
        public, secret = ctypes.create_string_buffer(32), ctypes.create_string_buffer(64)
        self.sodium.crypto_sign_keypair(public, secret)
        self.box = ctypes.create_string_buffer(32), ctypes.create_string_buffer(32)
        self.sodium.crypto_sign_ed25519_pk_to_curve25519(self.box[0], public)
        self.sodium.crypto_sign_ed25519_sk_to_curve25519(self.box[1], secret)
        self.keys = Path(self.enterContext(tempfile.TemporaryDirectory()), "keys")
        self.keys.write_bytes(f"pi1 {base64.b64encode(public.raw).decode()}\r\n".encode("utf-16"))

    def unseal(self, spec):
        """Opens the value v of the secret s, as proto/keys/seal.h describes."""
        size = ctypes.c_ulonglong
        boxed = base64.b64decode(spec["recipients"][0]["key"])[1:]
        sealed = base64.b64decode(spec["encryptedData"]["v"])[1:]
        key, value = ctypes.create_string_buffer(32), ctypes.create_string_buffer(len(sealed) - 40)
        about = b"covey sealed value 1\0s\0v\0"
        failed = self.sodium.crypto_box_seal_open(key, boxed, size(len(boxed)), *self.box)
        failed |= self.sodium.crypto_aead_xchacha20poly1305_ietf_decrypt(
            value, None, None, sealed[24:], size(len(sealed) - 24), about, size(len(about)),
            sealed[:24], key)
        self.assertFalse(failed)
        return value.raw.rstrip(b"\0")[:-1]

    def seal(self, data, *words):
        """The value that was sealed, and standard error."""
        status, out, errors = agentctl(
            "-o", "json", "secret", "seal", "s", "--keys", self.keys, *words, data=data)
        return self.unseal(json.loads(out)["spec"]) if status == 0 else None, errors

    def test_a_pipe_and_an_env_file_give_the_clean_value(self):
        for data in windows_forms("sésame\n"):
            value, errors = self.seal(data, "v")
            self.assertEqual(value, "sésame".encode())
            self.assertIn("--from-file KEY=-", errors)
        for data in windows_forms("v=sésame\n \n# comment\nw=2\n"):
            self.assertEqual(self.seal(data, "--from-env-file", "-"), ("sésame".encode(), ""))

    def test_a_blank_at_the_end_is_sealed_with_a_warning(self):
        value, errors = self.seal(b"x \n", "v")
        self.assertEqual(value, b"x ")
        self.assertIn("ends with a space", errors)

    def test_an_empty_pipe_is_sealed_with_a_warning(self):
        for data in b"", b"\n":
            value, errors = self.seal(data, "v")
            self.assertEqual(value, b"")
            self.assertIn("standard input was empty", errors)
        self.assertEqual(self.seal(b"x\n", "v"), (b"x", ""))

    def test_the_terminal_is_ready_before_the_prompt_appears(self):
        """A full pipe holds the prompt back. Typing earlier would be shown, and then discarded."""
        keyboard, terminal = os.openpty()
        screen, errors = os.pipe()
        for opened in keyboard, terminal, screen, errors:
            self.addCleanup(os.close, opened)
        filled = os.write(errors, bytes(fcntl.fcntl(errors, fcntl.F_GETPIPE_SZ)))
        process = self.enterContext(subprocess.Popen(
            [PROGRAM, "-o", "json", "secret", "seal", "s", "--keys", self.keys, "v"],
            stdin=terminal, stdout=subprocess.PIPE, stderr=errors,
            env={"COVEY_SOCKET": "/nonexistent"}))
        self.addCleanup(process.kill)
        eventually(lambda: not termios.tcgetattr(terminal)[3] & termios.ECHO, "the echo is on")
        os.read(screen, filled)
        os.write(keyboard, b"sesame\n\x04")
        self.assertEqual(self.unseal(json.loads(process.communicate()[0])["spec"]), b"sesame")

    def env_file(self, text):
        return self.seal(text.encode(), "--from-env-file", "-")

    def test_env_files_are_read_as_docker_compose_reads_them(self):
        for text, value in {
            "v=a#b": "a#b", "v=a b  # why": "a b", "  export\tv = x  ": "x", "v: x": "x", "v=": "",
            "export=1\nv=$export": "1", "v=1\nv=2": "2", "v=a=b": "a=b", "v=it's": "it's",
            'v=" a # b " # why': " a # b ", "v='$2y$10$abc'": "$2y$10$abc", "v=5$": "5$",
            r"v='a\nb\'c'": r"a\nb'c", r'v="a\nb\"\\\$x\q\0101"': 'a\nb"\\$x\\qA',
            "a=1\nv=2\rw=3": "2", "a=1\nv='='": "=", "v==": "=", "v=ab\nempty=": "ab",
            r"v=C:\new": r"C:\new", 'v="one\n# two\n"\nw=3': "one\n# two\n",
            'w=1\nv="$w ${w}x ${w:-d} ${u:-d} ${u-}"': "1 1x 1 d ", "w=\nv=${w-a}${w:-b}": "b",
            "w=1\nv=${w:+a}${u+b}${w:?c}${u:-$w}": "a11",
        }.items():
            self.assertEqual(self.env_file(text + "\n"), (value.encode(), ""), text)

    def test_a_doubtful_value_gets_a_warning_that_does_not_show_it(self):
        for text, value in {"v=pa$word": "pa$word", 'v="${word}"': "${word}", "v=word$$": "word$",
                            "v= # word": "# word", "v=ab\nXword=": "ab",
                            "v=ab\nQQ==": "ab", "v=${word:?}": "${word:?}"}.items():
            sealed, errors = self.env_file("# first\n" + text)
            self.assertEqual(sealed, value.encode())
            self.assertIn("warning: standard input:2: the value of v", errors)
            self.assertNotIn("word", errors)

    def test_a_name_without_a_value_is_left_out(self):
        sealed, errors = self.env_file("LOG_LEVEL\nv=1")
        self.assertEqual(sealed, b"1")
        self.assertIn(":1: the value of LOG_LEVEL is missing", errors)

    def test_a_broken_env_file_is_refused_with_its_line(self):
        doubling = "a=word\n" + "a=$a$a\n" * 20
        for text, words in {
            'w="1\n2"\nv="word': ":3: the value of v has no closing",
            "v='it's word'": ":1: the value of v continues",
            "\nword": ":2: expected",
            "# word\n": "sets no variable",
            "v=abc\nword==": ":1: the value of v seems to continue",
            "v=base64:abc \n  word== \nw=1": ":1: the value of v seems to continue",
            "a word=1": ":1: expected",
            doubling: ":15: the value of a has more",
        }.items():
            sealed, errors = self.env_file(text)
            self.assertIsNone(sealed)
            self.assertIn(words, errors)
            self.assertNotIn("word", errors)

    def test_exact_bytes(self):
        for data in (b"\xff\xfe\1\r\n\2", b"\1\r\n\2", BOM + b"\x80\r\n\x81"):
            self.assertEqual(self.seal(data, "v"), (data, ""))
        value, errors = self.seal(BOM + b"a\r\n", "--from-file", "v=-")
        self.assertEqual(value, BOM + b"a\r\n")
        self.assertIn("a byte order mark (BOM) and CRLF line ends", errors)
        self.assertIn("UTF-16", self.seal("a\n".encode("utf-16"), "--from-file", "v=-")[1])


if __name__ == "__main__":
    unittest.main()
