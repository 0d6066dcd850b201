#!/usr/bin/python3
"""A real Kubernetes API on 127.0.0.1 for tests: etcd and the API server, ready in some seconds.

    tests/k3s/api.py FOLDER [--port 16443] [--address 127.0.0.1] [--controllers]

prints the path of an administrator's kubeconfig when it is ready, and goes on until it is ended
(SIGTERM, Ctrl-C, or the end of the one that started it). All its data are in FOLDER. --controllers
adds the controllers and the scheduler (the two ports above): Deployments get pods that nobody runs.
A test in Python uses the class:

    with Api(folder) as api:
        api.kubectl("get", "namespaces")    # api.kubeconfig, api.url, api.request(path)
"""

import argparse
import os
import signal
import subprocess
import sys
from pathlib import Path
from typing import Any, Self

sys.path.insert(0, str(Path(__file__).resolve().parent))
sys.path.append(str(Path(__file__).resolve().parents[1] / "lib"))
from kubernetes import THRIFTY, ControlPlane, Processes, Settings, die_with_parent, programs
from ports import free_port


class Api(ControlPlane):
    """The API for as long as a with statement lasts. Without a port it takes a free one."""

    def __init__(self, folder: Path, port: int = 0, address: str = "127.0.0.1",
                 controllers: bool = False) -> None:
        folder = Path(folder).resolve()
        self.programs = programs()
        self.controllers = controllers
        super().__init__(Settings(folder, address, port or free_port(3)),
                         Processes(folder / "logs", self.programs))

    def __enter__(self) -> Self:
        try:
            self.start()
            if self.controllers:
                # No kubelet reports, so a test's Node would turn Unknown after 50 s.
                self.start_controllers("--node-monitor-grace-period=24h")
                self.wait(self.has_accounts)
        except BaseException:
            self.processes.stop()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.processes.stop()

    def kubectl(self, *arguments: str | Path, **options: Any) -> str:
        """What kubectl prints; an error with what it says when it fails."""
        command = [self.programs / "kubectl", "--kubeconfig", self.kubeconfig, *arguments]
        done = subprocess.run(command, capture_output=True, text=True, check=False,
                              env={**os.environ, **THRIFTY}, **options)
        if done.returncode != 0:
            raise AssertionError(f"kubectl {' '.join(map(str, arguments))}: {done.stderr}")
        return done.stdout

    def has_kinds(self) -> bool:
        """Whether all CRDs are established. kubectl wait fails on one without conditions yet."""
        crds = self.request("/apis/apiextensions.k8s.io/v1/customresourcedefinitions")["items"]
        return all(any((c["type"], c["status"]) == ("Established", "True")
                       for c in crd["status"].get("conditions") or []) for crd in crds)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("folder", type=Path)
    parser.add_argument("--port", type=int, default=16443)
    parser.add_argument("--address", default="127.0.0.1")
    parser.add_argument("--controllers", action="store_true")
    given = parser.parse_args()
    die_with_parent()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    with Api(given.folder, given.port, given.address, given.controllers) as api:
        print(api.kubeconfig, flush=True)
        while True:
            signal.pause()


if __name__ == "__main__":
    main()
