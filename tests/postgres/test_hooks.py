"""The hooks of the example's pair.sh on two real PostgreSQL servers, without agents, and the three
ways in which PostgreSQL reports a commit that its synchronous standby lacks:

    /usr/bin/python3 tests/postgres/test_hooks.py build/debug/bin [TestCase.test_name ...]"""

import contextlib
import ctypes
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
sys.path[1:1] = [str(ROOT / "tests/lib"), str(ROOT / "tests/smartbiz")]
import steps  # noqa: E402
from polling import eventually  # noqa: E402
from ports import free_port  # noqa: E402
from rig import Program  # noqa: E402

BIN = Path(sys.argv.pop(1)).resolve()
PASSWORD = "it's a \\ secret"
WAIT_S = 300
CLONE_NEWNET = 0x40000000
VERSIONS = Path("/usr/lib/postgresql")
NEWEST = max(VERSIONS.glob("*/bin"))  # its psql starts faster than Debian's wrapper
# A port also names a socket in /tmp, which other tests share. A reservation only counts in its
# network namespace, so these are made before the test enters its own.
PORTS = [free_port() for _ in range(16)]


class Server:
    """One Pi's copy. Its scripts run as Covey runs them."""

    def __init__(self, folder: Path, name: str) -> None:
        self.home = folder / name
        self.home.mkdir()
        shutil.chown(self.home, "postgres")
        self.log = folder / f"{name}.log"
        self.port = PORTS.pop()
        self.process: subprocess.Popen | None = None
        self.env = {
            "PATH": f"{NEWEST}:/usr/bin:/bin",
            "HOME": str(self.home),
            "TMPDIR": str(folder / "tmp"),
            "HOST": "127.0.0.2",
            "PORT": str(self.port),
            "CONFIG_DIR": str(folder / "files"),
            "INSTANCE": "postgres.0",
            "POSTGRES_USER": "covey",
            "POSTGRES_DB": "covey",
            "POSTGRES_PASSWORD": "shop",
            "BACKUP_PASSWORD": "dump",
            "REPLICATION_PASSWORD": PASSWORD,
            "PAIR_COPY": f"c{name}",
            "PAIR_ROLE": "primary",
        }

    def spawn(
        self, *command: str, before: tuple[str, ...] = (), **options: Any
    ) -> subprocess.Popen:
        options = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, **options}
        return subprocess.Popen(
            [
                *before,
                "setpriv",
                "--reuid=postgres",
                "--regid=postgres",
                "--clear-groups",
                *command,
            ],
            env=self.env,
            cwd=self.home,
            text=True,
            stdin=subprocess.DEVNULL,
            **options,
        )

    def begin(self, hook: str, script: str = "pair.sh", **options: Any) -> subprocess.Popen:
        return self.spawn("sh", f"{self.env['CONFIG_DIR']}/{script}", *hook.split(), **options)

    def attempt(self, hook: str, **options: Any) -> tuple[int, str]:
        """The exit status and the last line."""
        with self.begin(hook, **options) as process:
            said = process.communicate(timeout=WAIT_S)[0]
        return process.returncode, said.strip().rpartition("\n")[2]

    def hook(self, name: str, **options: Any) -> None:
        status, said = self.attempt(name, **options)
        assert status == 0, f"{name}: {said}\n{self.log_tail()}"

    def psql(self, statement: str) -> subprocess.Popen:
        return self.spawn(
            "psql", "-qAtX", "-h", "/tmp", "covey", "-p", str(self.port), "-c", statement
        )

    def sql(self, statement: str) -> str:
        return self.psql(statement).communicate(timeout=WAIT_S)[0].strip()

    def shell(self, command: str, *arguments: str) -> str:
        with self.spawn("sh", "-ec", command, "sh", *arguments) as process:
            said = process.communicate(timeout=WAIT_S)[0]
        assert process.returncode == 0, said
        return said

    def accepts(self, user: str, password: str) -> bool:
        login = 'PGPASSWORD=$2 psql -qAtXw -h 127.0.0.1 -p $PORT -U $1 -c "SELECT 1" covey || :'
        return self.shell(login, user, password) == "1\n"

    def log_tail(self) -> str:
        return self.log.read_text()[-2000:] if self.log.exists() else ""

    def start(self, script: str = "pair.sh") -> None:
        with open(self.log, "a") as log:
            self.process = self.begin("run", script, stdout=log, start_new_session=True)
        eventually(lambda: self.sql("SELECT 1") == "1", self.log_tail, WAIT_S)
        if script == "postgres.sh":
            self.hook("ready", script=script)

    def stop(self, number: int = signal.SIGINT) -> None:
        if self.process is not None:
            self.process.send_signal(number)
            self.process.wait(WAIT_S)
            with contextlib.suppress(ProcessLookupError):  # as the shim does
                os.killpg(self.process.pid, signal.SIGKILL)
        self.process = None

    def lead(self) -> None:
        self.env["PAIR_ROLE"] = "primary"
        self.hook("init")
        self.start()
        self.hook("alone")

    def choose(self, primary: "Server", clean: str = "no") -> None:
        self.env |= {
            "PAIR_ROLE": "standby",
            "PAIR_CLEAN": clean,
            "PAIR_PRIMARY_HOST": "127.0.0.1",
            "PAIR_PRIMARY_PORT": str(primary.port),
        }
        primary.env["PAIR_STANDBY"] = self.env["PAIR_COPY"]

    def follow(self, primary: "Server", clean: str = "no") -> None:
        self.choose(primary, clean)
        self.hook("follow")
        self.start()
        eventually(lambda: primary.attempt("keeps-up")[0] == 0, self.log_tail, WAIT_S)

    def awaits(self, event: str) -> bool:
        """Whether a session waits for this."""
        query = f"SELECT count(*) > 0 FROM pg_stat_activity WHERE wait_event LIKE '{event}'"
        return self.sql(query) == "t"

    def await_event(self, event: str) -> None:
        eventually(lambda: self.awaits(event), f"nothing waits for {event}", WAIT_S)

    def cancel_waits(self) -> None:
        self.sql("SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'")


