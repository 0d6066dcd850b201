"""Stands between agentctl and its agent, so that a test can refuse, hold or count requests."""

import contextlib
import http.client
import socket
import socketserver
import threading

import flock


class Exchange(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        line = self.rfile.readline()
        headers = http.client.parse_headers(self.rfile)
        body = self.rfile.read(int(headers.get("Content-Length", 0)))
        head = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
        with contextlib.suppress(OSError):
            self.wfile.write(self.server.answer(line + head.encode() + b"\r\n", body))


class Relay(socketserver.ThreadingUnixStreamServer):
    """Listens at .path, and passes each request on to the agent of @pi."""

    def __init__(self, pi: flock.Pi) -> None:
        self.pi, self.path = pi, pi.flock.run_folder / "relay.sock"
        super().__init__(str(self.path), Exchange)
        self.path.chmod(0o666)
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def answer(self, head: bytes, body: bytes) -> bytes:
        with socket.socket(socket.AF_UNIX) as agent:
            agent.connect(str(self.pi.run / "agent.sock"))
            agent.sendall(head + body)
            with agent.makefile("rb") as stream:
                return stream.read()

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()
        self.path.unlink()
