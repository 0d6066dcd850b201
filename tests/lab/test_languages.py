"""Pushed apps behind their real servers, and what a push says about its size and its file names."""

import json
import random
import shutil
import unittest
import zipfile
from pathlib import Path

import flock
from app_lab import AppTest
from flock import eventually

SCRIPT = '<?php $password = "hidden"; echo "sent ", $_SERVER["HTTPS"];'
PRIVATE = ("shop.db", "shop.db-wal", "A.SQLITE3.gz", "sub/dump.sql.br", "index.html~", "a.js.bak",
           "compose.yaml", "docker-compose.prod.yml", "Dockerfile", "web.containerfile", ".env")
PRINTER = '#include <stdio.h>\n#include <unistd.h>\nint main(void) { puts("from C"); pause(); }\n'

# It has a fixed port on localhost, and moves a temporary file to its own folder.
API = """const fs = require("fs"), upload = require("os").tmpdir() + "/upload"
require("http").createServer((request, response) => {
  if (request.url == "/events") return response.write("tick\\n")
  if (request.url == "/upload") fs.writeFileSync(upload, ""), fs.renameSync(upload, "kept")
  else if (!request.url.startsWith("/api/")) response.statusCode = 404
  response.end(`VERSION ${request.method} ${request.url} ${request.headers.host}`)
}).listen(5000, "localhost")
"""


