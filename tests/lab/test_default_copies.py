"""A manifest of one's own that says nothing about copies survives a dead Pi."""

import data_lab
import flock
from flock import eventually, fixture

WRITER = ["sh", "-c", "echo $NODE_NAME >>starts; exec sleep 1d"]
APPS = {f"apps/{name}/{name}.yaml": fixture(name, WRITER, **spec) for name, spec in {
    "notes": {},  # the cluster's default keeps it
    "shards": {"data": "keep", "replicas": 2},
    "stopped": {"backup": {"stop": True}},
    "rooted": {"securityContext": {"writablePaths": ["/var/tmp"]}},
    "declined": {"data": "keep", "backup": {"suspend": True}},
}.items()}
JOB = {"apps/notes/job.yaml": fixture("job", ["sh", "-c", "echo job >>starts"], "CronWorkload",
                                      schedule="0 0 29 2 *", dataFrom="notes")}
COPIED = ("notes.0", "shards.0", "shards.1", "stopped.0", "rooted.0")


class DefaultCopies(data_lab.DataTest):
    def row(self, instance: str) -> dict:
        return next((item for item in self.alive().items("data") if item["name"] == instance), {})

    def test_1_each_kept_folder_gets_copies(self) -> None:
        self.flock.apply({"cluster.yaml": data_lab.cluster(), **APPS, **JOB})
        for instance in COPIED:
            eventually(lambda instance=instance:
                       self.row(instance).get("currentCopy", {}).get("behindSeconds") == 0,
                       lambda instance=instance: self.row(instance), 120)
        for instance in "notes.0", "shards.0", "shards.1":
            other = self.flock.other(self.pi(self.row(instance)["node"]))
            eventually(lambda other=other, instance=instance:
                       list(other.state.glob(f"data/copies/{instance}/*/verified")),
                       f"{instance} has no backup")
        self.refused("backup.suspend", "data", "backup", "declined")
        self.assertEqual(list(self.flock.folder.glob("pi?/state/data/c*/declined.0")), [])

    def test_2_a_drain_leaves_no_files_behind(self) -> None:
        home = self.kept("rooted")
        if self.kept("notes") is not home:
            self.must("data", "move", "notes", home.name)
            self.await_current_copy("notes")
        self.assertIn("rooted.0", self.flock.must(home, "drain").stdout)
        self.flock.must(home, "--timeout", "120", "wait", "drained")
        self.assertEqual((self.kept("rooted"), self.kept("notes")), (home, self.flock.other(home)))
        self.flock.must(home, "undrain")

    def test_3_a_dead_pi_loses_nothing_that_was_copied(self) -> None:
        home = self.kept("notes")
        other = self.flock.other(home)
        self.must("cron", "run", "job", "--wait")  # no backup has this write
        self.await_current_copy("notes")
        self.power_off(home)
        eventually(lambda: self.item("notes").get("state") == "waiting", other.headline)
        self.assertIn("lacks at most the last", other.ctl("status").stdout)
        self.must("restore", "notes")
        self.assertIs(self.kept("notes"), other)
        starts = other.state / "instances/notes.0/starts"
        eventually(lambda: starts.read_text().split()[-3:] == [home.name, "job", other.name],
                   starts.read_text)


if __name__ == "__main__":
    flock.main()
