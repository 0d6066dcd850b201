"""Pis with loop devices as USB disks. Each has its own /dev/disk and /media for one boot."""

import subprocess
import uuid
from pathlib import Path

import card_lab
import flock
import image_lab
from flock import eventually, run

# A systemd of this machine must not mount anything for a Pi.
BOOT = """mkdir -p /dev/disk; mount --bind udev /dev/disk; mount -t tmpfs -o mode=755 tmpfs /media
[ ! -d /run/systemd ] || mount -t tmpfs tmpfs /run/systemd
mount --make-rshared /; echo ready; exec cat"""
FORMATS = {"ext4": ["mkfs.ext4", "-q", "-E", "lazy_itable_init=0,lazy_journal_init=0", "-L"],
           "exfat": ["mkfs.exfat", "-L"], "ntfs": ["mkfs.ntfs", "-q", "-f", "-F", "-L"]}


class Pi(flock.Pi):
    holder: subprocess.Popen[str] | None = None  # of its mount namespace

    def boot(self) -> None:
        for links in ("by-uuid", "by-label"):
            (self.folder / "udev" / links).mkdir(parents=True, exist_ok=True)
        self.holder = subprocess.Popen(["unshare", "--mount", "sh", "-ec", BOOT], cwd=self.folder,
                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        assert self.holder.stdout.readline() == "ready\n"
        (self.folder / "holder").write_text(str(self.holder.pid))

    def halt(self) -> None:
        if self.holder is not None:
            self.holder.communicate()
        self.holder = None

    def inside(self, *command: object) -> list:
        if self.holder is None:
            self.boot()
        return super().inside("nsenter", f"--mount=/proc/{self.holder.pid}/ns/mnt", "--", *command)

    def sh(self, script: str, check: bool = True) -> str:
        return run(*self.inside("sh", "-ec", script), check=check).stdout.strip()

    def path(self, inside: str) -> Path:
        return Path(f"/proc/{self.holder.pid}/root{inside}")

    def disk(self, name: str) -> dict:
        return next((disk for disk in self.status().get("disks", []) if disk["name"] == name), {})


class Disk:
    def __init__(self, cluster: "Flock", label: str, kind: str = "ext4",
                 size: str = "600M") -> None:
        self.label, self.kind = label, kind
        self.name = label.lower().replace(" ", "-")
        self.place = f"/media/covey/{self.name}"
        self.file = cluster.folder / f"disk-{uuid.uuid4()}"
        self.pi: Pi | None = None
        self.device = ""
        run("truncate", "--size", size, self.file)
        run(*FORMATS[kind], label, self.file)
        self.uuid = run("blkid", "-p", "-s", "UUID", "-o", "value", self.file).stdout.strip()
        cluster.disks.append(self)

    def links(self) -> list[Path]:
        udev = self.pi.folder / "udev"
        return [udev / "by-uuid" / self.uuid, udev / "by-label" / self.label.replace(" ", r"\x20")]

    def attach(self) -> str:
        return run("losetup", "--find", "--show", self.file).stdout.strip()

    def plug_in(self, pi: Pi, unlike: str = "") -> "Disk":
        """It gets another device than @unlike."""
        self.pi = pi
        self.device = self.attach()
        if self.device == unlike:
            self.device = self.attach()
            run("losetup", "--detach", unlike)
        for link in self.links():
            link.symlink_to(self.device)
        return self

    def pull_out(self) -> None:
        """What is not synced is lost. The file is copied, as in card_lab.take_snapshot."""
        if self.pi.holder is not None and self.kind == "ext4":
            top = self.pi.path(self.place)
            if self.pi.sh(f"findmnt -no SOURCE {self.place}", check=False) == self.device:
                card_lab.shut_down(top)
        for link in self.links():
            link.unlink()
        run("cp", "--sparse=always", self.file, self.file.with_suffix(".new"))
        self.file.with_suffix(".new").rename(self.file)
        run("losetup", "--detach", self.device)
        self.pi = None

    def make_read_only(self) -> None:
        Path("/sys/fs/ext4", Path(self.device).name, "trigger_fs_error").write_text("a test")


class Flock(image_lab.Flock):
    make_pi = Pi

    def __init__(self, found: bool = True) -> None:
        self.disks: list[Disk] = []
        super().__init__(found)

    def power_off(self, *pis: Pi) -> None:
        plugged = [(disk, disk.pi) for disk in self.disks if disk.pi in pis]
        self.freeze(pis)
        for disk, _ in plugged:
            disk.pull_out()
        super().power_off(*pis)
        for pi in pis:
            pi.halt()
        for disk, pi in plugged:
            disk.plug_in(pi)

    def down(self) -> None:
        for disk in self.disks:
            if disk.pi is not None:
                disk.pull_out()
        super().down()
        for pi in self.pis:
            pi.halt()


class DiskTest(image_lab.ImageTest):
    make = Flock

    @classmethod
    def set_up_cluster(cls) -> None:
        super().set_up_cluster()
        enter = "nsenter --mount=/proc/$(cat ../holder)/ns/mnt --wdns=$PWD "
        cls.ssh.write_text(cls.ssh.read_text().replace("nsenter ", enter))

    def say(self, *words: str, pi: str = "pi1", succeeds: bool = True) -> str:
        done = self.shell(*words, pi=pi, check=False, input="")
        self.assertEqual(done.returncode == 0, succeeds, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def add_disk(self, pi: Pi, label: str, kind: str = "ext4") -> Disk:
        disk = Disk(self.flock, label, kind).plug_in(pi)
        self.assertIn(f"is mounted at {disk.place}", self.say("disk", "add", label, pi=pi.name))
        return disk

    def await_text(self, text: str, *words: str, pi: str = "pi1") -> str:
        def read() -> str:
            return self.shell(*words, pi=pi, check=False, input="").stdout

        return eventually(lambda: text in (said := read()) and said, read, 2 * flock.WAIT_S)

    def await_current(self, app: str, holder: Pi, path: str) -> None:
        """Until the current copy is up to date, and has the file @path."""
        def find() -> dict:
            return next((folder for folder in holder.status().get("data", [])
                         if folder["instance"] == f"{app}.0"), {}).get("currentCopy", {})

        def has_file() -> bool:
            return holder.sh(f"""cd {holder.state}; cd disks/{app} || :; cd data/current/{app}.0
                ls "$(awk '{{print $8 ? "b" : "a"}}' info)/{path}" """, check=False) != ""

        eventually(lambda: find().get("behindSeconds") == 0 and has_file(), find, 4 * flock.WAIT_S)

    def on_card(self, pi: Pi, word: str) -> list[str]:
        """The files of the card's folders and copies that have @word."""
        return run("grep", "-rls", word, pi.state / "instances", pi.state / "data",
                   check=False).stdout.split()
