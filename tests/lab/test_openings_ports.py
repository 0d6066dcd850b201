"""The pages and ports that Covey 0.7 has left open stay as they are at the upgrade. The status
reports them, and the app's next push closes them."""

import json
import re
from pathlib import Path

import debian_images as images
import upgrade_lab
from flock import eventually

DOCKERFILE = """FROM scratch
ADD base.tar /
STOPSIGNAL SIGKILL
CMD ["sh", "-c", "mkdir -p /w && echo -n page >/w/index.html && exec httpd -f -h /w"]
"""


class Openings(upgrade_lab.UpgradeTest):
    release = "0.7"

    def push_ports(self, app: str, web: str, other: str) -> None:
        services = {"web": {"build": ".", "ports": [web]},
                    "other": {"build": ".", "ports": [other]}}
        own = Path(self.commit(app, {"Dockerfile": DOCKERFILE}))
        (own / "base.tar").write_bytes(images.base().archive)
        self.push(app, {"compose.yaml": json.dumps({"services": services})})

    def list_findings(self) -> list[str]:
        self.shell("wait", "healthy", "settled", "--timeout", "120")
        found = json.loads(self.shell("status", "-o", "json").stdout)["findings"]
        return sorted(one["code"] for one in found if re.search("Opening|Bypass", one["code"]))

    def list_open_ports(self) -> list[int]:
        def read(port: int) -> str:
            return self.flock.inside("client", "curl", "-s", "-m", "5", "--noproxy", "*",
                                     f"http://{self.address}:{port}/", check=False).stdout

        return [port for port in (8081, 8082) if read(port) == "page"]

    def test_a_push_or_protect_closes_them(self) -> None:
        self.push_ports("admin", "127.0.0.1:8080:80", "100.64.0.7:8081:80")
        self.push_ports("media", "8080:80", "8082:80")
        self.shell("password", "media", "set", "ann", "--stdin", input="secret")
        self.upgrade_all()
        self.assertEqual(self.list_findings(), ["AppHasOpening", "PasswordHasBypass"])

        for app in "admin", "media":
            self.shell("config", app, "set", "A=1")
        self.assertEqual((self.get("admin"), self.list_open_ports()), ("page", [8081, 8082]))
        self.assertIn("port 8082 leads to media-other", self.shell("password", "media").stdout)

        said = self.shell("protect", "admin", "--yes").stderr
        [password] = re.findall(r"as admin with the password (\w+)", said)
        self.push("media", {"README": "again"})
        eventually(lambda: not self.list_findings(), self.list_findings)
        self.assertEqual(self.list_open_ports(), [])
        for app, login in ("admin", f"admin:{password}"), ("media-other", "ann:secret"):
            self.assertNotEqual(self.get(app), "page")
            self.assertEqual(self.get(app, "/", "-u", login), "page")

        self.shell("rollback", "media")
        self.assertEqual(self.list_open_ports(), [])


if __name__ == "__main__":
    upgrade_lab.main("0.7")
