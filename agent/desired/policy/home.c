#include "agent/desired/policy/home.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "agent/desired/kinds.h"
#include "agent/desired/yaml/formats.h"

#define IPV4_BITS 32
#define LOOPBACK_NETWORK 127
#define LABEL_MAX 63

/* RFC 1918, link-local addresses, and the shared ones of RFC 6598, which Tailscale uses. */
static const struct desired_allowed reserved[HOME_RESERVED_NETWORKS] = {
    {{.family = 4, .ip = {10}}, 8},
    {{.family = 4, .ip = {100, 64}}, 10},
    {{.family = 4, .ip = {169, 254}}, 16},
    {{.family = 4, .ip = {172, 16}}, 12},
    {{.family = 4, .ip = {192, 168}}, 16}};

static uint32_t make_mask(unsigned prefix)
{
    assert(prefix <= IPV4_BITS);
    return prefix == 0 ? 0 : UINT32_MAX << (IPV4_BITS - prefix);
}

/* Whether one of @networks has all of @inner. */
static bool contain(const struct desired_allowed *networks, size_t count,
                    const struct desired_allowed *inner)
{
    for (size_t i = 0; inner->address.family == 4 && i < count; i++) {
        uint32_t difference =
            addr_ipv4_number(&inner->address) ^ addr_ipv4_number(&networks[i].address);

        if (inner->prefix >= networks[i].prefix &&
            (difference & make_mask(networks[i].prefix)) == 0)
            return true;
    }
    return false;
}

static void add_network(struct home *home, struct desired_allowed network)
{
    assert(home->count < HOME_NETWORKS_MAX);
    if (!contain(home->networks, home->count, &network))
        home->networks[home->count++] = network;
}

static bool is_router(const struct home *home, const struct desired_allowed *network)
{
    return home->router.family == 4 && network->address.family == 4 &&
           network->prefix == IPV4_BITS &&
           addr_ipv4_number(&network->address) == addr_ipv4_number(&home->router);
}

struct home home_make(const struct desired *desired, const struct addr *own, unsigned prefix,
                      const struct addr *router)
{
    struct home home = {.count = HOME_RESERVED_NETWORKS, .router = *router};
    const char *const *texts = desired != NULL ? desired->spec->private_networks : NULL;

    memcpy(home.networks, reserved, sizeof reserved);
    if (own->family == 4 && prefix > 0) {
        uint32_t first = addr_ipv4_number(own) & make_mask(prefix);

        add_network(&home, (struct desired_allowed){addr_from_ipv4_number(first), (uint8_t)prefix});
    }
    for (; texts != NULL && *texts != NULL; texts++) {
        struct desired_allowed listed;

        if (!format_read_network(*texts, &listed.address, &listed.prefix))
            continue;
        add_network(&home, listed);
        if (is_router(&home, &listed) || listed.prefix == 0)
            home.router = (struct addr){0};
    }
    return home;
}

bool home_has_client(const struct home *home, const struct addr *client)
{
    static const uint8_t mapped[12] = {[10] = 0xff, [11] = 0xff}, loopback[16] = {[15] = 1};
    struct desired_allowed alone = {*client, IPV4_BITS};
    const uint8_t *ip = client->ip;

    if (client->family == 6 && memcmp(ip, mapped, sizeof mapped) == 0) {
        alone.address = (struct addr){.family = 4};
        memcpy(alone.address.ip, ip + sizeof mapped, sizeof loopback - sizeof mapped);
    } else if (client->family == 6) {
        bool is_unique_local = (ip[0] & 0xfe) == 0xfc;
        bool is_link_local = ip[0] == 0xfe && (ip[1] & 0xc0) == 0x80;

        return is_unique_local || is_link_local || memcmp(ip, loopback, sizeof loopback) == 0;
    }
    if (alone.address.family == 4 && alone.address.ip[0] == LOOPBACK_NETWORK)
        return true;
    return contain(home->networks, home->count, &alone) && !is_router(home, &alone);
}

bool home_is_opened_by(const struct home *home, const struct desired_allowed *network)
{
    return !contain(home->networks, home->count, network) || is_router(home, network);
}

void home_put_networks(const struct desired_allowed *networks, size_t count, const char *separator,
                       struct text *out)
{
    char ip[ADDR_TEXT];

    for (size_t i = 0; i < count; i++) {
        addr_format_ip(&networks[i].address, ip);
        text_put(out, "%s%s/%u", i > 0 ? separator : "", ip, (unsigned)networks[i].prefix);
    }
}

bool home_is_public_name(const char *host)
{
    const char *ending = strrchr(host, '.');
    struct desired_allowed literal = {.prefix = IPV4_BITS};
    char line[LABEL_MAX + sizeof "\n\n"];

    if (addr_parse(host, 0, &literal.address, NULL) == ERR_NONE)
        return !contain(reserved, HOME_RESERVED_NETWORKS, &literal);
    if (ending == NULL || strlen(ending + 1) > LABEL_MAX || strcmp(host, HOME_ROUTER_DOMAIN) == 0 ||
        text_ends_with(host, "." HOME_ROUTER_DOMAIN))
        return false;
    snprintf(line, sizeof line, "\n%s\n", ending + 1);
    return strstr(home_top_level_domains, line) != NULL;
}
