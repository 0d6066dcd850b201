"""Holds up the deletion of a staged folder, as millions of files would."""

import ctypes
import os
import select
import struct
from pathlib import Path

# From linux/fanotify.h.
FAN_CLOEXEC, FAN_CLASS_CONTENT, FAN_MARK_ADD, FAN_ALLOW = 0x1, 0x4, 0x1, 0x1
FAN_OPEN_PERM, FAN_ONDIR = 0x10000, 0x40000000
EVENT = struct.Struct("IBBHQii")  # its last two fields are the descriptor and the process
AT_FDCWD = -100
WAIT_S = 60


class HeldDeletion:
    """Whoever opens @folder after it has moved to data/staging waits until the block ends."""

    def __init__(self, folder: Path) -> None:
        libc = ctypes.CDLL(None, use_errno=True)
        self.group = libc.fanotify_init(FAN_CLOEXEC | FAN_CLASS_CONTENT, os.O_RDONLY)
        mask = ctypes.c_uint64(FAN_OPEN_PERM | FAN_ONDIR)
        if libc.fanotify_mark(self.group, FAN_MARK_ADD, mask, AT_FDCWD, bytes(folder)) != 0:
            raise OSError(ctypes.get_errno(), "fanotify")

    def __enter__(self) -> "HeldDeletion":
        return self

    def __exit__(self, *exception: object) -> None:
        os.close(self.group)  # which allows what still waits

    def await_start(self) -> None:
        while select.select([self.group], [], [], WAIT_S)[0]:
            opened = EVENT.unpack(os.read(self.group, EVENT.size))[-2]
            path = os.readlink(f"/proc/self/fd/{opened}")
            if "/data/staging/" in path:
                os.close(opened)
                return
            os.write(self.group, struct.pack("iI", opened, FAN_ALLOW))
            os.close(opened)
        raise AssertionError("the deletion has not begun")
