"""What tests/bench/owner times. A row's name is its command in the login's help, and a variant
follows after a comma. In a line, {n} is a number that is new each time."""

import re
from collections.abc import Callable
from dataclasses import dataclass

import debian_images
import image_lab
import store_lab
from owner_cluster import Cluster, make_site

REGISTRY = f"http://{image_lab.HOST}:{image_lab.OPEN}"
IMAGE = f"{REGISTRY}/notes:1"
COMPOSE = f'services:\n  web: {{image: "{IMAGE}", ports: ["8081:80"]}}\n'
DOCKERFILE = """FROM scratch
ADD base.tar /
RUN mkdir /www && echo {n} >/www/index.html
EXPOSE 80
STOPSIGNAL SIGKILL
CMD ["httpd", "-f", "-h", "/www"]
"""


@dataclass(frozen=True)
class Row:
    name: str
    line: str | Callable[[Cluster], str]  # a function may first prepare what the command needs
    input: bytes | Callable[[Cluster], bytes] = b""
    statuses: tuple[int, ...] = (0,)
    is_timed: bool = True
    folder: str = ""  # of the clone in which the line is given to git, instead of the login
    pi: Callable[[Cluster], str] = lambda _: "pi1"  # of the login


def row(line: str, name: str = "", **more: object) -> Row:
    """Without a @name, it is the line's first word."""
    return Row(name or line.split()[0], line, **more)


def verb(line: str, variant: str = "", **more: object) -> Row:
    return Row(" ".join(line.split()[:2]) + (f", {variant}" if variant else ""), line, **more)


def untimed(line: str) -> Row:
    return row(line, is_timed=False)


def push(name: str, app: str, files: Callable[[int], dict[str, str | None]]) -> Row:
    def commit(cluster: Cluster) -> str:
        cluster.commit(app, files(next(cluster.numbers)))
        return f"push -f covey@pi1:{app}.git main"

    return Row(f"git push, {name}", commit, folder=f"own/{app}")


def commit_dockerfile(cluster: Cluster) -> str:
    folder = cluster.commit("built", {"Dockerfile": DOCKERFILE.format(n=next(cluster.numbers))})
    (folder / "base.tar").write_bytes(debian_images.base().archive)
    cluster.commit("built", {})
    return "push covey@pi1:built.git main"


def commit_to_cluster(cluster: Cluster) -> str:
    cluster.pull()
    cluster.flock.write({"apps/site/src/index.html": str(next(cluster.numbers))})
    return "push covey@pi1:flock.git HEAD:main"


def name_home(cluster: Cluster) -> str:
    return str(cluster.home("shop").name)


def name_other(cluster: Cluster) -> str:
    return str(cluster.flock.other(cluster.home("shop")).name)


def move_shop(cluster: Cluster) -> str:
    return f"data move shop {name_other(cluster)}"


def restore_shop(cluster: Cluster) -> str:
    newest = re.findall(r"(?m)^\d{8}T\d{6}Z", cluster.shell("restore", "shop", "--list").stdout)[0]
    return f"restore shop {newest} --yes"


def export_shop(cluster: Cluster) -> bytes:
    return cluster.db_with_bytes("export", "shop").stdout


# They only read, so each has the goal for that.
READING = [
    row("help"), row("version"), row("status"), row("status shop", "status, one app"),
    row("apps"), row("apps shop", "apps, one app"), row("logs shop"),
    row("config shop"), row("settings shop"), row("releases shop"),
    row("releases site", "releases, an old app"), row("domain shop"), row("password shop"),
    row("add", "add, the list"), row("store"), verb("store list"), verb("store search diary1"),
    verb("store show diary1"), row("image"), verb("image list"), row("timeout"), row("disk"),
    verb("disk list"), row("protect --dry-run"), row("restore shop --list", "restore, the list"),
    row("data"), verb("data list"), verb("data list shop", "one app"), row("db"), verb("db list"),
    row("system"), row("remote"), row("describe shop"), row("describe pi1", "describe, a Pi"),
    row("events"), row("events shop", "events, one app"), row("builds"), row("cron"),
    row("top -o json", "top, as JSON"),
    row("members"), row("routes"), row("alerts"), row("history"), row("wait healthy"),
    row("page --devices", "page, the devices"), row("files shop list ~/uploads/1", "files, list"),
]

