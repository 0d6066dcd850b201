"""An app of release 0.4 is pushed to either Pi while one is upgraded, and after both are."""

import upgrade_lab
from app_lab import server


def release(word: str) -> dict[str, str | None]:
    return {"Procfile": f"web: LOG=$(cat ~/log) python3 serve\nrelease: printf {word} >> ~/log\n"}


class Upgrade(upgrade_lab.UpgradeTest):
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
    upgrade_lab.main("0.4")
