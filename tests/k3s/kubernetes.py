"""Kubernetes' control plane for tests: certificates, etcd, the API server and its controllers."""

import ctypes
import functools
import json
import os
import signal
import ssl
import subprocess
import sys
import urllib.request
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from certificates import MASTERS, Authority, new_key, write_kubeconfig

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from polling import eventually  # noqa: E402

HERE = Path(__file__).resolve().parent
START_S = 120  # what a busy machine may need; a healthy one takes 5 s
PR_SET_PDEATHSIG = 1
# Go's programs then spend less processor time on collecting garbage and on idle threads.
THRIFTY = {"GOGC": "400", "GOMEMLIMIT": "1GiB", "GOMAXPROCS": "1"}


def programs() -> Path:
    """The folder of Kubernetes' programs, fetched if need be."""
    found = subprocess.run([HERE / "programs.sh"], stdout=subprocess.PIPE, text=True, check=False)
    if found.returncode != 0:
        raise SystemExit(found.returncode)
    return Path(found.stdout.strip())


def die_with_parent() -> None:
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)


class Processes:
    """Programs that end with the one that started them, each with a log."""

    def __init__(self, logs: Path, folder: Path) -> None:
        self.logs = logs
        self.folder = folder
        self.running: dict[str, subprocess.Popen[bytes]] = {}
        logs.mkdir(parents=True, exist_ok=True)

    def start(self, program: str, *arguments: str | Path, path: str = os.environ["PATH"],
              cwd: Path | None = None) -> None:
        with open(self.logs / f"{program}.log", "ab") as log:
            own = self.folder / program
            self.running[program] = subprocess.Popen(
                [own if own.exists() else program, *arguments],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, preexec_fn=die_with_parent,
                env={**os.environ, **THRIFTY, "PATH": path}, cwd=cwd)

    def check(self) -> None:
        """Fails with the end of its log if one has ended."""
        for program, process in self.running.items():
            if process.poll() is not None:
                raise RuntimeError(f"{program} exited with {process.returncode}: "
                                   + self.tail(program))

    def tail(self, program: str, lines: int = 5) -> str:
        text = (self.logs / f"{program}.log").read_text(errors="replace")
        return "\n".join(text.splitlines()[-lines:])

    def stop(self) -> None:
        """The API server would wait a minute for those who watch; only etcd has data."""
        for program, process in reversed(self.running.items()):
            process.send_signal(signal.SIGTERM if program == "etcd" else signal.SIGKILL)
            process.wait()
        self.running.clear()


@dataclass
class Settings:
    """Where the control plane listens and what it serves."""

    folder: Path
    address: str = "127.0.0.1"  # what it listens on
    port: int = 16443
    advertised: str = ""  # its address for pods; none for loopback
    hosts: tuple[str, ...] = ()
    token: str = ""  # a bearer of it is an administrator
    pods: str = "10.42.0.0/16"
    services: str = "10.43.0.0/16"
    nodeports: str = "30000-32767"
    member: str = ""  # its name among several servers; none for one alone
    members: str = ""  # all of them at its first start, as etcd has it; none for the first
    quota: int = 0  # bytes that etcd stores; 0 for its own 2 GB


