"""The measurements of tests/bench/images, on the lab's bootstrapped cluster with default leases."""

import argparse
import contextlib
import json
import os
import re
import socket
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/lab"))  # its flock.py takes the place of this folder's
import debian_images as images  # noqa: E402
import flock  # noqa: E402
import test_secret  # noqa: E402
from image_lab import OPEN, ImageTest  # noqa: E402
from images_files import FilesBench  # noqa: E402
from network_lab import find_holder  # noqa: E402
from proc import list_descendants  # noqa: E402
from report import PATIENCE, SMOKE, Report, median, parse_options, run_main  # noqa: E402

POLL_S = 0.002
# A request that HAProxy holds is tried again only after half a second, so a new one is faster.
ATTEMPT_S = 5 if SMOKE else 0.01
PUBLISHED = 8080
PODMAN_URL = f"http://{flock.ADDRESS['client']}:{PUBLISHED}/"
QUIET_CONFIG = images.NGINX_CONFIG.replace("/var/log/nginx/access.log", "off").replace(
    "listen 80;", "listen 80; location /fixed { return 200 1; }")
QUIET = images.Layer().file("/etc/nginx/nginx.conf", QUIET_CONFIG)
PLAIN = """apiVersion: covey.dev/v1
kind: Workload
metadata: {name: plain}
spec:
  command: [/usr/sbin/nginx, -e, stderr, -p, "${self:home}", -c, "${self:configDir}/nginx.conf"]
  ports: [{name: http}]
  nodeSelector: {covey.dev/node: pi1}
  readinessProbe: {tcpSocket: {port: http}}
  files:
    - {path: index.html, content: "1"}
    - path: nginx.conf
      template: true
      content: |
        daemon off; pid pid; events {}
        http {
          access_log off; client_body_temp_path t; proxy_temp_path t; fastcgi_temp_path t;
          uwsgi_temp_path t; scgi_temp_path t;
          server { listen ${port:http}; root ${self:configDir}; location /fixed { return 200 1; } }
        }
"""
# podman's crun refuses a machine with both versions of cgroups, and its networks are mounts.
PODMAN_MOUNTS = ("umount -R /sys/fs/cgroup && mount -t cgroup2 none /sys/fs/cgroup && "
                 "mount -t tmpfs none /run/netns && echo && exec cat")
NETAVARK = "/usr/lib/podman/netavark"
BRIDGED = {  # what podman asks of it for a service of a Compose file
    "container_id": "bench", "container_name": "web",
    "networks": {"app": {"interface_name": "eth0", "static_ips": ["10.89.9.2"]}},
    "network_info": {"app": {
        "name": "app", "id": "bench", "driver": "bridge", "network_interface": "bench0",
        "dns_enabled": True, "internal": False, "ipv6_enabled": False,
        "subnets": [{"subnet": "10.89.9.0/24", "gateway": "10.89.9.1"}]}}}
QUERY = b"\0\1\1\0\0\1\0\0\0\0\0\0\4shop\7example\0\0\1\0\1"


def time_until(condition: Callable[[], bool], action: Callable[[], object]) -> float:
    began = time.monotonic()
    action()
    while not condition():
        assert time.monotonic() - began < 30 * PATIENCE, f"{condition.__name__} stays false"
        time.sleep(POLL_S)
    return time.monotonic() - began


def read_pss_mib(pids: list[int]) -> float:
    return sum(int(re.search(r"Pss:\s+(\d+)", Path(f"/proc/{pid}/smaps_rollup").read_text())[1])
               for pid in pids) / 1024


def find_parent(pid: int) -> int:
    return int(re.search(r"PPid:\s+(\d+)", Path(f"/proc/{pid}/status").read_text())[1])


