"""The example's dump, restore and verification on real PostgreSQL servers, without agents:

/usr/bin/python3 tests/postgres/test_dumps.py build/debug/bin [TestCase.test_name ...]"""

import shutil
import signal

from test_hooks import WAIT_S, Server, WithServers, main

ODD = 'Bücher "a=b" 100%/\'x'
CONTENTS = """
CREATE EXTENSION pg_stat_statements;
CREATE TABLE of_postgres AS SELECT 1 AS a;
CREATE TABLE orders AS SELECT 2 AS a;
ALTER TABLE orders OWNER TO covey;
ALTER TABLE orders ENABLE ROW LEVEL SECURITY;
SELECT lo_from_bytea(4711, 'large');
CREATE ROLE readers;
CREATE ROLE wiki LOGIN PASSWORD 'pages' IN ROLE readers;
GRANT SELECT ON of_postgres TO readers;
ALTER SYSTEM SET shared_preload_libraries = 'pg_stat_statements';
CREATE DATABASE :"odd" OWNER wiki;
REVOKE CONNECT ON DATABASE :"odd" FROM PUBLIC;
ALTER DATABASE :"odd" SET default_transaction_read_only = on;
CREATE DATABASE covey2;
\\connect postgres
CREATE TABLE in_postgres ();
"""
DUMP_ALL = "pg_dumpall --no-role-passwords -h /tmp -p $PORT | grep -v '^.[un]*restrict '"


class Dumps(WithServers):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.source = cls.add_server("source")
        cls.source.hook("init", script="postgres.sh")
        cls.source.start("postgres.sh")
        (cls.folder / "contents.sql").write_text(CONTENTS)
        cls.source.shell(
            'psql -qX -v ON_ERROR_STOP=1 -v odd="$1" -h /tmp -p $PORT -f "$2" covey',
            ODD,
            str(cls.folder / "contents.sql"),
        )

    def setUp(self) -> None:
        self.job = Server(self.folder, f"job-{self._testMethodName[-20:]}")
        self.target = self.add_server(f"new-{self._testMethodName[-20:]}")
        self.target.env["BACKUP_DIR"] = str(self.job.home)
        self.addCleanup(self.target.stop, signal.SIGQUIT)

    def dump(self) -> tuple[int, str]:
        return self.job.attempt(f"run 127.0.0.1:{self.source.port}", script="backup.sh")

    def restore(self) -> tuple[int, str]:
        return self.target.attempt("restore", script="postgres.sh")

    def test_the_whole_server_comes_back(self) -> None:
        self.assertEqual(self.dump()[0], 0)
        self.target.hook("restore", script="postgres.sh")
        self.target.hook("verify", script="postgres.sh")
        self.target.env["POSTGRES_PASSWORD"] = "sealed since"
        self.target.start("postgres.sh")
        self.assertEqual(self.target.shell(DUMP_ALL), self.source.shell(DUMP_ALL))
        self.assertEqual(self.target.sql("SELECT count(*) > 0 FROM pg_stat_statements"), "t")
        self.assertTrue(self.target.accepts("wiki", "pages"))
        self.assertTrue(self.target.accepts("covey", "sealed since"))
        self.assertFalse(self.target.accepts("covey", "shop"))

    def test_an_old_dump_with_an_extension_restores(self) -> None:
        """It lies beside the outdated rest of a newer one, as after a git revert of the scripts."""
        self.assertEqual(self.dump()[0], 0)
        self.job.shell(
            "pg_dump -Fc --no-owner --no-privileges -h /tmp -p $1 -f backups/covey.dump covey",
            str(self.source.port),
        )
        self.target.hook("restore", script="postgres.sh")
        self.target.hook("verify", script="postgres.sh")
        self.target.start("postgres.sh")
        self.assertEqual(
            self.target.sql(
                "SELECT a, tableowner, usesuper, to_regrole('wiki') "
                "FROM orders, pg_tables, pg_user WHERE tablename = 'orders' AND usename = 'covey'"
            ),
            "2|covey|f|",
        )

    def test_failures_end_with_the_message_of_postgresql(self) -> None:
        self.job.env["BACKUP_PASSWORD"] = "wrong"
        self.assertEqual(
            self.dump(), (1, 'FATAL: password authentication failed for user "covey_backup"')
        )
        del self.job.env["BACKUP_PASSWORD"]
        self.assertEqual(self.dump(), (1, "ERROR: permission denied for table of_postgres"))
        self.job.env["BACKUP_PASSWORD"] = self.source.env["BACKUP_PASSWORD"]
        self.addCleanup(self.source.sql, "DROP TABLE broken")
        self.source.sql(
            "CREATE FUNCTION f(int) RETURNS bool RETURN true;"
            "CREATE TABLE broken (a int CHECK (f(a))); INSERT INTO broken VALUES (1);"
            "CREATE OR REPLACE FUNCTION f(int) RETURNS bool RETURN false"
        )
        self.assertEqual(self.dump()[0], 0)
        self.assertEqual(self.restore()[0], 0)
        status, said = self.target.attempt("verify", script="postgres.sh")
        self.assertEqual(status, 65)
        self.assertRegex(said, r"^the database of covey does not load: .* violates check")
        self.assertFalse((self.target.home / "data/postmaster.pid").exists())

    def test_a_stale_lock_file_does_not_keep_it_down(self) -> None:
        """The process that has its number now belongs to the same user."""
        self.source.stop(signal.SIGQUIT)
        with self.source.spawn("sleep", "infinity") as other:
            try:
                for text in (f"{other.pid}\n", "", "\0\0\0"):
                    self.source.stop()
                    (self.source.home / "data/postmaster.pid").write_text(text)
                    shutil.chown(self.source.home / "data/postmaster.pid", "postgres")
                    self.source.start("postgres.sh")
                    owner = (self.source.home / "data/postmaster.pid").read_text().split()[0]
                    self.assertEqual(int(owner), self.source.process.pid)
            finally:
                other.kill()

    def test_a_second_start_fails_and_leaves_no_process(self) -> None:
        """The first server has no recorder, so that of the second could take the free slot."""
        self.target.env["ARCHIVE_DAYS"] = "0"
        self.target.hook("init", script="postgres.sh")
        self.target.start("postgres.sh")
        del self.target.env["ARCHIVE_DAYS"]
        with self.target.begin("run", "postgres.sh") as second:
            second.wait(WAIT_S)  # the archive's recorder keeps the output open until then
            self.assertIn('"postmaster.pid" already exists', second.communicate(timeout=WAIT_S)[0])


if __name__ == "__main__":
    main()
