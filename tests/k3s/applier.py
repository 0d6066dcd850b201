"""agent-kube as agentd runs it, beside an API of api.py, and a way to that API which can fail."""

import http.client
import http.server
import json
import os
import socket
import ssl
import subprocess
import threading
from pathlib import Path
from typing import Any, Self

from api import Api
from certificates import write_kubeconfig
from kubernetes import eventually

HERE = Path(__file__).resolve().parent
WAIT_S = 300  # what a busy machine may need; a healthy one takes a fraction
HOP = ("host", "connection", "transfer-encoding", "content-length", "accept-encoding")


class Applier:
    """Applies what is pushed to a repository of its own, for as long as a with statement lasts."""

    def __init__(self, program: Path, folder: Path, kubeconfig: Path,
                 cluster: str = "home", renderer: Path = HERE / "k3s") -> None:
        self.folder = folder
        self.cluster = cluster
        self.desired = folder / "desired"
        self.said: list[str] = []
        self.git("init", "-q", "-b", "main", str(self.desired), cwd=folder)
        self.process = subprocess.Popen(
            [program, self.desired / ".git", folder / "run", kubeconfig, renderer, "/none"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.listener = threading.Thread(target=self._listen, daemon=True)
        self.listener.start()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.process.stdin.close()
        self.process.wait(WAIT_S)
        self.listener.join()
        self.process.stdout.close()

    def _listen(self) -> None:
        for line in self.process.stdout:
            self.said.append(line.rstrip("\n"))

    def git(self, *words: str, cwd: Path | None = None) -> str:
        own = ["-c", "user.name=test", "-c", "user.email=test@covey.invalid"]
        return subprocess.run(
            ["git", *own, *words], cwd=cwd or self.desired, capture_output=True, text=True,
            check=True, env={**os.environ, "GIT_CONFIG_GLOBAL": "/dev/null"}).stdout.strip()

    def push(self, files: dict[str, str | None]) -> str:
        """Files by path, None to remove one. Returns the commit."""
        for path, text in files.items():
            file = self.desired / path
            if text is None:
                file.unlink()
            else:
                file.parent.mkdir(parents=True, exist_ok=True)
                file.write_text(text)
        self.git("add", "-A")
        self.git("commit", "-q", "--allow-empty", "-m", "a change")
        commit = self.git("rev-parse", "HEAD")
        self.tell(f"commit {commit} {self.cluster}")
        return commit

    def tell(self, line: str) -> None:
        """Sends a line as agentd would."""
        self.process.stdin.write(f"{line}\n")
        self.process.stdin.flush()

    def has_said(self, *words: str) -> list[str]:
        return [line for line in list(self.said) if all(word in line for word in words)]

    def wait(self, *words: str, seconds: float = WAIT_S) -> str:
        """The first line that has all of these words."""
        def missing() -> str:
            return f"it never said {words}:\n" + "\n".join(self.said[-30:])

        eventually(lambda: self.has_said(*words) or self.process.poll() is not None, missing,
                   seconds)
        if not self.has_said(*words):
            raise AssertionError(missing())
        return self.has_said(*words)[0]

    def ready(self, commit: str, seconds: float = WAIT_S) -> None:
        self.wait(f"commit\t{commit}\tready", seconds=seconds)


class Way:
    """An address that leads to the API, but for what @fault (method, path) answers: a status, the
    pause that is asked for, and a message."""

    def __init__(self, api: Api) -> None:
        self.api = api
        self.fault: Any = lambda method, path: None
        self.open: set[socket.socket] = set()
        way = self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def hand_on(self) -> None:
                way.answer(self)

            do_GET = do_PATCH = do_DELETE = hand_on  # noqa: N815 - the names of http.server

            def log_message(self, *_: object) -> None:
                """Nobody reads it."""

        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.server.daemon_threads = True
        pair = api.server_ca.issue("serving-way", "way", hosts=["127.0.0.1"])
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(f"{pair}.crt", f"{pair}.key")
        self.server.socket = context.wrap_socket(self.server.socket, server_side=True)
        self.kubeconfig = api.settings.folder / "way.kubeconfig"
        write_kubeconfig(self.kubeconfig, f"https://127.0.0.1:{self.server.server_port}",
                         api.server_ca.certificate, api.admin)
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def hang_up(self) -> None:
        """Ends all watches."""
        for connection in list(self.open):
            connection.shutdown(socket.SHUT_RDWR)

    def answer(self, asked: http.server.BaseHTTPRequestHandler) -> None:
        body = asked.rfile.read(int(asked.headers.get("Content-Length", 0)))
        fault = self.fault(asked.command, asked.path)
        if fault is not None:
            status, pause, message = fault
            text = json.dumps({"kind": "Status", "message": message}).encode()
            asked.send_response(status)
            asked.send_header("Retry-After", str(pause))
            asked.send_header("Content-Length", str(len(text)))
            asked.end_headers()
            asked.wfile.write(text)
            return
        there = http.client.HTTPSConnection("127.0.0.1", self.api.settings.port,
                                            context=self.api.context)
        headers = {k: v for k, v in asked.headers.items() if k.lower() not in HOP}
        there.request(asked.command, asked.path, body or None, headers)
        answer = there.getresponse()
        asked.send_response(answer.status)
        asked.send_header("Content-Type", answer.getheader("Content-Type", ""))
        asked.send_header("Connection", "close")  # its end is the end of the answer
        asked.end_headers()
        asked.close_connection = True
        if "watch=1" in asked.path:
            self.open.add(there.sock)
        try:
            while data := answer.read1(65536):
                asked.wfile.write(data)
        except (OSError, http.client.HTTPException):
            pass  # one of the two has gone
        finally:
            self.open.discard(there.sock)
            there.close()
