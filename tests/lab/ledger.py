"""A tiny replicated service for the tests of spec.pair: a list of lines in $HOME/ledger.

    ledger.py run                            the server
    ledger.py follow|pair|alone|keeps-up     the hooks

A request is one line, and so is its answer. "add WORD" is acknowledged with "ok"."""

import contextlib
import os
import signal
import socket
import socketserver
import sys
import threading
from pathlib import Path

FILE = Path.home() / "ledger"
FORMAT = Path.home() / "format"  # the two copies must agree on it, as on a major version


def ask(host: str, port: str, line: str) -> str:
    with socket.create_connection((host, int(port))) as peer:
        peer.sendall(f"{line}\n".encode())
        return peer.makefile().readline().strip()


def write(file: Path, words: list[str], mode: str) -> None:
    with file.open(mode) as out:
        out.writelines(f"{word}\n" for word in words)
        out.flush()
        os.fsync(out.fileno())


class Ledger:
    def __init__(self) -> None:
        self.words = FILE.read_text().split() if FILE.exists() else []
        self.changed = threading.Condition()
        self.follows = os.environ.get("PAIR_ROLE") == "standby"
        self.waits_for = ""
        self.flushed: dict[str, int] = {}  # by the names of connected standbys

    def append(self, words: list[str]) -> None:
        write(FILE, words, "a")
        self.words += words
        self.changed.notify_all()

    def await_standby(self) -> str:
        count = len(self.words)
        self.changed.wait_for(
            lambda: not self.waits_for or self.flushed.get(self.waits_for, -1) >= count)
        return "ok"

    def answer(self, verb: str, word: str = "") -> str:
        with self.changed:
            if verb == "add" and not self.follows:
                if word not in self.words:
                    self.append([word])
                return self.await_standby()
            if verb in ("pair", "alone"):
                self.follows, self.waits_for = False, word
                self.changed.notify_all()
                return self.await_standby()
            if verb == "keeps-up":
                return "ok" if word in self.flushed else "not connected"
            return " ".join(self.words) if verb == "list" else "refused"

    def stream(self, handler: socketserver.StreamRequestHandler, name: str, count: int) -> None:
        try:
            while True:
                with self.changed:
                    self.flushed[name] = count
                    self.changed.notify_all()
                    self.changed.wait_for(lambda sent=count: len(self.words) > sent, 1)
                    news = self.words[count:]
                handler.wfile.write(f"{' '.join(news)}\n".encode())
                count = int(handler.rfile.readline())
        finally:
            with self.changed:
                del self.flushed[name]

    def follow(self) -> None:
        primary = os.environ["PAIR_PRIMARY_HOST"], int(os.environ["PAIR_PRIMARY_PORT"])
        with contextlib.suppress(OSError), socket.create_connection(primary) as peer:
            peer.sendall(f"stream {os.environ['PAIR_COPY']} {len(self.words)}\n".encode())
            for line in peer.makefile():
                with self.changed:
                    if not self.follows or not line.endswith("\n"):
                        return
                    self.append(line.split())
                    peer.sendall(f"{len(self.words)}\n".encode())


def serve() -> None:
    ledger = Ledger()

    class Handler(socketserver.StreamRequestHandler):
        def handle(self) -> None:
            with contextlib.suppress(OSError, ValueError):
                verb, *words = self.rfile.readline().decode().split()
                if verb == "stream":
                    ledger.stream(self, words[0], int(words[1]))
                self.wfile.write(f"{ledger.answer(verb, *words)}\n".encode())

    write(FILE, [], "a")
    signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
    if ledger.follows:
        threading.Thread(target=ledger.follow, daemon=True).start()
    socketserver.ThreadingTCPServer.allow_reuse_address = True
    socketserver.ThreadingTCPServer((os.environ["HOST"], int(os.environ["PORT"])),
                                    Handler).serve_forever()


def main() -> None:
    verb = sys.argv[1]
    if verb == "run":
        serve()
    elif verb == "follow":
        if FORMAT.exists():
            sys.exit(f"this node has format {FORMAT.read_text()}, and the primary has another")
        words = ask(os.environ["PAIR_PRIMARY_HOST"], os.environ["PAIR_PRIMARY_PORT"], "list")
        write(FILE.with_suffix(".new"), words.split(), "w")
        FILE.with_suffix(".new").replace(FILE)
    else:
        said = ask(os.environ["HOST"], os.environ["PORT"],
                   f"{verb} {os.environ.get('PAIR_STANDBY', '')}")
        sys.exit(0 if said == "ok" else said)


if __name__ == "__main__":
    main()
