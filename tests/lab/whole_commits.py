"""The rows of test_whole_commands.py for the commands that make a commit. test_commit_faults.py has
the push of an app, and the faults that only a commit can meet."""

import itertools
import re
from collections.abc import Callable
from dataclasses import replace

import debian_images
from app_lab import server
from image_lab import Registry
from link_lab import PLAIN
from whole_lab import COMMITTED, Lab, Row

POOLS = ("10.77.0.240-10.77.0.247", "10.77.0.240-10.77.0.248")
LIMIT = "resources.limits.pids"
numbers = itertools.count()


def commit_row(name: str, command: str, refused: str, prepare: Callable[[Lab], object],
               observe: Callable[[Lab], object], **more: object) -> Row:
    return Row(name, command, refused, prepare, observe, points=(COMMITTED,), **more)


def push_site(lab: Lab) -> None:
    lab.push("site", {**server("v1"), "Procfile": "web: python3 serve\n"})


def on_site(line: str) -> Callable[[Lab], None]:
    def prepare(lab: Lab) -> None:
        lab.need(push_site)
        lab.must(line)

    return prepare


def read(lab: Lab, path: str) -> str:
    return lab.in_cluster("show", f"main:{path}")


def has_file(lab: Lab, path: str) -> bool:
    return lab.in_cluster("ls-tree", "main", path) != ""


def exists(app: str) -> Callable[[Lab], object]:
    """In the repository, and on each Pi."""
    return lambda lab: {has_file(lab, f"apps/{app}"), *(bool(pi.app(app)) for pi in lab.flock.pis)}


def remove(app: str) -> Callable[[Lab], object]:
    return lambda lab: has_file(lab, f"apps/{app}") and lab.must(f"destroy {app} --yes")


def write(lab: Lab, files: dict[str, str | None]) -> None:
    lab.pull()
    lab.flock.apply({**files, "README.md": str(next(numbers))})


# ---- settings ----

def variable(verb: str, word: str, after: str, **more: object) -> Row:
    name = word.partition("=")[0]
    return commit_row(f"config {verb}", f"config site {verb} {word}",
                      f"config site {verb} {word} 1=2",
                      on_site(f"config site set {name}=old"),
                      lambda lab: lab.get("site", f"/{name}"),
                      before="v1 old", after=f"v1 {after}", **more)


def setting(name: str, command: str, undo: str, line: str, before: bool) -> Row:
    return commit_row(name, command, command.replace("site", "Site"), on_site(undo),
                      lambda lab: line in read(lab, "apps/site/settings.yaml"),
                      before=before, after=not before)


def fail_push(lab: Lab) -> None:
    on_site("config site set COLOR=old")(lab)
    lab.push("site", {"serve": f"exit({next(numbers)})"}, succeeds=False)


def list_hosts(lab: Lab) -> list[str]:
    return sorted(set(re.findall(r"site\d?\.local", lab.must("routes --json"))))


def hosts(verb: str, names: str, before: list[str], after: list[str]) -> Row:
    return commit_row(f"domain {verb}", f"domain site {verb} {names}",
                      f"domain site {verb} {names} a_b",
                      on_site(f"domain site set {' '.join(before)}"),
                      list_hosts, before=before, after=after)


def password(verb: str, words: str, undo: str, before: bool) -> Row:
    def prepare(lab: Lab) -> None:
        lab.need(push_vault)
        lab.must(f"password vault {undo}")

    return commit_row(f"password {verb}", f"password vault {verb} {words}",
                      f"password vault {verb} a:b", prepare,
                      lambda lab: lab.get("vault", "/", "-w", "%{http_code}").endswith("401"),
                      before=before, after=not before)


def push_vault(lab: Lab) -> None:
    lab.push("vault", {"index.html": "open"})


def note_settings(lab: Lab) -> None:
    on_site("config site set COLOR=built")(lab)
    lab.noted["settings"] = read(lab, "apps/site/settings.yaml")


def drop_protection(lab: Lab) -> None:
    write(lab, {"cluster.yaml": re.sub(r"(?m)^ *updateOrder:.*\n", "", read(lab, "cluster.yaml"))})


# ---- releases and links ----

def push_twice(lab: Lab) -> None:
    for text in ("first", "second"):
        lab.push("page", {"index.html": text, "number": str(next(numbers))})
        lab.noted[text] = lab.head().strip()


def push_client(lab: Lab) -> None:
    lab.push("client", PLAIN)


def observe_link(lab: Lab) -> set[bool]:
    return {has_file(lab, "apps/postgres/files/links/client"),
            lab.inside("client", "echo $DATABASE_URL") != "", lab.sql("client", "SELECT 1") == "1"}


def link(lab: Lab) -> None:
    lab.need(push_client)
    lab.must("add postgres --for client")


def unlink(lab: Lab) -> None:
    lab.need(push_client)
    if has_file(lab, "apps/postgres/files/links/client"):
        lab.must("db unlink client")


def add_guest(lab: Lab) -> None:
    lab.must("add postgres --for guest")
    lab.push("guest", {**PLAIN, "number": str(next(numbers))})


def observe_guest(lab: Lab) -> set[bool]:
    return exists("guest")(lab) | {has_file(lab, "apps/postgres/files/links/guest")}


# ---- images ----

def start_registry(lab: Lab) -> None:
    registry = Registry(lab.flock)
    lab.addClassCleanup(registry.stop)
    for tag in "1", "2":
        lab.noted[f"image{tag}"] = registry.push(f"notes:{tag}", debian_images.dropping(tag))


