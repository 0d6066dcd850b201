"""A copy of this machine's files and a network, in namespaces of their own: what a test
installs and changes there is gone with it. wlan0 has 10.77.0.11; no packet gets out."""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
INSIDE = "COVEY_OWN_COPY"
# The copy lives in memory, and ends with its last process.
ENTER = """set -e
mount -t tmpfs covey-copy /mnt
mkdir /mnt/up /mnt/work /mnt/new
mount -t overlay -o lowerdir=/,upperdir=/mnt/up,workdir=/mnt/work overlay /mnt/new
mount -t proc proc /mnt/new/proc
mount --rbind /dev /mnt/new/dev
mount -t sysfs sys /mnt/new/sys
mount -t tmpfs tmpfs /mnt/new/run
mkdir -p /mnt/new/var/cache/covey
mount -t tmpfs -o size=2g,mode=755 cache /mnt/new/var/cache/covey # from-source.sh checks the room
# Each run of apt would read this machine's package lists, and each login its shell settings.
mount -t tmpfs -o mode=755 lists /mnt/new/var/lib/apt/lists
rm -f /mnt/new/root/.bashrc
# The packages under test ask no questions, and nobody searches their manuals.
rm -f /mnt/new/etc/apt/apt.conf.d/70debconf /mnt/new/var/lib/man-db/auto-update
for folder in "$1" "$2"; do
    mkdir -p "/mnt/new/$folder"
    mount --bind "$folder" "/mnt/new/$folder"
done
ip link set lo up
ip link add wlan0 type veth peer name ap0
ip link set ap0 up
ip link set wlan0 up
ip address add 10.77.0.11/24 dev wlan0
ip route add default dev wlan0
shift 2
exec chroot /mnt/new "$@"
"""


def enter(program: str, build: Path) -> None:
    """Runs the test program again inside; returns there."""
    if INSIDE in os.environ:
        return
    os.execvp("unshare", ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child",
                          "sh", "-c", ENTER, "sh", str(ROOT), str(build), "/usr/bin/env",
                          f"{INSIDE}=1", "/usr/bin/python3", "-B", os.path.abspath(program),
                          str(build), *sys.argv[1:]])


def run(*command: object, check: bool = True, **options: object) -> subprocess.CompletedProcess:
    result = subprocess.run([str(c) for c in command], capture_output=True, text=True, check=False,
                            **options)
    if check and result.returncode != 0:
        raise AssertionError(f"{' '.join(map(str, command))}: {result.stdout}{result.stderr}")
    return result


def commit_source(folder: Path, build: str) -> None:
    """A clone of Covey as Windows may leave it, with CRLF and no executable bits. The shell command
    @build stands for the compiler, which tests/systemd/cards-from-source runs."""
    scripts = {name: (ROOT / "provisioning" / name).read_text()
               for name in ("setup.sh", "checksums.sh", "others/from-source.sh")}
    scripts["packages.sh"] = "#!/bin/sh\n[ ! -e /root/offline ]\n"
    scripts["package.sh"] = f"#!/bin/sh\nset -e\nmkdir -p build/packages\n{build}\n"
    (folder / "provisioning/others").mkdir(parents=True, exist_ok=True)
    for name, text in scripts.items():
        (folder / "provisioning" / name).write_text(text, newline="\r\n")
    run("sh", "-ec", "git init -q; git add provisioning; "
        "git -c user.name=ann -c user.email=ann@home commit -qm source", cwd=folder)


def make_package(build: Path, folder: Path, version: str, *fields: str,
                 started: str = "#DEBHELPER#") -> None:
    """As provisioning/package.sh names it, with the scripts that run at its installation. @started
    stands for what debhelper puts there."""
    with tempfile.TemporaryDirectory() as scratch:
        tree = Path(scratch)
        control, programs = tree / "DEBIAN", tree / "usr/libexec/covey"
        for made in (tree / "usr/bin", programs, control):
            made.mkdir(parents=True)
        tree.chmod(0o755)
        # Without debugging information, which apt and dpkg would hash at each installation.
        run("install", "--strip", build / "bin/agentctl", tree / "usr/bin")
        run("install", "--strip", *(build / "bin" / program for program in
                                    ("agentd", "agent-shim", "agent-seccomp", "agent-build",
                                     "agent-cert")), programs)
        shutil.copy(build / "bin/agent-packages", programs)
        for script in ("reach", "upgrade", "ssh-key", "from-source", "shell"):
            shutil.copy(ROOT / f"provisioning/others/{script}.sh", programs / f"agent-{script}")
        release = re.search(r'VERSION_ID="(\d+)"', Path("/etc/os-release").read_text())[1]
        machine = run("dpkg", "--print-architecture").stdout.strip()
        lines = ("Package: covey", f"Version: {version}~deb{release}u1", f"Architecture: {machine}",
                 "Maintainer: nobody <nobody@covey.invalid>", "Description: under test", *fields)
        (control / "control").write_text("".join(f"{line}\n" for line in lines))
        script = (ROOT / "provisioning/debian/covey.postinst").read_text()
        (control / "postinst").write_text(script.replace("#DEBHELPER#", started))
        (control / "postinst").chmod(0o755)
        run("dpkg-deb", "-Znone", "-b", tree,
            folder / f"covey_{version}~deb{release}u1_{machine}.deb")
