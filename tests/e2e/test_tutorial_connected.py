"""The tutorial on a demo that is connected to a Git remote, which is off for a part, and edited
meanwhile.

    /usr/bin/python3 tests/e2e/test_tutorial_connected.py build/release"""

import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lab"))
import flock  # noqa: E402
import test_tutorial  # noqa: E402
from remote_lab import URL, Host  # noqa: E402

CONNECT = f"ssh covey@pi1.local remote connect {URL}"


class DemoNetwork(flock.Flock):
    """What a Host needs of a flock."""

    def __init__(self, folder: str) -> None:
        self.prefix = f"covey-{test_tutorial.DEMO[-1]}"
        self.folder = Path(folder)


class Connected(test_tutorial.Tutorial):
    def setUp(self) -> None:
        super().setUp()
        self.host = Host(DemoNetwork(self.enterContext(tempfile.TemporaryDirectory())))
        self.addCleanup(self.host.stop)
        self.host.start()
        self.host.add_key(self.type(CONNECT)[0])
        self.follow(f"{CONNECT} --yes", "…State: connected.")

    def follow(self, command: str, quoted: str) -> None:
        if command.endswith("add postgres --for shop"):
            self.host.stop()
            self.edit = self.host.edit({"NOTES.md": "edited during the outage\n"})
        if command == "demo kill pi2":
            self.host.start()
        if command.endswith(" status") and not self.host.servers:
            quoted = "…the Git remote is unreachable…No app is down."
        super().follow(command, quoted)

    def test_from_the_first_push_to_the_restore(self) -> None:
        super().test_from_the_first_push_to_the_restore()
        for pi in ("pi1", "pi2"):
            self.assertEqual(self.type(f"ssh covey@{pi}.local remote sync")[1], 0)
            self.follow(f"git ls-remote covey@{pi}.local:flock.git main", self.host.head())
        self.assertIn(self.edit, self.host.git("rev-list", "main"))


if __name__ == "__main__":
    test_tutorial.BUILD = str(Path(sys.argv.pop(1)).resolve())
    unittest.main()
