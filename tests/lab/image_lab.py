"""Debian's docker-registry in the access point's namespace, and tests of apps that come from it."""

import base64
import hashlib
import http.client
import http.server
import json
import socket
import subprocess
import tempfile
import threading
import time
import urllib.parse
from collections.abc import Callable
from pathlib import Path

import card_lab
import flock
import test_secret
from flock import eventually, run
from debian_images import Image, base
from safe_lab import SafeTest

HOST = flock.ADDRESS["ap"]
OPEN, WITH_TOKENS, TOKENS, FAULTY = 5000, 5001, 5002, 5003  # ports
LOGIN = ("ann", "made-up:token 1")
OCI, DOCKER = "application/vnd.oci.image.", "application/vnd.docker."
# The media types of a layer, a configuration, a manifest and an index.
FORMATS = {
    "oci": [OCI + kind for kind in ("layer.v1.tar+gzip", "config.v1+json", "manifest.v1+json",
                                    "index.v1+json")],
    "docker": [DOCKER + kind for kind in ("image.rootfs.diff.tar.gzip", "container.image.v1+json",
                                          "distribution.manifest.v2+json",
                                          "distribution.manifest.list.v2+json")]}
FORMATS["zstd"] = [OCI + "layer.v1.tar+zstd", *FORMATS["oci"][1:]]
ARCHITECTURE = run("dpkg", "--print-architecture").stdout.strip()
PLATFORMS = {"amd64": {"architecture": "amd64"}, "arm64": {"architecture": "arm64"},
             "i386": {"architecture": "386"}, "armhf": {"architecture": "arm", "variant": "v7"}}
OWN_PLATFORM = PLATFORMS[ARCHITECTURE]
SETTINGS = """version: 0.1
storage: {{filesystem: {{rootdirectory: {folder}/store}}}}
http: {{addr: "{host}:{port}"}}
"""
TOKEN_SETTINGS = """auth:
  token: {{realm: "http://{host}:{tokens}/token", service: lab, issuer: lab,
          rootcertbundle: {folder}/token.crt}}
"""

Handler = http.server.BaseHTTPRequestHandler


def list_folders(state: Path, result: str) -> list[Path]:
    """The lower folders of an image's overlay, the topmost first."""
    names = state / "builds/images" / result / "layers"
    return [state / "builds/results" / result,
            *(state / "builds/shared" / name
              for name in reversed(names.read_text().split() if names.exists() else []))]


def copy_image(state: Path, result: str, parent: Path) -> Path:
    """Returns a new folder in @parent with the files that the kernel shows of an image."""
    copy = Path(tempfile.mkdtemp(dir=parent))
    lower = ":".join(map(str, [*list_folders(state, result), copy]))
    # Debian 13's mount would use fsconfig, which takes no value of more than 255 bytes.
    run("env", "LIBMOUNT_FORCE_MOUNT2=always", "unshare", "--mount", "sh", "-ec",
        'mount -t overlay -o "lowerdir=$0" none /mnt; cp -a /mnt "$1.files"', lower, copy)
    return Path(f"{copy}.files")


def compute_digest(data: bytes) -> str:
    return "sha256:" + hashlib.sha256(data).hexdigest()


