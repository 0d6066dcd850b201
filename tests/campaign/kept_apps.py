"""The apps of the campaign on data. None has a setting."""

import itertools
import re
from dataclasses import dataclass
from pathlib import Path

from promises import Ledger

NOTE = re.compile(rb"note-(\d{6})")
NEWEST_FILES = 3  # PostgreSQL prepares a file of its log before it writes to it
SQLITE_MB = 20
KEEPER = Path(__file__).with_name("keeper.py").read_text()

COMPOSE = """services:
  web:
    image: {image}
    entrypoint: [sh, /start]
    volumes: ["./start:/start:ro", "./keeper:/keeper:ro"]
    ports: ["80:80"]
    stop_signal: SIGKILL
    depends_on: [db]
  db: {{image: "{image}", volumes: ["pgdata:/var/lib/postgresql/data"]}}
volumes: {{pgdata: }}
"""
START = """set -e
until psql -h db -U postgres -qc 'create table if not exists notes(note text primary key)'; do
    sleep 1
done
mkdir -p /tmp/www/cgi-bin
echo ok >/tmp/www/index.html
printf '#!/bin/sh\\nPATH=%s exec sh /keeper serve\\n' "$PATH" >/tmp/www/cgi-bin/app
chmod +x /tmp/www/cgi-bin/app
exec httpd -f -p 80 -h /tmp/www
"""
# As keeper.py. The size is in megabytes, of 900 rows each.
POSTGRES_KEEPER = r"""sql() { psql -h db -U postgres -v ON_ERROR_STOP=1 -qAtc "$1"; }
case $1$PATH_INFO in
fill)
    sql "create table other as select n, (select string_agg(md5(n || '-' || i), '')
         from generate_series(1, 32) i) as words from generate_series(1, $2 * 900) n;
         alter table other add primary key (n)"
    exit ;;
verify)
    test "$(sql "select count(*) = $2 * 900 from other where words like md5(n || '-1') || '%'")" = t
    exit ;;
serve/notes) body=$(sql "select note from notes") ;;
serve/add/*)
    body=$(sql "insert into notes values ('${PATH_INFO#/add/}');
                update other set words = words where n = $RANDOM") ;;
esac && status='200 OK' || status='500 Failed'
printf 'HTTP/1.0 %s\r\nContent-Length: %s\r\n\r\n%s' "$status" ${#body} "$body"
"""


@dataclass(frozen=True)
class Sizes:
    files: int = 2000
    file_mb: int = 30
    postgres_mb: int = 10

    def estimate_mb(self) -> int:
        """Of all apps. Each file takes a block, and PostgreSQL keeps up to 1 GB of its log."""
        postgres_mb = self.postgres_mb + min(self.postgres_mb, 1000) + 60
        return SQLITE_MB + self.files // 250 + 2 * self.file_mb + postgres_mb


class KeptApp:
    prefix = ""  # of its paths

    def __init__(self, name: str, size: int, note_files: str) -> None:
        """@note_files is a pattern for the files in its data folder that have the notes."""
        self.name, self.size, self.note_files = name, size, note_files
        self.ledger = Ledger()
        self.numbers = itertools.count(1)

    def list_sources(self, image: str) -> dict[str, str]:
        return {"keeper": KEEPER, "Procfile": f"web: python3 keeper {self.name} serve\n"}

    def format_command(self, verb: str) -> tuple[str, ...]:
        return ("run", self.name, "python3", "keeper", self.name, verb, str(self.size))

    def find_newest_note(self, folder: Path) -> int:
        """In a data folder or a copy, without the app's help. 0: there is none."""
        files = sorted(folder.glob(self.note_files), key=lambda file: file.stat().st_mtime_ns)
        return max((int(number) for file in files[-NEWEST_FILES:]
                    for number in NOTE.findall(file.read_bytes())), default=0)


class PostgresApp(KeptApp):
    prefix = "/cgi-bin/app"

    def list_sources(self, image: str) -> dict[str, str]:
        return {"compose.yaml": COMPOSE.format(image=image), "start": START,
                "keeper": POSTGRES_KEEPER}

    def format_command(self, verb: str) -> tuple[str, ...]:
        return ("run", self.name, "sh", "/keeper", verb, str(self.size))


def make_apps(sizes: Sizes) -> dict[str, KeptApp]:
    return {app.name: app for app in (
        KeptApp("database", SQLITE_MB, "notes.db*"), KeptApp("tree", sizes.files, "tree/*/notes/*"),
        KeptApp("dump", sizes.file_mb, "notes"),
        PostgresApp("container", sizes.postgres_mb, "volumes/pgdata/pg_wal/0*"))}
