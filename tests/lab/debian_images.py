"""Container images of Debian's programs, each made in the manner of a public Dockerfile."""

import functools
import gzip
import io
import re
import shutil
import subprocess
import tarfile
from dataclasses import dataclass, field
from pathlib import Path

PASSWD = """root:x:0:0:root:/root:/bin/sh
nginx:x:101:101::/nonexistent:/bin/false
abc:x:911:911::/config:/bin/false
git:x:1000:1000::/data/git:/bin/sh
nobody:x:65534:65534::/nonexistent:/bin/false
"""
GROUP = "root:x:0:\ndip:x:30:\nnginx:x:101:\nabc:x:911:\ngit:x:1000:\nnogroup:x:65534:\n"


def read_output(*command: str) -> str:
    return subprocess.run(command, text=True, capture_output=True, check=False).stdout


class Layer:
    def __init__(self) -> None:
        self.entries: dict[str, tuple[tarfile.TarInfo, bytes]] = {}

    def add(self, path: str, data: bytes = b"", **attributes: object) -> "Layer":
        entry = tarfile.TarInfo(path.lstrip("/"))
        entry.size = len(data)
        for name, value in attributes.items():
            setattr(entry, name, value)
        self.entries[entry.name] = (entry, data)
        return self

    def file(self, path: str, text: str, owner: int = 0) -> "Layer":
        mode = 0o755 if text.startswith("#!") else 0o644
        return self.add(path, text.encode(), mode=mode, uid=owner, gid=owner)

    def folder(self, path: str, owner: int = 0, mode: int = 0o755) -> "Layer":
        return self.add(path, type=tarfile.DIRTYPE, mode=mode, uid=owner, gid=owner)

    def link(self, path: str, target: str) -> "Layer":
        return self.add(path, type=tarfile.SYMTYPE, linkname=target)

    def program(self, name: str, path: str = "") -> "Layer":
        """A program of this machine, with its libraries."""
        source = shutil.which(name) or name
        self.add(path or f"/usr/bin/{Path(name).name}", Path(source).read_bytes(), mode=0o755)
        for library in re.findall(r"(/\S+) \(0x", read_output("ldd", source)):
            self.add(library, Path(library).read_bytes(), mode=0o755)
        return self

    def tree(self, source: Path, path: str = "", left_out: tuple[str, ...] = ()) -> "Layer":
        """A folder of this machine, with the libraries of its modules."""
        for file in source.rglob("*"):
            inside = Path(path or source, file.relative_to(source))
            if not file.is_file() or not set(left_out).isdisjoint(inside.parts):
                continue
            if file.suffix == ".so":
                self.program(str(file), str(inside))
            else:
                self.add(str(inside), file.read_bytes(), mode=0o644, mtime=file.stat().st_mtime)
        return self

    @functools.cached_property
    def archive(self) -> bytes:
        written = io.BytesIO()
        with tarfile.open(fileobj=written, mode="w", format=tarfile.PAX_FORMAT) as tar:
            for entry, data in self.entries.values():
                tar.addfile(entry, io.BytesIO(data))
        return written.getvalue()

    @functools.cached_property
    def compressed(self) -> bytes:
        return gzip.compress(self.archive, compresslevel=1, mtime=0)


@dataclass
class Image:
    layers: list[Layer]
    config: dict[str, object] = field(default_factory=dict)

    def changed(self, *layers: Layer, **config: object) -> "Image":
        return Image([*self.layers, *layers], {**self.config, **config})


@functools.cache
def base() -> Layer:
    """As Alpine is: BusyBox, a C library and some accounts."""
    layer = Layer().program("busybox", "/bin/busybox")
    for name in set(read_output("busybox", "--list").split()) - {"busybox"}:
        layer.link(f"/bin/{name}", "busybox")
    layer.file("/etc/passwd", PASSWD).file("/etc/group", GROUP).folder("/root", mode=0o700)
    layer.file("/etc/nsswitch.conf", "passwd: files\ngroup: files\nhosts: files dns\n")
    return layer.folder("/tmp", mode=0o1777).folder("/run").link("/var/run", "/run")


def ports(*names: str) -> dict[str, dict[str, str]]:
    """Also the form of Volumes."""
    return {name: {} for name in names}


# ---- nginx: the master stays root, and its workers drop to a user ----

