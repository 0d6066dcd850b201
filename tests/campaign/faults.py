"""What goes wrong. Each fault is a generator, which begins it, yields, and ends it. Faults overlap,
so a Pi may be off at either moment."""

import signal

import card_lab

ROUTER_OFF = "add table bridge off\n" + "".join(
    f"add chain bridge off {hook} {{ type filter hook {hook} priority 0; policy drop; }}\n"
    for hook in ("input", "output", "forward"))


def power_cut(house, *pis):
    pis = [pi for pi in pis if pi.is_on]
    house.power_off(*pis)
    yield
    for pi in pis:
        house.power_on(pi)


def blackout(house, _):
    yield from power_cut(house, *house.pis)


def dead_card(house, pi):
    """The Pi gets an empty card. The owner brings it into the cluster later."""
    house.power_off(pi)
    card_lab.replace(pi)
    yield
    house.power_on(pi)


def full_card(_, pi):
    if any(pi.state.rglob("identity.key")):  # nothing can fill a new card before its first start
        card_lab.fill(pi)
    yield
    (pi.state / "filler").unlink(missing_ok=True)
    card_lab.sync(pi)  # or a power cut would bring the file back


def killed_agent(house, pi):
    house.check_agents()
    if pi.is_on:
        pi.kill()
        pi.start()
    yield


def stalled_agent(_, pi):
    agent = pi.process
    agent.send_signal(signal.SIGSTOP)
    yield
    agent.send_signal(signal.SIGCONT)


def partition(house, pi):
    house.cut(pi, [other for other in house.pis if other is not pi])
    yield
    house.heal()


def lost_link(house, pi):
    if pi.is_on:
        house.set_links([pi], "down")
    yield
    if pi.is_on:
        house.set_links([pi], "up")


def router_restart(house, _):
    house.inside("ap", "nft", "-f", "-", input=ROUTER_OFF)
    yield
    house.inside("ap", "ip", "neigh", "flush", "all")
    house.inside("ap", "nft", "delete", "table", "bridge", "off")


# How often each is chosen. A card dies in fixed rounds.
WEIGHTS = {power_cut: 3, blackout: 2, full_card: 2, killed_agent: 2, stalled_agent: 1, partition: 3,
           lost_link: 1, router_restart: 1}
CUT_POWER = (power_cut, blackout, dead_card)
LOSE_MEMORY = (*CUT_POWER, full_card)  # a program cannot save what it has in memory
