"""The single PostgreSQL of release 0041352's example becomes a pair by one push, and goes back."""

import shutil
import tarfile

from postgres_lab import CLUSTER, DOCUMENT, EXAMPLE, ROOT, SETTLE_S, Cluster, eventually, flock


class SwitchOn(flock.FlockTest):
    make = Cluster

    @classmethod
    def prepare(cls) -> None:
        cls.flock.apply({"cluster.yaml": CLUSTER, "apps/web/vip.yaml": flock.VIP})
        with tarfile.open(ROOT / "tests/released/0041352-postgres.tar.gz") as released:
            released.extractall(cls.flock.desired / "apps/postgres")
        cls.flock.copy_example()
        said = cls.flock.type_switch_on("postgres").stdout
        cls.flock.password = said.partition(", password ")[2].split()[0]
        cls.single = cls.flock.push({})
        cls.flock.sql("CREATE TABLE IF NOT EXISTS t AS SELECT 'single' AS a", cls.pi1.address)
        shutil.copy(
            EXAMPLE / "apps/postgres/files/pair.sh", cls.flock.desired / "apps/postgres/files"
        )

    def ssh(self, answer: str) -> str:
        """A stand-in for ssh to pi2."""
        path = self.flock.folder / "ssh"
        path.write_text(answer)
        return f"sh {path}"

    def refused(self, words: str, ssh: str = "false") -> None:
        before = self.flock.git("status", "--porcelain").stdout
        result = self.flock.type_switch_on("postgres", "--pair", ssh=ssh)
        self.assertEqual(result.returncode, 1, result.stdout)
        self.assertIn(words, result.stderr)
        self.assertEqual(self.flock.git("status", "--porcelain").stdout, before)

    def await_gateway(self, verdict: str) -> None:
        eventually(lambda: self.pi1.vip().get("gatewayRegister") == verdict, self.pi1.vip, SETTLE_S)

    def add_row(self, text: str) -> None:
        self.flock.sql(f"INSERT INTO t SELECT '{text}' EXCEPT SELECT a FROM t")

    def await_single(self, pi: flock.Pi, rows: list[str]) -> None:
        eventually(
            lambda: not self.flock.pair() and not self.flock.server_pid(self.flock.other(pi)),
            self.flock.describe,
            SETTLE_S,
        )
        self.assertEqual(
            self.flock.sql(
                "WITH written AS (UPDATE t SET a = a RETURNING a) SELECT a FROM written ORDER BY a",
                pi.address,
            ),
            rows,
        )

    def test_1_the_checks_refuse_in_plain_words(self) -> None:
        self.await_gateway("kept")
        self.refused("pi2 has 99 (32-bit)", self.ssh("echo '99 (32-bit)'"))
        self.refused("pi2 has none", self.ssh("echo none"))
        (self.flock.desired / "cluster.yaml").write_text(
            CLUSTER.replace("-10.77.0.230", "-10.77.0.210")
        )
        self.refused("all 1 of the pool are in use")
        (self.flock.desired / "cluster.yaml").write_text(CLUSTER)
        self.assertEqual(self.flock.type_switch_on("smartbiz", "--pair").returncode, 2)

    def test_2_one_push_makes_a_pair_with_the_data(self) -> None:
        self.await_gateway("kept")
        result = self.flock.type_switch_on("postgres", "--pair", ssh=self.ssh('exec sh -c "$2"'))
        self.assertEqual(result.returncode, 0, result.stderr)
        self.assertEqual(result.stdout.count("\nchecked: "), 2, result.stdout)
        self.flock.push({})
        self.assertEqual(self.flock.type_switch_on("postgres", "--pair").returncode, 0)
        self.assertEqual(
            self.flock.git("status", "--porcelain").stdout, "", "a second run changes nothing"
        )
        self.flock.make_primary(self.pi2)
        self.add_row("paired")
        self.assertEqual(self.flock.sql("SELECT a FROM t ORDER BY a"), ["paired", "single"])

    def test_3_going_back_keeps_the_current_primary(self) -> None:
        self.flock.make_primary(self.pi2)
        self.flock.git("revert", "--no-commit", "HEAD")
        self.flock.push(
            {DOCUMENT: (self.flock.desired / DOCUMENT).read_text()},
            message="single again\n\nAllow-Empty: yes",
        )
        self.await_single(self.pi2, ["paired", "single"])

    def test_4_the_current_scripts_dump_what_the_old_ones_cannot(self) -> None:
        def shown() -> str:
            return self.pi1.ctl("apps", "postgres-backup").stdout

        psql = ("exec", "postgres", "--", "psql", "-h", "/tmp", "covey")
        self.flock.must(self.pi2, *psql, "-c", "CREATE TABLE notes ()")
        text = (self.flock.desired / DOCUMENT).read_text()
        often = text.replace("  backup:\n", "  backup:\n    schedule: '@every 5s'\n")
        self.flock.push({DOCUMENT: often})
        eventually(lambda: "permission denied for table notes" in shown(), shown, SETTLE_S)

        self.flock.push({DOCUMENT: text})
        for script in (EXAMPLE / "apps/postgres/files").glob("*.sh"):
            shutil.copy(script, self.flock.desired / "apps/postgres/files")
        archive = "apps/postgres/files/archive"
        shutil.copytree(EXAMPLE / archive, self.flock.desired / archive)
        result = self.flock.type_switch_on("postgres")
        self.assertEqual((result.returncode, result.stderr), (0, ""))
        before = self.flock.server_pid(self.pi2)
        self.flock.push({})
        eventually(lambda: self.flock.server_pid(self.pi2) not in (None, before), shown, SETTLE_S)
        self.flock.must(self.pi1, "--timeout", str(SETTLE_S), "wait", "healthy")
        self.assertNotIn("updated", self.flock.type_switch_on("postgres").stdout)
        self.flock.must(self.pi1, "data", "backup", "postgres")
        self.flock.must(self.pi1, "restore", "postgres", "--verify")
        self.assertIn("the log archive is verified", self.pi1.ctl("logs", "postgres").stdout)
        self.flock.sql("DROP TABLE IF EXISTS t", self.pi2.address)
        self.flock.must(self.pi1, "restore", "postgres", self.pi1.newest_copy("postgres"))
        address = flock.ADDRESS[self.pi1.instances("postgres")["postgres.0"]["node"]]
        self.assertEqual(
            self.flock.sql("SELECT count(*), to_regclass('notes') FROM t", address), ["2|notes"]
        )


if __name__ == "__main__":
    flock.main()
