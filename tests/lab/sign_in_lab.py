"""The recipe sign-in with the real oauth2-proxy, and an OpenID Connect provider to sign in at."""

import base64
import hashlib
import http.server
import json
import os
import re
import shutil
import socket
import sys
import threading
import time
from pathlib import Path
from urllib.parse import parse_qsl, urlencode, urlsplit

import flock
from flock import run

VERSION = "7.15.1"
CLIENT = flock.ADDRESS["client"]
ISSUER = f"http://{CLIENT}:8099"
AUTH = {"forward": {"service": {"name": "sign-in"}, "userHeader": "X-Auth-Request-Email"}}
FORM = b"<form method=post><input name=email><button>Sign in</button></form>"


def find_program():
    """It comes from conda-forge, once per machine."""
    cache = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache"))
    folder = cache / f"covey/oauth2-proxy-{VERSION}"
    if not (folder / "bin/oauth2-proxy").exists():
        if not shutil.which("micromamba"):
            print("SKIP: oauth2-proxy comes through micromamba, which is missing")
            sys.exit(77)
        options = "create --yes --quiet --override-channels --channel conda-forge --prefix"
        run("micromamba", *options.split(), folder, f"oauth2-proxy={VERSION}", timeout=600)
    return folder / "bin/oauth2-proxy"


def encode(data):
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


class Handler(http.server.BaseHTTPRequestHandler):
    """The authorization code flow (OpenID Connect Core, section 3.1). The code is the address."""

    def log_message(self, *_):
        pass

    def reply(self, body, kind="application/json", status=200, **headers):
        body = body if isinstance(body, bytes) else json.dumps(body).encode()
        self.send_response(status)
        for name, value in ({"Content-Type": kind, "Content-Length": len(body)} | headers).items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        path = urlsplit(self.path).path
        if path == "/.well-known/openid-configuration":
            urls = {"authorization_endpoint": "/form", "token_endpoint": "/token"}
            urls |= {"issuer": "", "jwks_uri": "/keys"}
            self.reply({name: ISSUER + url for name, url in urls.items()})
        elif path == "/keys":
            self.reply({"keys": [{"kty": "RSA", "n": self.server.modulus, "e": "AQAB"}]})
        elif path == "/release.tar":
            self.reply(self.server.release, "application/x-tar")
        else:
            self.reply(FORM, "text/html")

    def do_POST(self):
        form = dict(parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        query = dict(parse_qsl(urlsplit(self.path).query))
        if self.path == "/token":
            token = self.server.sign(form["code"])
            self.reply({"access_token": "a", "token_type": "Bearer", "id_token": token})
        else:
            self.server.sign_ins += 1
            back = urlencode({"code": form["email"], "state": query["state"]})
            self.reply(b"", status=302, Location=f"{query['redirect_uri']}?{back}")


class Provider(http.server.ThreadingHTTPServer):
    """It listens in the client's namespace, and also serves oauth2-proxy as its release."""

    def __init__(self, pis, program):
        super().__init__((CLIENT, 8099), Handler, bind_and_activate=False)
        self.socket.close()
        self.socket = pis.socket("client", socket.AF_INET, socket.SOCK_STREAM)
        self.socket.bind(self.server_address)
        self.socket.listen()
        self.flock, self.key, self.sign_ins = pis, pis.folder / "provider.key", 0
        run("openssl", "genrsa", "-out", self.key, "2048")
        modulus = run("openssl", "rsa", "-in", self.key, "-noout", "-modulus").stdout
        self.modulus = encode(bytes.fromhex(modulus.partition("=")[2]))
        archive = pis.folder / "release.tar"
        run("tar", "-cf", archive, "-C", program.parents[1], "bin/oauth2-proxy")
        self.release = archive.read_bytes()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def sign(self, email):
        claims = {"iss": ISSUER, "aud": "CLIENT-ID", "sub": "1", "exp": int(time.time()) + 3600}
        claims |= {"email": email, "email_verified": True}
        text = ".".join(encode(json.dumps(part).encode()) for part in ({"alg": "RS256"}, claims))
        signature = run("openssl", "dgst", "-sha256", "-hex", "-sign", self.key, input=text).stdout
        return f"{text}.{encode(bytes.fromhex(signature.split()[-1]))}"

    def recipe(self):
        """The files of the recipe after its steps 1 to 4, for the domain apps.lan. The lab has no
        Go module proxy, so a download takes the place of the build."""
        folder = flock.ROOT / "provisioning/catalog/sign-in"
        text = (folder / "sign-in.yaml").read_text(encoding="utf-8")
        download = {"name": "release", "url": f"{ISSUER}/release.tar"}
        download["sha256"] = hashlib.sha256(self.release).hexdigest()
        downloads = f"  downloads: {json.dumps([download])}\n"
        text = re.sub(r"(  (downloads|build):\n(    .*\n)+)+", downloads, text)
        for old, new in {
            "${self:buildDir}": "${download:release}",
            "https://accounts.google.com": ISSUER,
            "example.com": "apps.lan",
            "issuer: acme": "issuer: cluster",
        }.items():
            text = text.replace(old, new)
        (self.flock.folder / "client").write_text("secret", encoding="utf-8")
        (self.flock.folder / "cookie").write_text(os.urandom(16).hex(), encoding="utf-8")
        seal = "secret seal sign-in --from-file client --from-file cookie".split()
        return {
            "apps/sign-in/sign-in.yaml": text,
            "apps/sign-in/files/emails": (folder / "files/emails").read_text(encoding="utf-8"),
            "apps/sign-in/secret.yaml": self.flock.must(
                self.flock.pi1, *seal, cwd=self.flock.folder
            ).stdout,
        }
