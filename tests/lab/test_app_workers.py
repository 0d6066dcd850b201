"""One setting reaches every process of an app."""

import flock
from app_lab import AppTest, server
from flock import eventually

PROCFILE = "web: python3 serve\nworker: echo greeting=$GREETING; exec sleep 1d\n"
# The workloads have no entries of their own here, so both count as written on the last line.
SETTINGS = """apiVersion: covey.dev/v1
kind: Settings
spec:
  env: [{name: GREETING, value: hello}]
"""


class Workers(AppTest):
    def test_a_variable_reaches_the_web_process_and_the_worker(self) -> None:
        self.push("shop", {"Procfile": PROCFILE, **server("one")})
        self.pull()
        self.flock.push({"apps/shop/settings.yaml": SETTINGS})
        self.expect("shop", "/GREETING", "one hello")
        eventually(lambda: "greeting=hello" in self.pi1.ctl("logs", "shop-worker").stdout,
                   "the worker has not printed the variable")


if __name__ == "__main__":
    flock.main()
