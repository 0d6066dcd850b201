"""The only current copy of a pair leaves a card that has turned read-only."""

from postgres_lab import SETTLE_S, WithCards, eventually, flock

# isort: split
import card_lab  # postgres_lab has put its folder on the path

MOVE = ("data", "move", "postgres.0")


class OnlyCopy(flock.FlockTest):
    make = WithCards

    @classmethod
    def prepare(cls) -> None:
        cls.flock.switch_on_pair()
        cls.flock.push({})

    def strand(self, sick: flock.Pi, well: flock.Pi) -> None:
        step = " ".join((*MOVE, well.name))
        card_lab.make_read_only(sick)
        self.flock.power_on(well)
        eventually(lambda: step in well.ctl("status").stdout, self.flock.describe, SETTLE_S)

    def test_it_moves_with_what_the_standby_lacks(self) -> None:
        sick, well = self.flock.paired()
        self.flock.lose(well.name)
        self.flock.sql("CREATE TABLE IF NOT EXISTS alone AS SELECT 42 AS answer")
        self.strand(sick, well)
        self.flock.must(well, *MOVE, well.name)
        self.assertEqual(self.flock.sql("TABLE alone"), ["42"])
        self.flock.sql("UPDATE alone SET answer = 43")

        # The old folder still has the mark of a primary.
        self.flock.power_off(sick)
        self.flock.power_on(sick)
        self.assertEqual(self.flock.paired(), (well, sick))
        self.assertEqual(self.flock.sql("TABLE alone"), ["43"])

    def test_it_reports_a_table_that_the_card_has_damaged(self) -> None:
        sick, well = self.flock.paired()
        self.flock.lose(well.name)
        self.flock.sql("CREATE TABLE IF NOT EXISTS worn AS SELECT 'intact' AS word")
        (path,) = self.flock.sql("SELECT pg_relation_filepath('worn')")
        (table,) = sick.state.glob(f"instances/postgres.0/*/{path}")
        before = self.flock.server_pid(sick)
        self.flock.must(sick, "restart", "postgres")  # only a superuser may ask for a checkpoint
        eventually(lambda: self.flock.server_pid(sick) not in (None, before), self.flock.describe)
        self.flock.sql("SELECT 1")
        table.write_bytes(table.read_bytes().replace(b"intact", b"broken"))
        flock.run("sync", table)
        self.strand(sick, well)
        moved = well.ctl(*MOVE, well.name)
        self.assertEqual(moved.returncode, 3, moved.stderr)
        self.assertIn("invalid page", moved.stderr)


if __name__ == "__main__":
    flock.main()
