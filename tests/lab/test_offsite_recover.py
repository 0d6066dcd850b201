"""add offsite, a fire, and restore --sheet on Pis with other names and another pool."""

import json

import flock
from flock import eventually
from link_lab import MIGRATES, PLAIN, LinkTest
from offsite_lab import BACKUP_S
from recovery_lab import LABEL, cheapen_key, digest_files, plug_in_disk, rebuild, type_from_manual

REDIS = "redis-cli --no-auth-warning -u $REDIS_URL"


class Recover(LinkTest):
    def refuses(self, reason: str, line: str, sheet: str = "", pi: str = "pi1") -> None:
        def observe() -> tuple:
            return (self.in_cluster("rev-parse", "main"), digest_files(self.disk),
                    [item["name"] for item in self.pi1.items("data") if "claim" in item])

        before = observe()
        done = self.shell(*line.split(), input=sheet, check=False, pi=pi)
        self.assertNotEqual(done.returncode, 0, done.stderr)
        self.assertIn(reason, done.stderr)
        self.assertNotIn("PASSWORD=", done.stdout)
        self.assertEqual(observe(), before)

    def add_apps(self) -> None:
        self.shell("add", "postgres", "--for", "shop")
        self.push("shop", MIGRATES)
        self.shell("add", "redis", "--for", "notes", "--node", "pi2")
        self.push("notes", {**PLAIN, "version": "1", "Procfile":
                            "web: test -e note || echo started empty; exec python3 serve\n"})
        self.first_release = self.in_cluster("rev-parse", "main").strip()
        self.config("notes", "seal", "TOKEN", input="sesame")
        self.config("notes", "set", "COLOUR=green")
        self.sql("shop", "INSERT INTO notes VALUES ('an order')")
        self.inside("notes", f"echo milk >note; {REDIS} set visits 7")
        self.push("notes", {"version": "2", "Procfile": "web: python3 serve\nrelease: false\n"},
                  succeeds=False)
        self.assertIn("started empty", self.shell("logs", "notes").stdout)

    def set_up_backups(self) -> str:
        self.refuses("no disk with the label", f"add offsite usb:{LABEL}x")
        self.refuses("no disk is mounted", f"add offsite {self.pi1.folder}/backup")
        self.refuses("that is no destination", "add offsite E:/")
        self.refuses("Run this on pi1", f"add offsite usb:{LABEL}", pi="pi2")
        head = self.in_cluster("rev-parse", "main")
        sheet = type_from_manual(self, "add offsite").stdout
        cheapen_key(self.disk / "covey", sheet)
        self.assertEqual(self.shell("add", "offsite").stdout, sheet)
        self.assertEqual(self.in_cluster("rev-parse", "main~1"), head)
        self.sql("shop", "INSERT INTO notes VALUES ('another')")
        self.shell("offsite", "backup")
        self.refuses("this on pi1", "offsite backup", pi="pi2")
        index = self.pi2.get("/v1/offsite/index")
        self.assertEqual([(item["id"], list(item["data"])) for item in index["items"]],
                         [(item["id"], item["data"]) for item in self.snapshots()])
        self.refuses("no snapshot of another cluster", "restore --sheet", sheet)
        return sheet

    def snapshots(self) -> list[dict]:
        return json.loads(self.shell("offsite", "list", "-o", "json").stdout)["items"]

    def check_refusals(self, sheet: str) -> None:
        self.refuses("restore --sheet", f"add offsite usb:{LABEL}")
        self.refuses("backups of another cluster", "add offsite --stdin", sheet)
        self.refuses("lacks the line DESTINATION", "restore --sheet")
        self.refuses("password does not open", "restore --sheet", sheet + "PASSWORD=wrong\n")
        self.push("early", PLAIN)
        self.inside("early", "echo mine >file")
        eventually(lambda: any("claim" in item for item in self.pi1.items("data")), "no claim")
        self.refuses("has the app early", "restore --sheet", sheet)
        self.shell("destroy", "early", "--yes")
        self.refuses("has data of early.0", "restore --sheet", sheet)
        self.flock.settle()
        self.shell("data", "remove", "early.0", "--yes")

    def check_apps(self) -> None:
        self.assertEqual(self.sql("shop", "SELECT note FROM notes"), "an order\nanother")
        self.assertEqual(
            self.inside("notes", f"echo $TOKEN $COLOUR $(cat note version) $({REDIS} get visits)"),
            "sesame green milk 1 7")
        self.assertNotIn("started empty", self.shell("logs", "notes").stdout)
        self.await_pair()

    def test_every_app_is_back(self) -> None:
        self.disk = plug_in_disk(self)
        self.add_apps()
        sheet = self.set_up_backups()
        self.pull()
        rebuild(self, ("attic", "cellar"), "10.77.0.200")
        old_files = digest_files(self.disk)
        self.check_refusals(sheet)

        from_windows = "\ufeff" + sheet.replace("\n", "\r\n")
        done = type_from_manual(self, "restore --sheet", input=from_windows, timeout=BACKUP_S)
        self.assertIn("redis-notes.0 is on cellar", done.stderr)
        self.check_apps()
        self.assertIn("nothing is left to do",
                      type_from_manual(self, "restore --sheet", input=sheet).stdout)

        eventually(lambda: "off-site backup is complete" in self.shell("events").stdout,
                   self.pi1.headline, BACKUP_S)
        new, *_, old = self.snapshots()
        self.assertNotEqual(new["cluster"], old["cluster"])
        self.assertEqual(new["data"], old["data"])
        self.assertLess(old_files, digest_files(self.disk))
        self.pull()
        self.push("notes", {**PLAIN, "version": "3"})
        self.assertEqual(self.inside("notes", "cat note version"), "milk\n3")
        said = self.shell("restore", "notes", old["id"], timeout=BACKUP_S).stdout
        self.assertEqual(self.inside("notes", "cat note version"), "milk\n1", said)
        self.push("notes", {"version": "4"})
        self.shell("rollback", "notes", self.first_release)
        self.assertEqual(self.inside("notes", "echo $TOKEN $(cat version)"), "sesame 1")


if __name__ == "__main__":
    flock.main()