class Languages(AppTest):
    def describe(self, app: str, path: str, field: str = "%{http_code}") -> str:
        return self.get(app, path, "-o", "/dev/null", "-w", field)

    def link_private_files(self, app: str, folder: str = ".") -> dict[str, str | None]:
        """Returns the files that those links lead to, and others of PRIVATE."""
        top = self.commit(app, {f"{folder}/sub/open.txt": "open"}) / folder
        for name, target in (("it's.txt", "../shop.db"), ("here", "."), ("keys", "../.keys"),
                             ("same.txt", "open.txt")):
            (top / "sub" / name).symlink_to(target)
        return {f"{folder}/{name}": "hidden" for name in (*PRIVATE, ".keys/a.txt")}

    def check_private_files(self, app: str) -> None:
        for path in (*PRIVATE, "shop%2edb", "%44ockerfile", "sub/../shop.db", "shop.db/", "shop",
                     "sub/it's.txt", "sub/here/here/it's.txt", "sub/keys/a.txt", "sub/keys/"):
            self.assertNotIn("hidden", self.get(app, f"/{path}", "--path-as-is"), path)
        self.assertEqual(self.get(app, "/sub/here/same.txt"), "open")

    def test_a_static_site(self) -> None:
        types = {"a.mjs": "text/javascript", "a.wasm": "application/wasm", "a.svg": "image/svg+xml",
                 "a.webmanifest": "application/manifest+json", "a.woff2": "font/woff2"}
        said = self.push("site", {"index.html": "top", "about.html": "us", "a b/index.html": "in",
                                  "aux.txt": "", "12:30": "", "A.svg": "", "auxiliary": "",
                                  **dict.fromkeys(types, "")})
        self.assertRegex(said, r'(?s)12:30".*A.svg".* in case.*aux.txt".*rename 4 such files')
        self.expect("site", "/jobs/1", "top")
        self.assertEqual(self.get("site", "/users/j.doe", "-H", "Accept: text/html"), "top")
        self.assertEqual(self.get("site", "/about"), "us")
        self.assertEqual(self.get("site", "/a%20b", "--location"), "in")
        self.assertEqual(self.describe("site", "/gone.js"), "404")
        for name, expected in types.items():
            self.assertIn(expected, self.describe("site", f"/{name}", "%{content_type}"))

        said = self.push("site", {"404.html": "lost", "Procfile": "static: .", "a.php": SCRIPT,
                                  "dockerfile.js": "open", **self.link_private_files("site")})
        self.assertNotIn("Windows", said)
        for path in ("/jobs/1", "/gone.js", "/a.php", "/a.php/b", "/Procfile", "/.site/about.html"):
            eventually(lambda path=path: self.get("site", path, "-w", "%{http_code}") == "lost404",
                       f"{path} does not get the site's own page")
        self.check_private_files("site")
        self.assertEqual(self.get("site", "/dockerfile.js"), "open")

    def test_a_push_above_the_limit(self) -> None:
        folder = self.commit("film", {"index.html": "film"})
        self.flock.git("config", "core.compression", "0", folder=folder)
        (folder / "film.mp4").write_bytes(random.Random(1).randbytes(66 << 20))
        self.assertRegex(self.push("film", {}, succeeds=False), "(?s)limit of 64 MiB.*--depth 1")
        self.commit("film", {"film.mp4": None})
        self.flock.git("clone", "--depth", "1", "--no-local", ".", "../small", folder=folder)
        self.push("small", None)
        self.push("small", {"index.html": "next"})

    def test_output_reaches_the_log_at_once(self) -> None:
        self.push("native", {"main.c": PRINTER, "Procfile": "worker: ./server"})
        self.push("script", {"Procfile": "a: perl -le 'print q(from ), q(Perl); sleep'\n"
                                         "b: python3 -c 'print(\"from\", \"Python\"); "
                                         "import signal; signal.pause()'\n"})
        for name, line in (("native", "from C"), ("script", "from Perl"),
                           ("script-b", "from Python")):
            eventually(lambda name=name, line=line:
                       line in self.flock.must(self.pi1, "logs", name).stdout, f"no line {line}")

    @unittest.skipUnless(shutil.which("npm"), "provisioning/packages.sh recipes")
    def test_a_setting_that_the_build_reads(self) -> None:
        build = "mkdir dist && printf page$VITE_NAME >dist/index.html && echo lost >dist/404.html"
        package = json.dumps({"scripts": {"start": "vite", "build": build}})
        folder = self.commit("spa", {"index.html": "source"})
        (folder / "package.json").write_text(package, "utf-16")
        self.push("spa", {})
        self.expect("spa", "/jobs/1", "page")
        self.config("spa", "set", "VITE_NAME=2")
        self.expect("spa", "/", "page2")

    @unittest.skipUnless(shutil.which("npm"), "provisioning/packages.sh recipes")
    def test_a_back_end_and_a_front_end_are_one_app(self) -> None:
        build = "mkdir dist && printf page >dist/index.html && cp -RP main.js public/. dist"
        self.push("pair", {
            **self.link_private_files("pair", "frontend/public"),
            "backend/package.json": json.dumps({"scripts": {"start": "node api.js"}}),
            "backend/api.js": API.replace("VERSION", "one"),
            "frontend/package.json": json.dumps({"scripts": {"build": build}}),
            "frontend/main.js": 'fetch("http://localhost:5000/api/a")'})
        self.expect("pair", "/", "page")
        self.check_private_files("pair")
        self.assertEqual(self.get("pair", "/main.js"), 'fetch("/api/a")')
        self.assertEqual(
            self.get("pair", "/jobs/1", "-H", "Accept: text/html", "-w", "%{http_code}"), "page200")
        self.assertEqual(self.describe("pair", "/gone"), "404")
        self.assertEqual(self.get("pair", "/api/a%2Fb%20c%3F?d=%26", "-d", "e"),
                         "one POST /api/a%2Fb%20c%3F?d=%26 pair.local")
        self.assertEqual(self.get("pair", "/upload"), "one GET /upload pair.local")
        with self.assertRaisesRegex(flock.NoAnswer, "with 5 bytes received"):
            self.get("pair", "/events", "-m", "5")
        said = self.push("pair", {"backend/api.js": API.replace("VERSION", "two")})
        self.expect("pair", "/api/", "two GET /api/ pair.local")
        self.assertIn("none is installed", self.shell("builds", "pair").stdout)
        self.assertNotRegex(said, "probe|not applied|error|covey@PI")
        # A fixed port that the network can reach must be named, or no password would protect it.
        public = API.replace("VERSION", "three").replace(', "localhost"', "")
        ports = "ports='[{name: http}, {name: backend, port: 5000}]'"
        self.assertIn(f'settings pair set "{ports}"',
                      self.push("pair", {"backend/api.js": public}, succeeds=False))
        self.shell("settings", "pair", "set", ports.replace("'", ""))
        self.push("pair", {"backend/api.js": public + "// again"})
        self.expect("pair", "/api/", "three GET /api/ pair.local")

    @unittest.skipUnless(Path("/usr/share/doc/php-pgsql").exists(),
                         "provisioning/packages.sh recipes")
    def test_php_runs_and_its_data_stays_closed(self) -> None:
        closed = ("data/users.txt", "notes.db", "notes.sqlite-wal", "settings.inc", "a.php.bak")
        self.push("club", {
            "Procfile": "php: .",
            "index.html": "top", "contact.php": SCRIPT, "form.phtml": SCRIPT,
            "data/.htaccess": "<IfModule mod_alias.c>\nRedirectMatch 403 .*\n</IfModule>\n",
            ".htaccess": "RewriteEngine On\nRewriteRule ^export.sql$ contact.php\n"
                         "Options +Indexes +MultiViews\nAllow from all\nSatisfy Any\n",
            **dict.fromkeys(closed, "hidden"), **self.link_private_files("club")})
        for path in ("/contact.php", "/form.phtml", "/export.sql"):
            self.expect("club", path, "sent on")
        for path in closed:
            self.assertEqual(self.describe("club", f"/{path}"), "403", path)
        self.check_private_files("club")
        self.assertRegex(self.get("club", "/sub/"), r"(?s)^(?!.*(dump|it's|keys)).*open.txt")
        self.push("club", {"Procfile": "web: heroku-php-apache2 -C rules.conf",
                           "rules.conf": "DirectoryIndex disabled\nDirectoryIndex contact.php\n"})
        self.expect("club", "/", "sent on")

    @unittest.skipUnless(shutil.which("composer"), "provisioning/packages.sh recipes")
    def test_composer_keeps_its_packages(self) -> None:
        library = {"name": "a/b", "version": "1.0", "autoload": {"files": ["b.php"]},
                   "dist": {"type": "zip", "url": "b.zip"}}
        folder = self.commit("wiki", {"composer.json": json.dumps({
            "repositories": [{"packagist.org": False}, {"type": "package", "package": library}],
            "require": {"a/b": "1.0"}, "autoload": {"classmap": ["src"]}})})
        with zipfile.ZipFile(folder / "b.zip", "w") as archive:
            archive.writestr("b.php", '<?php echo "library ";')
        for name in ("One", "Two"):
            self.push("wiki", {
                "src/page.php": f"<?php class {name} {{}}",
                "index.php": f'<?php require "vendor/autoload.php"; echo get_class(new {name});'})
            self.expect("wiki", "/", f"library {name}")
        self.assertIn("Nothing to install", self.shell("builds", "wiki").stdout)
        self.shell("run", "wiki", "php", "-r", "exit(session_start() ? 0 : 1);")
        self.shell("rollback", "wiki")
        self.expect("wiki", "/", "library One")


if __name__ == "__main__":
    flock.main()
