"""docs/guides/newer-debian.md under writes: pi1's card dies, and the status leads from two Pis with
Debian 12 to two with Debian 13.

    test_newer_debian.py PACKAGES/12 12     with the packages for Debian 13 in PACKAGES/13
"""

import json
import re
import threading
from pathlib import Path

import test_install
from test_install import (
    HOME,
    WAIT_S,
    TwoPis,
    await_answer,
    describe,
    eventually,
    main,
    make_repository,
    on_pc,
    packages,
    pis,
    request,
    type_in,
)

# POST /STORE adds its body to that store, and GET /STORE lists what it has.
APP = """import contextlib, glob, http.server, os, sqlite3, subprocess

def postgres(note):
    change = f"INSERT INTO notes VALUES ('{note}')" if note else "TABLE notes"
    return subprocess.check_output([
        max(glob.glob("/usr/lib/postgresql/*/bin/psql")), "-qAtXw", os.environ["DATABASE_URL"],
        "-1", "-c", "SET client_min_messages = error; CREATE TABLE IF NOT EXISTS notes (note text)",
        "-c", change, "-v", "ON_ERROR_STOP=1"], text=True)

def redis(note):
    words = ["rpush", "notes", note] if note else ["lrange", "notes", "0", "-1"]
    return subprocess.check_output(
        ["redis-cli", "-e", "--no-auth-warning", "-u", os.environ["REDIS_URL"], *words], text=True)

def sqlite(note):
    with contextlib.closing(sqlite3.connect(os.environ["HOME"] + "/notes.db")) as file, file:
        file.execute("CREATE TABLE IF NOT EXISTS notes (note text)")
        if note:
            file.execute("INSERT INTO notes VALUES (?)", [note])
        return " ".join(row[0] for row in file.execute("SELECT note FROM notes"))

class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self, note=""):
        store = {"/postgres": postgres, "/redis": redis, "/sqlite": sqlite}.get(self.path, str)
        said = store(note)
        self.send_response(200)
        self.end_headers()
        self.wfile.write(f"ok {said}".encode())

    def do_POST(self):
        self.do_GET(self.rfile.read(int(self.headers["Content-Length"])).decode())

http.server.ThreadingHTTPServer(("", int(os.environ["PORT"])), Handler).serve_forever()
"""
STORES = (("notes", "/postgres"), ("diary", "/sqlite"), ("diary", "/redis"))
QUEUE = "/api/queues/%2F/kept"
PAUSE_S = 1  # between a writer's rounds, which leaves the processor to the Pis


def covey(words, pi="pi2"):
    return type_in(HOME, f"ssh -n covey@{pi}.local {words}")


