"""The rows of test_whole_commands.py for agentctl db. The servers are on pi1."""

from dataclasses import replace

from flock import NoAnswer
from whole_lab import Lab, Point, Row

STARTED = Point("its start", lambda lab: any(post.get("close") for post in lab.relay.posts),
                takes_effect=True)
# A row observes the app's note, and whether undo would bring back the database from before.
STATES = {"before": ("old", False), "after": ("new", True)}


def ask(lab: Lab, *words: str) -> str:
    done = lab.db(*words, check=False)
    if done.returncode != 0:
        raise NoAnswer(done.stderr)
    return done.stdout.strip()


# ---- PostgreSQL ----

def sql(lab: Lab, statement: str) -> str:
    return ask(lab, "open", "store", "--", "-Atc", statement)


def dump(note: str) -> str:
    return f"SELECT '{note}' AS note INTO notes;\n"


def add_postgres(lab: Lab) -> None:
    lab.shell("add", "postgres", "--for", "store", "--node", "pi1")
    sql(lab, dump("new"))
    lab.rest()


def reset_postgres(lab: Lab) -> None:
    """Undo then leads to "new". The comment keeps this import from counting as typed again."""
    lab.need(add_postgres)
    sql(lab, "UPDATE notes SET note = 'new'")
    lab.db("import", "store", "--yes", input=f"{dump('old')}-- {lab.noted.get('oid')}\n")
    lab.noted["oid"] = sql(lab, "SELECT oid FROM pg_database WHERE datname = 'app_store'")


def observe_postgres(lab: Lab) -> tuple[str, bool]:
    note, _, oid = sql(lab, "SELECT note, oid FROM notes, pg_database "
                            "WHERE datname = 'app_store.previous'").partition("|")
    return note, oid == lab.noted["oid"]


def release_import(lab: Lab) -> None:
    lab.await_answer(lambda: sql(lab, "COMMENT ON DATABASE app_store IS NULL"))


# The dump waits while its database has a comment, so that it certainly outlasts its client.
WAITS = """DO $$ BEGIN WHILE (SELECT shobj_description(oid, 'pg_database') FROM pg_database
    WHERE datname = 'app_store') = 'wait' LOOP PERFORM pg_sleep(0.1); END LOOP; END $$;\n"""
LOADING = replace(STARTED, name="the end of its input", release=release_import,
                  hold=lambda lab: sql(lab, "COMMENT ON DATABASE app_store IS 'wait'"))
# What has arrived by then is valid SQL.
CUT_SHORT = Point("half of its input",
                  lambda lab: any(post.get("stdin") for post in lab.relay.posts),
                  takes_effect=False, input=dump("half"))


def count_remains(lab: Lab) -> str:
    return sql(lab, "SELECT count(*), to_regrole('app_gone') IS NOT NULL FROM pg_database "
                    "WHERE datname LIKE 'app_gone%'")


def make_unlinked(lab: Lab) -> None:
    lab.need(add_postgres)
    if count_remains(lab) != "2|t":
        lab.shell("add", "postgres", "--for", "gone")
        lab.db("import", "gone", input=dump("old"))
        lab.db("unlink", "gone")


# ---- Redis ----

def redis(lab: Lab, *words: str) -> str:
    return ask(lab, "open", "cache", "--in", "redis", "--", *words)


def add_redis(lab: Lab) -> None:
    lab.shell("add", "redis", "--for", "cache", "--node", "pi1")
    redis(lab, "set", "note", "new")
    lab.rest()
    rdb = lab.db_with_bytes("export", "cache", "--in", "redis").stdout
    lab.db_with_bytes("import", "cache", "--in", "redis", dump=rdb).check_returncode()


def reset_redis(lab: Lab) -> None:
    lab.need(add_redis)
    redis(lab, "set", "note", "new")
    lab.must("restore cache --undo")
    redis(lab, "set", "note", "old")


def observe_redis(lab: Lab) -> tuple[str, bool]:
    note = redis(lab, "get", "note")
    previous = lab.pi1.state / "instances/redis-cache.0/previous.rdb"
    return note, b"\x04note\x03old" in previous.read_bytes()


def delay_saving(lab: Lab, microseconds: int) -> None:
    lab.await_answer(lambda: redis(lab, "config", "set", "rdb-key-save-delay", str(microseconds)))


UNSTORED = Point("new keys that are not in the log yet",
                 lambda lab: redis(lab, "get", "note") == "new",
                 takes_effect=True, hold=lambda lab: delay_saving(lab, 3000000),
                 release=lambda lab: delay_saving(lab, 0))

IMPORT = Row("db import", "db import store --yes", "db import store", reset_postgres,
             observe_postgres, **STATES, input=dump("new") + WAITS, points=(CUT_SHORT, LOADING),
             also=("agent_killed", "cancelled"))
ROWS = [
    IMPORT,
    replace(IMPORT, name="db import, from afar", pi="pi2", also=()),
    Row("restore, undo", "restore store --undo", "restore stroe --undo", reset_postgres,
        observe_postgres, **STATES, twice=(STATES["before"],), points=(STARTED,)),
    Row("db remove", "db remove gone --yes", "db remove gone", make_unlinked, count_remains,
        before="2|t", after="0|f",
        points=(STARTED,
                Point("its first deletion", lambda lab: count_remains(lab) != "2|t", True))),
    Row("restore, undo in redis", "restore cache --undo", "restore cahce --undo", reset_redis,
        observe_redis, **STATES, twice=(STATES["before"],), points=(UNSTORED,)),
]

EXCLUDED = {"db open": "the statements are the user's own, and so are their transactions"}