class Bench(ImageTest):
    rounds = 1
    store = "podman"

    def answers(self, host: str, address: tuple[str, int]) -> bool:
        with self.flock.socket(host, socket.AF_INET) as link, contextlib.suppress(OSError):
            link.settimeout(ATTEMPT_S)
            link.connect(address)
            link.sendall(b"GET / HTTP/1.0\r\n\r\n")
            return b" 200 " in link.recv(100)
        return False

    def answers_podman(self) -> bool:
        return self.answers("pi2", (flock.ADDRESS["client"], PUBLISHED))

    def podman(self, *words: object) -> str:
        store = self.flock.folder / self.store
        return flock.run("nsenter", f"--target={self.podman_host.pid}", "--net", "--mount",
                         "podman", "--root", store / "root", "--runroot", store / "run", "--tmpdir",
                         store / "tmp", "--cgroup-manager=cgroupfs", "--events-backend=none",
                         "--network-config-dir", store / "networks",
                         *words).stdout.strip()

    def run_podman(self, name: str, *command: str) -> None:
        self.podman("run", "--detach", "--name", name, "--pull=never",
                    *([] if command else [f"--publish={PUBLISHED}:80"]),
                    "--ulimit=nofile=1024", "--ulimit=nproc=1024", "--cgroups=disabled",
                    self.name.removeprefix("http://"), *command)

    def measure_start(self, report: Report, title: str = "") -> None:
        """Covey's start is a commit, and its answer comes after a probe."""
        whole, ours, theirs = [], [], []
        for _ in range(3 * self.rounds):
            self.shell("stop", "web")
            self.flock.settle()
            whole.append(time_until(lambda: self.answers("client", (self.address, PUBLISHED)),
                                    lambda: self.shell("start", "web", "--no-wait")))
            ours.append(time.time() - (self.pi1.repository / "refs/heads/main").stat().st_mtime)
            self.flock.settle()
            theirs.append(time_until(self.answers_podman, lambda: self.run_podman("web")))
            self.podman("rm", "--force", "web")
        report.add(f"{title}from the accepted commit to a pulled image's first answer, median",
                   median(ours), "s", goal=median(theirs) / 2, peer=median(theirs), samples=ours)
        report.add(f"{title}the same from the command, which makes that commit", median(whole),
                   "s", peer=median(theirs))

    def time_our_network(self, folder: Path) -> float:
        """The holder answers when the network and its name server are there."""
        own, other = socket.socketpair(type=socket.SOCK_SEQPACKET)
        began = time.monotonic()
        with subprocess.Popen(["nsenter", f"--net=/run/netns/{self.flock.prefix}-client",
                               flock.programs / "agent-image", "network", folder, "172.24.0.1", "",
                               "", "", "0.0.0.0", "", ""], stdin=other), own, other:
            said = own.recv(999)
            took = time.monotonic() - began
        assert said == b"\0", said
        return took

    def time_their_network(self, folder: Path) -> float:
        """netavark gets a namespace that exists, so it has less to do."""
        def call(verb: str) -> None:
            flock.run("nsenter", f"--net=/run/netns/{self.flock.prefix}-client", NETAVARK,
                      "--config", folder, verb, f"/proc/{empty.pid}/ns/net",
                      input=json.dumps(BRIDGED))

        with subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec cat"],
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as empty:
            empty.stdout.readline()
            took = time_until(lambda: True, lambda: call("setup"))
            call("teardown")
        return took

    def measure_network(self, report: Report) -> None:
        folder = self.flock.folder / "networks"
        folder.mkdir()
        ours, theirs = [], []
        for _ in range(3 * self.rounds):
            ours.append(1000 * self.time_our_network(folder))
            theirs.append(1000 * self.time_their_network(folder))
        report.add("setting up a container's network, median", median(ours), "ms",
                   goal=median(theirs) / 2, peer=median(theirs), samples=ours)

    def measure_memory(self, report: Report) -> None:
        """Of the shim and the three processes of agent-image; and of podman's conmon."""
        def list_ours(apps: list[str]) -> list[int]:
            firsts = [self.pi1.instances(app)[f"{app}.0"]["pid"] for app in apps]
            return [pid for first in firsts
                    for pid in (find_parent(first), first, list_descendants(first)[0],
                                find_holder(first))]

        def list_theirs(apps: list[str]) -> list[int]:
            return [int(self.podman("inspect", "--format={{.State.ConmonPid}}", app))
                    for app in apps]

        apps = ["web", *(f"idle{number}" for number in range(1 if SMOKE else 4))]
        for count, app in enumerate(apps, 1):
            if app != "web":
                self.image("add", app, self.name, "--node", "pi1")
            self.run_podman(app, "sleep", "inf")
            if count in (1, len(apps)):
                report.add(f"memory for each image with {count} running (PSS)",
                           read_pss_mib(list_ours(apps[:count])) / count, "MiB", goal=1.5,
                           peer=read_pss_mib(list_theirs(apps[:count])) / count)
        self.podman("rm", "--force", "--time=0", "--all")

    def measure_requests(self, report: Report) -> None:
        """Directly from the other Pi, because the reverse proxy would hide a difference."""
        self.pull()
        self.flock.apply({"apps/plain/plain.yaml": PLAIN})
        self.run_podman("web")
        time_until(self.answers_podman, lambda: None)
        urls = self.locate("web"), self.locate("plain"), PODMAN_URL
        for what, path, options in (("kept alive", "fixed", ()), ("for a file", "", ()),
                                    ("with new connections", "fixed", ("-H", "Connection: close"))):
            rates = [[self.count_requests(url + path, *options) for url in urls]
                     for _ in range(2 * self.rounds)]
            for column, peer, least in (1, "a plain workload", 0.9), (2, "podman", 1):
                ratios = [row[0] / row[column] for row in rates]
                report.add(f"requests a second {what}, against {peer}, median", median(ratios), "",
                           least=least, samples=ratios)
        self.podman("rm", "--force", "web")

    def locate(self, app: str) -> str:
        home = self.home(app)
        return f"http://{home.address}:{home.instances(app)[f'{app}.0']['ports']['http']}/"

    def count_requests(self, url: str, *options: str) -> float:
        other = self.flock.other(self.home("web")).name
        said = self.flock.inside(other, "wrk", "-t1", "-c16", "-d1s", *options, url).stdout
        assert "Non-2xx" not in said, said
        return float(re.search(r"Requests/sec:\s+(\S+)", said)[1])

    def resolves(self) -> bool:
        with self.flock.socket("client", socket.AF_INET, socket.SOCK_DGRAM) as link, \
                contextlib.suppress(OSError):
            link.settimeout(0.02)
            link.sendto(QUERY, (self.address, 53))
            return link.recv(512).endswith(socket.inet_aton("192.0.2.1"))
        return False

    def measure_power_cut(self, report: Report) -> None:
        """On a fresh cluster, because a load that saturates the Pis makes their leases longer."""
        self.image("add", "dns", self.registry.push("dnsmasq:1", images.dnsmasq()), "--replicas",
                   "2",
                   "--publish", "53/udp")
        outages = []
        for _ in range(self.rounds):
            self.flock.settle()
            self.flock.await_votes()
            holder = self.flock.owner()
            cut = f"link set port-{holder.name} down".split()
            outages.append(time_until(self.resolves,
                                      lambda cut=cut: self.flock.inside("ap", "ip", *cut)))
            self.flock.power_off(holder)
            self.flock.power_on(holder)
        report.add("after a power cut, a DNS server with two replicas answers again, longest",
                   max(outages), "s", goal=1, samples=outages)
        self.flock.settle()
        self.shell("stop", "dns")

    def start_podman_host(self) -> None:
        self.podman_host = self.enterClassContext(subprocess.Popen(
            ["nsenter", f"--net=/run/netns/{self.flock.prefix}-client", "unshare", "--mount", "sh",
             "-c", PODMAN_MOUNTS], stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        self.podman_host.stdout.readline()

    def measure(self, report: Report) -> None:
        self.measure_power_cut(report)
        self.start_podman_host()
        self.name = self.registry.push("nginx:1", images.nginx().changed(QUIET))
        self.image("add", "web", self.name, "--node", "pi1", "--publish", f"{PUBLISHED}:80")
        self.podman("pull", "--tls-verify=false", self.name.removeprefix("http://"))
        try:
            self.measure_start(report)
            self.measure_network(report)
            self.measure_requests(report)
            self.measure_memory(report)
        finally:
            self.podman("rm", "--force", "--time=0", "--all")


def make_large_layer() -> images.Layer:
    """1 GB in 100,000 files and 5,000 folders, which compress to a third as programs do."""
    layer = images.Layer()
    for number in range(100_000):
        layer.add(f"/usr/share/large/{number // 20}/{number}", os.urandom(3333) * 3, mode=0o644)
    return layer


class LayersBench(Bench):
    """A second store of podman stands for its second host."""
    make = test_secret.Flock  # the lab's cards are too small

    def count_sent_mib(self) -> float:
        log = (self.registry.folder / f"{OPEN}.log").read_text()
        return sum(map(int, re.findall(r'"GET /v2/\S+ HTTP/1.1" 200 (\d+)', log))) / (1 << 20)

    @staticmethod
    def measure_mib(folder: Path) -> float:
        said = flock.run("du", "-sxk", folder, check=False).stdout
        return int(said.split()[0]) / 1024 if said else 0

    def publish(self, tagged: str, base: images.Image) -> None:
        own = images.Layer().add("/srv/own", os.urandom(2 << 20))
        self.name = self.registry.push(tagged, base.changed(own))

    def pull_on(self, *stores: str) -> None:
        for self.store in stores:
            self.podman("pull", "--tls-verify=false", self.name.removeprefix("http://"))

    def measure_first_pull(self, report: Report, title: str) -> None:
        def pull_and_run() -> None:
            self.pull_on("podman")
            self.run_podman("web")
            self.pull_on("second")

        os.sync()
        ours = time_until(lambda: self.answers("client", (self.address, PUBLISHED)),
                          lambda: self.image("add", "web", self.name, "--publish",
                                             f"{PUBLISHED}:80"))
        theirs = time_until(self.answers_podman, pull_and_run)
        self.store = "podman"
        self.podman("rm", "--force", "web")
        report.add(f"{title}: a new image is on two hosts and answers", ours, "s", peer=theirs)

    def measure_file_requests(self, report: Report, title: str) -> None:
        time_until(self.answers_podman, lambda: self.run_podman("web"))
        url = self.locate("web")
        ratios = [self.count_requests(url) / self.count_requests(PODMAN_URL)
                  for _ in range(2 * self.rounds)]
        self.podman("rm", "--force", "web")
        report.add(f"{title}: requests a second for a file, against podman, median", median(ratios),
                   "", least=1, samples=ratios)

    def measure_image(self, report: Report, title: str, base: images.Image) -> None:
        folders = self.pi1.state / "builds", self.flock.folder / "podman/root"
        before = [self.measure_mib(folder) for folder in folders]
        self.publish(f"{title}:1", base)
        self.measure_first_pull(report, title)
        self.measure_start(report, f"{title}: ")
        self.measure_file_requests(report, title)
        for number in range(4):
            self.publish(f"{title}{number}:1", base)
            self.image("add", f"{title}{number}", self.name)
            self.pull_on("podman")
        ours, theirs = (self.measure_mib(folder) - was
                        for folder, was in zip(folders, before, strict=True))
        report.add(f"{title}: card space for five images on one base", ours, "MiB",
                   goal=1.1 * theirs, peer=theirs)

        self.publish(f"{title}:2", base)
        sent = [self.count_sent_mib()]
        for update in (lambda: self.image("update", "web", self.name),
                       lambda: self.pull_on("second", "podman")):
            update()
            sent.append(self.count_sent_mib())
        report.add(f"{title}: from the registry for an update of the top layer, two hosts",
                   sent[1] - sent[0], "MiB", goal=0.55 * (sent[2] - sent[1]),
                   peer=sent[2] - sent[1])
        self.shell("destroy", "web", "--yes")

    def measure(self, report: Report) -> None:
        self.start_podman_host()
        small = images.nginx().changed(images.python(), QUIET)
        try:
            self.measure_image(report, "small", small)
            if self.rounds > 1:
                self.measure_image(report, "large", small.changed(make_large_layer()))
        finally:
            self.podman("rm", "--force", "--time=0", "--all")


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("--quick", action="store_true")
    parser.add_argument("--files", action="store_true")
    parser.add_argument("--layers", action="store_true")
    parser.add_argument("--json")
    parser.add_argument("--build", required=True)
    options = parse_options(parser)
    flock.programs = flock.for_every_user(Path(options.build, "bin").resolve())
    flock.leases = flock.SLOW_TIMERS if SMOKE else ""
    report = Report("images", ROOT)
    Bench.rounds = 1 if options.quick else 5
    bench = FilesBench if options.files else LayersBench if options.layers else Bench
    try:
        bench.setUpClass()
        bench().measure(report)
    finally:
        bench.doClassCleanups()
    return report.end("tar" if options.files else "podman", options.json)


if __name__ == "__main__":
    run_main("images", main, AssertionError)
