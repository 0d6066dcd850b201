#!/usr/bin/python3
"""The commands server, agent, etcd-snapshot and ctr of the stand-in k3s."""

import base64
import hashlib
import json
import os
import secrets
import signal
import socket
import ssl
import subprocess
import sys
import time
import urllib.error
import urllib.request
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parent))
import options as k3s_options
from certificates import Authority, write_kubeconfig
from charts import Charts, behaviour_of
from kubernetes import ControlPlane, Processes, Settings, programs
from node import SOCKET, Node, host_address, say
from options import Options

VERSION = os.environ.get("STAND_IN_VERSION", "v1.34.3+k3s1")
KUBECONFIG = "/etc/rancher/k3s/k3s.yaml"
SHARED = "/api/v1/namespaces/kube-system/secrets/stand-in"  # what a node that joins is given
PERIOD_S = 1


def notify(state: str) -> None:
    """Tells systemd."""
    address = os.environ.get("NOTIFY_SOCKET")
    if address:
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as to:
            to.sendto(state.encode(), address.replace("@", "\0", 1))


def given_token(options: Options) -> str:
    file = options.one("token-file")
    return Path(file).read_text().strip() if file else options.one("token")


def keep_token(options: Options, folder: Path, authority: Authority) -> str:
    """The cluster's, which stays what it was at the first start."""
    file = folder / "token"
    token = given_token(options).rpartition(":")[2]
    if file.exists():
        kept = file.read_text().strip().rpartition(":")[2]
        if token and token != kept:
            sys.exit("starting kubernetes: preparing server: bootstrap data already found and "
                     "encrypted with different token")
        token = kept
    token = token or secrets.token_hex(16)
    digest = hashlib.sha256(authority.certificate.read_bytes()).hexdigest()
    file.touch(mode=0o600)
    file.write_text(f"K10{digest}::server:{token}\n")
    if not (folder / "node-token").is_symlink():
        (folder / "node-token").symlink_to("token")
    return token


def own_name(options: Options) -> str:
    return options.one("node-name", socket.gethostname()).lower()


def add_member(folder: Path, server: str, name: str, address: str) -> str:
    """Adds this server to the etcd of the others, once; all members, as etcd wants to know them."""
    kept = folder / "members"
    if not kept.exists():
        first = server.removeprefix("https://").rpartition(":")[0]
        said = subprocess.run([programs() / "etcdctl", f"--endpoints=http://{first}:2379", "member",
                               "add", name, f"--peer-urls=http://{address}:2380"],
                              capture_output=True, text=True, check=False)
        line = next((x for x in said.stdout.splitlines() if x.startswith("ETCD_INITIAL_CLUSTER=")),
                    None)
        if line is None:
            sys.exit(f"failed to join the etcd of {first}: {said.stderr.strip()}")
        kept.write_text(line.partition("=")[2].strip('"'))
    return kept.read_text()


class Server:
    """The control plane on port 6443, and a node beside it."""

    def __init__(self, options: Options, processes: Processes) -> None:
        self.options = options
        folder = Path(options.one("data-dir", "/var/lib/rancher/k3s")) / "server"
        address, name = host_address(options), own_name(options)
        members = ""
        self.joins = bool(options.one("server"))
        if self.joins:
            others = Entrance(options, folder / "tls")
            others.enter()
            members = add_member(folder, others.server, name, address)
        token = keep_token(options, folder, Authority(folder / "tls", "server-ca"))
        self.plane = ControlPlane(Settings(
            folder, options.one("bind-address"), int(options.one("https-listen-port", "6443")),
            address, (address, name, *options.get("tls-san", [])), token,
            options.one("cluster-cidr", "10.42.0.0/16"),
            options.one("service-cidr", "10.43.0.0/16"),
            options.one("service-node-port-range", "30000-32767"),
            name if self.joins or options.has("cluster-init") else "", members), processes)
        self.processes = processes
        self.charts = Charts(self.plane.request, self.plane.kubeconfig, processes.folder,
                             behaviour_of(VERSION))
        self.node = None
        self.labelled = False
        if not options.has("disable-agent"):
            self.node = Node(options, name, self.plane.url, self.plane.request,
                             (self.plane.server_ca, self.plane.client_ca), processes)

    def start(self) -> None:
        plane = self.plane
        file = Path(self.options.one("write-kubeconfig", KUBECONFIG))
        write_kubeconfig(file, plane.url, plane.server_ca.certificate, plane.admin,
                         int(self.options.one("write-kubeconfig-mode", "600"), 8))
        plane.start()
        plane.start_controllers()
        self.share()
        notify("READY=1")
        say("info", "k3s is up and running")
        if self.node:
            self.node.start()

    def share(self) -> None:
        """For nodes that join: the authorities. (The real one issues certificates for them.)"""
        plane = self.plane
        files = (*plane.server_ca.files(), *plane.client_ca.files(), *plane.front_ca.files(),
                 plane.tls / "service.key")
        data = {file.name: base64.b64encode(file.read_bytes()).decode() for file in files}
        body = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "stand-in"},
                "data": data}
        plane.request(f"{SHARED}?fieldManager=k3s&force=true", body, "PATCH",
                      "application/apply-patch+yaml")

    def follow(self) -> None:
        if self.node:
            self.node.follow_network()
            if self.node.subnet and not self.labelled:
                self.label()
        if not self.joins and not self.options.has("disable-helm-controller"):
            self.charts.follow()

    def label(self) -> None:
        labels = {"node-role.kubernetes.io/control-plane": "true"}
        self.plane.request(f"/api/v1/nodes/{self.node.name}", {"metadata": {"labels": labels}},
                           "PATCH", "application/merge-patch+json")
        self.labelled = True