class NewerDebian(TwoPis):
    more_packages = ("postgresql", "redis-server", "rabbitmq-server", "python3-venv")

    def add_apps(self):
        said = covey("add smartbiz orders")
        self.logins = {app: f"-u {user}:{password} -H content-type:application/json"
                       for app, user, password
                       in re.findall(r"log in to (\S+) as (\w+) with the password (\w+)", said)}
        (HOME / "app").mkdir()
        (HOME / "app/serve").write_text(APP)
        (HOME / "app/Procfile").write_text("web: python3 serve\n")
        make_repository("app")
        for app, server in (("notes", "postgres"), ("blog", "postgres"), ("diary", "redis")):
            covey(f"add {server} --for {app}")
            type_in(HOME / "app", f"git push covey@pi2.local:{app}.git main")
        await_answer("blog", "/postgres", "-d first")
        self.call_broker(QUEUE, {"durable": True}, "-X PUT -i")

    def call_broker(self, path, body, options=""):
        return request("rabbitmq", path,
                       f"{self.logins['rabbitmq']} {options} -d '{json.dumps(body)}'")

    def write_round(self, note):
        for store in STORES:
            if request(*store, f"-d {note}"):
                self.acknowledged[store].add(note)
        if request("smartbiz", "/api/customers", f"{self.logins['smartbiz']} -d "
                   f"'{json.dumps({'name': note, 'email': f'{note}@example.com'})}'"):
            self.acknowledged["shop"].add(note)
        message = {"routing_key": "kept", "payload": note, "payload_encoding": "string",
                   "properties": {"delivery_mode": 2}}
        if "true" in self.call_broker("/api/exchanges/%2F/amq.default/publish", message):
            self.acknowledged["queue"].add(note)

    def begin_writing(self):
        self.acknowledged = {store: set() for store in (*STORES, "shop", "queue")}
        self.stop = threading.Event()

        def write():
            number = 0
            while not self.stop.wait(PAUSE_S):
                number += 1
                self.write_round(f"note{number}")

        self.writer = threading.Thread(target=write)
        self.writer.start()
        self.addCleanup(self.writer.join)
        self.addCleanup(self.stop.set)

    def await_writes(self):
        before = {store: len(notes) for store, notes in self.acknowledged.items()}

        def silent():
            return [store for store in before if len(self.acknowledged[store]) == before[store]]

        eventually(lambda: not silent(), lambda: f"no writes to {silent()}. {describe()}", WAIT_S)

    def check_nothing_is_lost(self):
        self.stop.set()
        self.writer.join()
        stored = {store: await_answer(*store) for store in STORES}
        stored["shop"] = await_answer("smartbiz", "/api/export/customers.csv",
                                      self.logins["smartbiz"])
        stored["queue"] = self.call_broker(
            f"{QUEUE}/get", {"count": 100000, "ackmode": "ack_requeue_true", "encoding": "auto"})
        for store, notes in self.acknowledged.items():
            print(f"{store}: {len(notes)} acknowledged writes")
            self.assertEqual(notes - set(re.findall(r"note\d+", stored[store])), set(), store)

    def check_a_restore(self, pi):
        covey("data backup postgres", pi)
        covey("data backup redis-diary", pi)
        await_answer("blog", "/postgres", "-d mistake")
        covey("db restore blog --yes", pi)
        self.assertEqual(await_answer("blog", "/postgres").split(), ["ok", "first"])

    def await_step(self, pi, command):
        def status():
            return on_pc(f"ssh -n covey@{pi}.local status", check=False).stdout

        eventually(lambda: re.search(f"Next: .*{command}", status()), status, WAIT_S)
        print(status(), flush=True)

    def replace_card(self, name, survivor):
        pis("off", name)
        pis("start", name)
        on_pc(f"scp covey/provisioning/setup.sh covey/covey.tar.gz {name}: && "
              f"ssh {name} mkdir packages && scp {' '.join(map(str, packages()))} {name}:packages")
        type_in(HOME, f"ssh -t {name} sudo bash setup.sh --sudo-without-password")
        return type_in(HOME, f"ssh -n {survivor} sudo agentctl -q node replace {name} | "
                             f"ssh {name} sudo agentctl join -")

    def test_from_two_cards_of_debian_12_to_two_of_13(self):
        self.install()
        self.bootstrap()
        self.add_apps()
        self.begin_writing()
        self.await_writes()
        self.wait_for("healthy")
        self.check_a_restore("pi2")
        # A dead card takes RabbitMQ's messages and a folder's last seconds along, but no commit.
        covey("data move --all pi2")
        self.wait_for("healthy")
        covey("data switchover postgres")
        self.wait_for("healthy")
        pis("off", "pi1")
        self.await_writes()

        TwoPis.release, TwoPis.source = "13", Path(TwoPis.source).parent / "13"
        pis("release", "13")
        pis("fetch", "busybox", *self.more_packages, *packages())
        self.assertIn("pi1 has Debian 13, and pi2 has Debian 12", self.replace_card("pi1", "pi2"))
        self.await_step("pi2", "data upgrade")
        self.check_a_restore("pi2")
        covey("data upgrade")
        self.await_writes()
        self.check_a_restore("pi2")

        self.await_step("pi1", "node replace pi2")
        self.replace_card("pi2", "pi1")
        self.wait_for("healthy")
        self.await_writes()
        self.check_a_restore("pi1")
        self.check_nothing_is_lost()
        self.assertRegex(covey("status", "pi1"), r"postgres +paired")


if __name__ == "__main__":
    test_install.LIMIT_S = 3500  # below its TIMEOUT in CMakeLists.txt
    main()
