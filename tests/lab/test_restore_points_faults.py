"""Restore points of an app without files, whose PostgreSQL is on pi1, when things go wrong."""

import json
import subprocess

import flock
from flock import eventually
from link_lab import MIGRATES
from points_lab import PointsTest

# A load runs f() for the row, with the body that it has at the time of the dump.
GUARDED = """DROP TABLE IF EXISTS guarded; CREATE OR REPLACE FUNCTION f() RETURNS bool RETURN true;
CREATE TABLE guarded (a int CHECK (f())); INSERT INTO guarded VALUES (1);
CREATE OR REPLACE FUNCTION f() RETURNS bool LANGUAGE plpgsql AS $$ BEGIN %s; END $$"""
WAITS = """WHILE current_database() ~ 'import' AND EXISTS (
    SELECT FROM pg_database WHERE datname = 'app_shop' AND datconnlimit = 99)
LOOP PERFORM pg_sleep(0.2); END LOOP; RETURN true"""
SLEEPERS = "SELECT count(*) FROM pg_stat_activity WHERE datname ~ 'import' AND query ~ '^COPY'"


class Faults(PointsTest):
    is_set_up = False

    def setUp(self) -> None:
        if not Faults.is_set_up:
            Faults.added = self.shell("add", "postgres", "--for", "shop", "--node", "pi1")
            self.push("shop", MIGRATES)
            Faults.is_set_up = True
        self.ask("DROP TABLE IF EXISTS guarded; DELETE FROM notes; INSERT INTO notes VALUES ('a')")

    def ask(self, statements: str) -> str:
        return self.db("open", "shop", "--", "-qAt", input=statements).stdout.strip()

    def begin_waiting_restore(self) -> subprocess.Popen[bytes]:
        self.ask(GUARDED % WAITS)
        point = self.create()
        self.ask("UPDATE notes SET note = 'b'; ALTER DATABASE app_shop CONNECTION LIMIT 99")
        ssh = subprocess.Popen([self.ssh, "covey@pi1", "restore", "shop", point])
        self.addCleanup(ssh.wait)
        self.addCleanup(ssh.kill)
        eventually(lambda: self.ask(SLEEPERS) == "1", "the load does not begin", 180)
        return ssh

    def test_1_a_single_server_has_its_archive_on_two_cards(self) -> None:
        self.assertIn("--update --pair", self.added.stdout + self.added.stderr)
        eventually(lambda: "any time" in self.restore("shop", "--list"), "there is no archive", 120)
        eventually(lambda: "only on the card" not in self.restore("shop", "--list"),
                   "the server gets no current copy", 120)

    def test_2_with_signed_commits(self) -> None:
        key = self.flock.folder / "signer"
        flock.run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key)
        key.write_text("ann " + key.with_suffix(".pub").read_text())
        for pi in self.flock.pis:
            self.flock.must(pi, "trust", "on", key)
            self.addCleanup(self.flock.must, pi, "trust", "off")
        made = self.flock.must(self.pi2, "data", "backup", "shop", "--with-db", "-o", "json")
        restore = ("restore", "shop", json.loads(made.stdout)["id"])
        self.sql("shop", "DELETE FROM notes")
        with self.assertRaisesRegex(AssertionError, "nothing was restored.*must run on pi1"):
            self.flock.must(self.pi2, *restore)
        self.flock.must(self.pi1, *restore)
        self.assertEqual(self.sql("shop", "TABLE notes"), "a")

    def test_3_a_dump_that_does_not_load_is_reported_and_stops_no_app(self) -> None:
        self.ask(GUARDED % "RETURN false")
        self.push("shop", {"version": "two"})
        eventually(lambda: self.pi1.has_event("postgres: new row") or
                   self.pi2.has_event("postgres: new row"), self.pi1.headline, 180)
        eventually(lambda: "the database of shop does not load" in
                   " ".join(self.shell("status", check=False).stdout.split()),
                   self.pi1.headline, 180)
        self.refused("postgres: new row", "data", "backup", "shop", "--with-db")
        point = next(point for point in self.listed() if point["reason"] == "create")
        self.refused("nothing was restored", "restore", "shop", point["id"])
        self.assertEqual(self.sql("shop", "TABLE notes"), "a")

    def test_4_a_cancelled_load_replaces_nothing_later(self) -> None:
        self.begin_waiting_restore()
        self.restore("shop", "--cancel", "--force")
        eventually(lambda: self.ask(SLEEPERS) == "0", "the load goes on", 120)
        self.ask("ALTER DATABASE app_shop CONNECTION LIMIT -1")
        self.assertEqual(self.sql("shop", "TABLE notes"), "b")

    def test_5_a_pi_that_returns_does_not_start_the_app(self) -> None:
        self.flock.hand_to(self.pi1)
        self.flock.await_votes()
        self.flock.power_off(self.pi2)
        eventually(lambda: self.pi1.member("pi2")["state"] == "dead", self.pi1.headline)
        self.expect("shop", "/echo%20up", "up")
        ssh = self.begin_waiting_restore()
        self.flock.power_on(self.pi2)
        eventually((self.pi2.state / "data/points/shop.hold").exists, "pi2 has no hold", 120)
        eventually(lambda: self.pi2.app("shop"), "pi2 has not loaded its commit")
        self.assertFalse(any(self.pids("shop")))
        self.ask("ALTER DATABASE app_shop CONNECTION LIMIT -1")
        self.assertEqual(ssh.wait(), 0)
        self.assertEqual(self.sql("shop", "TABLE notes"), "a")
        self.flock.settle()


if __name__ == "__main__":
    flock.main()
