"""What the loader brings back, and with whose rights, on real servers without agents."""

import signal

from test_hooks import WAIT_S, Server, WithServers, main

OF_APP = r"""
DROP SCHEMA public; CREATE SCHEMA public; CREATE SCHEMA "My tools";
CREATE EXTENSION unaccent; CREATE EXTENSION pg_trgm SCHEMA "My tools";
COMMENT ON EXTENSION unaccent IS 'for the search';
CREATE FUNCTION plain(text) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT unaccent($1)';
CREATE FUNCTION grams(text) RETURNS text[] IMMUTABLE LANGUAGE plpgsql
    AS 'BEGIN RETURN show_trgm($1); END';
CREATE FUNCTION unprivileged(text) RETURNS bool IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN
    ASSERT NOT (SELECT rolsuper FROM pg_roles WHERE rolname = session_user); RETURN true; END $$;
CREATE TABLE pages (id serial PRIMARY KEY, title text CHECK (unprivileged(title)), tags text[],
                    search text GENERATED ALWAYS AS (plain(title)) STORED);
CREATE INDEX ON pages (grams(title), unprivileged(title));
SET search_path = public, "My tools";
INSERT INTO pages (title, tags) VALUES ('Café', '{NULL}');
CREATE TABLE lines AS SELECT $$SELECT pg_catalog.set_config('search_path', '', false);$$ AS line
    UNION ALL VALUES ('-- Name: a; Type: SCHEMA;'), ('CREATE SCHEMA a;');
ALTER TABLE pages ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
CREATE POLICY own ON pages TO app_wiki USING (true);
CREATE MATERIALIZED VIEW titles AS SELECT title, unprivileged(title) FROM pages;
GRANT SELECT (title) ON pages TO covey; REVOKE DELETE ON pages FROM app_wiki;
GRANT USAGE ON SCHEMA public TO covey; GRANT CONNECT ON DATABASE app_wiki TO covey;
ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO covey;
SELECT lo_from_bytea(4711, 'large'); GRANT SELECT ON LARGE OBJECT 4711 TO covey;
COMMENT ON LARGE OBJECT 4711 IS 'a picture'; COMMENT ON TABLE pages IS 'all; pages';
COMMENT ON DATABASE app_wiki IS E'it''s;\nALTER DATABASE x SET jit TO ''off'';';
ALTER DATABASE app_wiki CONNECTION LIMIT 30;
ALTER DATABASE app_wiki SET timezone = 'Europe/Berlin';
ALTER DATABASE app_wiki SET pg_trgm.similarity_threshold = 0.5;
ALTER DATABASE app_wiki SET array_nulls = off;
ALTER DATABASE app_wiki SET default_transaction_read_only = on;
ALTER ROLE app_wiki IN DATABASE app_wiki SET work_mem = '9MB';
ALTER ROLE app_wiki SET search_path = "$user", public, "My tools";
"""
OF_SUPERUSER = """
CREATE SCHEMA admin; CREATE EXTENSION file_fdw SCHEMA admin;
CREATE SERVER files FOREIGN DATA WRAPPER file_fdw;
CREATE FOREIGN TABLE admin.nothing (a text) SERVER files OPTIONS (filename '/dev/null');
GRANT USAGE ON FOREIGN SERVER files TO covey;
CREATE TABLE admin.audit (id serial, at text); INSERT INTO admin.audit (at) VALUES ('noon');
CREATE FUNCTION admin.note() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN END';
CREATE EVENT TRIGGER note ON sql_drop EXECUTE FUNCTION admin.note();
CREATE PUBLICATION everything FOR ALL TABLES;
SELECT lo_from_bytea(4712, 'large');
"""
UNLOADABLE = """CREATE FUNCTION f(int) RETURNS bool RETURN true;
CREATE TABLE broken (a int CHECK (f(a))); INSERT INTO broken VALUES (4711);
CREATE OR REPLACE FUNCTION f(int) RETURNS bool RETURN false"""
DB = "sh $CONFIG_DIR/db.sh"


