"""Each recipe is copied and pushed once, and asked by its client after a power cut."""

import hashlib
import json
import re
import subprocess
import sys
import tarfile
import wave
import zipfile

import data_lab
import flock
import own_mounts
from catalog_files import CATALOG, copy_app
from flock import ROOT, eventually, run

WAIT_S = 240
BROWSE = """<?xml version="1.0"?>
<s:Envelope xmlns:s="http://schemas.xmlsoap.org/soap/envelope/"><s:Body>
<u:Browse xmlns:u="urn:schemas-upnp-org:service:ContentDirectory:1"><ObjectID>64</ObjectID>
<BrowseFlag>BrowseDirectChildren</BrowseFlag><Filter>*</Filter><StartingIndex>0</StartingIndex>
<RequestedCount>9</RequestedCount><SortCriteria></SortCriteria></u:Browse></s:Body></s:Envelope>"""
# The release holds the program beside its licence. The program reads ND_* and answers /ping.
NAVIDROME = """#!/usr/bin/python3
import http.server, os
os.chdir(os.environ["ND_DATAFOLDER"])
open("ping", "w").write("music in " + os.environ["ND_MUSICFOLDER"])
http.server.HTTPServer((os.environ["ND_ADDRESS"], int(os.environ["ND_PORT"])),
                       http.server.SimpleHTTPRequestHandler).serve_forever()
"""


class Pi(own_mounts.Pi):
    setup = """mount -t tmpfs -o mode=755 tmpfs /media
mkdir usb /media/usb
mount --bind usb /media/usb"""


class Flock(own_mounts.Flock):
    make_pi = Pi


