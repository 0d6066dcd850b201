"""An app of release 0.4 is pushed to either Pi while one is upgraded, and after both are."""

import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import flock
from app_lab import AppTest, server
from flock import ROOT, eventually


def release(word: str) -> dict[str, str | None]:
    return {"Procfile": f"web: LOG=$(cat ~/log) python3 serve\nrelease: printf {word} >> ~/log\n"}


class Upgrade(AppTest):
    bootstrapped = False  # the rig would add a field that 0.4 does not know

    @classmethod
    def setUpClass(cls) -> None:
        cls.top = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="covey-releases-")))
        for source, name in ((RELEASE / "bin", "old"), (flock.programs, "new")):
            (cls.top / name).mkdir()
            for program in source.glob("agent*"):
                shutil.copy(program, cls.top / name)
        flock.run("chmod", "-R", "go=rX", cls.top)
        flock.programs = cls.top / "old"
        super().setUpClass()

    @classmethod
    def prepare(cls) -> None:
        """Each Pi's ssh login runs the agentctl of its own release."""
        cls.ssh.write_text(cls.ssh.read_text().replace(str(flock.programs), f"{cls.top}/$pi"))
        for pi in cls.flock.pis:
            (cls.top / pi.name).symlink_to("old")
        cls.bootstrap("--yes")
        cls.trust_ca()

    def upgrade(self, pi: flock.Pi) -> None:
        flock.run(self.top / "new/agentctl", "--socket", pi.run / "agent.sock", "--timeout", "60",
                  "upgrade", self.top / "new/agentd")
        (self.top / pi.name).unlink()
        (self.top / pi.name).symlink_to("new")
        eventually(lambda: not self.flock.other(pi).member(pi.name)["version"].startswith("0.4"),
                   "its peer has not learnt of the upgrade")
        self.flock.must(pi, "--timeout", "120", "wait", "healthy")

    def test_pushes_go_on(self) -> None:
        self.push("shop", {**release("a"), **server("v1")})
        self.upgrade(self.pi1)
        self.config("shop", "set", "A=1")
        self.assertIn("may still run Covey 0.4", self.push("shop", release("b")))
        self.assertIn("Upgrade first", self.config("shop", "convert", check=False).stderr)
        self.assertIn("updated apps/shop/shop.yaml", self.push("shop", release("c"), pi="pi2"))
        self.upgrade(self.pi2)
        self.assertRegex(self.push("shop", release("d")), r"(?s)converting.*\+ .*spec.backup")
        self.expect("shop", "/A", "v1 1")
        self.assertRegex(self.get("shop", "/LOG"), "^v1 a+bcd$")


if __name__ == "__main__":
    built = subprocess.run([ROOT / "tests/released/build.sh", "27ad2f3c"], stdout=subprocess.PIPE,
                           text=True, check=False)
    if built.returncode != 0:
        sys.exit(built.returncode)
    RELEASE = Path(built.stdout.strip())
    flock.main(timers=flock.LONG_LEASES)
