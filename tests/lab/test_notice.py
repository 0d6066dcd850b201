"""A replica is out of every reverse proxy before it is told to end. The program here dies of its
signal at once, and is asked what no proxy may ask twice. The notice is only 0.2 s, so this test
runs alone."""

import json
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

from flock import CLUSTER, ROOT, VIP, FlockTest, eventually, main, workload

LOAD = ROOT / "tests/lib/http_load.py"
TALKER = Path(__file__).with_name("talker.py").read_text(encoding="utf-8")
VIPS = f"{VIP}---\n{VIP.replace('front', 'back')}"


def talker(version: int, replicas: int = 2) -> dict[str, str]:
    return {"apps/web/talker.yaml": workload(
        "talker", ["python3", "-c", TALKER], replicas=replicas, listen="all",
        env=[{"name": "VERSION", "value": str(version)}], ports=[{"name": "http", "port": 5005}],
        readinessProbe={"httpGet": {"path": "/", "port": "http"}, "periodSeconds": 1,
                        "timeoutSeconds": 5})}


class Notice(FlockTest):
    urls: list[str]

    @classmethod
    def prepare(cls) -> None:
        cls.flock.apply({"cluster.yaml": CLUSTER, "apps/edge/vips.yaml": VIPS, **talker(0)})
        for name, pi in (("front", cls.pi1), ("back", cls.pi2)):
            cls.flock.hand_to(pi, name)
        cls.urls = [f"http://{vip['address']}:5005/" for vip in cls.pi1.items("vip")]
        eventually(lambda: cls.flock.inside("client", "curl", "-sfm5", "--fail-early", *cls.urls,
                                            check=False).returncode == 0, "a proxy is not open")

    def loses_nothing(self, change: Callable[[], object], ended: int, left: int) -> None:
        """While @change ends that many processes, and leaves that many."""
        def pids() -> set[int]:
            return {pid for pi in self.flock.pis for _, pid in pi.processes()}

        before = pids()
        with subprocess.Popen(["ip", "netns", "exec", f"{self.flock.prefix}-client", sys.executable,
                               LOAD, "-", "8", "POST", *self.urls],
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as load:
            assert load.stdout is not None
            self.assertEqual(load.stdout.readline(), "started\n")
            change()
            eventually(lambda: (len(before - pids()), len(pids())) == (ended, left), pids)
            self.flock.settle()
            result = json.loads(load.communicate("")[0])
        self.assertEqual(result["failed"], 0, result)
        self.assertGreater(result["ok"], 0)

    def test_1_a_push_replaces_it(self) -> None:
        self.loses_nothing(lambda: self.flock.push(talker(1)), 2, 2)

    def test_2_somebody_restarts_it(self) -> None:
        self.loses_nothing(lambda: self.flock.must(self.pi1, "restart", "talker"), 2, 2)

    def test_3_there_is_one_less(self) -> None:
        self.loses_nothing(lambda: self.flock.push(talker(1, replicas=1)), 1, 1)


if __name__ == "__main__":
    main()
