"""The campaign on data: each round is one story of power cuts, and what the owner does then."""

import contextlib
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from random import Random
from typing import Any

import debian_images
import promises
from auditor import Auditor
from checks import PATIENCE_S, Checks
from flock import NoAnswer, run
from house import House, Pi, require
from image_lab import Registry
from kept_apps import KeptApp, Sizes, make_apps

CARD_MB = 3000  # and ten times the apps' data, for copies, backups and former folders
PATIENCE_S_PER_MB = 1
BEFORE_S = (5, 25, 50, 75)  # from the beginning of a round to its story
SHORT_S, LONG_S = (5, 30), 90  # for which a Pi is off
WITHOUT_AGENT_S = 70
ALONE_S = 40  # a Pi that has booted gives up waiting for the other one's claims after 30 s
LONE_COMMAND = "restore --all --accept-loss"


def list_folders(pi: Pi) -> list[dict[str, Any]]:
    status = pi.status()
    if "data" not in status:
        raise NoAnswer(f"{pi.name} knows no data folder: {status['headline']}")
    return status["data"]


class DataCampaign:
    def __init__(self, stack: contextlib.ExitStack, sizes: Sizes, link_mbit: int,
                 random: Random) -> None:
        """@stack ends the cluster, and with it the commands that still run."""
        self.stack, self.apps, self.random = stack, make_apps(sizes), random
        self.pool = stack.enter_context(ThreadPoolExecutor(len(self.apps) + 1))
        self.house = House(2, f"{CARD_MB + 10 * sizes.estimate_mb()}M", link_mbit)
        stack.callback(self.house.down)
        self.patience_s = PATIENCE_S + PATIENCE_S_PER_MB * sizes.estimate_mb()
        self.cut_at: dict[Pi, float] = {}
        self.left_behind: dict[str, int] = {}  # by app: the last note that a restore has lost
        self.losses: list[str] = []  # of this round

    def set_up(self) -> None:
        house = self.house
        house.insist(house.pi1, "bootstrap", "--yes")
        self.auditor = Auditor(house, self.apps)
        self.stack.callback(self.auditor.stop)
        self.checks = Checks(house, self.auditor)
        self.checks.patience_s = self.patience_s
        registry = Registry(house)
        self.stack.callback(registry.stop)
        image = registry.push("postgres:1", debian_images.postgres())
        for app in self.apps.values():
            commit = house.commit_app(app.name, app.list_sources(image), "first")
            said = house.push_app(house.pi1, app.name, commit, "first")
            require("covey: ready: " in said, "commands work", said)
        self.for_each_app(lambda app: self.run_in(app, "fill", "commands work"))
        self.write_to_all()
        self.auditor.begin(self.random)
        house.await_votes()
        self.finish_round()

    # ---- what the owner does and sees ----

    def for_each_app(self, action: Callable[[KeptApp], object]) -> None:
        list(self.pool.map(action, self.apps.values()))

    def insist(self, pi: Pi, *words: str, check: str = "commands work") -> str:
        done = self.house.shell(pi, *words)
        require(done.returncode == 0, check, f"{' '.join(words)}: {done.stdout}{done.stderr}")
        return done.stdout

    def run_in(self, app: KeptApp, verb: str, check: str) -> None:
        self.insist(self.house.running()[0], *app.format_command(verb), check=check)

    def await_none(self, check: str, find_problem: Callable[[], object]) -> None:
        self.checks.await_none(check, lambda: self.auditor.check() or find_problem())

    def let_pass(self, seconds: float) -> None:
        self.auditor.done.wait(seconds)
        self.auditor.check()

    def list_homes(self, pi: Pi) -> dict[str, Pi]:
        return {item["instance"].removesuffix(".0"): self.house.find(item["node"])
                for item in list_folders(pi)}

    def write_to_all(self) -> None:
        for app in self.apps.values():
            self.await_none("all apps serve", lambda: None if self.auditor.write(app) else
                            f"{app.name} takes no write")

    def cut(self, *pis: Pi) -> None:
        self.house.note(f"the power of {' and '.join(pi.name for pi in pis)} fails")
        self.cut_at |= dict.fromkeys(pis, time.monotonic())
        self.house.power_off(*pis)

    def boot(self, pi: Pi) -> None:
        self.house.note(f"{pi.name} boots")
        self.house.power_on(pi)

    def restore(self, pi: Pi) -> None:
        """Starts everything on @pi as docs/guides/pi-off.md says. Only the apps of the other Pi may
        lose writes."""
        def find_no_advice() -> str | None:
            headline = pi.status()["headline"]
            return None if "agentctl restore" in headline else headline

        gone = self.house.other(pi)
        expected = {name for name, home in self.list_homes(pi).items() if home is gone}
        self.await_none("the next steps work", find_no_advice)
        command = LONE_COMMAND if LONE_COMMAND in pi.headline() else "restore --all"
        with self.auditor.handing_over():
            asked = time.monotonic()
            made = promises.read_restore(self.insist(pi, *command.split()), pi.name, asked)
        require({promise.app for promise in made} == expected, "the next steps work",
                f"{command} has restored {made}, and not {expected}")
        self.write_to_all()
        for promise in made:
            if lost := self.auditor.accept_loss(promise):
                self.left_behind[promise.app] = max(lost)
            seconds = max((self.cut_at[gone] - at for at in lost.values()), default=0)
            self.losses.append(f"{promise.app} {max(seconds, 0):.0f} s")
        self.keeps_all()

    def serves_nothing(self, pi: Pi) -> None:
        """Of a Pi that has booted alone."""
        check, end = "a lone Pi waits", time.monotonic() + ALONE_S
        while time.monotonic() < end:
            running = [name for name, _ in pi.processes() if name.startswith(tuple(self.apps))]
            require(not running, check, f"{pi.name} runs {running}")
            self.let_pass(0.5)
        self.await_none(check, lambda: None if LONE_COMMAND in pi.headline() else pi.headline())

    # ---- the stories, in which both Pis begin with an app ----

    def cut_and_return(self, pi: Pi) -> None:
        self.cut(pi)
        self.let_pass(self.random.choice((*SHORT_S, LONG_S)))
        self.boot(pi)

    def cut_and_restore(self, pi: Pi) -> None:
        self.cut(pi)
        self.let_pass(self.random.choice(SHORT_S))
        self.restore(self.house.other(pi))
        self.let_pass(self.random.choice(SHORT_S))
        self.boot(pi)

    def blackout(self, pi: Pi) -> None:
        self.cut(*self.house.pis)
        self.boot(pi)
        self.let_pass(self.random.choice(SHORT_S))
        self.boot(self.house.other(pi))

    def lone_boot(self, pi: Pi) -> None:
        self.cut(*self.house.pis)
        self.boot(pi)
        self.serves_nothing(pi)
        self.restore(pi)
        self.boot(self.house.other(pi))

    def replaced_pi_boots_alone(self, pi: Pi) -> None:
        self.cut(pi)
        self.restore(heir := self.house.other(pi))
        self.cut(heir)
        self.boot(pi)
        self.serves_nothing(pi)
        self.boot(heir)

    def killed_agent(self, pi: Pi) -> None:
        with self.auditor.writing_on(pi) as apps:
            self.house.kill_agent(pi)
            self.let_pass(WITHOUT_AGENT_S)
            for app in apps:
                require(self.auditor.write(app), "all apps serve", f"{app.name} ended with agentd")
        self.cut_and_restore(pi)

    def one_after_the_other(self, pi: Pi) -> None:
        """The copies are old when the power fails, because their Pi has only just returned."""
        self.cut(holder := self.house.other(pi))
        self.let_pass(LONG_S)
        self.boot(holder)
        self.write_to_all()
        self.cut_and_restore(pi)

    def reboot(self, pi: Pi) -> None:
        with self.auditor.handing_over():
            self.house.shut_down(pi)
        self.cut(pi)
        self.write_to_all()
        self.let_pass(self.random.choice((SHORT_S[0], LONG_S, LONG_S)))
        self.boot(pi)

    # ---- a round ----

    def keeps_all(self) -> None:
        def check(app: KeptApp) -> None:
            ages = [round(time.monotonic() - at) for at in self.auditor.list_missing(app).values()]
            require(not ages, "no write is lost", f"{app.name} lacks the notes of {ages} s ago")
            self.run_in(app, "verify", "the data is whole")

        self.for_each_app(check)

    def give_up_former_folders(self, pi: Pi) -> None:
        """Each must still have the notes that a restore has lost."""
        for item in list_folders(pi):
            if item["problem"] != "unusedFolder":
                continue
            app = self.apps[item["instance"].removesuffix(".0")]
            former = self.house.other(self.house.find(item["node"]))
            with contextlib.suppress(FileNotFoundError):  # an unchanged one is being set aside
                newest = app.find_newest_note(former.state / "instances" / item["instance"])
                if newest >= self.left_behind.get(app.name, 0):
                    self.left_behind.pop(app.name, None)
            self.house.shell(pi, "data", "remove", app.name, f"folder-on-{former.name}", "--yes")

    def find_complaint(self) -> str | None:
        self.give_up_former_folders(self.house.pi1)
        for pi in self.house.pis:
            has_copies = all(item["currentCopy"]["node"] for item in list_folders(pi))
            if not (pi.status()["headline"].startswith(promises.ALL_GOOD) and has_copies):
                return pi.headline()
        return None

    def finish_round(self) -> None:
        self.write_to_all()
        self.await_none("conditions end", self.find_complaint)
        require(not self.left_behind, "lost writes are kept",
                f"no former folder was reported that has the notes {self.left_behind}")
        self.keeps_all()
        self.auditor.check()
        # A card is a file, which would keep the blocks of each removed copy.
        for pi in self.house.pis:
            run("fstrim", pi.state, check=False)

    def play(self, story: Callable[["DataCampaign", Pi], None], random: Random) -> None:
        self.random, self.losses = random, []
        house = self.house
        homes = self.list_homes(house.pi1)
        if len(set(homes.values())) == 1:
            for name in random.sample(sorted(homes), len(homes) // 2):
                homes[name] = house.other(homes[name])
                with self.auditor.handing_over():
                    self.insist(house.pi1, "data", "move", name, homes[name].name)
            self.await_none("conditions end", self.find_complaint)
        # The story may cut it off.
        replacement = self.pool.submit(house.shell, homes["dump"],
                                       *self.apps["dump"].format_command("fill"))
        self.let_pass(random.choice(BEFORE_S))
        story(self, random.choice(house.pis))
        replacement.result()
        self.finish_round()

    def keep_evidence(self) -> Path:
        return self.house.keep_evidence("status", "apps", "data", "events -n 200",
                                        *(f"data list {name}" for name in self.apps),
                                        *(f"logs {name} -n 50" for name in self.apps),
                                        "logs container-db -n 100")


STORIES = {story.__name__: story for story in (
    DataCampaign.cut_and_return, DataCampaign.cut_and_restore, DataCampaign.blackout,
    DataCampaign.lone_boot, DataCampaign.replaced_pi_boots_alone, DataCampaign.killed_agent,
    DataCampaign.one_after_the_other, DataCampaign.reboot)}


def choose_story(seed: int, number: int, names: list[str]) -> str:
    """Each one comes once before any comes again."""
    turn, place = divmod(number - 1, len(names))
    return Random(f"{seed}/{turn}").sample(names, len(names))[place]
