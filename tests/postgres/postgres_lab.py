"""Real agents with the example's PostgreSQL as a pair, the shop on it, and clients that remember
which orders were acknowledged. For the tests beside this file and for tests/bench/pair."""

import base64
import ctypes
import fcntl
import http.client
import json
import os
import shutil
import struct
import subprocess
import sys
import threading
import time
import uuid
from collections import Counter
from collections.abc import Callable
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lab"))
import flock
import test_secret
from catalog_files import copy_app
from data_lab import shrink_shop
from flock import ROOT, Pi, eventually, run
from pair_lab import FAILOVER_LEASES  # noqa: F401 (for the tests beside this file)

DOCUMENT = "apps/postgres/postgres.yaml"
CLUSTER = flock.CLUSTER.replace("{disk: ssd}", '{data: "true"}')
SETTLE_S = 180
PSQL = max(Path("/usr/lib/postgresql").glob("*/bin/psql"))  # starts faster than Debian's wrapper
LIBC = ctypes.CDLL(None, use_errno=True)
CLONE_NEWNS = 0x20000
EXT4_IOC_SHUTDOWN, WITHOUT_FLUSH = 0x8004587D, struct.pack("I", 2)


def enter(prefix: str, host: str) -> None:
    """Moves this thread into a host's network. A power cut would kill a main thread there."""
    assert threading.current_thread() is not threading.main_thread()
    with open(f"/run/netns/{prefix}-{host}", "rb") as there:
        if LIBC.setns(there.fileno(), 0) != 0:
            raise OSError(ctypes.get_errno(), "setns")


class Cluster(test_secret.Flock):
    """Two Pis whose power can be cut."""

    def alive(self) -> list[Pi]:
        return [pi for pi in self.pis if pi.process.poll() is None]

    def named(self, name: str) -> Pi:
        return next(pi for pi in self.pis if pi.name == name)

    def erase_card(self, pi: Pi) -> None:
        shutil.rmtree(pi.state)

    def replace_card(self) -> None:
        """Of pi2, which is off; as docs/reference/nodes.md says. pi1 holds the cluster key."""
        self.erase_card(self.pi2)
        self.power_on(self.pi2)
        self.must(
            self.pi2, "join", "-", input=self.must(self.pi1, "-q", "node", "replace", "pi2").stdout
        )

    def silence(self, *pis: Pi) -> None:
        """Their radios carry nothing until heal()."""
        rules = "add table bridge cut\n"
        for hook, direction in (("prerouting", "iifname"), ("postrouting", "oifname")):
            rules += f"add chain bridge cut {hook} {{ type filter hook {hook} priority 0; }}\n"
            rules += "".join(
                f"add rule bridge cut {hook} {direction} port-{pi.name} drop\n" for pi in pis
            )
        self.inside("ap", "nft", "-f", "-", input=rules)

    # ---- the example ----

    def copy_example(self, *apps: str) -> None:
        for app in apps:
            copy_app(app, self.desired)

    def type_switch_on(self, *words: str) -> subprocess.CompletedProcess:
        return run(
            *self.pi1.inside(ROOT / "tests/lab/enable_example.sh", self.desired, *words),
            check=False,
            env={
                "PATH": f"{flock.programs}:/usr/sbin:/usr/bin:/bin",
                "COVEY_SOCKET": str(self.pi1.run / "agent.sock"),
            },
        )

    def switch_on_pair(self, *apps: str) -> None:
        """Commits nothing. Sets self.login of the shop's page and self.password of the database."""
        self.apply({"cluster.yaml": CLUSTER, "apps/web/vip.yaml": flock.VIP})
        self.copy_example("postgres", *apps)
        result = self.type_switch_on("postgres", *apps, "--pair")
        assert result.returncode == 0, result.stdout + result.stderr
        passwords = [
            line.rpartition(" ")[2] for line in result.stdout.splitlines() if ", password " in line
        ]
        self.password, self.login = passwords[0], f"admin:{passwords[-1]}"

    def pair(self, pi: Pi | None = None) -> dict:
        return next(iter((pi or self.alive()[0]).status().get("pairs", [])), {})

    def describe(self) -> str:
        return "\n".join(f"{pi.headline()}\n{self.pair(pi)}" for pi in self.alive())

    def await_state(self, state: str, seconds: float = SETTLE_S) -> dict:
        """Until all running agents agree on it."""

        def agreed() -> dict | None:
            seen = [self.pair(pi) for pi in self.alive()]
            roles = {(pair.get("state"), pair.get("primary"), pair.get("term")) for pair in seen}
            if len(roles) > 1 or seen[0].get("state") != state:
                return None
            # The standby's record may arrive after the primary's.
            return seen[0] if state != "paired" or seen[0]["standby"] else None

        return eventually(agreed, self.describe, seconds)

    def paired(self) -> tuple[Pi, Pi]:
        """Waits, and returns the primary and the standby."""
        pair = self.await_state("paired")
        return self.named(pair["primary"]), self.named(pair["standby"])

    def make_primary(self, pi: Pi) -> None:
        if self.paired()[0] is not pi:
            self.switches_over(lambda _: self.must(pi, "data", "move", "postgres", pi.name))

    def switches_over(self, action: Callable[[Pi], object]) -> None:
        """Runs @action with the primary, and checks that it swaps the roles."""
        self.await_votes()
        primary, standby = self.paired()
        action(primary)
        assert self.paired()[0] is standby, f"{primary.name} has remained the primary"

    def lose(self, name: str | None = None) -> Pi:
        """Cuts the power of this Pi (or of the primary) while the pair is whole, and returns it
        once the other runs alone."""
        eventually(
            lambda: all(self.pair(pi).get("automatic") for pi in self.alive()),
            self.describe,
            SETTLE_S,
        )
        self.await_votes()
        primary, _ = self.paired()
        victim = self.named(name) if name else primary
        self.power_off(victim)
        assert self.await_state("alone")["primary"] != victim.name, self.describe()
        return victim

    def server_pid(self, pi: Pi) -> int | None:
        try:
            pid = int(
                (pi.state / "instances/postgres.0/data/postmaster.pid").read_text().split()[0]
            )
            return (
                pid
                if Path(f"/proc/{pid}/cwd").samefile(pi.state / "instances/postgres.0/data")
                else None
            )
        except (OSError, IndexError):
            return None

    def sql(
        self, statement: str, address: str | None = None, client: str | None = None
    ) -> list[str]:
        """The rows, through the pair's address. It is retried, so it must be safe to repeat."""
        last = []

        def answered() -> bool:
            host = address or self.pair().get("address")
            last[:] = [
                host
                and self.inside(
                    client or self.alive()[0].name,
                    "env",
                    f"PGPASSWORD={self.password}",
                    "PGOPTIONS=-c client_min_messages=warning",  # a repeated IF NOT EXISTS
                    "timeout",
                    "20",
                    PSQL,
                    "-qAtXw",
                    f"host={host} user=covey dbname=covey connect_timeout=5",
                    "-c",
                    statement,
                    check=False,
                )
            ]
            return bool(host) and last[0].returncode == 0 and not last[0].stderr

        eventually(answered, lambda: f"{last}\n{self.describe()}", SETTLE_S)
        return last[0].stdout.splitlines()


