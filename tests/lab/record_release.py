"""Records what a release stores, as tests/released/COMMIT.tar.gz, which test_released.py opens.

    python3 -B record_release.py COMMIT

Run it once for each release, as root. The archive has the state folders of two Pis after a power
cut, and known.json with what the release itself has answered about them. Its keys protect nothing.
"""

import json
import subprocess
import sys

import flock
from flock import ROOT, eventually, run

SECRET = "dummy-value"
# With the fields that every release knows.
CLUSTER = """apiVersion: covey.dev/v1
kind: Cluster
metadata: {name: home}
spec:
  pool: 10.77.0.210-10.77.0.230
"""
NOTES = """apiVersion: covey.dev/v1
kind: Workload
metadata: {name: notes}
spec:
  command: [sleep, infinity]
  data: keep
  backup: {schedule: "0 0 29 2 *"}
  env: [{name: PASSWORD, value: "${secret:notes/password}"}]
"""


def describe_data(pi: flock.Pi) -> dict:
    """What is stored about the folder of notes."""
    item = pi.items_of("data", "list", "notes")[0]
    return {"node": item["node"], "folder": item["folder"],
            **{kind: sorted(entry["id"] for entry in item[kind]) for kind in ("copies", "others")}}


class Record(flock.FlockTest):
    def write_note(self, word: str) -> flock.Pi:
        """Returns the Pi that has the folder."""
        self.flock.settle()
        home = next(pi for pi in self.flock.pis if "notes.0" in dict(pi.processes()))
        (home.state / "instances/notes.0/note").write_text(word)
        return home

    def test_record(self) -> None:
        must = self.flock.must
        sealed = must(self.pi1, "secret", "seal", "notes", "password", input=SECRET).stdout
        commit = self.flock.apply({"cluster.yaml": CLUSTER, "apps/notes/notes.yaml": NOTES,
                                   "apps/notes/secret.yaml": sealed})
        home = self.write_note("copied")
        made = eventually(lambda: home.ctl("-o", "json", "data", "backup", "notes").stdout,
                          home.headline)
        self.write_note("set aside")
        must(home, "data", "move", "notes", self.flock.other(home).name)
        self.write_note("live")
        known = {"commit": commit, "copy": json.loads(made)["copy"]["id"],
                 "ids": {member["name"]: member["id"] for member in self.pi1.items("members")},
                 "data": describe_data(self.pi1)}
        (self.flock.folder / "known.json").write_text(json.dumps(known, indent=1) + "\n")
        self.flock.power_off(*self.flock.pis)
        run("tar", "-C", self.flock.folder, "-czf", ROOT / f"tests/released/{COMMIT}.tar.gz",
            "--numeric-owner", "--exclude=*.sample", "known.json", "pi1/state", "pi2/state")


if __name__ == "__main__":
    COMMIT = sys.argv[1]
    built = subprocess.run([ROOT / "tests/released/build.sh", COMMIT], stdout=subprocess.PIPE,
                           text=True, check=True)
    sys.argv[1] = f"{built.stdout.strip()}/bin"
    flock.main(flock.LONG_LEASES)
