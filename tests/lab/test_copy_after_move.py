"""An app's newest copy does not stay on the card that has its data."""

import flock
from app_lab import AppTest, server
from flock import eventually


class CopyAfterMove(AppTest):
    def await_copies(self, source, count):
        eventually(lambda: len(source.has_event("notes.0 is backed up")) >= count, source.events)
        self.flock.settle()

    def test_a_move_back_makes_a_copy(self):
        self.push("notes", {"Procfile": "web: date >>~/db; python3 serve\n", **server("one")})
        home = getattr(self.flock, self.pi1.instances("notes")["notes.0"]["node"])
        other = self.flock.other(home)
        self.await_copies(home, 1)
        self.flock.must(home, "data", "move", "notes", other.name)
        self.await_copies(other, 1)
        made = len(home.has_event("notes.0 is backed up"))
        self.flock.must(home, "data", "move", "notes", home.name)
        self.await_copies(home, made + 1)


if __name__ == "__main__":
    flock.main()
