"""The client of gitops_writes.py: PROTOCOL ADDRESS PORT. Writes numbers until its input ends, reads
them back, and prints how many connections failed and how many acknowledged numbers are gone."""

import http.client
import re
import select
import socket
import sys
from concurrent.futures import ThreadPoolExecutor

INTERVAL_S = 0.02
TIMEOUT_S = 15
AT = (sys.argv[2], int(sys.argv[3]))


def expect(link: socket.socket, request: bytes, answer: bytes) -> None:
    link.sendall(request)
    if (received := link.recv(len(answer), socket.MSG_WAITALL)) != answer:
        raise ConnectionError(f"{received!r} instead of {answer!r}")


def read_numbers(link: socket.socket, request: bytes) -> set[int]:
    link.sendall(request)
    text = b""
    while select.select([link], [], [], 2 if text else TIMEOUT_S)[0] and (more := link.recv(65536)):
        text += more
    return {int(number) for number in re.findall(rb"n/(\d+)/", text)}


class Redis:
    def __init__(self) -> None:
        self.link = socket.create_connection(AT, TIMEOUT_S)

    def write(self, number: int) -> None:
        expect(self.link, b"SET n/%d/ x\r\n" % number, b"+OK\r\n")

    def read(self) -> set[int]:
        return read_numbers(self.link, b"KEYS *\r\n")


class Mqtt:
    """MQTT 3.1.1: each number is a retained message of QoS 1."""

    def __init__(self) -> None:
        self.link = socket.create_connection(AT, TIMEOUT_S)
        expect(self.link, b"\x10\x0c\0\4MQTT\4\2\0\0\0\0", b"\x20\2\0\0")

    def write(self, number: int) -> None:
        topic = b"n/%d/" % number
        head = bytes([0x33, len(topic) + 5, 0, len(topic)])
        expect(self.link, head + topic + b"\0\1x", b"\x40\2\0\1")

    def read(self) -> set[int]:
        return read_numbers(self.link, b"\x82\6\0\1\0\1#\0")


class Http:
    @staticmethod
    def ask(method: str, path: str) -> bytes:
        connection = http.client.HTTPConnection(*AT, timeout=TIMEOUT_S)
        try:
            connection.request(method, path)
            response = connection.getresponse()
            if response.status != 200:
                raise ConnectionError(response.status)
            return response.read()
        finally:
            connection.close()

    def write(self, number: int) -> None:
        self.ask("POST", f"/{number}")

    def read(self) -> set[int]:
        return set(map(int, self.ask("GET", "/").split()))


def main() -> None:
    kind = {"redis": Redis, "mqtt": Mqtt}.get(sys.argv[1], Http)
    written: set[int] = set()
    failed = 0
    client = None
    with ThreadPoolExecutor() as pool:
        download = pool.submit(Http.ask, "GET", "/slow") if sys.argv[1] == "download" else None
        while not select.select([sys.stdin], [], [], INTERVAL_S)[0]:
            number = len(written)
            try:
                client = client or kind()
                client.write(number)
            except (OSError, http.client.HTTPException) as error:
                print(f"write {number}: {error!r}", file=sys.stderr)
                client = None
                failed += bool(written)
                continue
            if not written:
                print("writing", flush=True)
            written.add(number)
        failed += download is not None and download.exception() is not None
    print(failed, len(written - kind().read()))


main()
