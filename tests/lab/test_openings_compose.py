"""A Compose app of Covey 0.7 runs on after the upgrade, and the status reports what it lacks."""

import json
from pathlib import Path

import debian_images as images
import upgrade_lab

COMPOSE = """
services:
  a:
    build: .
    ports: ["8080:80"]
    stop_signal: SIGKILL
    read_only: true
    dns: "2001:db8::53"
"""
DOCKERFILE = """FROM scratch
ADD base.tar /
COPY . /www
CMD ["httpd", "-f", "-h", "/www"]
"""


class Openings(upgrade_lab.UpgradeTest):
    release = "0.7"

    def find_opening(self) -> str:
        self.shell("wait", "healthy", "settled", "--timeout", "120")
        found = json.loads(self.shell("status", "-o", "json").stdout)["findings"]
        return "".join(one["message"] for one in found if one["code"] == "AppHasOpening")

    def can_write(self) -> bool:
        return self.shell("run", "shop", "touch", "/x", input="", check=False).returncode == 0

    def test_protect_closes_what_covey_can_close(self) -> None:
        own = Path(self.commit("shop", {"index.html": "top", "key": "private"}))
        (own / "base.tar").write_bytes(images.base().archive)
        (own / ".dockerignore").write_bytes("key\r\n".encode("utf-16"))
        self.push("shop", {"compose.yaml": COMPOSE, "Dockerfile": DOCKERFILE})
        self.upgrade_all()
        self.assertRegex(self.find_opening(), r"compose.yaml:8: .*\(and 2 more\)")

        self.shell("settings", "shop", "set", "source.web=a:80")
        self.assertEqual((self.get("shop", "/key"), self.can_write()), ("private", True))

        self.shell("protect", "shop", "--yes")
        self.assertRegex(self.find_opening(), r"(?s)^(?!.*more\)).*its own name servers")
        self.assertEqual((self.get("shop"), self.can_write()), ("top", False))
        self.assertIn("404", self.get("shop", "/key"))
        self.assertRegex(self.shell("protect", "shop").stdout, "(?s)left out.*remove it from")

        self.assertIn("Covey cannot give it", self.push("shop", {"index.html": "next"}))
        self.push("shop", {"compose.yaml": COMPOSE.replace('    dns: "2001:db8::53"\n', "")})
        self.assertEqual(self.find_opening(), "")


if __name__ == "__main__":
    upgrade_lab.main("0.7")
