"""A Pi's card dies and another takes its place; then the flock keeps the promises of before: the
*other* Pi may die, and the address is answered, the workloads run."""

import os
import shlex
import shutil
import signal
import unittest
from pathlib import Path
from unittest import mock

import flock
from flock import CLUSTER, ROOT, VIP, Flock, Pi, eventually, fixture, lab, main

PASSPHRASE = "three small words\n"
PAGE = (ROOT / "docs/reference/nodes.md").read_text()


class Page(unittest.TestCase):
    """Types what docs/reference/nodes.md says."""

    flock: Flock

    def follow(self, words: str) -> None:
        """Types the block of docs/reference/nodes.md that comes after these words."""
        for line in PAGE.partition(words)[2].partition("```\n")[2].partition("```")[0].splitlines():
            name, command = line.replace("sudo ", "").split("$ ")
            self.type(next(pi for pi in self.flock.pis if pi.name == name), command)

    def type(self, pi: Pi, command: str) -> None:
        command, _, there = command.partition(" | ssh ")
        if command.startswith("systemctl"):
            if "start" not in command.split()[1] or pi.process.poll() is None:
                pi.kill(signal.SIGTERM)
            if "start" in command:
                pi.start()
            return
        words = shlex.split(command)[1:]
        if words[0] == "restore" and pi.process.poll() is not None:
            words += ["--state-dir", str(pi.state)]  # a Pi has it where agentctl looks
        said = self.flock.must(pi, *words, cwd=self.flock.folder,
                               input=None if there else PASSPHRASE)
        if there:
            name, _, command = there.partition(" ")
            other = next(pi for pi in self.flock.pis if pi.name == name)
            self.flock.must(other, *shlex.split(command)[1:], input=said.stdout)


class Cards(Page):
    def setUp(self):
        self.flock = Flock()
        self.addCleanup(self.flock.down)
        self.pi1, self.pi2 = self.flock.pis
        self.flock.apply({"cluster.yaml": CLUSTER, "apps/web/vip.yaml": VIP})

    def card_dies(self, pi: Pi) -> None:
        """Its power is cut, and what was on it is gone."""
        lab("lab_host_down", self.flock.prefix, pi.name)
        pi.process.wait(flock.WAIT_S)
        for folder in (pi.state, pi.run):
            shutil.rmtree(folder)

    def new_card(self, pi: Pi) -> None:
        lab("lab_host_up", self.flock.prefix, pi.name)
        pi.start()


