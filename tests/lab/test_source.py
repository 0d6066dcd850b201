"""The README's first example, and a service of the example that its owner changes."""

import os
import re
import shutil

import flock
from flock import ROOT, eventually, run

EXAMPLE = ROOT / "provisioning/example"
README = (ROOT / "README.md").read_text()


def block(language: str) -> str:
    """The README's first code block in this language, without the comment that names its file."""
    return re.search(rf"^```{language}\n.*\n((?s:.*?))^```", README, re.M)[1]


class Source(flock.FlockTest):
    @classmethod
    def prepare(cls):
        cls.flock.apply({"cluster.yaml": flock.CLUSTER, "apps/web/vip.yaml": flock.VIP})
        cls.address = eventually(lambda: cls.pi1.vip().get("address"), "no address")

    def get(self, port: int, path: str) -> str:
        return self.flock.inside("client", "curl", "-s", "-m", "20", "--noproxy", "*",
                                 f"http://{self.address}:{port}{path}", check=False).stdout

    def deploy(self, files: dict):
        self.flock.must(self.pi1, "--timeout", "240", "wait", "healthy",
                        f"commit={self.flock.push(files)}")

    def test_the_readme_shows_the_recipe(self):
        """lab.main_job runs it."""
        recipe = ROOT / "provisioning/recipes/c"
        self.assertEqual(block("c"), (recipe / "src/hello.c").read_text())
        self.assertTrue((recipe / "hello.yaml").read_text().endswith(block("yaml")))

    def test_rest_api_is_changed_and_changed_back(self):
        desired = self.flock.desired
        shutil.copy(EXAMPLE / "switch-on.sh", desired)
        shutil.copy(EXAMPLE / "apps/web/rest-api.yaml", desired / "apps/web")
        env = {**os.environ, "COVEY_SOURCE": f"{flock.programs}/workloads-dev/share/covey/source"}
        run(desired / "switch-on.sh", "rest-api", "--source", env=env)
        # As Git for Windows commits it without core.autocrlf.
        for path in (desired / "src/rest-api").iterdir():
            text = path.read_text().replace('"/openapi.json", openapi', '"/mine", openapi')
            path.write_text(text, newline="\r\n")
        self.deploy({})
        eventually(lambda: '"openapi"' in self.get(5000, "/mine"), "the changed line is not served")
        run(desired / "switch-on.sh", "rest-api", "--packaged")
        self.deploy({})
        eventually(lambda: '"openapi"' in self.get(5000, "/openapi.json"), "the change stays")


if __name__ == "__main__":
    flock.main()
