"""The cluster of tests/bench/owner, and the stages in which it grows."""

import itertools
import random
import subprocess
import time

import debian_images
import store_lab
from link_lab import PLAIN, PSQL
from page_lab import PageTest
from report import SMOKE

MANY_APPS = 6 if SMOKE else 50
COMMITS = 20 if SMOKE else 1500  # four a day
RECORDED_COMMITS = 2 if SMOKE else 40  # with the pushes, they fill the 200 events that agentd lists
POINTS = 2 if SMOKE else 12  # made by hand, one a month
YEAR_S = 365 * 86400
STORE_ENTRIES = 3 if SMOKE else 170  # as in the store of CasaOS
# The usual data of the app shop.
SOURCE_FILES, DATA_FILES, TABLE_ROWS, LOG_LINES = (4, 10, 100, 100) if SMOKE else (
    200, 1000, 20_000, 5000)
DATA_FILE_BYTES = 10_000
FILL_FOLDER = """import os, sys
for n in range(int(sys.argv[1])):
    path = os.path.expanduser(f"~/uploads/{n % 30}/{n}.jpg")
    os.makedirs(os.path.dirname(path), exist_ok=True)
    if not os.path.exists(path):
        open(path, "wb").write(os.urandom(int(sys.argv[2])))
"""


def make_text(seed: object, lines: int) -> str:
    numbers = random.Random(str(seed))
    return "".join(f"value_{numbers.getrandbits(24)} = {numbers.random()}\n" for _ in range(lines))


def make_site(name: str) -> dict[str, str | None]:
    """A small project, with the YAML files that such projects have for other tools."""
    pages = {f"posts/{n}.html": make_text((name, n), 30) for n in range(20)}
    return {"index.html": name, ".github/workflows/check.yml": "on: push\njobs: {}\n", **pages}


def describe_commit(when: int, message: str, path: str, text: str) -> str:
    """In the language of git fast-import."""
    return (f"commit refs/heads/year\ncommitter lab <lab@covey.invalid> {when} +0000\n"
            f"data {len(message)}\n{message}\nM 100644 inline {path}\ndata {len(text)}\n{text}\n")


class Cluster(store_lab.StoreTest, PageTest):
    """It begins with the apps shop, its PostgreSQL, and site, beside the first commit's page."""

    make = PageTest.make  # without the small cards of the images' tests
    numbers = itertools.count(1)  # for changes that must be new

    def begin(self) -> None:
        entry = store_lab.ENTRY.format(image=self.notes_image, more="")
        self.flock.write({f"Apps/Diary{n}/docker-compose.yml": entry.replace("diary", f"diary{n}")
                          for n in range(STORE_ENTRIES)}, folder=self.store)
        self.registry.push("notes:2", debian_images.dropping("2"))
        self.push("site", make_site("site"))
        self.push("shop", {**PLAIN, "fill": FILL_FOLDER})
        self.shell("add", "postgres", "--for", "shop")
        self.shell("settings", "shop", "set", "jobs.mail.schedule=@yearly",
                   "jobs.mail.command=true")
        self.shell("destroy", "welcome", "--yes")
        self.shell("store", "add", store_lab.URL, "--name", "lab")
        self.fill_shop(1)

    def rest(self) -> None:
        for pi in self.flock.pis:
            self.flock.must(pi, "--timeout", "600", "wait", "settled")
        self.flock.settle()

    def fill_shop(self, times: int) -> None:
        """Gives shop so many @times the usual source files, data files, rows and log lines."""
        self.push("shop", {f"lib/{n % 40}/module{n}.txt": make_text(n, 100)
                           for n in range(times * SOURCE_FILES)})
        self.shell("run", "shop", "python3", "fill", str(times * DATA_FILES), str(DATA_FILE_BYTES))
        self.shell("run", "shop", "sh", "-c", f'{PSQL} "$DATABASE_URL"', input=(
            "DROP TABLE IF EXISTS orders; CREATE TABLE orders AS SELECT n, md5(n::text) AS note "
            f"FROM generate_series(1, {times * TABLE_ROWS}) n"))
        self.inside("shop", f"seq -f 'order %.0f is paid' {times * LOG_LINES} >/proc/$PPID/fd/1")

    def add_apps(self) -> None:
        for number in range(3, MANY_APPS):
            self.push(f"site{number}", make_site(f"site{number}"), "-o", "no-wait", "main")

    def add_year(self) -> None:
        self.add_old_commits()
        for number in range(RECORDED_COMMITS):
            self.config(f"site{3 + number % (MANY_APPS - 3)}", "set", f"N={number}", "--no-wait")
        self.rest()
        for _ in range(POINTS):
            self.shell("data", "backup", "shop", "--with-db")

    def add_old_commits(self) -> None:
        """Each is like a push of one app, and a third of them are of shop. They are written
        directly, because so many pushes would take half an hour."""
        self.pull()
        began, numbers = int(time.time()) - YEAR_S, random.Random(0)
        head = self.flock.git("rev-parse", "HEAD").stdout
        stream = [f"reset refs/heads/year\nfrom {head}"]
        for n in range(COMMITS):
            app = "shop" if n % 3 == 0 else f"site{numbers.randrange(3, MANY_APPS)}"
            message = f"{app}: change {n}\n\nSource-Commit: {numbers.getrandbits(160):040x}\n"
            stream.append(describe_commit(began + n * YEAR_S // COMMITS, message,
                                          f"apps/{app}/src/news.txt", make_text(n, 30)))
        subprocess.run(["git", "-C", self.flock.desired, "fast-import", "--quiet"],
                       input="".join(stream), text=True, check=True)
        self.flock.git("merge", "-q", "--ff-only", "year")
        self.flock.git("push", "-o", "no-wait", "covey@pi1:flock.git", "HEAD:main")
        self.rest()
