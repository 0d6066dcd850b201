"""Runs docs/reference/k3s/migrating.md for k3s: an agent with a volume and its server get new
cards. The steps that need PostgreSQL are in home/run."""

import json
import os
import re
import shlex
from pathlib import Path

from pi import START_S, K3sFlock, K3sPi
from test_volumes import DIRECTORY, OBJECTS

import flock
from flock import ROOT, FlockTest, eventually, main

PAGE = (ROOT / "docs/reference/k3s/migrating.md").read_text()
SUDO = '#!/bin/sh\nexec "$@"\n'  # the tests are root already


def write_program(path: Path, text: str) -> None:
    path.write_text(text)
    path.chmod(0o755)


def add_commands(pi: K3sPi) -> None:
    local = pi.root / "usr/local/bin"
    write_program(local / "sudo", SUDO)
    (local / "agentctl").symlink_to(flock.programs / "agentctl")


class Laptop:
    """Types the page's blocks to move @pi. Variables last from one block to the next."""

    def __init__(self, server: K3sPi, pi: K3sPi) -> None:
        self.server, self.pi = server, pi
        self.home = pi.folder / "laptop"
        self.home.mkdir()
        unit = "k3s" if pi is server else "k3s-agent"
        (self.home / "variables").write_text(f"node={pi.name} unit={unit} version=\n")

    def type(self, word: str) -> None:
        block = next(b for b in re.findall(r"^```\w*\n(.*?)^```", PAGE, re.S | re.M) if word in b)
        for name, command in (("ssh", shlex.join(map(str, self.pi.inside())) + ' sh -c "$*"'),
                              ("kubectl", shlex.join(map(str, self.server.inside())))):
            text = f"shift\nexec {command}" if name == "ssh" else f'exec {command} k3s kubectl "$@"'
            write_program(self.home / name, f"#!/bin/sh\n{text}\n")
        flock.run("sh", "-ec", f'. ./variables\n{block}echo "version=$version" >>variables',
                  cwd=self.home, timeout=4 * START_S,
                  env={**os.environ, "PATH": f"{self.home}:{os.environ['PATH']}"})

    def change_card(self) -> None:
        self.pi.power_off()
        self.pi.root.rename(self.pi.folder / "drawer")
        self.pi.switch_on()
        self.pi.offer()
        add_commands(self.pi)


class Move(FlockTest):
    make = K3sFlock
    found = False

    def kubectl(self, *words: str) -> str:
        return self.pi1.k3s("kubectl", *words, check=False).stdout

    def install(self, pi: K3sPi, unit: str, arguments: str, environment: str = "") -> None:
        """As k3s' own installer does: options in the unit, and the token beside it."""
        pi.switch_on()
        pi.install()
        add_commands(pi)
        file = pi.root / f"etc/systemd/system/{unit}.service"
        file.write_text(re.sub(r"^ExecStart=.*", rf"\g<0> {arguments}", file.read_text(),
                               flags=re.M))
        file.with_suffix(".service.env").write_text(environment)
        pi.systemctl("start", unit)

    def pod_has_its_data(self) -> None:
        eventually(lambda: self.kubectl("exec", "db-0", "--", "cat", "/data/orders") == "42"
                   and (self.pi2.root / DIRECTORY / "running").exists(),
                   lambda: self.kubectl("describe", "pod", "db-0"), START_S, pause=1)

    def test_k3s(self) -> None:
        self.install(self.pi1, "k3s", "--node-name pi1")
        eventually(lambda: " Ready" in self.kubectl("get", "nodes"), "the old k3s", START_S)
        token = (self.pi1.root / "var/lib/rancher/k3s/server/token").read_text()
        self.install(self.pi2, "k3s-agent", "--node-name pi2",
                     f"K3S_URL=https://{self.pi1.address}:6443\nK3S_TOKEN={token}")
        orders = self.pi2.root / DIRECTORY / "orders"
        orders.parent.mkdir(parents=True)
        orders.write_text("42")
        os.chown(orders, 70, 70)
        self.pi1.k3s("kubectl", "apply", "-f", "-",
                     input=json.dumps({"apiVersion": "v1", "kind": "List", "items": OBJECTS}))
        self.pod_has_its_data()

        for pi in (self.pi2, self.pi1):
            laptop = Laptop(self.pi1, pi)
            self.pi1.k3s("kubectl", "cordon", "pi1", "pi2")
            laptop.type("kubectl drain")
            self.assertNotIn("/running", flock.run("tar", "-tf", f"{pi.name}.tar.gz",
                                                   cwd=laptop.home).stdout, "the pod has stopped")
            laptop.change_card()
            laptop.type("software install")
            # Only the stand-in's systemctl returns before k3s is ready.
            eventually(lambda: " Ready" in self.kubectl("get", "node", "pi1"), "no server", START_S)
            laptop.type("kubectl uncordon")
            self.pod_has_its_data()
        self.assertEqual(orders.stat().st_uid, 70)


if __name__ == "__main__":
    main()
