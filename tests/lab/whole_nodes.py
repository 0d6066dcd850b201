"""The rows of test_whole_commands.py that need a cluster of their own: they add or remove a Pi,
leave one switched off, or change whose commits count."""

import contextlib
import fcntl
import json
import os
import signal
import socket
import sys
import time
from collections.abc import Callable
from dataclasses import replace
from datetime import datetime
from pathlib import Path

import flock
import https_lab
from flock import ADDRESS, CLUSTER, VIP, NoAnswer, eventually, fixture
from front import mirror, route
from pair_lab import ledger
from whole_lab import LONG_S, Lab, Point, Row
from whole_operations import NEVER, changes, find_item, find_primary, list_valid_tokens

sys.path.insert(0, str(flock.ROOT / "provisioning"))
from cluster_key import make_token

KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI" + "A" * 43
NO_REQUEST = {"unanswered": "it changes files, and asks no agent to"}


def is_on(pi: flock.Pi) -> bool:
    return pi.process is not None and pi.process.poll() is None


def is_member(pi: flock.Pi) -> bool:
    return (pi.state / "cluster.pub").exists()


class Cards(Lab):
    found = bootstrapped = False
    is_held = False  # the row itself keeps work pending

    def head(self) -> str:
        return self.flock.git("for-each-ref", "refs/heads", folder=self.pi1.repository).stdout

    def rest(self) -> None:
        pis = [pi for pi in self.flock.pis if is_on(pi) and is_member(pi)]
        if not self.is_held:
            self.await_rest(pis)


def switch_on(lab: Lab, pi: flock.Pi) -> None:
    if not Path(f"/run/netns/{lab.flock.prefix}-{pi.name}").exists():
        lab.flock.power_on(pi)
    elif not is_on(pi):
        pi.start()


def erase(lab: Lab, pi: flock.Pi) -> None:
    if is_on(pi):
        lab.flock.power_off(pi)
    pi.erase()
    pi.write_config()


def make_blank_pi(lab: Lab) -> None:
    lab.made.clear()
    for pi in lab.flock.pis:
        erase(lab, pi)
    lab.flock.last_push = None
    lab.flock.git("update-ref", "-d", "HEAD")
    lab.flock.git("rm", "-rfq", "--ignore-unmatch", ".")
    switch_on(lab, lab.pi1)


def make_one_pi(lab: Lab) -> None:
    make_blank_pi(lab)
    lab.must("init")


def invite_pi2(lab: Lab) -> None:
    make_one_pi(lab)
    switch_on(lab, lab.pi2)
    lab.noted["token"] = lab.must("token create").strip()


def make_two_pis(lab: Lab) -> None:
    invite_pi2(lab)
    lab.flock.must(lab.pi2, "join", lab.noted["token"])
    lab.rest()


# ---- joining ----

def list_nodes(pi: flock.Pi) -> list[str]:
    nodes = pi.get("/v1/nodes")["items"] if is_member(pi) else []
    return sorted(f"{node['name']} {node['state']}" for node in nodes)


def observe_nodes(lab: Lab) -> list[list[str]]:
    return [list_nodes(pi) for pi in lab.flock.pis]


def read_cluster_key(pi: flock.Pi) -> bytes:
    text = (pi.state / "cluster.pub").read_text()
    return bytes.fromhex(text.split("public key = ")[1].split()[0])


def prepare_token(lab: Lab) -> None:
    lab.need(make_one_pi)
    lab.noted.update(token=make_token(read_cluster_key(lab.pi1)), foreign=make_token(bytes(32)))


def knock(lab: Lab, name: str) -> str:
    """Returns the fingerprint of a new card in pi2."""
    erase(lab, lab.pi2)
    lab.pi2.config.write_text(lab.pi2.config.read_text().replace("node: pi2", f"node: {name}"))
    switch_on(lab, lab.pi2)
    return lab.flock.must(lab.pi2, "join", lab.pi1.address).stdout.split()[-1]


def prepare_approval(lab: Lab) -> None:
    make_one_pi(lab)
    lab.noted.update(namesake=knock(lab, "pi1"), fingerprint=knock(lab, "pi2"))


def observe_approval(lab: Lab) -> list[list[str]]:
    return [[node for node in nodes if node != "pi1 pending"] for nodes in observe_nodes(lab)]


