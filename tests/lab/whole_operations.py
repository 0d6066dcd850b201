"""The rows of test_whole_commands.py for the commands that make no commit, apart from db."""

import json
import re
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import flock
import restic_key
from flock import NoAnswer, eventually, fixture
from offsite_lab import PASSWORD, OffsiteTest
from pair_lab import ledger
from whole_lab import ASKED, LONG_S, Lab, Row

NEVER = "0 0 29 2 *"
SLEEP = ["sleep", "infinity"]


def apply(lab: Lab, files: dict[str, str | None]) -> None:
    lab.pull()
    commit = lab.flock.push(files)
    eventually(lambda: all((pi.commit()["commit"], pi.commit()["health"]) == (commit, "good")
                           for pi in lab.flock.pis), lab.pi1.headline, LONG_S)


def add_workloads(lab: Lab) -> None:
    apply(lab, {
        "apps/twins/app.yaml": fixture("twins", SLEEP, replicas=2, data="scratch"),
        "apps/chore/app.yaml": fixture("chore", ["true"], "CronWorkload", schedule=NEVER,
                                       nodeSelector={"covey.dev/node": "pi2"})})


def after_commands(*lines: str) -> Callable[[Lab], None]:
    def prepare(lab: Lab) -> None:
        lab.need(add_workloads)
        for line in lines:
            lab.must(line)

    return prepare


def changes(read: Callable[[Lab], object], first: Callable[[Lab], object]) -> dict[str, Callable]:
    """The fields of a row whose effect is that @read returns something else."""
    def prepare(lab: Lab) -> None:
        first(lab)
        lab.rest()
        lab.noted["earlier"] = lab.await_answer(lambda: read(lab))

    return {"prepare": prepare, "observe": lambda lab: read(lab) != lab.noted["earlier"]}


def agreed(lab: Lab, read: Callable[[flock.Pi], object]) -> object:
    first, second = read(lab.pi1), read(lab.pi2)
    if first != second:
        raise NoAnswer(f"pi1 has {first}, and pi2 has {second}")
    return first


# ---- restarts and pairs ----

def find_primary(lab: Lab) -> object:
    def read(pi: flock.Pi) -> str:
        for pair in pi.status().get("pairs", []):
            if (pair["name"], pair["state"]) == ("ledger", "paired"):
                return pair["primary"]
        raise NoAnswer(pi.headline())

    return agreed(lab, read)


def add_pair(lab: Lab) -> None:
    apply(lab, {path: text.replace("10.77.0.215", "10.77.0.245")
                for path, text in ledger().items()})


def lead_on_pi1(lab: Lab) -> None:
    lab.need(add_pair)
    if lab.await_answer(lambda: find_primary(lab)) != "pi1":
        lab.must("data move ledger pi1")
        lab.await_answer(lambda: find_primary(lab))


def restart(name: str, workload: str, first: Callable[[Lab], object]) -> Row:
    def list_ready(lab: Lab) -> set[int]:
        pids = {i["pid"] for i in lab.pi1.app(workload)["instances"] if i["state"] == "ready"}
        if len(pids) != 2:
            raise NoAnswer(lab.pi1.headline())
        return pids

    return Row(name, f"restart {workload}", f"restart {workload}.7",
               changes(list_ready, first)["prepare"],
               lambda lab: len(list_ready(lab) - lab.noted["earlier"]), before=0, after=2)


# ---- data ----

def find_item(lab: Lab, name: str = "notes") -> dict:
    return next((item for item in lab.pi1.items("data") if item["name"] == f"{name}.0"), {})


def find_note(lab: Lab) -> tuple[str, Path]:
    instance, item = lab.pi1.instances("notes").get("notes.0", {}), find_item(lab)
    is_ready = instance.get("state") == "ready" and instance["node"] == item.get("node")
    if not is_ready or "claim" not in item:
        raise NoAnswer(lab.pi1.headline())
    return item["node"], getattr(lab, item["node"]).state / "instances/notes.0/note"


def write_note(lab: Lab, text: str) -> None:
    lab.await_answer(lambda: find_note(lab))[1].write_text(text)


def observe_note(lab: Lab) -> tuple[str, str]:
    """Its Pi and its text. What the note was before must still be on a card."""
    node, note = find_note(lab)
    kept = [path.read_text() for pi in lab.flock.pis
            for path in pi.state.glob("data/aside/**/note")]
    text = note.read_text() if note.exists() else ""
    lab.assertIn(lab.noted["note"], [text, *kept])
    return node, text.partition(" ")[0]


def kept_workload(name: str) -> dict[str, str | None]:
    return {f"apps/{name}/app.yaml": fixture(
        name, ["sh", "-c", 'touch "$HOME/used"; exec sleep infinity'], data="keep",
        backup={"schedule": NEVER, "currentCopy": "never"})}


def add_notes(lab: Lab) -> None:
    apply(lab, kept_workload("notes"))
    write_note(lab, "new")
    lab.rest()
    lab.noted["archive"] = lab.flock.folder / "notes.tar.gz"
    lab.must(f"data export notes --to {lab.noted['archive']}")


def reset_notes(lab: Lab) -> None:
    lab.need(add_notes)
    lab.must("data move notes pi1")
    write_note(lab, "new")
    lab.rest()
    lab.noted["copy"] = re.search(r"copy, (\S+)\.", lab.must("data backup notes"))[1]
    lab.noted["note"] = f"old {lab.noted['copy']}"
    write_note(lab, lab.noted["note"])


def on_notes(name: str, command: str, refused: str, after: tuple[str, str]) -> Row:
    return Row(name, command, refused, reset_notes, observe_note, ("pi1", "old"), after)


