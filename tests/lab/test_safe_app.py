"""With no edited file, a pushed SQLite app survives an update under load and a dead SD card."""

import flock
from flock import eventually
from safe_lab import SERVE, SafeTest

# The connection stays open, so the newest rows are only in the write-ahead log.
DATABASE = """import os, sqlite3
db = sqlite3.connect(os.environ["HOME"] + "/app.db", isolation_level=None)
db.execute("pragma journal_mode=wal")
"""


def version(column: str, migration: str) -> dict[str, str]:
    return {"Procfile": "web: python3 serve\nrelease: python3 migrate\n", "version": column,
            "migrate": f"{DATABASE}db.execute('{migration}')",
            "serve": f"""{DATABASE}
def add(note): db.execute("insert into notes({column}) values(?)", (note,))
def notes(): return [row[0] for row in db.execute("select {column} from notes")]
{SERVE}"""}


class SafeApp(SafeTest):
    def test_rows_survive_an_update_and_a_dead_card(self) -> None:
        self.push("notes", version("text", "create table notes(text)"))
        self.expect("notes", "/", "text")
        home = self.home("notes")
        other = self.flock.other(home)
        eventually(lambda: [copy for item in other.items("data") for copy in item["copies"]
                            if copy["node"] == other.name], "the data was not copied")
        self.add("notes", "first")

        # The old version would fail every request after this migration.
        second = version("body", "alter table notes rename text to body")
        added, _ = self.add_during("notes", lambda: self.push("notes", second))
        rows = ["first", *added]
        self.assertEqual((self.get("notes"), self.notes("notes")), ("body", rows))

        # The copy from before the migration would not fit the version that runs.
        eventually(lambda: "notes(body)" in flock.run(
            flock.programs / "agentctl", "--socket", other.run / "agent.sock", "data", "export",
            "notes", "--file", "app.db", "--to", "-", encoding="latin-1").stdout,
            "the migrated data was not copied")
        self.flock.await_votes()
        self.flock.power_off(home)
        home.erase()
        eventually(lambda: "agentctl restore" in other.headline(), other.headline)
        self.follow_advice(other, other.headline())
        self.expect("notes", "/", "body")
        restored = self.notes("notes")
        self.assertIn("first", restored)
        self.assertEqual(restored, rows[:len(restored)])


if __name__ == "__main__":
    flock.main()
