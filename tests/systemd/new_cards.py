"""Two Pis whose apps take writes while their cards get another system."""

import re
import threading
from pathlib import Path

from test_install import (
    HOME,
    WAIT_S,
    TwoPis,
    await_answer,
    describe,
    eventually,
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
PAUSE_S = 1  # between a writer's rounds, which leaves the processor to the Pis


def covey(words, pi="pi2"):
    return type_in(HOME, f"ssh -n covey@{pi}.local {words}")


def read_status(pi):
    return on_pc(f"ssh -n covey@{pi}.local status", check=False).stdout


class NewCards(TwoPis):
    more_packages = ("postgresql", "redis-server", "python3-venv")
    stores = STORES

    def add_apps(self):
        (HOME / "app").mkdir()
        (HOME / "app/serve").write_text(APP)
        (HOME / "app/Procfile").write_text("web: python3 serve\n")
        make_repository("app")
        for app, server in (("notes", "postgres"), ("blog", "postgres"), ("diary", "redis")):
            covey(f"add {server} --for {app}")
            type_in(HOME / "app", f"git push covey@pi2.local:{app}.git main")
        await_answer("blog", "/postgres", "-d first")

    def write_round(self, note):
        for store in STORES:
            if request(*store, f"-d {note}"):
                self.acknowledged[store].add(note)

    def read_stores(self):
        return {store: await_answer(*store) for store in STORES}

    def begin_writing(self):
        self.acknowledged = {store: set() for store in self.stores}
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
        stored = self.read_stores()
        for store, notes in self.acknowledged.items():
            print(f"{store}: {len(notes)} acknowledged writes")
            self.assertEqual(notes - set(re.findall(r"note\d+", stored[store])), set(), store)

    def check_a_restore(self, pi):
        dump = re.search(r"copy, (\S+)\.", covey("data backup postgres", pi))[1]
        covey("data backup redis-diary", pi)
        await_answer("blog", "/postgres", "-d mistake")
        covey(f"restore blog {dump} --only db", pi)
        self.assertEqual(await_answer("blog", "/postgres").split(), ["ok", "first"])

    def await_step(self, pi, command):
        eventually(lambda: re.search(f"Next: .*{command}", read_status(pi)),
                   lambda: read_status(pi), WAIT_S)
        print(read_status(pi), flush=True)

    def choose_system(self, system):
        """For the cards from now on."""
        TwoPis.release, TwoPis.source = system, Path(TwoPis.source).parent / system
        pis("release", system)
        pis("fetch", "busybox", *self.more_packages, *packages())

    def replace_card(self, name, survivor):
        pis("off", name)
        pis("start", name)
        on_pc(f"scp covey-*/provisioning/setup.sh covey-*/covey.tar.gz {name}: && "
              f"ssh {name} mkdir packages && scp {' '.join(map(str, packages()))} {name}:packages")
        type_in(HOME, f"ssh -t {name} sudo bash setup.sh --sudo-without-password")
        return type_in(HOME, f"ssh -n {survivor} sudo agentctl -q node replace {name} | "
                             f"ssh {name} sudo agentctl join -")
