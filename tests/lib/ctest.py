"""The tests of a build folder, as ctest knows them."""

import json
import subprocess
import tempfile
from pathlib import Path
from typing import NamedTuple


class Test(NamedTuple):
    name: str
    command: list[str]
    labels: set[str]


def list_tests(build: Path) -> list[Test]:
    """Those whose programs are built."""
    # In the build folder itself, this would overwrite the log of a ctest that is running there.
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "CTestTestfile.cmake").write_text(f'subdirs("{build}")\n')
        listing = subprocess.check_output(["ctest", "--show-only=json-v1"], cwd=folder)
    tests = []
    for test in json.loads(listing)["tests"]:
        properties = {item["name"]: item["value"] for item in test.get("properties", [])}
        if "command" in test:
            tests.append(Test(test["name"], test["command"], set(properties.get("LABELS", []))))
    return tests
