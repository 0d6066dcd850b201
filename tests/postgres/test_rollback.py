"""A single PostgreSQL that becomes a pair with trouble on the way: another major version on the
other Pi, an automatic rollback, and a mistake that needs the dump."""

import re
from pathlib import Path

from postgres_lab import CLUSTER, DOCUMENT, PSQL, SETTLE_S, Cluster, eventually, flock, run


class Troubles(flock.FlockTest):
    make = Cluster

    @classmethod
    def prepare(cls) -> None:
        cls.flock.copy_example("postgres")
        said = cls.flock.type_switch_on("postgres").stdout
        cls.flock.password = said.partition(", password ")[2].split()[0]
        cls.flock.push({"cluster.yaml": CLUSTER, "apps/web/vip.yaml": flock.VIP})
        cls.flock.sql("CREATE TABLE IF NOT EXISTS t AS SELECT 1 AS a", cls.pi1.address)
        eventually(lambda: cls.pi1.commit().get("health") == "good", cls.pi1.commit, SETTLE_S)
        eventually(lambda: cls.pi2.commit().get("health") == "good", cls.pi2.commit, SETTLE_S)

    def restart_pi2(self, versions: Path) -> None:
        """With these versions of PostgreSQL installed."""
        mount = 'mount --bind "$0" /usr/lib/postgresql && exec "$@"'
        self.pi2.inside = lambda *command: flock.Pi.inside(
            self.pi2, "unshare", "--mount", "sh", "-c", mount, versions, *command
        )
        self.pi2.kill()
        self.pi2.start()

    def cluster_with_timeout(self, seconds: int) -> str:
        text = re.sub(r"  sync: .*\n", "", (self.flock.desired / "cluster.yaml").read_text())
        return text.replace("spec:\n", f"spec:\n  sync: {{healthTimeoutSeconds: {seconds}}}\n")

    def await_message(self, words: str) -> None:
        eventually(
            lambda: words in self.flock.pair().get("message", ""), self.flock.describe, SETTLE_S
        )

    def test_1_another_major_version_is_refused_while_the_primary_runs(self) -> None:
        other = self.flock.folder / "versions/99/bin"
        other.mkdir(parents=True)
        run("cp", PSQL, PSQL.with_name("postgres"), other)
        self.restart_pi2(other.parents[1])
        self.assertEqual(self.flock.type_switch_on("postgres", "--pair").returncode, 0)
        # The commit stays on probation, because one of its workloads never gets ready.
        self.flock.push(
            {
                "cluster.yaml": self.cluster_with_timeout(3600),
                "apps/broken/broken.yaml": flock.workload(
                    "broken",
                    ["sleep", "infinity"],
                    replicas=2,
                    readinessProbe={"exec": {"command": ["false"]}},
                ),
                DOCUMENT: (self.flock.desired / DOCUMENT)
                .read_text()
                .replace("  env:\n", "  env:\n    - {name: COPY_RATE, value: 48M}\n"),
            }
        )
        self.await_message("and this Pi has 99: a pair needs the same major version")
        self.assertEqual(self.flock.sql("UPDATE t SET a = 2 RETURNING a"), ["2"])
        self.restart_pi2(Path("/usr/lib/postgresql"))
        self.flock.paired()

    def test_2_an_automatic_rollback_keeps_the_current_primary(self) -> None:
        self.flock.make_primary(self.pi2)
        self.flock.sql("UPDATE t SET a = 3")
        # A Pi that has not fetched this commit when it fails rightly stays on the previous one.
        self.flock.push({"cluster.yaml": self.cluster_with_timeout(20)})
        eventually(
            lambda: (
                not any(map(self.flock.pair, self.flock.pis))
                and not self.flock.server_pid(self.pi1)
            ),
            self.flock.describe,
            SETTLE_S,
        )
        self.assertEqual(self.flock.sql("UPDATE t SET a = a RETURNING a", self.pi2.address), ["3"])

    def test_3_the_dump_undoes_a_mistake_on_both_copies(self) -> None:
        self.flock.push(
            {
                "cluster.yaml": self.cluster_with_timeout(3600),
                "apps/broken/broken.yaml": None,
                DOCUMENT: (self.flock.desired / DOCUMENT)
                .read_text()
                .replace("value: 48M", "value: 64M")
                .replace("  backup:\n", "  backup:\n    schedule: '@every 5s'\n"),
            }
        )
        self.flock.paired()
        dump = eventually(
            lambda: [
                copy["id"] for item in self.pi1.items("data") for copy in item.get("copies", [])
            ],
            lambda: self.pi1.ctl("data").stdout,
            SETTLE_S,
        )[0]
        self.flock.sql("DELETE FROM t")
        self.flock.must(self.pi1, "restore", "postgres", dump)
        self.flock.make_primary(self.flock.paired()[1])
        self.assertEqual(self.flock.sql("SELECT a FROM t"), ["3"])

    def test_4_a_wrong_setting_is_rolled_back_with_its_reason(self) -> None:
        self.flock.must(self.pi1, "--timeout", str(SETTLE_S), "wait", "healthy")
        self.flock.push(
            {
                "cluster.yaml": self.cluster_with_timeout(20),
                "apps/postgres/files/settings.conf": "max_conections = 5\n",
            }
        )
        eventually(lambda: "was rolled back" in self.pi1.headline(), self.pi1.headline, SETTLE_S)
        self.assertIn("unrecognized configuration parameter", self.pi1.headline())


if __name__ == "__main__":
    flock.main()
