"""A device in the house. It writes notes to the apps and sends ARP requests all the time."""

import contextlib
import http.client
import itertools
import socket
import ssl
import struct
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import flock
from apps import NAMES, WRITERS, is_defective
from flock import eventually
from house import require
from https_lab import fetch_ca
from outages import REQUEST_S, Outages

ETH_P_ARP = 0x0806
WRITE_PAUSE_S = 1
ARP_PAUSE_S = 0.2


class Client:
    def __init__(self, house):
        self.house = house
        self.address = eventually(lambda: house.pi1.vip().get("address"), "no virtual IP")
        # It trusts only the first CA, which must outlive every card.
        self.tls = ssl.create_default_context(
            cadata=eventually(lambda: fetch_ca(house, house.pi1), "the cluster has no CA"))
        self.written = 0
        self.done = threading.Event()
        self.outages = Outages(house)
        self.pool, self.tasks = ThreadPoolExecutor(len(NAMES) + len(house.pis) + 1), []

    def start(self, apps):
        self.tasks = [self.pool.submit(self.visit, app) for app in apps.values()]
        self.tasks += [self.pool.submit(self.outages.watch, pi, self.done) for pi in self.house.pis]
        self.tasks.append(self.pool.submit(self.watch_holders))

    def stop(self):
        self.done.set()
        self.pool.shutdown()

    def check(self):
        """Raises what has ended one of its tasks."""
        for task in [task for task in self.tasks if task.done()]:
            self.tasks.remove(task)
            task.result()

    def connect(self, connection, name, seconds):
        connection.sock = self.house.socket("client")
        connection.sock.settimeout(seconds)
        connection.sock.connect((self.address, 443))
        connection.sock = self.tls.wrap_socket(connection.sock, server_hostname=f"{name}.local")

    def get(self, name, path="/", seconds=flock.WAIT_S):
        """The words of an answer with status 200. Raises NoAnswer."""
        host = f"{name}.local"
        with contextlib.closing(http.client.HTTPConnection(host)) as connection:
            try:
                self.connect(connection, name, seconds)
                connection.request("GET", path)
                answer = connection.getresponse()
                text = answer.read().decode()
            except (OSError, http.client.HTTPException) as error:
                raise flock.NoAnswer(f"{host}{path}: {error!r}") from None
        if answer.status != 200:
            raise flock.NoAnswer(f"{host}{path}: {answer.status} {text[:100]!r}")
        return text.split()

    def visit(self, app):
        for number in itertools.count():
            if self.done.wait(WRITE_PAUSE_S):
                return
            began, writes = time.monotonic(), app.name in WRITERS
            try:
                version, _ = self.get(app.name, f"/add/{number}" if writes else "/", REQUEST_S)
            except flock.NoAnswer as error:
                self.outages.note_failure(app.name, began, error)
                continue
            self.outages.note_success(app.name)
            if writes:
                app.notes[str(number)] = time.monotonic()
                self.written += 1
            require(not is_defective(version), "verdicts are true", f"{version} has served")

    def watch_holders(self):
        """The kernels answer within the call that sends, so each answer belongs to its request."""
        def receive():
            with contextlib.suppress(BlockingIOError):
                while True:
                    yield link.recv(128)

        with self.house.socket("client", socket.AF_PACKET, socket.SOCK_RAW) as link:
            link.bind(("wlan0", ETH_P_ARP))
            link.setblocking(False)
            own, address = link.getsockname()[4], socket.inet_aton(self.address)
            request = b"\xff" * 6 + own + struct.pack("!HHHBBH", ETH_P_ARP, 1, 0x800, 6, 4, 1)
            request += own + socket.inet_aton(flock.ADDRESS["client"]) + bytes(6) + address
            while not self.done.wait(ARP_PAUSE_S):
                list(receive())
                link.send(request)
                holders = {frame[22:28] for frame in receive()
                           if frame[:6] == own and frame[28:32] == address}
                require(len(holders) <= 1, "one holder", f"two Pis answered at {time.ctime()}")