ALONE, BOTH = ["pi1 admitted"], ["pi1 admitted", "pi2 admitted"]
JOINING = [
    Row("init", "init", "init pi1", make_blank_pi, observe_nodes, [[], []], [ALONE, []]),
    Row("join", "join {token}", "join {token}A", invite_pi2, observe_nodes, [ALONE, []],
        [BOTH, BOTH], pi="pi2"),
    Row("token add", "token add {token}", "token add {foreign}",
        **changes(list_valid_tokens, prepare_token)),
    Row("node approve", "node approve {fingerprint}", "node approve {namesake}", prepare_approval,
        observe_approval, [[*ALONE, "pi2 pending"], []], [BOTH, BOTH]),
]


# ---- a failed card ----

def give_up(name: str, lost: str, survivor: str) -> Row:
    """pi1 has the cluster key. Its fingerprint changes with that key, so it goes by its name."""
    command = name.partition(",")[0]

    def prepare(lab: Lab) -> None:
        make_two_pis(lab)
        pi = getattr(lab, survivor)
        node = next(node for node in pi.items_of("node", "list") if node["name"] == lost)
        lab.noted.update(key=read_cluster_key(pi), id=node["id"], fingerprint=node["fingerprint"])
        eventually(lambda: "votes" in observe(lab), pi.headline)
        lab.flock.power_off(getattr(lab, lost))
        eventually(lambda: pi.member(lost)["state"] == "dead", pi.headline)

    def observe(lab: Lab) -> set[str]:
        pi = getattr(lab, survivor)
        facts = {"revoked": f"{lost} revoked" in list_nodes(pi),
                 "votes": any(lab.noted["id"] in path.read_text().split("\nset = ")[1]
                              for path in pi.state.glob("voters")),
                 "new key": read_cluster_key(pi) != lab.noted["key"]}
        heirs = {f"secrets for {path.name}" for path in pi.state.glob("replaced/*")}
        return heirs | {fact for fact, holds in facts.items() if holds}

    after = {"revoked"}
    if lost == "pi1":
        after.add("new key")
    if command == "node replace":
        after.add(f"secrets for {lost}")
    card = lost if lost == "pi1" else "{fingerprint}"
    return Row(name, f"{command} {card}", f"{command} {survivor}", prepare, observe,
               {"votes"}, after, pi=survivor)


def back_up(lab: Lab) -> None:
    make_one_pi(lab)
    folder = lab.flock.folder
    lab.noted.update(folder=folder, id=lab.pi1.status()["self"]["id"])
    (folder / "words").write_text("three small words\n")
    (folder / "wrong").write_text("three other words\n")
    lab.must(f"backup {folder}/backup --passphrase-file {folder}/words")
    lab.noted["backup"] = (folder / "backup").read_bytes()
    (folder / "backup").unlink()


def prepare_restore(lab: Lab) -> None:
    lab.need(back_up)
    erase(lab, lab.pi1)


def observe_restored(lab: Lab) -> tuple[bool, list[str]]:
    """What an agent makes of the card. It is stopped again, as the command requires."""
    switch_on(lab, lab.pi1)
    seen = lab.noted["id"] in json.dumps(lab.pi1.status()), list_nodes(lab.pi1)
    lab.pi1.kill()
    return seen


RESTORE = "restore - --state-dir {folder}/pi1/state --passphrase-file {folder}"
FAILED_CARD = [
    give_up("node revoke", "pi2", "pi1"),
    give_up("node revoke, key holder", "pi1", "pi2"),
    give_up("node replace", "pi2", "pi1"),
    give_up("node replace, key holder", "pi1", "pi2"),
    Row("restore", f"{RESTORE}/words", f"{RESTORE}/wrong", prepare_restore, observe_restored,
        (False, []), (True, ALONE), input=lambda lab: lab.noted["backup"], without=NO_REQUEST,
        points=(Point("the last byte", lambda lab: (lab.pi1.state / "restore.new").exists(),
                      takes_effect=False, input=lambda lab: lab.noted["backup"][:-1]),)),
]


# ---- who may push ----

def make_key(name: str) -> str:
    return f"{KEY[:-len(name)]}{name} {name}\n"


