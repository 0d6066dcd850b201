"""The status asks for precautions, and a recovery after a fire brings back the folders that have
:offsite. The cases build on each other."""

import flock
from disk_lab import Disk, DiskTest
from link_lab import PLAIN, LinkTest
from recovery_lab import LABEL, cheapen_key, plug_in_disk, rebuild

OWNER = 1234
MUSIC, PHOTOS, SHARE = "/media/covey/media/My [Music]", "/media/covey/photos", "/media/nas/tv"
MOUNT_SHARE = "mkdir -p /media/nas; mount -t tmpfs tmpfs /media/nas"
DESCRIBE = ("cd '{}'; find . -name covey-data -prune -o -name lost+found -prune -o "
            "-type d -printf '%p %U %m\\n' -o -printf '%p %U %m %s %T@ %l\\n' | sort")
# It notes each start at which its folder was empty.
GALLERY = {**PLAIN, "Procfile": f"web: test -e {PHOTOS}/cat || echo started empty; "
                                "touch note; exec python3 serve\n"}


class OffsiteFolders(DiskTest):
    inside = LinkTest.inside

    def describe(self, folder: str) -> str:
        return self.pi1.sh(DESCRIBE.format(folder))

    def recover(self, status: int) -> str:
        done = self.shell("restore", "--sheet", input=self.sheet, check=False)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def test_1_the_status_asks_until_each_is_set_up_or_declined(self) -> None:
        self.await_all_good()
        self.assertIn("No alert reaches you, and no backup leaves the house", self.say("status"))
        self.assertIn("takes alerts, offsite or both", self.say("decline", "ads", succeeds=False))
        self.say("decline", "offsite")
        self.assertIn('No alert reaches you. Run "add alerts"', self.say("status"))
        self.shell("add", "alerts", "--seal", "NTFY_URL", input="http://127.0.0.1:9/topic")
        self.assertNotIn("missingPrecautions", self.pi1.status())
        self.say("destroy", "alerts", "--yes")
        self.assertIn("missingPrecautions", self.pi1.status())
        self.say("decline", "alerts", "offsite")
        self.assertNotIn("missingPrecautions", self.pi1.status())

    def test_2_three_folders_are_backed_up(self) -> None:
        backup = plug_in_disk(self)
        self.add_disk(self.pi1, "media")
        self.add_disk(self.pi1, "photos")
        self.pi1.sh(f"""{MOUNT_SHARE}; umask 077; mkdir -p '{MUSIC}/jazz' {PHOTOS}/2020 {SHARE}
            cd '{MUSIC}'; echo blue >jazz/song; ln -s jazz/song best; chown -hR {OWNER} .
            cd {PHOTOS}; echo miaow >cat; echo woof >'2020/a*b'; chown -R {OWNER} cat 2020
            chown {OWNER} .; cd {SHARE}; echo news >1; echo film >2""")
        for app, files, folder in (("player", PLAIN, f"{MUSIC}:offsite"),
                                   ("gallery", GALLERY, f"{PHOTOS}:rw:offsite"),
                                   ("tv", PLAIN, f"{SHARE}:offsite")):
            self.push(app, files)
            self.say("settings", app, "set", f"folders={folder}")
        type(self).sheet = self.shell("add", "offsite", f"usb:{LABEL}").stdout
        cheapen_key(backup / "covey", self.sheet)
        type(self).before = {folder: self.describe(folder) for folder in (MUSIC, PHOTOS)}

    def test_3_after_a_fire_each_comes_back_when_it_has_a_disk(self) -> None:
        for disk in self.flock.disks:
            disk.pull_out()
        rebuild(self)
        self.add_disk(self.pi1, "media")
        self.pi1.sh(f"{MOUNT_SHARE}; mkdir {SHARE}; echo later news >{SHARE}/1")

        said = self.recover(3)
        self.assertIn(f"{PHOTOS} waits for its disk", said)
        self.assertEqual(self.describe(MUSIC), self.before[MUSIC])
        self.assertEqual(self.inside("player", f"cat '{MUSIC}/best'"), "blue")
        self.assertIn(f"{SHARE} has files that differ", said)
        self.assertEqual(self.inside("tv", f"cat {SHARE}/1 {SHARE}/2"), "later news\nfilm")
        self.assertIn("is not finished", self.say("status", succeeds=False))
        self.assertNotIn("gallery.0 was restored", self.say("restore", "--offsite", succeeds=False))

        Disk(self.flock, "new").plug_in(self.pi1)
        self.say("disk", "remove", "photos")
        self.say("disk", "add", "new", "--name", "photos")
        self.recover(0)
        self.assertEqual(self.describe(PHOTOS), self.before[PHOTOS])
        self.assertEqual(self.inside("gallery", f"cat {PHOTOS}/2020/*"), "woof")
        self.assertNotIn("started empty", self.say("logs", "gallery"))
        self.await_all_good()

    def test_4_restore_offsite_fills_only_a_folder_that_is_lost(self) -> None:
        self.say("offsite", "backup")
        self.pi1.sh(f"rm -r '{MUSIC}' {PHOTOS}/cat")
        self.assertIn(f"{PHOTOS} has files, and is left", self.say("restore", "--offsite"))
        self.assertEqual(self.describe(MUSIC), self.before[MUSIC])
        self.assertNotIn("./cat", self.describe(PHOTOS))


if __name__ == "__main__":
    flock.main()
