"""agentctl software: a vendor's packages and releases, from a server in the test's own network."""

import hashlib
import http.server
import os
import re
import shutil
import subprocess
import sys
import threading
import unittest
import zipfile
from functools import partial
from pathlib import Path

from own_copy import ROOT, enter, run

sys.path.insert(0, str(ROOT / "tests/lib"))
import steps  # noqa: E402

BUILD = Path(sys.argv.pop(1)).resolve() if len(sys.argv) > 1 else ROOT / "build/release"
HOME = Path("/root/vendor")
MACHINE = run("dpkg", "--print-architecture").stdout.strip()
K3S = re.search(r"^K3S_VERSION=(\S+)", (ROOT / "provisioning/others/software.sh").read_text(),
                re.M)[1]
# Where the vendors' packaging files put the program: grafana's scripts/build-deb.sh, loki's nfpm.
PROGRAMS = {"grafana": "usr/sbin/grafana", "loki": "usr/bin/loki"}


class Handler(http.server.SimpleHTTPRequestHandler):
    def log_message(self, *words: object) -> None:
        """Says nothing."""

    def do_GET(self) -> None:
        del self.headers["If-Modified-Since"]  # the archive may change twice in one second
        super().do_GET()


def software(*words: str, check: bool = True, own_key: bool = True,
             **options: object) -> subprocess.CompletedProcess:
    return run(BUILD / "bin/agentctl", "software", "install", *words, "--from",
               f"http://127.0.0.1:{Software.server.server_port}",
               *(("--fingerprint", Software.fingerprint) if own_key else ()),
               check=check, **options)


