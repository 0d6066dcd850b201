"""Makes the key of a restic repository cheap to open. restic chooses scrypt's parameters so that
each of its runs spends half a second on the password, and the tests run it some hundred times.
The format is that of restic's design document, under "Keys, Encryption and MAC"."""

import base64
import hashlib
import json
import os
import subprocess
from pathlib import Path

SCRYPT = {"N": 2, "r": 1, "p": 1}


def openssl(data: bytes, *arguments: str) -> bytes:
    return subprocess.run(["openssl", *arguments], input=data, capture_output=True,
                          check=True).stdout


def seal(plain: bytes, key: bytes) -> bytes:
    """AES-256-CTR and Poly1305-AES."""
    nonce = os.urandom(16)
    sealed = openssl(plain, "enc", "-aes-256-ctr", "-K", key[:32].hex(), "-iv", nonce.hex())
    pad = openssl(nonce, "enc", "-aes-128-ecb", "-nopad", "-K", key[32:48].hex())
    mac_key = key[48:] + pad
    tag = openssl(sealed, "mac", "-binary", "-macopt", f"hexkey:{mac_key.hex()}", "POLY1305")
    return nonce + sealed + tag


def cheapen(repository: Path, password: str) -> None:
    """Replaces its only key file. No other restic may run meanwhile."""
    (old,) = repository.glob("keys/*")
    master = subprocess.run(["restic", "--no-cache", "--no-lock", "--quiet", "-r", repository,
                             "cat", "masterkey"], env={**os.environ, "RESTIC_PASSWORD": password},
                            capture_output=True, check=True).stdout
    salt = os.urandom(64)
    key = hashlib.scrypt(password.encode(), salt=salt, n=SCRYPT["N"], r=SCRYPT["r"], p=SCRYPT["p"])
    text = json.dumps({**json.loads(old.read_bytes()), **SCRYPT,
                       "salt": base64.b64encode(salt).decode(),
                       "data": base64.b64encode(seal(master, key)).decode()}).encode()
    old.with_name(hashlib.sha256(text).hexdigest()).write_bytes(text)
    old.unlink()
