"""spec.backup in a cluster: when a folder is copied, and where to."""

import shutil

import flock
from copy_lab import ON_PI1, CopyTest
from flock import eventually, fixture, run

# It writes "stopped" only when it ends, so a copy shows whether it was running.
PROGRAM = [
    "sh",
    "-c",
    "trap 'echo stopped >state; exit' TERM; echo running >state; sleep infinity & wait",
]


class Backup(CopyTest):
    def test_1_a_folder_is_copied_to_the_other_pi(self):
        self.flock.apply(
            {
                "apps/a/notes.yaml": fixture(
                    "notes", PROGRAM, **ON_PI1,  # with a current copy, an idle folder is skipped
                    backup={"schedule": "@every 1s", "keep": 2, "currentCopy": "never"},
                )
            }
        )
        first = self.copy_with("notes", "state", "running\n")
        pid = self.pi1.instances("notes")["notes.0"]["pid"]
        (self.pi1.state / "instances/notes.0/note").write_text("new")
        self.copy_with("notes", "note", "new")
        eventually(lambda: not first.exists(), "the oldest copy stays")
        self.assertEqual(self.copies("notes", self.pi1), [])
        self.assertEqual(self.pi1.instances("notes")["notes.0"]["pid"], pid)

    def test_2_a_failure_is_shown_and_retried(self):
        self.flock.apply(
            {
                "apps/a/notes.yaml": fixture(
                    "notes", PROGRAM, **ON_PI1, backup={"schedule": "@yearly"}
                )
            }
        )
        copies = self.pi2.state / "data/copies/big.0"
        copies.mkdir()
        run("mount", "-t", "tmpfs", "-o", "size=1m", "tmpfs", copies)
        try:
            self.flock.push(
                {
                    "apps/a/big.yaml": fixture(
                        "big",
                        [
                            "sh",
                            "-c",
                            "head -c 2M /dev/urandom >big; touch done; exec sleep infinity",
                        ],
                        **ON_PI1,
                        readinessProbe={
                            "exec": {"command": ["test", "-e", "done"]},
                            "periodSeconds": 1,
                        },
                        backup={"schedule": "@yearly"},
                    )
                }
            )
            eventually(
                lambda: (
                    "the backup of big.0 failed: pi2: the disk is too full" in self.pi2.headline()
                ),
                self.pi2.headline,
            )
        finally:
            run("umount", "--lazy", copies)
        eventually(lambda: self.copies("big"), self.pi1.headline)
        self.flock.settle()

    def test_3_stop_copies_a_stopped_workload_and_starts_it_again(self):
        self.flock.push(
            {
                "apps/a/cold.yaml": fixture(
                    "cold", PROGRAM, **ON_PI1, backup={"stop": True, "schedule": "@every 5s"}
                )
            }
        )
        self.copy_with("cold", "state", "stopped\n")
        self.flock.apply({"apps/a/cold.yaml": fixture(
            "cold", PROGRAM, **ON_PI1, data="keep", backup={"suspend": True})})
        self.assertEqual(
            {(c / "files/state").read_text() for c in self.copies("cold")}, {"stopped\n"}
        )

    def test_3b_a_pi_alone_keeps_copies_and_hands_them_over(self):
        def describe(copies):
            """Each copy's id, with its checksum and its release."""
            return {copy.name: (copy / "info").read_text().split()[6:] for copy in copies}

        def await_copy(text):
            eventually(lambda: any((copy / "files/note").read_text() == text
                                   for copy in self.copies("lone", self.pi1)), self.pi1.events)

        home = self.pi1.state / "instances/lone.0"
        self.flock.apply({"apps/a/lone.yaml": fixture(
            "lone", PROGRAM, **ON_PI1, backup={"schedule": "@yearly"})})
        self.copy_with("lone", "state", "running\n")
        (home / "link").symlink_to("note")
        (home / "note").write_text("at once")
        self.flock.power_off(self.pi2)
        await_copy("at once")
        self.pi1.kill()  # each start of an agent that is alone makes one more copy
        (home / "note").write_text("anew")
        self.pi1.start()
        await_copy("anew")
        made = describe(self.copies("lone", self.pi1))
        self.assertEqual(len(made), 2)
        self.flock.power_on(self.pi2)
        eventually(lambda: not self.copies("lone", self.pi1), self.pi1.events)
        self.assertLessEqual(made.items(), describe(self.copies("lone")).items())
        self.flock.settle()

    def test_4_without_another_pi_the_copy_is_local_and_warned_of(self):
        flock.lab("lab_host_down", self.flock.prefix, "pi2")
        self.pi2.process.wait(flock.WAIT_S)
        shutil.rmtree(self.pi2.state)
        self.flock.must(self.pi1, "node", "revoke", "pi2")
        eventually(lambda: self.copies("notes", self.pi1), self.pi1.headline)
        eventually(lambda: "only on pi1" in self.pi1.headline(), self.pi1.headline)


if __name__ == "__main__":
    flock.main()