# The rows of a group run in this order, and leave the cluster as they have found it.
GROUPS = [
    [row("doctor", statuses=(0, 1, 3))],
    [row("top")],  # it watches the CPU for a second
    [row("logs shop -n all", "logs, all lines")],
    [row("page")],
    [row("run shop true")],
    [verb("cron run shop-mail --wait")],
    [row("files shop get ~/uploads/", "files, get a folder", pi=name_home)],
    [row("files shop get ~/uploads/", "files, get it through the other Pi", pi=name_other)],
    [row("files shop put note.txt --force", "files, put", input=b"a note")],
    [row("restart shop")],
    [row("config shop set WORD={n}", "config, set"),
     row("rollback shop --settings", "rollback, a setting")],
    [row("config shop seal KEY", "config, seal", input=b"secret"),
     row("config shop unset KEY", "config, unset")],
    [row("settings shop set resources.limits.pids=99", "settings, set"),
     row("settings shop unset resources.limits.pids", "settings, unset")],
    [row("stop shop"), row("start shop")],
    [row("domain shop add store.local", "domain, add"),
     row("domain shop remove store.local", "domain, remove")],
    [row("password site set ann", "password, set"),
     row("password site remove", "password, remove")],
    [row("timeout 601", "timeout, set"), untimed("timeout 600")],
    [row("decline alerts")],
    [row("rebuild site")],
    [push("a program", "shop", lambda n: {"version": str(n)}), row("rollback shop")],
    [push("a site", "site", lambda n: {"index.html": str(n)})],
    [Row("git push, the cluster's repository", commit_to_cluster, folder="desired")],
    [push("a new app", "blog", lambda n: make_site(f"blog{n}")), row("destroy blog --yes")],
    [push("a Compose file", "wiki", lambda n: {"compose.yaml": f"{COMPOSE}# {n}\n"}),
     untimed("destroy wiki --yes")],
    [Row("git push, a Dockerfile", commit_dockerfile, folder="own/built"),
     untimed("destroy built --yes")],
    [Row("git clone, the cluster", "clone covey@pi1:flock.git cluster{n}", folder="own")],
    [verb("compose up notes", input=COMPOSE.encode()), verb("compose show notes"),
     Row("git clone, an app", "clone covey@pi1:notes.git notes{n}", folder="own"),
     untimed("destroy notes --yes")],
    [verb(f"image show {IMAGE}"), verb(f"image add box {IMAGE}"), verb("image check"),
     verb("image update box :2"), verb("image set box --env COLOR={n}"), verb("image reset box"),
     untimed("destroy box --yes"), verb("data remove box --yes")],
    [verb("image schedule weekly"), untimed("image schedule off")],
    [verb(f"image login {REGISTRY} --login ann", input=b"token"), verb(f"image logout {REGISTRY}")],
    [verb("store update lab"), verb("store remove lab"),
     verb(f"store add {store_lab.URL} --name lab")],
    [row("add postgres --for site", "add, a database"), verb("db unlink site"),
     verb("db remove site --yes")],
    [verb("db open shop", input=b"SELECT count(*) FROM orders")],
    [verb("db export shop"), verb("db import shop --yes", input=export_shop)],
    [verb("data backup shop"), verb("data backup shop --with-db", "with its database"),
     Row("restore", restore_shop), row("restore shop --undo --yes", "restore, undo")],
    [Row("data move", move_shop)],
]

EXCLUDED = {
    "dismiss": "it needs a conflict; it makes its commit as timeout does",
    "disk add": "it needs a USB disk; it makes its commit as timeout does",
    "disk remove": "likewise",
    "system update": "its time is that of apt and of two reboots",
    "system cancel": "it needs such an update",
    "offsite": "its time is that of restic: tests/bench/data --offsite",
    "offsite list": "likewise",
    "offsite backup": "likewise",
    "offsite remove": "likewise",
    "remote connect": "its time is that of the Git host",
    "remote sync": "likewise",
    "remote disconnect": "it needs a Git host; it makes its commit as timeout does",
}


def list_commands(help_text: str) -> set[str]:
    """The commands in the login's help, with their verbs."""
    described = re.findall(r"(?m)^  ([a-z]+(?: [a-z]+(?= ))?) ", help_text)
    others = re.search(r"(?m)^Also: (.*)", help_text)
    return {*described, *(others[1].split(", ") if others else [])}


def find_mismatches(help_text: str) -> set[str]:
    """The commands that only the help has, or only this file."""
    rows = READING + [each for group in GROUPS for each in group]
    named = {each.name.partition(",")[0] for each in rows if each.is_timed and not each.folder}
    return (named | set(EXCLUDED)) ^ (list_commands(help_text) | {"help"})
