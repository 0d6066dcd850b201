"""What goes wrong. Each fault is a generator, which begins it, yields, and ends it. Faults overlap,
so a Pi may be off at either moment."""

import signal

import card_lab
import wifi_lab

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
    house.take_card_out(pi)
    yield
    house.power_on(pi)


def full_card(_, pi):
    if any(pi.state.rglob("identity.key")):  # nothing can fill a new card before its first start
        card_lab.fill(pi)
    yield
    (pi.state / "filler").unlink(missing_ok=True)
    card_lab.sync(pi)  # or a power cut would bring the file back


def hold_card(pi, fault, hold):
    if pi.is_on:
        pi.card_fault = fault
        pi.card_hold.enter_context(hold(pi))
    yield
    pi.release_card()


def hung_card(_, pi):
    yield from hold_card(pi, hung_card, card_lab.hung)


def stalled_card(_, pi):
    yield from hold_card(pi, stalled_card, card_lab.stalled)


def break_card(house, pi, fault, begin):
    """Only a new boot ends it."""
    if pi.is_on:
        pi.card_fault = fault
        begin(pi)
    yield
    if pi.card_fault:
        house.power_off(pi)
        house.power_on(pi)


def read_only_card(house, pi):
    yield from break_card(house, pi, read_only_card, card_lab.make_read_only)


def card_errors(house, pi):
    yield from break_card(house, pi, card_errors, card_lab.give_errors)


def killed_agent(house, pi):
    """It cannot exit on a card that hangs, and cannot start on one that is broken."""
    house.check_agents()
    if pi.card_fault in BREAK_CARD:
        pi.kill()
    elif pi.is_on and not pi.card_fault:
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


def wifi_pause(_, pi):
    if pi.is_on:
        pi.wifi_hold.enter_context(wifi_lab.paused(pi))
    yield
    pi.wifi_hold.close()


def swapped_addresses(house, pi):
    """They stay so."""
    other = house.other(pi)
    pi.address, other.address = other.address, pi.address
    for one, former in ((pi, other.address), (other, pi.address)):
        if one.is_on:
            wifi_lab.change_address(one, former)
    yield


# How often each is chosen. A card fails for good in fixed rounds.
WEIGHTS = {power_cut: 3, blackout: 2, full_card: 2, killed_agent: 2, stalled_agent: 1, partition: 3,
           lost_link: 1, router_restart: 1, wifi_pause: 4, swapped_addresses: 3, stalled_card: 3,
           hung_card: 2, read_only_card: 2, card_errors: 2}
BREAK_CARD = (read_only_card, card_errors)
FAIL_CARD = (hung_card, stalled_card, *BREAK_CARD)
FOR_GOOD = (dead_card, *FAIL_CARD)
USE_CARD = (full_card, *FAIL_CARD)
CUT_POWER = (power_cut, blackout, dead_card)
LOSE_MEMORY = (*CUT_POWER, *USE_CARD)  # a program cannot save what it has in memory

LONG_S = 40  # an outage that the status does not report becomes a violation
USUAL_SECONDS = (1, 6, 14)
SECONDS = {wifi_pause: (1, 3, 6), swapped_addresses: (1,), stalled_card: (2, 6, 10, 20),
           hung_card: (10, 20, LONG_S), **dict.fromkeys(BREAK_CARD, (6, 14, LONG_S))}
