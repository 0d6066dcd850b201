"""agent-data alone: copies of a real PostgreSQL under writes, whose tables no pause reads."""

import os
import shutil
import signal
import subprocess
import time
from pathlib import Path
from typing import Any

import flock
from test_data_transfer import MIB
from test_instants import InstantTest

PROGRAMS = max(Path("/usr/lib/postgresql").glob("*/bin"))
SCALE = 1  # the accounts take 13 MB
BALANCED = """select sum(abalance) = (select sum(delta) from pgbench_history), count(*)
              from pgbench_accounts"""
TRANSFERS = "select count(*) from pgbench_history"
# It writes to most pages, and leaves the sum of the balances as it is.
REWRITE = "update pgbench_accounts set abalance = abalance + aid % 200 - 50 where aid % 100 = 0"
# Few buffers, so that the table's file changes all the time.
SETTINGS = "listen_addresses=", "shared_buffers=1MB", "max_wal_size=1GB"


class Server:
    def __init__(self, folder: Path, sockets: Path, *settings: str, group: Path | None = None):
        sockets.mkdir()
        shutil.chown(sockets, "postgres")
        self.sockets = sockets
        options = [f"--{setting}" for setting in (*SETTINGS, *settings)]
        joining = f'echo 0 >"{group}/cgroup.procs"; ' if group else ""
        self.process = subprocess.Popen(
            ["sh", "-c", joining + 'exec "$@"', "sh", *as_user("postgres"), "-D", folder, "-k",
             f'"{sockets}"', *options], stderr=subprocess.DEVNULL)

    def client(self, program: str, *words: str) -> list[str | Path]:
        return ["env", "PGUSER=postgres", PROGRAMS / program, "-h", self.sockets, *words]

    def ask(self, statement: str) -> str:
        return flock.run(*self.client("psql", "-qAtc", statement)).stdout.strip()

    def __enter__(self) -> "Server":
        flock.eventually(lambda: flock.run(*self.client("pg_isready"), check=False).returncode == 0
                         or self.process.poll() is not None, "PostgreSQL does not start")
        return self

    def __exit__(self, *_: object) -> None:
        self.process.send_signal(signal.SIGQUIT)
        self.process.wait()
        shutil.rmtree(self.sockets)


def as_user(program: str) -> list[str | Path]:
    return ["setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups", PROGRAMS / program]


class Tables(InstantTest):
    def serve(self, *settings: str) -> Server:
        """Starts PostgreSQL in the folder, and a client that moves money without a rest."""
        shutil.chown(self.home, "postgres")
        flock.run(*as_user("initdb"), "--no-sync", "--locale=C", "--auth=trust", "--wal-segsize=1",
                  "--data-checksums", self.home / "pgdata", cwd="/")
        server = self.enterContext(Server(self.home / "pgdata", self.top / "sockets", *settings,
                                          group=self.group))
        flock.run(*server.client("pgbench", "--initialize", f"--scale={SCALE}"))
        server.ask("checkpoint")
        client = subprocess.Popen(server.client("pgbench", "--time=3600", "--rate=20"),
                                  stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.addCleanup(client.wait)
        self.addCleanup(client.kill)
        self.table = "pgdata/" + server.ask("select pg_relation_filepath('pgbench_accounts')")
        self.watch()
        return server

    def copy_amid(self, server: Server, statement: str, **options: Any) -> bool:
        """Makes a copy. When rsync has read the table, that is written and `statement` runs.
        Returns whether the table was in a stage."""
        name = f"read last/{time.monotonic()}"
        (self.home / name).parent.mkdir(exist_ok=True)
        (self.home / name).write_bytes(os.urandom(2 * MIB))
        (self.home / f"{name}.link").hardlink_to(self.home / name)  # so that it is not staged
        arriving = name.replace("/", "/*") + "*"
        targets = f"current/*/?/{arriving}", f"copies/*/*/part/files/{arriving}"
        stages: list[Path] = []

        def has_arrived(_: int) -> bool:
            for place in (self.top, self.state):
                stages.extend(place.glob(f"data/snapshots/*/*/part/tree/{self.table}"))
            return any(any((self.state / "data").glob(target)) for target in targets)

        self.transfer_amid(lambda: (server.ask(REWRITE), server.ask(statement)), self.state,
                           has_arrived, **options)
        return bool(stages)

    def expect_whole(self, files: Path, transfers: int) -> None:
        opened = self.top / "opened"
        flock.run("cp", "--archive", files / "pgdata", opened)
        (opened / "postmaster.pid").unlink()
        with Server(opened, self.top / "other sockets", "fsync=off") as server:
            self.assertEqual(server.ask(BALANCED), f"t|{SCALE * 100000}")
            self.assertGreaterEqual(int(server.ask(TRANSFERS)), transfers)
            flock.run(*server.client("pg_amcheck", "--install-missing", "--heapallindexed",
                                     "--table=pgbench_accounts", "postgres"))
        shutil.rmtree(opened)

    def test_each_copy_recovers_and_no_table_is_staged(self) -> None:
        server = self.serve()
        # After a checkpoint, the log would not repair what was read before it.
        for statement in ("select 1", "checkpoint"):
            transfers = int(server.ask(TRANSFERS))
            self.assertFalse(self.copy_amid(server, statement, make_order=self.order_round))
            self.expect_whole(self.whole(), transfers)
        self.assertFalse(self.copy_amid(server, "checkpoint", live=1))
        self.expect_whole(self.copies()[0] / "files", transfers)

    def test_a_table_is_staged_if_the_log_may_lack_its_changes(self) -> None:
        server = self.serve("wal_level=minimal", "max_wal_senders=0")
        self.assertTrue(self.copy_amid(server, "select 1", make_order=self.order_round))
        self.expect_whole(self.whole(), 1)


if __name__ == "__main__":
    flock.main()
