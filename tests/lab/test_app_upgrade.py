"""An app of release 0.4 is converted by its first push after the upgrade."""

import upgrade_lab
from app_lab import server


def release(word: str) -> dict[str, str | None]:
    return {"Procfile": f"web: LOG=$(cat ~/log) python3 serve\nrelease: printf {word} >> ~/log\n"}


class Upgrade(upgrade_lab.UpgradeTest):
    def test_pushes_go_on(self) -> None:
        self.push("shop", {**release("a"), **server("v1")})
        self.config("shop", "set", "A=1")
        self.upgrade_all()
        self.assertRegex(self.push("shop", release("b")), r"(?s)converting.*\+ .*spec.backup")
        self.expect("shop", "/A", "v1 1")
        self.assertRegex(self.get("shop", "/LOG"), "^v1 a+b$")


if __name__ == "__main__":
    upgrade_lab.main("0.4")
