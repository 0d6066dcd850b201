"""The web process of the campaign's apps. It imports little, because it starts often.

/ answers with its version and setting, /add/NOTE stores a note, /notes lists the notes and makes
them durable, and /released lists the versions whose release step has run."""

import contextlib
import os
import select
import signal
import socket
import sys

HOME = os.environ["HOME"]
NOTES = f"{HOME}/notes"


def read_words(path):
    with contextlib.suppress(FileNotFoundError), open(path) as file:
        return file.read().split()
    return []


def sync_home():
    home = os.open(HOME, os.O_RDONLY)
    os.fsync(home)
    os.close(home)


def write_words(path, mode, words):
    with open(path, mode) as file:
        file.write(f" {' '.join(words)} ")
        file.flush()
        os.fsync(file.fileno())


class File:
    def add(self, note):
        write_words(NOTES, "a", [note])
        sync_home()

    def list(self):
        return read_words(NOTES)


class Database:
    def query(self, *words):
        import sqlite3

        with contextlib.closing(sqlite3.connect(f"{NOTES}.db", isolation_level=None)) as database:
            database.execute("pragma synchronous=extra")
            database.execute("create table if not exists notes(text)")
            return [row[0] for row in database.execute(*words)]

    def add(self, note):
        self.query("insert into notes values(?)", (note,))

    def list(self):
        return self.query("select text from notes")


class Postgres:
    """Keeps its connection until a query fails, and has no timeout, like most apps."""

    COMMAND_OK, TUPLES_OK = 1, 2

    def __init__(self):
        import ctypes

        class Handle(ctypes.c_void_p):
            """ctypes converts a plain pointer to an int, which it passes on in 32 bits."""

        self.pq, self.link = ctypes.CDLL("libpq.so.5"), None
        self.pq.PQconnectdb.restype = self.pq.PQexec.restype = Handle
        self.pq.PQgetvalue.restype = self.pq.PQerrorMessage.restype = ctypes.c_char_p

    def query(self, text):
        pq = self.pq
        if self.link is None:
            self.link = pq.PQconnectdb(os.environb[b"DATABASE_URL"])
        result = pq.PQexec(self.link, text.encode())
        has_worked = pq.PQresultStatus(result) in (self.COMMAND_OK, self.TUPLES_OK)
        rows = [pq.PQgetvalue(result, row, 0).decode() for row in range(pq.PQntuples(result))]
        pq.PQclear(result)
        if has_worked:
            return rows
        error = OSError(pq.PQerrorMessage(self.link).decode())
        pq.PQfinish(self.link)
        self.link = None
        raise error

    def add(self, note):
        self.query(f"insert into notes values('{note}')")

    def list(self):
        return self.query("select note from notes")


class Memory:
    """Saves as it exits."""

    def __init__(self):
        self.notes = read_words(NOTES)
        signal.signal(signal.SIGTERM, self.stop)

    def stop(self, *_):
        self.list()
        sys.exit()

    def add(self, note):
        self.notes.append(note)

    def list(self):
        write_words(f"{NOTES}.new", "w", self.notes)
        os.rename(f"{NOTES}.new", NOTES)
        sync_home()
        return self.notes


def answer(store, version, path):
    if path == "/notes":
        return store.list()
    if path == "/released":
        return read_words(f"{HOME}/released")
    if path.startswith("/add/"):
        store.add(path.removeprefix("/add/"))
    return [version, os.environ.get("SETTING", "none")]


def serve(store, version, client):
    request = client.recv(4096).decode()
    try:
        status, body = 200, " ".join(answer(store, version, request.split()[1]))
    except Exception as error:  # as on a full card
        status, body = 500, str(error)
    client.sendall(f"HTTP/1.0 {status} -\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())


def main():
    [version] = read_words("version")
    if version.startswith("crash"):
        sys.exit("this version does not start")
    stores = {"file": File, "database": Database, "postgres": Postgres, "memory": Memory}
    store = stores[sys.argv[1]]()
    listener = socket.create_server(("", int(os.environ["PORT"])))
    clients = []  # a Pi may be cut off between its connection and its request
    while True:
        for ready in select.select([listener, *clients], [], [])[0]:
            if ready is listener:
                clients.append(listener.accept()[0])
                continue
            clients.remove(ready)
            with ready, contextlib.suppress(OSError):
                serve(store, version, ready)


main()
