"""docs/reference/databases.md with PostgreSQL as a pair. The tests run in the order of their
names."""

import gzip
import json
import os

import flock
from flock import eventually, run
from link_lab import MIGRATES, PLAIN, LinkTest

NOTES = "SELECT string_agg(note, ' ' ORDER BY note) FROM notes"
FILL = "CREATE TABLE filler AS SELECT md5(n::text) FROM generate_series(1, 20000) AS n"
SWITCHED_OFF = """apiVersion: covey.dev/v1
kind: Settings
spec: {workloads: {postgres: {replicas: 0}}}
"""


class Links(LinkTest):
    def test_1_a_push_that_failed_without_a_database_starts_with_it(self) -> None:
        self.assertIn("DATABASE_URL", self.push("shop", MIGRATES, succeeds=False))
        said = self.shell("add", "postgres", "--for", "shop", "--scheme", "postgres").stderr
        self.assertIn("https://shop.local", said)
        self.assertLess(said.index("with the password"), said.index("ready: commit"))
        self.assertEqual(self.sql("shop", "INSERT INTO notes VALUES ('a') RETURNING user"),
                         "app_shop")

    def test_2_a_second_database_is_private_and_restarts_nothing(self) -> None:
        self.await_pair()
        before = self.pids("postgres", "shop")
        said = self.shell("add", "postgres", "--for", "my-blog", pi="pi2").stderr
        self.assertIn("there is no app my-blog yet", said)
        self.push("my-blog", MIGRATES)
        self.assertEqual(self.sql("my-blog", "INSERT INTO notes VALUES ('post')"), "")
        self.assertEqual(self.pids("postgres", "shop"), before)
        self.assertFalse(self.pi1.app("postgres").get("untried"))
        for app, other in (("shop", "app_my_blog"), ("my-blog", "app_shop")):
            self.assertIn("permission denied for database",
                          self.sql(app, NOTES, f"${{DATABASE_URL%/*}}/{other}"))

    def test_3_mistakes_change_nothing(self) -> None:
        self.refused("not a valid name", "add", "postgres", "--for", "../shop")
        self.refused("is a Pi", "add", "postgres", "--for", "pi2")
        self.refused("itself", "add", "postgres", "--for", "postgres")
        self.refused("no databases", "add", "mqtt", "--for", "shop")
        self.refused("has DYNO already", "add", "postgres", "--for", "shop", "--as", "DYNO")
        self.refused("part of a URL", "add", "postgres", "--for", "shop", "--scheme", "a://")
        self.refused("has no database", "db", "export", "shpo")
        self.refused("import APP < FILE", "db", "import", "shop", "shop.dump")
        self.refused("not linked", "db", "open", "shpo")
        self.refused("not linked", "db", "unlink", "shpo")
        self.refused("no restore or import", "restore", "shop", "--undo")
        self.refused("First run: db unlink", "destroy", "postgres", "--yes")
        self.refused("prometheus, grafana", "destroy", "monitoring", "--yes")
        failed = self.db("open", "shop", input="SELEC 1;\nSELECT 2;\n", check=False)
        self.assertEqual((failed.returncode, failed.stdout), (3, ""))
        self.refused("add --yes", "db", "remove", "shop")
        self.refused("still uses", "db", "remove", "shop", "--yes")
        self.assertIn("if you meant shop", self.shell("add", "postgres", "--for", "shopp").stderr)
        self.db("unlink", "shopp")
        self.db("remove", "shopp", "--yes")
        self.assertNotIn("shopp", self.in_cluster("ls-tree", "-r", "main") + self.db("list").stdout)

    def test_4_an_import_is_whole_or_nothing(self) -> None:
        self.db("open", "shop", input=FILL)
        dump = self.db_with_bytes("export", "shop").stdout
        self.sql("shop", "INSERT INTO notes VALUES ('b')")
        cut_off = b"--\n-- PostgreSQL database dump\n--\nCREATE TABLE notes (note text);\n"
        for bad in (b"", dump[:-1000], cut_off, b"no SQL;", "SELECT 1".encode("utf-16"),
                    b"\\connect app_shop\nDROP TABLE notes;"):
            done = self.db_with_bytes("import", "shop", dump=bad)
            self.assertNotEqual(done.returncode, 0)
            self.assertIn(b"Nothing was imported", done.stderr)
        self.assertEqual(self.sql("shop", NOTES), "a b")
        for good, notes in ((dump, "a"), (gzip.compress(b"SELECT 'c' AS note INTO notes"), "c")):
            done = self.db_with_bytes("import", "my-blog", "--yes", dump=good)
            self.assertEqual(self.sql("my-blog", NOTES), notes, done.stderr)
        self.assertIn(b"add --yes", self.db_with_bytes("import", "my-blog", dump=dump).stderr)
        self.shell("restore", "my-blog", "--undo")
        self.assertEqual(self.db("open", "my-blog", "--", "-Atc", NOTES).stdout, "a\n")
        self.assertIn("permission denied",
                      self.sql("shop", NOTES, "${DATABASE_URL%/*}/app_my_blog"))

    def test_5_one_app_is_restored_alone(self) -> None:
        self.shell("data", "backup", "postgres")
        dump = self.pi1.newest_copy("postgres")
        for pi in ("pi1", "pi2"):
            self.sql("shop", "DROP TABLE notes")
            self.sql("my-blog", f"INSERT INTO notes VALUES ('{pi}')")
            self.inside("shop", "psql $DATABASE_URL -c 'SELECT pg_sleep(999)' >/dev/null 2>&1 &")
            self.shell("restore", "shop", dump, "--only", "db", pi=pi)
            self.assertEqual(self.sql("shop", NOTES), "a b")
        self.assertEqual(self.sql("my-blog", NOTES), "a pi1 pi2")
        self.assertNotEqual(self.shell("restore", "wiki", dump, "--only", "db",
                                       check=False).returncode, 0)
        limited = {"env": {**os.environ, "FORCED": "allow all push-only shop"}, "check": False}
        for words in ("export my-blog", "open shop", "import shop", "list"):
            self.assertEqual(self.db(*words.split(), **limited).returncode, 5, words)

    def test_6_the_data_outlasts_the_link(self) -> None:
        self.push("my-blog", PLAIN)
        url = self.inside("my-blog", "echo $DATABASE_URL")
        self.assertIn("keeps its data", self.db("unlink", "my-blog").stderr)
        self.assertEqual(self.inside("my-blog", "echo $DATABASE_URL"), "")
        self.assertIn("authentication failed", self.sql("shop", NOTES, url))
        listed = json.loads(self.db("list", "--json").stdout)["items"]
        self.assertEqual({item["app"]: item["variable"] for item in listed},
                         {"shop": "DATABASE_URL", "my-blog": None})
        self.shell("add", "postgres", "--for", "my-blog")
        self.assertEqual(self.sql("my-blog", NOTES), "a pi1 pi2")
        url = self.inside("my-blog", "echo $DATABASE_URL")
        done = self.shell("destroy", "my-blog", "--yes")
        self.assertIn("db remove my-blog", done.stdout + done.stderr)
        self.assertIn("authentication failed", self.sql("shop", NOTES, url))
        self.assertEqual(self.db_with_bytes("export", "my-blog").stdout[:5], b"PGDMP")
        self.refused("--for my-blog", "rollback", "my-blog")
        self.shell("add", "postgres", "--for", "my-blog")
        self.shell("rollback", "my-blog")
        self.assertEqual(self.sql("my-blog", NOTES), "a pi1 pi2")

    def test_7_a_release_step_waits_for_a_database_of_the_same_commit(self) -> None:
        self.push("wiki", {**MIGRATES,
                           "migrate": f'[ -z "$DATABASE_URL" ] || {MIGRATES["migrate"]}'})
        self.pull()
        self.flock.git("config", "user.name", "Test")
        self.flock.git("config", "user.email", "test@example.org")
        run(flock.programs / "agentctl", "--socket", self.pi1.run / "agent.sock", "add", "postgres",
            "--for", "wiki", cwd=self.flock.desired)
        self.flock.git("push", "covey@pi1:flock.git", "HEAD:main")
        self.assertEqual(self.sql("wiki", "SELECT count(*) FROM notes"), "0")

    def test_8_a_new_password_replaces_the_old_one(self) -> None:
        url, before = self.inside("shop", "echo $DATABASE_URL"), self.pids("postgres", "wiki")
        self.shell("add", "postgres", "--for", "shop", "--new-password")
        self.assertEqual(self.sql("shop", NOTES), "a b")
        self.assertIn("authentication failed", self.sql("shop", NOTES, url))
        self.assertEqual(self.pids("postgres", "wiki"), before)

    def test_9_a_server_that_is_switched_off_is_named(self) -> None:
        self.pull()
        self.flock.push({"apps/postgres/settings.yaml": SWITCHED_OFF})
        eventually(lambda: "postgres is switched off, but " in self.pi1.headline(),
                   self.pi1.headline, 3 * flock.WAIT_S)
        self.refused("because it is switched off", "db", "list")


if __name__ == "__main__":
    flock.main()
