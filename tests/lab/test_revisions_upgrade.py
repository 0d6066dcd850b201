"""An upgrade from release 0.4, which holds one app back and has another suspended, restarts nothing
and revives no failed version."""

import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import flock
from flock import ROOT, eventually
from revisions_lab import BROKEN, RevisionTest, app

CLUSTER = "apiVersion: covey.dev/v1\nkind: Cluster\nmetadata: {name: lab}\n"


class Upgrade(RevisionTest):
    @classmethod
    def setUpClass(cls):
        cls.top = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="covey-releases-")))
        others = shutil.ignore_patterns("test_*", "fuzz_*", "*sim*")
        shutil.copytree(RELEASE / "bin", cls.top / "old", ignore=others)
        shutil.copytree(flock.programs, cls.top / "new", ignore=others)
        flock.run("chmod", "-R", "go=rX", cls.top)
        flock.programs = cls.top / "old"
        flock.leases = flock.LONG_LEASES
        super().setUpClass()

    def upgrade(self, pi):
        before, commit = sorted(self.pi1.processes()), pi.commit()["commit"]
        agentctl = [self.top / "new/agentctl", "--socket", pi.run / "agent.sock", "--timeout", "60"]
        flock.run(*agentctl, "upgrade", "--force", self.top / "new/agentd")
        eventually(
            lambda: len({one.member(pi.name)["version"] for one in self.flock.pis}) == 1,
            "its peer has not learnt of the upgrade",
        )
        eventually(lambda: pi.commit()["health"] == "good", pi.commit)
        self.assertEqual(pi.commit()["commit"], commit)
        self.assertEqual(sorted(self.pi1.processes()), before)

    def others(self):
        return sorted(one for one in self.pi1.processes() if not one[0].startswith("shop"))

    def test_a_held_back_app_stays_as_it_is(self):
        first = {"cluster.yaml": CLUSTER, **app("blog", 1), **app("shop", 1), **app("wiki", 1)}
        good = self.deploy(first)
        self.assertIn("was rolled back", self.git_push(app("blog", 2, **BROKEN))[1])
        self.flock.must(self.pi1, "suspend", "wiki", "--reason", "a test")
        eventually(lambda: "suspended" in self.pi2.ctl("apps").stdout, "pi2 knows the suspension")
        self.deploy({**app("shop", 2), **app("wiki", 2)})
        self.expect("blog", 1)
        others = self.others()

        for pi in self.flock.pis:
            self.upgrade(pi)
        self.deploy(app("shop", 3))
        self.assertEqual(self.others(), others)
        for pi in self.flock.pis:
            self.assertEqual(self.state("blog", pi), "failed")
            self.assertEqual(self.state("wiki", pi), "suspended")
            self.assertEqual(self.record("blog", pi)["revision"], good)
            self.assertIn("exited with code 7", self.record("blog", pi)["candidate"]["cause"])
        self.flock.must(self.pi1, "resume", "wiki")
        eventually(lambda: self.state("wiki") is None, self.pi2.headline)
        self.deploy(app("blog", 3))
        self.assertEqual((self.versions("blog"), self.versions("wiki")), ({3}, {2}))


if __name__ == "__main__":
    command = [ROOT / "tests/released/build.sh", "27ad2f3c"]
    built = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False)
    if built.returncode != 0:
        sys.exit(built.returncode)
    RELEASE = Path(built.stdout.strip())
    flock.main()
