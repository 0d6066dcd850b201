"""tests/bench/images --files: a volume goes into a stopped app and out again, on the app's Pi. The
peer is GNU tar on the same file system, with a sync after it has unpacked."""

import os
import subprocess
import time
from pathlib import Path

import debian_images as images
import test_secret
from image_lab import ImageTest
from report import SMOKE, Report

FILES = 1000 if SMOKE else 100_000
MIB = 1 << 20
DATA_MIB = 1 if SMOKE else 256  # of a file that is four times as long
TAR = ("tar", "--sparse", "--xattrs")
COMPOSE = """
services:
  web: {{image: "{image}", ports: ["8080:80"], volumes: [one:/one, many:/many, sparse:/sparse]}}
volumes: {{one: , many: , sparse: }}
"""


def make_many(folder: Path) -> None:
    for number in range(FILES):
        (folder / str(number // 1000)).mkdir(exist_ok=True)
        (folder / str(number // 1000) / str(number)).write_bytes(os.urandom(1000))


def make_sparse(folder: Path) -> None:
    with (folder / "disk").open("wb") as file:
        for number in range(DATA_MIB):
            file.seek((4 * number + 3) * MIB)
            file.write(os.urandom(MIB))


def make_one(folder: Path) -> None:
    (folder / "note").write_text("one line\n")


def time_command(*command: object, reads: Path | str = os.devnull,
                 writes: Path | str = os.devnull) -> float:
    with open(reads, "rb") as source, open(writes, "wb") as target:
        os.sync()
        began = time.monotonic()
        subprocess.run([str(word) for word in command], stdin=source, stdout=target, check=True)
        return time.monotonic() - began


class FilesBench(ImageTest):
    make = test_secret.Flock  # the lab's cards are too small

    def measure(self, report: Report) -> None:
        image = self.registry.push("box:1", images.Image([images.base()], {"Cmd": ["sh"]}))
        kinds = {"one": (make_one, "one file"),
                 "sparse": (make_sparse, "1 GiB with 768 MiB of holes"),
                 "many": (make_many, "100,000 files of 1 kB")}
        self.shell("stop", "wiki")
        self.shell("settings", "wiki", "set", "nodeSelector={covey.dev/node: pi1}")
        self.push("wiki", {"compose.yaml": COMPOSE.format(image=image)})
        archive, fetched = self.flock.folder / "in.tar", self.flock.folder / "out.tar"
        files = (self.ssh, "covey@pi1", "files", "wiki")
        for name, (make, title) in kinds.items():
            source, target = self.flock.folder / name, self.flock.folder / f"{name}.copy"
            source.mkdir()
            target.mkdir()
            make(source)
            packed = time_command(*TAR, "-cf", "-", "-C", source, ".", writes=archive)
            unpacked = time_command("sh", "-c", '"$@" && sync -f "$0"', target, *TAR, "-xf", "-",
                                    "-C", target, reads=archive)
            put = time_command(*files, "put", f"/{name}/", reads=archive)
            report.add(f"put, {title}", put, "s", peer=unpacked)
            got = time_command(*files, "get", f"/{name}", writes=fetched)
            report.add(f"get, {title}", got, "s", peer=packed)
