"""Small apps whose processes tell their version, for the tests of revisions."""

import contextlib
from pathlib import Path

import flock

BROKEN = {"script": "exit 7", "probe": "false"}
GATED = {"probe": "test -e $HOME/open-$VERSION"}


def app(name, version, script="exec sleep 1d", probe="true", **spec):
    return {
        f"apps/{name}/{name}.yaml": flock.workload(
            name,
            ["sh", "-c", script],
            data="scratch",
            env=[{"name": "VERSION", "value": str(version)}],
            nodeSelector=spec.pop("nodeSelector", {"covey.dev/node": "pi1"}),
            updateStrategy={"order": "StopFirst"},
            readinessProbe={
                "exec": {"command": ["sh", "-c", probe]},
                "periodSeconds": 1,
                "timeoutSeconds": 20,
            },
            **spec,
        )
    }


class RevisionTest(flock.FlockTest):
    def git_push(self, files, subject="a change"):
        """Returns the commit, and what the push has said up to its verdict."""
        commit = self.flock.write(files, subject)
        return commit, self.flock.git("push", self.pi2.repository, "HEAD:main").stderr

    def deploy(self, files, subject="a change"):
        commit, said = self.git_push(files, subject)
        self.assertIn(f"covey: ready: commit {commit[:10]}", said)
        return commit

    def record(self, name, pi=None):
        records = (pi or self.pi2).status().get("revisions", [])
        return next((record for record in records if record["app"] == name), {})

    def state(self, name, pi=None):
        return (self.record(name, pi).get("candidate") or {}).get("state")

    def versions(self, name):
        found = set()
        for instance, pid in self.pi1.processes():
            with contextlib.suppress(OSError):
                for variable in Path(f"/proc/{pid}/environ").read_text().split("\0"):
                    if instance.startswith(f"{name}.") and variable.startswith("VERSION="):
                        found.add(int(variable.removeprefix("VERSION=")))
        return found

    def expect(self, name, version):
        flock.eventually(lambda: self.versions(name) == {version}, self.pi1.headline)

    def touch(self, name, file):
        (self.pi1.state / f"instances/{name}.0" / file).touch()
