"""A cluster on the README's path, and the rounds that are played on it."""

import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor, wait
from dataclasses import dataclass
from random import Random

import apps
import faults
import owner
from checks import Checks
from client import Client
from house import House, require

LOST_CARD_EVERY = 4  # rounds; the third is the first
COMMANDS_S = 5  # the commands of a round begin within this time
FAULT_AFTER_S = (-2, 0.2, 0.5, 1, 2, 4, 6)  # the beginning of a command


@dataclass
class Step:
    at: float  # seconds after the beginning of the round
    action: Callable
    pi: int
    app: str = ""  # of a command
    seconds: float = 0  # of a fault
    is_for_good: bool = False  # the owner replaces the card after those seconds

    def __str__(self):
        detail = self.app or ("for good" if self.is_for_good else f"{self.seconds} s")
        return f"{self.at:.1f} {self.action.__name__} (pi{self.pi + 1}, {detail})"


def choose(random, weights, without, count):
    kinds = [kind for kind in weights if kind.__name__ not in without]
    return random.choices(kinds, [weights[kind] for kind in kinds], k=count)


def add_lost_card(random, steps, pis, without):
    """Returns @steps with a card that fails for good. It does so before anything else can stop the
    standby. Otherwise it might have the only copy of a commit, which nothing could save."""
    [kind] = choose(random, dict.fromkeys(faults.FOR_GOOD, 1), without, 1)
    first, *others = [step for step in steps if not step.app]
    seconds = first.seconds if kind is faults.dead_card else faults.LONG_S
    # Among three Pis, the key holder is replaced by other steps: see lab.survivor.
    lost = Step(first.at, kind, random.randrange(pis > 2, pis), seconds=seconds, is_for_good=True)
    kept = [step for step in others if step.action not in faults.CUT_POWER + faults.USE_CARD]
    kept += [step for step in steps if step.app]
    for step in kept:
        if not step.app or step.action in (owner.Owner.drain, owner.Owner.switch_over):
            step.at = max(step.at, lost.at)
    return [lost, *kept]


def plan_round(random, number, pis, without):
    """Returns its steps in order. Half of the commands concern one app, so that they collide."""
    favorite = random.choice(["shop", *apps.STORES])

    def plan_command(at, action, pi):
        names = apps.NAMES if action in owner.NEED_NO_FOLDER else tuple(apps.STORES)
        return Step(at, action, pi, app=random.choice((favorite, random.choice(names))))

    commands = [plan_command(random.uniform(0, COMMANDS_S), action, random.randrange(pis))
                for action in choose(random, owner.WEIGHTS, without, random.randint(2, 3))]
    kinds = choose(random, faults.WEIGHTS, without, random.randint(1, 2))
    steps, cards = list(commands), random.sample(range(pis), pis)  # a card has one fault at a time
    for kind in dict.fromkeys(kinds):
        at = max(0, random.choice(commands).at + random.choice(FAULT_AFTER_S))
        pi = cards.pop() if kind in faults.USE_CARD else random.randrange(pis)
        seconds = random.choice(faults.SECONDS.get(kind, faults.USUAL_SECONDS))
        steps.append(Step(at, kind, pi, seconds=seconds))
        if kind is faults.partition and random.random() < 0.5:
            steps += [plan_command(at + 0.5, owner.Owner.push, pi) for pi in range(pis)]
    if number % LOST_CARD_EVERY == 3 and "lost_card" not in without:
        steps = add_lost_card(random, steps, pis, without)
    return sorted(steps, key=lambda step: step.at)