NGINX_ENTRYPOINT = """#!/bin/sh
set -e
echo "$GREETING" >/usr/share/nginx/html/greeting
exec "$@"
"""
NGINX_CONFIG = """user nginx;
error_log /var/log/nginx/error.log notice;
pid /run/nginx.pid;
events {}
http {
    access_log /var/log/nginx/access.log;
    client_body_temp_path /var/cache/nginx/client;
    proxy_temp_path /var/cache/nginx/proxy;
    fastcgi_temp_path /var/cache/nginx/fastcgi;
    uwsgi_temp_path /var/cache/nginx/uwsgi;
    scgi_temp_path /var/cache/nginx/scgi;
    server {
        listen 80;
        listen [::]:80;
        root /usr/share/nginx/html;
        location /uploads/ { dav_methods PUT; autoindex on; }
    }
}
"""


@functools.cache
def nginx(version: str = "1") -> Image:
    """It declares no volume, and takes files with PUT /uploads/NAME."""
    layer = Layer().program("nginx").file("/etc/nginx/nginx.conf", NGINX_CONFIG)
    layer.file("/docker-entrypoint.sh", NGINX_ENTRYPOINT).folder("/var/cache/nginx")
    layer.link("/var/log/nginx/access.log", "/dev/stdout")
    layer.link("/var/log/nginx/error.log", "/dev/stderr")
    layer.file("/usr/share/nginx/html/index.html", version)
    layer.folder("/usr/share/nginx/html/uploads", owner=101)
    return Image([base(), layer], {
        "Entrypoint": ["/docker-entrypoint.sh"], "Cmd": ["nginx", "-g", "daemon off;"],
        "Env": ["GREETING=hello"], "ExposedPorts": ports("80/tcp"), "StopSignal": "SIGQUIT"})


# ---- a notebook, with BusyBox's web server: POST /cgi-bin/notes?NOTE adds a note ----

NOTES = """#!/bin/sh
[ "$REQUEST_METHOD" = GET ] || { echo "$QUERY_STRING" >>"$NOTES" && fsync "$NOTES"; } || exit
printf 'Content-Type: text/plain\\r\\n\\r\\n'
if [ "$REQUEST_METHOD" = GET ]; then cat "$NOTES"; else printf added; fi
"""
# As those of PostgreSQL and Redis do.
DROPPING_ENTRYPOINT = """#!/bin/sh
set -e
if [ "$(id -u)" = 0 ]; then
    find /data ! -user git -exec chown git:git {} +
    chmod 700 /data
    exec gosu git "$0" "$@"
fi
exec "$@"
"""
# As those of LinuxServer.io do.
S6_INIT = """#!/bin/sh
set -e
[ $$ = 1 ] || { echo "s6 can only run as pid 1" >&2; exit 100; }
sed -i "s/^abc:x:[0-9]*:[0-9]*:/abc:x:${PUID:-911}:${PGID:-911}:/" /etc/passwd
chown abc /config
rm -rf /run/service
cp -r /etc/services.d /run/service
exec s6-svscan /run/service
"""
S6_SERVICE = "#!/bin/sh\nexec s6-setuidgid abc httpd -f -p 80 -h /app\n"


def notes_layer(version: str) -> Layer:
    layer = Layer().file("/app/index.html", version).file("/app/cgi-bin/notes", NOTES)
    return layer.file("/bin/fsync", '#!/bin/sh\nexec sync "$@"\n')


@functools.cache
def dropping(version: str = "1") -> Image:
    """It begins as root, takes its volume and drops to another user."""
    layer = notes_layer(version).program("gosu").file("/entrypoint.sh", DROPPING_ENTRYPOINT)
    layer.folder("/data").file("/data/notes", "")
    return Image([base(), layer], {
        "Entrypoint": ["/entrypoint.sh"], "Cmd": ["httpd", "-f", "-p", "80", "-h", "/app"],
        "Env": ["NOTES=/data/notes"], "ExposedPorts": ports("80/tcp"), "Volumes": ports("/data"),
        "StopSignal": "SIGKILL",  # as process 1, httpd ignores SIGTERM
        "Healthcheck": {"Test": ["CMD-SHELL", "wget -q -O /dev/null http://localhost/"],
                        "Interval": 10**9}})


def s6_layer() -> Layer:
    layer = Layer()
    for name in "s6-svscan", "s6-supervise", "s6-setuidgid", "s6-envuidgid", "s6-applyuidgid":
        layer.program(name)
    return layer


@functools.cache
def under_s6(version: str = "1") -> Image:
    layer = notes_layer(version).file("/init", S6_INIT).file("/etc/services.d/web/run", S6_SERVICE)
    return Image([base(), s6_layer(), layer], {
        "Entrypoint": ["/init"], "Env": ["NOTES=/config/notes"], "ExposedPorts": ports("80/tcp"),
        "Volumes": ports("/config")})


# ---- dnsmasq ----

