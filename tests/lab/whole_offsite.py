"""The rows of test_whole_commands.py for the off-site backups."""

import re
import shutil

from flock import NoAnswer, eventually, run
from offsite_lab import PASSWORD
from recovery_lab import LABEL, cheapen_key, diary, plug_in_disk, read_note, rebuild, write_note
from whole_lab import COMMITTED, LONG_S, Lab, Point, Row

SHEET = f"DESTINATION=usb:{LABEL}\nPASSWORD={PASSWORD}\n"
DIARIES = ("first", "second")
LOST, BACK = [None, None], list(DIARIES)


def add_disk(lab: Lab) -> None:
    lab.noted["repository"] = plug_in_disk(lab) / "covey"


def start_anew(lab: Lab) -> None:
    lab.need(add_disk)
    lab.made.discard(recover)
    rebuild(lab)
    shutil.rmtree(lab.noted["repository"], ignore_errors=True)


def is_set_up(lab: Lab) -> bool:
    """If it is, the sheet that can be printed opens a snapshot."""
    if "offsite:" not in lab.in_cluster("show", "main:cluster.yaml"):
        return False
    sheet = lab.shell("add", "offsite", check=False).stdout
    listed = lab.shell("restore", "--sheet", "--dry-run", input=sheet, check=False)
    if not re.search(r"^SNAPSHOT", listed.stdout):
        raise NoAnswer(listed.stdout + listed.stderr)
    return True


def make_backup(lab: Lab) -> None:
    start_anew(lab)
    lab.flock.git("fetch", "covey@pi1:flock.git", "main")
    lab.flock.git("reset", "--hard", "FETCH_HEAD")
    lab.flock.apply(diary("first", nodeSelector={"covey.dev/node": "pi1"})
                    | diary("second", nodeSelector={"covey.dev/node": "pi2"}))
    for name in DIARIES:
        write_note(lab, name, name)
    lab.shell("add", "offsite", "--stdin", input=SHEET)
    cheapen_key(lab.noted["repository"], SHEET)
    shutil.copytree(lab.noted["repository"], lab.flock.folder / "backup")


def burn(lab: Lab) -> None:
    lab.need(make_backup)
    start_anew(lab)
    shutil.copytree(lab.flock.folder / "backup", lab.noted["repository"])


def has_request(lab: Lab) -> bool:
    return (lab.pi1.state / "data/offsite/request").exists()


def read_notes(lab: Lab) -> list[str | None]:
    if has_request(lab):
        raise NoAnswer("the request is still stored")
    for name in DIARIES:
        lab.assertNotIn("started empty", lab.pi1.ctl("logs", name).stdout)
    return [read_note(lab, name) for name in DIARIES]


def observe_recovery(lab: Lab) -> tuple[list[str | None], int]:
    return read_notes(lab), sum("claim" in item for item in lab.pi1.items("data"))


def recover(lab: Lab) -> None:
    burn(lab)
    lab.shell("restore", "--sheet", input=SHEET)
    lab.shell("offsite", "backup")


def lose_folders(lab: Lab) -> None:
    lab.need(recover)
    lab.flock.power_off(*lab.flock.pis)
    for pi in lab.flock.pis:
        run("rm", "-rf", *(pi.state / folder / f"{name}.0" for name in DIARIES
                           for folder in ("instances", "data/copies", "data/current")))
        lab.flock.power_on(pi)


def list_snapshots(lab: Lab) -> set[str]:
    """The index must have the same ones."""
    names = {path.name[:8] for path in lab.noted["repository"].glob("snapshots/" + "?" * 64)}
    if names != {item["id"] for item in lab.pi1.get("/v1/offsite/index")["items"]}:
        raise NoAnswer("the index differs from the repository")
    return names


def note_snapshots(lab: Lab) -> None:
    lab.need(recover)
    lab.shell("restore", "--offsite")
    eventually(lambda: read_notes(lab) == BACK, lab.pi1.headline, LONG_S)
    lab.shell("offsite", "backup")
    lab.rest()
    lab.noted["snapshots"] = list_snapshots(lab)
    lab.noted["newest"] = lab.pi1.items("offsite")[0]["id"]


def adds_snapshot(name: str, command: str) -> Row:
    return Row(name, command, f"{command} first", note_snapshots,
               lambda lab: bool(list_snapshots(lab) - lab.noted["snapshots"]))


CREATED = Point("the new repository", lambda lab: (lab.noted["repository"] / "config").exists(),
                takes_effect=True)
STORED = Point("the stored request", has_request, takes_effect=True)
FETCHED = Point("the first copy",
                lambda lab: any(lab.pi1.state.glob("data/copies/first.0/**/note")),
                takes_effect=True)
HALF_BACK = Point("the first folder",
                  lambda lab: (lab.pi1.state / "instances/first.0/note").exists(),
                  takes_effect=True)
HALF_SHEET = Point("half of its input", lambda lab: True, takes_effect=False, input=SHEET[:-8])

ROWS = [
    Row("add, offsite", f"add offsite usb:{LABEL}", f"add offsite usb:{LABEL}x", start_anew,
        is_set_up, points=(CREATED, COMMITTED)),
    Row("restore, sheet", "restore --sheet", "restore --sheet --snapshot 0", burn,
        observe_recovery, (LOST, 0), (BACK, 2), input=SHEET,
        points=(HALF_SHEET, STORED, COMMITTED, HALF_BACK)),
    Row("restore, all offsite", "restore --offsite", "restore --offsite --snapshot 0",
        lose_folders, read_notes, LOST, BACK, points=(FETCHED, HALF_BACK)),
    adds_snapshot("offsite backup", "offsite backup"),
    adds_snapshot("offsite backup, repair", "offsite backup --repair"),
    Row("offsite remove", "offsite remove {newest}", "offsite remove 0", note_snapshots,
        lambda lab: lab.noted["newest"] not in list_snapshots(lab)),
]
EXCLUDED: dict[str, str] = {}
