"""What the tests of add offsite and restore --sheet share: a USB disk, and a new cluster."""

import hashlib
import os
import re
import shlex
from pathlib import Path

import card_lab
import flock
import restic_key
from app_lab import AppTest, Done
from flock import eventually, fixture, run

LABEL = f"covey{os.getpid()}"


def plug_in_disk(test: AppTest) -> Path:
    """Returns a folder in which the test sees the disk usb:LABEL."""
    image, folder = test.flock.folder / "usb.img", test.flock.folder / "usb"
    folder.mkdir()
    run("mkfs.ext4", "-q", "-L", LABEL, image, "200M")
    run("mount", "-o", "loop", image, folder)
    test.addClassCleanup(run, "umount", "--lazy", folder)
    return folder


def cheapen_key(repository: Path, sheet: str) -> None:
    restic_key.cheapen(repository, re.search(r"^PASSWORD=(.*)", sheet, re.M)[1])


def digest_files(folder: Path) -> set[tuple[Path, str]]:
    return {(path, hashlib.sha256(path.read_bytes()).hexdigest())
            for path in folder.rglob("*") if path.is_file()}


def type_from_manual(test: AppTest, verb: str, **options: object) -> Done:
    """The guide's first command that begins with @verb."""
    guide = (flock.ROOT / "docs/guides/offsite-backups.md").read_text()
    line = re.search(f"ssh covey@pi1.local ({verb}.*)", guide)[1]
    return test.shell(*shlex.split(line.replace("BACKUP", LABEL)), **options)


def rebuild(test: AppTest, names: tuple[str, ...] = ("pi1", "pi2"),
            address: str = "10.77.0.240") -> None:
    """Destroys the cards, and makes a cluster as the README does."""
    test.flock.power_off(*test.flock.pis)
    for pi, name in zip(test.flock.pis, names, strict=True):
        card_lab.eject(pi)
        pi.erase()
        pi.config.write_text(re.sub(r"^node: .*", f"node: {name}", pi.config.read_text()))
        flock.lab("lab_host_up", test.flock.prefix, pi.name)
    test.flock.form()
    test.bootstrap("--yes", "--address", address)
    type(test).address = address
    test.trust_ca()


def diary(name: str, **spec: object) -> dict[str, str | None]:
    """A workload with kept data, which notes each start on an empty folder."""
    script = 'cd; test -e note || echo started empty; touch note; exec sleep infinity'
    return {f"apps/{name}/app.yaml": fixture(name, ["sh", "-c", script], data="keep", **spec)}


def find_note(test: AppTest, name: str) -> Path | None:
    """None unless the diary runs."""
    instance = test.pi1.instances(name).get(f"{name}.0", {})
    if instance.get("state") != "ready":
        return None
    return getattr(test, instance["node"]).state / f"instances/{name}.0/note"


def write_note(test: AppTest, name: str, text: str) -> None:
    eventually(lambda: find_note(test, name), test.pi1.headline).write_text(text)


def read_note(test: AppTest, name: str) -> str | None:
    note = find_note(test, name)
    return note and note.read_text()
