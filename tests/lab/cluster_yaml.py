"""The lab's cluster.yaml. Its source is the example's, which `agentctl bootstrap` writes too."""

import json
import re
from pathlib import Path

import yaml

EXAMPLE = Path(__file__).resolve().parents[2] / "provisioning/first-commit/cluster.yaml"
TEMPLATE = """\
apiVersion: covey.dev/v1
kind: Cluster
metadata: {name: lab}
spec:
  pool: 10.77.0.210-10.77.0.230
  holdDownSeconds: 5
%s  nodes:
    - {name: pi1, labels: {disk: ssd}}
    - {name: pi2, labels: {disk: sd}}
"""
# A move ends connections, and would come 30 s after any restart, in the middle of a later case.
STICKY = "  stickyVirtualIPs: true\n"


class ClusterYaml(str):
    """Text to which + adds lines of spec. A line such as "  sync: {rollback: false}" is merged into
    the line with that key, so that a test names only the settings that it changes."""

    def __add__(self, lines: str) -> "ClusterYaml":
        text = str(self)
        for line in lines.splitlines(keepends=True):
            added = re.match(r"(  \w+: )(\{.*)", line)
            present = added and re.search(rf"^{added[1]}(\{{.*)", text, re.MULTILINE)
            if present:
                merged = yaml.safe_load(present[1]) | yaml.safe_load(added[2])
                text = text.replace(present[0], added[1] + json.dumps(merged))
            else:
                text += line
        return ClusterYaml(text)

    def replace(self, old: str, new: str, count: int = -1) -> "ClusterYaml":
        assert old in self, f"cluster.yaml has no {old!r}"
        return ClusterYaml(super().replace(old, new, count))


def read_settings(text: str) -> dict:
    """The spec of a cluster.yaml, without what depends on the network and the members."""
    spec = yaml.safe_load(text)["spec"]
    return {key: value for key, value in spec.items() if key not in ("pool", "nodes")}


BOOTSTRAP = read_settings(EXAMPLE.read_text())
CLUSTER = ClusterYaml(TEMPLATE % (STICKY + "".join(
    f"  {key}: {json.dumps(value)}\n" for key, value in BOOTSTRAP.items())))
# What a cluster.yaml from before bootstrap means. Every release understands it.
OLD_DEFAULTS = ClusterYaml(TEMPLATE % "")
# For tests of a disk that is completely full.
NO_RESERVE = CLUSTER + "  defaults: {diskReserve: null}\n"
