"""A service of the example that its owner changes."""

import shutil

import flock
from catalog_files import CATALOG
from flock import eventually
from own_source import use_source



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

    def test_rest_api_is_changed_and_changed_back(self):
        desired = self.flock.desired
        shutil.copy(CATALOG / "web/rest-api.yaml", desired / "apps/web")
        use_source(flock.programs, desired, "apps/web/rest-api.yaml", "rest-api")
        # As Git for Windows commits it without core.autocrlf.
        for path in (desired / "src/rest-api").iterdir():
            text = path.read_text().replace('"/openapi.json", openapi', '"/mine", openapi')
            path.write_text(text, newline="\r\n")
        self.deploy({})
        eventually(lambda: '"openapi"' in self.get(5000, "/mine"), "the changed line is not served")
        shutil.copy(CATALOG / "web/rest-api.yaml", desired / "apps/web")
        self.deploy({})
        eventually(lambda: '"openapi"' in self.get(5000, "/openapi.json"), "the change stays")


if __name__ == "__main__":
    flock.main()
