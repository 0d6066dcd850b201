"""What one app does in a PostgreSQL pair is reported under its name, and harms no other app."""

from concurrent.futures import ThreadPoolExecutor

import flock
from flock import eventually
from link_lab import LinkTest

LARGE = "SELECT length(string_agg(repeat('x', 1000), '')) FROM generate_series(1, 600000)"
UNLOADABLE = """CREATE FUNCTION f(int) RETURNS bool RETURN true;
CREATE TABLE pages (a int CHECK (f(a))); INSERT INTO pages VALUES (1);
CREATE OR REPLACE FUNCTION f(int) RETURNS bool RETURN false"""


class Neighbours(LinkTest):
    def ask(self, app: str, statements: str) -> str:
        done = self.db("open", app, "--", "-qAt", input=statements, check=False)
        return (done.stdout + done.stderr).strip()

    def shown(self, command: str = "status") -> str:
        return " ".join(self.shell(command, check=False).stdout.split())

    def await_text(self, command: str, text: str) -> None:
        eventually(lambda: text in self.shown(command), lambda: self.shown(command), 180)

    def test_1_large_queries_end_only_themselves(self) -> None:
        for app in ("shop", "wiki"):
            self.shell("add", "postgres", "--for", app)
        self.await_pair()
        started = self.ask("shop", "SELECT pg_postmaster_start_time()")
        with ThreadPoolExecutor() as pool:
            for said in pool.map(self.ask, ["wiki"] * 3, [LARGE] * 3):
                self.assertIn("ERROR:  out of memory", said)
        self.assertEqual(self.ask("shop", "SELECT pg_postmaster_start_time()"), started)
        self.await_text("events", "a query of wiki was refused more memory in postgres")

    def test_2_a_database_that_does_not_load_is_reported(self) -> None:
        self.shell("data", "backup", "postgres")
        self.ask("shop", "SELECT 1 AS id INTO orders")
        self.ask("wiki", UNLOADABLE)
        self.refused("the database of wiki does not load", "data", "backup", "postgres")
        self.await_text("status", "the database of wiki does not load")
        self.await_text("alerts", "data backup postgres")
        self.ask("shop", "DELETE FROM orders")
        self.refused("the database of wiki did not load", "restore", "postgres",
                     self.pi1.newest_copy("postgres"))
        self.await_text("status", "the database of wiki is closed")
        self.await_pair()
        self.assertEqual(self.ask("shop", "TABLE orders"), "1")
        self.assertRegex(self.db("list").stdout, "wiki .*not restored")
        self.db("import", "wiki", input="CREATE TABLE pages ()")
        eventually(lambda: "is closed" not in self.shown(), self.shown, 180)

    def test_3_a_dump_without_keys_replaces_none(self) -> None:
        redis = ("shop", "--in", "redis")
        self.shell("add", "redis", "--for", "shop")
        empty = self.db_with_bytes("export", *redis).stdout
        self.db("open", *redis, input="set visits 1\n")
        self.assertIn(b"has no keys", self.db_with_bytes("import", *redis, dump=empty).stderr)
        self.assertEqual(self.db("open", *redis, input="get visits\n").stdout, "1\n")
        full = self.db_with_bytes("export", *redis).stdout
        self.db_with_bytes("import", *redis, dump=full).check_returncode()


if __name__ == "__main__":
    flock.main()
