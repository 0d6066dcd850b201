"""restore --sheet with the snapshots of earlier releases, and a sheet that the owner writes."""

import flock
from link_lab import PLAIN, LinkTest
from offsite_lab import BACKUP_S, PASSWORD, OffsiteTest
from recovery_lab import diary, read_note, rebuild, write_note
from upgrade_lab import UpgradeTest, main


class From04(UpgradeTest, LinkTest, OffsiteTest):
    def test_its_apps_are_back(self) -> None:
        self.mount_disk()
        self.push("site", PLAIN)
        self.config("site", "seal", "TOKEN", input="sesame")
        self.pull()
        self.flock.push(diary("diary"))
        write_note(self, "diary", "dear diary")
        self.flock.push(self.settings((self.flock.desired / "cluster.yaml").read_text()))
        self.backed_up()

        flock.programs = self.top / "new"
        for pi in self.flock.pis:
            (self.top / pi.name).unlink()
            (self.top / pi.name).symlink_to("new")
            pi.write_config("repository: {user: daemon}\n")  # as covey owns it on a Pi
        rebuild(self)
        self.shell("restore", "--sheet", timeout=BACKUP_S,
                   input=f"DESTINATION={self.disk}/covey\nPASSWORD={PASSWORD}\n")
        self.assertEqual(read_note(self, "diary"), "dear diary")
        self.assertEqual(self.inside("site", "echo $TOKEN"), "sesame")
        self.assertEqual({path.owner() for path in self.pi1.repository.glob("objects/**/*")},
                         {"daemon"})


class From05(From04):
    release = "0.5"


if __name__ == "__main__":
    main("0.4", "0.5")
