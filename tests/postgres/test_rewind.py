"""A former primary returns as the standby, on real PostgreSQL servers without agents.
REWIND_MB=1000 measures it with a database of that size."""

import json
import os
import signal
import subprocess
import time
import unittest

from test_archive import (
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
from test_hooks import Server

SIZE_MB = int(os.environ.get("REWIND_MB", "20"))
SENT_MAX = 50_000_000  # 5 % of 1 GB
FILL = f"""CREATE TABLE ballast AS SELECT n, repeat(md5(n::text), 30) AS text
FROM generate_series(1, {SIZE_MB * 1000}) AS n; CREATE INDEX ON ballast (n)"""
CONTENTS = """psql -qAtX -h /tmp -p $PORT app_shop -c 'TABLE t' -c '\\dt' \\
    -c 'SELECT count(*), sum(hashtext(n || text)) FROM ballast' \\
    -c 'SELECT datname FROM pg_database'"""


def sent_bytes() -> int:
    shown = subprocess.check_output(["ip", "-j", "-s", "link", "show", "lo"])
    return json.loads(shown)[0]["stats64"]["tx"]["bytes"]


class Rewind(WithArchive):
    def start(self, kept_mb: int) -> tuple[Server, Server]:
        settings = f"max_wal_size = 256MB\nwal_keep_size = {kept_mb}MB\n"
        (self.folder / "files/settings.conf").write_text(settings)
        one, two = self.new_server(), self.new_server()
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

    def test_nothing_starts_on_an_interrupted_rewind(self) -> None:
        old, new = self.start(128)
        self.diverge(old, new)
        # pg_rewind waits when it opens this file to write it, after it has changed others.
        new.shell("echo new >data/zz")
        old.shell("mkfifo data/zz")
        old.choose(new)
        old.process = old.begin("follow", start_new_session=True, stdout=subprocess.DEVNULL)
        until(old, lambda: list(old.home.glob("data.copy/pg_wal/*.history")))
        cut_power(old)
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
    unittest.main(verbosity=2)
