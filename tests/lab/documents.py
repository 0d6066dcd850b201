"""The manifests that most lab tests push. Tests import them from flock."""

import json

FIXTURE_PROBE = "true"
VIP = """\
apiVersion: covey.dev/v1
kind: VirtualIP
metadata: {name: front}
spec: {mode: solo}
"""


def workload(name, command, kind="Workload", **spec):
    """A document (JSON is YAML)."""
    return json.dumps({"apiVersion": "covey.dev/v1", "kind": kind, "metadata": {"name": name},
                       "spec": {"command": command, **spec}}, indent=1)


def fixture(name, command, kind="Workload", **spec):
    """A workload whose readiness is not under test. It gets a probe that passes at once, because a
    commit with an unprobed workload has no verdict for 10 s."""
    if kind == "Workload" and "readinessProbe" not in spec:
        spec.setdefault("startupProbe", {"exec": {"command": [FIXTURE_PROBE]}, "periodSeconds": 1,
                                         "timeoutSeconds": 30})
    return workload(name, command, kind, **spec)


def http_workload(name, program="rest-api", port=5000, **spec):
    spec.setdefault("readinessProbe", {"httpGet": {"path": "/ready", "port": "http"},
                                       "periodSeconds": 1, "timeoutSeconds": 2})
    return workload(name, [program], listen="all", ports=[{"name": "http", "port": port}], **spec)
