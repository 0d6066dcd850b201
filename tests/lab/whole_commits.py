"""The rows of test_whole_commands.py for the commands that make a commit."""

from app_lab import server
from whole_lab import COMMITTED, Lab, Row


def push_site(lab: Lab) -> None:
    lab.push("site", {**server("v1"), "Procfile": "web: python3 serve\n"})


def set_variable(name: str, rival: Row | None = None) -> Row:
    def prepare(lab: Lab) -> None:
        lab.need(push_site)
        lab.config("site", "set", f"{name}=old")

    return Row("config set", f"config site set {name}=new", f"config site set {name}=new 1=2",
               prepare, lambda lab: lab.get("site", f"/{name}"), before="v1 old", after="v1 new",
               points=(COMMITTED,), rival=rival)


ROWS = [set_variable("COLOR", rival=set_variable("SIZE"))]

EXCLUDED = dict.fromkeys(
    ["config unset", "config seal", "config convert", "rollback", "add", "db unlink", "domain add",
     "domain remove", "domain set", "password set", "password remove", "destroy", "run", "push",
     "bootstrap", "import", "rebuild", "pool", "protect"], "it has no row yet")
