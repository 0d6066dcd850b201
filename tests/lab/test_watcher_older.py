"""agent-data alone: rounds of a current copy between this version and Covey 0.7."""

import os
import socket
from pathlib import Path
from unittest import mock

import flock
import test_watcher
from test_data_transfer import MIB
from upgrade_lab import build


class Rounds(test_watcher.WatcherTest):
    def round_between(self, sender: Path, receiver: Path) -> None:
        processes = []
        for programs, verb, role, end in zip((sender, receiver), ("connect", "accept"),
                                             ("send", "receive"), socket.socketpair(), strict=True):
            with end, mock.patch.object(flock, "programs", programs):
                processes.append(self.start(verb, self.order_round(role=role), connection=end))
        for process in processes:
            self.assertRegex(self.result(process), "^done ")
            process.wait()

    def test_any_version_can_make_the_next_round(self) -> None:
        new, old = flock.programs, build("0.7")
        self.watch()
        pairs = [(new, old), (new, new), (new, new), (old, new), (new, new), (new, new), (new, new)]
        for number, (sender, receiver) in enumerate(2 * pairs):
            if number % 2 == 1:
                (self.home / "large").write_bytes(os.urandom(2 * MIB))
            (self.home / str(number)).write_text("new")
            (self.home / str(number - 1)).unlink(missing_ok=True)
            self.round_between(sender, receiver)
            self.expect_equal(f"round {number}")
        self.assertFalse(self.walks(self.round))


if __name__ == "__main__":
    flock.main()