class WithCards(Cluster):
    """Each Pi's state is on an ext4 of its own. A power cut loses what was not synced."""

    def form(self) -> None:
        if LIBC.unshare(CLONE_NEWNS) != 0:
            raise OSError(ctypes.get_errno(), "unshare")
        run("mount", "--make-rslave", "/")
        for pi in self.pis:
            self.erase_card(pi)
            self.insert_card(pi)
        super().form()

    def erase_card(self, pi: Pi) -> None:
        (pi.folder / "card").unlink(missing_ok=True)
        run("mkfs.ext4", "-q", "-m", "0", "-E", "lazy_itable_init=0", pi.folder / "card", "2G")

    def insert_card(self, pi: Pi) -> None:
        pi.state.mkdir()
        device = run("losetup", "--find", "--show", pi.folder / "card").stdout.strip()
        try:
            run("mount", "-o", "errors=remount-ro", device, pi.state)
        finally:
            run("losetup", "--detach", device)  # as soon as it is unmounted
        pi.state.chmod(0o711)

    def remove_card(self, pi: Pi) -> None:
        if not pi.state.is_mount():
            return
        card = os.open(pi.state, os.O_RDONLY)
        fcntl.ioctl(card, EXT4_IOC_SHUTDOWN, WITHOUT_FLUSH)
        os.close(card)
        run("umount", "--lazy", pi.state)
        pi.state.rmdir()  # also unmounts it in the sandboxes of the other Pi's workloads

    def power_off(self, *pis: Pi) -> None:
        super().power_off(*pis)
        for pi in pis:
            self.remove_card(pi)

    def power_on(self, pi: Pi) -> None:
        self.insert_card(pi)
        super().power_on(pi)

    def down(self) -> None:
        flock.lab("lab_down", self.prefix, pis=self.names)
        for pi in self.pis:
            self.remove_card(pi)
        super().down()


