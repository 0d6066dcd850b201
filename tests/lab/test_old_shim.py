"""Workloads under shims of release b555b41, which outlive an upgrade.

At the word of that release's agent such a shim keeps a process ready for the next run, and waits a
second for the word to begin it when the workload has ended. This agent knows no such word: what it
starts anew may not wait for it. Here the shim is built to wait for a day, so nothing is timed.
"""

import os
import re
import shutil
import signal
import socket
import subprocess
from pathlib import Path

import flock
from flock import ROOT, eventually

RELEASE = "b555b41"
# Root, because that shim can neither add a user to /etc/passwd nor hide other workloads.
FILES = {"cluster.yaml": flock.OLD_DEFAULTS,
         "apps/x/old.yaml": flock.workload("old", ["/bin/sleep", "1000000"], user="root",
                                           nodeSelector={"disk": "ssd"})}


def build(folder: Path) -> None:
    """agent-shim of that release, from this repository's history."""
    archive = subprocess.run(["git", "-C", ROOT, "archive", RELEASE, "agent/shim", "proto/base"],
                             stdout=subprocess.PIPE, check=True)
    folder.mkdir()
    subprocess.run(["tar", "-x", "-C", folder], input=archive.stdout, check=True)
    header = folder / "agent/shim/shim.h"
    text, count = re.subn(r"(?<=#define SHIM_NEXT_MS) +1000", " 86400000", header.read_text())
    assert count == 1
    header.write_text(text)
    sources = [str(p) for part in ("agent/shim", "proto/base") for p in (folder / part).glob("*.c")]
    subprocess.run(["cc", "-std=c11", "-D_GNU_SOURCE", "-D_FILE_OFFSET_BITS=64",
                    f'-DCOVEY_VERSION="{RELEASE}"', f"-I{folder}", *sources, "-o",
                    folder / "agent-shim"], check=True)


class OldShim(flock.FlockTest):
    @classmethod
    def prepare(cls):
        folder = cls.flock.folder / "old"
        build(folder)
        shutil.copy(flock.programs / "agentd", folder)
        for name in ("agent-seccomp", "agentctl"):
            (folder / name).symlink_to(flock.programs / name)
        # An agentd starts the shims that lie beside it.
        cls.flock.must(cls.pi1, "--timeout", "60", "upgrade", folder / "agentd")
        cls.flock.apply(FILES)

    def prepare_next(self, name: str) -> dict[str, str]:
        """What the agent of that release asked for; returns the shim's record once it is so."""
        folder = self.pi1.run / "shim" / name
        words = ("version=covey-shim-spec 2", f"instance={name}", f"dir={folder}", "stop_signal=15",
                 "arg=/bin/sleep", "arg=1000000")
        spec = os.memfd_create("spec")
        os.write(spec, b"".join(word.encode() + b"\0" for word in words))
        with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as shim:
            shim.settimeout(flock.WAIT_S)
            shim.connect(str(folder / "sock"))
            socket.send_fds(shim, [b"covey-shim 1\nrequest=prepare\nticket=7\n"], [spec])
            os.close(spec)
            while True:
                record = shim.recv(4096).decode()
                if "\nstandby=7\n" in record:
                    return dict(line.split("=", 1) for line in record.splitlines()[1:])

    def test_the_next_agent_lets_it_wait_for_nothing(self):
        before = int(self.prepare_next("old.0")["pid"])
        self.pi1.kill()
        self.pi1.start()
        self.flock.settle()
        os.kill(before, signal.SIGKILL)
        eventually(lambda: dict(self.pi1.processes()).get("old.0", before) != before,
                   "old.0 is not back")


if __name__ == "__main__":
    if subprocess.run(["git", "-C", ROOT, "cat-file", "-e", RELEASE], check=False).returncode != 0:
        print(f"SKIP: it builds agent-shim of release {RELEASE}, which needs a full clone"
              " (git fetch --unshallow)")
        raise SystemExit(77)
    flock.main()
