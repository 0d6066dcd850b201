"""destroy offsite loses nothing, and add offsite resumes the backups."""

import flock
from flock import eventually
from link_lab import LinkTest
from recovery_lab import LABEL, cheapen_key, digest_files, plug_in_disk


class End(LinkTest):
    def test_the_snapshots_and_the_password_stay(self) -> None:
        disk = plug_in_disk(self)
        cluster = self.in_cluster("show", "main:cluster.yaml")
        sheet = self.shell("add", "offsite", f"usb:{LABEL}").stdout
        cheapen_key(disk / "covey", sheet)
        snapshots = digest_files(disk / "covey/snapshots")
        head = self.in_cluster("rev-parse", "main")

        asked = self.shell("destroy", "offsite", check=False)
        self.assertIn(f"ends the off-site backups to usb:{LABEL}.", asked.stdout)
        self.assertIn("nothing was changed", asked.stderr)
        self.assertEqual(self.in_cluster("rev-parse", "main"), head)

        self.shell("destroy", "offsite", "--yes", pi="pi2")
        self.assertIn("ended already", self.shell("destroy", "offsite", "--yes").stdout)
        self.assertEqual(self.in_cluster("show", "main:cluster.yaml"), cluster)
        self.assertIn("no spec.offsite", self.shell("offsite", "backup", check=False).stderr)
        eventually(lambda: "All good" in self.pi1.headline(), self.pi1.headline)

        self.assertEqual(self.shell("add", "offsite", f"usb:{LABEL}").stdout, sheet)
        self.assertLess(snapshots, digest_files(disk / "covey/snapshots"))


if __name__ == "__main__":
    flock.main()
