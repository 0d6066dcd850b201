"""A former primary returns as the standby, on real PostgreSQL servers without agents.
REWIND_MB=1000 measures it with a database of that size."""

import ctypes
import fcntl
import json
import os
import shutil
import signal
import struct
import subprocess
import time

from test_archive import (
    CLONE_NEWNS,
    WithArchive,
    add,
    cut_power,
    drop_from_pg_wal,
    finish_segment,
    problem,
    rows_at,
    spans,
    until,
    write,
)
from test_hooks import Server, main

SIZE_MB = int(os.environ.get("REWIND_MB", "20"))
SENT_MAX = 8_000_000  # of which about 4 MB really differ
EXT4_IOC_SHUTDOWN, WITHOUT_FLUSH = 0x8004587D, struct.pack("I", 2)
FILL = f"""CREATE TABLE ballast AS SELECT n, repeat(md5(n::text), 30) AS text
FROM generate_series(1, {SIZE_MB * 1000}) AS n; CREATE INDEX ON ballast (n)"""
CONTENTS = """psql -qAtX -h /tmp -p $PORT app_shop -c 'TABLE t' -c '\\dt' \\
    -c 'SELECT count(*), sum(hashtext(n || text)) FROM ballast' \\
    -c 'SELECT datname FROM pg_database'"""


def sent_bytes() -> int:
    shown = subprocess.check_output(["ip", "-j", "-s", "link", "show", "lo"])
    return json.loads(shown)[0]["stats64"]["tx"]["bytes"]


def insert_card(server: Server) -> None:
    subprocess.run(["mount", "-o", "loop", f"{server.home}.card", server.home], check=True)
    shutil.chown(server.home, "postgres")


def lose_unsynced_writes(server: Server) -> None:
    assert server.home.is_mount()
    card = os.open(server.home, os.O_RDONLY)
    fcntl.ioctl(card, EXT4_IOC_SHUTDOWN, WITHOUT_FLUSH)
    os.close(card)
    until(server, lambda: subprocess.run(["umount", server.home], check=False).returncode == 0)
    insert_card(server)


class Rewind(WithArchive):
    def give_card(self, server: Server) -> None:
        self.assertEqual(ctypes.CDLL(None).unshare(CLONE_NEWNS), 0)
        subprocess.run(["mount", "--make-rslave", "/"], check=True)
        subprocess.run(["mkfs.ext4", "-q", f"{server.home}.card", "4G"], check=True)
        insert_card(server)
        self.addClassCleanup(subprocess.run, ["umount", "--lazy", server.home], check=True)

    def start(self, kept_mb: int, has_card: bool = False) -> tuple[Server, Server]:
        settings = f"max_wal_size = 256MB\nwal_keep_size = {kept_mb}MB\n"
        (self.folder / "files/settings.conf").write_text(settings)
        one, two = self.new_server(), self.new_server()
        if has_card:
            self.give_card(one)
        one.lead()
        self.begin_history(one)
        write(one, FILL)
        write(one, "VACUUM FREEZE ANALYZE ballast")  # or the first reader changes every page
        two.follow(one)
        one.hook("pair")
        until(two, lambda: spans(two) and problem(two) == "")
        return one, two

    def diverge(self, old: Server, new: Server, loses_power: bool = True) -> None:
        new.stop()
        old.hook("alone")
        write(old, "UPDATE ballast SET text = 'lost' WHERE n < 500; CREATE TABLE lost ()")
        write(old, "DELETE FROM ballast WHERE n BETWEEN 6000 AND 7000")
        add(old, "x")
        if loses_power:
            cut_power(old)
        old.stop()
        new.lead()
        write(new, "UPDATE ballast SET text = text || '!' WHERE n BETWEEN 400 AND 900")

    def expect_same(self, primary: Server, standby: Server) -> None:
        primary.hook("pair")
        contents = standby.shell(CONTENTS)
        self.assertEqual(contents, primary.shell(CONTENTS))
        self.assertNotRegex(contents, "lost|covey_rewind")

    def test_only_what_differs_is_fetched(self) -> None:
        old, new = self.start(128)
        for loses_power in (True, False):
            for _ in range(2):  # the last common checkpoint is in an earlier segment than the fork
                moment = add(old, "a")
                finish_segment(old)
            # Both Pis have these pages and this part of the segment, so neither is sent.
            write(old, "UPDATE ballast SET text = reverse(text) WHERE n BETWEEN 5000 AND 10000")
            add(old, "b")
            self.diverge(old, new, loses_power)
            inode = (old.home / "data").stat().st_ino
            before, began = sent_bytes(), time.monotonic()
            old.follow(new)
            new.hook("pair")
            sent = sent_bytes() - before
            print(f"{sent / 1e6:.1f} MB in {time.monotonic() - began:.1f} s", flush=True)
            self.assertEqual((old.home / "data").stat().st_ino, inode)
            self.assertLess(sent, SENT_MAX)
            self.assertFalse((old.home / "data.former").exists())
            self.expect_same(new, old)
            old, new = new, old
        self.assertEqual(rows_at(old, moment), "aabaa")
        old.shell("pg_amcheck -h /tmp -p $PORT --install-missing --heapallindexed app_shop")

    def test_a_finished_rewind_survives_a_power_cut(self) -> None:
        old, new = self.start(128, has_card=True)
        self.diverge(old, new)
        lose_unsynced_writes(old)
        old.choose(new)
        old.hook("follow")
        lose_unsynced_writes(old)
        old.follow(new, clean="yes")
        self.assertFalse((old.home / "data.former").exists())
        self.expect_same(new, old)

    def test_nothing_starts_on_an_interrupted_rewind(self) -> None:
        old, new = self.start(128, has_card=True)
        self.diverge(old, new)
        # pg_rewind waits when it opens this file to write it, after it has changed others.
        new.shell("echo new >data/zz")
        old.shell("mkfifo data/zz")
        old.choose(new)
        old.process = old.begin("follow", start_new_session=True, stdout=subprocess.DEVNULL)
        until(old, lambda: list(old.home.glob("data.copy/pg_wal/*.history")))
        cut_power(old)
        lose_unsynced_writes(old)
        self.assertIn("no complete copy", old.attempt("init")[1])
        old.follow(new)
        self.expect_same(new, old)

    def test_without_the_log_everything_is_copied(self) -> None:
        old, new = self.start(0)
        old.stop(signal.SIGQUIT)
        new.hook("alone")
        drop_from_pg_wal(finish_segment(new), new)
        old.follow(new)
        self.assertTrue((old.home / "data.former/PG_VERSION").exists())
        self.expect_same(new, old)


if __name__ == "__main__":
    main()
