"""Off-site backups to a disk and to an SFTP server: what goes wrong, and what is refused."""

import contextlib
import fcntl
import json
import os
import shlex
import shutil
import sqlite3
import subprocess
import time

import flock
import offsite_lab
from flock import ADDRESS, CLUSTER, eventually, fixture, run
from offsite_lab import BACKUP_S, PASSWORD

APPS = {
    f"apps/{name}/app.yaml": fixture(name, ["sleep", "1d"], data="keep", nodeSelector={"disk": on})
    for name, on in (("plain", "ssd"), ("books", "ssd"), ("far", "sd"))
}


class Offsite(offsite_lab.OffsiteTest):
    """One after the other."""


    @classmethod
    def prepare(cls):
        cls.mount_disk()
        cls.flock.apply({"cluster.yaml": CLUSTER, **APPS})

    def test_1_bad_settings_are_refused(self):
        good = self.settings(CLUSTER)
        for old, new, words in (
            (f"{self.disk}/covey", "media/usb", "expected a folder on a disk"),
            (f"{self.disk}/covey", "sftp:-oProxyCommand=true:x", "expected a folder on a disk"),
            (f"{self.disk}/covey", "sftp:ann@nas:covey", "has no key ssh-key"),
            (f"{self.disk}/covey", "s3:https://nas/covey", "has no key AWS_ACCESS_KEY_ID"),
            ("secret: offsite", "secret: other", "no SealedSecret other"),
            ("0 0 29 2 *", "nightly", "spec.offsite.schedule"),
        ):
            self.flock.write({**good, "cluster.yaml": good["cluster.yaml"].replace(old, new)})
            self.refused(words, "validate", str(self.flock.desired))
            self.flock.git("reset", "-q", "--hard", "HEAD^")
        self.refused("has no spec.offsite", "offsite", "backup")

    def test_2_a_missing_disk_is_no_empty_folder(self):
        (self.home("plain") / "file").write_text("first")
        (self.home("far") / "file").write_text("far away")
        run("umount", self.disk)
        self.flock.push(self.settings(CLUSTER))
        self.says("no disk is mounted")
        self.assertNotIn("All good", self.pi2.headline())
        self.must("--timeout", "60", "wait", "healthy")
        eventually(lambda: "OffsiteBackupFailed" in self.pi2.ctl("alerts").stdout, "no alert")
        self.refused("no disk is mounted", "offsite", "backup", "--new")
        self.refused("Is its disk mounted", "offsite")
        self.assertEqual(list(self.disk.iterdir()), [])
        self.plug_in()
        self.backed_up()
        self.cheapen_key(self.disk / "covey")
        self.says("All good")

    def test_3_only_root_on_the_key_holder(self):
        self.assertIn("does not make the off-site", self.pi2.ctl("offsite", "backup").stderr)
        run("umount", self.disk)
        self.addCleanup(self.plug_in)
        self.assertIn("pi1 makes the backups", self.pi2.ctl("offsite").stderr)
        group = (self.pi1.run / "agent.sock").stat().st_gid
        user = {"user": "nobody", "group": group}
        self.assertIn("Is its disk mounted", self.pi1.ctl("offsite", **user).stderr)
        for words in (["--password-file", "password"], ["list", str(self.disk)]):
            self.assertIn("only root", self.pi1.ctl("offsite", *words, **user).stderr)

    def test_4_an_earlier_snapshot_sets_the_folder_aside(self):
        with contextlib.closing(sqlite3.connect(self.home("books") / "db")) as db:
            db.executescript("pragma journal_mode=wal; create table t(x); insert into t values(7)")
            self.must("offsite", "backup")
        snapshot = self.snapshots()[0]["id"]
        stored = b"".join(path.read_bytes() for path in self.disk.rglob("*") if path.is_file())
        self.assertNotIn(b"far away", stored)
        (self.home("plain") / "file").write_text("second")
        self.refused(f"--snapshot {snapshot}", "restore", "plain", "--offsite")
        self.refused("no snapshot 0bad", "restore", "plain", "--snapshot", "0bad")
        for name in ("plain", "books", "far"):
            self.must("restore", name, "--snapshot", snapshot)
        self.assertEqual((self.home("plain") / "file").read_text(), "first")
        aside = self.pi1.state.glob("data/aside/plain.0/*/file")
        self.assertEqual([path.read_text() for path in aside], ["second"])
        self.assertEqual((self.home("far") / "file").read_text(), "far away")
        self.assertEqual(os.listdir(self.home("books")), ["db"], "it is a snapshot, without a WAL")
        with contextlib.closing(sqlite3.connect(self.home("books") / "db")) as db:
            self.assertEqual(db.execute("select x from t").fetchall(), [(7,)])

    def test_5_recover_overwrites_nothing(self):
        card = self.flock.folder / "card"
        recover = ("restore", "--identity", f"{self.disk}/covey")
        self.refused("is in a cluster", *recover)
        recover += ("--state-dir", str(card))
        self.assertIn("password does not open", self.pi1.ctl(*recover, input="wrong\n").stderr)
        card.mkdir(exist_ok=True)
        lock = os.open(card, os.O_RDONLY)
        self.addCleanup(os.close, lock)
        fcntl.flock(lock, fcntl.LOCK_EX)
        self.assertIn("another command", self.pi1.ctl(*recover, input=PASSWORD).stderr)
        (card / "instances/db.0").mkdir(parents=True)
        self.refused("has data, so nothing was changed", *recover)
        self.assertEqual(os.listdir(card), ["instances"])

    def test_5a_old_snapshots_of_this_cluster_are_thinned_out(self):
        own = self.snapshots()[0]["cluster"]
        day = time.strftime("%Y-%m-%d", time.gmtime(time.time() - 5 * 86400))
        restic = ("restic", "--no-cache", "-r", self.disk / "covey")
        env = {**os.environ, "RESTIC_PASSWORD": PASSWORD, "TZ": "UTC"}
        # restic thins out snapshots with the same paths, and newer versions keep the oldest too.
        paths = json.loads(run(*restic, "snapshots", "--json", env=env).stdout)[0]["paths"]
        script = f'mount -t tmpfs tmpfs /run && mkdir -p {shlex.join(paths)} && exec "$@"'
        for host, hour in ((own, 10), (own, 11), (own, 12), ("another", 11)):
            run("unshare", "--mount", "sh", "-c", script, "sh", *restic, "backup", "--host", host,
                "--tag", "covey", "--time", f"{day} {hour}:00:00", *paths, env=env)
        recent = {one["id"] for one in self.snapshots() if not one["time"].startswith(day)}
        (self.pi1.state / "data/offsite/checked").unlink()  # a week
        self.must("offsite", "backup")
        left = self.snapshots()
        old = {(one["cluster"], one["time"][11:13]) for one in left if one["time"].startswith(day)}
        self.assertEqual(old - {(own, "10")}, {(own, "12"), ("another", "11")})
        self.assertLess(recent, {one["id"] for one in left})

    def test_5b_a_backup_that_hangs_becomes_overdue(self):
        folder = self.pi1.state / "data/offsite"
        lock = os.open(folder, os.O_RDONLY)
        try:
            fcntl.flock(lock, fcntl.LOCK_EX)
            self.pi1.kill()
            long_ago = int(time.time()) - 5 * 366 * 86400  # the schedule is 29 February
            (folder / "last").write_text(f"{long_ago} {self.disk}/covey\n")
            self.pi1.start()
            self.says("the off-site backup is overdue")
            eventually(lambda: "OffsiteBackupFailed" in self.pi2.ctl("alerts").stdout, "no alert")
        finally:
            os.close(lock)
        self.says("All good")

    def test_5c_damage_is_repaired(self):
        self.check_repair("plain", lambda: offsite_lab.flip_largest_pack(self.disk / "covey"))

    def test_5d_damage_that_a_fetch_finds_is_repaired_by_the_next_backup(self):
        (self.home("plain") / "film").write_bytes(os.urandom(4 << 20))
        self.must("offsite", "backup")
        get = ("data", "export", "plain", "--file", "film", self.snapshots()[0]["id"], "--to",
               f"{self.flock.folder}/film")
        offsite_lab.flip_largest_pack(self.disk / "covey")
        self.refused("agentctl offsite backup --repair", *get)
        self.says("the off-site repository is damaged")
        self.must("offsite", "backup")
        self.must(*get)
        self.says("All good")

    def test_5e_an_older_copy_does_not_hide_a_newer_one(self):
        def back_up() -> str:
            self.kept("cache")
            made = self.must("data", "backup", "cache", "-o", "json")
            return json.loads(made.stdout)["copy"]["id"]

        self.flock.push({"apps/cache/app.yaml": fixture(
            "cache", ["sh", "-c", "date > $HOME/file; exec sleep 1d"], data="keep",
            nodeSelector={"disk": "ssd"},
            backup={"stop": True, "schedule": "0 0 29 2 *", "verify": {"suspend": True}})})
        back_up()
        newest = back_up()
        self.must("offsite", "backup")
        self.must("data", "remove", "cache", newest, "--yes")
        self.refused("cache.0 is left out", "offsite", "backup")
        self.assertNotIn("cache.0", self.snapshots()[0]["data"])
        with self.no_retry():
            self.must("restore", "cache", "--empty")
            folder = self.item("cache")["folder"]
            eventually(lambda: folder in [i["folder"] for i in self.pi2.items("data")],
                       "pi2, which takes the copy, does not know the new folder")
            newest = back_up()
            export = self.must("data", "export", "cache", "--to", str(self.flock.folder))
        self.assertIn(f"Exporting {newest}", export.stderr)

    def test_5f_forget_has_room_after_a_backup_to_a_full_disk(self):
        def fill() -> None:
            with self.no_retry():
                run("dd", "if=/dev/zero", f"of={self.disk}/filler", "bs=4k", "oflag=append",
                    "conv=notrunc", check=False)

        self.must("offsite", "backup")  # ends the retries, whose failure would make room
        run("mount", "-o", "remount,size=64m", self.stick)
        fill()
        self.refused("no space left", "offsite", "backup")
        fill()
        self.must("offsite", "remove", self.snapshots()[0]["id"])
        (self.disk / "filler").unlink()
        self.must("offsite", "backup")

    def test_6_an_empty_disk_is_reported(self):
        with self.no_retry():  # a running restic would create the folder again
            shutil.move(self.disk / "covey", self.disk / "damaged")
        self.refused("the repository is gone", "offsite", "backup")
        self.assertFalse((self.disk / "covey").exists())
        self.must("offsite", "backup", "--new")
        self.says("All good")

    def test_7_sftp(self):
        folder = self.flock.folder / "sftp"
        sshd = offsite_lab.prepare_sshd(folder)
        repository = f"sftp://root@{ADDRESS['client']}:2222/{folder}/covey"
        self.flock.push(self.settings(CLUSTER, "--from-file", f"ssh-key={folder}/key",
                                      repository=repository))
        self.says("Connection refused")
        server = subprocess.Popen(["nsenter", f"--net=/run/netns/{self.flock.prefix}-client",
                                   *sshd])
        self.addCleanup(server.wait)
        self.addCleanup(server.terminate)
        eventually(lambda: list(folder.glob("covey/snapshots/*")), self.pi1.headline, BACKUP_S)
        self.says("All good")
        (folder / "key").write_text("\n" + (folder / "key").read_text().replace("\n", " \r"))
        card = self.flock.folder / "new card"
        run(*self.pi1.inside(flock.programs / "agentctl", "--socket", card / "none", "restore",
                             "--identity", repository, "--ssh-key", folder / "key",
                             "--state-dir", card), input=PASSWORD)
        for name in ("cluster.key", "identity.key", "data/claims"):
            self.assertEqual((card / name).read_bytes(), (self.pi1.state / name).read_bytes())

    def test_8_a_secret_that_the_backup_cannot_open(self):
        secret = self.pi1.ctl("secret", "seal", "own", "key", "--node", "pi2", input="x")
        self.flock.push({"apps/far/secret.yaml": secret.stdout})
        self.says("cannot open the secret own")
        self.flock.push({"cluster.yaml": CLUSTER})
        self.says("All good")


if __name__ == "__main__":
    flock.main()
