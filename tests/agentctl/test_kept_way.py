"""An app that Covey 0.5 or 0.6 has deployed is built as before, until it asks for more.

    test_kept_way.py AGENTCTL
"""
import subprocess
import sys
import unittest
from pathlib import Path

from test_languages import ROOT, VITE, Files, Imports, inside, package, python, settings

PROGRAM = Path(sys.argv[1]).resolve()
CLIENT = inside("client", package(VITE))
ADDITIONS = r"proxy\.sh|# the front end|cd \./"


def find_agentctl(commit: str) -> Path:
    built = subprocess.run([ROOT / "tests/released/build.sh", commit], stdout=subprocess.PIPE,
                           text=True, check=False)
    if built.returncode != 0:
        sys.exit(built.returncode)
    return Path(built.stdout.strip(), "bin/agentctl")


COVEY_0_5, COVEY_0_6 = find_agentctl("0377163a"), find_agentctl("d4d9c1c1")


class KeptWay(Imports):
    def deploy(self, program: Path, files: Files) -> None:
        self.start(files)
        self.call(self.clone, program, "import", self.app)

    def push(self, files: Files) -> str:
        self.commit(self.app, files)
        return self.call(self.clone, PROGRAM, "import", self.app)

    def manifest(self) -> str:
        return (self.clone / "apps/shop/shop.yaml").read_text()

    def test_an_app_of_0_5_is_offered_what_is_new(self) -> None:
        for files, source in (
            ({**python("flask"), **CLIENT}, {"frontEnd": "client"}),
            ({**package(), "a.js": "server.listen(port, 'localhost')"}, {"proxy": True}),
            ({**package({"start": "concurrently a b"}), **CLIENT,
              **inside("backend", python("flask"))}, {"folder": "backend", "frontEnd": "client"}),
        ):
            with self.subTest(source):
                self.deploy(COVEY_0_5, files)
                offer = " ".join(f"source.{key}={str(value).lower()}"
                                 for key, value in source.items())
                self.assertIn(f"settings shop set {offer}\n", self.push({"README": "1"}))
                self.assertNotRegex(self.manifest(), ADDITIONS)
                self.assertNotIn("as before", self.push({"README": "2"}))
                self.assertNotRegex(self.manifest(), ADDITIONS)
                self.commit(self.clone, settings(source=source))
                self.push({"README": "3"})
                self.assertIn("proxy.sh", self.manifest())

    def test_a_new_folder_asks_for_a_front_end(self) -> None:
        for program in COVEY_0_5, COVEY_0_6:
            self.deploy(program, python("flask"))
            self.push(CLIENT)
            self.assertIn("cd ./client", self.manifest())

    def test_an_app_of_0_6_keeps_its_parts(self) -> None:
        self.deploy(COVEY_0_6, {**inside("backend", python("flask")), **CLIENT})
        self.assertNotIn("as before", self.push({"README": "1"}))
        self.assertRegex(self.manifest(), r"(?s)proxy\.sh.*cd \./backend.*cd \./client")


if __name__ == "__main__":
    unittest.main(argv=[sys.argv[0], "KeptWay"])