def observe_orphan(lab: Lab) -> list[bool]:
    return [any(path for pi in lab.flock.pis for path in pi.state.glob(pattern))
            for pattern in ("instances/orphan.0/used", "data/copies/orphan.0/**/used")]


def make_orphan(lab: Lab) -> None:
    if all(observe_orphan(lab)):
        return
    apply(lab, kept_workload("orphan"))
    eventually(lambda: "claim" in find_item(lab, "orphan"), lab.pi1.headline)
    lab.rest()
    lab.must("data backup orphan")
    apply(lab, dict.fromkeys(kept_workload("orphan")))


def add_offsite(lab: Lab) -> None:
    class Disk(OffsiteTest):
        flock, pi1, addClassCleanup = lab.flock, lab.pi1, lab.addClassCleanup

    reset_notes(lab)
    write_note(lab, "new")
    Disk.mount_disk()
    lab.pull()
    apply(lab, Disk.settings((lab.flock.desired / "cluster.yaml").read_text()))
    Disk().backed_up()
    restic_key.cheapen(Disk.disk / "covey", PASSWORD)
    lab.must("data backup notes")
    lab.must("offsite backup")
    lab.noted["snapshot"] = lab.pi1.items("offsite")[0]["id"]


def reset_offsite(lab: Lab) -> None:
    lab.need(add_offsite)
    reset_notes(lab)


# ---- nodes ----

def list_valid_tokens(lab: Lab) -> set[str]:
    return {token["id"] for token in lab.pi1.items_of("token", "list") if token["state"] == "valid"}


def create_token(lab: Lab) -> None:
    lab.noted["token"] = json.loads(lab.must("token create -o json"))["id"]


def allow_rotation(lab: Lab) -> None:
    """An agent refuses one soon after its last."""
    lab.pi1.kill()
    lab.pi1.start()


def is_drained(lab: Lab) -> object:
    return agreed(lab, lambda pi: pi.member("pi2")["draining"])


def set_drain(verb: str) -> Callable[[Lab], None]:
    def prepare(lab: Lab) -> None:
        lab.addCleanup(lab.must, "undrain pi2")
        lab.must(f"{verb} pi2")

    return prepare


def is_suspended(lab: Lab) -> object:
    return agreed(lab, lambda pi: bool(pi.app("twins").get("suspended")))


def find_holder(lab: Lab) -> object:
    return agreed(lab, lambda pi: next(vip.get("owner") for vip in pi.items("vip")
                                       if vip["address"].startswith(lab.address)))


def give_address_to_pi1(lab: Lab) -> None:
    lab.noted["address"] = lab.address
    lab.flock.await_votes()
    lab.flock.hand_to(lab.pi1, lab.address)


FOR_COVEY = [
    restart("restart", "twins", after_commands()),
    restart("restart, pair", "ledger", lead_on_pi1),
    Row("data move, pair", "data move ledger pi2", "data move ledger pi9", lead_on_pi1,
        find_primary, "pi1", "pi2"),
    Row("cron run", "cron run chore --wait", "cron run twins",
        **changes(lambda lab: lab.pi2.app("chore").get("runs"), after_commands())),
    on_notes("data move", "data move notes pi2", "data move notes pi9", ("pi2", "old")),
    on_notes("restore, a copy", "restore notes {copy}@pi2", "restore notes none", ("pi1", "new")),
    on_notes("restore, empty", "restore notes --empty", "restore notes --empty --node pi9",
             ("pi1", "")),
    Row("data backup", "data backup notes", "data backup none",
        **changes(lambda lab: find_item(lab)["copies"][0]["id"], reset_notes)),
]
FOR_THE_OWNER = [
    Row("data remove", "data remove orphan --yes", "data remove orphan", make_orphan,
        observe_orphan, [True, True], [False, False],
        without={"power_cut": "each card deletes by itself, so the command must be typed again"}),
    on_notes("restore, archive", "restore notes --from {archive}",
             "restore notes --from /dev/null", ("pi1", "new")),
    replace(on_notes("restore, snapshot", "restore notes --snapshot {snapshot}",
                     "restore notes --offsite", ("pi1", "new")), prepare=reset_offsite),
    Row("drain", "drain pi2", "drain pi9", set_drain("undrain"), is_drained),
    Row("undrain", "undrain pi2", "undrain pi9", set_drain("drain"), is_drained, True, False),
    Row("suspend", "suspend twins --reason test", "suspend twins", after_commands("resume twins"),
        is_suspended),
    Row("resume", "resume twins", "resume none", after_commands("suspend twins --reason test"),
        is_suspended, True, False),
    Row("vip move", "vip move {address} pi2", "vip move {address} pi9", give_address_to_pi1,
        find_holder, "pi1", "pi2", points=(ASKED,)),
    Row("token create", "token create", "token create --uses 0",
        **changes(list_valid_tokens, Lab.rest)),
    Row("token revoke", "token revoke {token}", "token revoke 0", create_token,
        lambda lab: lab.noted["token"] not in list_valid_tokens(lab)),
    Row("keys rotate", "keys rotate", "keys rotate pi2",
        **changes(lambda lab: agreed(lab, lambda pi: pi.get("/v1/keys")["epoch"]), allow_rotation)),
]
ROWS = FOR_COVEY + [replace(row, as_covey=False) for row in FOR_THE_OWNER]

REASONS = {
    "it runs the user's own program": ["one-off", "exec"],
    "it replaces the programs under test; see lab.upgrade and lab.row": ["upgrade"],
    "apt or a vendor's installer changes the machine itself": ["software install"],
    "it needs Kubernetes; the tests in tests/k3s interrupt adopt and hand-over": [
        "k3s adopt", "k3s hand-over", "k3s remove"],
}
EXCLUDED = {command: reason for reason, commands in REASONS.items() for command in commands}