class ControlPlane:
    """etcd, the API server, and if asked for the controllers and the scheduler."""

    def __init__(self, settings: Settings, processes: Processes) -> None:
        self.settings = settings
        self.processes = processes
        self.tls = settings.folder / "tls"
        self.server_ca = Authority(self.tls, "server-ca")
        self.client_ca = Authority(self.tls, "client-ca")
        self.front_ca = Authority(self.tls, "request-header-ca")
        if not (self.tls / "service.key").exists():
            new_key(self.tls / "service.key")
        first = settings.services.rsplit(".", 1)[0] + ".1"
        kubernetes = "kubernetes.default.svc.cluster.local".split(".")
        hosts = ["localhost", "127.0.0.1", first, *settings.hosts]
        hosts += [".".join(kubernetes[:count]) for count in (1, 2, 3, 5)]
        self.serving = self.server_ca.issue("serving-kube-apiserver", "kube-apiserver",
                                            hosts=dict.fromkeys(hosts))
        # Who joins finds the authority in the chain, as others do below k3s' /cacerts.
        with open(self.serving.with_suffix(".crt"), "ab") as chain:
            chain.write(self.server_ca.certificate.read_bytes())
        self.admin = self.client_ca.issue("client-admin", "system:admin", MASTERS)
        self.url = f"https://127.0.0.1:{settings.port}"
        if settings.address not in ("", "0.0.0.0", "127.0.0.1"):
            self.url = f"https://{settings.address}:{settings.port}"
        self.kubeconfig = settings.folder / "admin.kubeconfig"
        write_kubeconfig(self.kubeconfig, self.url, self.server_ca.certificate, self.admin)

    def start(self) -> None:
        self._start_etcd()
        self._start_api()
        self.wait(self.ready)

    def _start_etcd(self) -> None:
        folder = self.settings.folder / "db"
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        for old in folder.glob("*:1"):
            old.unlink()
        # Sockets in its folder, not ports; this etcd takes only names that look like a port's.
        name, clients, peers = "default", "unix://client:1", "unix://peer:1"
        at = "127.0.0.1"
        if self.settings.member:  # the others reach it
            name, at = self.settings.member, self.settings.advertised
            clients, peers = f"{clients},http://{at}:2379", f"http://{at}:2380"
        members = self.settings.members or f"{name}=http://{at}:2380"
        self.processes.start("etcd", *flags({
            "name": name, "data-dir": f"{folder}/etcd", "log-level": "warn",
            "listen-client-urls": clients, "advertise-client-urls": f"http://{at}:2379",
            "listen-peer-urls": peers, "initial-advertise-peer-urls": f"http://{at}:2380",
            "initial-cluster": members, "quota-backend-bytes": self.settings.quota,
            "initial-cluster-state": "existing" if self.settings.members else "new"}), cwd=folder)

    def _start_api(self) -> None:
        settings, tls = self.settings, self.tls
        calls = self.client_ca.issue("client-kube-apiserver", "system:apiserver", MASTERS)
        front = self.front_ca.issue("client-auth-proxy", "system:auth-proxy")
        options = {
            "etcd-servers": f"unix://{settings.folder}/db/client:1",
            "bind-address": settings.address or "0.0.0.0", "secure-port": settings.port,
            "advertise-address": settings.advertised or "127.0.0.1",
            "endpoint-reconciler-type": "lease" if settings.advertised else "none",
            "tls-cert-file": f"{self.serving}.crt", "tls-private-key-file": f"{self.serving}.key",
            "client-ca-file": self.client_ca.certificate,
            "kubelet-certificate-authority": self.server_ca.certificate,
            "kubelet-client-certificate": f"{calls}.crt", "kubelet-client-key": f"{calls}.key",
            "kubelet-preferred-address-types": "InternalIP,Hostname",
            "requestheader-client-ca-file": self.front_ca.certificate,
            "requestheader-allowed-names": "system:auth-proxy",
            "requestheader-username-headers": "X-Remote-User",
            "requestheader-group-headers": "X-Remote-Group",
            "requestheader-extra-headers-prefix": "X-Remote-Extra-",
            "proxy-client-cert-file": f"{front}.crt", "proxy-client-key-file": f"{front}.key",
            "allow-privileged": "true", "authorization-mode": "Node,RBAC",
            "enable-admission-plugins": "NodeRestriction",
            "service-account-issuer": "https://kubernetes.default.svc.cluster.local",
            "service-account-key-file": f"{tls}/service.key",
            "service-account-signing-key-file": f"{tls}/service.key",
            "service-cluster-ip-range": settings.services,
            "service-node-port-range": settings.nodeports, "profiling": "false"}
        if settings.token:
            tokens = tls / "tokens.csv"
            tokens.write_text(f"{settings.token},k3s-node,k3s-node,{MASTERS}\n")
            options["token-auth-file"] = tokens
        self.processes.start("kube-apiserver", *flags(options))

    def start_controllers(self, *more: str) -> None:
        # As administrator: an account for each controller takes 5 s longer.
        cred = {name: self.kubeconfig for name in ("kubeconfig", "authentication-kubeconfig",
                                                   "authorization-kubeconfig")}
        common = {**cred, "bind-address": "127.0.0.1", "profiling": "false",
                  "leader-elect": "true" if self.settings.member else "false"}
        self.processes.start("kube-controller-manager", *flags({
            **common, "secure-port": self.settings.port + 1,
            "allocate-node-cidrs": "true", "cluster-cidr": self.settings.pods,
            "service-cluster-ip-range": self.settings.services,
            "service-account-private-key-file": self.tls / "service.key",
            "root-ca-file": self.server_ca.certificate,
            "cluster-signing-cert-file": self.client_ca.certificate,
            "cluster-signing-key-file": self.client_ca.key}), *more)
        self.processes.start("kube-scheduler",
                             *flags({**common, "secure-port": self.settings.port + 2}))

    @functools.cached_property
    def context(self) -> ssl.SSLContext:
        made = ssl.create_default_context(cafile=self.server_ca.certificate)
        made.load_cert_chain(f"{self.admin}.crt", f"{self.admin}.key")
        return made

    def request(self, path: str, body: Any = None, method: str = "GET",
                kind: str = "application/json") -> Any:
        """An answer of the API: what its JSON says, or its text."""
        data = None if body is None else json.dumps(body, ensure_ascii=False).encode()
        call = urllib.request.Request(self.url + path, data, {"Content-Type": kind}, method=method)
        with urllib.request.urlopen(call, context=self.context, timeout=30) as answer:
            text = answer.read().decode()
            return json.loads(text) if text.startswith("{") else text

    def ready(self) -> bool:
        try:
            return self.request("/readyz") == "ok"
        except OSError:
            return False

    def has_accounts(self) -> bool:
        """Whether pods can be made: the controllers have made what each needs."""
        try:
            return bool(self.request("/api/v1/namespaces/default/serviceaccounts/default"))
        except OSError:
            return False

    def wait(self, condition: Callable[[], bool]) -> None:
        def holds() -> bool:
            self.processes.check()
            return condition()

        eventually(holds, lambda: f"no {condition.__name__}: "
                   f"{self.processes.tail('kube-apiserver')}", START_S)


def flags(options: dict[str, Any]) -> list[str]:
    return [f"--{name}={value}" for name, value in options.items()]
