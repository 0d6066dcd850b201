#!/usr/bin/python3
"""New connections to a Service, one every 20 ms, as a client beside the flock makes them.

    connections.py ADDRESS PORT HOST LIMIT

goes on until its standard input ends. Each that is over is a line: when it began (seconds of the
monotonic clock), and what the page said, or "-" if there was none within LIMIT seconds."""

import asyncio
import subprocess
import sys
import threading
import time
from typing import Any

EVERY_S = 0.02
LIMIT_S = 0.9
MANY = 100  # connections in a row


class Connections:
    """What a client sees of an address while a with statement lasts."""

    def __init__(self, flock: Any, address: str, port: int = 80, host: str = "",
                 limit_s: float = LIMIT_S) -> None:
        self.seen: list[tuple[float, str]] = []
        self.process = subprocess.Popen(
            ["nsenter", f"--net=/run/netns/{flock.prefix}-client", "--",
             __file__, address, str(port), host or address, str(limit_s)],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.reader = threading.Thread(target=self.read)
        self.reader.start()

    def read(self) -> None:
        for line in self.process.stdout:
            begun, said = line.split(maxsplit=1)
            self.seen.append((float(begun), said.strip()))

    def __enter__(self) -> "Connections":
        return self

    def __exit__(self, *_: object) -> None:
        self.process.stdin.close()
        self.reader.join()
        self.process.wait()
        self.process.stdout.close()

    def good(self, since: float = 0) -> bool:
        """Whether the last ones of those that began since then were answered."""
        last = [said for begun, said in self.seen if begun > since][-MANY:]
        return len(last) == MANY and "-" not in last

    def pages(self) -> set[str]:
        """What the last ones were told."""
        return {said for _, said in self.seen[-MANY:]}

    def figures(self, cut: float) -> str:
        after = sorted(x for x in self.seen if x[0] > cut)
        first = next(begun for begun, said in after if said != "-") - cut
        failed = [begun - cut for begun, said in after if said == "-"]
        return (f"answers {first:.2f} s after the cut; {len(failed)} connections failed, the last "
                f"began after {max(failed, default=0):.2f} s; "
                f"{sum(begun > 2 for begun in failed)} later than 2 s")


async def ask(address: str, port: str, host: str) -> str:
    reader, writer = await asyncio.open_connection(address, int(port))
    try:
        writer.write(f"GET / HTTP/1.0\r\nHost: {host}\r\n\r\n".encode())
        head, _, page = (await reader.read()).partition(b"\r\n\r\n")
        return page.decode().strip() if b" 200 " in head.splitlines()[0] else "-"
    finally:
        writer.close()


async def connect(address: str, port: str, host: str, limit_s: str) -> None:
    begun = time.monotonic()
    try:
        said = await asyncio.wait_for(ask(address, port, host), float(limit_s))
    except (OSError, TimeoutError, IndexError):
        said = "-"
    print(f"{begun:.3f} {said or '-'}", flush=True)


async def main() -> None:
    ended = asyncio.get_running_loop().run_in_executor(None, sys.stdin.read)
    running = set()
    while not ended.done():
        task = asyncio.create_task(connect(*sys.argv[1:]))
        running.add(task)
        task.add_done_callback(running.discard)
        await asyncio.sleep(EVERY_S)
    await asyncio.gather(*running)


if __name__ == "__main__":
    asyncio.run(main())