class Client(threading.Thread):
    """Orders from one host, one order after the other. Each is repeated under its Idempotency-Key
    until it is acknowledged."""

    def __init__(
        self,
        prefix: str,
        host: str,
        url: str,
        login: str = "",
        pause: float = 0.1,
        timeout: float = 8,
    ) -> None:
        super().__init__(daemon=True)
        self.place, self.pause, self.timeout = (prefix, host), pause, timeout
        self.server, _, path = url.partition("/")
        self.base = f"/{path}".rstrip("/")
        self.headers = {
            "Host": "smartbiz.local",
            "Content-Type": "application/json",
            "Authorization": f"Basic {base64.b64encode(login.encode()).decode()}",
        }
        self.acknowledged: dict[str, int] = {}  # the order's id by its key
        self.times: list[float] = []  # of the acknowledgements
        self.refusals: list[str] = []  # replies that a retry would not change
        self.stopped = threading.Event()

    def post(self, path: str, body: dict) -> int | None:
        """The id of what was made; None when the client was stopped first."""
        key = uuid.uuid4().hex
        body = json.dumps(body).replace("KEY", key)
        while not self.stopped.is_set():
            connection = http.client.HTTPConnection(self.server, timeout=self.timeout)
            try:
                enter(*self.place)
                connection.request(
                    "POST", self.base + path, body, {**self.headers, "Idempotency-Key": key}
                )
                reply = connection.getresponse()
                text = reply.read()
                if reply.status == 201:
                    self.key = key
                    return json.loads(text)["id"]
                if reply.status in (400, 409, 410, 422):
                    self.refusals.append(f"{path} {key}: {reply.status} {text!r}")
                    return None
            except (OSError, http.client.HTTPException):
                pass
            finally:
                connection.close()
            self.stopped.wait(self.pause)
        return None

    def run(self) -> None:
        article = self.post("/articles", {"name": "KEY", "price_cents": 100, "stock": 1000000})
        customer = self.post("/customers", {"name": "Ann", "email": "KEY@example.org"})
        while not self.stopped.wait(self.pause):
            order = self.post(
                "/orders",
                {"customer_id": customer, "article_id": article, "quantity": 1, "note": "KEY"},
            )
            if order is not None:
                self.acknowledged[self.key] = order
                self.times.append(time.monotonic())

    def stop(self) -> None:
        self.stopped.set()
        self.join()


class Shop:
    """Three clients: one through the proxy, and one on each Pi at that Pi's own smartbiz-api,
    which would find a primary that wrongly went on there."""

    def __init__(self, cluster: Cluster, pause: float = 0.1) -> None:
        self.cluster = cluster
        front = next(vip["address"] for vip in cluster.pi1.items("vip") if vip["name"] == "front")
        self.clients = [Client(cluster.prefix, "client", f"{front}/api", cluster.login, pause)]
        self.clients += [
            Client(cluster.prefix, pi.name, f"{pi.address}:8000", pause=pause)
            for pi in cluster.pis[:2]
        ]
        for client in self.clients:
            client.start()

    def takes_orders(self) -> None:
        front = self.clients[0]
        before = len(front.times)
        eventually(
            lambda: len(front.times) > before + 2 or front.refusals,
            lambda: f"no order is taken\n{self.cluster.describe()}",
            SETTLE_S,
        )

    def check(self) -> int:
        """Fails if an acknowledged order is lost, or any doubled. Returns their number."""
        wanted = {
            key: order
            for client in self.clients
            for key, order in client.acknowledged.copy().items()
        }
        rows = [row.split("|") for row in self.cluster.sql("SELECT note, id FROM orders")]
        found = {note: int(order) for note, order in rows}
        lost = {key: order for key, order in wanted.items() if found.get(key) != order}
        doubled = [note for note, count in Counter(note for note, _ in rows).items() if count > 1]
        refusals = [refusal for client in self.clients for refusal in client.refusals[:3]]
        assert not (lost or doubled or refusals), (
            f"lost: {lost}, doubled: {doubled}, refused: {refusals}"
        )
        assert self.cluster.sql(
            "SELECT sum(1000000 - stock) = (SELECT count(*) FROM orders) FROM articles"
        ) == ["t"], "the stock does not match the orders"
        return len(wanted)

    def close(self) -> None:
        for client in self.clients:
            client.stopped.set()


class ShopTest(flock.FlockTest):
    """The shop takes orders throughout. After each test the pair must have them all."""

    make = Cluster

    @classmethod
    def prepare(cls) -> None:
        cls.flock.switch_on_pair("smartbiz")
        shrink_shop(cls.flock)
        cls.flock.push({})
        cls.flock.paired()
        cls.shop = Shop(cls.flock, pause=0.4)
        cls.addClassCleanup(cls.shop.close)

    def setUp(self) -> None:
        self.shop.takes_orders()
        self.primary, self.standby = self.flock.paired()

    def tearDown(self) -> None:
        if len(self.flock.alive()) == len(self.flock.pis):
            self.shop.takes_orders()
            self.flock.paired()
            self.shop.check()
