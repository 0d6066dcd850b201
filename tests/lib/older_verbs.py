"""The commands about data that go on working, but that Covey no longer teaches."""

import re

OLDER_VERBS = {
    "data": ("restore", "new", "cancel", "promote", "switchover", "upgrade", "verify"),
    "db": ("restore", "undo", "delete"),
    "file": ("list", "get"),
    "offsite": ("restore", "recover", "repair", "forget"),
    "points": ("list", "create", "restore", "cancel", "remove"),
}
OLDER_COMMANDS = {f"{name} {verb}" for name, verbs in OLDER_VERBS.items() for verb in verbs}
OLDER_COMMAND = re.compile(rf"(?<![\w-])(?:{'|'.join(sorted(OLDER_COMMANDS))})(?![\w-])")
