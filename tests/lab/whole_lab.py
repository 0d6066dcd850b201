"""The rig of test_whole_commands.py: what a row is, and how a command is stopped at a point."""

import contextlib
import json
import os
import shlex
import signal
import subprocess
import threading
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

import flock
from flock import eventually
from link_lab import LinkTest
from relay import Relay

LONG_S = 180  # for a command, or for a start after a power cut
Input = str | Callable[["Lab"], bytes]


@dataclass(frozen=True)
class Point:
    """Where a command is interrupted. @is_reached is polled, and asked after each answer of the
    agent; once it holds, the command gets no further answer until it has been interrupted."""

    name: str
    is_reached: Callable[["Lab"], object]
    takes_effect: bool | None = None  # after a lost connection; None: it may or may not
    input: Input | None = None  # instead of the row's, and without an end of file
    release: Callable[["Lab"], object] = lambda lab: None  # ends what has held the command there
    hold: Callable[["Lab"], object] = lambda lab: None


# The question for the state of an app's jobs is posted too, but asks for nothing to be done.
ASKED = Point("its first request",
              lambda lab: any(post.get("verb") != "state" for post in lab.relay.posts))
ACCEPTED = Point("its first request", ASKED.is_reached, takes_effect=True)
COMMITTED = Point("its first commit", lambda lab: lab.head() != lab.head_before, takes_effect=True)


@dataclass(frozen=True)
class Row:
    """@prepare runs before each case, and leads from any state to the one in which @observe returns
    @before. The whole effect is @after, and anything else is half of it. In the command lines,
    {NAME} stands for lab.noted[NAME]."""

    name: str  # the command with its subcommand; a variant follows after a comma
    command: str
    refused: str
    prepare: Callable[["Lab"], object]
    observe: Callable[["Lab"], object]
    before: object = False
    after: object = True
    twice: tuple[object, ...] = ()  # what else is right once it has taken effect twice
    input: Input = ""
    points: tuple[Point, ...] = (ACCEPTED,)
    rival: "Row | None" = None  # runs at the same time; by default the command itself does
    as_covey: bool = True  # False: the owner's own login, with a terminal
    pi: str = "pi1"  # where it is typed, and where the power is cut
    wrapper: tuple[str, ...] = ()  # a command that runs agentctl
    also: tuple[str, ...] = ()  # cases beyond the usual ones
    without: dict[str, str] = field(default_factory=dict)  # cases that do not apply, and why


class HoldingRelay(Relay):
    """Holds back each answer from @point on. With @falls_silent, it passes nothing on from the
    first request that would change something."""

    def __init__(self, lab: "Lab", pi: flock.Pi, point: Point | None, falls_silent: bool) -> None:
        self.lab, self.point, self.falls_silent = lab, point, falls_silent
        self.posts: list[dict] = []  # the bodies of those that the agent has answered
        self.reached, self.released = threading.Event(), threading.Event()
        super().__init__(pi)

    def answer(self, head: bytes, body: bytes) -> bytes:
        is_post = head.startswith(b"POST ")
        if self.falls_silent and (is_post or self.reached.is_set()):
            self.reached.set()
            self.released.wait()
            return b""
        answer = super().answer(head, body)
        if is_post:
            self.posts.append(json.loads(body) if body.startswith(b"{") else {})
        if self.check():
            self.released.wait()
        return answer

    def check(self) -> bool:
        if not self.reached.is_set() and self.point and self.point.is_reached(self.lab):
            self.reached.set()
        return self.reached.is_set()

    def __exit__(self, *_: object) -> None:
        self.released.set()
        super().__exit__()


class Lab(LinkTest):
    noted: dict[str, Any] = {}
    made: set[Callable] = set()

    def need(self, fixture: Callable[["Lab"], object]) -> None:
        """Calls @fixture unless an earlier row has."""
        if fixture not in self.made:
            fixture(self)
            self.made.add(fixture)
            self.rest()

    def head(self) -> str:
        return self.in_cluster("rev-parse", "main")

    def must(self, line: str, **options: object) -> str:
        """What "agentctl LINE" prints on pi1."""
        return self.flock.must(self.pi1, *shlex.split(line), **{"input": "", **options}).stdout

    def await_answer(self, ask: Callable[[], Any]) -> Any:
        """Its first result that is not NoAnswer."""
        return eventually(lambda: [ask()], self.pi1.headline, LONG_S)[0]

    def rest(self) -> None:
        self.await_rest(self.flock.pis)

    def await_rest(self, pis: list[flock.Pi]) -> None:
        """Until the Pis see each other, and have no pending work."""
        def rests(pi: flock.Pi) -> bool:
            alive = {member["name"] for member in pi.items("members") if member["state"] == "alive"}
            return alive >= {each.name for each in pis} and all(
                code == "verification" for code, _ in pi.pending())

        eventually(lambda: all(map(rests, pis)),
                   lambda: [(pi.headline(), pi.pending()) for pi in pis], LONG_S)

    def open_relay(self, row: Row, point: Point | None = None,
                   falls_silent: bool = False) -> HoldingRelay:
        self.relay = HoldingRelay(self, getattr(self, row.pi), point, falls_silent)
        return self.relay

    def start(self, row: Row, line: str = "",
              relay: HoldingRelay | None = None) -> subprocess.Popen:
        """Starts it as sshd does, in the network of its Pi, so that a power cut ends it."""
        pi, pipe = getattr(self, row.pi), subprocess.PIPE
        line = (line or row.command).format(**self.noted)
        words = ["shell", "--", line] if row.as_covey else shlex.split(line)
        command = subprocess.Popen(
            pi.inside(*row.wrapper, flock.programs / "agentctl", "--socket",
                      relay.path if relay else pi.run / "agent.sock", *words),
            stdin=pipe, stdout=pipe, stderr=pipe, text=True, cwd=pi.state, start_new_session=True)
        self.enterContext(command)
        self.addCleanup(command.kill)
        unfinished = relay.point.input if relay and relay.point else None
        given = unfinished or row.input
        with contextlib.suppress(BrokenPipeError):
            os.write(command.stdin.fileno(), given(self) if callable(given) else given.encode())
        if unfinished is None:
            command.stdin.close()
            command.stdin = None
        return command

    def finish(self, command: subprocess.Popen) -> tuple[int, str]:
        said = "".join(command.communicate(timeout=LONG_S))
        return command.returncode, said

    def hang_up(self, row: Row, command: subprocess.Popen) -> None:
        """sshd closes the pipes of a lost connection. Only a terminal also sends a signal."""
        for stream in filter(None, (command.stdin, command.stdout, command.stderr)):
            stream.close()
        if not row.as_covey:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(command.pid, signal.SIGHUP)

    def kill_agent(self, row: Row, _command: subprocess.Popen) -> None:
        """The next agent would stop a command that has half of its input, so it waits for that."""
        pi = getattr(self, row.pi)

        def runs_script() -> bool:
            paths = [f"/proc/{pid}/cmdline" for _, pid in pi.processes()]
            return "db.sh" in flock.run("cat", os.devnull, *paths, check=False).stdout

        if self.relay.point.input is not None:
            eventually(runs_script, pi.processes)
        pi.kill()
        if self.relay.point.input is not None:
            eventually(lambda: not runs_script(), pi.processes)
        pi.start()

    def cut_power(self, row: Row, _command: subprocess.Popen) -> None:
        self.flock.power_off(getattr(self, row.pi))
        self.flock.power_on(getattr(self, row.pi))
