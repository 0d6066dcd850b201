"""Keeps a virtual IP on one Pi for a whole test.

Flock.hand_to alone holds only until the holder restarts, or until a Pi is dead or its reverse proxy
is closed for a moment, as when the proxies start. 30 s later the virtual IP moves to the Pi that
rendezvous hashing prefers (agent/core/address/balance.c). From that Pi it is not moved."""

from flock import Flock, Pi

MASK = 2**64 - 1


def finish(value: int) -> int:
    value = (value ^ value >> 30) * 0xBF58476D1CE4E5B9 & MASK
    value = (value ^ value >> 27) * 0x94D049BB133111EB & MASK
    return value ^ value >> 31


def score(key: str, node_id: int) -> int:
    """hash64_mix(hash64_string(key), node_id) of proto/base/id.c, on which all releases agree."""
    value = 0xCBF29CE484222325
    for byte in key.encode():
        value = (value ^ byte) * 0x100000001B3 & MASK
    return finish(finish(value) ^ finish(node_id + 0x9E3779B97F4A7C15 & MASK))


def hand_to_preferred(pis: Flock) -> Pi:
    """Hands the first virtual IP to the Pi that rebalancing prefers, and returns that Pi."""
    vip = pis.owner().vip()
    ids = {member["name"]: int(member["id"], 16) for member in pis.pi1.items("members")}
    preferred = max(pis.pis, key=lambda pi: score(f"vip/{vip['address']}", ids[pi.name]))
    return pis.hand_to(preferred, vip["name"])