def encode(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def answer(request: Handler, status: int, body: bytes = b"", **headers: object) -> None:
    request.send_response(status)
    for name, value in {"Content-Length": len(body), **headers}.items():
        request.send_header(name, str(value))
    request.end_headers()
    if request.command != "HEAD":
        request.wfile.write(body)


class Registry:
    """One store of images, which each of the ports above serves in its own way."""

    def __init__(self, cluster: flock.Flock) -> None:
        self.flock = cluster
        self.folder = cluster.folder / "registry"
        self.folder.mkdir()
        self.processes: list[subprocess.Popen[bytes]] = []
        self.servers: list[http.server.HTTPServer] = []
        self.start()

    def start(self, port: int = OPEN, settings: str = SETTINGS) -> None:
        config, log = self.folder / f"{port}.yaml", self.folder / f"{port}.log"
        config.write_text(settings.format(folder=self.folder, host=HOST, port=port, tokens=TOKENS))
        with open(log, "ab") as output:
            self.processes.append(subprocess.Popen(
                ["nsenter", f"--net=/run/netns/{self.flock.prefix}-ap", "docker-registry", "serve",
                 config], stdin=subprocess.DEVNULL, stdout=output, stderr=output))
        eventually(lambda: f":{port} " in self.flock.inside("ap", "ss", "-Hltn").stdout,
                   log.read_text)

    def stop(self) -> None:
        while self.processes:
            self.processes[-1].kill()
            self.processes.pop().wait()
        while self.servers:
            self.servers.pop().shutdown()

    def serve(self, port: int, handle: Callable[[Handler], None]) -> None:
        methods = {"do_GET": lambda request: handle(request), "log_message": lambda *_: None}
        handler = type("Handler", (Handler,), {**methods, "do_HEAD": methods["do_GET"],
                                               "do_POST": methods["do_GET"]})
        server = http.server.ThreadingHTTPServer((HOST, port), handler, bind_and_activate=False)
        server.socket.close()
        server.socket = self.flock.socket("ap", socket.AF_INET, socket.SOCK_STREAM)
        server.socket.bind((HOST, port))
        server.server_activate()
        self.servers.append(server)
        threading.Thread(target=server.serve_forever, daemon=True).start()

    # ---- pushing ----

    def ask(self, method: str, path: str, body: bytes | None = None,
            **headers: str) -> tuple[http.client.HTTPResponse, bytes]:
        connection = http.client.HTTPConnection(HOST, OPEN)
        connection.sock = self.flock.socket("ap", socket.AF_INET, socket.SOCK_STREAM)
        connection.sock.connect((HOST, OPEN))
        try:
            connection.request(method, path, body, headers)
            response = connection.getresponse()
            return response, response.read()
        finally:
            connection.close()

    def put_blob(self, name: str, kind: str, data: bytes) -> dict[str, object]:
        digest = compute_digest(data)
        upload = self.ask("POST", f"/v2/{name}/blobs/uploads/")[0].headers["Location"]
        response, said = self.ask("PUT", f"{upload}&digest={digest}", data)
        assert response.status == 201, said
        return {"mediaType": kind, "digest": digest, "size": len(data)}

    def put_manifest(self, name: str, tag: str, kind: str, **members: object) -> dict[str, object]:
        data = json.dumps({"schemaVersion": 2, "mediaType": kind, **members}).encode()
        response, said = self.ask("PUT", f"/v2/{name}/manifests/{tag or compute_digest(data)}",
                                  data,
                                  **{"Content-Type": kind})
        assert response.status == 201, said
        return {"mediaType": kind, "digest": compute_digest(data), "size": len(data)}

    def push(self, tagged: str, image: Image, platform: dict[str, str] = OWN_PLATFORM,
             port: int = OPEN, form: str = "oci",
             edit_layers: Callable[[list[dict]], None] | None = None) -> str:
        """As Docker does, with an index. Returns the image's name at @port."""
        name, tag = tagged.split(":")
        layer_kind, config_kind, manifest_kind, index_kind = FORMATS[form]
        platform = {"os": "linux", **platform}
        blobs = [subprocess.check_output(["zstd"], input=layer.archive) if form == "zstd"
                 else layer.compressed for layer in image.layers]
        layers = [self.put_blob(name, layer_kind, blob) for blob in blobs]
        if edit_layers is not None:
            edit_layers(layers)
        files = {"type": "layers",
                 "diff_ids": [compute_digest(layer.archive) for layer in image.layers]}
        history = [{"created": "2020-01-01T00:00:00Z"}] * len(layers)
        config = json.dumps({**platform, "config": image.config, "rootfs": files,
                             "history": history}).encode()
        manifest = self.put_manifest(name, "", manifest_kind, layers=layers,
                                     config=self.put_blob(name, config_kind, config))
        self.put_manifest(name, tag, index_kind, manifests=[{**manifest, "platform": platform}])
        return f"http://{HOST}:{port}/{tagged}"

    def push_variants(self, tagged: str, variants: dict[str, Image]) -> str:
        """One index for an image of each of these architectures."""
        name, tag = tagged.split(":")
        entries = []
        for architecture, image in variants.items():
            self.push(f"{name}:{architecture}", image, PLATFORMS[architecture])
            index = self.ask("GET", f"/v2/{name}/manifests/{architecture}",
                             Accept=FORMATS["oci"][3])[1]
            entries += json.loads(index)["manifests"]
        self.put_manifest(name, tag, FORMATS["oci"][3], manifests=entries)
        return f"http://{HOST}:{OPEN}/{tagged}"

    # ---- tokens, as Docker Hub and ghcr.io have them ----

    def start_with_tokens(self) -> None:
        """Images below public/ need a token too, but no login."""
        run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=lab",
            "-keyout",
            self.folder / "token.key", "-out", self.folder / "token.crt")
        self.serve(TOKENS, self.issue_token)
        self.start(WITH_TOKENS, SETTINGS + TOKEN_SETTINGS)

    def issue_token(self, request: Handler) -> None:
        login = request.headers["Authorization"]
        if login not in (None, "Basic " + base64.b64encode(":".join(LOGIN).encode()).decode()):
            return answer(request, 401)
        scopes = urllib.parse.parse_qs(urllib.parse.urlsplit(request.path).query).get("scope", [])
        names = [scope.split(":")[1] for scope in scopes]
        certificate = "".join((self.folder / "token.crt").read_text().splitlines()[1:-1])
        now = int(time.time())
        parts = [{"typ": "JWT", "alg": "RS256", "x5c": [certificate]},
                 {"iss": "lab", "aud": "lab", "nbf": now - 60, "exp": now + 300,
                  "access": [{"type": "repository", "name": name, "actions": ["pull"]}
                             for name in names if login or name.startswith("public/")]}]
        signed = ".".join(encode(json.dumps(part).encode()) for part in parts)
        signature = subprocess.check_output(
            ["openssl", "dgst", "-sha256", "-sign", self.folder / "token.key"],
            input=signed.encode())
        return answer(request, 200, json.dumps({"token": f"{signed}.{encode(signature)}"}).encode())

    # ---- faults ----

    def start_faulty(self) -> None:
        """self.fault is "", "rate limit" or "cut off". self.requests has what was asked."""
        self.fault = ""
        self.requests: list[tuple[str, str]] = []
        self.serve(FAULTY, self.pass_on)

    def pass_on(self, request: Handler) -> None:
        self.requests.append((request.command, request.path))
        if self.fault == "rate limit" and "/manifests/" in request.path:
            return answer(request, 429, b'{"errors": [{"code": "TOOMANYREQUESTS"}]}')
        accepted = ", ".join(request.headers.get_all("Accept", []))
        response, body = self.ask(request.command, request.path, Accept=accepted)
        is_layer = body.startswith(b"\x1f\x8b")
        if self.fault == "cut off" and is_layer:
            body = body[:len(body) // 2]
        return answer(request, response.status, body, **dict(response.getheaders()))


class Flock(card_lab.Flock):
    card_size = "1500M"


class ImageTest(SafeTest):
    # A container of tests/systemd has no loop devices. Its own file system holds the layers.
    make = Flock if Path("/dev/loop-control").exists() else test_secret.Flock

    @classmethod
    def set_up_cluster(cls) -> None:
        super().set_up_cluster()
        cls.let_sandbox_see_agentctl()
        cls.registry = Registry(cls.flock)
        cls.addClassCleanup(cls.registry.stop)

    def image(self, *words: str, succeeds: bool = True, **options: object) -> str:
        """All that "ssh covey@pi1.local image WORDS" says."""
        done = self.shell("image", *words, check=False, **{"input": "", **options})
        self.assertEqual(done.returncode == 0, succeeds, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def push_with_base(self, app: str, files: dict[str, str], **options: object) -> str:
        """A Dockerfile among the @files can ADD base.tar."""
        folder = self.commit(app, files)
        (folder / "base.tar").write_bytes(base().archive)
        return self.push(app, {}, **options)

    def home(self, app: str) -> flock.Pi:
        def find() -> flock.Pi | None:
            running = [pi for pi in self.flock.pis if pi.process.poll() is None]
            for pi in running:
                instance = pi.instances(app).get(f"{app}.0")
                if instance and instance["node"] == pi.name and instance["state"] == "ready":
                    return pi
            return None

        return eventually(find, f"{app} is not ready", 4 * flock.WAIT_S)

    def sh(self, app: str, script: str, pi: str = "pi1") -> str:
        return self.shell("run", app, "sh", "-c", script, pi=pi, input="").stdout.strip()

    def add(self, app: str, note: str) -> None:
        self.assertEqual(self.get(app, f"/cgi-bin/notes?{note}", "-d", ""), "added")

    def notes(self, app: str) -> list[str]:
        return self.get(app, "/cgi-bin/notes").split()

    def dig(self, name: str, *options: str) -> str:
        return self.flock.inside("client", "dig", "+short", "+time=1", "+tries=1", *options,
                                 f"@{self.address}", name, check=False).stdout.strip()

    def await_all_good(self) -> None:
        eventually(lambda: all(pi.status()["health"] == "ok" for pi in self.flock.pis),
                   lambda: [pi.headline() for pi in self.flock.pis], 4 * flock.WAIT_S)
