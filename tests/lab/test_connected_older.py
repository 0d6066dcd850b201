"""A cluster with one Pi of release 0.5 is connected to a Git remote."""

import upgrade_lab
from flock import eventually
from remote_lab import URL, Host


class Mixed(upgrade_lab.UpgradeTest):
    release = "0.5"

    def test_the_newer_pi_exchanges_for_both(self):
        host = Host(self.flock)
        self.addCleanup(host.stop)
        host.start()
        self.upgrade(self.pi1)
        host.add_key(self.shell("remote", "connect", URL, check=False, input="").stdout)
        self.assertIn("older than 0.6", self.shell("remote", "connect", URL, "--yes").stdout)
        self.flock.settle(host.head())

        self.push("site", {"index.html": "one"}, pi="pi2")
        eventually(lambda: host.git("show", "main:apps/site/src/index.html") == "one", "not pushed")
        edit = host.edit({"apps/site/src/index.html": "two"})
        self.shell("remote", "sync")
        self.flock.settle(edit)
        self.expect("site", "/", "two")

        self.upgrade(self.pi2)
        self.shell("remote", "sync", pi="pi2")


if __name__ == "__main__":
    upgrade_lab.main("0.5")
