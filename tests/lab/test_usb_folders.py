"""docs/guides/folders.md: apps are given folders that exist. Also an image on a disk, and the
off-site backup of both. The cases build on each other."""

import json
import os
import signal
import subprocess
from unittest import mock

import card_lab
import debian_images as images
import flock
from disk_lab import Disk, DiskTest
from flock import eventually
from link_lab import PLAIN, LinkTest

OWNER = 1234
COMPOSE = """
services:
  web:
    image: "{image}"
    ports: ["80:80"]
    volumes: ["/music/jazz:/usr/share/nginx/html/jazz:ro"]
  tagger:
    image: "{image}"
    user: git
    entrypoint: [sh, -c, "echo tagged >/library/tag; while :; do sleep 9; done"]
    volumes: ["/music:/library"]
    restart: always
    stop_signal: SIGKILL
"""


class UsbFolders(DiskTest):
    inside = LinkTest.inside

    def give(self, app: str, folders: str, pi: str = "pi1", succeeds: bool = True) -> str:
        return self.say("settings", app, "set", f"folders={folders}", pi=pi, succeeds=succeeds)

    def test_1_an_app_reads_and_writes_a_private_folder(self) -> None:
        type(self).disk = self.add_disk(self.pi1, "media")
        type(self).music = music = f"{self.disk.place}/music"
        self.pi1.sh(f"umask 077; mkdir -p {music}/jazz; echo blue >{music}/jazz/song; "
                    f"echo private >{self.disk.place}/diary; chown -R {OWNER}:{OWNER} {music}")
        self.push("player", PLAIN)
        self.assertIn("has no folder", self.give("player", f"{music}s", succeeds=False))
        self.assertIn("not the system's", self.give("player", "/etc", succeeds=False))
        with mock.patch.dict(os.environ, FORCED="allow all push-only player"):
            self.assertIn("only the cluster's owner", self.give("player", music, succeeds=False))

        self.give("player", music, pi="pi2")
        self.assertIs(self.home("player"), self.pi1)
        self.assertEqual(self.inside("player", f"cat {music}/jazz/song"), "blue")
        self.assertIn("Read-only", self.inside("player", f"touch {music}/new"))
        self.assertEqual(self.inside("player", f"ls {self.disk.place}"), "music")
        self.assertIn(f"{music}: read-only, not in the off-site", self.say("status", "player"))

        self.give("player", f"{music}:rw")
        self.assertEqual(self.inside("player", f"touch {music}/new"), "")
        self.assertEqual(self.pi1.sh(f"stat -c %u:%g {music}/new"), f"{OWNER}:{OWNER}")

    def test_2_it_waits_while_the_disk_is_gone(self) -> None:
        self.pi1.sh(f"sync -f {self.music}")
        self.disk.pull_out()
        self.await_text("its disk media is unplugged", "status", "player")
        eventually(lambda: all("player.0" not in dict(pi.processes()) for pi in self.flock.pis),
                   "player still runs")
        self.disk.plug_in(self.pi1)
        self.assertEqual(self.inside("player", f"cat {self.music}/jazz/song"), "blue")
        self.await_all_good()

    def test_3_a_disk_from_windows_gives_folders_and_takes_no_data(self) -> None:
        for kind in ("exfat", "ntfs"):
            disk = self.add_disk(self.pi1, kind.upper(), kind)
            self.assertIn("cannot hold the owners and links",
                          self.say("settings", "player", "set", f"disk={kind}", succeeds=False))
            films = f"{disk.place}/My Films"
            self.pi1.sh(f"mkdir '{films}'; echo {kind} >'{films}/film'")
            self.give("player", f"{films}:rw")
            self.assertEqual(self.inside("player", f"cd '{films}'; cp film copy; cat copy"), kind)
        self.assertEqual(self.inside("player", f"cd '{films}'; touch -t 200001010000 film && "
                                               "chmod 644 film; echo $?"), "0")
        self.assertIn("player uses", self.say("disk", "remove", "ntfs", succeeds=False))

    def test_3b_an_app_waits_for_a_share(self) -> None:
        share = "/media/nas"
        mount = f"mount -t tmpfs tmpfs {share}; mkdir {share}/tv; echo news >{share}/tv/1"
        self.pi1.sh(f"mkdir -p {share}/tv; {mount}")
        self.assertIn("now runs only on pi1", self.give("player", f"{share}/tv"))
        self.assertEqual(self.inside("player", f"cat {share}/tv/1"), "news")
        self.pi1.sh(f"umount --lazy {share}")
        self.await_text("nothing is mounted for", "status", "player")
        self.pi1.sh(mount)
        self.assertEqual(self.inside("player", f"cat {share}/tv/1"), "news")

    def test_3c_a_share_that_does_not_answer_is_named(self) -> None:
        """A FUSE file system whose program is stopped hangs as a NAS does that is switched off."""
        disk = Disk(self.flock, "far", "ntfs")
        self.pi1.sh("mkdir /media/slow")
        server = subprocess.Popen(
            list(map(str, self.pi1.inside("ntfs-3g", "-o", "no_detach", disk.file, "/media/slow"))),
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.addClassCleanup(server.wait)
        self.addClassCleanup(server.kill)
        eventually(lambda: self.pi1.sh("findmnt /media/slow", check=False), "it is not mounted")
        self.give("player", "/media/slow")
        self.await_all_good()
        server.send_signal(signal.SIGSTOP)
        try:
            self.await_text("the folder /media/slow does not answer", "status")
        finally:
            server.send_signal(signal.SIGCONT)
        self.await_all_good()

    def test_3d_a_mounted_disk_that_hangs_is_named(self) -> None:
        """A loop device finishes no write while the file system under it is frozen."""
        below = Disk(self.flock, "below")
        self.pi1.sh(f"""mkdir /media/below /media/own; mount -o loop {below.file} /media/below
                        mkfs.ext4 -q /media/below/disk 20M
                        mount -o loop /media/below/disk /media/own""")
        self.flock.git("pull", "-q", self.pi1.state / "flock.git", "main")
        self.flock.apply({"apps/own/own.yaml": flock.workload(
            "own", ["/bin/sleep", "1d"], requiredMounts=["/media/own"], data="scratch",
            nodeSelector={"covey.dev/node": "pi1"})})
        self.await_all_good()
        with card_lab.held(self.pi1.path("/media/below"), "fsfreeze --freeze .",
                           "fsfreeze --unfreeze ."):
            write = subprocess.Popen(list(map(str, self.pi1.inside(
                "sh", "-c", "echo new >/media/own/file; sync /media/own/file"))))
            self.addCleanup(write.wait)
            self.await_text("the folder /media/own does not answer", "status")
        self.await_all_good()
        self.flock.apply({"apps/own/own.yaml": None})

    def test_4_a_compose_file_mounts_only_what_the_owner_has_given(self) -> None:
        compose = COMPOSE.format(image=self.registry.push("nginx:1", images.nginx()))
        said = self.push("hub", {"compose.yaml": compose}, succeeds=False)
        self.assertIn("settings hub set folders=", said)
        self.pi1.sh(f"chmod -R a+rX {self.music}")
        self.give("hub", f"{self.music}:/music:rw")
        self.push("hub", None)
        self.expect("hub", "/jazz/song", "blue\n")
        eventually(lambda: self.pi1.sh(f"stat -c %u {self.music}/tag", check=False) == str(OWNER),
                   self.pi1.headline)
        self.assertEqual(self.sh("hub", "ls /library /music /media 2>/dev/null; :").split(), [])
        self.say("settings", "hub", "set", "disk=media")
        self.expect("hub", "/jazz/song", "blue\n")
        self.say("destroy", "hub", "--yes")

    def test_5_an_image_has_its_data_on_the_disk(self) -> None:
        self.image("add", "book", self.registry.push("notes:1", images.dropping()))
        self.expect("book", "/", "1")
        self.add("book", "on-the-card")
        self.say("settings", "book", "set", "disk=media", f"folders={self.disk.place}:/all")
        self.expect("book", "/", "1")
        self.add("book", "on-the-disk")
        self.assertEqual(self.notes("book"), ["on-the-card", "on-the-disk"])
        self.assertEqual(self.on_card(self.pi1, "on-the-[cd]"), [])
        self.assertEqual(self.sh("book", "cat /all/diary; ls /all/covey-data"), "private")
        self.assertEqual(self.say("files", "book", "get", "/all/diary").strip(), "private")

    def test_6_both_are_in_the_off_site_backup(self) -> None:
        self.pi1.sh("mkdir /media/far; mount -t tmpfs tmpfs /media/far")
        self.give("player", f"{self.music}:offsite")
        self.say("add", "offsite", "/media/far/covey")
        self.assertIn(f"{self.music}: read-only, in the off-site", self.say("status", "player"))
        self.say("offsite", "backup")
        snapshot = json.loads(self.shell("offsite", "list", "-o", "json").stdout)["items"][-1]["id"]
        self.add("book", "late")
        self.say("restore", "book", snapshot)
        self.expect("book", "/cgi-bin/notes", "on-the-card\non-the-disk\n")

        self.pi1.sh(f"rm -r {self.music}/*")
        self.assertIn("is missing or empty", self.say("offsite", "backup", succeeds=False))
        self.await_text("marked for the off-site backup, which has a problem", "status", "player")
        self.pi1.sh(f"{flock.programs}/agentctl --socket {self.pi1.run}/agent.sock offsite get "
                    f"{self.music}/jazz --to {self.music}/jazz")
        self.assertEqual(self.inside("player", f"cat {self.music}/jazz/song"), "blue")


if __name__ == "__main__":
    flock.main()
