"""An app with a note in a file, in PostgreSQL and in Redis."""

import json
import re

from link_lab import MIGRATES, PSQL, LinkTest

SQL = f'{PSQL} -qAtXw "$DATABASE_URL"'
REDIS = 'redis-cli --no-auth-warning -u "$REDIS_URL"'
FIRST = {**MIGRATES, "version": "one"}
READ = f'cat "$HOME/note"; {SQL} -c "SELECT note FROM notes"; {REDIS} get note'


def write(note: str) -> str:
    return (f'echo {note} >"$HOME/note"; {REDIS} set note {note}; '
            f"{SQL} -c \"DELETE FROM notes; INSERT INTO notes VALUES ('{note}')\"")


def advice(said: str) -> list[str]:
    """The words of the first command that @said names for a restore."""
    found = re.search(r"(?:(?<=\.local )|(?<=agentctl ))restore \S+ \w+", said)
    assert found, said
    return found[0].split()


class PointsTest(LinkTest):
    def state(self, app: str = "shop") -> list[str]:
        return self.inside(app, READ).split()

    def restore(self, *words: str, **options: object) -> str:
        done = self.shell("restore", *words, **{"input": "", **options})
        print("restore", *words, "\n" + done.stdout + done.stderr, flush=True)
        return done.stdout + done.stderr

    def listed(self, app: str = "shop", pi: str = "pi1") -> list[dict]:
        done = self.shell("restore", app, "--list", "-o", "json", pi=pi)
        return json.loads(done.stdout)["items"]

    def create(self, app: str = "shop", pi: str = "pi1") -> str:
        done = self.shell("data", "backup", app, "--with-db", "-o", "json", pi=pi)
        return json.loads(done.stdout)["id"]
