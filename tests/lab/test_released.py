"""What a release has left on the disks of two Pis opens whole in this version.

tests/released has the state folders of two Pis, as each release wrote them: copies start here.
record_release.py adds a release. Health alone would prove little, as a store that cannot be read is
rebuilt from Git and the peers: each thing that only these folders knew is looked for."""

import json
import time
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import flock
from flock import eventually, run, workload
from record_release import SECRET, describe_data


class Flock(flock.Flock):
    """The Pis of an archive, after a power cut: what they had in /run is gone."""

    archive = ""

    def form(self) -> None:
        run("tar", "-C", self.folder, "-xzf", flock.ROOT / "tests/released" / self.archive,
            "--numeric-owner", "--exclude=*/run", "--exclude=agent.yaml")
        for pi in self.pis:
            pi.start()


class Whole:
    """What holds for both archives of 0.1."""

    commit = ""
    ids: dict[str, str] = {}  # of the members

    @classmethod
    def prepare(cls) -> None:
        cls.flock.settle(cls.commit)

    def run_of(self, pi: flock.Pi, tick: str) -> dict[str, Any] | None:
        return next((r for r in pi.app("batch-job").get("runs", []) if r["tick"] == tick), None)

    def ran(self, node: str, *ticks: str) -> None:
        """These runs of batch-job are known on both Pis."""
        for pi in self.flock.pis:
            for tick in ticks:
                found = eventually(lambda: self.run_of(pi, tick), lambda: pi.app("batch-job"))
                self.assertEqual((found["node"], found["state"], found["exitCode"]),
                                 (node, "succeeded", 0))

    def test_1_members(self) -> None:
        for pi in self.flock.pis:
            self.assertEqual({m["name"]: m["id"] for m in pi.items("members")}, self.ids)
            self.assertEqual([n["holder"] for n in pi.items_of("node", "list")], [True, False])
            self.assertEqual(list(pi.state.glob("*corrupt*")), [])
            self.assertEqual(pi.vip()["address"], "10.77.0.210")

    def test_9_it_goes_on(self) -> None:
        """The cluster key signs, and the next commit continues the released ones."""
        self.flock.must(self.pi1, "token", "create")
        self.flock.git("fetch", "-q", self.pi1.repository, "main")
        self.flock.git("reset", "-q", "--hard", "FETCH_HEAD")
        self.flock.apply({"apps/next/next.yaml": workload("next", ["sleep", "1d"])}, to=self.pi2)
        self.assertEqual(len(self.pi1.instances("next")), 1)


class NewFlock(Flock):
    archive = "b555b41-new.tar.gz"


class New(Whole, flock.FlockTest):
    """Two minutes of the example, with a power cut and two runs of its cron job."""

    make = NewFlock
    commit = "df5ae50cd8"
    ids = {"pi1": "0e25c7bb8852d796", "pi2": "6e07722db8cacbd5"}

    def test_2_cron_runs(self) -> None:
        self.ran("pi2", "2026-12-18T21:44:00Z", "2026-12-18T21:45:00Z")
        self.assertIn("2026-12-18T21:44:00", self.pi2.ctl("logs", "batch-job", "-n", "all").stdout)

    def test_3_tokens(self) -> None:
        self.assertEqual([(t["id"], t["state"]) for t in self.pi1.items_of("token", "list")],
                         [("ebed7826836129c5", "used")])


class UsedFlock(Flock):
    archive = "b555b41-used.tar.gz"


