"""Each Debian package that Covey installs on a Pi can be installed on each system that it has a
download for. This fetches Debian's lists, and installs nothing."""

import os
import re
import subprocess
import tempfile
import unittest
from pathlib import Path

import yaml

PROVISIONING = Path(__file__).resolve().parents[2] / "provisioning"
GROUPS = ("run", "build", "native", "images")  # of packages.sh
OTHERS = ("iw", "openssh-server", "restic", "lego")  # recommended, or named in the programs


def find_names(node):
    """In the catalogue's manifests, and in the rules of the languages."""
    if isinstance(node, list):
        for item in node:
            yield from find_names(item)
    elif isinstance(node, dict):
        for key, value in node.items():
            if key not in ("packages", "buildPackages"):
                yield from find_names(value)
            else:
                yield from value if isinstance(value, list) else re.split(r"[,\s]+", value)


def read_names():
    documents = [list(yaml.safe_load_all(file.read_text()))
                 for file in PROVISIONING.rglob("*.yaml")]
    return {name for name in find_names(documents) if not name.startswith("vendor-")}


class PackageNames(unittest.TestCase):
    def check_system(self, release, architecture):
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        root.chmod(0o755)  # apt downloads as another user
        for folder in ("lists/partial", "cache", "dpkg"):
            (root / folder).mkdir(parents=True)
        (root / "dpkg/status").touch()
        (root / "config").write_text(f"""
            Dir::State::lists "{root}/lists"; Dir::State::status "{root}/dpkg/status";
            Dir::Cache "{root}/cache"; Dir::Etc::sourcelist "{root}/sources.list";
            Dir::Etc::sourceparts "/dev/null"; Acquire::Languages "none";
            APT::Architecture "{architecture}"; APT::Architectures "{architecture}";""")
        (root / "sources.list").write_text(subprocess.check_output(
            ["bash", "-ec", f'. "$0"; echo deb $(debian_mirror) $(debian_codename {release}) main',
             PROVISIONING / "bootstrap.sh"], text=True))

        def run(*command):
            done = subprocess.run(
                command, capture_output=True, text=True, check=False,
                env={**os.environ, "APT_CONFIG": root / "config", "DPKG_ADMINDIR": root / "dpkg"})
            self.assertEqual(done.returncode, 0, done.stdout[-2000:] + done.stderr)
            return done.stdout

        run("apt-get", "update", "--error-on=any")
        run("apt-get", "install", "--simulate", "--no-install-recommends", *read_names(), *OTHERS,
            *run(PROVISIONING / "packages.sh", "--list", *GROUPS).split())

    def test_every_system_has_them(self):
        self.assertLessEqual({"postgresql", "php-gd", "libpq-dev"}, read_names())
        for release in ("12", "13"):
            for architecture in ("armhf", "arm64"):
                with self.subTest(release=release, architecture=architecture):
                    self.check_system(release, architecture)


if __name__ == "__main__":
    unittest.main()
