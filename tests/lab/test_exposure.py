"""Nothing answers a visitor that the owner has not opened to that visitor. A bootstrapped cluster
has one app of each kind. Each visitor tries every port that listens and every name, so a feature
that opens something new fails here until it is listed. The cases build on each other."""

import json
import os
import re
import socket
import ssl
from typing import NamedTuple
from unittest import mock

import debian_images as images
import flock
from flock import ADDRESS, eventually
from front import FrontTest, basic, exchange, joined, mirror, route, tunnel
from image_lab import ImageTest

ROUTER, INTERNET, VPN = ADDRESS["ap"], "203.0.113.5", "100.100.1.1"
INTERNET_V6, PIS_V6 = "2001:db8:2::5", {"pi1": "2001:db8:1::11", "pi2": "2001:db8:1::12"}
PUBLIC, DOWN, STATUS_PORT, AGENT_PORT = "blog.example.org", "down.example.org", 8800, 8801
PRIVATE_NAMES = ("blog.homelab", "blog", "blog.fritz.box", "10.77.0.240")
# The worker opens a port that no manifest shows.
SERVER = """import http.server, sys
class Page(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(f"page of {sys.argv[1]};".encode())
http.server.ThreadingHTTPServer(("", int(sys.argv[2])), Page).serve_forever()
"""
PAGE = ("nc -ll -p 22 -e true & "
        "mkdir -p /w && echo \"page of $NAME;\" >/w/index.html && exec httpd -f -p 80 -h /w")
PAGES = re.compile(r'page of ([a-z-]+);|"(blog)\.0"|(Covey|covey_)')


class Visitor(NamedTuple):
    host: str  # of the lab
    address: str


GUEST, FROM_VPN = Visitor("client", ADDRESS["client"]), Visitor("ap", VPN)
STRANGERS = (Visitor("ap", INTERNET), Visitor("ap", ROUTER))


def service(image: str, name: str, *ports: str) -> dict[str, object]:
    return {"image": image, "environment": {"NAME": name}, "ports": ports}


def compose(**services: dict[str, object]) -> dict[str, str | None]:
    return {"compose.yaml": json.dumps({"services": services}, indent=1)}


