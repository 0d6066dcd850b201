"""A pushed app on cgroup v2, with the kernel's version that Raspberry Pi OS has.

test_cgroup_v2.py PROGRAMS starts an emulated machine, in which ctest runs this file again."""

import os
import platform
import sys
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS / "lab"), str(TESTS / "provisioning")]
import flock  # noqa: E402
from flock import eventually, run  # noqa: E402
from own_copy import commit_source  # noqa: E402
from shortage_lab import Shortage  # noqa: E402

KERNEL = "6.18"
GROUPS = Path("/sys/fs/cgroup")
PACKAGE = f"covey_1~deb{platform.freedesktop_os_release()['VERSION_ID']}u1_amd64.deb"
# It stands for the compiler, and its package says in which group it ran.
COMPILER = f"""group=$(cut -d : -f 3 /proc/self/cgroup)
echo $group $(cat {GROUPS}$group/cpu.weight) >build/packages/{PACKAGE}"""


class Journey(Shortage):
    def lose_a_child(self, pi):
        server = self.inside("echo $PPID")
        child = self.inside("tail /dev/zero & echo $!; wait").split()[0]
        eventually(lambda: pi.has_event("guest.0", f"tail (pid {child}) was killed"), pi.events)
        self.assertEqual(self.inside("echo $PPID"), server)

    def test_a_push_a_copy_and_a_large_child(self):
        pi = self.deploy(1, "resources: {limits: {memory: 64Mi}}")
        group = GROUPS / self.inside("cat /proc/self/cgroup").removeprefix("0::/")
        self.assertEqual(int((group / "memory.max").read_text()), 64 << 20)
        self.flock.must(pi, "data", "backup", "guest")
        self.assertTrue(list(self.flock.other(pi).state.glob("data/**/db")))
        self.lose_a_child(pi)

        (group / "memory.oom.group").write_text("1")  # as release 0.5 leaves it
        pi.kill()
        pi.start()
        self.flock.settle()
        self.lose_a_child(pi)

    def test_the_compiler_of_an_upgrade_has_the_smallest_weight(self):
        clone = self.flock.folder / "covey"
        commit_source(clone, COMPILER)
        run("git", "-C", clone, "archive", "-o", "source.tar.gz", "HEAD")
        run("bash", flock.programs / "agent-from-source", clone / "source.tar.gz")
        self.assertEqual(Path("/var/cache/covey/source/latest", PACKAGE).read_text(),
                         "/covey-compile 1\n")
        self.assertFalse((GROUPS / "covey-compile").exists())


if __name__ == "__main__":
    if "COVEY_EMULATED" not in os.environ:
        build = Path(sys.argv[1]).resolve().parent
        os.execl(TESTS / "kernel/run", "run", "-b", build, "-k", KERNEL, "-j", "1", "-t", "3000",
                 "--", "-R", "^kernel[.]cgroup_v2$")
    flock.main()
