"""docs/reference/databases.md on the README's path: the sandbox, a move, a pair and the status."""

import time

import flock
from flock import eventually
from link_lab import MIGRATES, LinkTest

WAIT_S = 240


class Archive(LinkTest):
    def beside_server(self, command: str) -> str:
        return self.shell(
            "run", "postgres", "sh", "-c", f"sh $CONFIG_DIR/db.sh {command}", input=""
        ).stdout

    def expect_past(self) -> None:
        dump = self.beside_server(f"export shop --at {self.moment:.3f} | pg_restore -f -")
        self.assertIn("FROM stdin;\nkept\n", dump)

    def await_status(self, words: str) -> None:
        def status() -> str:
            return self.shell("status", check=False).stdout

        eventually(lambda: words in " ".join(status().split()), status, WAIT_S)

    def test_1_a_single_server_takes_its_history_along(self) -> None:
        self.shell("add", "postgres", "--for", "shop", "--node", "pi2")
        self.push("shop", MIGRATES)
        eventually(lambda: self.beside_server("history"), self.pi1.headline, WAIT_S)
        self.sql("shop", "INSERT INTO notes VALUES ('kept')")
        Archive.moment = time.time()
        self.sql("shop", "DELETE FROM notes")
        self.expect_past()
        self.configure_server("")
        self.shell("data", "move", "postgres", "pi1")
        self.await_status("All good")
        self.expect_past()

    def test_2_a_damaged_archive_ends_all_good(self) -> None:
        self.shell("data", "backup", "postgres")
        self.shell("restore", "postgres", "--verify")
        self.assertIn("the log archive replays", self.shell("logs", "postgres").stdout)
        (base,) = (self.pi1.state / "instances/postgres.0/archive/files").glob("*.tar.zst")
        base.write_bytes(base.read_bytes()[:-1])
        self.assertIn(
            "had a damaged file", self.shell("restore", "postgres", "--verify", check=False).stderr
        )
        self.await_status("run postgres rm archive/promised")
        self.assertNotIn("All good", self.shell("status", check=False).stdout)
        self.shell("run", "postgres", "rm", "archive/promised", input="")
        self.shell("restore", "postgres", "--verify")
        self.await_status("All good")

    def test_2_a_wrong_setting_is_refused(self) -> None:
        for setting in ("ARCHIVE_DAYS=14d", "ARCHIVE_DAYS=-1", "ARCHIVE_MAX_MB=0"):
            self.refused("expected a number of", "config", "postgres", "set", setting)
        self.shell("config", "shop", "set", "ARCHIVE_DAYS=14d")  # it has no archive

    def test_3_a_new_standby_gets_the_history(self) -> None:
        self.sql("shop", "INSERT INTO notes VALUES ('kept')")
        Archive.moment = time.time()
        self.sql("shop", "DELETE FROM notes")
        self.shell("add", "postgres", "--update", "--pair")
        self.await_pair()
        self.flock.await_votes()
        self.shell("config", "postgres", "set", "ARCHIVE_MAX_MB=8000")  # this switches over
        eventually(
            lambda: self.pi1.status()["pairs"][0]["primary"] == "pi2", self.pi1.headline, WAIT_S
        )
        self.await_pair()
        self.expect_past()
        self.shell("restore", "postgres", "--verify")
        self.assertNotIn(
            "is replayed later",
            self.shell("logs", "postgres").stdout.rpartition("promote request")[2],
        )
        self.await_status("All good")


if __name__ == "__main__":
    flock.main()
