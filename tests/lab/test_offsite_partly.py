"""Recoveries with a damaged folder, an app that no longer starts, and a slow server."""

import os
import re
from concurrent.futures import ThreadPoolExecutor

import flock
from flock import eventually, fixture
from link_lab import LinkTest
from offsite_lab import BACKUP_S, flip_largest_pack
from recovery_lab import LABEL, cheapen_key, diary, plug_in_disk, read_note, rebuild, write_note


class Partly(LinkTest):
    def test_the_other_apps_are_back(self) -> None:
        repository, device = plug_in_disk(self) / "covey", self.flock.folder / "device"
        device.touch()
        self.flock.apply(diary("sound") | diary("damaged") | {
            "apps/sensor/app.yaml": fixture(
                "sensor", ["sh", "-c", f"test -e {device} && exec sleep 1d"], data="scratch"),
            "apps/unused/app.yaml": fixture("unused", ["sleep", "1d"], data="keep")})
        write_note(self, "sound", "whole")
        write_note(self, "damaged", "earlier")
        sheet = self.shell("add", "offsite", f"usb:{LABEL}").stdout
        cheapen_key(repository, sheet)
        write_note(self, "damaged", os.urandom(1 << 21).hex())
        self.shell("offsite", "backup")
        flip_largest_pack(repository)
        device.unlink()

        rebuild(self)
        done = self.shell("restore", "--sheet", input=sheet, check=False, timeout=BACKUP_S)
        self.assertEqual(done.returncode, 3, done.stderr)
        self.assertEqual(re.findall(r"(\w+) is not back", done.stderr), ["damaged", "sensor"])
        self.assertEqual((read_note(self, "sound"), read_note(self, "damaged")), ("whole", None))

        said = done.stderr
        for _ in ("the damaged snapshot", "the one before it"):
            command = re.findall(r"restore damaged.0 --snapshot \w+", said)[-1]
            said = self.shell(*command.split(), check=False).stderr
        eventually(lambda: read_note(self, "damaged") == "earlier", said)
        eventually(lambda: not (self.pi1.state / "data/offsite/request").exists(),
                   self.pi1.headline, BACKUP_S)


class Slow(LinkTest):
    def test_an_app_that_has_run_out_of_time_is_tried_again(self) -> None:
        plug_in_disk(self)
        loaded = self.flock.folder / "loaded"
        load = f'until test -e {loaded}; do sleep 1; done; touch "$HOME/note"'
        backup = {"exec": {"command": ["sh", "-c", 'echo rows >"$HOME/note"']},
                  "restore": {"exec": {"command": ["sh", "-c", load]}}}
        cluster = (self.flock.desired / "cluster.yaml").read_text()
        self.flock.apply(diary("server", backup=backup) | diary("client", dependsOn=["server"]) | {
            "cluster.yaml": cluster.replace("sync: {", "sync: {healthTimeoutSeconds: 20, ")})
        write_note(self, "client", "mine")
        sheet = self.shell("add", "offsite", f"usb:{LABEL}").stdout

        def has_failed() -> bool:
            return any((app["candidate"] or {}).get("state") == "failed"
                       for app in self.pi1.status()["revisions"])

        rebuild(self)
        with ThreadPoolExecutor() as pool:
            done = pool.submit(self.shell, "restore", "--sheet", input=sheet, timeout=BACKUP_S)
            try:
                eventually(has_failed, self.pi1.headline, BACKUP_S / 2)
            finally:
                loaded.touch()
        self.assertIn("Trying the failed apps again", done.result().stderr)
        self.assertEqual(read_note(self, "client"), "mine")


if __name__ == "__main__":
    flock.main()