def db(server: Server, words: str, text: str = "") -> str:
    return server.shell(f'printf %s "$1" | {DB} {words} || echo failed', text).strip()


def ask(server: Server, app: str, statements: str) -> str:
    return db(server, f"open {app} -qAt", statements)


def describe(server: Server, app: str) -> list[str]:
    text = server.shell(
        "export PGHOST=/tmp PGPORT=$PORT PGOPTIONS=--role=none; pg_dump --create $1;"
        'pg_dumpall --roles-only --no-role-passwords | grep "^ALTER ROLE $1 "',
        f"app_{app}",
    )
    lines = text.replace(f"app_{app}", "APP").split("\n")
    return [line for line in lines if "restrict" not in line]


class Loading(WithServers):
    maxDiff = None

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        for app in ("wiki", "copy", "bad", "gone"):
            (cls.folder / "files/links" / app).write_text("secret")
        cls.source = source = cls.add_server("source")
        source.hook("init", script="postgres.sh")
        source.start("postgres.sh")
        source.sql("DROP DATABASE app_wiki")
        source.sql(
            "CREATE DATABASE app_wiki OWNER app_wiki TEMPLATE template0 "
            "LOCALE_PROVIDER icu ICU_LOCALE de"
        )
        source.shell('psql -h /tmp -p $PORT app_gone -c "$1"', OF_SUPERUSER)
        ask(source, "gone", "DROP SCHEMA public; ALTER DATABASE app_gone SET role = app_gone")
        (cls.folder / "files/links/gone").unlink()
        source.hook("apply", script="links.sh")
        said = ask(source, "wiki", OF_APP)
        assert said == "4711", said

    def restore(self, source: Server, name: str, **env: str) -> tuple[Server, tuple[int, str]]:
        """A new server from a dump of @source, and the result of its verification."""
        job, target = Server(self.folder, f"job-{name}"), self.add_server(name)
        self.addCleanup(target.stop, signal.SIGQUIT)
        job.hook(f"run 127.0.0.1:{source.port}", script="backup.sh")
        target.env.update(env, BACKUP_DIR=str(job.home))
        target.hook("restore", script="postgres.sh")
        with target.begin(f"verify 127.0.0.1:{target.port}", "postgres.sh") as hook:
            said = hook.communicate(timeout=WAIT_S)[0]
        self.assertNotIn("error:", said)  # the absent live server is not what has failed
        target.start("postgres.sh")
        return target, (hook.returncode, said.splitlines()[-1])

    def test_1_a_dump_fills_another_app_and_is_undone(self) -> None:
        ask(self.source, "copy", "ALTER ROLE app_copy SET lock_timeout = '1h'")
        before = describe(self.source, "copy")
        self.assertRegex(db(self.source, f"export wiki | {DB} import copy"), "^The database of")
        self.assertEqual(describe(self.source, "copy"), describe(self.source, "wiki"))
        self.assertEqual(ask(self.source, "copy", "TABLE titles"), "Café|t")
        db(self.source, "undo copy")
        self.assertEqual(describe(self.source, "copy"), before)

    def test_2_input_with_nothing_in_it_replaces_nothing(self) -> None:
        before = describe(self.source, "wiki")
        for text in ("\n", "-- a comment\n", "SET work_mem = '8MB'; CREATE EXTENSION citext"):
            self.assertIn("has no table", db(self.source, "import wiki", text))
        self.assertIn("has no table", db(self.source, f"export bad | {DB} import wiki"))
        self.assertIn("cut off", db(self.source, f"export wiki | head -c -9 | {DB} import wiki"))
        self.assertEqual(describe(self.source, "wiki"), before)

    def test_3_text_loads_and_a_restore_point_may_be_empty(self) -> None:
        text = f"export wiki | pg_restore -Ox --enable-row-security -f - | {DB} replace copy"
        self.assertNotIn("failed", db(self.source, text))
        self.assertEqual(ask(self.source, "copy", "SELECT count(*) FROM lines"), "3")
        self.assertEqual(db(self.source, f"export bad | {DB} replace copy"), "")
        self.assertIn("does not exist", ask(self.source, "copy", "TABLE lines"))

    def test_4_an_upgrade_carries_everything_or_fails(self) -> None:
        source, export = self.source, Server(self.folder, "export").home
        ask(source, "copy", ";".join(f"CREATE TABLE t{n} (a text UNIQUE)" for n in range(400)))
        self.addCleanup(ask, source, "copy", "DROP SCHEMA public CASCADE; CREATE SCHEMA public")
        source.stop()
        source.env["BACKUP_DIR"] = str(export)
        source.hook("export", script="postgres.sh")
        source.start("postgres.sh")
        # One transaction could not lock all those tables with these settings.
        (export / "backups/server/postgresql.auto.conf").write_text(
            "max_locks_per_transaction = 10\nmax_connections = 10\n"
        )

        target, damaged = self.add_server("upgraded"), self.add_server("damaged")
        self.addCleanup(target.stop, signal.SIGQUIT)
        target.env["BACKUP_DIR"] = damaged.env["BACKUP_DIR"] = source.env.pop("BACKUP_DIR")
        target.hook("initdb", script="postgres.sh")
        target.hook("import", script="postgres.sh")
        (target.home / "data/postgresql.auto.conf").write_text("")
        target.start("postgres.sh")
        for app in ("wiki", "copy", "gone"):
            self.assertEqual(describe(target, app), describe(source, app))

        dump = export / "backups/server/databases/app_copy.dump"
        dump.write_bytes(dump.read_bytes()[:-1])
        status, said = damaged.attempt("import", script="postgres.sh")
        self.assertNotEqual(status, 0)
        self.assertIn("app_copy does not load", said)

    def test_5_a_database_that_does_not_load_is_kept_and_blocks_no_other(self) -> None:
        ask(self.source, "bad", UNLOADABLE)
        self.source.sql("ALTER DATABASE app_copy ALLOW_CONNECTIONS false")
        server = self.source
        for name in ("first", "second"):
            server, (status, said) = self.restore(server, name)
            self.assertRegex(
                said,
                r"^the database of bad \(also of copy\) does not load: new row",
                (server.home / "unloaded").read_text(),
            )
            self.assertEqual(status, 65)
            for app in ("wiki", "gone"):
                self.assertEqual(describe(server, app), describe(self.source, app))
            self.assertIn("permission denied for database", ask(server, "bad", "SELECT 1"))
            self.assertIn("bad (unloaded)", (server.home / ".covey-databases").read_text())
        repair = "pg_restore -Ox -f - | sed 's/RETURN false/RETURN true/'"
        self.assertIn("is replaced", db(server, f"export bad | {repair} | {DB} import bad"))
        self.assertEqual(ask(server, "bad", "TABLE broken"), "4711")
        server.hook("ready", script="postgres.sh")
        self.assertNotIn("bad (unloaded)", (server.home / ".covey-databases").read_text())

    def test_6_a_load_that_never_ends_blocks_no_other(self) -> None:
        ask(self.source, "bad", "DROP TABLE IF EXISTS broken; DROP FUNCTION IF EXISTS f")
        ask(self.source, "bad", UNLOADABLE.replace("false", "pg_sleep(1e6) IS NULL"))
        server, (status, said) = self.restore(self.source, "third", LOAD_SECONDS="30")
        self.assertRegex(said, "^the database of bad .*does not load: it was stopped after 30 s")
        self.assertEqual(status, 65)
        self.assertEqual(describe(server, "wiki"), describe(self.source, "wiki"))
        self.assertIn("4711", db(server, "export bad | pg_restore -a -f -"))


if __name__ == "__main__":
    main()
