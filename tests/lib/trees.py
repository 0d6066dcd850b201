"""Folders with all that a tar archive can carry, and their descriptions. It needs root."""

import hashlib
import os
import random
import stat
import struct
from pathlib import Path

NAMES = ["plain", "two words", "-option", "back\\slash", "new\nline", "grüße", "*", ".hidden",
         os.fsdecode(b"latin\xe9"), "long" * 50]
OWNERS = [0, 33, 999, 1000, 65534]
HOLE = 8 << 20
# The user 33 may read. Each entry is a tag, its permissions and an id (linux/posix_acl_xattr.h).
ACL = struct.pack("<I" + "HHi" * 5, 2, 1, 6, -1, 2, 4, 33, 4, 0, -1, 16, 4, -1, 32, 0, -1)


def make(top: Path, seed: int, count: int = 40) -> None:
    chance = random.Random(seed)
    top.mkdir(parents=True, exist_ok=True)
    folders, files, made = [top], [], [top]
    for number in range(count):
        path = chance.choice(folders) / f"{chance.choice(NAMES)}{number}"
        kind = ["file", "folder", "link", "hard", "holes", "fifo", "empty"][number % 7]
        if kind == "folder":
            path.mkdir()
            folders.append(path)
        elif kind == "link":
            path.symlink_to(chance.choice(["../up", "/etc/passwd", "0/beside/.", "."]))
        elif kind == "hard":
            os.link(chance.choice(files), path)
        elif kind == "fifo":
            os.mkfifo(path)
        else:
            with path.open("wb") as file:
                file.seek(HOLE if kind == "holes" else 0)
                file.write(chance.randbytes(0 if kind == "empty" else chance.randrange(1, 9000)))
            files.append(path)
        made.append(path)
    for path in made:
        os.lchown(path, chance.choice(OWNERS), chance.choice(OWNERS))
        if not path.is_symlink():
            path.chmod(chance.choice([0o700, 0o555, 0o2775, 0o1777] if path.is_dir()
                                     else [0o600, 0o444, 0o666, 0o755]))
        if path in folders or path in files:
            os.setxattr(path, "user.note", chance.randbytes(8))
        os.utime(path, ns=(0, chance.randrange(10**18, 16 * 10**17)), follow_symlinks=False)
    os.setxattr(files[0], "system.posix_acl_access", ACL)


def describe(top: Path) -> dict[str, tuple]:
    """An owner is the one that a container sees."""
    found = {}
    for path in [top, *top.rglob("*")]:
        info = path.lstat()
        content: object = os.readlink(path) if path.is_symlink() else None
        if stat.S_ISREG(info.st_mode):
            content = (hashlib.sha256(path.read_bytes()).hexdigest(), info.st_nlink,
                       "holes" if info.st_blocks * 512 < info.st_size else "")
        names = os.listxattr(path, follow_symlinks=False)
        attributes = {name: name.startswith("user.") and os.getxattr(path, name) for name in names}
        found[str(path.relative_to(top))] = (stat.filemode(info.st_mode), info.st_uid % 65536,
                                             info.st_gid % 65536, info.st_mtime_ns, content,
                                             attributes)
    return found
