"""Settings, passwords and replay of a pair, on two real PostgreSQL servers without agents:

/usr/bin/python3 tests/postgres/test_settings.py build/debug/bin [TestCase.test_name ...]"""

import signal
from unittest import mock

from test_hooks import WAIT_S, Server, WithServers, eventually, main

# pair.sh first calls base64 after it has compared the files, and before it replaces one.
ALTERS_ONCE = """#!/bin/sh
mkdir "$TMPDIR/altered-{size}" 2>/dev/null &&
    psql -qX -h /tmp -p {port} -U postgres covey -c 'ALTER SYSTEM SET geqo_threshold = {size}'
exec /usr/bin/base64 "$@"
"""


class Settings(WithServers):
    """Each test begins with a pair."""

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        (cls.folder / "files/settings.conf").write_text("log_connections = on\n")
        cls.servers = [cls.add_server("one"), cls.add_server("two")]
        cls.servers[0].lead()
        cls.servers[1].follow(cls.servers[0])
        cls.servers[0].hook("pair")

    @property
    def primary(self) -> Server:
        return self.servers[0]

    @property
    def standby(self) -> Server:
        return self.servers[1]

    def restart_standby(self) -> None:
        self.standby.stop()
        self.primary.hook("alone")
        self.standby.follow(self.primary, clean="yes")
        self.primary.hook("pair")

    def switch_over(self) -> None:
        self.primary.stop()
        self.standby.hook("alone")
        self.servers.reverse()
        self.restart_standby()

    def push(self, settings: str = "", **variables: str) -> None:
        """In Covey's order. The primary's hooks keep their variables until it restarts."""
        (self.folder / "files/settings.conf").write_bytes(settings.encode())
        self.standby.env |= variables
        self.restart_standby()
        self.primary.env |= variables
        self.switch_over()

    def show(self, name: str) -> list[str]:
        return [server.sql(f"SHOW {name}") for server in self.servers]

    def announce(self) -> None:
        self.primary.hook("carry")
        self.primary.sql("CHECKPOINT")  # the probe does not wait until its write is in the log
        self.primary.hook("pair")  # waits until the standby has replayed everything

    def carry(self) -> None:
        """What one probe of each server does, without the time limit that postpones the rest."""
        self.announce()
        self.standby.hook("carry")

    def read_altered(self) -> list[str]:
        return [(each.home / "data/postgresql.auto.conf").read_text() for each in self.servers]

    def count_logins(self) -> int:
        return self.primary.log.read_text().count("application_name=psql SSL")

    def test_0_the_probes_connect_only_after_a_change(self) -> None:
        self.carry()
        for size, server in enumerate(self.servers, 70):
            server.sql(f"ALTER SYSTEM SET maintenance_work_mem = '{size}MB'")
            self.carry()
            for altered in self.read_altered():
                self.assertIn(f"{size}MB", altered)
            logins = self.count_logins()
            self.carry()
            self.assertGreater(logins, 0)
            self.assertEqual(self.count_logins(), logins)

    def test_0a_the_readiness_probe_carries_a_change(self) -> None:
        def probe() -> bool:
            for server in self.servers:
                server.hook("ready", script="postgres.sh")
            return all("72MB" in altered for altered in self.read_altered())

        self.primary.sql("ALTER SYSTEM SET maintenance_work_mem = '72MB'")
        eventually(probe, self.read_altered, WAIT_S)

    def test_0b_changes_on_both_pis_are_merged(self) -> None:
        def alter(server: Server, *changes: str) -> None:
            for change in changes:
                self.assertEqual(server.sql(f"ALTER SYSTEM {change}"), "")

        alter(self.primary, "SET geqo_effort = 1", "SET geqo_seed = 1", r"SET event_source = 'a\n'")
        self.carry()
        alter(self.primary, "RESET geqo_effort", "SET geqo_threshold = 3", "SET geqo_pool_size = 3")
        alter(self.standby, "RESET geqo_seed", "SET geqo_generations = 4", "SET geqo_pool_size = 4")
        self.carry()
        on_primary, on_standby = self.read_altered()
        self.assertEqual(on_primary, on_standby)
        self.assertCountEqual(
            [line for line in on_primary.splitlines() if line.startswith(("geqo", "event"))],
            [
                r"event_source = 'a\\n'",
                "geqo_threshold = '3'",
                "geqo_generations = '4'",
                "geqo_pool_size = '3'",
            ],
        )
        replaced = self.standby.home / "pair/postgresql.auto.conf.replaced"
        self.assertIn("geqo_pool_size = '4'", replaced.read_text())

    def test_0c_a_change_during_the_transfer_is_not_overwritten(self) -> None:
        tools = self.folder / "tools"
        tools.mkdir()
        for size, (sender, receiver) in enumerate((self.servers, self.servers[::-1]), 80):
            (tools / "base64").write_text(ALTERS_ONCE.format(size=size, port=receiver.port))
            (tools / "base64").chmod(0o755)
            sender.sql(f"ALTER SYSTEM SET geqo_generations = {size}")
            with mock.patch.dict(self.standby.env, PATH=f"{tools}:{self.standby.env['PATH']}"):
                self.announce()
                self.standby.attempt("carry")
            self.carry()
            for altered in self.read_altered():
                self.assertIn(f"geqo_threshold = '{size}'", altered)
                self.assertIn(f"geqo_generations = '{size}'", altered)

    def test_1_alter_system_is_carried_over_in_both_directions(self) -> None:
        self.primary.sql("ALTER SYSTEM SET max_connections = 150")
        self.carry()
        self.standby.sql("ALTER SYSTEM SET work_mem = '5MB'")
        self.restart_standby()
        self.primary.sql("ALTER SYSTEM SET lock_timeout = '7min'")  # just before the switchover
        self.switch_over()
        self.assertEqual(self.show("max_connections"), ["150", "150"])
        self.assertEqual(self.show("work_mem"), ["5MB", "5MB"])
        self.assertEqual(self.show("lock_timeout"), ["7min", "7min"])

    def test_2_git_lowers_a_limit_and_replaces_alter_system(self) -> None:
        self.primary.sql("ALTER SYSTEM SET max_connections = 150")
        self.push("\ufeff# Notepad\r\nMAX_connections=40\r\nmax_locks_per_transaction = 99\r\n")
        self.assertEqual(self.show("max_connections"), ["40", "40"])
        self.assertEqual(self.show("max_locks_per_transaction"), ["99", "99"])

    def test_3_a_wrong_setting_stops_only_the_standby(self) -> None:
        settings = self.folder / "files/settings.conf"
        before = settings.read_bytes()
        settings.write_text("max_conections = 10\n")
        self.standby.stop()
        self.primary.hook("alone")
        status, said = self.standby.attempt("follow")
        self.assertEqual(status, 1)
        self.assertIn('unrecognized configuration parameter "max_conections"', said)
        settings.write_bytes(before)
        self.restart_standby()

    def test_4_all_passwords_change_at_once(self) -> None:
        self.push(POSTGRES_PASSWORD="a'1\\", BACKUP_PASSWORD="b 2", REPLICATION_PASSWORD="c$3")
        self.assertTrue(self.primary.accepts("covey", "a'1\\"))
        self.assertFalse(self.primary.accepts("covey", "shop"))
        self.assertTrue(self.primary.accepts("covey_backup", "b 2"))
        self.assertEqual(
            self.primary.sql("SELECT usename FROM pg_stat_replication"), "covey_replication"
        )

    def test_5_a_standby_that_does_not_replay_does_not_keep_up(self) -> None:
        self.standby.sql("SELECT pg_wal_replay_pause()")
        self.primary.sql("CREATE TABLE received ()")
        eventually(
            lambda: "its replay has stopped" in self.primary.attempt("keeps-up")[1],
            "keeps-up does not notice",
            WAIT_S,
        )
        self.assertIn("has not replayed", self.primary.attempt("pair")[1])
        self.standby.sql("SELECT pg_wal_replay_resume()")
        eventually(lambda: self.primary.attempt("keeps-up")[0] == 0, "it stays behind", WAIT_S)

    def test_6_alter_system_cannot_end_the_wait_for_the_standby(self) -> None:
        self.primary.sql("ALTER SYSTEM SET synchronous_standby_names = ''")
        self.primary.sql("SELECT pg_reload_conf()")
        eventually(lambda: self.primary.attempt("keeps-up")[0] == 1, "it goes unnoticed", WAIT_S)
        self.primary.hook("alone")
        self.primary.hook("pair")
        self.assertEqual(self.primary.sql("SELECT sync_state FROM pg_stat_replication"), "sync")

    def test_7_a_copy_that_has_met_a_higher_limit_still_takes_over(self) -> None:
        self.primary.stop()
        with open(self.primary.home / "data/postgresql.auto.conf", "a") as altered:
            altered.write("max_worker_processes = 20\n")
        self.primary.lead()
        self.primary.sql("CREATE TABLE late ()")
        written = self.primary.sql("SELECT pg_current_wal_flush_lsn()")
        received = f"SELECT pg_last_wal_receive_lsn() >= '{written}'"
        eventually(lambda: self.standby.sql(received) == "t", self.standby.log_tail, WAIT_S)
        self.primary.stop(signal.SIGQUIT)
        self.standby.stop(signal.SIGQUIT)
        self.standby.lead()
        self.assertEqual(self.standby.sql("INSERT INTO late DEFAULT VALUES"), "")


if __name__ == "__main__":
    main()
