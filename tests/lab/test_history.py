"""The example's Prometheus is restored on the other Pi from its copy."""

import os
import subprocess
import time

import flock
from flock import eventually
from test_secret import Flock

HOURS = range(4, 12)  # ago
QUERY = "count_over_time(old[1d])"


class History(flock.FlockTest):
    make = Flock  # the passwords of Routes need a tmpfs

    @classmethod
    def give_data(cls, pi: flock.Pi) -> None:
        """Sets data(pi) in cluster.yaml."""
        disk = "disk: ssd" if pi is cls.pi1 else "disk: sd"
        labels = f'{disk}, data: "true"}}'
        cls.commit = cls.flock.push({"cluster.yaml": flock.CLUSTER.replace(f"{disk}}}", labels)})

    @classmethod
    def prepare(cls) -> None:
        cls.flock.switch_on("monitoring")
        cls.give_data(cls.pi2)

    def write_history(self, data: os.PathLike[str]) -> int:
        """A sample a minute of some hours ago, as Prometheus would have kept them; how many."""
        now = int(time.time())
        times = range(now - HOURS.stop * 3600, now - HOURS.start * 3600, 60)
        file = self.flock.folder / "old"
        file.write_text("# TYPE old gauge\n" + "".join(f"old 1 {t}\n" for t in times) + "# EOF\n")
        subprocess.run(["promtool", "tsdb", "create-blocks-from", "openmetrics", file, data],
                       check=True, stdout=subprocess.DEVNULL)
        subprocess.run(["chown", "-R", "prometheus:", data], check=True)
        return len(times)

    def test_it_begins_with_the_copy(self) -> None:
        data = self.pi2.state / "instances/prometheus.0/data"
        self.flock.settle(self.commit)
        count = self.write_history(data)
        self.flock.must(self.pi1, "data", "backup", "prometheus")
        self.give_data(self.pi1)
        self.flock.must(self.pi1, "wait", f"commit={self.commit}")
        self.flock.must(self.pi1, "restore", "prometheus", self.pi1.newest_copy("prometheus"),
                        "--node", "pi1")

        def answer() -> str:
            return self.flock.inside(
                "pi2", "curl", "-sG", f"http://{self.pi1.address}:9090/api/v1/query",
                "--data-urlencode", f"query={QUERY}", check=False).stdout
        eventually(lambda: f'"{count}"' in answer(), answer)


if __name__ == "__main__":
    flock.main()
