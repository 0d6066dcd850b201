"""Rollback and config work across a newly generated manifest and a new recipe, and run no release
step of older code."""

import upgrade_lab
from app_lab import server


def version(number):
    """Each version has commands of its own, and its step adds its number to a log."""
    return {"Procfile": f"web: STATE={number}:$A:$(cat ~/log) python3 serve\n"
                        f"release: printf {number} >> ~/log\n", **server(f"v{number}")}


class GoingBack(upgrade_lab.UpgradeTest):
    def runs(self, app, number, setting, steps):
        self.assertEqual(self.get(app, "/STATE"), f"v{number} {number}:{setting}:{steps}")

    def manifest(self, app):
        return self.in_cluster("show", f"main:apps/{app}/{app}.yaml")


class FromRelease4(GoingBack):
    def test_across_the_conversion(self):
        self.push("blog", version(1))
        self.push("blog", version(2))
        self.config("blog", "set", "A=a")
        self.upgrade_all()
        self.roll_back_before_and_after_a_conversion()
        self.go_back_to_a_commit_that_was_never_deployed()

    def roll_back_before_and_after_a_conversion(self):
        self.generate_again("blog", "env: [{name: A, value: a}]")
        self.runs("blog", 2, "a", "1222")
        self.shell("rollback", "blog", pi="pi2")
        self.runs("blog", 1, "a", "1222")
        self.assertIn("backup:", self.manifest("blog"))
        self.push("blog", version(3))
        self.runs("blog", 3, "a", "12223")

    def go_back_to_a_commit_that_was_never_deployed(self):
        self.commit("blog", version(4))
        self.push("blog", version(5))
        self.push("blog", None, "-f", "HEAD~1:refs/heads/main")
        self.runs("blog", 4, "a", "122235")
        self.push("blog", None)
        self.config("blog", "set", "A=b")
        self.runs("blog", 5, "b", "1222355")
        self.shell("rollback", "blog")
        self.runs("blog", 4, "b", "1222355")


class FromRelease5(GoingBack):
    release = "0.5"

    def change_recipes(self):
        """Whatever this release writes, its manifests now differ from those of 0.5."""
        program = self.top / "new/agentctl"
        code = program.read_bytes()
        program.write_bytes(code.replace(b"DYNO, value: %s.1", b"DYNO, value: %s.2"))

    def test_across_a_new_recipe(self):
        self.change_recipes()
        self.push("shop", version(1))
        self.push("shop", version(2))
        self.push("blog", version(1))
        self.push("blog", version(2))
        self.shell("rollback", "blog")
        self.upgrade_all()
        self.flock.git("commit", "-qm", "Again", "--allow-empty",
                       folder=self.flock.folder / "own/shop")
        self.assertIn("updated apps/shop/shop.yaml", self.push("shop", None))
        self.runs("shop", 2, "", "12")
        self.config("blog", "set", "A=a", "DB_POOL_SIZE=5", "SHOP=${service:shop/http}")
        self.runs("blog", 1, "a", "12")
        self.config("shop", "set", "A=a")
        self.runs("shop", 2, "a", "122")
        self.shell("rollback", "shop")
        self.runs("shop", 1, "a", "122")
        self.config("shop", "set", "A=b")
        self.runs("shop", 1, "b", "122")
        self.assertIn("does not repeat its release step", self.shell("events").stdout)

        # Another database has seen none of the steps.
        self.config("shop", "set", "DATABASE_URL=sqlite:///other")
        self.runs("shop", 1, "b", "1221")
        self.shell("rollback", "shop")
        self.runs("shop", 2, "b", "12212")

        # A step that has failed stands for nothing.
        self.push("shop", {"Procfile": "web: python3 serve\nrelease: false\n"}, succeeds=False)
        self.config("shop", "set", "A=c")
        self.runs("shop", 2, "c", "122122")
        self.assertIn("failed its release step", self.push("shop", None, succeeds=False))


if __name__ == "__main__":
    upgrade_lab.main("0.4", "0.5")