class Used(Whole, flock.FlockTest):
    """A commit that was given up, one that pi2 tried first, a sealed secret, tokens, a rotated key;
    the app "batch" is suspended, pi2 is drained."""

    make = UsedFlock
    commit = "a7870b5985"
    given_up = "4f35130829"
    ids = {"pi1": "aecac8fd82d87b6c", "pi2": "ab4b3b119daf633f"}

    def test_2_commits(self) -> None:
        reasons = {"pi1": "bad.0 on pi1 is not ready", "pi2": "another node has given it up"}
        for pi in self.flock.pis:
            history = [(c["commit"][:10], c["state"]) for c in pi.items("history")]
            self.assertEqual(history, [
                (self.commit, "applied"), ("18963a6fc6", "applied"), ("775b9d0b78", "applied"),
                (self.given_up, "failed"), (self.given_up, "applied"), ("775b9d0b78", "applied")])
            self.assertIn(reasons[pi.name], pi.items("history")[3]["reason"])
            for member in pi.items("members"):
                self.assertEqual(member["commit"]["givenUp"][:10], self.given_up)
        self.assertTrue(self.pi1.has_event("info commit", self.commit, "waits until pi2 has shown"))

    def test_3_suspended_and_drained(self) -> None:
        for pi in self.flock.pis:
            suspended = pi.app("batch-job")["suspended"]
            self.assertEqual((suspended["by"], suspended["until"], suspended["reason"]),
                             ("pi1", None, "for the snapshot"))
            eventually(lambda: [m["draining"] for m in pi.items("members")] == [False, True],
                       lambda: pi.items("members"))
            self.assertEqual({i["node"] for i in pi.instances().values()}, {"pi1"})
        self.ran("pi1", "2026-12-18T22:25:00Z")

    def test_4_keys(self) -> None:
        for pi in self.flock.pis:
            keys = pi.json("keys", "status")
            self.assertEqual((keys["epoch"], keys["agreed"], keys["revoked"]), (2, True, 0))

    def test_5_tokens(self) -> None:
        tokens = {t["id"]: t for t in self.pi1.items_of("token", "list")}
        end = datetime(2027, 1, 17, 22, 24, 49, tzinfo=UTC).timestamp()
        self.assertEqual({i: (t["state"], t["usesLeft"], t["used"]) for i, t in tokens.items()}, {
            "6085a5bd7e16b541": ("valid" if time.time() < end else "expired", 3, 0),
            "ed26c8cc13c79073": ("revoked", 1, 0),
            "4bae7778122bc684": ("used", 0, 1)})

    def test_6_the_secret_opens(self) -> None:
        pid = dict(self.pi1.processes())["sealed.0"]
        self.assertIn(b"PW=dummy-value", Path(f"/proc/{pid}/environ").read_bytes().split(b"\0"))


class Recorded:
    """An archive of record_release.py."""

    archive = ""

    @classmethod
    def make(cls, found: bool) -> Flock:
        return type("Archived", (Flock,), {"archive": cls.archive})(found)

    @classmethod
    def prepare(cls) -> None:
        cls.known = json.loads((cls.flock.folder / "known.json").read_text())
        cls.flock.settle(cls.known["commit"])

    def home(self) -> flock.Pi:
        return eventually(lambda: next(
            (pi for pi in self.flock.pis if "notes.0" in dict(pi.processes())), None),
            self.pi1.headline)

    def read_note(self) -> str:
        return (self.home().state / "instances/notes.0/note").read_text()

    def test_1_members_and_the_secret(self) -> None:
        for pi in self.flock.pis:
            self.assertEqual({m["name"]: m["id"] for m in pi.items("members")}, self.known["ids"])
            self.assertEqual(list(pi.state.glob("*corrupt*")), [])
        pid = dict(self.home().processes())["notes.0"]
        self.assertIn(f"PASSWORD={SECRET}", Path(f"/proc/{pid}/environ").read_text().split("\0"))

    def test_2_the_folder_and_its_copies(self) -> None:
        stored, now = self.known["data"], describe_data(self.pi2)
        self.assertEqual((self.home().name, now["folder"]), (stored["node"], stored["folder"]))
        self.assertEqual(self.read_note(), "live")
        for kind in ("copies", "others"):
            self.assertLessEqual(set(stored[kind]), set(now[kind]))

    def test_3_each_can_be_restored(self) -> None:
        (aside,) = self.known["data"]["others"]
        for source, note in ((self.known["copy"], "copied"), (aside, "set aside")):
            self.flock.settle()
            self.flock.must(self.pi1, "restore", "notes", source)
            self.assertEqual(self.read_note(), note)


RELEASES = {"0_2": "c305fcdb", "0_3": "b39fcf96", "0_4": "27ad2f3c", "0_5": "0377163a",
            "0_6": "d4d9c1c1", "0_7": "36ec00ab"}
for version, commit in RELEASES.items():
    globals()[f"Release_{version}"] = type(f"Release_{version}", (Recorded, flock.FlockTest),
                                           {"archive": f"{commit}.tar.gz"})


if __name__ == "__main__":
    flock.main()