def remove_image(lab: Lab) -> None:
    lab.need(start_registry)
    remove("box")(lab)


def reset_image(lab: Lab) -> None:
    lab.need(start_registry)
    verb = "update" if has_file(lab, "apps/box") else "add"
    lab.must(f"image {verb} box {lab.noted['image1']} --env COLOR=old")


SET = variable("set", "COLOR=new", "new", rival=variable("set", "SIZE=new", "new"))
ROLLBACK = commit_row("rollback", "rollback page", "rollback page 0000", push_twice,
                      lambda lab: lab.get("page"), before="second", after="first",
                      twice=("second",), rival=SET.rival)
ONE, BOTH = ["site.local"], ["site.local", "site2.local"]
APPEARS, GOES = {"before": {False}, "after": {True}}, {"before": {True}, "after": {False}}

ROWS = [
    SET,
    replace(SET, name="config set, on both Pis", pi="pi2"),
    replace(SET, name="config set, after a failed push", prepare=fail_push, rival=None,
            refused="config site set COLOR=${{secret:none/value}}"),
    variable("unset", "COLOR", "None"),
    variable("seal", "COLOR", "sealed", input="sealed"),
    commit_row("config import", "config site import", "config Site import",
               on_site("config site set COLOR=old"), lambda lab: lab.get("site", "/COLOR"),
               before="v1 old", after="v1 imported", input="COLOR=imported"),
    setting("settings set", f"settings site set {LIMIT}=99", f"settings site unset {LIMIT}",
            "pids:", before=False),
    setting("settings unset", f"settings site unset {LIMIT}", f"settings site set {LIMIT}=99",
            "pids:", before=True),
    hosts("add", "site2.local", ONE, BOTH),
    hosts("remove", "site2.local", BOTH, ONE),
    hosts("set", "site.local site2.local", ONE, BOTH),
    password("set", "ann", "remove", before=False),
    password("remove", "", "set ann", before=True),
    commit_row("rebuild", "rebuild site", "rebuild none", note_settings,
               lambda lab: read(lab, "apps/site/settings.yaml") != lab.noted["settings"],
               as_covey=False),
    ROLLBACK,
    replace(ROLLBACK, name="rollback, of the cluster", command="rollback {first}",
            refused="rollback 0000", twice=(), rival=None, as_covey=False),
    commit_row("add", "add redis", "add redis none", remove("redis"), exists("redis"), **APPEARS),
    commit_row("add, for an app", "add postgres --for client",
               "add postgres --for client --as DYNO",
               unlink, observe_link, **APPEARS),
    commit_row("db unlink", "db unlink client", "db unlink client --in mqtt", link, observe_link,
               **GOES),
    commit_row("destroy", "destroy guest --yes", "destroy guest", add_guest,
               observe_guest, **GOES),
    commit_row("image add", "image add box {image1}", "image add box {image1}x", remove_image,
               exists("box"), **APPEARS),
    commit_row("image update", "image update box :2", "image update box :2 --publish 80",
               reset_image,
               lambda lab: lab.get("box"), before="1", after="2"),
    commit_row("image set", "image set box --env COLOR=new",
               "image set box --env COLOR=new --port x",
               reset_image, lambda lab: "new" in read(lab, "apps/box/settings.yaml")),
    commit_row("run", "run idle --yes -- sleep 1d", "run welcome --yes -- sleep 1d", remove("idle"),
               exists("idle"), as_covey=False, **APPEARS,
               without={"unanswered": "a --timeout at the end would belong to the workload"}),
    commit_row("pool", f"pool {POOLS[1]}", "pool 10.1.0.1-10.1.0.9",
               lambda lab: lab.must(f"pool {POOLS[0]}"),
               lambda lab: POOLS[1] in read(lab, "cluster.yaml"), as_covey=False),
    commit_row("timeout", "timeout 601", "timeout 2h", lambda lab: lab.must("timeout 600"),
               lambda lab: "healthTimeoutSeconds: 601" in read(lab, "cluster.yaml")),
    commit_row("protect", "protect --yes", "protect none --yes", drop_protection,
               lambda lab: "updateOrder:" in read(lab, "cluster.yaml"), as_covey=False),
]

EXCLUDED = {
    "dismiss": "it needs a conflict, as lab.connected_edits has; its commit changes no file",
    "disk add": "it needs a disk, as lab.usb_disks has; it makes its commit as timeout does",
    "disk remove": "likewise",
    "decline alerts": "it makes its commit as timeout does, and lab.offsite_folders runs it",
    "decline offsite": "likewise",
    "image schedule": "it makes its commit as timeout does, and lab.image_updates runs it",
    "image reset": "it makes its commit as settings set does, and lab.image_updates runs it",
    "image login": "it makes its commit as config seal does, and lab.images_mistakes runs it",
    "image logout": "likewise",
    "compose up": "its change is one commit, and lab.app_store runs it",
    "store add": "it needs a Git server, as lab.app_store has; its change is one commit",
    "store update": "likewise",
    "store remove": "likewise",
    "page": "only its first use commits, as timeout does; lab.page_sign_in runs it",
    "remote connect": "it needs a Git server, as lab.connected has; its change is one commit",
    "remote disconnect": "likewise",
    "remote sync": "it only does at once what the agent's next poll does",
    "bootstrap": "it needs a cluster without a commit: test_commit_faults.py",
    "files": "put changes only the app's own files, as its programs do: test_second_week.py",
    "start": "it is settings unset",
    "stop": "it is settings set",
    "import": "it commits only to the user's clone",
    "push": "it is git push, which does not use the agent's socket: test_commit_faults.py",
}
