"""A pair that release 0.5 has added gets the log archive, and then fails over."""

import os
import signal
import time

import upgrade_lab
from flock import eventually
from link_lab import LinkTest

WAIT_S = 240


class Update(upgrade_lab.UpgradeTest, LinkTest):
    release = "0.5"

    def primary(self) -> str:
        return self.pi1.status()["pairs"][0]["primary"]

    def await_other_primary(self, former: str) -> None:
        eventually(lambda: self.primary() not in (None, "", former), self.pi1.headline, WAIT_S)
        self.await_pair()

    def beside_server(self, verb: str) -> str:
        command = f"sh $CONFIG_DIR/db.sh {verb}"
        return self.shell("run", "postgres", "sh", "-c", command, input="").stdout

    def test_the_history_begins_with_the_update_and_outlasts_a_failover(self) -> None:
        self.shell("add", "postgres", "--for", "shop")
        self.await_pair()
        self.db("open", "shop", input="CREATE TABLE notes AS SELECT 'kept' AS note")
        self.upgrade_all()
        self.await_pair()
        former = self.primary()
        self.shell("add", "postgres", "--update")
        self.await_other_primary(former)
        homes = {pi.name: pi.state / "instances/postgres.0" for pi in self.flock.pis}
        eventually(lambda: self.beside_server("history"), self.pi1.headline, WAIT_S)
        moment = time.time()
        self.db("open", "shop", input="DELETE FROM notes")
        eventually(lambda: list(homes[former].glob("archive/files/*.tar.zst")), "no copy", WAIT_S)

        self.flock.await_votes()
        former = self.primary()
        data = homes[former] / "data"
        inode = data.stat().st_ino
        os.kill(int((data / "postmaster.pid").read_text().split()[0]), signal.SIGKILL)
        self.await_other_primary(former)
        self.assertEqual(data.stat().st_ino, inode, "it was copied, and not rewound")
        dump = self.beside_server(f"export shop --at {moment:.3f} | pg_restore -f -")
        self.assertIn("FROM stdin;\nkept\n", dump)


if __name__ == "__main__":
    upgrade_lab.main("0.5")
