"""A commit and a record mean the same to this machine's build and to that for another architecture.

    test_portable.py NATIVE_FINGERPRINT EMULATOR... OTHER_FINGERPRINT"""

import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/lib"))
from catalog_files import CATALOG, CLUSTER_YAML, EXAMPLE_APPS, copy_app, write_example  # noqa: E402

NATIVE, OTHER = sys.argv[1:2], sys.argv[2:]
# What the documents of accepted.yaml refer to.
CLUSTER = ("{apiVersion: covey.dev/v1, kind: Cluster, metadata: {name: c}, "
           "spec: {pool: 10.0.0.1-10.0.0.250}}")
OTHERS = """\
{apiVersion: covey.dev/v1, kind: VirtualIP, metadata: {name: outside}}
---
{apiVersion: covey.dev/v1, kind: Workload, metadata: {name: behind},
 spec: {command: [x], ports: [{name: http, port: 80}]}}
"""


class PortableTest(unittest.TestCase):
    def setUp(self):
        self.folder = Path(tempfile.mkdtemp(prefix="covey-portable-"))
        self.addCleanup(shutil.rmtree, self.folder)

    def compare(self, *arguments):
        """Returns the number of inputs that both accept."""
        native, other = (subprocess.check_output([*program, *arguments], text=True).splitlines()
                         for program in (NATIVE, OTHER))
        self.assertEqual([pair for pair in zip(native, other, strict=False)
                          if pair[0] != pair[1]][:3], [])
        self.assertEqual(len(native), len(other))
        return sum(" accepted:" in line for line in native)

    def test_the_example(self):
        self.assertEqual(self.compare("commit", write_example(self.folder)), 1)

    def test_the_recipes(self):
        for name in {path.parent.name for path in CATALOG.glob("*/entry.yaml")} - set(EXAMPLE_APPS):
            copy_app(name, self.folder / name)
            shutil.copy(CLUSTER_YAML, self.folder / name)
        self.assertGreater(self.compare("commit", *self.folder.iterdir()), 5)

    def test_boundary_values_in_manifests(self):
        documents = [text for name in ("tests/schema/accepted.yaml", "tests/portable/numbers.yaml")
                     for text in (ROOT / name).read_text().split("\n---\n")]
        for number, text in enumerate(documents):
            is_cluster = re.search("^kind: Cluster$", text, re.MULTILINE)
            file = self.folder / str(number) / ("cluster.yaml" if is_cluster else "apps/a/a.yaml")
            file.parent.mkdir(parents=True)
            file.write_text(text)
            if not is_cluster:
                (file.parent / "others.yaml").write_text(OTHERS)
                (self.folder / str(number) / "cluster.yaml").write_text(CLUSTER)
        self.assertEqual(self.compare("commit", *self.folder.iterdir()), len(documents))
        self.assertGreater(self.compare("numbers", *self.folder.iterdir()), 100)

    def test_boundary_values_in_records(self):
        corpus = (ROOT / "tests/fuzz/corpus/value_codec").iterdir()
        self.assertGreater(self.compare("records", *corpus), 50)


if __name__ == "__main__":
    if not Path(NATIVE[0]).exists():
        print(f"SKIP: {NATIVE[0]} is missing: build the preset release first")
        sys.exit(77)
    unittest.main(argv=sys.argv[:1])
