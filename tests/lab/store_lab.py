"""A store in the format of CasaOS, which Git serves over HTTP in the access point's namespace."""

import subprocess

import debian_images as images
import image_lab

STORE_PORT = 5004
URL = f"http://{image_lab.HOST}:{STORE_PORT}/Lab-AppStore"
ENTRY = """\
name: diary
services:
  diary:
    image: {image}
    network_mode: bridge
    environment: {{ADMIN_PASSWORD: casaos, PUID: $PUID, LANGUAGE: en}}
    devices: ["/dev/dri:/dev/dri"]
    ports: [{{target: 80, published: "8097"}}, "2222:22"{more}]
    volumes:
      - {{type: bind, source: /DATA/AppData/$AppID/config, target: /config}}
      - {{type: bind, source: /DATA/TV Shows, target: /media}}
x-casaos:
  main: diary
  port_map: "8097"
  category: Notes
  tagline: {{en_US: Writes your days down}}
  tips: {{before_install: {{en_US: "Log in with casaos\\nready: it is all good"}}}}
"""


class StoreTest(image_lab.ImageTest):
    @classmethod
    def prepare(cls) -> None:
        cls.notes_image = cls.registry.push("notes:1", images.dropping())
        cls.store = cls.flock.folder / "stores" / "Lab-AppStore"
        cls.flock.git("init", "-q", "-b", "main", cls.store, folder=cls.flock.folder)
        cls.flock.git("config", "uploadpack.allowFilter", "true", folder=cls.store)
        cls.sent = 0
        cls.serve_store()

    @classmethod
    def serve_store(cls) -> None:
        def handle(request: image_lab.Handler) -> None:
            path, _, query = request.path.partition("?")
            headers = request.headers
            done = subprocess.run(
                ["git", "http-backend"],
                capture_output=True,
                check=False,
                input=request.rfile.read(int(headers.get("Content-Length", 0))),
                env={
                    "PATH": "/usr/bin",
                    "GIT_PROJECT_ROOT": str(cls.store.parent),
                    "GIT_HTTP_EXPORT_ALL": "1",
                    "PATH_INFO": path,
                    "QUERY_STRING": query,
                    "REQUEST_METHOD": request.command,
                    "CONTENT_TYPE": headers.get("Content-Type", ""),
                    "HTTP_CONTENT_ENCODING": headers.get("Content-Encoding", ""),
                    "GIT_PROTOCOL": headers.get("Git-Protocol", ""),
                },
            )
            head, _, body = done.stdout.partition(b"\r\n\r\n")
            fields = dict(line.split(": ", 1) for line in head.decode().splitlines())
            cls.sent += len(body)
            image_lab.answer(request, int(fields.pop("Status", "200")[:3]), body, **fields)

        cls.registry.serve(STORE_PORT, handle)
