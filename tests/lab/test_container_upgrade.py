"""Containers that Covey 0.7 has started run on after the upgrade, and are guarded. Each gets its
own network at its next start, and still reaches the others. The cases build on each other."""

import os
import re
import signal
from pathlib import Path

import flock
import upgrade_lab
from image_lab import Registry
from network_lab import ask, web
from policy_lab import PI1

COMPOSE = """
services:
  front: {{image: "{web}", ports: ["8080:80"]}}
  open: {{image: "{web}", ports: ["8081:80"]}}
  inner: {{image: "{web}", healthcheck: {{test: "true", interval: 1s}}}}
"""
SERVICES = {"front": "shop", "open": "shop-open", "inner": "shop-inner"}
ASK_ALL = "for to in localhost front open inner; do curl -sS -m 30 $to; done"


class Upgrade(upgrade_lab.UpgradeTest):
    release = "0.7"

    def execute(self, workload: str, script: str) -> str:
        """With both versions of cgroups, exec misses the one that has the BPF programs of 0.7."""
        groups = Path(f"/proc/{self.find_pid(workload)}/cgroup").read_text()
        members = f"/sys/fs/cgroup/unified{re.search(r'(?m)^0::(.*)', groups)[1]}/cgroup.procs"
        return flock.run(*self.pi1.inside(
            "sh", "-c", '[ ! -e "$0" ] || echo 0 >"$0"; exec "$@"', members,
            self.top / "new/agentctl", "--socket", self.pi1.run / "agent.sock", "exec", workload,
            "--", "sh", "-c", script), input="").stdout

    def find_pid(self, workload: str) -> int:
        return self.pi1.instances(workload)[f"{workload}.0"]["pid"]

    def has_own_network(self, workload: str) -> bool:
        return not os.path.samefile(f"/proc/{self.find_pid(workload)}/ns/net",
                                    f"/proc/{self.pi1.process.pid}/ns/net")

    def restart(self, workload: str) -> None:
        before = self.find_pid(workload)
        os.kill(before, signal.SIGKILL)
        flock.eventually(lambda: self.find_pid(workload) not in (before, 0, None),
                         f"{workload} is not started again")
        self.flock.must(self.pi1, "--timeout", "120", "wait", "healthy")
        self.assertTrue(self.has_own_network(workload))

    def check_all(self) -> None:
        self.expect("shop", "/", "1")
        for workload in SERVICES.values():
            self.assertEqual(self.execute(workload, ASK_ALL), "1111", workload)
            self.assertEqual(self.shell("run", workload, "sh", "-c", ASK_ALL, input="").stdout,
                             "1111", workload)
        endpoint = f"{PI1}:{self.pi1.instances('shop')['shop.0']['ports']['http']}"
        client = ["nsenter", f"--net=/run/netns/{self.flock.prefix}-client"]
        self.assertEqual(ask(client, endpoint), ["refused"])
        # shop gets its network before other, and so knows the kind of address that other can use.
        inner = self.execute("shop", "grep ' inner' /etc/hosts").split()[0]
        tried = f"for to in {endpoint} {inner}; do curl -s -m 30 $to; echo $?; done"
        self.assertEqual(self.execute("other", tried).split(), ["7", "7"])

    def test_1_they_run_on(self) -> None:
        registry = Registry(self.flock)
        self.addClassCleanup(registry.stop)
        image = registry.push("web:1", web())
        for app in "shop", "other":
            self.shell("settings", app, "set", "nodeSelector={covey.dev/node: pi1}")
        self.push("shop", {"compose.yaml": COMPOSE.format(web=image)})
        self.shell("image", "add", "other", image, input="")
        before = {workload: self.find_pid(workload) for workload in (*SERVICES.values(), "other")}
        self.upgrade_all()
        self.check_all()
        self.assertEqual({workload: self.find_pid(workload) for workload in before}, before)

    def test_2_each_gets_its_network_at_its_next_start(self) -> None:
        for workload in "shop", "other", "shop-inner":
            self.restart(workload)
            self.check_all()
        # A program of the Pi answers at each loopback address, also at that of a container.
        self.assertEqual(self.execute("shop", "curl -s -m 30 open:8800; echo $?").strip(), "7")
        self.restart("shop-open")
        self.check_all()
        self.assertNotIn("127.64.", self.flock.inside("pi1", "nft", "list ruleset").stdout)


if __name__ == "__main__":
    upgrade_lab.main("0.7")
