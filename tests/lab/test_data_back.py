"""Going back loses nothing: across a rename, with the dumps of release 0.1, and a downgrade."""

from pathlib import Path

import data_lab
import flock
from flock import eventually, workload


def notes(name: str, **spec) -> dict[str, str]:
    """Neither its app nor its command shows that one name continues another. It does not stop
    while its folder has the file "linger"."""
    script = ('finish() { while test -e "$HOME/linger"; do sleep 0.1; done; exit; }; '
              'trap finish TERM; echo "$0" >> "$HOME/names"; sleep 1d & wait')
    return {f"apps/{name}/app.yaml": workload(name, ["sh", "-c", script, name], **spec)}


class Back(data_lab.DataTest):
    def names(self, name: str) -> list[str]:
        path = Path(self.kept(name).state, f"instances/{name}.0/names")
        eventually(lambda: path.exists() and path.read_text().split()[-1:] == [name],
                   f"{name} has not written")
        return list(dict.fromkeys(path.read_text().split()))

    def test_1_a_rename_is_undone_with_the_current_data(self):
        self.flock.apply({"cluster.yaml": data_lab.cluster(), **notes("old", data="keep")})
        self.assertEqual(self.names("old"), ["old"])
        self.flock.push({"apps/old/app.yaml": None, **notes("new", data="keep")})
        self.waits("new", "agentctl restore new")
        self.assertIn("new.0 waits for it", self.item("old")["note"])
        self.must("restore", "new", "old")
        self.assertEqual(self.names("new"), ["old", "new"])
        self.must("data", "move", "new", self.flock.other(self.kept("new")).name)

        # The folder is handed back as soon as the new name has stopped.
        linger = self.kept("new").state / "instances/new.0/linger"
        linger.touch()
        self.flock.push({"apps/new/app.yaml": None, **notes("old")})
        self.waits("old", "agentctl restore old")
        self.refused("old.0 waits for it", "data", "remove", "new", "--yes")
        linger.unlink()
        eventually(lambda: self.item("old").get("state") == "in use", self.pi1.headline, 60)
        self.assertEqual(self.names("old"), ["old", "new"])
        self.flock.settle()

    def test_2_the_only_dumps_are_not_offered_for_deletion(self):
        dump = {"command": ["sh", "-c", 'echo rows > "$HOME/db.dump"']}
        self.flock.apply({"cluster.yaml": flock.OLD_DEFAULTS, "apps/db/db.yaml": workload(
            "db", ["sleep", "1d"], nodeSelector={"disk": "ssd"},
            backup={"schedule": "0 0 29 2 *", "exec": dump})})
        folder = self.pi2.state / "instances/db-backup.0"  # as that release has left it
        folder.mkdir(parents=True, exist_ok=True)
        (folder / "db.dump").write_text("rows")
        listed = self.must("data").stdout
        self.assertIn("db-backup.0: it holds the only dumps of db.0", listed)
        self.assertNotRegex(listed, r"db-backup.*not in use")
        self.refused("only dumps", "data", "remove", "db-backup", "folder-on-pi2", "--yes")
        self.assertTrue((folder / "db.dump").exists())

    def test_3_a_downgrade_says_what_it_could_not_check(self):
        other = self.flock.other(self.kept("old"))
        broken = self.flock.write({"apps/old/broken.yaml": "a: b\n"})
        self.flock.git("fetch", self.flock.desired, "HEAD:main", folder=other.repository)
        self.flock.must(other, "--timeout", "60", "upgrade", f"{flock.programs}/agentd_previous")
        self.assertTrue(other.has_event(f"without its check of commit {broken[:10]}"))


if __name__ == "__main__":
    flock.main()
