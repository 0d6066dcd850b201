"""A Pi dies with two apps and a PostgreSQL that has no dump yet. The tests run in the order of
their names."""

import flock
from flock import eventually
from link_lab import PLAIN
from points_lab import FIRST, SQL, PointsTest

APPS = ("diary", "notes")


class Lost(PointsTest):
    def status(self) -> str:
        return self.shell("status", check=False).stdout

    def dumps(self) -> list[str]:
        return [f"{copy.name}@{pi.name}" for pi in self.flock.pis
                for copy in pi.state.glob("data/copies/postgres.0/*/2*")]

    def test_1_a_command_for_all_apps_is_offered_only_if_it_takes_all(self) -> None:
        self.shell("add", "postgres", "--for", "shop", "--node", "pi2")
        self.configure_server("{backup: {currentCopy: never}}")  # and without the nodeSelector
        self.push("shop", FIRST)
        self.inside("shop", f"{SQL} -c \"INSERT INTO notes VALUES ('kept')\"")
        self.create()
        for app in APPS:
            self.push(app, PLAIN)
            self.inside(app, f'echo {app} >"$HOME/note"')
            eventually(lambda app=app: "claim" in self.pi1.items_of("data", "list", app)[0],
                       self.pi1.headline)
            self.shell("data", "move", app, "pi2")
            copy = self.pi1.state / f"data/current/{app}.0"
            eventually(lambda copy=copy: list(copy.rglob("note")),
                       lambda: self.shell("data").stdout, 120)
        self.flock.settle()
        self.flock.await_votes()
        self.flock.power_off(self.pi2)
        for dump in self.dumps():
            self.shell("data", "remove", "postgres", dump, "--yes", check=False)
        eventually(lambda: "restore notes" in self.status(), self.status)
        self.assertNotIn("restore --all", self.status())

    def test_2_a_server_without_a_dump_gets_the_databases_of_the_points(self) -> None:
        self.assertNotIn("--empty", self.status() + self.shell("data").stdout)
        self.assertIn("shop as of", self.restore("postgres", "--dry-run"))
        self.restore("shop")
        self.assertEqual(self.sql("shop", "TABLE notes"), "kept")

    def test_3_the_other_apps_start_together(self) -> None:
        eventually(lambda: "For all apps" in self.status(), self.status)
        self.assertEqual(self.restore("--all", "--dry-run").count("from its current copy"), 2)
        self.restore("--all")
        for app in APPS:
            self.assertEqual((self.pi1.state / f"instances/{app}.0/note").read_text(), f"{app}\n")


if __name__ == "__main__":
    flock.main()
