"""Pushed apps that cannot share their data folder with another version, or have written nothing."""

import shutil
import signal

import flock
from flock import eventually
from safe_lab import SERVE, SafeTest

SAVER = """import os, pathlib, signal
saved = pathlib.Path.home() / "saved"
memory = saved.read_text().split() if saved.exists() else []
add, notes = memory.append, memory.copy
def stop(*_):
    if memory:
        saved.write_text(" ".join(memory))
    os._exit(0)
signal.signal(signal.SIGTERM, stop)
""" + SERVE
# Each process locks the file of its version, and notes it if another version has its own locked.
ALONE = """mine=~/lock-$(cat version)
exec 9>>$mine; flock -s 9
for lock in ~/lock-*; do
    [ $lock = $mine ] || flock ~ flock -n $lock true || echo "$*" >>~/overlaps
done
exec "$@"
"""
SLOW_WORKER = "trap 'sleep 2; exit' TERM; while :; do sleep 1; done"


class Recreate(SafeTest):
    def deploy(self, app: str, files: dict[str, str]) -> flock.Pi:
        self.push(app,
                  {"Procfile": "web: python3 serve\n", "serve": SAVER, "version": "1", **files})
        self.expect(app, "/", "1")
        return self.home(app)

    def test_1_no_process_meets_another_version(self) -> None:
        procfile = "web: sh alone python3 serve\nworker: sh alone sh work\n"
        home = self.deploy("shop", {"Procfile": procfile, "alone": ALONE, "work": SLOW_WORKER})
        added, _ = self.add_during("shop", lambda: self.push("shop", {"version": "2"}) + self.push(
            "shop", {"version": "3", "Procfile": procfile + "release: sh alone true\n"}))
        self.assertEqual(self.notes("shop"), added)
        self.assertEqual({path.name for path in (home.state / "instances/shop.0").iterdir()},
                         {"app", "lock-1", "lock-2", "lock-3", "saved"})

    def test_2_the_advised_copy_is_from_before_the_first_change(self) -> None:
        home = self.deploy("list", {})
        self.add("list", "milk")
        self.push("list", {"version": "2"})
        self.add("list", "eggs")  # only in its memory
        procfile = "web: python3 serve\nrelease: echo ruined >~/saved"
        said = self.push("list", {"Procfile": procfile + "; false\n"}, succeeds=False)
        self.assertIn("ssh covey@pi1.local restore list.0 2", said)
        self.expect("list", "/notes", "ruined")
        home.kill(signal.SIGTERM)
        home.start()
        eventually(lambda: all(pi.instances().get("list.0", {}).get("state") == "ready"
                               for pi in self.flock.pis), home.headline)
        said = self.push("list", {"Procfile": procfile, "version": "broken"}, succeeds=False)
        self.follow_advice(self.pi1, said)
        self.expect("list", "/notes", "milk eggs")

    def test_3_a_pi_that_stores_no_copy_does_not_block_a_push(self) -> None:
        home = self.deploy("log", {"Procfile": "web: touch ~/saved; exec python3 serve\n"})
        copies = self.flock.other(home).state / "data/copies/log.0"
        eventually(lambda: list(copies.glob("*/verified")), "there is no first copy")
        shutil.rmtree(copies)
        copies.touch()
        self.addCleanup(copies.unlink)
        self.push("log", {"version": "2"})
        self.assertTrue(home.has_event("log.0 is backed up", f"on {home.name}"))

    def test_4_one_pi_is_enough(self) -> None:
        home = self.deploy("api", {"Procfile": "web: python3 serve\nworker: sleep 1d\n"})
        other = self.flock.other(home)
        self.flock.await_votes()
        self.flock.power_off(home)
        eventually(lambda: {"api.0", "api-worker.0"} <= set(dict(other.processes())),
                   other.headline)
        self.expect("api", "/", "1")

        files = {"Procfile": "web: python3 serve\nrelease: cat version >>~/saved\n", "serve": SAVER}
        for version in "12":
            self.push("late", {**files, "version": version}, pi=other.name)
        self.expect("late", "/notes", "12")
        self.assertIn("The copies of late.0 are only on", other.ctl("status").stdout)


if __name__ == "__main__":
    flock.main()
