"""Documents, a workload and a raw HTTP client for tests of the reverse proxy."""

import base64
import http.client
import json
import socket
from dataclasses import dataclass, field

import flock
from flock import WAIT_S, eventually, fixture, run, workload
from test_secret import Flock

HASH = "$2y$05$abcdefghijklmnopqrstuuOQiyCxlgf/oeuTqixKmWdcYUh4Hjl0a"  # of "secret"
AUTH = {"secret": "users"}
TUNNEL = ("127.0.0.1", 15000)
DNSMASQ = (
    "exec /usr/sbin/dnsmasq -k --no-resolv --no-hosts --conf-file=/dev/null --pid-file= "
    "--port=$PORT --address=/printer.lan/10.77.0.5"
)
# Answers with its instance, the request target and the headers. /slow waits first, /stall waits
# before it reads the body, and /cookies sends 32,000 bytes of headers.
MIRROR = """
import http.server, json, os, socketserver, time
class Mirror(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1
    def log_message(self, *_): pass
    def do_GET(self):
        time.sleep({"/slow": 1, "/stall": 5}.get(self.path, 0))
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        body = json.dumps([os.environ["INSTANCE"], self.requestline.split()[1],
                           self.headers.items()]).encode()
        self.send_response(200)
        for n in range(8 if self.path == "/cookies" else 0):
            self.send_header("Set-Cookie", f"c{n}=" + "x" * 4000)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)
    do_POST = do_GET
socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer(("", int(os.environ["PORT"])), Mirror).serve_forever()
"""


def document(kind: str, name: str, **spec: object) -> str:
    return json.dumps(
        {"apiVersion": "covey.dev/v1", "kind": kind, "metadata": {"name": name}, "spec": spec}
    )


def route(name: str, host: str, service: str, **spec: object) -> str:
    return document("Route", name, hosts=[host], service={"name": service}, **spec)


def server(name: str, command: list[str], port: dict, **spec: object) -> str:
    probe = {"tcpSocket": {"port": "main"}, "periodSeconds": 1}
    ports = [{"name": "main", **port}]
    return workload(name, command, listen="all", ports=ports, readinessProbe=probe, **spec)


def mirror(name: str, port: int, **spec: object) -> str:
    return server(name, ["python3", "-c", MIRROR], {"port": port}, **spec)


def tunnel(*hosts: str) -> str:
    """A workload that counts as a tunnel to @hosts. The test itself connects to TUNNEL."""
    return fixture("tunnel", ["sleep", "1d"], env=[
        {"name": "TO", "value": "127.0.0.1:15000"}, {"name": "BEHIND", "value": " ".join(hosts)}])


def joined(*documents: str) -> str:
    return "\n---\n".join(documents)


def basic(credentials: str) -> str:
    return "Authorization: Basic " + base64.b64encode(credentials.encode()).decode()


@dataclass
class Answer:
    """The status (0: no answer), and what the mirror has received."""

    status: int
    text: str = ""
    instance: str = ""
    target: str = ""
    headers: list[list[str]] = field(default_factory=list)

    def values(self, name: str) -> list[str]:
        """Of a header, as a program sees it that does not tell '-' from '_' and '.'."""
        same = str.maketrans("_.", "--")
        return [value for key, value in self.headers if key.lower().translate(same) == name]


def exchange(
    link: socket.socket, host: str, target: str, *headers: str, body: bytes = b""
) -> Answer:
    """Sends a request exactly as it is written."""
    lines = [f"{'POST' if body else 'GET'} {target} HTTP/1.1", f"Host: {host}", *headers]
    lines += [f"Content-Length: {len(body)}"] if body else []
    try:
        link.sendall("\r\n".join([*lines, "", ""]).encode() + body)
        with http.client.HTTPResponse(link) as response:
            response.begin()
            text = response.read().decode(errors="replace")
    except (OSError, http.client.HTTPException) as error:
        return Answer(0, repr(error))
    return Answer(response.status, text, *(json.loads(text) if text.startswith("[") else []))


class FrontTest(flock.FlockTest):
    make = Flock
    vip = ""

    @classmethod
    def seal(cls, name: str, values: dict[str, str]) -> str:
        options = []
        for key, value in values.items():
            (cls.flock.folder / key).write_text(value, encoding="utf-8")
            options += ["--from-file", f"{key}={cls.flock.folder / key}"]
        return cls.flock.must(cls.pi1, "secret", "seal", name, *options).stdout

    @classmethod
    def users(cls) -> str:
        return cls.seal("users", {"htpasswd": f"ann:{HASH}\n"})

    @classmethod
    def certificate(cls, host: str, days: int) -> dict[str, str]:
        chain, key = cls.flock.folder / "tls.crt", cls.flock.folder / "tls.key"
        run(
            "openssl",
            "req",
            "-x509",
            "-newkey",
            "ed25519",
            "-nodes",
            "-subj",
            f"/CN={host}",
            "-addext",
            f"subjectAltName=DNS:{host}",
            "-days",
            days,
            "-keyout",
            key,
            "-out",
            chain,
        )
        return {path.name: path.read_text(encoding="utf-8") for path in (chain, key)}

    @classmethod
    def hold_address(cls, pi: flock.Pi, name: str = "front") -> None:
        """Moves a VirtualIP to @pi."""
        cls.flock.hand_to(pi, name)
        cls.vip = cls.flock.owner().vip()["address"]

    def connect(self, at: tuple[str, int] | None = None, source: str = "") -> socket.socket:
        source = source or ("pi1" if at == TUNNEL else "client")
        link = self.flock.socket(source, socket.AF_INET, socket.SOCK_STREAM)
        link.settimeout(WAIT_S)
        link.connect(at or (self.vip, 80))
        return link

    def ask(
        self,
        host: str,
        target: str = "/",
        *headers: str,
        at: tuple[str, int] | None = None,
        source: str = "",
    ) -> Answer:
        try:
            with self.connect(at, source) as link:
                return exchange(link, host, target, *headers)
        except OSError as error:
            return Answer(0, repr(error))

    def expect(self, status: int, *request: str, **where: object) -> None:
        eventually(
            lambda: self.ask(*request, **where).status == status,
            lambda: f"{request} {where}: {self.ask(*request, **where)}",
        )
