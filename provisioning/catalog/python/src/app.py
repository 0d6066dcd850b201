"""A page that counts its visits in an SQLite database in the workload's data folder."""

import sqlite3
from contextlib import closing
from pathlib import Path

from flask import Flask, render_template  # type: ignore[import,unused-ignore]

app = Flask(__name__)


@app.get("/")
def index() -> str:
    with closing(sqlite3.connect(Path.home() / "visits.db")) as database, database:
        database.execute("CREATE TABLE IF NOT EXISTS visits (time TEXT)")
        database.execute("INSERT INTO visits VALUES (datetime())")
        (visits,) = database.execute("SELECT count(*) FROM visits").fetchone()
    return str(render_template("index.html", visits=visits))


@app.get("/ready")
def ready() -> str:
    return "ready\n"
