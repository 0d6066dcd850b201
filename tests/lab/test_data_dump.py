"""backup.exec and backup.restore: whose dumps they are, and how one comes back."""

import subprocess
from pathlib import Path

import flock
from copy_lab import ON_PI1, CopyTest
from flock import eventually, fixture


def dumped(instance_folder: Path, restore: str, schedule: str = "@every 3s") -> str:
    """A workload whose dump is its file "rows". The lab's Pis share one disk."""
    return fixture(
        "db",
        ["sh", "-c", "touch rows; chmod a+rx . rows; exec sleep infinity"],
        **ON_PI1,
        env=[{"name": "PASSWORD", "value": "${secret:db/password}"}],
        securityContext={"privateTmp": False},  # the lab is in /tmp
        backup={
            "schedule": schedule,
            "keep": 3,
            "exec": {"command": ["cp", f"{instance_folder}/rows", "dump"]},
            "restore": {"exec": {"command": ["sh", "-c", restore]}},
        },
    )


class Dump(CopyTest):
    def test_1_dumps_belong_to_one_folder_and_come_back_by_restore(self):
        home = self.pi1.state / "instances/db.0"
        secret = self.flock.must(
            self.pi1, "secret", "seal", "db", "password", input="hunter2"
        ).stdout
        self.flock.apply(
            {
                "apps/db/secret.yaml": secret,
                "apps/db/db.yaml": dumped(home, "echo half >rows; echo it broke; exit 3"),
            }
        )
        eventually((home / "rows").exists, "it has not started")
        (home / "rows").write_text("orders\n")
        self.copy_with("db", "dump", "orders\n")
        self.flock.must(self.pi1, "restore", "db", "--empty")
        old = self.copy_with("db", "dump", "orders\n").parent
        first = eventually(
            lambda: [c for c in self.copies("db") if c.parent != old], "no new dump"
        )[0]
        eventually(lambda: not first.exists(), "the new folder's dumps are not pruned")
        dump = self.copies("db", folder=old.name)[-1]
        self.assertEqual((dump / "files/dump").read_text(), "orders\n")

        failed = self.pi2.ctl("restore", "db", dump.name)
        self.assertIn("backup.restore ended with exit code 3", failed.stderr)
        self.assertIn("it broke", self.pi2.ctl("logs", "db").stdout)
        self.assertEqual((home / "rows").read_text(), "")
        self.flock.apply(
            {
                "apps/db/db.yaml": dumped(
                    home, 'cat "$BACKUP_DIR/dump" >rows; echo "$PASSWORD" >>rows'
                )
            }
        )
        self.flock.must(self.pi2, "restore", "db", dump.name)
        self.assertEqual((home / "rows").read_text(), "orders\nhunter2\n")
        self.assertEqual(list(self.pi1.state.glob("instances/*.restore")), [])

    def test_2_an_interrupted_restore_changes_nothing(self):
        home = self.pi1.state / "instances/db.0"
        job = self.pi1.state / "instances/db.0.restore"
        self.flock.apply({"apps/db/db.yaml": dumped(home, "echo half >rows; exec sleep infinity")})
        (home / "rows").write_text("newer")
        dump = self.copies("db")[-1].name
        socket = self.pi1.run / "agent.sock"
        command = [flock.programs / "agentctl", "--socket", socket, "restore", "db", dump]
        with subprocess.Popen(command, stderr=subprocess.DEVNULL) as restore:
            eventually((job / "home/rows").exists, "backup.restore has not started")
            self.pi1.kill()
            self.pi1.start()
            restore.kill()
        eventually(lambda: "db.0.restore" not in dict(self.pi1.processes()), "it is still running")
        eventually(lambda: not job.exists(), "its folder stays")
        self.flock.settle()
        self.assertEqual((home / "rows").read_text(), "newer")

    def test_3_a_pi_alone_dumps_at_once(self):
        home = self.pi1.state / "instances/db.0"
        self.flock.apply({"apps/db/db.yaml": dumped(home, "true", "@yearly")})
        (home / "rows").write_text("alone")
        self.flock.power_off(self.pi2)
        eventually(lambda: any((copy / "files/dump").read_text() == "alone"
                               for copy in self.copies("db", self.pi1)), self.pi1.events)
        self.flock.power_on(self.pi2)
        self.flock.settle()


if __name__ == "__main__":
    flock.main()
