"""Workloads stay with their data folders: spec.data, the cluster's default, and no setting."""

import os
import shutil
import signal
import subprocess
from pathlib import Path
from typing import Any

import flock
from flock import eventually, workload

CLUSTER = flock.OLD_DEFAULTS.replace("holdDownSeconds: 5", "holdDownSeconds: 1")
WITH_DEFAULT = CLUSTER + "  defaults: {data: keep}\n"


def writer(name: str, **spec: Any) -> str:
    """Adds a line to a file at each start. With a current copy, a drain would move its folder."""
    return workload(name, ["sh", "-c", "echo $NODE_NAME >>starts; exec sleep 1d"],
                    backup={"suspend": True}, **spec)


class DataTest(flock.FlockTest):
    def running(self, name: str, pi: flock.Pi | None = None) -> flock.Pi:
        """Waits until the instance is ready, on @pi if given, and returns its Pi."""
        def find() -> flock.Pi | None:
            return next((p for p in self.flock.pis if pi in (None, p) and p.process.poll() is None
                         and f"{name}.0" in dict(p.processes())), None)
        found = eventually(find, lambda: f"{name} does not run: {self.pi1.headline()}")
        eventually(lambda: found.instances(name).get(f"{name}.0", {}).get("state") == "ready", name)

        def sleeps() -> bool:
            pid = dict(found.processes()).get(f"{name}.0")
            return flock.run("cat", f"/proc/{pid}/comm", check=False).stdout == "sleep\n"
        eventually(sleeps, f"{name} has not written its line")  # it is ready before that
        return found

    def claim(self, pi: flock.Pi, name: str) -> dict[str, Any]:
        return next((d for d in pi.status().get("data", []) if d["instance"] == f"{name}.0"), {})

    def expect_headline(self, pi: flock.Pi, text: str) -> None:
        eventually(lambda: text in pi.headline(), lambda: f"{text!r} is not in: {pi.headline()}")

    def starts(self, pi: flock.Pi, name: str) -> list[str]:
        file = folder(pi, name) / "starts"
        return file.read_text().split() if file.exists() else []

    def push_output(self, files: dict[str, str | None]) -> str:
        self.flock.write(files, "a change\n\nAllow-Empty: yes")
        result: subprocess.CompletedProcess[str] = self.flock.push_head()
        self.assertEqual(result.returncode, 0, result.stderr)
        return result.stderr

    def power_off(self, pi: flock.Pi) -> None:
        self.flock.power_off(pi)

    def power_on(self, pi: flock.Pi) -> None:
        self.flock.power_on(pi)


def folder(pi: flock.Pi, name: str) -> Path:
    return pi.state / "instances" / f"{name}.0"


class Keep(DataTest):
    def test_stays_with_its_folder(self) -> None:
        self.flock.apply({"cluster.yaml": CLUSTER, "apps/db/db.yaml": writer("db", data="keep")})
        home = self.running("db")
        other = self.flock.other(home)
        self.assertTrue((other.state / "data/claims").exists())

        # A drain, a label and a rollback of the setting leave the process alone.
        self.assertIn("db.0", self.flock.must(home, "drain").stdout)
        self.flock.must(home, "--timeout", "20", "wait", "drained")
        elsewhere = {"covey.dev/node": other.name}
        self.flock.apply({"apps/db/db.yaml": writer("db", nodeSelector=elsewhere)})
        self.assertIn("db.0 stays with its data", other.ctl("status").stdout)
        self.flock.must(home, "undrain")
        self.assertEqual(self.starts(home, "db"), [home.name])

        # The other Pi knows where the data is, also after its own reboot.
        self.power_off(home)
        self.power_off(other)
        self.power_on(other)
        self.expect_headline(other, f"db.0 waits for {home.name}, which has its data")
        self.power_on(home)
        self.running("db", home)

        # A folder that was deleted or emptied by hand is not replaced.
        saved = home.state / "saved"
        folder(home, "db").rename(saved)
        self.expect_headline(other, "db.0 still runs, but its data folder")
        os.kill(dict(home.processes())["db.0"], signal.SIGTERM)
        self.expect_headline(other, f"which is missing on {home.name}")
        folder(home, "db").mkdir()
        self.expect_headline(other, "was emptied")
        saved.rename(folder(home, "db"))
        self.running("db", home)

        # A new name waits for a decision, and the old name finds its folder again.
        said = self.push_output({"apps/db/db.yaml": writer("base", data="keep")})
        self.assertIn("db.0 is removed or renamed", said)
        self.expect_headline(other, "base.0 may be db.0 renamed")
        eventually(lambda: "db.0" not in dict(home.processes()), "db.0 was not stopped")
        self.flock.apply({"apps/db/db.yaml": writer("db", data="keep")})
        self.running("db", home)
        eventually(lambda: self.starts(home, "db") == [home.name] * 4, "not its own folder")
        for pi, name in ((other, "db"), (home, "base"), (other, "base")):
            self.assertEqual(self.starts(pi, name), [])


