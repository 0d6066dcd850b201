"""The only current copy of a pair leaves a card that has turned read-only."""

from postgres_lab import SETTLE_S, WithCards, eventually, flock

# isort: split
import card_lab  # postgres_lab has put its folder on the path


class OnlyCopy(flock.FlockTest):
    make = WithCards

    def test_it_moves_with_what_the_standby_lacks(self) -> None:
        self.flock.switch_on_pair()
        self.flock.push({})
        sick, well = self.flock.paired()
        move = ("data", "move", "postgres.0", well.name)
        self.assertIn("is a pair", well.ctl(*move).stderr)
        self.flock.lose(well.name)
        self.flock.sql("CREATE TABLE IF NOT EXISTS alone AS SELECT 42 AS answer")
        card_lab.make_read_only(sick)
        self.flock.power_on(well)
        eventually(
            lambda: " ".join(move) in well.ctl("status").stdout, self.flock.describe, SETTLE_S
        )
        self.flock.must(well, *move)
        self.assertEqual(self.flock.sql("TABLE alone"), ["42"])
        self.flock.sql("UPDATE alone SET answer = 43")

        # The old folder still has the mark of a primary.
        self.flock.power_off(sick)
        self.flock.power_on(sick)
        self.assertEqual(self.flock.paired(), (well, sick))
        self.assertEqual(self.flock.sql("TABLE alone"), ["43"])


if __name__ == "__main__":
    flock.main()
