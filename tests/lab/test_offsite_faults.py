"""What happens to an off-site disk in a year: it fills up, it rots, and its password changes."""

import os
import re
import shutil
import signal
import subprocess

import flock
import offsite_lab
from flock import CLUSTER, eventually, fixture, run
from offsite_lab import PASSWORD, find_largest, flip_file, list_packs

NEW_PASSWORD = "other plain words now"
MIB = 1 << 20


class Faults(offsite_lab.OffsiteTest):
    """One after the other."""

    @classmethod
    def prepare(cls):
        cls.mount_disk()
        run("mount", "-o", "remount,size=40m", cls.stick)
        cls.repository = cls.disk / "covey"
        cls.flock.apply({"cluster.yaml": CLUSTER, "apps/cloud/app.yaml": fixture(
            "cloud", ["sleep", "1d"], data="keep", nodeSelector={"disk": "ssd"})})

    def restic(self, *arguments, password=PASSWORD):
        return run("restic", "--no-cache", "-r", self.repository, *arguments,
                   env={**os.environ, "RESTIC_PASSWORD": password})

    def test_1_a_full_disk_recovers(self):
        home = self.home("cloud")
        (home / "letter").write_text("Dear Ann")
        self.flock.push(self.settings(CLUSTER))
        self.backed_up()
        self.cheapen_key(self.repository)
        (self.repository / "data/00" / ("0" * 64 + "-tmp-1")).write_bytes(bytes(15 * MIB))
        # restic would hang for RESTIC_STALL_S if the disk filled up near the end of the file.
        (home / "video").write_bytes(os.urandom(120 * MIB))
        self.refused("no space left", "offsite", "backup")
        self.says("no space left")
        shorter = self.pi1.state / "shorter"
        shorter.write_bytes(os.urandom(28 * MIB))
        shorter.replace(home / "video")  # in one step, because a retry may begin at any time
        self.backed_up(2)
        (home / "video").unlink()

    def test_2_forgetting_makes_room_on_a_disk_without_a_free_byte(self):
        with_video = self.snapshots()[0]["id"]
        run("dd", "if=/dev/zero", f"of={self.disk}/filler", "bs=4k", check=False)
        self.must("offsite", "remove", with_video)
        self.assertGreater(shutil.disk_usage(self.disk).free, 27 * MIB)
        (self.disk / "filler").unlink()

    def test_3_a_read_only_disk_recovers(self):
        run("mount", "-o", "remount,ro", self.stick)
        self.refused("Read-only file system", "offsite", "backup")
        self.assertEqual(self.fetch("cloud", "letter"), "Dear Ann")
        with self.no_retry():
            self.pi1.kill()
            self.pi1.start()
            eventually(lambda: "Read-only file system" in self.pi1.headline(), self.pi1.headline)
        self.says("Read-only file system")
        run("mount", "-o", "remount,rw", self.stick)
        self.says("All good")

    def test_3a_a_locked_repository_recovers(self):
        (self.pi1.state / "data/offsite/checked").unlink()  # the check needs it for itself
        with subprocess.Popen(["restic", "--no-cache", "-r", self.repository, "backup", "--stdin"],
                              env={**os.environ, "RESTIC_PASSWORD": PASSWORD},
                              stdin=subprocess.PIPE, stdout=subprocess.DEVNULL) as other:
            eventually(lambda: any(self.repository.glob("locks/" + "?" * 64)), "no lock")
            self.refused("locked", "offsite", "backup")
            self.says("locked")
            self.refused(f"kill -INT {other.pid}", "offsite", "backup", "--unlock")
            other.kill()  # its lock stays
        self.must("offsite", "backup")
        self.says("All good")

    def test_3b_a_killed_backup_is_remembered(self):
        def backups():
            return run("pgrep", "-P", self.pi1.process.pid, "-f", "job-work offsite-backup",
                       check=False).stdout.split()

        with self.no_retry():
            self.pi1.kill()
            (self.pi1.state / "data/offsite/proven").unlink(missing_ok=True)  # a backup is due
            self.pi1.start()
            os.kill(int(eventually(backups, self.pi1.headline, 120)[0]), signal.SIGKILL)
            self.says("offsite backup to see why")
            self.pi1.kill()
            self.pi1.start()
            eventually(lambda: "offsite backup to see" in self.pi1.headline(), self.pi1.headline)
        self.says("All good")

    def test_4_the_weekly_check_repairs_snapshots_directories_and_the_index(self):
        before = {one["id"] for one in self.snapshots()}
        with self.no_retry():
            cached = next(self.pi1.state.glob("data/offsite/cache/*/data")).glob("*/*")
            for file in (*(self.repository / "data" / at.parent.name / at.name for at in cached),
                         next(self.repository.glob("snapshots/*")),
                         next(self.repository.glob("index/*"))):
                if file.exists():
                    flip_file(file)
            (self.pi1.state / "data/offsite/checked").unlink()  # a week
        self.must("offsite", "backup")
        self.restic("check", "--read-data")
        self.assertLess(before, {one["id"] for one in self.snapshots()})
        self.assertTrue(self.pi1.has_event("repairing the off-site repository"))

    def restore_without_photo(self, snapshot):
        (self.home("cloud") / "letter").unlink()
        said = self.refused("without the damaged files", "restore", "cloud",
                            "--snapshot", snapshot)
        self.assertCountEqual(re.findall("Damaged in cloud.0: (.*)", said), ["a: [photo]", "link"])
        self.assertRegex(said, "snapshot before it .* --snapshot [0-9a-f]{8}")
        self.assertCountEqual(os.listdir(self.home("cloud")), ["a", "letter"])

    def test_5_what_no_pi_has_is_listed_and_left_to_the_owner(self):
        older = list_packs(self.repository)
        photo = self.home("cloud") / "a: [photo]"
        photo.write_bytes(os.urandom(3 * MIB))
        (self.home("cloud") / "a").write_text("intact")
        os.link(photo, self.home("cloud") / "link")
        self.must("offsite", "backup")
        snapshot = self.snapshots()[0]["id"]
        flip_file(find_largest(list_packs(self.repository) - older))
        self.restore_without_photo(snapshot)
        self.assertIn(f"{snapshot} lacks files", self.must("offsite", "backup", "--repair").stderr)
        self.says("ssh covey@pi1.local offsite remove damaged")
        self.restore_without_photo(snapshot)
        others = {one["id"] for one in self.snapshots()} - {snapshot}
        self.must("offsite", "remove", "damaged")
        self.assertEqual({one["id"] for one in self.snapshots()}, others)
        self.says("All good")
        self.restic("check", "--read-data")

    def test_5a_a_missing_or_truncated_pack_is_uploaded_again(self):
        for size, damage in ((4, os.unlink), (5, lambda pack: os.truncate(pack, MIB))):
            older = list_packs(self.repository)
            (self.home("cloud") / "film").write_bytes(os.urandom(size * MIB))
            self.must("offsite", "backup")
            snapshot = self.snapshots()[0]["id"]
            damage(find_largest(list_packs(self.repository) - older))
            get = ("data", "export", "cloud", "--file", "film", snapshot,
                   "--to", f"{self.flock.folder}/{size}")
            self.refused("Damaged in cloud.0: film", *get)
            self.must("offsite", "backup", "--repair")
            self.must(*get)
        self.must("offsite", "remove", "damaged")  # their node archives were in those packs
        self.restic("check", "--read-data")

    def test_6_the_present_password_and_place_restore_an_older_snapshot(self):
        earlier = self.snapshots()[0]["id"]
        file = self.flock.folder / "password"
        file.write_text(NEW_PASSWORD + "\n")
        self.restic("key", "passwd", "--new-password-file", file)
        self.flock.push(self.settings(CLUSTER, password="a typing error"))
        self.says("the password does not open")
        self.burn()
        moved = self.repository.rename(self.disk / "moved")
        self.pi1.kill()
        self.must_on_new_card("restore", "--identity", moved, "--state-dir", self.pi1.state,
                              "--snapshot", earlier)
        self.pi1.start()
        self.type("pi1$ agentctl -q node replace pi2 | ssh pi2 agentctl join -")
        eventually(lambda: self.item("cloud").get("state") == "waiting", self.pi1.headline)
        self.refused("--password-file", "restore", "--offsite")
        self.must("offsite", "list", "--password-file", str(file))
        self.must_on_new_card("restore", "--offsite")
        self.assertEqual((self.home("cloud") / "letter").read_text(), "Dear Ann")

    def must_on_new_card(self, *arguments):
        self.flock.must(self.pi1, *map(str, arguments), input=NEW_PASSWORD + "\n")


if __name__ == "__main__":
    flock.main()