class Software(unittest.TestCase):
    server: http.server.ThreadingHTTPServer

    @classmethod
    def setUpClass(cls) -> None:
        HOME.mkdir()
        cls.server = http.server.ThreadingHTTPServer(
            ("127.0.0.1", 0), partial(Handler, directory=str(HOME)))
        threading.Thread(target=cls.server.serve_forever, daemon=True).start()
        Path("/etc/apt/apt.conf.d/99-test").write_text(
            'Acquire::http::Proxy::127.0.0.1 "DIRECT";\nAcquire::Retries "0";\n')
        run("gpg", "--batch", "--passphrase", "", "--quick-gen-key", "vendor@covey.invalid",
            "ed25519")
        run("gpg", "--armor", "--output", HOME / "gpg.key", "--export")
        cls.fingerprint = re.search(r"fpr:+(\w+)", run("gpg", "-k", "--with-colons").stdout)[1]
        cls.publish("grafana")
        cls.replace_debian()

    @staticmethod
    def replace_debian() -> None:
        """By an archive that lists only its loki. apt needs seconds to read the real lists."""
        archive = Path("/srv/debian")
        archive.mkdir(parents=True)
        (archive / "Packages").write_text(
            f"Package: loki\nVersion: 2.4.7.4-10\nArchitecture: {MACHINE}\nFilename: loki.deb\n"
            "Size: 1\nDescription: MCMC linkage analysis on general pedigrees\n")
        run("find", "/etc/apt/sources.list.d", "-type", "f", "-delete")
        Path("/etc/apt/sources.list").write_text(f"deb [trusted=yes] file:{archive} ./\n")
        run("apt-get", "update")

    @classmethod
    def publish(cls, *names: str, version: str = "3.1") -> None:
        """A signed archive with these packages."""
        for name in names:
            tree = HOME / "tree" / name
            program = tree / PROGRAMS[name]
            for folder in (tree / "DEBIAN", tree / "usr/share" / name, program.parent):
                folder.mkdir(parents=True, exist_ok=True)
            program.write_text("#!/bin/sh\necho vendor\n")
            program.chmod(0o755)
            (tree / "DEBIAN/control").write_text(
                f"Package: {name}\nVersion: {version}\nArchitecture: {MACHINE}\n"
                "Maintainer: vendor <vendor@covey.invalid>\nDescription: a stand-in\n")
            run("dpkg-deb", "-Znone", "-b", tree, HOME / f"{name}.deb")
        folder = HOME / "dists/stable"
        packages = folder / f"main/binary-{MACHINE}/Packages"
        packages.parent.mkdir(parents=True, exist_ok=True)
        packages.write_text(run("dpkg-scanpackages", "-m", ".", cwd=HOME).stdout)
        data = packages.read_bytes()
        (folder / "Release").write_text(
            f"Suite: stable\nComponents: main\nArchitectures: {MACHINE}\n"
            "Date: Thu, 01 Jan 2026 00:00:00 UTC\nSHA256:\n "
            f"{hashlib.sha256(data).hexdigest()} {len(data)} {packages.relative_to(folder)}\n")
        run("gpg", "--batch", "--yes", "--clearsign", "--output", folder / "InRelease",
            folder / "Release")

    def test_1_from_the_vendors_archive(self) -> None:
        refused = software("grafana", own_key=False, check=False)
        self.assertEqual(refused.returncode, 1)
        self.assertIn("is not the key with the fingerprint B53AE77B", refused.stderr)
        self.assertEqual(list(Path("/etc/apt").rglob("covey-*")), [])
        self.assertIn("grafana 3.1 is installed", software("grafana").stdout)
        # The example finds it with the PATH that workloads have.
        files = ROOT / "provisioning/catalog/grafana/files"
        started = run("/bin/sh", files / "grafana.sh", env={
            "PATH": "/usr/local/bin:/usr/bin:/bin", "HOME": str(HOME), "CONFIG_DIR": str(files),
            "PORT": "3000"})
        self.assertEqual(started.stdout, "vendor\n")
        self.publish("grafana", version="3.2")
        software("grafana")
        self.assertEqual(run("dpkg-query", "-Wf", "${Version}", "grafana").stdout, "3.2")

    def test_2_never_what_only_has_the_name(self) -> None:
        """Debian's loki computes genetic linkage."""
        self.assertTrue(run("apt-cache", "madison", "loki").stdout, "Debian has one")
        refused = software("loki", check=False)
        self.assertEqual(refused.returncode, 1, refused.stderr)
        self.assertIn("has no loki", refused.stderr)
        self.assertNotEqual(run("dpkg", "-s", "loki", check=False).returncode, 0)
        self.assertEqual(list(Path("/etc/apt").rglob("covey-loki*")), [])
        self.publish("loki")
        software("loki")
        self.assertEqual(run("loki").stdout, "vendor\n")
        policy = run("apt-cache", "policy", "loki").stdout
        self.assertEqual(re.search("Candidate: (.*)", policy)[1], "3.1")

    def test_3_not_signed_by_its_key(self) -> None:
        known = (HOME / "dists/stable/InRelease").read_text()
        (HOME / "dists/stable/InRelease").write_text(known.replace("stable", "stabl_"))
        run("dpkg", "--purge", "loki")
        for file in Path("/etc/apt").rglob("covey-loki*"):
            file.unlink()
        refused = software("loki", check=False)
        self.assertEqual(refused.returncode, 1, refused.stdout)
        self.assertIn("not signed by its key", refused.stderr)
        self.assertNotEqual(run("dpkg", "-s", "loki", check=False).returncode, 0)

    def test_4_a_release_is_checked(self) -> None:
        folder, program = HOME / K3S, Path("/usr/local/bin/k3s")
        name = "k3s" if MACHINE == "amd64" else f"k3s-{MACHINE}"
        folder.mkdir()
        (folder / name).write_text(f"#!/bin/sh\necho k3s version {K3S}\n")
        right = hashlib.sha256((folder / name).read_bytes()).hexdigest()
        listed = folder / f"sha256sum-{MACHINE.replace('armhf', 'arm')}.txt"
        listed.write_text(f"{'0' * 64}  {name}\n")
        self.assertEqual(software("k3s", check=False).returncode, 1)
        self.assertFalse(program.exists())
        listed.write_text(f"{'0' * 64}  k3s-images.txt\n{right}  {name}\n")
        self.assertIn(f"--sha256 {right}", software("k3s").stdout)
        self.assertIn(K3S, run("k3s").stdout)
        self.assertTrue(Path("/usr/local/bin/crictl").is_symlink())
        shutil.rmtree(folder)
        self.assertIn("is installed", software("k3s").stdout)

    def test_4_k3s_keeps_its_architecture(self) -> None:
        """k3s' own installer puts an arm64 program on a 32-bit system with a 64-bit kernel."""
        folder, program = HOME / "v1.34.4+k3s1", Path("/usr/local/bin/k3s")
        folder.mkdir()
        (folder / "k3s-arm64").write_text("the arm64 build")
        digest = hashlib.sha256(b"the arm64 build").hexdigest()
        (folder / "sha256sum-arm64.txt").write_text(f"{digest}  k3s-arm64\n")
        (folder / "dpkg").write_text("#!/bin/sh\necho armhf\n")
        (folder / "dpkg").chmod(0o755)
        program.write_bytes(b"\x7fELF\2\1\1".ljust(16, b"\0") + b"\2\0\xb7\0")
        software("k3s", "--version", folder.name,
                 env={**os.environ, "PATH": f"{folder}:{os.environ['PATH']}"})
        self.assertEqual(program.read_text(), "the arm64 build")

    def test_5_refuses(self) -> None:
        for words, status, word in ((("emacs",), 1, "one of: grafana"),
                                    (("k3s", "--colour", "x"), 2, "--colour"),
                                    (("victoria-logs",), 1, "cannot be fetched")):
            refused = software(*words, check=False)
            self.assertEqual(refused.returncode, status)
            self.assertIn(word, refused.stderr)

    def test_6_loki_on_32_bits(self) -> None:
        folder, name = HOME / "v3.7.6", "loki-linux-arm"
        folder.mkdir()
        with zipfile.ZipFile(folder / f"{name}.zip", "w") as archive:
            archive.writestr(name, "#!/bin/sh\necho loki, version 3.7.6\n")
        digest = hashlib.sha256((folder / f"{name}.zip").read_bytes()).hexdigest()
        (folder / "SHA256SUMS").write_text(f"{digest}  {name}.zip\n")
        (folder / "dpkg").write_text("#!/bin/sh\necho armhf\n")
        (folder / "dpkg").chmod(0o755)
        software("loki", env={**os.environ, "PATH": f"{folder}:{os.environ['PATH']}"})
        self.assertIn("3.7.6", run("/usr/local/bin/loki").stdout)


if __name__ == "__main__":
    enter(__file__, BUILD)
    steps.main("-v", *sys.argv[1:])
