"""The single PostgreSQL of release 0041352's example becomes a pair by one push, and goes back."""

import shutil
import tarfile

from postgres_lab import CLUSTER, DOCUMENT, ROOT, SETTLE_S, Cluster, eventually, flock


class SwitchOn(flock.FlockTest):
    make = Cluster

    @classmethod
    def prepare(cls) -> None:
        cls.flock.apply({"cluster.yaml": CLUSTER, "apps/web/vip.yaml": flock.VIP})
        with tarfile.open(ROOT / "tests/released/0041352-postgres.tar.gz") as released:
            released.extractall(cls.flock.desired / "apps/postgres")
        said = cls.flock.type_switch_on("postgres").stdout
        cls.flock.password = said.partition(", password ")[2].split()[0]
        cls.single = cls.flock.push({})
        cls.flock.sql("CREATE TABLE IF NOT EXISTS t AS SELECT 'single' AS a", cls.pi1.address)
        shutil.copy(
            ROOT / "provisioning/catalog/postgres/files/pair.sh",
            cls.flock.desired / "apps/postgres/files"
        )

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

    def test_1_one_push_makes_a_pair_with_the_data(self) -> None:
        self.await_gateway("kept")
        result = self.flock.type_switch_on("postgres", "--pair")
        self.assertEqual(result.returncode, 0, result.stderr)
        self.flock.push({})
        self.assertEqual(self.flock.type_switch_on("postgres", "--pair").returncode, 0)
        self.assertEqual(
            self.flock.git("status", "--porcelain").stdout, "", "a second run changes nothing"
        )
        self.flock.make_primary(self.pi2)
        self.add_row("paired")
        self.assertEqual(self.flock.sql("SELECT a FROM t ORDER BY a"), ["paired", "single"])

    def test_2_going_back_keeps_the_current_primary(self) -> None:
        self.flock.make_primary(self.pi2)
        self.flock.git("revert", "--no-commit", "HEAD")
        self.flock.push(
            {DOCUMENT: (self.flock.desired / DOCUMENT).read_text()},
            message="single again\n\nAllow-Empty: yes",
        )
        self.await_single(self.pi2, ["paired", "single"])


if __name__ == "__main__":
    flock.main()