class Exposure(ImageTest):
    @classmethod
    def prepare(cls) -> None:
        def configure(host: str, *lines: str) -> None:
            cls.flock.inside(host, "ip", "-batch", "-", input="\n".join(lines))

        configure("ap", "link set lo up", "address add 2001:db8:1::1/64 dev br0 nodad",
                  *(f"address add {address} dev lo" for address in (INTERNET, VPN)),
                  f"address add {INTERNET_V6} dev lo nodad")
        for pi, address in PIS_V6.items():
            configure(pi, f"address add {address}/64 dev wlan0 nodad",
                      "route add ::/0 via 2001:db8:1::1")
        cls.page = cls.registry.push("page:1", images.Image([images.base()], {
            "Cmd": ["sh", "-c", PAGE], "StopSignal": "SIGKILL",
            "ExposedPorts": images.ports("80/tcp")}))

    # ---- visiting ----

    def connect(self, visitor: Visitor, address: str, port: int) -> socket.socket:
        family = socket.AF_INET6 if ":" in address else socket.AF_INET
        link = self.flock.socket(visitor.host, family, socket.SOCK_STREAM)
        link.settimeout(3)  # only a port that drops the answer takes so long
        link.bind((visitor.address, 0))
        try:
            link.connect((address, port))
        except OSError:
            link.close()
            raise
        link.settimeout(flock.WAIT_S)
        return link

    def visit(self, visitor: Visitor, host: str, *headers: str, port: int = 443,
              address: str = "", server_name: str = "") -> tuple[int, str]:
        """The status is 0 without a connection or a certificate."""
        context = ssl.create_default_context()
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        try:
            link = self.connect(visitor, address or self.address, port)
            if port in (443, 15003):
                link = context.wrap_socket(link, server_hostname=server_name or host)
            with link:
                answer = exchange(link, host, "/", *headers)
        except OSError:
            return 0, ""
        return answer.status, answer.text

    def list_names(self) -> set[str]:
        listed = self.visit(GUEST, "unknown.local", port=80)[1]
        return set(re.findall(r"http://([^/]+)/", listed))

    def list_ports(self) -> set[tuple[str, int]]:
        """Each address of the cluster, with each TCP port that a program or the proxy has."""
        found = set()
        for pi in self.flock.pis:
            sockets = self.flock.inside(pi.name, "ss", "-Hltn").stdout
            ports = {int(line.split()[3].rpartition(":")[2]) for line in sockets.splitlines()}
            gates = self.flock.inside(pi.name, "nft", "list", "set", "inet", "covey_door", "gates")
            ports |= {int(port) for port in re.findall(r"\d \. (\d+)", gates.stdout)}
            found |= {(address, port) for address in (pi.address, self.address, PIS_V6[pi.name])
                      for port in ports}
        return found

    def scan(self, visitor: Visitor) -> tuple[set[str], set[int]]:
        """The pages that @visitor can read, and the ports that take its connections."""
        texts, ports = [], set()
        for address, port in self.list_ports():
            if (":" in address) != (":" in visitor.address):
                continue
            try:
                with self.connect(visitor, address, port) as link:
                    ports.add(port)
                    answer = exchange(link, "localhost", "/") if port != AGENT_PORT else None
            except OSError:
                continue
            texts += [answer.text] if answer and answer.status == 200 else []
        for name in self.list_names() if ":" not in visitor.address else ():
            answers = [self.visit(visitor, name, port=port) for port in (80, 443, 30683)]
            answers.append(self.visit(visitor, name, server_name=PUBLIC))
            texts += [text for status, text in answers if status == 200]
        pages = {page or blog or "status"
                 for text in texts for page, blog, _ in PAGES.findall(text)}
        return pages, ports

    def expect_status(self, status: int, visitor: Visitor, *request: str, **where: object) -> None:
        eventually(lambda: self.visit(visitor, *request, **where)[0] == status,
                   lambda: f"{request} {where}: {self.visit(visitor, *request, **where)}")

    def find_password(self, said: str) -> str:
        found = re.findall(r"as (\w+) with the password (\w+)", said)
        self.assertEqual(len(found), 1, said)
        return basic(":".join(found[0]))

    # ---- what the owner does ----

    def test_01_pushed_apps_an_image_the_catalogue_and_a_manifest(self) -> None:
        for app, worker in (("diary", "\nworker: python3 serve diary-jobs 5555"), ("notes", "")):
            self.push(app, {"serve": SERVER, "Procfile": f"web: python3 serve {app} $PORT{worker}"})
        self.shell("password", "diary", "set", "ann")
        self.push("site", {"index.html": "page of site;"})
        self.image("add", "wiki", self.page, "--env", "NAME=wiki")
        self.shell("add", "web")
        self.pull()
        certificate = FrontTest.certificate.__func__(self, PUBLIC, 90)
        self.flock.apply({
            "apps/blog/cert.yaml": FrontTest.seal.__func__(self, "cert", certificate),
            "apps/blog/blog.yaml": joined(
                mirror("blog", 5001).replace('"all"', '"node"'),
                mirror("broken", 5002, replicas=0).replace('"all"', '"node"'),
                route("down", DOWN, "broken"),
                route("public", PUBLIC, "blog", tls={"secret": "cert"}),
                *(route(f"private-{n}", host, "blog") for n, host in enumerate(PRIVATE_NAMES))),
            "apps/tunnel/tunnel.yaml": tunnel("site.local")})

    def test_02_a_page_for_localhost_begins_behind_a_password(self) -> None:
        said = self.push("admin", compose(
            web=service(self.page, "admin", "127.0.0.1:8080:80"),
            vpn=service(self.page, "admin-vpn", f"{VPN}:8081:80")))
        self.assertIn(f"8081:80 is not published, because the file binds it to {VPN}", said)
        login = self.find_password(said)
        self.expect_status(401, GUEST, "admin.local")
        self.assertEqual(self.visit(GUEST, "admin.local", login), (200, "page of admin;\n"))
        self.assertNotIn("with the password", self.push("admin", {"README": "again"}))
        self.assertEqual(self.visit(GUEST, "admin.local", login)[0], 200)

    def test_03_a_password_covers_the_second_page(self) -> None:
        services = {"web": service(self.page, "media", "8989:80"),
                    "films": service(self.page, "films", "7878:80", "2222:22")}
        self.push("media", compose(**services))
        self.expect_status(200, GUEST, "media.local", port=7878)
        login = self.find_password(self.shell("password", "media", "set", "ann").stdout)
        self.expect_status(401, GUEST, "media-films.local")
        self.assertEqual(self.visit(GUEST, "media-films.local", login)[1], "page of films;\n")
        said = self.push("media", compose(**services, books=service(self.page, "books", "8083:80")))
        self.assertIn("media-books.local", said)
        self.shell("settings", "media", "set", "exemptPorts=8083")
        self.expect_status(200, GUEST, "media.local", port=8083)

    def test_04_a_way_that_cannot_be_covered_refuses_the_change(self) -> None:
        self.shell("settings", "wiki", "set", "publishedPorts=9000:8080")
        done = self.shell("password", "wiki", "set", "ann", check=False)
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("port 9000 leads to wiki without the password of wiki", done.stderr)
        self.shell("settings", "wiki", "unset", "publishedPorts")
        done = self.shell("password", "web", "set", "ann", check=False)
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("leads to metrics-app without the password of web", done.stderr)
        self.shell("destroy", "web", "--yes")

    def test_05_a_limited_key_opens_no_port(self) -> None:
        with mock.patch.dict(os.environ, FORCED="push-only guest"):
            self.push("guest", compose(web=service(self.page, "guest", "8090:80"),
                                       more=service(self.page, "guest-more", "8091:80")))
        self.flock.must(self.pi1, "--timeout", "120", "wait", "healthy", "settled")

    # ---- what answers ----

    def test_06_a_guest_reads_only_what_has_no_password(self) -> None:
        for visitor in (GUEST, FROM_VPN):
            pages, ports = self.scan(visitor)
            self.assertEqual(pages, {"notes", "site", "wiki", "blog", "guest", "books", "status"})
            direct = {port for app in ("notes", "site", "welcome", "blog")
                      for instance in self.pi1.instances(app).values()
                      for port in instance["ports"].values()}
            self.assertEqual(ports - direct, {80, 443, 30683, 2222, 8083, STATUS_PORT, AGENT_PORT})

    def test_07_a_stranger_reads_only_the_public_name_and_the_published_port(self) -> None:
        for visitor in STRANGERS:
            self.assertEqual(self.scan(visitor), (
                {"blog", "books"}, {80, 443, 30683, 2222, 8083, STATUS_PORT, AGENT_PORT}), visitor)
        self.assertEqual(self.scan(Visitor("ap", INTERNET_V6)), (set(), set()))

    def test_08_a_stranger_learns_no_name(self) -> None:
        names = self.list_names() - {PUBLIC, DOWN}
        self.assertLessEqual({"diary.local", "media-films.local", *PRIVATE_NAMES}, names)
        self.assertRegex(self.visit(GUEST, DOWN, port=80)[1], "^broken ")
        for visitor in STRANGERS:
            self.assertRegex(self.visit(visitor, DOWN, port=80)[1], "^Service ")
            unknown = self.visit(visitor, "unknown.local", port=80)
            self.assertEqual(unknown[0], 404)
            self.assertNotIn("local", unknown[1])
            for name in names:
                self.assertEqual(self.visit(visitor, name, port=80), unknown, name)
                self.assertEqual(self.visit(visitor, name, server_name=PUBLIC), unknown, name)
                self.assertEqual(self.visit(visitor, name), (0, ""), name)
        # A page on the internet can make a browser at home ask for the page's own name.
        self.assertEqual(self.visit(GUEST, "rebound.example.com", port=80), (404, "Not found.\n"))
        self.assertEqual(self.visit(GUEST, "localhost", f"X-Forwarded-For: {INTERNET}",
                                    address=self.pi1.address, port=STATUS_PORT)[0], 403)

    def test_09_a_tunnel_leads_only_to_what_it_names(self) -> None:
        local, at = Visitor("pi1", "127.0.0.1"), {"address": "127.0.0.1"}
        for name in self.list_names():
            for headers in ((), (f"X-Forwarded-For: {GUEST.address}",)):
                plain = self.visit(local, name, *headers, port=15000, **at)[0]
                secure = self.visit(local, name, *headers, port=15003, **at)[0]
                self.assertEqual((plain, secure), (200, 200) if name == "site.local" else (404, 0),
                                 name)

    def test_10_the_app_of_a_limited_key_reaches_no_more_than_a_guest(self) -> None:
        urls = {f"{address}:{port}" for address, port in self.list_ports() if ":" not in address}
        urls |= {f"127.0.0.1:{port}" for _, port in self.list_ports()}
        script = "; ".join(f"timeout 5 wget -qO- http://{url}/ 2>/dev/null" for url in urls
                           if not url.endswith(f":{AGENT_PORT}"))
        read = {found[0] for found in PAGES.findall(self.sh("guest", script + "; true"))} - {""}
        self.assertLessEqual({"books"}, read)
        self.assertLessEqual(read, {"books", "guest"})

    def test_11_only_the_agent_listens_for_udp(self) -> None:
        for pi in self.flock.pis:
            sockets = self.flock.inside(pi.name, "ss", "-Hlun").stdout.splitlines()
            self.assertEqual({int(line.split()[3].rpartition(":")[2]) for line in sockets},
                             {AGENT_PORT})

    def test_12_the_owner_can_open_each_of_them(self) -> None:
        stranger, router = STRANGERS
        self.shell("settings", "notes", "set", "allow=10.77.0.0/24")
        self.shell("settings", "site", "set", f"allow={INTERNET}")
        self.expect_status(200, stranger, "site.local")
        self.assertEqual(self.visit(router, "site.local")[0], 404)
        self.assertEqual(self.visit(router, "notes.local", port=80)[0], 404)
        self.shell("password", "admin", "remove")
        self.assertNotIn("with the password", self.push("admin", {"README": "once more"}))
        self.expect_status(200, GUEST, "admin.local")
        login = self.find_password(self.shell("settings", "admin", "unset", "auth").stderr)
        self.expect_status(401, GUEST, "admin.local")
        self.expect_status(200, GUEST, "admin.local", login)
        self.pull()
        written = (self.flock.desired / "cluster.yaml").read_text()
        self.flock.apply({"cluster.yaml": f"{written}  privateNetworks: [{ROUTER}]\n"})
        self.expect_status(200, router, "notes.local")


if __name__ == "__main__":
    flock.main()