class Campaign:
    def __init__(self, stack, pis):
        """@stack ends the cluster, and with it the commands that still run."""
        self.stack = stack
        self.pool = stack.enter_context(ThreadPoolExecutor(16))
        self.house = House(pis)
        stack.callback(self.house.down)
        self.owner = owner.Owner(self.house)
        self.apps = self.owner.apps

    def set_up(self):
        house = self.house
        house.insist(house.pi1, "bootstrap", "--yes")
        self.client = Client(house)
        self.stack.callback(self.client.stop)
        self.checks = Checks(house, self.client)
        house.git("pull", "-q", "covey@pi1:flock.git", "main")
        house.push(apps.list_manifests())
        for words, text in ((("add", "postgres", "--for", "orders"), ""),
                            (("db", "open", "orders"), "create table notes(note text)")):
            done = house.shell(house.pi1, *words, text=text)
            require(done.returncode == 0, "commands work", done.stderr)
        self.push_all(dict.fromkeys(apps.NAMES, house.pi1))
        for name in apps.STORES:  # only an app with a file stays with its Pi
            self.client.get(name, "/add/first")
            self.client.get(name, "/notes")
        require(self.owner.set_value(house.pi1, "shop").verdict == "ready", "commands work", "seal")
        self.client.start(self.apps)
        house.await_votes()
        self.finish_round(merged=())

    def push_all(self, pis):
        """@pis has a Pi for the name of each app that is pushed."""
        for push in [self.pool.submit(self.checks.push_works, self.owner, pi, name)
                     for name, pi in pis.items()]:
            push.result()

    def take_steps(self, steps, random):
        """Returns the commands, which may still run, when the time of all faults is over."""
        moments = []
        for step in (step for step in steps if not step.app):
            fault = step.action(self.house, self.house.pis[step.pi])
            moments += [(step.at, step, fault), (step.at + step.seconds, step, fault)]
        moments += [(step.at, step, None) for step in steps if step.app]
        commands, before = [], 0
        for at, step, fault in sorted(moments, key=lambda moment: moment[0]):
            time.sleep(at - before)
            before, pi = at, self.house.pis[step.pi]
            if fault is None:
                commands.append(self.pool.submit(
                    step.action, self.owner, pi if pi.is_on else self.house.other(pi), step.app,
                    Random(random.random())))
            elif at == step.at or not (step.is_for_good and step.action in faults.FAIL_CARD):
                self.house.note(f"{'fault' if at == step.at else 'end of'}: {step}")
                next(fault, None)
        return commands

    def replace_card(self, pi, copied):
        if pi.card_fault:
            self.checks.await_none("the next steps work",
                                   lambda: self.owner.take_next_step(pi, copied))
            self.house.take_card_out(pi)
            self.house.power_on(pi)
        self.owner.replace_card(pi, copied)

    def play(self, steps, random):
        house = self.house
        base = house.head(house.pi1)
        dead = next((house.pis[s.pi] for s in steps if s.is_for_good), None)
        copied = self.owner.back_up_all() if dead else None
        if any(step.action in faults.LOSE_MEMORY for step in steps):
            self.apps["list"].allow_loss(self.apps["list"].listed_at)
        commands = self.take_steps(steps, random)
        if dead:
            self.replace_card(dead, copied)
        self.checks.await_none("conditions end", self.checks.find_failed_card)
        self.owner.end_distrust()
        while wait(commands, timeout=3).not_done:  # a push may wait for the end of a drain
            self.owner.undo()
        self.owner.undo()
        for command in commands:
            command.result()

        self.checks.converges()
        self.owner.finish_moves()
        log = house.git("log", f"{base}..main", folder=house.pi1.repository).stdout
        merged = [name for name in apps.NAMES if f"Set-Aside: {name} " in log]
        for name, app in self.apps.items():
            self.checks.serves_what_was_promised(app, name in merged)
        names = [name for name, app in self.apps.items() if app.is_unfinished() or name in merged]
        self.push_all({name: random.choice(house.pis)
                       for name in names or [random.choice(apps.NAMES)]})
        self.finish_round(merged)

    def finish_round(self, merged):
        self.checks.becomes_all_good()
        for name, app in self.apps.items():
            served = self.checks.serves_what_was_promised(app, name in merged)
            app.versions, app.settings = map(apps.Changes, served)
            if name in apps.WRITERS:
                self.checks.keeps_notes(app)
        self.checks.ran_once()

    def keep_evidence(self):
        return self.house.keep_evidence("status", "apps", "vip", "history",
                                        "logs postgres -n 300 --node {pi}",
                                        *(f"data list {name}" for name in apps.STORES))
