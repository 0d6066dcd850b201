"""The two systems that tests/bench/pair compares."""

from __future__ import annotations

import contextlib
import json
import re
import shutil
import subprocess
import tempfile
from datetime import datetime
from pathlib import Path

from postgres_lab import DOCUMENT, SETTLE_S, Cluster, eventually, flock, run
from report import PATIENCE, cpu_seconds

PIS = ("pi1", "pi2")
ETCD = f"{flock.ADDRESS['client']}:2379"
PASSWORD = "bench"

# Patroni's own template, with faster checks: a new primary is found within 100 ms.
HAPROXY = f"""
defaults
    mode tcp
    timeout connect 1s
    timeout client 30m
    timeout server 30m
listen postgres
    bind 127.0.0.1:5432
    option httpchk OPTIONS /primary
    default-server check port 8008 inter 1s downinter 100ms fastinter 100ms
    default-server fall 3 rise 1 on-marked-down shutdown-sessions
    timeout check 2s
    server pi1 {flock.ADDRESS["pi1"]}:5432
    server pi2 {flock.ADDRESS["pi2"]}:5432
"""


class System:
    """A database on pi1 and pi2 of a lab network."""

    prefix: str
    folder: Path
    url: str  # of the database, as the host "client" reaches it

    def command(self, host: str, *words: object) -> list[str]:
        return ["nsenter", f"--net=/run/netns/{self.prefix}-{host}", "--", *map(str, words)]

    def run(self, host: str, *words: object) -> str:
        return run(*self.command(host, *words), check=False).stdout

    def spawn(self, host: str, name: str, *words: object) -> subprocess.Popen:
        with open(self.folder / f"{name}.log", "ab") as log:
            return subprocess.Popen(
                self.command(host, *words),
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                cwd=self.folder,
                start_new_session=True,
            )

    def paired(self) -> tuple[str, str]:
        """Waits for a synchronous standby. Returns the names of the primary and the standby."""
        raise NotImplementedError

    def describe(self) -> str:
        return "\n".join(f"{log}:\n{log.read_text()[-2000:]}" for log in self.server_logs())

    def direct_url(self) -> str:
        """Of the primary itself, without HAProxy."""
        return re.sub("@[^/]*", f"@{flock.ADDRESS[self.paired()[0]]}", self.url)

    def server_logs(self) -> list[Path]:
        raise NotImplementedError

    def logged_at(self, words: str, after: float) -> float | None:
        """When PostgreSQL first logged this message after a time. Both are as time.time() is."""
        text = "".join(
            log.read_text(errors="replace") for log in self.server_logs() if log.exists()
        )
        stamps = re.findall(rf"(\d+-\d+-\d+ [\d:.]+) \S+ \[\d+\] LOG:  {words}", text)
        times = (datetime.fromisoformat(stamp).timestamp() for stamp in stamps)
        return min((at for at in times if at >= after), default=None)

    def count_bytes(self, host: str) -> int:
        """Sent and received, with all headers."""
        shown = run("ip", "-n", f"{self.prefix}-{host}", "-j", "-s", "link", "show", "wlan0").stdout
        counts = json.loads(shown)[0]["stats64"]
        return counts["rx"]["bytes"] + counts["tx"]["bytes"]

    def processor_seconds(self) -> dict[tuple[str, str], float]:
        """By pid and program, of all processes in this system's network."""
        used = {}
        for host in (*PIS, "client"):
            for pid in run("ip", "netns", "pids", f"{self.prefix}-{host}").stdout.split():
                with contextlib.suppress(OSError):  # it has ended
                    used[pid, Path(f"/proc/{pid}/comm").read_text().strip()] = cpu_seconds(pid)
        return used

    def power_off(self, name: str) -> None:
        raise NotImplementedError

    def power_on(self, name: str) -> None:
        raise NotImplementedError

    def switch_over(self, primary: str, standby: str) -> None:
        raise NotImplementedError


class Covey(System):
    def __init__(self) -> None:
        self.cluster = Cluster()
        self.prefix, self.folder = self.cluster.prefix, self.cluster.folder

    def close(self) -> None:
        self.cluster.down()

    def start_without_database(self) -> None:
        self.cluster.switch_on_pair()
        pi = self.cluster.pi1
        eventually(lambda: pi.vip().get("gatewayRegister") == "kept", pi.vip, SETTLE_S)

    def start(self) -> None:
        text = (self.cluster.desired / DOCUMENT).read_text()
        self.cluster.push({DOCUMENT: text.replace("listen: cluster", "listen: node")})
        address = self.cluster.await_state("paired")["address"]
        self.url = f"postgresql://covey:{self.cluster.password}@{address}/covey"

    def paired(self) -> tuple[str, str]:
        self.cluster.await_votes()
        primary, standby = self.cluster.paired()
        self.cluster.settle()
        return primary.name, standby.name

    def describe(self) -> str:
        logs = (f"{pi.name}:\n{pi.log_tail(15)}" for pi in self.cluster.pis)
        return "\n".join((self.cluster.describe(), *logs))

    def server_logs(self) -> list[Path]:
        return [pi.state / "logs/postgres.0/log" for pi in self.cluster.pis]

    def power_off(self, name: str) -> None:
        self.cluster.power_off(self.cluster.named(name))

    def power_on(self, name: str) -> None:
        self.cluster.power_on(self.cluster.named(name))

    def switch_over(self, primary: str, standby: str) -> None:
        self.cluster.make_primary(self.cluster.named(standby))


