"""What the tests of spec.pair share: the toy service ledger.py, and a client that writes to it."""

import socket
from pathlib import Path
from typing import Any

import flock
from data_lab import DataTest
from flock import eventually, workload

ADDRESS = "10.77.0.215"
PORT = 7000
# A standby must win the lease within 5 s of the primary's last word. This length leaves it 3 s to
# spare, where the lab's usual one leaves less than 1 s.
FAILOVER_LEASES = "lease_min: 2s\nlease_max: 2s\n"
PYTHON = ["/usr/bin/python3", "-S"]


def hook(verb: str) -> dict[str, Any]:
    command = f'exec {" ".join(PYTHON)} "$CONFIG_DIR/ledger.py" {verb}'
    return {"exec": {"command": ["sh", "-c", command]}, "timeoutSeconds": 30}


def ledger(pair: bool = True, **spec: Any) -> dict[str, str | None]:
    """The files of the app."""
    if pair:
        spec |= {"replicas": 2, "pair": {"address": ADDRESS, "follow": hook("follow"),
                                         "pair": hook("pair"), "alone": hook("alone"),
                                         "keepsUp": hook("keeps-up")}}
    spec.setdefault("command", [*PYTHON, "${file:ledger.py}", "run"])
    return {"apps/ledger/files/ledger.py": Path(__file__).with_name("ledger.py").read_text(),
            "apps/ledger/ledger.yaml": workload(
                "ledger", data="keep", ports=[{"name": "ledger", "port": PORT}],
                files=[{"path": "ledger.py", "source": "ledger.py", "template": False}],
                readinessProbe={"tcpSocket": {}, "periodSeconds": 1, "timeoutSeconds": 10}, **spec)}


class FailoverFlock(flock.Flock):
    configs = dict.fromkeys(flock.Three.names, FAILOVER_LEASES)


class PairTest(DataTest):
    @classmethod
    def prepare(cls) -> None:
        cls.acknowledged: list[str] = []

    def ask(self, line: str, address: str = ADDRESS) -> str:
        try:
            with self.flock.socket("client", socket.AF_INET, socket.SOCK_STREAM) as client:
                client.settimeout(2)
                client.connect((address, PORT))
                client.sendall(f"{line}\n".encode())
                return client.makefile().readline().strip()
        except OSError:
            return ""

    def write(self, address: str = ADDRESS) -> None:
        """Adds a word, and checks that the service has all that it has ever acknowledged."""
        word = f"word-{len(self.acknowledged)}"
        eventually(lambda: self.ask(f"add {word}", address) == "ok",
                   lambda: self.alive().headline(), 120)
        self.acknowledged.append(word)
        listed = eventually(lambda: self.ask("list", address), "no list")
        self.assertEqual(listed.split(), self.acknowledged)

    def pair(self, pi: flock.Pi | None = None) -> dict[str, Any]:
        return next(iter((pi or self.alive()).status().get("pairs", [])), {})

    def expect(self, state: str, words: str = "") -> dict[str, Any]:
        """Waits until each of the two Pis that runs reports this state and the same primary."""
        def agreed() -> dict[str, Any] | bool:
            seen = [self.pair(pi) for pi in (self.pi1, self.pi2) if pi.process.poll() is None]
            return all(pair.get("state") == state and words in pair["message"]
                       and pair["primary"] == seen[0]["primary"] for pair in seen) and seen[0]

        return eventually(agreed, lambda: f"not {state}: {self.pair()}", 120)

    def paired(self, primary: flock.Pi | None = None) -> tuple[flock.Pi, flock.Pi]:
        """Waits until it is paired and fails over by itself. Returns primary and standby."""
        def roles() -> tuple[flock.Pi, flock.Pi] | bool:
            pair = self.expect("paired")
            return (pair["automatic"] and (primary is None or pair["primary"] == primary.name)
                    and pair["standby"] and (self.pi(pair["primary"]), self.pi(pair["standby"])))

        return eventually(roles, self.pair, 120)

    def lose(self, pi: flock.Pi) -> None:
        """Cuts the power of a paired Pi, and waits until the other one serves alone."""
        self.flock.await_votes()
        self.paired()
        self.power_off(pi)
        self.assertNotEqual(self.expect("alone")["primary"], pi.name)
