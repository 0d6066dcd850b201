"""The log archive on a real PostgreSQL server, without agents:

/usr/bin/python3 tests/postgres/test_archive.py build/debug/bin [TestCase.test_name ...]"""

import contextlib
import ctypes
import os
import shutil
import signal
import subprocess
import time
import uuid
from collections.abc import Callable
from pathlib import Path

from test_hooks import WAIT_S, Server, WithServers, eventually, main

AS_SHOP = 'PGPASSWORD=secret psql -qAtXw -h 127.0.0.1 -p $PORT -U app_shop -c "$1"'
ROWS_AT = """sh $CONFIG_DIR/db.sh export shop --at $1 >dump 2>said || { cat said; exit 1; }
pg_restore --data-only --table=t -f - dump | sed -n '/^COPY/,/^\\\\/p' | sed '1d;$d'"""
NOISE = """SELECT FROM pg_logical_emit_message(true, 'noise',
    (SELECT string_agg(sha512(random()::text::bytea), '') FROM generate_series(1, %d * 16384)))"""
IS_ALL_STORED = """SELECT
    pg_walfile_name(restart_lsn + 1) = pg_walfile_name(pg_current_wal_lsn() + 1)
    FROM pg_replication_slots WHERE slot_name = 'covey_archive'"""
CLONE_NEWNS = 0x20000
DAY_S = 86400


def files(server: Server, pattern: str = "*") -> list[Path]:
    return sorted((server.home / "archive/files").glob(pattern))


def problem(server: Server) -> str:
    with contextlib.suppress(FileNotFoundError):
        return (server.home / ".covey-problem").read_text().strip()
    return "no report"


def spans(server: Server) -> list[list[int]]:
    lines = server.shell("sh $CONFIG_DIR/db.sh history").splitlines()
    return [[int(word) for word in line.split()] for line in lines]


def until(server: Server, condition: Callable[[], object]) -> None:
    eventually(
        condition, lambda: f"{problem(server)}\n{files(server)}\n{server.log_tail()}", WAIT_S
    )


def write(server: Server, statement: str) -> float:
    """Returns a time after its commit."""
    server.shell(AS_SHOP, statement)
    return time.time()


def add(server: Server, row: str) -> float:
    return write(server, f"INSERT INTO t VALUES ('{row}')")


def rows_at(server: Server, moment: float) -> str:
    return "".join(server.shell(ROWS_AT, f"{moment:.6f}").split())


def refusal(server: Server, moment: object, app: str = "shop") -> tuple[int, str]:
    return server.attempt(f"export {app} --at {moment}", script="db.sh", errors="replace")


def finish_segment(server: Server) -> Path:
    name = server.sql("SELECT pg_walfile_name(pg_switch_wal() - 1)")
    stored = server.home / f"archive/files/{name}.zst"
    until(server, stored.exists)
    return stored


def wait_until_stored(server: Server) -> None:
    """These servers have no wal_keep_size, so a restart loses a segment that is not stored yet."""
    until(server, lambda: server.sql(IS_ALL_STORED) == "t")


def drop_from_pg_wal(segment: Path, *servers: Server) -> None:
    """Leaves only the archive's copy. The primary is the first of @servers."""

    def is_gone() -> bool:
        for server in servers:
            server.sql("CHECKPOINT")
        return not any((one.home / "data/pg_wal" / segment.stem).exists() for one in servers)

    until(servers[0], is_gone)


def verify(server: Server) -> tuple[int, str]:
    return server.attempt(f"127.0.0.1:{server.port}", script="archive/verify.sh")


def cut_power(server: Server) -> None:
    os.killpg(server.process.pid, signal.SIGKILL)
    server.stop(signal.SIGKILL)

    def kill_the_rest() -> bool:
        found = False
        for process in Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                if (process / "cwd").readlink().is_relative_to(server.home):
                    os.kill(int(process.name), signal.SIGKILL)
                    found = True
        return not found

    until(server, kill_the_rest)


def make_earlier_boot(server: Server, correction_s: int) -> None:
    """Gives this boot's marks to an earlier one, whose clock was corrected at its end."""
    this, earlier = Path("/proc/sys/kernel/random/boot_id").read_text()[:8], uuid.uuid4().hex[:8]
    for marks in files(server, f"*.{this}.*.marks"):
        marks.write_text(marks.read_text().replace(f" {this}\n", f" {earlier}\n"))
        newest = marks.rename(marks.with_name(marks.name.replace(this, earlier)))
    timeline, _, uptime, clock, _ = newest.read_text().splitlines()[-1].split()
    high, low = server.shell(
        "pg_controldata data | sed -n 's/^Latest checkpoint location: *//p'"
    ).split("/")
    position, passed = (int(high, 16) << 32) + int(low, 16), int(time.time()) + 1 - int(clock)
    with newest.open("a") as marks:
        print(
            timeline,
            position,
            int(uptime) + passed,
            int(clock) + passed + correction_s,
            earlier,
            file=marks,
        )


