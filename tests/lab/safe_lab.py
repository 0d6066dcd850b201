"""Pushed apps that have data, and clients that write to them during an update."""

import re
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import flock
from app_lab import AppTest
from flock import eventually

# It follows a program that defines add(note) and notes(). / answers with the file "version".
SERVE = """
import http.server, socketserver
VERSION = open("version").read()
assert VERSION != "broken"
class Handler(http.server.BaseHTTPRequestHandler):
    def answer(self, text):
        self.send_response(200)
        self.send_header("Content-Length", len(text))
        self.end_headers()
        self.wfile.write(text.encode())
    def do_GET(self):
        self.answer(VERSION if self.path == "/" else " ".join(notes()))
    def do_POST(self):
        add(self.path[1:])
        self.answer("added")
socketserver.TCPServer.allow_reuse_address = True
socketserver.TCPServer(("", int(os.environ["PORT"])), Handler).serve_forever()
"""


class SafeTest(AppTest):
    def add(self, app: str, note: str) -> None:
        self.assertEqual(self.get(app, f"/{note}", "-d", ""), "added")

    def notes(self, app: str) -> list[str]:
        return self.get(app, "/notes").split()

    def home(self, app: str) -> flock.Pi:
        return eventually(lambda: next((pi for pi in self.flock.pis
                                        if f"{app}.0" in dict(pi.processes())), None),
                          f"{app} does not run")

    def add_during(self, app: str, action: Callable[[], str]) -> tuple[list[str], str]:
        """Returns the notes that were added, and the result of @action. No request may fail."""
        done, added = threading.Event(), []

        def write() -> None:
            while not done.wait(0.05):
                added.append(f"note{len(added)}")
                self.add(app, added[-1])

        with ThreadPoolExecutor() as pool:
            writer = pool.submit(write)
            try:
                result = action()
            finally:
                done.set()
            writer.result()
        return added, result

    def follow_advice(self, pi: flock.Pi, said: str) -> None:
        """Runs the last restore command in the message @said."""
        commands = re.findall(r"(?:agentctl|\.local) ((?:data )?restore [\w.]+(?: \d+T\d+Z)?)",
                              said)
        self.assertTrue(commands, said)
        self.flock.must(pi, *commands[-1].split())
