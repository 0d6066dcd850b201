"""The log archive on a pair of real PostgreSQL servers, without agents:

/usr/bin/python3 tests/postgres/test_archive_pair.py build/debug/bin [TestCase.test_name ...]"""

import os
import signal

from test_archive import (
    WithArchive,
    add,
    cut_power,
    drop_from_pg_wal,
    files,
    finish_segment,
    problem,
    rows_at,
    spans,
    until,
    verify,
    write,
)
from test_hooks import Server, main


def add_standby(primary: Server, standby: Server) -> None:
    standby.follow(primary)
    primary.hook("pair")
    until(standby, lambda: problem(standby) == "")


class Pair(WithArchive):
    def setUp(self) -> None:
        # The default wal_keep_size keeps the segments that a server has not stored at its start.
        self.settings = self.folder / "files/settings.conf"
        self.settings.write_text("")

    def start(self) -> tuple[Server, Server]:
        one, two = self.new_server(), self.new_server()
        one.lead()
        self.begin_history(one)
        add_standby(one, two)
        return one, two

    def test_the_history_outlives_both_cards(self) -> None:
        self.settings.write_text("wal_keep_size = 0\n")  # for drop_from_pg_wal
        one, two = self.start()
        moments = {"a": add(one, "a")}
        cut_power(one)
        two.hook("alone")
        moments["ab"] = add(two, "b")
        drop_from_pg_wal(finish_segment(two), two)
        moments["abc"] = add(two, "c")
        new = self.new_server()
        add_standby(two, new)
        moments["abcd"] = add(two, "d")
        cut_power(two)
        new.hook("alone")
        write(new, "DELETE FROM t")
        self.assertEqual([rows_at(new, moment) for moment in moments.values()], list(moments))
        self.assertEqual(len(spans(new)), 1)
        self.assertEqual(verify(new)[0], 0)

    def test_a_new_standby_waits_for_a_segment_that_is_not_stored_yet(self) -> None:
        one, two = self.new_server(), self.new_server()
        one.lead()
        self.begin_history(one)
        moment = add(one, "a")
        recorder = int(one.shell(f"pgrep --oldest -g {one.process.pid} -f 'record.sh session$'"))
        os.kill(recorder, signal.SIGSTOP)
        two.choose(one)
        with two.begin("follow") as follow:  # its copy finishes the segment with that row
            until(one, lambda: follow.poll() is not None or one.awaits("PgSleep"))
            os.kill(recorder, signal.SIGCONT)
        self.assertEqual(follow.returncode, 0)
        cut_power(one)
        two.lead()
        self.assertEqual(two.sql("SHOW wal_keep_size"), "128MB")
        self.assertEqual(rows_at(two, moment), "a")

    def test_a_standby_says_why_it_cannot_complete_its_archive(self) -> None:
        one, two = self.start()
        two.stop()
        one.stop()
        two.shell("rm -f archive/files/*.tar.zst .covey-problem")
        two.start()
        until(two, lambda: "incomplete" in problem(two))
        self.assertIn("Connection refused", problem(two))

    def test_a_standby_that_keeps_the_higher_limits_of_its_primary_archives(self) -> None:
        """Such a server is a child of pair.sh, which every other server replaces."""
        one, two = self.start()
        two.stop()
        self.settings.write_text("max_connections = 10\n")
        two.follow(one, clean="yes")
        self.assertIn("keeps the primary's higher limits", two.log.read_text())
        add(one, "a")
        segment = finish_segment(one)
        add(one, "b")
        until(two, lambda: files(two, segment.name))

    def test_what_a_former_primary_wrote_alone_is_left_out(self) -> None:
        one, two = self.start()
        add(one, "a")
        two.stop()
        one.hook("alone")
        diverged = add(one, "x")
        finish_segment(one)
        cut_power(one)
        two.lead()
        moment = add(two, "b")
        one.follow(two)
        two.hook("pair")
        two.stop()
        one.hook("alone")
        self.assertEqual([rows_at(one, diverged), rows_at(one, moment)], ["a", "ab"])

    def test_each_pi_repairs_the_other(self) -> None:
        one, two = self.start()
        moment = add(one, "a")
        (base,) = files(one, "*.tar.zst")
        whole = base.read_bytes()
        until(two, (two.home / "archive/files" / base.name).exists)
        for server in (one, two):
            copy = server.home / "archive/files" / base.name
            copy.write_bytes(whole[:-1])
            self.assertEqual(verify(one)[0], int(server is one))
            finish_segment(one)
            until(two, lambda copy=copy: copy.exists() and copy.read_bytes() == whole)
            self.assertEqual(rows_at(one, moment), "a")
        until(two, lambda: problem(one) == problem(two) == "")


if __name__ == "__main__":
    main()