class NoSetting(DataTest):
    def test_is_reported_and_then_adopted(self) -> None:
        self.flock.apply({"cluster.yaml": CLUSTER, "apps/a/notes.yaml": writer("notes"),
                          "apps/b/cache.yaml": writer("cache", data="scratch"),
                          "apps/c/idle.yaml": workload("idle", ["sleep", "1d"])})
        first = self.running("notes")
        second = self.flock.other(first)
        eventually(lambda: self.claim(self.pi1, "notes"), "its files are not noted")
        self.assertIn('Add "data: keep" or "data: scratch"', self.pi1.ctl("status").stdout)
        said = self.push_output({"README": "text"})
        self.assertIn("notes.0 has files", said)
        self.assertNotRegex(said, "cache|idle")

        # It moves as it always did, and the health stays the same, but the move is reported.
        self.flock.must(first, "drain")
        self.running("notes", second)
        self.expect_headline(first, f"notes.0 was started on {second.name} without the files")
        eventually(lambda: first.ctl("status").status == 0, first.headline)
        self.assertTrue(second.has_event("notes.0 was started on"))
        eventually(lambda: "DataLeftBehind" in second.ctl("alerts").stdout, "no alert")

        # The default adopts the folder in use without a restart, and lists the other one.
        eventually(lambda: "data" not in dict(second.pending()), "the new file was not seen")
        self.flock.apply({"cluster.yaml": WITH_DEFAULT})
        self.expect_headline(first, f"its folder on {second.name}, and {first.name} has another")
        self.flock.must(first, "undrain")
        self.flock.must(second, "drain")
        self.running("cache", first)
        self.running("idle", first)
        self.flock.must(second, "--timeout", "20", "wait", "drained")
        self.assertEqual(self.starts(second, "notes"), [second.name])
        self.assertEqual(self.starts(first, "notes"), [first.name])
        self.assertEqual([d["instance"] for d in first.status()["data"]], ["notes.0"])


class ReplacedCard(DataTest):
    def test_is_never_silent(self) -> None:
        on_pi2 = {"covey.dev/node": "pi2"}
        self.flock.apply({"cluster.yaml": CLUSTER,
                          "apps/a/db.yaml": writer("db", data="keep", nodeSelector=on_pi2),
                          "apps/b/notes.yaml": writer("notes", nodeSelector=on_pi2)})
        eventually(lambda: self.claim(self.pi1, "notes"), "its files are not noted")
        claims = self.pi1.state / "data/claims"  # pi1 shows a claim before it has written it
        eventually(lambda: claims.exists() and b"notes.0" in claims.read_bytes(),
                   "the claim is not stored")
        self.power_off(self.pi2)
        shutil.rmtree(self.pi2.state)

        # The claims are not in the store, so they outlive its loss too.
        self.pi1.kill()
        for file in self.pi1.state.glob("*.db*"):
            file.write_bytes(b"damaged" * 1000)
        self.pi1.start()
        self.assertTrue(self.pi1.has_event("the store was damaged"))

        self.power_on(self.pi2)
        token = self.flock.must(self.pi1, "-q", "node", "replace", "pi2").stdout
        self.flock.must(self.pi2, "join", "-", input=token)
        self.running("notes", self.pi2)
        for pi in self.flock.pis:
            self.expect_headline(
                pi, "db.0 waits for its data, which was on the previous SD card of pi2")
            self.expect_headline(pi, "notes.0 was started on pi2 without the files that it left")
        self.assertFalse(folder(self.pi2, "db").exists())


class Emptied(DataTest):
    def test_a_program_that_removes_its_last_file_starts_again(self):
        script = "trap 'rm letter; exit' TERM; touch letter; sleep 1d & wait"
        self.flock.apply({"apps/spool/spool.yaml": workload("spool", ["sh", "-c", script],
                                                           data="keep")})
        home = eventually(lambda: next((pi for pi in self.flock.pis
                                        if (folder(pi, "spool") / "letter").exists()), None),
                          "it has no file")
        identity = home.state / "data/ids/spool.0"
        eventually(lambda: "used" in identity.read_text(), "its file was not seen")
        first = dict(home.processes())["spool.0"]
        os.kill(first, signal.SIGTERM)
        eventually(lambda: dict(home.processes()).get("spool.0", first) != first, home.headline)


if __name__ == "__main__":
    flock.main()