class Recipes(data_lab.DataTest):
    make = Flock

    @classmethod
    def prepare(cls):
        cls.flock.apply({"cluster.yaml": data_lab.cluster(), "apps/web/vip.yaml": flock.VIP})
        cls.address = eventually(lambda: cls.pi1.vip().get("address"), "no address")
        cls.address = cls.address.partition("/")[0]

    def push(self, recipe: str, changes: dict | None = None):
        copy_app(recipe, self.flock.desired)
        commit = self.flock.write(changes or {})
        pushed = self.flock.push_head()
        self.assertEqual(pushed.returncode, 0, pushed.stderr)
        self.assertNotIn("warning", pushed.stderr)
        self.wait_for(commit)
        self.assertEqual({instance["restarts"] for name, instance in self.pi1.instances().items()
                          if name.startswith(recipe)}, {0})

    def wait_for(self, commit: str):
        self.flock.must(self.pi1, "--timeout", str(WAIT_S), "wait", "healthy", f"commit={commit}")

    def tearDown(self):
        self.flock.push({str(path.relative_to(self.flock.desired)): None
                         for path in self.flock.desired.glob("apps/*/*.yaml")
                         if path.name != "vip.yaml"})

    def cut_power(self):
        for pi in self.flock.pis:
            self.power_off(pi)
        for pi in self.flock.pis:
            self.power_on(pi)

    def answers(self, pattern: str, *command: str) -> re.Match:
        """Repeats a client's command until its output matches."""
        last = []

        def attempt() -> re.Match | None:
            last[:] = [self.flock.inside("client", *command, check=False, errors="replace")]
            return re.search(pattern, last[0].stdout)

        return eventually(attempt, lambda: f"{last} {self.pi1.instances()}", WAIT_S)

    def curl(self, host: str, path: str, *options: str) -> list[str]:
        return ["curl", "-sS", "-m", "100", "--noproxy", "*",
                "--resolve", f"{host}:80:{self.address}",
                *options, f"http://{host}{path}"]

    def curl_port(self, port: int) -> list[str]:
        return ["curl", "-sS", "-m", "100", "--noproxy", "*", f"http://{self.address}:{port}/"]

    def test_dns(self):
        self.push("dns")
        self.cut_power()
        for transport in "+notcp", "+tcp":
            self.answers("^192.168.1.50\n", "dig", "+short", "+time=1", transport,
                         f"@{self.address}", "nas.home.arpa")

    def test_mqtt(self):
        self.push("mqtt")
        topic = ["-h", self.address, "-t", "home/lamp"]
        self.answers("received PUBACK", "mosquitto_pub", "-d", *topic,
                     "-m", "switched on", "-r", "-q", "1")
        saved = self.kept("mqtt").state / "instances/mqtt.0/mosquitto.db"
        eventually(lambda: saved.exists() and b"switched on" in saved.read_bytes(),
                   "it is not saved")
        self.cut_power()
        self.answers("switched on", "mosquitto_sub", *topic, "-C", "1", "-W", "2")

    def test_media(self):
        song = self.pi1.folder / "usb/song.wav"
        with wave.open(str(song), "wb") as sound:
            sound.setparams((1, 2, 8000, 0, "NONE", ""))
            sound.writeframes(b"Covey sings." * 2000)
        self.push("media")
        self.cut_power()
        curl = ["curl", "-sS", "-m", "30", "--noproxy", "*"]
        url = self.answers(r"http://[\d.:]+/MediaItems/\d+\.wav", *curl, "-d", BROWSE, "-H",
                           'SOAPAction: "urn:schemas-upnp-org:service:ContentDirectory:1#Browse"',
                           f"http://{self.address}:8200/ctl/ContentDir")[0]
        self.answers("(Covey sings.){2000}", *curl, url)

    def test_python(self):
        self.push("python")
        visits = int(self.answers(r"Visits: (\d+)", *self.curl("python.local", "/"))[1])
        # A requirement that Debian does not have, from a folder instead of PyPI.
        app = self.flock.desired / "apps/python/src"
        with zipfile.ZipFile(app / "extra-1-py3-none-any.whl", "w") as wheel:
            wheel.writestr("extra.py", "")
            wheel.writestr("extra-1.dist-info/METADATA",
                           "Metadata-Version: 2.1\nName: extra\nVersion: 1\n")
            wheel.writestr("extra-1.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\n")
            wheel.writestr("extra-1.dist-info/RECORD", "")
        self.wait_for(self.flock.push({
            "apps/python/src/requirements.txt": "--no-index\n--find-links .\nflask\nextra\n",
            "apps/python/src/app.py": (app / "app.py").read_text() + "import extra\n"}))
        self.assertFalse((self.kept("python").state / "instances/python.0/venv").exists())
        # pip fails, and the version before goes on, also after a power cut.
        self.flock.write({"apps/python/src/requirements.txt": "--no-index\nabsent\n"})
        pushed = self.flock.git("push", self.pi1.repository, "main", check=False)
        self.assertRegex(pushed.stderr, "failed to build.*absent")
        self.cut_power()
        later = int(self.answers(r"Visits: (\d+)", *self.curl("python.local", "/"))[1])
        self.assertGreater(later, visits)

    def test_go(self):
        self.push("go")
        self.answers(r"Hello from go\.\d", *self.curl_port(8011))

    def test_nodejs(self):
        self.push("nodejs")
        self.answers(r"Hello from nodejs\.\d", *self.curl_port(8012))
        # A dependency, from a file instead of the registry.
        app, extra = self.flock.desired / "apps/nodejs/src", self.flock.folder / "extra"
        extra.mkdir()
        (extra / "package.json").write_text(json.dumps({"name": "extra", "version": "1.0.0"}))
        (extra / "index.js").write_text('module.exports = "Greetings";')
        with tarfile.open(app / "extra.tgz", "w:gz") as archive:
            archive.add(extra, "package")
        run("npm", "install", "--offline", "--package-lock-only", "--cache", extra / "cache",
            "./extra.tgz", cwd=app)
        server = 'import word from "extra";\n' + (app / "server.js").read_text()
        (app / "server.js").write_text(server.replace("Hello", "${word}"))
        self.wait_for(self.flock.push({}))
        self.answers("Greetings from", *self.curl_port(8012))

    def test_navidrome(self):
        site = self.flock.folder / "site"
        site.mkdir()
        (site / "navidrome").write_text(NAVIDROME)
        (site / "navidrome").chmod(0o755)
        (site / "LICENSE").touch()
        run("tar", "-czf", "release.tar.gz", "navidrome", "LICENSE", cwd=site)
        host = flock.ADDRESS["client"]
        url = f"http://{host}:8099/release.tar.gz"
        checksum = hashlib.sha256((site / "release.tar.gz").read_bytes()).hexdigest()
        manifest = (CATALOG / "navidrome/navidrome.yaml").read_text()
        manifest = re.sub(r"[0-9a-f]{64}", checksum, re.sub(r"https://\S+", url, manifest))
        with subprocess.Popen(["nsenter", f"--net=/run/netns/{self.flock.prefix}-client",
                               sys.executable, "-m", "http.server", "--bind", host,
                               "--directory", site, "8099"]) as server:
            try:
                self.answers("200 OK", "curl", "-sI", "--noproxy", "*", url)
                self.push("navidrome", {"apps/navidrome/navidrome.yaml": manifest})
            finally:
                server.kill()
        self.cut_power()
        self.answers("music in /media/usb", *self.curl("music.local", "/ping"))

    def test_wordpress(self):
        self.push("wordpress")
        form = "weblog_title=Our+bakery&user_name=ann&admin_password=secret" \
               "&admin_password2=secret&pw_weak=1&admin_email=ann@example.org"
        self.answers("Success!|Already Installed",
                     *self.curl("blog.local", "/wp-admin/install.php?step=2", "-d", form))
        self.cut_power()
        self.answers("(?s)<title>Our bakery.*Hello world!", *self.curl("blog.local", "/"))
        self.answers("wordpress_logged_in", *self.curl("blog.local", "/wp-login.php", "-i", "-d",
                                                       "log=ann&pwd=secret"))
        self.must("data", "backup", "wordpress")
        self.must("restore", "wordpress", self.pi1.newest_copy("wordpress"))
        self.answers("<title>Our bakery", *self.curl("blog.local", "/"))

        # No backup has this comment, and MariaDB must start from files that it had open.
        self.answers("(?i)302 Found|Duplicate comment", *self.curl(
            "blog.local", "/wp-comments-post.php", "-i", "-d",
            "comment_post_ID=1&author=bob&email=bob@example.org&comment=Fresh+rolls"))
        home = self.kept("wordpress")
        self.await_current_copy("wordpress")
        self.power_off(home)
        self.waits("wordpress", "lacks at most")
        self.must("restore", "wordpress")
        self.answers("<title>Our bakery", *self.curl("blog.local", "/"))
        socket = self.alive().state / "instances/wordpress.0/mariadb.sock"
        self.assertIn("Fresh rolls", self.must(
            "one-off", "wordpress", "--", "mariadb", "--no-defaults", f"--socket={socket}",
            "--user=wordpress", "--execute=SELECT comment_content FROM wp_comments",
            "wordpress").stdout)
        self.power_on(home)


if __name__ == "__main__":
    names = run(ROOT / "provisioning/packages.sh", "--list", "recipes").stdout.split()
    states = run("dpkg-query", "-W", "-f", "${db:Status-Status}\n", *names, check=False).stdout
    if states.split() != ["installed"] * len(names):
        print("SKIP: the recipes' programs are missing: provisioning/packages.sh recipes")
        sys.exit(77)
    flock.main()
