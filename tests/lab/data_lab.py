"""What the tests of agentctl data share: power cuts, cards, and the example's shop."""

import json
import re
import shlex
import subprocess
import time
import uuid
from datetime import datetime

import flock
from flock import ROOT, eventually
from test_secret import Flock

MANUAL = (ROOT / "docs/reference/data.md").read_text()


def block(heading: str) -> str:
    """The first code block of docs/reference/data.md after this heading."""
    return MANUAL.partition(f"\n## {heading}\n")[2].split("```")[1].partition("\n")[2]


def cluster(*labelled: str) -> str:
    """cluster.yaml with the manual's default, and the label data on these Pis."""
    text = flock.CLUSTER + block("Keep a workload with its data").removeprefix("spec:\n")
    for name in labelled:
        text = text.replace(f"{name}, labels: {{", f'{name}, labels: {{data: "true", ')
    return text


def shrink_shop(pis: flock.Flock) -> None:
    """Gives each smartbiz-api three connections instead of ten. After every restart or switchover
    of PostgreSQL, each costs a login and a server process."""
    document = pis.desired / "apps/smartbiz/smartbiz.yaml"
    pool = '    - {name: DB_READERS, value: "1"}\n    - {name: DB_WRITERS, value: "2"}\n'
    document.write_text(document.read_text().replace("  env:\n", f"  env:\n{pool}", 1))


class DataTest(flock.FlockTest):
    def pi(self, name: str) -> flock.Pi:
        return next(pi for pi in self.flock.pis if pi.name == name)

    def alive(self) -> flock.Pi:
        return next(pi for pi in self.flock.pis if pi.process.poll() is None)

    def must(self, *arguments: str) -> subprocess.CompletedProcess:
        return self.flock.must(self.alive(), *arguments)

    def refused(self, words: str, *arguments: str) -> str:
        result = self.alive().ctl(*arguments, stdin=subprocess.DEVNULL)
        self.assertNotEqual(result.status, 0, result.stdout)
        self.assertIn(words, result.stderr)
        return result.stderr

    def type(self, lines: str) -> str:
        """Types lines of the manual, and returns what they print. Each command of a pipe begins
        with "pi1$", "ssh pi@pi1.local" or "ssh covey@pi1.local"."""
        printed = ""
        for line in lines.replace("sudo ", "").splitlines():
            line = re.sub(r"^ssh covey@(\w+)\.local ([^#]*).*", r"\1$ agentctl shell -- '\2'", line)
            line = re.sub(r"ssh (?:pi@)?(pi\d)(?:\.local)? ", r"\1$ ", line)
            piped = ""
            for command in line.split(" | "):
                name, _, *arguments = shlex.split(command.replace("$ ", " ", 1))
                result = self.flock.must(self.pi(name), *arguments, input=piped)
                piped = result.stdout
                printed += result.stderr + result.stdout
        return printed

    def item(self, name: str) -> dict:
        """The row of agentctl data, or {}."""
        return next((i for i in self.alive().items("data") if i["name"] == f"{name}.0"), {})

    def kept(self, name: str) -> flock.Pi:
        """Waits until the workload is ready on its own folder, and returns its Pi."""
        def home() -> flock.Pi | bool:
            item = self.item(name)
            instance = self.alive().instances(name).get(f"{name}.0", {})
            return ("claim" in item and item["state"] == "in use" and "operation" not in item
                    and (instance.get("state"), instance.get("node")) == ("ready", item["node"])
                    and self.pi(item["node"]))

        return eventually(home, lambda: f"{self.item(name)} {self.alive().headline()}", 90)

    def await_current_copy(self, name: str) -> None:
        """Until the current copy has all that was written before this call."""
        called = time.time()

        def is_copied() -> bool:
            until = self.item(name).get("currentCopy", {}).get("time")
            return until is not None and datetime.fromisoformat(until).timestamp() > called

        eventually(is_copied, lambda: self.item(name), 180)

    def waits(self, name: str, words: str) -> None:
        eventually(lambda: self.item(name).get("state") == "waiting"
                   and words in self.alive().headline(), lambda: self.alive().headline())
        self.assertNotIn(f"{name}.0", dict(p for pi in self.flock.pis for p in pi.processes()))

    def power_off(self, pi: flock.Pi) -> None:
        self.flock.power_off(pi)

    def power_on(self, pi: flock.Pi) -> None:
        self.flock.power_on(pi)

    def see_each_other(self) -> None:
        for pi in self.flock.pis:
            self.flock.must(pi, "--timeout", "60", "wait", f"members={len(self.flock.pis)}")


class ShopTest(DataTest):
    """The example's PostgreSQL and smartbiz-api, switched on as its README says."""

    make = Flock  # the passwords of Routes need a tmpfs
    labelled = ("pi2",)

    @classmethod
    def prepare(cls):
        cls.orders = {}
        cls.flock.switch_on("postgres", "smartbiz")
        shrink_shop(cls.flock)
        cls.flock.push({"cluster.yaml": cluster(*cls.labelled), "apps/web/vip.yaml": flock.VIP})

    def dump_only(self, schedule: str) -> None:
        """Declines the current copy, so that a restore always takes a dump."""
        path = "apps/postgres/postgres.yaml"
        fields = f"  backup:\n    currentCopy: never\n    schedule: '{schedule}'\n"
        text = (self.flock.desired / path).read_text().replace("  backup:\n", fields)
        self.flock.push({path: text}, to=self.alive())

    def ask(self, path: str, body: dict | None = None, key: str = "") -> tuple[int, dict]:
        """The status and the JSON of the shop's answer."""
        address = (self.alive().vip().get("address") or "").partition("/")[0]
        if not address:
            return 0, {}
        post = ["-H", "Content-Type: application/json", "-d", json.dumps(body)] if body else []
        post += ["-H", f"Idempotency-Key: {key}"] if key else []
        text = self.flock.inside("client", "curl", "-s", "-m", "10", "-w", "%{http_code}", "-H",
                                 "Host: smartbiz.local", "-u", self.flock.logins["smartbiz"],
                                 *post, f"http://{address}/api{path}",
                                 check=False).stdout
        return int(text[-3:] or 0), json.loads(text[:-3]) if text.startswith("{") else {}

    def is_open(self) -> None:
        eventually(lambda: self.ask("/articles")[0] == 200, lambda: self.alive().headline(), 120)

    def create(self, path: str, body: dict) -> int:
        """The new id. Like the shop's page, it retries under one key, as the address may move."""
        key = uuid.uuid4().hex

        def answered() -> tuple[int, dict] | None:
            status, made = self.ask(path, body, key)
            return (status, made) if 200 <= status < 500 and made else None

        status, made = eventually(answered, lambda: self.alive().headline(), 120)
        self.assertEqual(status, 201, made)
        return made["id"]

    def order(self, count: int) -> None:
        self.is_open()
        name = uuid.uuid4().hex
        article = self.create("/articles", {"name": name, "price_cents": 100, "stock": 99})
        customer = self.create("/customers", {"name": "Ann", "email": f"{name}@a.test"})
        for _ in range(count):
            note = uuid.uuid4().hex
            order = {"customer_id": customer, "note": note, "article_id": article, "quantity": 1}
            self.orders[self.create("/orders", order)] = note

    def lost(self) -> list[int]:
        self.is_open()
        def note(number: int) -> str | None:
            return eventually(lambda: (found := self.ask(f"/orders/{number}"))[0] in (200, 404)
                              and found, f"order {number} gets no answer")[1].get("note")

        return [number for number, wanted in self.orders.items() if note(number) != wanted]