class WithArchive(WithServers):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        (cls.folder / "files/links/shop").write_text("secret")
        (cls.folder / "files/settings.conf").write_text("wal_keep_size = 0\n")

    def new_server(self) -> Server:
        server = Server(self.folder, uuid.uuid4().hex[:8])
        self.addCleanup(server.stop, signal.SIGQUIT)
        return server

    def begin_history(self, server: Server) -> None:
        until(server, lambda: spans(server) and problem(server) == "")
        write(server, "CREATE TABLE t (a text)")
        wait_until_stored(server)


class Single(WithArchive):
    def start(self, card_mb: int = 0, **env: str) -> Server:
        server = self.new_server()
        server.env |= env
        if card_mb:
            self.assertEqual(ctypes.CDLL(None).unshare(CLONE_NEWNS), 0)
            subprocess.run(["mount", "--make-rslave", "/"], check=True)
            subprocess.run(
                ["mount", "-t", "tmpfs", "-o", f"size={card_mb}M", "card", server.home], check=True
            )
            self.addCleanup(subprocess.run, ["umount", "--lazy", server.home], check=True)
        server.hook("init", script="postgres.sh")
        server.start("postgres.sh")
        self.begin_history(server)
        return server

    def test_each_moment_comes_back(self) -> None:
        server = self.start()
        write(server, "CREATE UNLOGGED TABLE cache AS SELECT 1 AS a")
        first = add(server, "a")
        drop_from_pg_wal(finish_segment(server), server)
        second = add(server, "b")
        write(server, "DELETE FROM t")
        self.assertEqual(rows_at(server, first), "a")
        server.shell("sh $CONFIG_DIR/db.sh import shop <dump")
        imported = add(server, "c")
        wait_until_stored(server)
        cut_power(server)
        server.start("postgres.sh")
        self.assertEqual(rows_at(server, second), "ab")
        self.assertEqual(rows_at(server, imported), "ac")
        self.assertEqual((server.home / "said").read_text(), f"covey-moment: {int(imported)}\n")
        last = add(server, "d")
        self.assertEqual(rows_at(server, last + DAY_S), "acd")
        server.sql("DROP DATABASE app_shop")
        self.assertEqual(rows_at(server, last), "acd")
        self.assertEqual(refusal(server, last, "wiki")[0], 4)
        self.assertEqual(refusal(server, "noon")[0], 1)
        ((begin, _),) = spans(server)
        status, said = refusal(server, begin - 1)
        self.assertEqual(status, 3)
        self.assertIn(time.strftime("has %F %T %Z to", time.localtime(begin)), said)
        self.assertFalse((server.home / "archive/scratch").exists())

    def test_a_damaged_segment_is_a_gap_until_the_owner_accepts_it(self) -> None:
        server = self.start()
        self.assertEqual(verify(server)[0], 0)
        self.assertIn("the log archive replays: 3 databases", server.log_tail())
        add(server, "a")
        segment = finish_segment(server)
        drop_from_pg_wal(segment, server)
        lost = add(server, "b")
        whole = segment.read_bytes()
        segment.write_bytes(whole[:-100])
        self.assertEqual(
            verify(server),
            (1, f"only the dump does: the log archive had a damaged file, {segment.name}"),
        )
        until(server, lambda: "has a gap before" in problem(server) and spans(server))
        self.assertEqual(refusal(server, lost)[0], 3)
        self.assertIn("has a gap before", verify(server)[1])
        self.assertEqual(rows_at(server, add(server, "c")), "abc")
        (server.home / "archive/promised").unlink()
        self.assertEqual(verify(server)[0], 0)
        until(server, lambda: problem(server) == "")

    def test_a_moment_just_after_the_last_mark_before_a_gap_is_refused(self) -> None:
        server = self.start()
        ((begin, _),) = spans(server)
        until(server, lambda: spans(server)[0][1] > begin)
        self.assertEqual(verify(server)[0], 0)  # which writes a mark
        finish_segment(server)
        add(server, "a")
        lost = finish_segment(server)
        add(server, "b")
        drop_from_pg_wal(lost, server)
        lost.unlink()
        end = spans(server)[0][1]
        self.assertEqual(rows_at(server, end), "")
        self.assertEqual(refusal(server, end + 0.5)[0], 3)

    def test_a_log_that_ends_early_fails_the_replay(self) -> None:
        server = self.start()
        add(server, "a")
        segment = finish_segment(server)
        moment = add(server, "b")
        segment.write_bytes(subprocess.check_output(["zstd"], input=bytes(16 << 20)))
        self.assertIn("does not replay", refusal(server, moment)[1])
        until(server, lambda: "does not replay" in problem(server))
        self.assertIn("does not replay", verify(server)[1])

    def test_a_corrected_clock_moves_the_commits_and_old_history_expires(self) -> None:
        server = self.start()
        moment = add(server, "a")
        add(server, "b")
        (oldest,) = files(server, "*.tar.zst")
        server.stop()
        make_earlier_boot(server, -20 * DAY_S)
        server.start("postgres.sh")
        until(server, lambda: len(files(server, "*.tar.zst")) == 2)
        add(server, "c")
        self.assertEqual(rows_at(server, moment - 20 * DAY_S), "a")
        self.assertEqual(rows_at(server, moment - 6 * DAY_S), "ab")
        wait_until_stored(server)
        server.stop()
        make_earlier_boot(server, -8 * DAY_S)
        server.start("postgres.sh")
        until(server, lambda: not oldest.exists())
        self.assertEqual(rows_at(server, moment - 7 * DAY_S), "abc")
        self.assertEqual(problem(server), "")

    def test_wrong_settings_are_reported_and_the_archive_goes_on(self) -> None:
        server = self.new_server()
        server.env.update(ARCHIVE_DAYS="two weeks", ARCHIVE_MAX_MB="8G")
        server.hook("init", script="postgres.sh")
        server.start("postgres.sh")
        until(server, lambda: "ARCHIVE_DAYS is not a number of days" in problem(server))
        self.assertTrue(files(server, "*.tar.zst"))
        self.assertEqual(verify(server)[0], 0)

    def test_the_limit_takes_the_oldest_history(self) -> None:
        server = self.start(ARCHIVE_MAX_MB="24")
        early = add(server, "a")
        for _ in range(3):
            newest = files(server, "*.tar.zst")[-1]
            server.sql(NOISE % 6)
            finish_segment(server)
            until(server, lambda before=newest: files(server, "*.tar.zst")[-1] != before)
        until(server, lambda: "reaches back only to" in problem(server))
        self.assertEqual(verify(server)[0], 0)
        self.assertLessEqual(sum(file.stat().st_size for file in files(server)), 24 << 20)
        self.assertEqual(refusal(server, early)[0], 3)
        self.assertEqual(rows_at(server, add(server, "b")), "ab")

    def test_a_base_backup_beyond_the_limit_is_reported(self) -> None:
        server = self.new_server()
        server.env["ARCHIVE_MAX_MB"] = "1"
        server.hook("init", script="postgres.sh")
        server.start("postgres.sh")
        until(server, lambda: "over half of the limit of 1 MB" in problem(server))
        self.assertIn("has no usable base backup", refusal(server, time.time())[1])

    def test_a_nearly_full_card_stops_only_the_archive(self) -> None:
        server = self.start(card_mb=400)
        moment = add(server, "a")
        finish_segment(server)
        add(server, "b")
        before = files(server, "*.zst")
        server.shell(f"fallocate -l {shutil.disk_usage(server.home).free - (45 << 20)} filler")
        server.sql("SELECT pg_switch_wal()")
        until(server, lambda: "the card is nearly full" in problem(server))
        self.assertIn("MB more free space", refusal(server, moment)[1])
        add(server, "c")
        self.assertEqual(files(server, "*.zst"), before)
        (server.home / "filler").unlink()
        finish_segment(server)
        until(server, lambda: problem(server) == "")
        self.assertEqual(rows_at(server, moment), "a")

    def test_an_earlier_data_folder_begins_a_new_archive(self) -> None:
        server = self.start()
        server.stop()
        server.shell("cp -a data earlier")
        server.start("postgres.sh")
        add(server, "a")
        finish_segment(server)
        server.stop()
        server.shell("rm -r data; mv earlier data")
        server.start("postgres.sh")
        until(server, lambda: (server.home / "archive.former").exists() and spans(server))
        self.assertEqual(rows_at(server, add(server, "b")), "b")


if __name__ == "__main__":
    main()
