"""A cluster key and join tokens in agentd's formats (proto/join/token.h,
agent/cluster/persist/os_keyfile.h), for card.py."""

import base64
import hashlib
import secrets
import struct

GOSSIP_PORT = 8801


def hash64(data: bytes) -> int:
    value, mask = 0xCBF29CE484222325, 2**64 - 1
    for byte in data:
        value = (value ^ byte) * 0x100000001B3 & mask
    value = (value ^ value >> 30) * 0xBF58476D1CE4E5B9 & mask
    value = (value ^ value >> 27) * 0x94D049BB133111EB & mask
    return value ^ value >> 31


def derive_public_key(seed: bytes) -> bytes:
    """Ed25519, RFC 8032 section 5.1.5. Python has no library for it, and ssh-keygen would write the
    private key to the disk. It runs once, so its variable timing reveals nothing useful."""
    prime = 2**255 - 19
    d = -121665 * pow(121666, -1, prime)
    base = (0x216936D3CD6E53FEC0A4E231FDD6DC5C692CC7609525A7B2C9562D608F25D51A,
            4 * pow(5, -1, prime))

    def add(a: tuple[int, int], b: tuple[int, int]) -> tuple[int, int]:
        product = d * a[0] * b[0] * a[1] * b[1] % prime
        return ((a[0] * b[1] + b[0] * a[1]) * pow(1 + product, -1, prime) % prime,
                (a[1] * b[1] + a[0] * b[0]) * pow(1 - product, -1, prime) % prime)

    scalar = int.from_bytes(hashlib.sha512(seed).digest()[:32], "little") & 2**254 - 8 | 2**254
    point = (0, 1)
    for bit in f"{scalar:b}":
        point = add(point, point)
        if bit == "1":
            point = add(point, base)
    return (point[1] | (point[0] & 1) << 255).to_bytes(32, "little")


def cluster_key_file(seed: bytes, public: bytes) -> str:
    text = ("Covey cluster key, version 1\n"
            "SECRET: whoever has this file admits nodes to the flock. "
            "Keep a copy in a safe place.\n"
            f"public key = {public.hex()}\nseed = {seed.hex()}\n")
    return f"{text}check = {hash64(text.encode()):016x}\n"


def make_token(public: bytes) -> str:
    """Its address is put in by who joins: agentctl join --at."""
    body = b"\1" + secrets.token_bytes(8 + 32) + public + b"\1\4" + bytes(4)
    body += struct.pack(">H", GOSSIP_PORT)
    body += hashlib.blake2b(body, digest_size=32).digest()[:4]
    return "covey1-" + base64.urlsafe_b64encode(body).decode().rstrip("=")
