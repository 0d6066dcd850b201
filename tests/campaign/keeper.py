"""The program of three apps of the campaign on data. It confirms a write only after a sync.

    keeper STORE serve          /add/NOTE stores a note, and /notes lists them
    keeper STORE fill SIZE      writes the app's other data
    keeper STORE verify SIZE    fails if that is damaged or incomplete"""

import hashlib
import http.server
import mmap
import os
import socketserver
import sqlite3
import subprocess
import sys
import threading
import time
import zlib
from pathlib import Path

HOME = Path.home()
MEGABYTE = 1_000_000

Words = list[str]


def sync(*paths: Path) -> None:
    for path in paths:
        file = os.open(path, os.O_RDONLY)
        os.fsync(file)
        os.close(file)


class Database:
    """SQLite in WAL mode, with a connection that stays open. Its size is in megabytes."""

    ROW = 1000

    def __init__(self) -> None:
        self.link = sqlite3.connect(HOME / "notes.db", check_same_thread=False, timeout=30)
        self.link.executescript("""pragma journal_mode=wal; pragma synchronous=full;
                                   create table if not exists notes(text);
                                   create table if not exists other(bytes)""")

    def add(self, note: str) -> None:
        with self.link:
            row = self.link.execute("insert into notes values(?)", (note,)).lastrowid
            self.link.execute("update other set bytes = randomblob(?) where rowid = ?",
                              (self.ROW, row * 7))

    def list(self) -> Words:
        return [note for note, in self.link.execute("select text from notes")]

    def fill(self, size: int) -> None:
        with self.link:
            self.link.executemany("insert into other values(randomblob(?))",
                                  [(self.ROW,)] * (size * MEGABYTE // self.ROW))
        self.link.execute("pragma wal_checkpoint(truncate)")

    def verify(self, size: int) -> None:
        assert self.link.execute("pragma integrity_check").fetchall() == [("ok",)]
        [(total,)] = self.link.execute("select sum(length(bytes)) from other")
        assert total == size * MEGABYTE, total


class Tree:
    """Each note is a new file, often in a new folder. Its size is the number of other files."""

    FOLDERS = 500
    BYTES = 100

    def add(self, note: str) -> None:
        folder = HOME / f"tree/{zlib.crc32(note.encode()) % self.FOLDERS}/notes"
        folder.mkdir(exist_ok=True)
        (folder / note).write_text(note)
        sync(folder / note, folder, folder.parent)

    def list(self) -> Words:
        return [file.read_text() for file in HOME.glob("tree/*/notes/*")]

    def fill(self, size: int) -> None:
        for first in range(self.FOLDERS):
            folder = HOME / f"tree/{first}/other"
            folder.mkdir(parents=True)
            for number in range(first, size, self.FOLDERS):
                (folder / str(number)).write_bytes(os.urandom(self.BYTES))
        subprocess.run(["sync", "--file-system", HOME], check=True)

    def verify(self, size: int) -> None:
        count = sum(file.stat().st_size == self.BYTES for file in HOME.glob("tree/*/other/*"))
        assert count == size, count


class Dump:
    """Each fill replaces one file, whose size is in megabytes. The notes are written through a
    mapping, of which the kernel reports nothing. Each names the file that it has followed."""

    FILE, NOTES = HOME / "dump", HOME / "notes"
    VERSION, LINE, LINES = 19, 32, 32768

    def __init__(self) -> None:
        self.mapping: mmap.mmap | None = None

    def read_version(self) -> str:
        with open(self.FILE, "rb") as file:
            return file.read(self.VERSION).decode()

    def read_lines(self) -> list[Words]:
        return [line.split() for line in self.NOTES.read_text().rstrip("\0").splitlines()]

    def add(self, note: str) -> None:
        if self.mapping is None:
            with open(self.NOTES, "r+b") as file:
                self.mapping = mmap.mmap(file.fileno(), 0)
        version = self.read_version()
        sync(HOME)  # the file may just have been renamed
        at = self.mapping.find(b"\0")
        self.mapping[at:at + self.LINE] = f"{note} {version}\n".encode()
        self.mapping.flush()

    def list(self) -> Words:
        return [note for note, _ in self.read_lines()]

    def fill(self, size: int) -> None:
        if not self.NOTES.exists():
            self.NOTES.write_bytes(bytes(self.LINE * self.LINES))
        new, digest = HOME / "dump.new", hashlib.sha256()
        with open(new, "wb") as file:
            file.write(str(time.time_ns()).encode())
            for _ in range(size):
                digest.update(part := os.urandom(MEGABYTE))
                file.write(part)
            file.write(digest.digest())
        sync(new, self.NOTES)
        new.rename(self.FILE)
        sync(HOME)

    def verify(self, size: int) -> None:
        followed = max((version for _, version in self.read_lines()), default="")
        digest = hashlib.sha256()
        with open(self.FILE, "rb") as file:
            assert file.read(self.VERSION).decode() >= followed, "the file is older than a note"
            for _ in range(size):
                digest.update(file.read(MEGABYTE))
            assert file.read() == digest.digest(), "the file is damaged"


def serve(store: Database | Tree | Dump) -> None:
    lock = threading.Lock()

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            body = "ok"
            if self.path.startswith("/add/"):
                with lock:
                    store.add(self.path.removeprefix("/add/"))
            elif self.path == "/notes":
                with lock:
                    body = " ".join(store.list())
            self.send_response_only(200)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body.encode())

    socketserver.ThreadingTCPServer.allow_reuse_address = True
    socketserver.ThreadingTCPServer(("", int(os.environ["PORT"])), Handler).serve_forever()


def main() -> None:
    store = {"database": Database, "tree": Tree, "dump": Dump}[sys.argv[1]]()
    if sys.argv[2] == "serve":
        serve(store)
    else:
        getattr(store, sys.argv[2])(int(sys.argv[3]))


main()
