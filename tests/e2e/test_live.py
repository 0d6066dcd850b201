"""The status page of two living agents, one of which dies: live.mjs looks at it from outside.

    /usr/bin/python3 tests/e2e/test_live.py build/debug/bin"""

import os
import subprocess
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "lab"))
import flock  # noqa: E402
from flock import ADDRESS, WAIT_S, http_workload  # noqa: E402
import playwright_node  # noqa: E402

IDLE_S = 10


class Readable(flock.Flock):
    configs = dict.fromkeys(("pi1", "pi2"), "web: {logs: true}\n")


class Live(flock.FlockTest):
    make = Readable

    @classmethod
    def prepare(cls) -> None:
        cls.flock.apply({"cluster.yaml": flock.CLUSTER, "apps/lab/front.yaml": flock.VIP,
                         "apps/lab/web.yaml": http_workload("web")})
        # The page is idle only after these, each of which is news for it.
        for pi in cls.flock.pis:
            flock.eventually(lambda pi=pi: pi.commit()["health"] == "good", pi.commit)
            flock.eventually(lambda pi=pi: pi.vip()["gatewayRegister"] == "kept", pi.vip)
        cls.flock.hand_to(cls.pi2)

    def test_page(self) -> None:
        node = playwright_node.find_node()
        push = f"git -C {self.flock.desired} push -o no-wait {self.pi1.repository}"
        hangs = self.flock.write(
            {"cluster.yaml": flock.CLUSTER + "  sync: {healthTimeoutSeconds: 600}\n",
             "apps/lab/web.yaml": flock.workload("web", ["sleep", "1d"],
                                                 readinessProbe={"exec": {"command": ["false"]}})},
            "it hangs")
        fix = self.flock.write({"apps/lab/web.yaml": http_workload("web")}, "the fix")
        result = subprocess.run(
            ["nsenter", f"--net=/run/netns/{self.flock.prefix}-client", node, "--test",
             "--test-reporter=spec", str(HERE / "live.mjs")],
            env={**os.environ, "PI1": f"http://{ADDRESS['pi1']}:8800/", "IDLE_S": str(IDLE_S),
                 "PI2": f"http://{ADDRESS['pi2']}:8800/",
                 "PUSH_HANGS": f"{push} {hangs}:main", "PUSH_FIX": f"{push} {fix}:main",
                 "KILL": f"kill -9 {self.pi1.process.pid}"},
            text=True, capture_output=True, timeout=15 * WAIT_S)
        print(result.stdout, file=sys.stderr)
        self.assertEqual(result.returncode, 0, result.stderr)


if __name__ == "__main__":
    playwright_node.skip_without_playwright()
    flock.main()
