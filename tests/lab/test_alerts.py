"""People are told what the agents find wrong: by mail, webhook, ntfy and Telegram, without any
Prometheus."""

import http.server
import json
import socket
import socketserver
import threading
from collections import defaultdict

import flock
from flock import eventually

HTTP, SMTP = 8080, 2525
DOCUMENT = "apps/alerts/alerts.yaml"


class People(http.server.BaseHTTPRequestHandler):
    """All that is told over HTTP, by path."""

    heard: dict[str, list[str]] = defaultdict(list)
    status = 200

    def log_message(self, *_: object) -> None:
        pass

    def do_POST(self) -> None:
        text = self.rfile.read(int(self.headers["Content-Length"])).decode()
        People.heard[self.path].append(self.headers.get("Title", "") + text)
        self.send_response(People.status)
        self.send_header("Content-Length", "0")
        self.end_headers()


class Mails(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        self.wfile.write(b"220 here\r\n")
        for line in self.rfile:
            word = line.strip().upper()
            if word == b"DATA":
                self.wfile.write(b"354 go on\r\n")
                mail = b""
                while not mail.endswith(b"\r\n.\r\n"):
                    mail += self.rfile.readline()
                People.heard["mail"].append(mail.decode())
            self.wfile.write(b"221 bye\r\n" if word == b"QUIT" else b"250 ok\r\n")
            if word == b"QUIT":
                return


def serve(where: flock.Flock, port: int, kind: type, handler: type) -> None:
    """A server on the client."""
    listening = where.socket("client", socket.AF_INET, socket.SOCK_STREAM)
    listening.bind(("0.0.0.0", port))
    listening.listen()
    server = kind(("", 0), handler, bind_and_activate=False)
    server.socket.close()
    server.socket = listening
    server.daemon_threads = True
    threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()


class Alerts(flock.FlockTest):
    @classmethod
    def prepare(cls) -> None:
        at = f"http://{flock.ADDRESS['client']}:{HTTP}"
        serve(cls.flock, HTTP, http.server.ThreadingHTTPServer, People)
        serve(cls.flock, SMTP, socketserver.ThreadingTCPServer, Mails)
        cls.flock.switch_on("alerts")
        text = (cls.flock.desired / DOCUMENT).read_text().replace("# - {name", "- {name")
        text = text.replace('"smtp.example.org:587"', f'"{flock.ADDRESS["client"]}:{SMTP}"')
        text = "\n".join(line for line in text.splitlines() if "MAIL_LOGIN" not in line)
        text = text.replace("  env:\n", f"  env:\n    - {{name: TELEGRAM_URL, value: {at}}}\n")
        secrets = cls.flock.folder / "secrets"
        secrets.write_text(f"ntfy={at}/topic\nwebhook={at}/hook\ntelegram-token=123:abc\n")
        sealed = cls.flock.must(cls.pi1, "secret", "seal", "alerts", "--from-env-file", secrets)
        cls.flock.apply({DOCUMENT: text, "apps/alerts/secret.yaml": sealed.stdout})

    def alerts(self, *arguments: str) -> str:
        """What agentctl alerts prints on pi1."""
        result = self.flock.inside("pi1", flock.programs / "agentctl", "--socket",
                                   self.pi1.run / "agent.sock", "alerts", *arguments, check=False)
        return result.stdout + result.stderr

    def test_a_message_by_each_way(self) -> None:
        said = self.alerts("test")
        self.assertEqual(said.count("a test message was sent"), 4, said)
        for way in ("mail", "/hook", "/topic", "/bot123:abc/sendMessage"):
            self.assertIn("This is a test: alerts from Covey", People.heard[way][0], way)
        hook = json.loads(People.heard["/hook"][0])
        self.assertEqual(hook["alerts"][0]["labels"]["alertname"], "Test")
        People.status = 500
        said = self.alerts("test")
        self.assertIn("ntfy: the server answered with status 500", said)
        self.assertIn("run agentctl alerts test again", said)
        eventually(lambda: "alert-sender has 0 of 1" in self.pi2.headline(), self.pi2.headline, 60)
        People.status = 200
        self.alerts("test")
        eventually(lambda: "All good" in self.pi2.headline(), self.pi2.headline)

    def test_what_is_wrong_is_listed(self) -> None:
        self.flock.push({"apps/x/ill.yaml": flock.fixture("ill", ["/bin/false"])})
        shown = eventually(lambda: "ill.0" in self.alerts() and self.alerts(), self.alerts)
        self.assertIn("WorkloadCrashes", shown)
        self.assertIn("pending", shown)


if __name__ == "__main__":
    flock.main()