class Patroni(System):
    """Debian's Patroni in synchronous mode, with the shortest timeouts that its manual allows."""

    url = f"postgresql://covey:{PASSWORD}@127.0.0.1/covey"

    def __init__(self, prefix: str) -> None:
        self.prefix = prefix
        self.folder = Path(tempfile.mkdtemp(prefix="covey-patroni-"))
        self.processes: dict[str, subprocess.Popen] = {}

    def close(self) -> None:
        flock.lab("lab_down", self.prefix)
        shutil.rmtree(self.folder, ignore_errors=True)

    def start(self) -> None:
        flock.lab("lab_up", self.prefix)
        run(
            "openssl",
            "req",
            "-x509",
            "-newkey",
            "ec",
            "-pkeyopt",
            "ec_paramgen_curve:P-256",
            "-nodes",
            "-subj",
            "/CN=postgres",
            "-keyout",
            self.folder / "key",
            "-out",
            self.folder / "crt",
        )
        for name in PIS:
            (self.folder / f"{name}.yaml").write_text(json.dumps(self.config(name)))
        run("chown", "-R", "postgres:", self.folder)
        self.spawn(
            "client",
            "etcd",
            "etcd",
            "--data-dir",
            "etcd",
            "--listen-client-urls",
            f"http://{ETCD}",
            "--advertise-client-urls",
            f"http://{ETCD}",
        )
        eventually(
            lambda: "true" in self.run("client", "curl", "-s", f"http://{ETCD}/health"),
            lambda: (self.folder / "etcd.log").read_text()[-2000:],
            SETTLE_S,
        )
        for name in PIS:
            self.start_member(name)

    def config(self, name: str) -> dict:
        address = flock.ADDRESS[name]
        newest = max(Path("/usr/lib/postgresql").iterdir(), key=lambda path: int(path.name))
        return {
            "scope": "bench",
            "name": name,
            "etcd3": {"host": ETCD},
            "watchdog": {"mode": "off"},
            "restapi": {"listen": f"{address}:8008", "connect_address": f"{address}:8008"},
            "bootstrap": {
                "dcs": {
                    "ttl": 20 * PATIENCE,
                    "loop_wait": 1,
                    "retry_timeout": 3 * PATIENCE,
                    "synchronous_mode": True,
                    "postgresql": {"use_pg_rewind": True},
                },
                "initdb": ["data-checksums", {"encoding": "UTF8"}, {"locale": "C.UTF-8"}],
            },
            "postgresql": {
                "listen": f"{address}:5432",
                "connect_address": f"{address}:5432",
                "data_dir": f"{self.folder}/{name}",
                "bin_dir": f"{newest}/bin",
                "pgpass": f"{self.folder}/{name}.pgpass",
                "basebackup": {"checkpoint": "fast"},
                "authentication": {
                    "superuser": {"username": "postgres", "password": PASSWORD},
                    "replication": {"username": "replication", "password": PASSWORD},
                },
                "pg_hba": [
                    f"hostssl {database} all samenet scram-sha-256"
                    for database in ("all", "replication")
                ],
                "parameters": {
                    "unix_socket_directories": "",
                    "ssl": "on",
                    "ssl_key_file": f"{self.folder}/key",
                    "ssl_cert_file": f"{self.folder}/crt",
                },
            },
        }

    def start_member(self, name: str) -> None:
        self.processes[name] = self.spawn(
            name,
            name,
            "setpriv",
            "--reuid=postgres",
            "--regid=postgres",
            "--clear-groups",
            "env",
            "-i",
            "PATH=/usr/bin:/bin",
            f"HOME={self.folder}",
            "patroni",
            f"{name}.yaml",
        )

    def create_database(self) -> None:
        primary = flock.ADDRESS[self.paired()[0]]
        run(
            *self.command(
                "client", "psql", "-qX", f"postgresql://postgres:{PASSWORD}@{primary}/postgres"
            ),
            input=f"CREATE ROLE covey LOGIN PASSWORD '{PASSWORD}'; "
            "CREATE DATABASE covey OWNER covey;",
        )

    def start_proxy(self) -> None:
        (self.folder / "haproxy.cfg").write_text(HAPROXY)
        self.spawn("client", "haproxy", "haproxy", "-db", "-f", "haproxy.cfg")

    def ask(self, name: str, path: str, *options: str) -> str:
        """The HTTP status of Patroni's REST API."""
        return self.run(
            "client",
            "curl",
            "-s",
            "-m",
            "60",
            "-o",
            "/dev/null",
            "-w",
            "%{http_code}",
            *options,
            f"http://{flock.ADDRESS[name]}:8008/{path}",
        )

    def paired(self) -> tuple[str, str]:
        def roles() -> tuple[str, str] | None:
            return next(
                (
                    (primary, standby)
                    for primary, standby in (PIS, PIS[::-1])
                    if self.ask(primary, "primary") == "200" and self.ask(standby, "sync") == "200"
                ),
                None,
            )

        return eventually(
            roles,
            lambda: [(self.folder / f"{name}.log").read_text()[-2000:] for name in PIS],
            SETTLE_S,
        )

    def server_logs(self) -> list[Path]:
        return [self.folder / f"{name}.log" for name in PIS]

    def power_off(self, name: str) -> None:
        self.run("ap", "ip", "link", "set", f"port-{name}", "down")
        flock.lab("lab_host_down", self.prefix, name)
        self.processes[name].wait()

    def power_on(self, name: str) -> None:
        flock.lab("lab_host_up", self.prefix, name)
        self.start_member(name)

    def switch_over(self, primary: str, standby: str) -> None:
        status = self.ask(
            primary, "switchover", "-d", json.dumps({"leader": primary, "candidate": standby})
        )
        assert status == "200", f"Patroni answers a switchover with {status}"