class Entrance:
    """A server of the cluster, for who joins with a token."""

    def __init__(self, options: Options, folder: Path) -> None:
        self.server = options.one("server").rstrip("/")
        self.token = given_token(options)
        if not self.token or not self.server:
            sys.exit(f"Error: --{'server' if self.token else 'token'} is required")
        self.folder = folder
        self.folder.mkdir(parents=True, exist_ok=True)

    def enter(self) -> None:
        """The authorities' files are in the folder then."""
        while not self.join():
            time.sleep(PERIOD_S)

    def join(self) -> bool:
        """Finds the authority at the end of the server's chain, and holds it to the token."""
        host = self.server.removeprefix("https://")
        shown = subprocess.run(["openssl", "s_client", "-showcerts", "-connect", host],
                               input="", capture_output=True, text=True, check=False).stdout
        begin = shown.rfind("-----BEGIN")
        if begin < 0:
            say("error", f"failed to get CA certs: {self.server} does not answer")
            return False
        end = "-----END CERTIFICATE-----\n"
        authority = shown[begin:shown.index(end, begin) + len(end)]
        digest = hashlib.sha256(authority.encode()).hexdigest()
        if self.token.startswith("K10") and not self.token.startswith(f"K10{digest}::"):
            sys.exit(f"token CA hash does not match the Cluster CA certificate hash: {digest}")
        (self.folder / "server-ca.crt").write_text(authority)
        try:
            data = self.request(SHARED)["data"]
        except urllib.error.HTTPError as error:
            say("error", f"{self.server}: {error}")
            return False
        except OSError as error:
            say("error", f"{self.server}: {error}")
            return False
        for name, text in data.items():
            (self.folder / name).write_bytes(base64.b64decode(text))
        return True

    def request(self, path: str, body: Any = None, method: str = "GET",
                kind: str = "application/json") -> Any:
        context = ssl.create_default_context(cafile=self.folder / "server-ca.crt")
        password = self.token.rpartition(":")[2]
        headers = {"Authorization": f"Bearer {password}", "Content-Type": kind}
        data = None if body is None else json.dumps(body).encode()
        call = urllib.request.Request(self.server + path, data, headers, method=method)
        with urllib.request.urlopen(call, context=context, timeout=10) as answer:
            return json.loads(answer.read())


class Agent(Entrance):
    """A node that joins."""

    def __init__(self, options: Options, processes: Processes) -> None:
        self.options = options
        self.processes = processes
        super().__init__(options, Path(options.one("data-dir", "/var/lib/rancher/k3s")) / "agent")

    def start(self) -> None:
        self.enter()
        authorities = (Authority(self.folder, "server-ca"), Authority(self.folder, "client-ca"))
        self.node = Node(self.options, own_name(self.options), self.server, self.request,
                         authorities, self.processes)
        self.node.start()
        notify("READY=1")
        say("info", "k3s agent is up and running")

    def follow(self) -> None:
        self.node.follow_network()


def run(command: str, words: list[str]) -> None:
    options = k3s_options.read(command, words)
    folder = Path(options.one("data-dir", "/var/lib/rancher/k3s")) / command
    processes = Processes(folder / "logs", programs())
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    say("info", f"Starting k3s {VERSION} (stand-in)")
    role = Server(options, processes) if command == "server" else Agent(options, processes)
    try:
        role.start()
        while True:
            processes.check()
            try:
                role.follow()
            except OSError as error:
                say("error", str(error))
            time.sleep(PERIOD_S)
    except (RuntimeError, AssertionError) as error:
        say("fatal", str(error))
        sys.exit(1)
    finally:
        processes.stop()


def save_snapshot(name: str) -> None:
    database = Path("/var/lib/rancher/k3s/server/db")
    (database / "snapshots").mkdir(exist_ok=True)
    os.chdir(database)
    os.execv(programs() / "etcdctl", ["etcdctl", "--endpoints=unix://client:1", "snapshot", "save",
                                      f"snapshots/{name}-{int(time.time())}"])


def main() -> None:
    command, *words = sys.argv[1:]
    if command in ("server", "agent"):
        run(command, words)
    elif command == "etcd-snapshot" and words[:2] == ["save", "--name"]:
        save_snapshot(words[2])
    elif command == "ctr":
        os.execvp("ctr", ["ctr", f"--address={SOCKET}", "--namespace=k8s.io", *words])
    else:
        sys.exit(f"No help topic for '{command}'")


if __name__ == "__main__":
    main()
