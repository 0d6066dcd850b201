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
    found = re.search(r"(?:(?<=\.local )|(?<=agentctl ))(?:points )?restore \S+ \w+", said)
    assert found, said
    return found[0].split()


class PointsTest(LinkTest):
    def state(self, app: str = "shop") -> list[str]:
        return self.inside(app, READ).split()

    def points(self, *words: str, **options: object) -> str:
        done = self.shell("points", *words, **options)
        print("points", *words, "\n" + done.stdout + done.stderr, flush=True)
        return done.stdout + done.stderr

    def listed(self, app: str = "shop", pi: str = "pi1") -> list[dict]:
        return json.loads(self.shell("points", "list", app, "-o", "json", pi=pi).stdout)["items"]

    def create(self, app: str = "shop", pi: str = "pi1") -> str:
        return json.loads(self.shell("points", "create", app, "-o", "json", pi=pi).stdout)["id"]