class WithServers(unittest.TestCase):
    """A network of its own, and a folder with the example's scripts."""

    @classmethod
    def setUpClass(cls) -> None:
        if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET) != 0:
            raise OSError(ctypes.get_errno(), "unshare")
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        cls.folder = Path(tempfile.mkdtemp(prefix="covey-pair-"))
        cls.addClassCleanup(shutil.rmtree, cls.folder)
        cls.folder.chmod(0o755)
        (cls.folder / "tmp").mkdir()
        (cls.folder / "tmp").chmod(0o1777)
        shutil.copytree(ROOT / "provisioning/catalog/postgres/files", cls.folder / "files")

    @classmethod
    def add_server(cls, name: str) -> Server:
        server = Server(cls.folder, name)
        cls.addClassCleanup(server.stop, signal.SIGQUIT)
        return server


class Pair(WithServers):
    """Each test begins with a primary that is alone, and a standby that streams."""

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.servers = [cls.add_server("one"), cls.add_server("two")]
        first = cls.servers[0]
        first.hook("init", script="postgres.sh")  # the database was made for a single server
        first.lead()
        first.sql("CREATE TABLE t (a int)")

    def setUp(self) -> None:
        self.primary, self.standby = self.servers
        self.primary.hook("alone")
        if self.standby.process is None:
            self.standby.follow(self.primary)

    def promote(self) -> None:
        """The primary is down. Its standby takes over with what it has."""
        if self.standby.process is None:
            self.standby.lead()
        self.standby.hook("alone")
        self.servers.reverse()
        self.primary, self.standby = self.servers

    def shop(self) -> Program:
        api = Program(
            str(BIN / "smartbiz-api"),
            DB_TIMEOUT="300",
            DATABASE_URL=f"postgresql://covey:shop@127.0.0.1:{self.primary.port}/covey",
        )
        self.addCleanup(api.close)
        eventually(api.ready, api.lines, WAIT_S)
        return api

    @staticmethod
    def post(api: Program, key: str) -> int:
        return api.request(
            "POST",
            "/articles",
            {"name": key, "price_cents": 1, "stock": 1},
            {"Idempotency-Key": key},
            timeout=WAIT_S,
        ).status

    def test_a_switchover_needs_no_copy_and_the_folder_runs_alone_again(self) -> None:
        self.primary.hook("pair")
        self.assertEqual(
            self.primary.sql(
                "SELECT usename, sync_state, ssl FROM pg_stat_replication "
                "JOIN pg_stat_ssl USING (pid)"
            ),
            "covey_replication|sync|t",
        )
        self.primary.sql("INSERT INTO t VALUES (1)")
        self.primary.stop()
        self.promote()
        inode = (self.standby.home / "data").stat().st_ino
        self.standby.follow(self.primary, clean="yes")
        self.primary.hook("pair")
        self.assertEqual((self.standby.home / "data").stat().st_ino, inode)
        self.standby.stop()
        self.primary.stop()
        self.primary.start("postgres.sh")
        self.assertEqual(self.primary.sql("DELETE FROM t WHERE a = 1 RETURNING a"), "1")
        self.primary.stop()
        self.primary.lead()

    def test_commits_wait_for_the_chosen_standby_only(self) -> None:
        self.primary.env["PAIR_STANDBY"] = "canother"
        self.assertEqual(self.primary.attempt("keeps-up"), (1, "not connected"))
        with self.primary.begin("pair") as hook:
            eventually(
                lambda: hook.poll() is not None or self.primary.cancel_waits(), "no end", WAIT_S
            )
            self.assertIn("has not confirmed", hook.communicate()[0])
        self.standby.choose(self.primary)

    def test_an_absent_standby_costs_no_more_than_the_kept_log(self) -> None:
        self.primary.hook("pair")
        self.standby.stop(signal.SIGQUIT)
        with self.primary.psql("INSERT INTO t VALUES (2)") as waiting:
            self.primary.await_event("SyncRep")
            self.primary.hook("alone")
            self.assertEqual(waiting.communicate(timeout=WAIT_S)[0], "")
        first = self.primary.sql("SELECT pg_walfile_name(pg_current_wal_lsn())")
        self.primary.sql(
            "DO $$ BEGIN FOR i IN 1..10 LOOP INSERT INTO t VALUES (0); "
            "PERFORM pg_switch_wal(); END LOOP; END $$"
        )
        held = "SELECT pg_current_wal_lsn() - restart_lsn < 2 ^ 24 FROM pg_replication_slots"
        eventually(lambda: self.primary.sql(held) == "t", "the archive holds the log", WAIT_S)
        self.primary.sql("CHECKPOINT")
        self.assertFalse((self.primary.home / "data/pg_wal" / first).exists())

    def test_replication_needs_the_password_and_tls(self) -> None:
        def refusal(settings: str, password: str) -> str:
            return subprocess.run(
                [
                    "psql",
                    "-Xw",
                    "-c",
                    "SELECT",
                    f"host=127.0.0.1 port={self.primary.port} user=covey_replication {settings}",
                ],
                env={**os.environ, "PGPASSWORD": password},
                capture_output=True,
                text=True,
                check=False,
            ).stderr

        self.assertIn(
            "password authentication failed", refusal("replication=true sslmode=require", "x")
        )
        self.assertIn("pg_hba.conf rejects", refusal("replication=true sslmode=disable", PASSWORD))
        self.assertIn("pg_hba.conf rejects", refusal("dbname=covey", PASSWORD))

    def test_another_version_or_word_size_is_refused(self) -> None:
        major = (self.primary.home / "data/PG_VERSION").read_text().strip()
        other = Server(self.folder, "other")
        other.choose(self.primary)
        self.standby.choose(self.primary)
        header = (VERSIONS / major / "bin/postgres").read_bytes()[:5]
        for version, word_size, words in (
            ("99", header[4], f"the primary runs PostgreSQL {major} and this Pi has 99"),
            (
                major,
                3 - header[4],
                f"{32 * header[4]}-bit PostgreSQL and this Pi a {96 - 32 * header[4]}-bit",
            ),
        ):
            installed = self.folder / f"versions-{version}"
            (installed / version / "bin").mkdir(parents=True)
            shutil.copy(VERSIONS / major / "bin/psql", installed / version / "bin")
            (installed / version / "bin/postgres").write_bytes(header[:4] + bytes([word_size]))
            (installed / version / "bin/postgres").chmod(0o755)
            status, said = other.attempt(
                "follow",
                before=(
                    "unshare",
                    "--mount",
                    "sh",
                    "-c",
                    f'mount --bind "$0" {VERSIONS} && exec "$@"',
                    str(installed),
                ),
            )
            self.assertEqual(status, 1)
            self.assertIn(words, said)
            self.assertLess(len(said), 120, "the status shows no more")
        self.assertEqual(list(other.home.iterdir()), [])

    def test_an_interrupted_copy_is_no_reason_to_start_empty(self) -> None:
        other = Server(self.folder, "interrupted")
        (other.home / "data.copy").mkdir()
        self.assertIn("no complete copy", other.attempt("init")[1])

    def test_the_shop_leaves_connections_that_have_fallen_silent(self) -> None:
        def silence() -> None:
            """As a power cut does. New connections work, as they do after the failover."""
            ports = self.primary.sql(
                "SELECT string_agg(client_port::text, ',') FROM pg_stat_activity "
                "WHERE application_name = 'smartbiz-api'"
            )
            subprocess.run(
                ["nft", "-f", "-"],
                text=True,
                check=True,
                input=(
                    "add table ip cut\n"
                    "add chain ip cut input { type filter hook input priority 0; }\n"
                    f"add rule ip cut input tcp sport {{ {ports} }} drop\n"
                ),
            )

        api = self.shop()
        self.addCleanup(subprocess.run, ["nft", "delete", "table", "ip", "cut"], check=False)
        silence()
        eventually(
            lambda: api.request("GET", "/articles", timeout=WAIT_S).status == 200, api.lines, WAIT_S
        )
        # This write has arrived, so TCP has nothing to repeat while it waits for the reply.
        self.primary.hook("pair")
        self.standby.stop(signal.SIGQUIT)
        with ThreadPoolExecutor() as pool:
            replies = [pool.submit(self.post, api, "silent")]

            def arrived() -> bool:
                if replies[-1].done():  # it was sent on a connection that fell silent above
                    replies.append(pool.submit(self.post, api, "silent"))
                return self.primary.awaits("SyncRep")

            eventually(arrived, api.lines, WAIT_S)
            silence()
            self.assertEqual([reply.result() for reply in replies], [503] * len(replies))

    def test_trap_1_sync_state_does_not_mean_that_commits_wait(self) -> None:
        checkpointer = int(
            self.primary.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'")
        )
        os.kill(checkpointer, signal.SIGSTOP)  # as busy as on a slow card
        try:
            hook = self.primary.begin("pair")
            self.primary.await_event("CheckpointStart")
            eventually(
                lambda: self.primary.sql("SELECT sync_state FROM pg_stat_replication") == "sync",
                "the standby does not count as synchronous",
                WAIT_S,
            )
            self.standby.stop(signal.SIGQUIT)
            self.primary.sql("INSERT INTO t VALUES (3)")  # returns without the standby
            self.assertIsNone(hook.poll())
        finally:
            os.kill(checkpointer, signal.SIGCONT)
        self.primary.await_event("SyncRep")
        self.standby.start()
        self.assertEqual((hook.communicate(timeout=WAIT_S)[0], hook.returncode), ("", 0))
        self.primary.stop(signal.SIGQUIT)
        self.promote()
        self.assertEqual(self.primary.sql("SELECT a FROM t WHERE a = 3"), "3")

    def test_trap_2_a_cancelled_wait_confirms_no_order(self) -> None:
        api = self.shop()
        self.primary.hook("pair")
        self.standby.stop(signal.SIGQUIT)
        with ThreadPoolExecutor() as pool:
            reply = pool.submit(self.post, api, "cancelled")
            eventually(lambda: reply.done() or self.primary.cancel_waits(), "no reply", WAIT_S)
            self.assertEqual(reply.result(), 503)

    def test_trap_3_a_replay_confirms_nothing_that_the_standby_lacks(self) -> None:
        api = self.shop()
        self.primary.hook("pair")
        self.standby.stop(signal.SIGQUIT)
        self.assertEqual(self.primary.sql("SHOW restart_after_crash"), "off")
        with ThreadPoolExecutor() as pool:
            first = pool.submit(self.post, api, "replayed")
            # The commit becomes visible without the standby, as it does after a restart.
            eventually(lambda: first.done() or self.primary.cancel_waits(), "no reply", WAIT_S)
            self.assertEqual(
                self.primary.sql("SELECT count(*) FROM articles WHERE name = 'replayed'"), "1"
            )
            replies = [
                pool.submit(self.post, api, "replayed"),
                pool.submit(
                    lambda: api.request("GET", "/idempotency-keys/replayed", timeout=WAIT_S).status
                ),
            ]
            waiting = (
                "SELECT count(*) FROM pg_stat_activity "
                "WHERE query LIKE '%UPDATE idempotency_keys%' "
                "AND wait_event IN ('SyncRep', 'transactionid')"
            )
            eventually(
                lambda: self.primary.sql(waiting) == "2" or any(r.done() for r in replies),
                "the replays neither wait nor end",
                WAIT_S,
            )
            self.primary.stop(signal.SIGQUIT)
            self.assertEqual([reply.result() for reply in replies], [503, 503])
        self.promote()
        self.assertEqual(
            self.primary.sql("SELECT count(*) FROM articles WHERE name = 'replayed'"), "0"
        )
        self.assertEqual(self.post(self.shop(), "replayed"), 201)


def main() -> None:
    steps.main("-v", "-f", *sys.argv[1:])


if __name__ == "__main__":
    main()
