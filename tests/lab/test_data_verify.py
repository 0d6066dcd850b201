"""Test restores, overdue backups, older copies, and dumps on demand."""

import contextlib
import fcntl
import os
import shutil
import sqlite3
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import flock
from copy_lab import ON_PI1, CopyTest
from data_lab import DataTest
from flock import eventually, fixture

SLEEP = ["sh", "-c", "touch rows; chmod a+rx . rows; exec sleep infinity"]
DAY_S = 86400
VERIFY_S = 120  # a verification runs at idle priority


def hook(script: str) -> dict:
    return {"exec": {"command": ["sh", "-c", script]}}


def backdate(copy: Path, seconds: int) -> Path:
    return copy.rename(copy.with_name(time.strftime("%Y%m%dT%H%M%SZ",
                                                    time.gmtime(time.time() - seconds))))


def manifest(name: str, **backup) -> dict[str, str]:
    return {f"apps/{name}/workload.yaml": fixture(
        name, SLEEP, **ON_PI1, backup=backup,
        securityContext={"privateTmp": False})}  # the lab is in /tmp


class Verify(CopyTest, DataTest):
    def deploy(self, name: str, **backup) -> Path:
        self.flock.apply(manifest(name, **backup))
        home = self.pi1.state / f"instances/{name}.0"
        eventually((home / "rows").exists, "it has not started")
        self.kept(name)
        return home

    def reports(self, words: str, alert: str) -> None:
        """The first line and an alert say so, and deploy scripts go on."""
        eventually(lambda: words in self.pi1.headline(), self.pi1.headline, VERIFY_S)
        self.assertNotIn("All good", self.pi1.headline())
        eventually(lambda: alert in self.pi1.ctl("alerts").stdout, f"no alert {alert}")
        self.must("--timeout", "30", "wait", "healthy")

    def is_all_good(self) -> None:
        eventually(lambda: "All good" in self.pi1.headline(), self.pi1.headline, VERIFY_S)

    def test_1_the_first_copy_is_verified_and_damage_is_reported(self):
        home = self.deploy("notes", schedule="@yearly")
        eventually(lambda: self.item("notes").get("lastVerified"), lambda: self.item("notes"),
                   VERIFY_S)
        self.assertRegex(self.must("data").stdout, r"LAST VERIFIED\n.* ago on pi2 +\S+ ago\n")

        with contextlib.closing(sqlite3.connect(home / "notes.db")) as db:
            db.executescript("CREATE TABLE t(a); CREATE INDEX i ON t(a); INSERT INTO t VALUES (1)")
        intact = (home / "notes.db").read_bytes()
        (home / "notes.db").write_bytes(intact[:-4096] + bytes(4096))
        self.must("data", "backup", "notes")
        self.refused("notes.db fails SQLite's integrity check", "restore", "notes", "--verify")
        self.reports("the backup of notes.0 does not restore: notes.db", "BackupNotVerified")
        self.assertIn("failed its verification", self.must("data", "list", "notes").stdout)
        self.pi2.kill()
        self.pi2.start()
        eventually(lambda: "does not restore" in self.pi2.headline(), self.pi2.headline)

        (home / "notes.db").write_bytes(intact)
        self.must("data", "backup", "notes")
        self.is_all_good()
        (self.copies("notes")[-1] / "files/rows").write_text("a flipped bit")
        self.refused("do not match their checksum", "restore", "notes", "--verify")
        self.must("data", "backup", "notes")
        self.is_all_good()
        self.assertEqual((self.copies("notes")[-1] / "files/rows").read_text(), "")
        self.assertEqual(list(self.pi2.state.glob("instances/*.verify")), [])

    def test_2_a_hook_checks_a_scratch_folder_when_idle_and_on_its_schedule(self):
        check = hook('echo changed >rows; echo "nice $(nice), $(ionice)"; test ! -e bad')
        home = self.deploy("notes", schedule="@yearly", verify={**check, "schedule": "@every 2s"})
        eventually(lambda: "nice 19, idle" in self.pi1.ctl("logs", "notes").stdout, "no hook ran",
                   VERIFY_S)
        self.assertEqual((self.copies("notes")[-1] / "files/rows").read_text(), "")
        (home / "bad").touch()
        self.must("data", "backup", "notes")
        self.reports("does not restore: backup.verify", "BackupNotVerified")
        self.deploy("notes", schedule="@yearly", verify={"suspend": True})
        self.is_all_good()

    def test_3_an_old_copy_outlives_a_day_of_empty_ones_with_its_attributes(self):
        home = self.pi1.state / "instances/notes.0"
        (home / "rows").write_text("a photo")
        for name in ("rows", "notes.db"):
            os.setxattr(home / name, "user.rating", b"5")
        self.must("data", "backup", "notes")
        good = backdate(self.copies("notes")[-1], 20 * DAY_S)
        for hour in range(30):
            empty = good.with_name("part")
            shutil.copytree(self.copies("notes")[-1], empty)
            backdate(empty, (hour + 1) * 3600)
        os.truncate(home / "rows", 0)
        self.must("data", "backup", "notes")
        self.assertLess(len(self.copies("notes")), 28)
        self.must("restore", "notes", good.name)
        self.assertEqual((home / "rows").read_text(), "a photo")
        for name in ("rows", "notes.db"):
            self.assertEqual(os.getxattr(home / name, "user.rating"), b"5")
        self.assertEqual((home / "rows").stat().st_uid, home.stat().st_uid)
        self.deploy("notes", schedule="@yearly", keep=2)
        self.must("data", "backup", "notes")
        self.assertEqual(len(self.copies("notes")), 3)  # with the one that undoes the restore

    def test_4_dumps_are_made_on_demand_restored_and_made_again(self):
        rows = self.pi1.state / "instances/db.0/rows"
        dump = hook(f"cp {rows} dump")
        self.deploy("db", **dump, schedule="@yearly", restore=hook("echo ERROR: no role; exit 1"))
        self.refused("agentctl data backup db.0", "restore", "db", "--verify")
        self.assertIn("has a new copy", self.must("data", "backup", "db").stdout)
        self.reports("does not restore: backup.restore: ERROR: no role", "BackupNotVerified")
        self.deploy("db", **dump, schedule="@yearly", restore=hook('cp "$BACKUP_DIR/dump" rows'))
        self.is_all_good()

        self.power_off(self.pi2)
        eventually(lambda: self.item("db").get("dumpNode") == "pi1", lambda: self.item("db"), 90)
        rows.write_text("while pi2 was off")
        self.must("data", "backup", "db")
        self.assertEqual((self.copies("db", self.pi1)[-1] / "files/dump").read_text(),
                         "while pi2 was off")
        self.power_on(self.pi2)
        eventually(lambda: (self.copies("db")[-1] / "files/dump").read_text(), self.pi1.events, 120)

        self.power_off(self.pi2)
        self.pi2.erase()
        self.power_on(self.pi2)
        self.type("pi1$ agentctl -q node replace pi2 | ssh pi2 agentctl join -")
        eventually(lambda: self.copies("db") and self.copies("notes"), self.pi1.events, 90)

    def test_5_a_dump_every_four_hours_becomes_overdue(self):
        self.deploy("db", **hook("echo ERROR: permission denied; exit 1"), schedule="0 */4 * * *",
                    restore=hook("touch rows"))
        self.flock.settle()
        self.refused("ERROR: permission denied", "data", "backup", "db")
        for pi in self.flock.pis:
            for number, copy in enumerate(self.copies("db", pi)):
                backdate(copy, 9 * 3600 + number)
            pi.kill()
            pi.start()
        self.reports("the backup of db is overdue: the newest is 9 hours old", "BackupOverdue")

    def test_5_then_an_overdue_dump_does_not_wait_for_its_next_tick(self):
        self.deploy("yearly", **hook("echo rows > dump"), schedule="@yearly",
                    restore=hook("touch rows"))
        self.flock.settle()
        self.must("data", "backup", "yearly")
        self.pi2.kill()
        old = [backdate(copy, 800 * DAY_S + number)
               for number, copy in enumerate(self.copies("yearly"))]
        self.pi2.start()
        eventually(lambda: set(self.copies("yearly")) - set(old), self.pi1.headline, VERIFY_S)

    def test_6_a_verification_waits_for_the_copy_that_is_arriving(self):
        def is_receiving() -> bool:
            pids = flock.run("ip", "netns", "pids", f"{self.flock.prefix}-pi2").stdout.split()
            return "agent-data\0accept" in flock.run(
                "cat", *(f"/proc/{pid}/cmdline" for pid in pids), check=False).stdout

        self.deploy("late", schedule="@yearly")
        eventually(lambda: self.item("late").get("lastVerified"), lambda: self.item("late"),
                   VERIFY_S)
        [first] = self.copies("late")
        lock = os.open(first.parent, os.O_RDONLY)
        self.addCleanup(os.close, lock)
        # The next copy waits for it, but only for 15 s, so nothing else is waited for meanwhile.
        fcntl.flock(lock, fcntl.LOCK_EX)
        self.flock.push(manifest("late", schedule="@every 1s"))
        eventually(is_receiving, self.pi1.events)
        with ThreadPoolExecutor() as pool:
            verify = pool.submit(self.must, "restore", "late", "--verify")
            eventually(lambda: verify.done() or "operation" in self.item("late"), "no operation")
            fcntl.flock(lock, fcntl.LOCK_UN)
        self.assertIn("restores", verify.result().stdout)
        self.assertNotIn(first.name, verify.result().stdout)


if __name__ == "__main__":
    flock.main()
