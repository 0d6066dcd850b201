"""The rows of test_whole_commands.py for restore points. The app and its servers are on pi1."""

import json
from dataclasses import replace

from flock import NoAnswer
from points_lab import FIRST, READ, write
from whole_lab import Lab, Point, Row


def add_shop(lab: Lab) -> None:
    lab.shell("add", "postgres", "redis", "--for", "shop", "--node", "pi1")
    lab.push("shop", FIRST)
    lab.inside("shop", write("then"))
    lab.must("data backup shop --with-db")
    lab.must("data move shop pi1")


def reset(lab: Lab) -> None:
    lab.need(add_shop)
    lab.inside("shop", write("then"))
    lab.noted["point"] = json.loads(lab.must("data backup shop --with-db -o json"))["id"]
    lab.inside("shop", write("now"))


def count_new_points(lab: Lab) -> int:
    return sum(point["reason"] == "create" and len(point["parts"]) == 3
               and point["id"] > lab.noted["point"]
               for point in lab.pi1.items_of("restore", "shop", "--list"))


def observe(lab: Lab) -> list[str]:
    done = lab.shell("run", "shop", "sh", "-c", READ, check=False, input="")
    if done.returncode != 0:
        raise NoAnswer(done.stderr)
    return done.stdout.split()


def read_journal(lab: Lab) -> dict:
    try:
        return json.loads((lab.pi1.state / "data/points/shop/journal.json").read_text())
    except FileNotFoundError:
        return {}


STARTED = Point("its start",
                lambda lab: any(post.get("verb") == "start" for post in lab.relay.posts),
                takes_effect=True)
BETWEEN = Point("the second database", lambda lab: read_journal(lab).get("begun") == 2, True)
FILES = Point("the new files", lambda lab: read_journal(lab).get("forward"), True)

RESTORE = Row("restore, a point", "restore shop {point}", "restore shop 20200101T000000Z",
              reset, observe, before=["now"] * 3, after=["then"] * 3,
              points=(STARTED, BETWEEN, FILES), also=("agent_killed",))
ROWS = [
    RESTORE,
    replace(RESTORE, name="restore, a point from afar", pi="pi2", points=(BETWEEN,), also=()),
    replace(RESTORE, name="restore, one file", after=["then", "now", "now"],
            command="restore shop {point} --file note", points=(FILES,), also=()),
    Row("data backup, with db", "data backup shop --with-db", "data backup shpo --with-db", reset,
        count_new_points, before=0, after=1, twice=(2,),
        points=(STARTED,)),
]

# "restore --cancel" ends the job as agent_killed does. "data remove --points" deletes on several
# cards, and deletes the rest when it is typed again.
EXCLUDED: dict[str, str] = {}