@functools.cache
def dnsmasq(address: str = "192.0.2.1") -> Image:
    """It answers for shop.example and for the names in /data/hosts, and logs who has asked."""
    layer = Layer().program("dnsmasq").folder("/data/hosts")
    layer.file("/etc/dnsmasq.conf", f"no-resolv\nlog-queries\nlog-facility=-\n"
                                    f"hostsdir=/data/hosts\naddress=/shop.example/{address}\n")
    return Image([base(), layer], {"Entrypoint": ["dnsmasq", "-k"],
                                   "ExposedPorts": ports("53/tcp", "53/udp")})


# ---- Python ----

def python(*packages: str) -> Layer:
    """Debian's, with those of its @packages that it has."""
    layer = Layer().program("/usr/bin/python3")
    library = Path("/usr/lib", Path("/usr/bin/python3").resolve().name)
    layer.tree(library, left_out=("test", "idlelib", *(f.name for f in library.glob("config-*"))))
    for name in packages:
        layer.tree(Path("/usr/lib/python3/dist-packages", name))
    return layer


# ---- databases ----

POSTGRES_ENTRYPOINT = """#!/bin/sh
set -e
if [ "$(id -u)" = 0 ]; then
    chown git:git "$PGDATA"
    chmod 700 "$PGDATA"
    exec gosu git "$0" "$@"
fi
if [ ! -s "$PGDATA/PG_VERSION" ]; then
    initdb --username=postgres --locale=C --auth=trust
    echo "host all all all trust" >>"$PGDATA/pg_hba.conf"
fi
exec "$@"
"""


@functools.cache
def redis() -> Image:
    """It listens on all addresses, with a second socket for IPv6."""
    layer = Layer().program("redis-server").program("redis-cli").folder("/data")
    return Image([base(), layer], {"Cmd": ["redis-server", "--protected-mode", "no"],
                                   "WorkingDir": "/data", "ExposedPorts": ports("6379/tcp"),
                                   "Volumes": ports("/data")})


@functools.cache
def postgres() -> Image:
    """It also has redis-cli, for a client of both."""
    programs = max(Path("/usr/lib/postgresql").glob("*/bin"))
    shared = Path("/usr/share/postgresql", programs.parent.name)
    layer = Layer().program("gosu").program("redis-cli").file("/entrypoint.sh", POSTGRES_ENTRYPOINT)
    for path in (programs / "postgres", programs / "initdb", programs / "psql",
                 programs.parent / "lib/plpgsql.so", programs.parent / "lib/dict_snowball.so"):
        layer.program(str(path), str(path))
    for path in (*shared.rglob("*"), Path("/usr/share/zoneinfo/UTC")):
        if path.is_file() and "man" not in path.parts:
            layer.add(str(path), path.read_bytes(), mode=0o644)
    return Image([base(), layer.folder("/var/lib/postgresql/data", owner=1000)], {
        "Entrypoint": ["/entrypoint.sh"], "Cmd": ["postgres", "-h", "*", "-k", "/tmp"],
        "Env": [f"PATH={programs}:/usr/bin:/bin", "PGDATA=/var/lib/postgresql/data"],
        "ExposedPorts": ports("5432/tcp"), "Volumes": ports("/var/lib/postgresql/data"),
        "StopSignal": "SIGINT"})


# ---- Gitea: s6 runs it as the user git, with all its files in one volume ----

GITEA_ENTRYPOINT = """#!/bin/sh
set -e
mkdir -p /data/gitea/conf /data/git
exec "$@"
"""
GITEA_SERVICE = """#!/bin/sh
set -e
[ -f /data/gitea/conf/app.ini ] || cp /etc/templates/app.ini /data/gitea/conf
chown -R git:git /data/gitea /data/git
cd /app/gitea
exec gosu git /app/gitea/gitea web
"""
GITEA_SETTINGS = """RUN_USER = git
WORK_PATH = /data/gitea
[repository]
ROOT = /data/git/repositories
[server]
OFFLINE_MODE = true
DISABLE_SSH = true
[database]
DB_TYPE = sqlite3
[security]
INSTALL_LOCK = true
[cron.update_checker]
ENABLED = false
"""


def gitea(program: str) -> Image:
    layer = Layer().program(program, "/app/gitea/gitea").program("git").program("gosu")
    layer.file("/usr/bin/entrypoint", GITEA_ENTRYPOINT).file("/etc/s6/gitea/run", GITEA_SERVICE)
    layer.file("/etc/templates/app.ini", GITEA_SETTINGS)
    return Image([base(), s6_layer(), layer], {
        "Entrypoint": ["/usr/bin/entrypoint"], "Cmd": ["s6-svscan", "/etc/s6"],
        "Env": ["USER=git", "GITEA_CUSTOM=/data/gitea"],
        "ExposedPorts": ports("22/tcp", "3000/tcp"), "Volumes": ports("/data")})
