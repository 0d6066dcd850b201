"""A list of notes: the app of the demo and of docs/tutorial.md. It knows nothing of Covey.

It keeps the notes in PostgreSQL if DATABASE_URL is set, and otherwise in an SQLite file."""

import html
import os
import sqlite3
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs

DATABASE_URL = os.environ.get("DATABASE_URL")
FORM_BYTES_MAX = 10_000
PAGE = """<!doctype html>
<meta name="viewport" content="width=device-width">
<title>Notes</title>
<body style="font: 1.1rem/1.6 system-ui; max-width: 30rem; margin: 3rem auto; padding: 0 1rem">
<h1>Notes</h1>
<ul>{items}</ul>
<form method="post">
<input name="note" aria-label="A new note" required autofocus> <button>Add</button>
</form>
"""

if DATABASE_URL:
    import psycopg
DatabaseError = psycopg.Error if DATABASE_URL else sqlite3.Error


def query(sql: str, *values: str) -> list[str]:
    """Returns the first column. Each call connects anew, so a database may fail over meanwhile."""
    if DATABASE_URL:
        connection = psycopg.connect(DATABASE_URL, connect_timeout=5)
        sql = sql.replace("?", "%s")
    else:
        connection = sqlite3.connect(os.path.expanduser("~/notes.db"))
    with closing(connection), connection:
        cursor = connection.execute(sql, values)
        return [row[0] for row in cursor] if cursor.description else []


class Handler(BaseHTTPRequestHandler):
    def handle_one_request(self) -> None:
        try:
            super().handle_one_request()
        except DatabaseError as error:  # as during a failover, or on a full disk
            self.log_error("%s", error)
            self.reply("text/plain", "The database has failed. Try again in a moment.\n", 503)

    def is_from_browser(self) -> bool:
        return "text/html" in self.headers.get("Accept", "")

    def reply(self, content_type: str, text: str, status: int = 200) -> None:
        self.send_response(status)
        self.send_header("Content-Type", f"{content_type}; charset=utf-8")
        self.end_headers()
        self.wfile.write(text.encode())

    def do_GET(self) -> None:
        notes = query("SELECT note FROM notes")
        if self.is_from_browser():
            items = "".join(f"<li>{html.escape(note)}" for note in notes)
            self.reply("text/html", PAGE.format(items=items))
        else:
            self.reply("text/plain", "".join(f"- {note}\n" for note in notes) or "No notes yet.\n")

    def do_POST(self) -> None:
        size = self.headers.get("Content-Length", "")
        if not size.isdecimal() or int(size) > FORM_BYTES_MAX:
            self.send_error(400, f"Send a form of at most {FORM_BYTES_MAX} bytes")
            return
        form = parse_qs(self.rfile.read(int(size)).decode(errors="replace"))
        for note in form.get("note", []):
            query("INSERT INTO notes VALUES (?)", note)
        if self.is_from_browser():  # a reload must not add the note again
            self.send_response(303)
            self.send_header("Location", "/")
            self.end_headers()
        else:
            self.do_GET()


query("CREATE TABLE IF NOT EXISTS notes (note TEXT)")
ThreadingHTTPServer(("", int(os.environ["PORT"])), Handler).serve_forever()
