"""provisioning/release.sh: its repository is served on loopback, and a copy of this machine
installs and upgrades from it with the commands of provisioning/PUBLISHING.md."""

import functools
import os
import re
import shutil
import sys
import threading
import unittest
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from own_copy import ROOT, enter, run

BUILD = Path(sys.argv.pop(1)).resolve() if len(sys.argv) > 1 else ROOT / "build/release"
HOME = Path("/root/release test")
PACKAGES = HOME / "packages"
SITE = HOME / "site"
URL = "http://127.0.0.1:8080"
NAMES = ("covey", "covey-workloads", "covey-more")
SOURCES = Path("/etc/apt/sources.list.d/covey.sources")
RELEASE = re.search(r'VERSION_ID="(\d+)"', Path("/etc/os-release").read_text())[1]
OTHER_RELEASE = {"12": "13", "13": "12"}[RELEASE]
ARCHITECTURE = run("dpkg", "--print-architecture").stdout.strip()
PAGE = (ROOT / "provisioning/PUBLISHING.md").read_text()
INSTALL, UPGRADE = re.findall(r"^```\w*\n(.*?)^```", PAGE.partition("### Install and upgrade")[2],
                              re.S | re.M)


class Quiet(SimpleHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def do_GET(self):
        del self.headers["If-Modified-Since"]  # two releases may be published in one second
        super().do_GET()


def add_packages(version, debian=RELEASE, architecture=ARCHITECTURE, text="under test"):
    """Empty packages, named as package.sh names them. package.install installs the real ones."""
    tree = HOME / "tree"
    (tree / "DEBIAN").mkdir(parents=True, exist_ok=True)
    for name in NAMES:
        (tree / "DEBIAN/control").write_text(
            f"Package: {name}\nVersion: {version}~deb{debian}u1\nArchitecture: {architecture}\n"
            f"Maintainer: nobody <nobody@covey.invalid>\nDescription: {text}\n")
        run("dpkg-deb", "-Znone", "-b", tree, PACKAGES)


def add_key(name):
    run("gpg", "--batch", "--passphrase", "", "--quick-generate-key", name, "ed25519", "sign",
        "never")


def release(*options, check=True):
    return run(ROOT / "provisioning/release.sh", "--url", URL, "--packages", PACKAGES, *options,
               SITE, check=check)


def type_in(block, check=True):
    # Only root is here, and an empty package has no agent to create a cluster.
    block = block.replace("https://example.org/covey", URL).replace("sudo ", "")
    return run("bash", "-eo", "pipefail", "-c", block.replace("--first", ""), check=check,
               input="y\n")


def installed(name="covey"):
    return run("dpkg-query", "-Wf", "${Version}", name, check=False).stdout.partition("~")[0]


def published():
    return {path: path.read_bytes() for path in SITE.rglob("*") if path.is_file()}


class Release(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        os.environ["no_proxy"] = "127.0.0.1"
        Path("/etc/apt/apt.conf.d/zz-test").write_text('Acquire::http::Proxy "DIRECT";\n')
        # dpkg knows only the packages that release.sh asks for, whatever state this machine is in.
        tools = run(ROOT / "provisioning/packages.sh", "--list", "release").stdout.split()
        run("sh", "-c", "rm -rf /etc/apt/apt.conf.d/*debconf /var/lib/dpkg/triggers/* "
            "/var/lib/dpkg/updates/*")
        Path("/var/lib/dpkg/status").write_text("".join(
            f"Package: {name}\nStatus: install ok installed\nVersion: 1\nMaintainer: nobody\n"
            f"Architecture: {ARCHITECTURE}\nDescription: a tool\n\n" for name in tools))
        server = ThreadingHTTPServer(("127.0.0.1", 8080), functools.partial(Quiet, directory=SITE))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        cls.addClassCleanup(server.server_close)
        cls.addClassCleanup(server.shutdown)

    def setUp(self):
        run("dpkg", "--purge", *NAMES)
        run("sh", "-c",
            "cd /etc/apt && rm -rf sources.list sources.list.d/* /var/lib/apt/lists/*")
        shutil.rmtree(HOME, ignore_errors=True)
        PACKAGES.mkdir(parents=True)
        os.environ["GNUPGHOME"] = str(HOME / "gnupg")
        (HOME / "gnupg").mkdir(mode=0o700)
        self.addCleanup(run, "gpgconf", "--kill", "gpg-agent")
        # setup.sh lets the login's keys push, which needs the real package.
        Path("/root/.ssh/authorized_keys").unlink(missing_ok=True)
        add_key("Covey releases")
        add_packages("0.3.0.1")

    def refuses(self, message, *options):
        before = published()
        result = release(*options, check=False)
        self.assertEqual(result.returncode, 1, result.stderr)
        self.assertIn(message, result.stderr)
        self.assertEqual(published(), before)

    def test_install_upgrade_and_downgrade(self):
        add_packages("0.3.0.9", debian=OTHER_RELEASE)
        add_packages("0.3.0.9", architecture="armhf")
        self.assertIn(f"curl -fsSL {URL}/install.sh | sudo bash", release().stdout)
        self.assertIn("agentctl doctor", type_in(INSTALL).stdout)  # setup.sh has run
        self.assertEqual({installed(name) for name in NAMES}, {"0.3.0.1"})

        run("find", PACKAGES, "-name", "*.deb", "-delete")
        add_packages("0.3.0.2")
        add_key("an unrelated key")
        release()
        type_in(UPGRADE)
        self.assertEqual({installed(name) for name in NAMES}, {"0.3.0.2"})
        run("apt-get", "install", "-y", "--allow-downgrades", f"covey=0.3.0.1~deb{RELEASE}u1")
        self.assertEqual(installed(), "0.3.0.1")

    def test_a_changed_index_or_package_is_not_installed(self):
        release()
        for pattern, message in (("InRelease", "cannot read or verify"),
                                 ("covey_*.deb", "Hash Sum mismatch")):
            path = next(SITE.rglob(pattern))
            original = path.read_bytes()
            path.write_bytes(original.replace(b"Label: Covey", b"Label: Other")
                             .replace(b"under test", b"under tost"))
            self.assertIn(message, type_in(INSTALL, check=False).stderr)
            self.assertEqual(installed(), "")
            path.write_bytes(original)

    def test_the_installer_changes_nothing_when_it_cannot_or_should_not_install(self):
        release()
        whole = (SITE / "install.sh").read_text()
        self.assertIn("would add", run("bash", "-s", "--", "--dry-run", input=whole).stdout)
        for cut in (len(whole) // 2, whole.rindex("main") + len("main")):
            run("bash", input=whole[:cut], check=False)
        run("rm", "-r", SITE, *PACKAGES.iterdir())
        add_packages("0.3.0.1", debian=OTHER_RELEASE)
        release()
        self.assertIn("Install from the source", type_in(INSTALL, check=False).stderr)
        self.assertFalse(SOURCES.exists())

    def test_a_refused_release_leaves_the_repository_as_it_was(self):
        release()
        release()  # the same packages again
        add_packages("0.3.0.2")
        add_key("another")
        self.refuses("installed Pis would reject", "--key", "another")
        self.refuses("no secret key", "--key", "unknown")
        self.refuses("expected one like", "--url", "https://example.org/a b")
        self.refuses("no package of Covey", "--packages", HOME)
        cut = PACKAGES / "covey_cut.deb"
        cut.write_bytes(next(PACKAGES.iterdir()).read_bytes()[:-5000])
        self.refuses("is damaged")
        cut.unlink()
        add_packages("0.3.0.1", text="built again")
        self.refuses("published with other contents")


if __name__ == "__main__":
    enter(__file__, BUILD)
    unittest.main(argv=[sys.argv[0], "-v"])
