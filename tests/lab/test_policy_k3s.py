"""Network policies leave alone what k3s has on a Pi: its tables, its pods' forwarded packets, and
its processes. A network namespace behind pi1 stands for a pod."""

import os
import socket
import subprocess

import flock
from flock import eventually
from policy_lab import ASK, INTERNET, LAN, OUTSIDE_PORT, PI1, PI2, PYTHON, PolicyTest, program

SERVICE, SERVICE_PORT = "10.43.0.10", 80
TABLE = f"""table ip pods {{
    chain services {{ ip daddr {SERVICE} tcp dport {SERVICE_PORT} dnat to {LAN}:{OUTSIDE_PORT}; }}
    chain arriving {{ type nat hook prerouting priority -100; jump services; }}
    chain sent {{ type nat hook output priority -100; jump services; }}
    chain leaving {{ type nat hook postrouting priority 100; ip saddr 10.42.0.0/16 masquerade; }}
}}
"""
HOST_PORT = 29999  # in the range that is closed to workloads
TARGETS = [f"{PI1}:6001", f"{PI2}:6002", f"{PI2}:{HOST_PORT}", f"{SERVICE}:{SERVICE_PORT}",
           f"{LAN}:{OUTSIDE_PORT}", f"{INTERNET}:{OUTSIDE_PORT}"]
POD_USER = 65532


class BesideK3s(PolicyTest):
    def start_pod(self) -> list[str]:
        """Returns the command that enters its network."""
        pod = self.enterContext(subprocess.Popen(
            ["unshare", "--net", "sh", "-c", "echo; exec cat"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        self.assertEqual(pod.stdout.readline(), b"\n")
        enter = ["nsenter", f"--net=/proc/{pod.pid}/ns/net"]
        self.flock.inside("pi1", "ip", "-batch", "-", input=(
            f"link add cni0 type veth peer name wlan0 netns {pod.pid}\n"
            "address add 10.42.0.1/24 dev cni0\nlink set cni0 up\n"))
        flock.run(*enter, "ip", "-batch", "-", input=(
            "address add 10.42.0.2/24 dev wlan0\nlink set wlan0 up\n"
            "route add default via 10.42.0.1\n"))
        self.flock.inside("pi1", "sh", "-c", "echo 1 >/proc/sys/net/ipv4/ip_forward")
        return enter

    def nft(self, command: str) -> str:
        return self.flock.inside("pi1", "nft", "--handle", command).stdout

    def test_only_workloads_are_judged(self) -> None:
        self.add_outside()
        listener = self.flock.socket("pi2", socket.AF_INET)
        listener.bind((PI2, HOST_PORT))
        listener.listen(100)
        in_pod, on_pi = self.start_pod(), self.pi1.inside()
        self.nft(TABLE)
        table = self.nft("list table ip pods")

        limits = {"egress": {"homeNetwork": False, "internet": False}}
        self.flock.apply({**program("near", "pi1", 6001), **program("far", "pi2", 6002),
                          **program("guest", "pi1", networkPolicy=limits)})
        self.assert_all("refused", "guest", *TARGETS)
        self.assert_all("open", "near", f"{SERVICE}:{SERVICE_PORT}")
        guest = os.stat(self.pi1.state / "instances/guest.0").st_uid
        for enter, uid in (in_pod, POD_USER), (in_pod, guest), (on_pi, POD_USER), (on_pi, 0):
            said = flock.run(*enter, "setpriv", f"--reuid={uid}", *PYTHON, ASK, *TARGETS,
                             env={"PATH": os.defpath})
            self.assertEqual(said.stdout.split(), ["open"] * len(TARGETS), (enter, uid))

        self.nft("delete table inet covey_policy")
        eventually(lambda: "covey_policy" in self.nft("list tables"), "the rules do not return")
        written = (self.flock.desired / "cluster.yaml").read_text()
        self.flock.apply({"cluster.yaml": written.replace("Isolated", "Open"),
                          **program("guest", "pi1")})
        eventually(lambda: "covey_policy" not in self.nft("list tables"), "the rules stay")
        self.assertEqual(self.nft("list table ip pods"), table)


if __name__ == "__main__":
    flock.main()
