"""Requests one after the other on connections that are kept alive: who loses one?

    http_load.py SECONDS CONNECTIONS [POST] URL...

With "-" for SECONDS it goes on until its standard input ends. Each connection keeps to one of the
URLs. Prints one line of JSON: ok, failed (with the first few reasons) and the slowest answer in
seconds. A connection that the server said it would close is opened anew."""

import http.client
import json
import math
import sys
import threading
import time
from urllib.parse import urlparse

TIMEOUT_S = 5
PAUSE_S = 0.01  # between the requests of one connection, or the load would take a whole core
FAILURES_SHOWN = 5


class Load:
    def __init__(self, seconds: float, method: str) -> None:
        self.method = method
        self.end = time.monotonic() + seconds
        self.ok = 0
        self.slowest = 0.0
        self.failures: list[str] = []
        self.lock = threading.Lock()

    def note(self, began: float, failure: str | None) -> None:
        with self.lock:
            self.slowest = max(self.slowest, time.monotonic() - began)
            if failure is None:
                self.ok += 1
            else:
                self.failures.append(failure)

    def run(self, url: str) -> None:
        target = urlparse(url)
        connection = None
        while time.monotonic() < self.end:
            time.sleep(PAUSE_S)
            began = time.monotonic()
            try:
                connection = connection or http.client.HTTPConnection(
                    target.hostname or "", target.port, timeout=TIMEOUT_S)
                connection.request(self.method, target.path or "/")
                answer = connection.getresponse()
                answer.read()
                self.note(began, None if answer.status == 200 else f"{url}: {answer.status}")
                if answer.will_close:
                    connection.close()
                    connection = None
            except (OSError, http.client.HTTPException) as error:
                self.note(began, f"{url}: {error!r}")
                connection = None


def main() -> None:
    endless = sys.argv[1] == "-"
    load = Load(math.inf if endless else float(sys.argv[1]),
                "POST" if "POST" in sys.argv else "GET")
    urls = [word for word in sys.argv[3:] if word != "POST"]
    threads = [threading.Thread(target=load.run, args=(urls[i % len(urls)],))
               for i in range(int(sys.argv[2]))]
    for thread in threads:
        thread.start()
    print("started", flush=True)
    if endless:
        sys.stdin.read()
        load.end = 0
    for thread in threads:
        thread.join()
    print(json.dumps({"ok": load.ok, "failed": len(load.failures),
                      "first": load.failures[:FAILURES_SHOWN], "slowest": round(load.slowest, 2)}))


if __name__ == "__main__":
    main()
