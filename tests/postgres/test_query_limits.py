"""query-limits.so in a real server. lab.links_neighbours has the kernel's limit beside it."""

import ctypes
import shutil
import subprocess

from test_hooks import BIN, WAIT_S, WithServers, eventually, main

CLONE_NEWNS = 0x20000
TEXT = "SELECT length(repeat('x', n << 20)) >> 20{} FROM generate_series({size}, {size}) AS n"
ROWS = "(SELECT repeat('x', 1000) || generate_series(1, {}) AS a) AS rows"
SORT = f"SELECT count(a) FROM (SELECT a FROM {ROWS} ORDER BY length(a)) AS sorted"
LINES = """CREATE UNLOGGED TABLE lines AS SELECT n, repeat('x', 1000) AS a
FROM generate_series(1, 120000) AS n; ANALYZE lines"""
PARALLEL = """SET parallel_setup_cost = 0; SET enable_mergejoin = off;
SELECT count(one.a || two.a) FROM lines AS one JOIN lines AS two USING (n)"""


class QueryLimits(WithServers):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        assert ctypes.CDLL(None).unshare(CLONE_NEWNS) == 0
        subprocess.run(["mount", "--make-rslave", "/"], check=True)
        shutil.copy(BIN / "query-limits.so", cls.folder)
        for app in ("my-wiki", "shop"):
            (cls.folder / "files/links" / app).write_text("secret")
        cls.server = cls.add_server("one")
        cls.server.env["PATH"] += f":{cls.folder}"
        cls.server.env["COVEY_MEMORY_LIMIT"] = str(300 << 20)
        cls.server.hook("init")
        temporary = cls.server.home / "data/base/pgsql_tmp"
        temporary.mkdir()
        for folder, size in ((temporary, "200m"), ("/dev/shm", "1g")):
            subprocess.run(["mount", "-t", "tmpfs", f"-osize={size}", "tmpfs", folder], check=True)
            cls.addClassCleanup(subprocess.run, ["umount", "--lazy", folder], check=True)
        cls.server.lead()
        cls.ask("my-wiki", LINES)

    @classmethod
    def begin(cls, app: str, query: str) -> subprocess.Popen:
        return cls.server.spawn("sh", f"{cls.folder}/files/db.sh", "open", app, "-qAtc", query)

    @classmethod
    def ask(cls, app: str, query: str) -> str:
        return cls.begin(app, query).communicate(timeout=WAIT_S)[0].strip()

    def expect_refusal(self, query: str, error: str, resource: str) -> None:
        refusals = self.server.home / ".covey-refusals"
        refusals.unlink(missing_ok=True)
        self.assertRegex(self.ask("my-wiki", query), f"^ERROR: .*{error}")
        self.assertEqual(set(refusals.read_text().splitlines()), {f"my-wiki {resource}"})
        self.assertEqual(self.ask("my-wiki", TEXT.format("", size=80)), "80")

    def test_one_value(self) -> None:
        self.expect_refusal(TEXT.format("", size=200), "out of memory", "memory")

    def test_a_raised_work_mem(self) -> None:
        self.expect_refusal(f"SET work_mem = '1GB'; {SORT.format(200000)}", "of memory", "memory")

    def test_parallel_workers(self) -> None:
        self.expect_refusal(f"SET work_mem = '1GB'; {PARALLEL}", "shared memory segment", "memory")

    def test_temporary_files(self) -> None:
        for query in (SORT.format(150000), PARALLEL):
            self.expect_refusal(query, "Disk quota exceeded", "disk")
        self.assertEqual(self.ask("shop", SORT.format(20000)), "20000")

    def test_several_at_once_leave_room_for_another_app(self) -> None:
        sleeps = "FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
        holds = TEXT.format(f", pg_sleep({WAIT_S})", size=12)
        queries = [self.begin("my-wiki", holds) for _ in range(12)]

        def count_running() -> int:
            return sum(query.poll() is None for query in queries)

        eventually(
            lambda: int(self.server.sql(f"SELECT count(*) {sleeps}")) == count_running(),
            "each query to hold its memory, or to fail",
            WAIT_S,
        )
        held, answer = count_running(), self.ask("shop", TEXT.format("", size=12))
        self.server.sql(f"SELECT pg_cancel_backend(pid) {sleeps}")
        for query in queries:
            query.communicate(timeout=WAIT_S)
        self.assertIn(held, range(1, 9))
        self.assertEqual(answer, "12")


if __name__ == "__main__":
    main()
