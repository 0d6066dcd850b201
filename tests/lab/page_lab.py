"""Devices that sign in to the page at https://covey.local, played by curl."""

import html
import json
import os
import re
import urllib.parse
from typing import NamedTuple

from flock import NoAnswer, eventually
from link_lab import LinkTest

HOST = "covey.local"
ORIGIN = f"https://{HOST}"


class Answer(NamedTuple):
    status: int
    headers: dict[str, str]
    body: str

    @property
    def text(self) -> str:
        """What a reader sees of the page."""
        return html.unescape(re.sub(r"<[^>]*>", "", self.body.partition("<main")[2] or self.body))


class Device:
    def __init__(self, test: "PageTest") -> None:
        self.test = test
        self.cookie = ""

    def ask(self, path: str, form: dict[str, str] | None = None, *, base: str = ORIGIN,
            place: str = "client", file: str | None = None, **headers: str) -> Answer:
        """A header's name has _ for -, and an empty value leaves it out."""
        fields = urllib.parse.urlencode(form or {})
        sent = {"Cookie": self.cookie, "Origin": ORIGIN if form is not None else "",
                "Covey-Form": fields if file is not None else "", "Expect": "", **headers}
        options = [word for name, value in sent.items()
                   for word in ("-H", f"{name.replace('_', '-')}: {value}".strip())]
        if form is not None:
            options += ["--data-binary", "@-"]
        done = self.test.flock.inside(
            place, "curl", "-sSi", "-m", "20", "--noproxy", "*", "--cacert",
            self.test.flock.folder / "ca.crt", "--resolve", f"{HOST}:443:{self.test.address}",
            "--resolve", f"{HOST}:80:{self.test.address}", *options, base + path, check=False,
            input=fields if file is None else file)
        if done.returncode != 0:
            raise NoAnswer(f"{base}{path}: {done.stderr}")
        head, _, body = done.stdout.partition("\n\n")
        first, *lines = head.splitlines()
        pairs = (line.split(": ", 1) for line in lines)
        return Answer(int(first.split()[1]), {name.lower(): value for name, value in pairs}, body)

    def use(self, code: str, name: str = "phone", **headers: str) -> Answer:
        answer = self.ask("/sign-in", {"code": code, "name": name}, **headers)
        self.cookie = answer.headers.get("set-cookie", self.cookie).partition(";")[0]
        return answer

    def is_signed_in(self) -> bool:
        answer = self.ask("/devices")
        if answer.status != 200:
            raise NoAnswer(answer.body)
        return "Signed in as" in answer.body

    def act(self, action: str, **fields: str) -> tuple[str, str]:
        """Runs an action to its end. Returns the tone of its state, and the page's text."""
        form = {"action": action, "confirmed": "yes", **fields}
        started = (self.ask("/upload", form, file=form.pop("file")) if action == "upload"
                   else self.ask("/run", form))
        assert started.status == 303, started.text
        return self.follow(started.headers["location"])

    def follow(self, path: str) -> tuple[str, str]:
        def ended() -> tuple[str, str] | None:
            answer = self.ask(path)
            state = re.search(r'data-state="(\w+)"', answer.body)
            assert state, answer.text
            return None if state[1] == "busy" else (state[1], answer.text)

        return eventually(ended, lambda: self.ask(path).text, 180)


class PageTest(LinkTest):
    def link(self, *words: str, forced: str = "", pi: str = "pi1", **variables: str) -> str:
        """Prints a link, and waits until the Pi that serves the page knows it."""
        url = self.shell("page", *words, pi=pi,
                         env={**os.environ, "FORCED": forced, **variables}).stdout.strip()
        path = url.removeprefix(ORIGIN)
        eventually(lambda: Device(self).ask(path).status == 200,
                   lambda: Device(self).ask(path).text)
        return url

    def code(self, *words: str, **options: str) -> str:
        query = urllib.parse.urlparse(self.link(*words, **options)).query
        return urllib.parse.parse_qs(query)["code"][0]

    def sign_in(self, name: str, *words: str, **options: str) -> Device:
        device = Device(self)
        self.assertEqual(device.use(self.code(*words, **options), name).status, 303)
        return device

    def devices(self, pi: str = "pi1") -> dict[str, str]:
        """The id of each device, by its name."""
        listed = json.loads(self.shell("page", "--devices", "-o", "json", pi=pi).stdout)["items"]
        return {device["name"]: device["id"] for device in listed if device["signedIn"]}
