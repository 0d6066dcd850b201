"""What Covey 0.7 has left open is in the status after the upgrade, until it is closed."""

import json

import upgrade_lab
from app_lab import server

SITE = {"Procfile": "static: www", "www/index.html": "top", "compose.yaml": "not served"}


class Openings(upgrade_lab.UpgradeTest):
    release = "0.7"

    def status(self, pi="pi1"):
        self.shell("wait", "healthy", "settled", "--timeout", "120", pi=pi)
        return self.shell("status", pi=pi).stdout

    def findings(self):
        self.status()
        found = json.loads(self.shell("status", "-o", "json").stdout)["findings"]
        return {(one["code"], one["subject"]): one["message"] for one in found
                if one["code"] in ("AppHasOpening", "SecretNotSealed")}

    def test_the_status_reports_them_until_they_are_closed(self):
        self.push("tidy", SITE)
        self.push("site", {**SITE, "www/shop.db": "orders"})
        self.config("shop", "set", "DB_PASSWORD=first-one", "PASSWORD_MIN_LENGTH=8")
        self.push("shop", {"Procfile": "web: python3 serve", **server("v1")})

        self.upgrade(self.pi1)
        self.assertEqual(len(self.findings()), 2)
        self.assertNotIn("opening", self.status("pi2"))  # which is still healthy
        self.upgrade(self.pi2)
        found = self.findings()
        self.assertEqual(set(found), {("AppHasOpening", "site"), ("SecretNotSealed", "shop")})
        self.assertIn("www/shop.db", found["AppHasOpening", "site"])
        self.assertRegex(found["SecretNotSealed", "shop"], r"DB_PASSWORD$")
        self.assertRegex(self.status(), r"(?s)^(?!.*All good).*protect site")
        for path in ("/", "/events", "/apps/site", "/v1/status", "/v1/alerts"):
            page = self.flock.inside("client", "curl", "-fsS", "--noproxy", "*",
                                     f"http://{self.pi2.address}:8800{path}").stdout
            self.assertNotRegex(page, "shop.db|first-one", path)

        self.assertEqual(self.get("site", "/shop.db"), "orders")
        self.assertNotIn("tidy", self.shell("protect", "--yes").stdout)
        self.assertEqual(set(self.findings()), {("SecretNotSealed", "shop")})
        self.assertIn("Forbidden", self.get("site", "/shop.db"))
        self.assertIn("sealed DB_PASSWORD", self.config("shop", "set", "DB_PASSWORD=new").stderr)
        self.assertEqual(self.findings(), {})


if __name__ == "__main__":
    upgrade_lab.main("0.7")