def lease_keys(lab: Lab) -> None:
    """The command then waits in its open()."""
    file = lab.noted["lease"] = os.open(lab.pi1.state / ".ssh/authorized_keys", os.O_RDONLY)
    fcntl.fcntl(file, fcntl.F_SETSIG, signal.SIGURG)  # unlike SIGIO, it is ignored
    fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_WRLCK)


LOCKED = Point("the old keys, with the lock",
               lambda lab: fcntl.fcntl(lab.noted["lease"], fcntl.F_GETLEASE) != fcntl.F_WRLCK,
               takes_effect=False, hold=lease_keys,
               release=lambda lab: os.close(lab.noted["lease"]))


def ssh_key(verb: str, name: str, **fields: object) -> Row:
    """The command has an /etc/passwd of its own, in which the user covey lives on pi1's card."""
    def prepare(lab: Lab) -> None:
        lab.need(make_one_pi)
        (lab.pi1.state / "passwd").write_text(f"covey:x:877:877::{lab.pi1.state}:/bin/false\n")
        (lab.pi1.state / ".ssh").mkdir(exist_ok=True)
        (lab.pi1.state / ".ssh/authorized_keys").write_text(make_key("ann") + make_key("bob"))

    def observe(lab: Lab) -> int:
        text = (lab.pi1.state / ".ssh/authorized_keys").read_text()
        lab.assertIn(make_key("ann"), text)
        return text.count(make_key(name))

    adds = verb == "add"
    return Row(f"ssh-key {verb}", f"ssh-key {verb} {'-' if adds else name}",
               f"ssh-key {verb} passwd", prepare, observe, int(not adds), int(adds),
               input=make_key(name), points=(LOCKED,), as_covey=False, without=NO_REQUEST,
               wrapper=("unshare", "--mount", "sh", "-c",
                        'mount --bind passwd /etc/passwd && exec "$0" "$@"'), **fields)


def set_trust(words: str) -> Callable[[Lab], None]:
    def prepare(lab: Lab) -> None:
        lab.need(make_one_pi)
        lab.must(f"trust {words}", input=f"ann {KEY}\n")

    return prepare


def needs_signatures(lab: Lab) -> bool:
    return lab.pi1.get("/v1/trust")["on"]


def add_remote(lab: Lab) -> None:
    make_one_pi(lab)
    lab.pi1.kill()
    lab.flock.write({"cluster.yaml": CLUSTER})
    lab.pi1.write_config("repository:\n  poll_seconds: 3600\n"
                         f"  remotes: [{{url: 'file://{lab.flock.desired}'}}]\n")
    lab.pi1.start()


def commit_to_remote(lab: Lab) -> None:
    lab.need(add_remote)
    lab.must("sync --wait")  # so that no fetch is under way
    lab.noted["commit"] = lab.flock.write({"README.md": lab.id()})


PUSHING = [
    ssh_key("add", "cat", rival=ssh_key("add", "dan")),
    ssh_key("remove", "bob", rival=ssh_key("add", "dan")),
    Row("trust on", "trust on -", "trust on /dev/null", set_trust("off"), needs_signatures,
        input=f"ann {KEY}\n"),
    Row("trust off", "trust off", "trust off ann", set_trust("on -"), needs_signatures,
        True, False),
    Row("sync", "sync", "sync pi1", commit_to_remote,
        lambda lab: lab.pi1.commit()["commit"] == lab.noted["commit"]),
]


# ---- certificates ----

def add_failing_ca(lab: Lab) -> None:
    make_one_pi(lab)
    server = lab.noted["ca"] = lab.flock.socket("client", socket.AF_INET, socket.SOCK_STREAM)
    server.bind((ADDRESS["client"], 0))
    server.listen()
    server.setblocking(False)
    lab.noted["orders"] = 0
    url = f"https://{ADDRESS['client']}:{server.getsockname()[1]}/dir"
    acme = {"email": "ann@example.com", "server": url}
    lab.flock.push({"cluster.yaml": https_lab.cluster(acme=acme),
                    "apps/web/vip.yaml": VIP, "apps/web/web.yaml": mirror("web", 5000)})


def count_orders(lab: Lab) -> int:
    """The CA closes each connection, so each order fails."""
    if not lab.pi1.instances("web"):  # it has not loaded its commit yet
        raise NoAnswer(lab.pi1.headline())
    with contextlib.suppress(BlockingIOError):
        lab.noted["ca"].accept()[0].close()
        lab.noted["orders"] += 1
    return lab.noted["orders"]


