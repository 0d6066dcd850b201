"""Keeps a ledger in one of many formats in the present directory, and writes without a pause.

usage: formats.py KIND

Entry N has the value amount(N), and `total` has the number and the sum of all entries. So a state
that the program has really had can be told from any other. The tests import read().
"""

import fcntl
import json
import os
import pickle
import sqlite3
import sys
import time
from contextlib import closing
from pathlib import Path

WINDOW = 3000  # entries that are kept, so that the files also shrink


def amount(number):
    return f"{number * 2654435761 % 1000003:x}" * (1 + number % 7)


def entries(last):
    return {str(number): amount(number) for number in range(max(1, last - WINDOW + 1), last + 1)}


def checked(last, found):
    assert found == entries(last), f"the {len(found)} entries are not those up to {last}"
    return last


# ---- writers: each is a generator that has stored one more entry at each yield ----

def write_json(delay=0):
    for last in range(WINDOW, sys.maxsize):
        with open("ledger.json", "w") as file:
            for count, piece in enumerate(json.JSONEncoder().iterencode([last, entries(last)])):
                file.write(piece)
                if delay and count % 1000 == 0:
                    time.sleep(delay)
        yield


def write_pickle():
    """As PHP's file_put_contents with LOCK_EX, but in a format that no check of Covey reads."""
    for last in range(WINDOW, sys.maxsize):
        with open(os.open("ledger.pickle", os.O_RDWR | os.O_CREAT), "r+b", buffering=0) as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            file.truncate()
            file.write(pickle.dumps((last, entries(last))))
        yield


def write_tinydb():
    import tinydb
    db = tinydb.TinyDB("tiny.json")  # it keeps the file open
    db.insert({"last": 0})
    for last in range(WINDOW, sys.maxsize):
        db.update({"last": last, "entries": entries(last), "pad": "x" * (last % 2 * 999)})
        yield


def write_lmdb(**options):
    with lmdb_open(Path(), **options) as env:
        for last in range(1, sys.maxsize):
            with env.begin(write=True) as change:
                change.put(str(last).encode(), amount(last).encode())
                change.delete(str(last - WINDOW).encode())
                change.put(b"last", str(last).encode())
            yield


def write_leveldb():
    import plyvel
    db = plyvel.DB("level", create_if_missing=True, write_buffer_size=256 << 10)
    for last in range(1, sys.maxsize):
        with db.write_batch() as change:
            change.put(str(last).encode(), amount(last).encode())
            change.delete(str(last - WINDOW).encode())
            change.put(b"last", str(last).encode())
        yield


def write_sqlite(name, pragmas):
    db = sqlite3.connect(name, timeout=0)  # so that any lock of a copy would end the program
    db.executescript(pragmas + "; create table entry (number integer primary key, amount);"
                     "create table total (last); insert into total values (0)")
    for last in range(1, sys.maxsize):
        db.execute("insert into entry values (?, ?)", (last, amount(last)))
        db.execute("delete from entry where number = ?", (last - WINDOW,))
        db.execute("update total set last = ?", (last,))
        db.commit()
        yield


def write_spool():
    """Each entry is a file, and the counter is replaced by a rename."""
    Path("spool").mkdir()
    for last in range(1, sys.maxsize):
        Path(f"spool/{last}").write_text(amount(last))
        Path("last.new").write_text(str(last))
        os.rename("last.new", "last")
        Path(f"spool/{last - 50}").unlink(missing_ok=True)
        yield


# ---- readers: each returns the number of the last entry, and may change the files ----

def lmdb_open(top, **options):
    import lmdb
    return lmdb.open(str(top / ("mapped" if options else "lmdb")), map_size=16 << 20, **options)


def read_pairs(pairs):
    found = {key.decode(): value.decode() for key, value in pairs}
    return checked(int(found.pop("last")), found)


def read_lmdb(top, **options):
    with lmdb_open(top, **options) as env, env.begin() as view:
        return read_pairs(view.cursor())


def read_leveldb(top):
    import plyvel
    with closing(plyvel.DB(str(top / "level"), paranoid_checks=True)) as db:
        return read_pairs(db)


def read_tinydb(top):
    document = json.loads((top / "tiny.json").read_text())["_default"]["1"]
    return checked(document["last"], document["entries"])


def read_sqlite(path):
    with closing(sqlite3.connect(path)) as db:
        assert db.execute("pragma integrity_check").fetchone() == ("ok",)
        found = {str(number): value for number, value in db.execute("select * from entry")}
        return checked(db.execute("select last from total").fetchone()[0], found)


def read_spool(top):
    last = int((top / "last").read_text())
    names = {int(path.name) for path in (top / "spool").iterdir()}
    assert names >= set(range(max(1, last - 49), last + 1)), names
    assert names <= set(range(last - 50, last + 2)), names
    assert all((top / f"spool/{number}").read_text() == amount(number)
               for number in names if number <= last)
    return last


def sqlite_kind(name, pragmas):
    return lambda: write_sqlite(name, pragmas), lambda top: read_sqlite(top / name)


def read_json(top):
    return checked(*json.loads((top / "ledger.json").read_text()))


def read_pickle(top):
    return checked(*pickle.loads((top / "ledger.pickle").read_bytes()))


MAPPED = {"writemap": True, "sync": False}
KINDS = {
    "json": (write_json, read_json),
    "slow-json": (lambda: write_json(0.1), read_json),
    "pickle": (write_pickle, read_pickle),
    "tinydb": (write_tinydb, read_tinydb),
    "lmdb": (write_lmdb, read_lmdb),
    "mapped-lmdb": (lambda: write_lmdb(**MAPPED), lambda top: read_lmdb(top, **MAPPED)),
    "leveldb": (write_leveldb, read_leveldb),
    "spool": (write_spool, read_spool),
    "wal": sqlite_kind("wal.db", "pragma journal_mode = wal"),
    "journal": sqlite_kind("journal.db", "pragma journal_mode = delete"),
    "exclusive": sqlite_kind("exclusive.db", "pragma locking_mode = exclusive"),
    "exclusive-wal": sqlite_kind("both.db",
                                 "pragma locking_mode = exclusive; pragma journal_mode = wal"),
}


def read(kind, top):
    return KINDS[kind][1](top)


if __name__ == "__main__":
    for count, _ in enumerate(KINDS[sys.argv[1]][0]()):
        if count == 0:
            print("stored", flush=True)
