"""Data that had no copies under release 0.7 gets them by the upgrade alone."""

import json

import flock
import upgrade_lab
from app_lab import server
from flock import eventually, fixture

WRITER = ["sh", "-c", "echo $NODE_NAME >>starts; exec sleep 1d"]
APPS = {f"apps/on-{pi}/app.yaml": fixture(f"on-{pi}", WRITER, nodeSelector={"covey.dev/node": pi})
        for pi in ("pi1", "pi2")}
PUSHED = {"Procfile": "web: touch ~/order; python3 serve\n"}


class Upgrade(upgrade_lab.UpgradeTest):
    release = "0.7"

    def rows(self) -> dict[str, dict]:
        """As pi1 lists them, which is upgraded first."""
        said = flock.run(self.top / "new/agentctl", "--socket", self.pi1.run / "agent.sock", "data",
                         "--json")
        return {item["name"]: item for item in json.loads(said.stdout)["items"]}

    def await_copy(self, instance: str) -> None:
        eventually(lambda: self.rows()[instance].get("currentCopy", {}).get("behindSeconds") == 0,
                   lambda: self.rows()[instance], 120)

    def await_backup(self, instance: str, holder: flock.Pi) -> None:
        eventually(lambda: list(holder.state.glob(f"data/copies/{instance}/*/*/files/starts")),
                   f"{instance} has no backup", 120)

    def processes(self) -> dict[str, int]:
        return {name: pid for pi in self.flock.pis for name, pid in pi.processes()
                if name.startswith("on-")}

    def manifest(self) -> str:
        return self.in_cluster("show", "main:apps/shop/shop.yaml")

    def test_1_beside_the_older_pi(self) -> None:
        self.pull()
        self.flock.git("push", "covey@pi1:flock.git", f"{self.flock.write(APPS)}:main")
        type(self).before = self.processes()
        self.assertEqual(len(self.before), 2)
        self.upgrade(self.pi1)
        self.await_backup("on-pi1.0", self.pi2)

        self.push("shop", {**PUSHED, **server("v1")})
        self.assertIn("currentCopy: auto", self.manifest())
        self.await_copy("shop.0")
        self.assertEqual(list(self.flock.folder.glob("pi?/state/data/current/on-*")), [])
        rows = self.rows()
        self.assertNotIn("currentCopy", rows["on-pi2.0"])
        self.assertEqual([rows[f"on-{pi}.0"]["backup"] for pi in ("pi1", "pi2")], ["files", "none"])
        eventually(lambda: "All good" in self.pi1.headline(), self.pi1.headline)
        self.assertRegex(self.pi2.headline(), "Running: [^;]*; but the data .* has no backup")

    def test_2_after_the_upgrade(self) -> None:
        head = self.in_cluster("rev-parse", "main")
        self.upgrade(self.pi2)
        self.await_backup("on-pi2.0", self.pi1)
        for instance in self.before:
            self.await_copy(instance)
        self.assertEqual(self.processes(), self.before)
        self.assertEqual(self.in_cluster("rev-parse", "main"), head)

        self.push("shop", server("v2"))
        self.assertNotIn("currentCopy", self.manifest())
        self.await_copy("shop.0")


if __name__ == "__main__":
    upgrade_lab.main("0.7")