class Replaced(Cards):
    def backup(self) -> Path:
        with mock.patch.dict(os.environ, SUDO_UID="61001"):
            self.follow("## Back up the cluster key")
        short = self.pi1.ctl("backup", "too", cwd=self.flock.folder, input="short\n")
        self.assertEqual((short.status, "8 to 1024" in short.stderr), (1, True), short.stderr)
        file = self.flock.folder / "pi1.backup"
        self.assertEqual((file.stat().st_mode & 0o777, file.stat().st_uid), (0o600, 61001))
        self.assertFalse((self.pi1.state / "covey.db.backup").exists())
        self.assertIn(("backup", "ok"), [(item["name"], item["result"])
                                         for item in self.pi1.items("doctor")])
        return file

    def voters_are_both(self):
        eventually(lambda: {vote["voter"] for vote in self.flock.owner().vip().get("votes", [])}
                   == {"pi1", "pi2"}, lambda: self.flock.owner().vip())

    def survives(self, dead: Pi) -> None:
        """@dead loses its power: the other one has the address."""
        other = self.flock.other(dead)
        lab("lab_host_down", self.flock.prefix, dead.name)
        eventually(lambda: other.vip().get("owner") == other.name, other.vip)
        address = other.vip()["address"].partition("/")[0]
        eventually(lambda: self.flock.inside("client", "ping", "-c", "1", "-W", "1", address,
                                             check=False).returncode == 0, other.vip)

    def test_the_founder_by_a_new_identity(self):
        """The backup's cluster key makes pi2 the one that admits and revokes."""
        file = self.backup()
        self.card_dies(self.pi1)
        wrong = self.pi2.ctl("restore", str(file), input="three other words\n")
        self.assertEqual((wrong.status, "is wrong" in wrong.stderr), (5, True), wrong.stderr)
        self.follow("**Without a new SD card**")
        self.new_card(self.pi1)
        self.follow("systemctl restart agentd\n```")
        self.flock.settle()
        self.voters_are_both()
        self.survives(self.pi2)

    def test_the_founder_from_its_backup(self):
        """The new card is the same node: nobody has to admit it."""
        before = self.pi2.member("pi1")["id"]
        pushers = self.pi1.state / ".ssh/authorized_keys"
        pushers.parent.mkdir()
        pushers.write_text("ann")
        self.backup()
        self.card_dies(self.pi1)
        commit = self.flock.push({"apps/more/more.yaml": fixture("more", ["sleep", "1d"])},
                                 to=self.pi2)
        self.new_card(self.pi1)
        fence = next(i for i in self.pi1.items("doctor") if i["name"] == "fence")
        self.assertIn("not in a cluster yet", fence["evidence"])
        early = self.pi1.ctl("restore", "pi1.backup", cwd=self.flock.folder, input=PASSPHRASE)
        self.assertEqual((early.status, "systemctl stop" in early.stderr), (6, True), early.stderr)
        self.follow("**With a new SD card**")
        self.flock.settle(commit)
        self.assertEqual(self.pi1.member("pi1")["id"], before)
        self.assertEqual(pushers.read_text(), "ann")
        self.flock.must(self.pi1, "token", "create")
        self.voters_are_both()
        self.survives(self.pi2)

    def test_the_founder_alone(self):
        """Both cards have died: the headline says how the one that is back gets its addresses."""
        pushers = self.pi1.state / ".ssh/authorized_keys"
        pushers.parent.mkdir()
        pushers.write_text("of the old card")
        self.backup()
        self.card_dies(self.pi1)
        self.card_dies(self.pi2)
        self.new_card(self.pi1)
        pushers.parent.mkdir()
        pushers.write_text("of the new card")
        self.follow("**With a new SD card**")
        self.assertEqual(pushers.read_text(), "of the new card")
        eventually(lambda: "agentctl node revoke" in self.pi1.headline(), self.pi1.headline)
        self.assertIsNone(self.pi1.vip()["owner"])
        self.type(self.pi1, self.pi1.headline()[self.pi1.headline().index("agentctl"):])
        eventually(lambda: self.pi1.vip()["owner"] == "pi1", self.pi1.headline)


class Three(Flock):
    names = ("pi1", "pi2", "pi3")

    def form(self) -> None:
        """The third one is in no flock yet."""
        for pi in self.pis:
            pi.start()
        self.must(self.pi1, "init")
        self.must(self.pi2, "join", "-", input=self.must(self.pi1, "token", "create").stdout)


class ComesAndLeaves(Page):
    def test_a_third_pi(self) -> None:
        self.flock = Three()
        self.addCleanup(self.flock.down)
        self.follow("## Add a node")
        self.flock.apply({"cluster.yaml": CLUSTER, "apps/web/vip.yaml": VIP,
                          "apps/x/each.yaml": fixture("each", ["sleep", "1d"], replicas=3)})
        pi1, pi2, pi3 = self.flock.pis
        self.assertEqual({i["node"] for i in pi1.instances("each").values()}, {"pi1", "pi2", "pi3"})
        # The newcomer may have its share already.
        if eventually(lambda: pi1.vip().get("owner"), pi1.headline) != "pi3":
            self.flock.must(pi1, "vip", "move", "front", "pi3")
        self.follow("## Remove a node")
        eventually(lambda: pi1.status()["headline"].startswith("All good: 2 nodes"), pi1.headline)
        self.assertEqual(pi3.processes(), [])
        eventually(lambda: {i["node"] for i in pi2.instances("each").values()} == {"pi1", "pi2"},
                   pi2.instances)
        self.assertIn(pi1.vip().get("owner"), ("pi1", "pi2"))


if __name__ == "__main__":
    main()
