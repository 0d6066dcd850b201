"""The build's programs, at a path that every user can reach."""

import atexit
import subprocess
import tempfile
from pathlib import Path


def for_every_user(folder):
    """@folder, or a bind mount of it if only root gets there (a clone in /root): workloads run as
    users of their own, who have to reach their programs. A copy would be 300 MB for each test."""
    if all(path.stat().st_mode & 0o001 for path in [folder, *folder.parents]):
        return folder
    reachable = Path(tempfile.mkdtemp(prefix="covey-programs-"))
    atexit.register(reachable.rmdir)
    subprocess.run(["mount", "--bind", "--read-only", folder, reachable], check=True)
    atexit.register(subprocess.run, ["umount", "--lazy", reachable], check=True)
    return reachable
