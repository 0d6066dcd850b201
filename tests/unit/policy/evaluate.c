#include "tests/unit/policy/evaluate.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/network/policy/rules.h"

enum verdict { RETURNED, ACCEPTED, REFUSED };

struct run {
    const char *script;
    const struct policy_elements *elements;
    const struct packet *packet;
};

static _Noreturn void give_up(const char *at)
{
    fprintf(stderr, "not understood: %.60s\n", at);
    abort();
}

static bool take(const char **at, const char *words)
{
    if (!text_starts_with(*at, words))
        return false;
    *at += strlen(words);
    return true;
}

static bool take_range(const char **at, unsigned long value)
{
    char *end;
    unsigned long low = strtoul(*at, &end, 10);
    unsigned long high = *end == '-' ? strtoul(end + 1, &end, 10) : low;

    *at = end + 1;
    return value >= low && value <= high;
}

static bool take_network(const char **at, const struct addr *to)
{
    char text[ADDR_TEXT], *slash;
    uint8_t ip[16];
    long prefix = 128;

    *at += snprintf(text, sizeof text, "%.*s", (int)strcspn(*at, ", "), *at);
    *at += strspn(*at, ", ");
    slash = strchr(text, '/');
    if (slash != NULL) {
        *slash = '\0';
        prefix = strtol(slash + 1, NULL, 10);
    }
    if (inet_pton(to->family == 4 ? AF_INET : AF_INET6, text, ip) != 1)
        return false;
    for (long bit = 0; bit < prefix; bit++)
        if (((ip[bit / 8] ^ to->ip[bit / 8]) & 0x80 >> bit % 8) != 0)
            return false;
    return true;
}

static bool take_networks(const char **at, const struct addr *to)
{
    bool found = false;

    if (!take(at, "{ "))
        return take_network(at, to);
    while (!take(at, "} "))
        found = take_network(at, to) || found;
    return found;
}

static bool take_set(const char **at, const struct run *run)
{
    const struct packet *p = run->packet;

    for (unsigned set = 0; set < POLICY_SETS; set++) {
        const struct policy_element key = {p->uid, addr_ipv4_number(&p->to), p->to.port, p->udp,
                                           .set = (uint8_t)set};

        if (take(at, policy_set_types[set].name) && take(at, " "))
            return (p->to.family == 4 || !policy_set_types[set].has_ip) &&
                   policy_elements_has(run->elements, key);
    }
    give_up(*at);
}

static bool take_match(const char **at, const struct run *run)
{
    const struct packet *p = run->packet;

    (void)take(at, "meta skuid . "); /* the set's type says which parts its key has */
    (void)take(at, "ip daddr . ");
    if (take(at, "meta l4proto . th dport @") || take(at, "meta skuid @") || take(at, "ip daddr @"))
        return take_set(at, run);
    if (take(at, "meta skuid != @"))
        return !take_set(at, run);
    if (take(at, "meta skuid "))
        return take_range(at, p->uid);
    if (take(at, "ip daddr ") || take(at, "ip6 daddr "))
        return take_networks(at, &p->to);
    if (take(at, "tcp dport "))
        return take_range(at, p->to.port) && !p->udp;
    if (take(at, "udp dport "))
        return take_range(at, p->to.port) && p->udp;
    if (take(at, "th dport "))
        return take_range(at, p->to.port);
    if (take(at, "ip saddr 127.0.0.0/8 "))
        return p->from_loopback;
    if (take(at, "fib daddr type local "))
        return p->is_local;
    if (take(at, "fib daddr type { broadcast, multicast } "))
        return p->is_broadcast;
    if (take(at, "meta l4proto { tcp, udp } "))
        return true;
    if (take(at, "tcp flags & (syn|ack) != syn ") ||
        take(at, "meta l4proto udp ct direction reply "))
        return false;
    give_up(*at);
}

/* NOLINTNEXTLINE(misc-no-recursion): chains have no loops. */
static enum verdict run_chain(const struct run *run, const char *name)
{
    char start[64];

    snprintf(start, sizeof start, "add rule inet " POLICY_TABLE " %.*s ", (int)strcspn(name, "\n"),
             name);
    for (const char *at = strstr(run->script, start); at != NULL; at = strstr(at, start)) {
        at += strlen(start);
        do {
            if (take(&at, "accept"))
                return ACCEPTED;
            if (take(&at, "return"))
                return RETURNED;
            if (take(&at, "goto refuse"))
                return REFUSED;
            if (take(&at, "goto "))
                return run_chain(run, at);
            if (take(&at, "jump ")) {
                enum verdict verdict = run_chain(run, at);

                if (verdict != RETURNED)
                    return verdict;
                break;
            }
        } while (take_match(&at, run));
    }
    return RETURNED;
}

bool evaluate_passes(const char *script, const struct policy_elements *elements,
                     const struct packet *packet)
{
    return run_chain(&(struct run){script, elements, packet}, "out") != REFUSED;
}
