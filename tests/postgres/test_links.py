"""The example's links.sh, db.sh and probe on a real single server, without agents."""

from test_hooks import WAIT_S, WithServers, eventually, main

LOG_IN = 'PGPASSWORD=$2 psql -qAtXw -h 127.0.0.1 -p $PORT -U $1 -c "$3" 2>&1 || :'


class Links(WithServers):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.links = cls.folder / "files/links"
        (cls.links / "my-shop").write_text("secret\r\n")
        cls.server = cls.add_server("one")
        cls.server.hook("init", script="postgres.sh")
        cls.server.start("postgres.sh")

    def as_shop(self, statement: str) -> str:
        return self.server.shell(LOG_IN, "app_my_shop", "secret", statement)

    def test_a_server_that_refuses_logins_is_not_ready(self) -> None:
        oid = self.server.sql("SELECT oid FROM pg_database WHERE datname = 'covey'")
        version = self.server.home / f"data/base/{oid}/PG_VERSION"
        version.chmod(0)
        self.addCleanup(version.chmod, 0o600)
        self.server.shell("pg_isready -h /tmp -p $PORT -d covey")
        status, said = self.server.attempt("ready", script="postgres.sh")
        self.assertEqual(status, 1)
        self.assertIn("PostgreSQL refuses connections: could not open file", said)

    def test_a_database_of_the_owner_is_not_given_away(self) -> None:
        self.server.sql("CREATE DATABASE app_wiki")
        (self.links / "wiki").write_text("secret")
        self.addCleanup((self.links / "wiki").unlink)
        status, said = self.server.attempt("reload", script="links.sh")
        self.assertNotEqual(status, 0)
        self.assertIn("app_wiki exists already", said)
        self.assertIn("has no database", self.server.attempt("delete wiki", script="db.sh")[1])
        self.server.hook("links", script="postgres.sh")  # a start or a failover goes on

    def test_runs_that_overlap_all_succeed(self) -> None:
        (self.links / "blog").write_text("secret")
        self.addCleanup((self.links / "blog").unlink)
        sleeps = "FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
        waits = "SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock'"
        holder = self.server.psql(f"ALTER ROLE app_my_shop LOGIN; SELECT pg_sleep({WAIT_S})")
        eventually(lambda: self.server.sql(f"SELECT 1 {sleeps}") == "1", "the role's lock", WAIT_S)
        runs = [self.server.begin(verb, "links.sh") for verb in ("apply", "reload")]
        eventually(lambda: self.server.sql(waits) == "2", "two waiting runs", WAIT_S)
        self.server.sql(f"SELECT pg_cancel_backend(pid) {sleeps}")
        holder.communicate(timeout=WAIT_S)
        self.assertEqual([run.communicate(timeout=WAIT_S)[0] for run in runs], ["", ""])
        self.assertEqual(self.server.shell(LOG_IN, "app_blog", "secret", "SELECT 1"), "1\n")

    def test_a_dump_loads_with_an_extension_of_the_superuser(self) -> None:
        self.server.shell("psql -h /tmp -p $PORT app_my_shop -c 'CREATE EXTENSION pgstattuple'")
        self.assertEqual(self.as_shop("CREATE EXTENSION citext; SELECT 'a'::citext INTO t"), "")
        self.server.shell("sh $CONFIG_DIR/db.sh export my-shop >dump")
        self.as_shop("DELETE FROM t")
        self.server.shell("sh $CONFIG_DIR/db.sh import my-shop <dump")
        self.assertEqual(self.as_shop("TABLE t"), "a\n")


if __name__ == "__main__":
    main()
