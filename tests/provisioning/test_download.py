"""Which packages a Pi gets from a release's download, and how it compiles when it must. The package
journeys install real packages from such a download."""

import platform
import shutil
import sys
import unittest
from pathlib import Path

from own_copy import ROOT, commit_source, enter, make_package, run

BUILD = Path(sys.argv.pop(1)).resolve() if len(sys.argv) > 1 else ROOT / "build/release"
HOME = Path("/root/download")
CLONE, PACKAGES, UNPACKED = HOME / "clone", HOME / "packages", HOME / "covey-0.4.1"
LATEST = Path("/var/cache/covey/source/latest")
RELEASE = platform.freedesktop_os_release()["VERSION_ID"]
MACHINE = run("dpkg", "--print-architecture").stdout.strip()
SYSTEM = f"deb{RELEASE}u1_{MACHINE}"
OTHER_SYSTEMS = (f"deb11u1_{MACHINE}", f"deb{RELEASE}u1_mips")
COMPILED = f"covey_compiled~{SYSTEM}.deb"
COMPILES = f"touch build/packages/{COMPILED}"
# As the kernel counts a process that it has killed for memory.
IS_KILLED = f"echo oom_kill $$ >{HOME}/vmstat; exit 1"


def commit(folder: Path) -> None:
    run("sh", "-ec", "git add -A; git -c user.name=ann -c user.email=ann@home commit -qm change",
        cwd=folder)


class Download(unittest.TestCase):
    def setUp(self) -> None:
        run("rm", "-rf", HOME, LATEST.parent)
        PACKAGES.mkdir(parents=True)
        run("sh", "-c", "rm -rf /etc/apt/sources.list*")
        commit_source(CLONE, f". {HOME}/compiler")
        (HOME / "compiler").write_text(COMPILES)
        for name in (".gitattributes", ".gitignore", "provisioning/download.sh"):
            shutil.copy(ROOT / name, CLONE / name)
        run("sh", "-c", "sed -i 's/\\r$//' provisioning/*.sh provisioning/*/*.sh", cwd=CLONE)
        (CLONE / "CMakeLists.txt").write_text("project(covey VERSION 0.4.1 LANGUAGES C)\n")
        commit(CLONE)
        for system in OTHER_SYSTEMS:
            (PACKAGES / f"covey_0.4.1~{system}.deb").touch()

    def make_download(self) -> None:
        download = run(CLONE / "provisioning/download.sh", "--packages", PACKAGES).stdout.strip()
        run("unzip", "-q", "-d", HOME, download)

    def prepare(self, archive: Path | None = None, status: int = 0) -> str:
        """What from-source.sh says of the manual's archive."""
        if archive is None:
            archive = HOME / "covey.tar.gz"
            run("git", "archive", "-o", archive, "HEAD", cwd=UNPACKED)
        done = run("bash", ROOT / "provisioning/others/from-source.sh", archive, check=False)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        return done.stdout

    def assert_prepared(self, name: str) -> None:
        self.assertEqual([file.name for file in LATEST.iterdir()], [name])

    def test_a_pi_takes_only_its_own_packages(self) -> None:
        make_package(BUILD, PACKAGES, "0.4.1")
        self.make_download()
        self.assertEqual(run("git", "status", "--porcelain", cwd=UNPACKED).stdout, "")
        self.assertEqual(run("grep", "-r", CLONE, UNPACKED / ".git", check=False).stdout, "")
        for archive in (None, CLONE / "build/covey-0.4.1.zip"):
            self.assertNotIn("compil", self.prepare(archive).replace("nothing is compiled", ""))
            self.assert_prepared(f"covey_0.4.1~{SYSTEM}.deb")

    def test_a_changed_source_or_package_is_compiled(self) -> None:
        make_package(BUILD, PACKAGES, "0.4.1")
        self.make_download()
        for path in ("CMakeLists.txt", "provisioning/new.yaml",
                     f"build/packages/covey_0.4.1~{SYSTEM}.deb"):
            with open(UNPACKED / path, "a") as file:
                file.write("# changed\n")
            commit(UNPACKED)
            self.assertIn(f"because {path} differs", self.prepare())
            self.assert_prepared(COMPILED)
            run("git", "reset", "--hard", "HEAD^", cwd=UNPACKED)

    def test_another_system_compiles(self) -> None:
        self.make_download()
        self.assertIn(f"no packages for Debian {RELEASE} on {MACHINE}", self.prepare())
        self.assert_prepared(COMPILED)

    def test_a_system_with_other_libraries_compiles(self) -> None:
        make_package(BUILD, PACKAGES, "0.4.1", "Depends: a-library-of-debian")
        self.make_download()
        self.assertIn("apt cannot install them on this system", self.prepare())
        self.assert_prepared(COMPILED)

    def test_changes_that_are_not_committed_are_refused(self) -> None:
        (CLONE / "new.c").touch()
        done = run(CLONE / "provisioning/download.sh", "--packages", PACKAGES, check=False)
        self.assertEqual(done.returncode, 1)
        self.assertIn("not committed", done.stderr)

    def test_one_job_follows_a_kill_for_memory(self) -> None:
        self.make_download()
        (HOME / "vmstat").write_text("oom_kill 0\n")
        run("mount", "--bind", HOME / "vmstat", "/proc/vmstat")
        self.addCleanup(run, "umount", "/proc/vmstat")
        (HOME / "compiler").write_text("false")
        self.assertNotIn("memory", self.prepare(status=2))
        (HOME / "compiler").write_text(IS_KILLED)
        self.assertIn("too little free memory", self.prepare(status=2))
        (HOME / "compiler").write_text(f'[ "$COVEY_JOBS" = 1 ] || {{ {IS_KILLED}; }}; {COMPILES}')
        self.assertIn("starts again with one job", self.prepare())
        self.assert_prepared(COMPILED)


if __name__ == "__main__":
    enter(__file__, BUILD)
    unittest.main()
