"""Reads text files, passphrases and an SSH key as people save and paste them, for card.py."""

import base64
import codecs
import getpass
import re
import sys
from pathlib import Path

# How many strings follow the type's name in a key, as in tools/agentctl/login/ssh_keys.c.
KEY_STRINGS = {"ssh-ed25519": 1, "ssh-rsa": 2, "ecdsa-sha2-nistp256": 2, "ecdsa-sha2-nistp384": 2,
               "ecdsa-sha2-nistp521": 2, "sk-ssh-ed25519@openssh.com": 2,
               "sk-ecdsa-sha2-nistp256@openssh.com": 3}
KEY_FAULTS = {
    "PRIVATE KEY": "is a private key: give the matching file that ends in .pub",
    "PuTTY-User-Key-File": "is a private key of PuTTY: load it in PuTTYgen, and copy the public "
                           "key from the top of that window into a file",
    "BEGIN SSH2 PUBLIC KEY": "is in PuTTY's format: convert it with ssh-keygen -i -f FILE",
    "\0": "contains a zero byte: save it as UTF-8",
    "\n": "has several keys, or a wrapped one: give one key, on one line",
    '"': "has quotes: remove them",
}


class Refused(Exception):
    """Nothing was written."""


def decode_text(data: bytes, name: object, errors: str = "strict") -> str:
    """UTF-8 with or without a byte order mark, or the UTF-16 that PowerShell's > writes."""
    utf16 = data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
    try:
        text = data.decode("utf-16" if utf16 else "utf-8-sig", errors)
    except UnicodeDecodeError:
        raise Refused(f"{name} is neither UTF-8 nor UTF-16: save it as UTF-8") from None
    return re.sub("\r*\n|\r", "\n", text)


def read_text(path: Path, errors: str = "strict") -> str:
    try:
        return decode_text(path.read_bytes(), path, errors)
    except OSError as error:
        raise Refused(f"cannot read {path}: {error.strerror}") from None


def ask_password(source: str | None, question: str) -> str:
    if source is None:
        try:
            return getpass.getpass(f"{question}: ")
        except EOFError:
            raise Refused("no passphrase was given: --wifi-password, --key-password") from None
    if source == "-":
        return decode_text(sys.stdin.buffer.readline(), "standard input").rstrip("\r\n")
    return read_text(Path(source)).rstrip("\r\n")


def read_password(source: str | None, question: str) -> str:
    password = ask_password(source, question)
    if password != password.strip():
        print("card.py: warning: this passphrase begins or ends with a space, which counts as part "
              f"of it ({question})", file=sys.stderr)
    return password


def is_whole_key(kind: str, encoded: str) -> bool:
    try:
        data = base64.b64decode(encoded, validate=True)
    except ValueError:
        return False
    end = 0
    for _ in range(1 + KEY_STRINGS[kind]):
        end += 4 + int.from_bytes(data[end:end + 4], "big")
    return end == len(data) and data[4:].startswith(kind.encode())


def check_ssh_key(text: str, name: object) -> None:
    """With a key that sshd cannot read, nobody could log in to the Pi."""
    for mark, fault in KEY_FAULTS.items():
        if mark in text:
            raise Refused(f"{name} {fault}")
    kind, encoded, *_ = [*text.split(), "", ""]
    if kind not in KEY_STRINGS:
        raise Refused(f"{name} has no public key: ssh-keygen -t ed25519 makes one; "
                      "--ssh-key FILE.pub names another")
    if not is_whole_key(kind, encoded):
        raise Refused(f"the SSH key in {name} is cut off or damaged: give the whole .pub file "
                      "with --ssh-key")
    if text.count(" AAAA") > 1:
        raise Refused(f"{name} has several keys: give one")


def find_ssh_key(path: str | None) -> str:
    files = [Path(path)] if path else sorted(Path.home().glob(".ssh/id_*.pub"))
    # On Windows the comment, a user's name, can be in a code page.
    text = read_text(files[0], "ignore").strip() if files else ""
    text = re.sub("[\t\xa0]", " ", text)
    check_ssh_key(text, files[0] if files else "~/.ssh")
    return text