def fail_an_order(lab: Lab) -> None:
    """Each case has a host of its own, because a host may fail only a few times in an hour."""
    lab.need(add_failing_ca)
    lab.is_held = True
    name = lab.id().partition(".test_")[2].replace("_", "-")
    lab.flock.push({"apps/web/route.yaml": route(name, f"{name}.example.com", "web",
                                                 tls={"issuer": "acme"})})
    eventually(lambda: count_orders(lab) and lab.pi1.has_event(f"Route {name} failed"),
               lab.pi1.events, LONG_S)


RENEW = Row("renew", "renew", "renew web", **changes(count_orders, fail_an_order))


# ---- data ----

# It does not end while the file "slow" exists, which holds a move in its step "stop".
NOTES = """cd; trap 'while [ -e slow ]; do sleep 0.5; done; exit' TERM
touch used; sleep infinity & wait"""


def add_notes(lab: Lab) -> None:
    make_two_pis(lab)
    lab.flock.apply({"cluster.yaml": CLUSTER, "apps/notes/app.yaml": fixture(
        "notes", ["sh", "-c", NOTES], data="keep",
        backup={"schedule": NEVER, "currentCopy": "never"},
        terminationGracePeriodSeconds=LONG_S)})
    eventually(lambda: "claim" in find_item(lab), lab.pi1.headline)
    lab.rest()
    lab.must("data move notes pi1")
    lab.rest()
    lab.must("data backup notes")


def observe_move(lab: Lab) -> tuple[str | None, str | None]:
    item = find_item(lab)
    return item.get("node"), item.get("operation", {}).get("step")


def begin_slow_move(lab: Lab) -> None:
    lab.need(add_notes)
    lab.rest()
    eventually(lambda: flock.survives_sigterm(lab.pi1.instances()["notes.0"].get("pid")),
               lab.pi1.instances)
    lab.is_held = True
    slow = lab.pi1.state / "instances/notes.0/slow"
    slow.touch()
    lab.addCleanup(slow.unlink)
    lab.addCleanup(lab.pi1.ctl, "restore", "notes", "--cancel")
    lab.start(CANCEL, "data move notes pi2")


def find_verification(lab: Lab) -> str:
    """The time of the last one, once a new one would have a later time."""
    last = find_item(lab).get("lastVerified")
    if not last or lab.pi2.pending() or time.time() < datetime.fromisoformat(last).timestamp() + 1:
        raise NoAnswer(f"the last verification is {last}")
    return last


def add_pair(lab: Lab) -> None:
    make_two_pis(lab)
    lab.flock.push({"cluster.yaml": CLUSTER, **ledger()})


def observe_pair(lab: Lab) -> object:
    return [(pair["state"], pair["serving"]) for pair in lab.pi2.status().get("pairs", [])]


def strand_standby(lab: Lab) -> None:
    lab.need(add_pair)
    switch_on(lab, lab.pi1)
    if lab.await_answer(lambda: find_primary(lab)) != "pi1":
        lab.must("data move ledger pi1")
        lab.await_answer(lambda: find_primary(lab))
    lab.rest()
    lab.is_held = True
    lab.flock.power_off(*lab.flock.pis)
    lab.flock.power_on(lab.pi2)


CANCEL = Row("restore, cancel", "restore notes --cancel", "restore none --cancel", begin_slow_move,
             observe_move, ("pi1", "stop"), ("pi1", None), as_covey=False)
DATA = [
    CANCEL,
    Row("restore, verify", "restore notes --verify", "restore none --verify",
        **changes(find_verification, lambda lab: lab.need(add_notes))),
    Row("restore, accept loss", "restore ledger --accept-loss",
        "restore ledger --accept-loss --node pi9", strand_standby, observe_pair,
        [("waiting", False)], [("alone", True)], pi="pi2"),
]

LAB = Cards
ROWS = [replace(row, as_covey=False) for row in (*JOINING, *FAILED_CARD, *PUSHING, RENEW, *DATA)]
EXCLUDED = {f"system {verb}": "it needs stand-ins for apt and reboots, so lab.system interrupts it"
            for verb in ("update", "cancel")}
