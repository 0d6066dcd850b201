"""A Pi that may be updated and rebooted. Its agent has its own /run, /boot and boot id, and
stand-ins cover the real apt-get, dpkg and systemctl, so that this machine is safe."""

import os
import shutil
import signal
import subprocess
import uuid

import flock
from flock import eventually

# Each notes its call. "plan" is what apt would install, and "installing" runs while it does.
STAND_INS = {
    "apt-get": """case "$*" in
update*) [ ! -e offline ] ;;
full-upgrade*--simulate*) cat plan 2>/dev/null ||
    echo '0 upgraded, 0 newly installed, 0 to remove and 0 not upgraded.' ;;
full-upgrade*--download-only*) ;;
full-upgrade*) touch interrupted && sh -e installing && rm plan interrupted ;;
esac""",
    "apt-mark": "echo covey",
    "dpkg": """case "$*" in
--print-architecture) cat architecture ;;
--audit) [ ! -e interrupted ] || echo 'The following packages are only half configured' ;;
*--configure*) rm interrupted ;;
esac""",
    "systemctl": """case $1 in
show) cat pid ;;
reboot) touch rebooting ;;
*) exit 1 ;;
esac""",
}
ENTER = """cd {folder}
mount --bind run /run
mount --bind boot /boot
mount -t tmpfs tmpfs /var/lib/dpkg/updates
[ ! -d packages ] || mount --bind packages /var/lib/dpkg/info
mount --bind boot_id /proc/sys/kernel/random/boot_id
mount --bind bin /usr/local/sbin
for name in $(ls bin); do [ ! -e /usr/bin/$name ] || mount --bind bin/$name /usr/bin/$name; done
echo $$ >pid
cd /
exec "$@"
"""
PLAN = "Inst libssl3 [3.0.15-1~deb12u1] (3.0.17-1~deb12u2 Debian-Security:12/stable [arm64])\n"


class Machine(flock.Pi):
    def __init__(self, cluster: flock.Flock, name: str) -> None:
        super().__init__(cluster, name)
        self.machine = self.folder / "machine"
        for folder in ("bin", "boot", "run"):
            (self.machine / folder).mkdir(parents=True)
        for program, text in STAND_INS.items():
            path = self.machine / "bin" / program
            path.write_text(f'#!/bin/sh\ncd {self.machine}\necho "{program} $*" >>calls\n{text}\n')
            path.chmod(0o755)
        (self.machine / "architecture").write_text(flock.run("dpkg", "--print-architecture").stdout)
        (self.machine / "calls").touch()
        self.boot()

    def boot(self) -> None:
        """Call it before the start that follows a power cut."""
        shutil.rmtree(self.machine / "run")
        (self.machine / "run").mkdir()
        (self.machine / "rebooting").unlink(missing_ok=True)
        (self.machine / "boot_id").write_text(f"{uuid.uuid4()}\n")

    def inside(self, *command: object) -> list[object]:
        if command[0] != flock.programs / "agentd":
            return super().inside(*command)
        return super().inside("unshare", "--mount", "--propagation", "slave", "sh", "-ec",
                              ENTER.format(folder=self.machine), "sh", *command)

    def offer_update(self, installing: str = "", plan: str = PLAN) -> None:
        (self.machine / "plan").write_text(plan)
        (self.machine / "installing").write_text(installing)

    def calls(self) -> str:
        return (self.machine / "calls").read_text()

    def shut_down(self) -> None:
        """Waits for systemctl reboot, and ends the agent as covey-shutdown.service does."""
        eventually((self.machine / "rebooting").exists, self.headline, 3 * flock.WAIT_S)
        self.kill(signal.SIGPWR)
        self.flock.power_off(self)
        self.boot()

    def ctl_as_nobody(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        os.chmod(self.run / "agent.sock", 0o666)
        return self.ctl(*arguments, user="nobody")
