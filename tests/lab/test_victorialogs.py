"""Logs reach a real VictoriaLogs that runs as a workload of the cluster."""

import json
import shutil
import subprocess

import flock
from flock import eventually
from test_logs_sent import WRITER
from test_secret import Flock


class VictoriaLogs(flock.FlockTest):
    make = Flock  # the passwords of Routes need a tmpfs

    @classmethod
    def prepare(cls) -> None:
        program = subprocess.run([flock.ROOT / "tests/lab/victorialogs.sh"], check=True,
                                 capture_output=True, text=True).stdout.strip()
        own = shutil.copy(program, cls.flock.folder)  # where workloads may look
        cls.flock.switch_on("logs")
        document = "apps/logs/victorialogs.yaml"
        text = (cls.flock.desired / document).read_text()
        cluster = flock.CLUSTER.replace("{disk: sd}", '{disk: sd, data: "true"}')
        cls.flock.apply({
            "cluster.yaml": cluster.replace("spec:\n", "spec:\n  logsTo: victorialogs\n"),
            document: text.replace("/usr/local/bin/victoria-logs", str(own)),
            "apps/talk/writer.yaml": flock.workload(
                "writer", ["/bin/sh", "-c", WRITER], replicas=2)})

    def search(self, query: str) -> list[dict[str, str]]:
        answer = self.flock.inside(
            "pi1", "curl", "-sfG", f"http://{self.pi2.address}:9428/select/logsql/query",
            "--data-urlencode", f"query={query}", check=False).stdout
        return [json.loads(line) for line in answer.splitlines()]

    def test_a_line_is_found(self) -> None:
        for pod in ("writer.0", "writer.1"):
            found = eventually(lambda pod=pod: self.search(f'pod:="{pod}" "line 300"'),
                               f"line 300 of {pod}")
            self.assertEqual([f["_msg"] for f in found], ["line 300"])
            self.assertEqual((found[0]["namespace"], found[0]["app"]), ("talk", "writer"))
            self.assertTrue(self.search(f'pod:="{pod}" level:=error "ERROR"'))


if __name__ == "__main__":
    flock.main()
