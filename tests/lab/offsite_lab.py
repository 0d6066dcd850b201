"""What the tests of off-site backups share: the manual, a disk, and new cards."""

import contextlib
import fcntl
import json
import os
import shlex
import shutil
import signal
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import data_lab
import flock
import restic_key
from flock import ROOT, eventually, run

PASSWORD = "Zwölf Boxkämpfer 'jagen' $Viktor"
BACKUP_S = 300  # for the pause before a retry, and for restic at a low priority


def block(heading: str, number: int = 0) -> str:
    """A code block of the manual after this heading."""
    manual = (ROOT / "docs/reference/offsite.md").read_text()
    return manual.partition(f"\n## {heading}\n")[2].split("```")[1 + 2 * number].partition("\n")[2]


def flip(content: bytes) -> bytes:
    """Flips one bit in the middle."""
    middle = len(content) // 2
    return content[:middle] + bytes([content[middle] ^ 1]) + content[middle + 1:]


def flip_file(path: Path) -> None:
    path.write_bytes(flip(path.read_bytes()))


def list_packs(repository: Path) -> set[Path]:
    return set(repository.glob("data/*/*"))


def find_largest(packs: set[Path]) -> Path:
    return max(packs, key=lambda pack: pack.stat().st_size)


def flip_largest_pack(repository: Path) -> None:
    flip_file(find_largest(list_packs(repository)))


def prepare_sshd(folder: Path) -> list[str | Path]:
    """Returns the command of an SFTP server for the client's network. folder/key logs in."""
    folder.mkdir()
    for name in ("host", "user"):
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", folder / name)
    (folder / "key").write_bytes((folder / "user").read_bytes().replace(b"\n", b"\r\n"))
    (folder / "config").write_text(
        f"ListenAddress {flock.ADDRESS['client']}:2222\nHostKey {folder}/host\nPidFile none\n"
        f"AuthorizedKeysFile {folder}/user.pub\nStrictModes no\nSubsystem sftp internal-sftp\n"
        + flock.SSH_KEX)
    os.makedirs("/run/sshd", exist_ok=True)
    return ["/usr/sbin/sshd", "-D", "-f", folder / "config"]


class OffsiteTest(data_lab.DataTest):
    """self.disk stands for /media/usb."""

    @classmethod
    def mount_disk(cls) -> None:
        cls.stick, cls.disk = cls.flock.folder / "stick", cls.flock.folder / "media usb"
        cls.stick.mkdir()
        cls.disk.mkdir()
        run("mount", "-t", "tmpfs", "tmpfs", cls.stick)
        cls.addClassCleanup(run, "umount", "--lazy", cls.disk, cls.stick, check=False)
        cls.plug_in()

    @classmethod
    def plug_in(cls) -> None:
        run("mount", "--bind", cls.stick, cls.disk)

    @classmethod
    def settings(cls, cluster: str, *options: str, repository: str = "",
                 password: str = PASSWORD) -> dict[str, str]:
        """The files of the manual's setup."""
        command, _, path = block("Set it up in a clone").splitlines()[1].partition(" > ")
        words = command.partition(" agentctl ")[2].split()
        secret = cls.flock.must(cls.pi1, *words, *options, input=password + "\r\n")
        spec = block("Set it up in a clone", 1).replace(
            "/media/usb/covey", repository or f"{cls.disk}/covey")
        spec += "    schedule: '0 0 29 2 *'\n"  # the time of day must not matter
        return {path: secret.stdout, "cluster.yaml": cluster.replace("spec:\n", spec)}

    def follow(self, lines: str) -> str:
        """Types lines of the manual, and answers the question for the password."""
        printed = ""
        for line in lines.replace("/media/usb", shlex.quote(str(self.disk))).splitlines():
            if line.endswith("systemctl stop agentd"):
                self.pi1.kill(signal.SIGTERM)
            elif line.endswith("systemctl start agentd"):
                self.pi1.start()
            elif " restore --identity " in line:
                printed += self.flock.must(self.pi1, *shlex.split(line)[3:], "--state-dir",
                                           str(self.pi1.state), input=PASSWORD + "\n").stdout
            else:
                printed += self.type(line)
        return printed

    def home(self, name: str) -> Path:
        return self.kept(name).state / f"instances/{name}.0"

    def says(self, words: str) -> None:
        eventually(lambda: words in self.pi2.headline(), self.pi2.headline, BACKUP_S)

    def on_pi1(self, *arguments: str | Path, check: bool = True,
               **variables: str) -> subprocess.CompletedProcess:
        """Runs agentctl in pi1's network."""
        return run(*self.pi1.inside(flock.programs / "agentctl", "--socket",
                                    self.pi1.run / "agent.sock", *arguments),
                   check=check, input="", env={**os.environ, **variables})

    def fetch(self, name: str, path: str, *version: str) -> str:
        return self.on_pi1("data", "export", name, "--file", path, *version, "--to", "-").stdout

    def check_repair(self, name: str, damage: Callable[[], None]) -> None:
        """@damage hits the largest pack. It has a photo that the Pi still has, and a letter that
        only the snapshot has."""
        photo, letter = os.urandom(1 << 20).hex(), os.urandom(8).hex()
        (self.home(name) / "photo").write_text(photo)
        (self.home(name) / "letter").write_text(letter)
        self.on_pi1("offsite", "backup")
        listed = self.on_pi1("offsite", "-o", "json").stdout
        snapshot = json.loads(listed)["items"][0]["id"]
        (self.home(name) / "letter").unlink()
        damage()
        self.assertIn("files are damaged", self.on_pi1("offsite", "backup", "--repair").stderr)
        self.assertEqual(self.fetch(name, "letter", snapshot), letter)
        self.assertTrue(self.fetch(name, "photo", snapshot) == photo)
        self.says("All good")

    def snapshots(self) -> list[dict]:
        return self.pi1.items("offsite")

    def backed_up(self, times: int = 1) -> None:
        """Waits until pi1 has reported so many complete backups."""
        eventually(lambda: len(self.pi1.has_event("off-site backup is complete")) >= times,
                   self.pi1.headline, BACKUP_S)

    @contextlib.contextmanager
    def no_retry(self) -> Iterator[None]:
        """A failed backup may be retried at any time, but it waits for this lock."""
        lock = os.open(self.pi1.state / "data/offsite", os.O_RDONLY)
        try:
            fcntl.flock(lock, fcntl.LOCK_EX)
            yield
        finally:
            os.close(lock)

    def cheapen_key(self, repository: Path) -> None:
        with self.no_retry():
            restic_key.cheapen(repository, PASSWORD)

    def burn(self) -> None:
        """Destroys both cards, and boots two new ones."""
        for pi in self.flock.pis:
            self.power_off(pi)
            shutil.rmtree(pi.state)
        for pi in self.flock.pis:
            self.power_on(pi)
