"""Makes a copy of the example build one of Covey's programs from its C source."""

import shutil
from pathlib import Path


def use_source(programs: Path, repository: Path, manifest: str, name: str) -> None:
    """@programs is the build's folder bin, and @manifest a path in @repository."""
    sources = programs / "workloads-dev/share/covey/source"
    packages = ", ".join((sources / f"{name}.packages").read_text().split())
    shutil.copytree(sources / name, repository / "src" / name)
    text = (repository / manifest).read_text()
    assert f"  command: [{name}]\n" in text, text
    (repository / manifest).write_text(text.replace(
        f"  command: [{name}]\n",
        f'  command: ["${{self:buildDir}}/{name}"]\n'
        f"  build: {{source: /src/{name}, command: [make, -j4], packages: [{packages}]}}\n"))
