/* Checks the virtual IPs against this node's network. No client sends an ARP request for an address
 * of another network, as the pool is after a new router has brought its own subnet. Such an address
 * is still held, because workloads on its holder can use it. */
#include "agent/core/address/addresses.h"

static void format_number(uint32_t number, char text[ADDR_TEXT])
{
    struct addr address = addr_from_ipv4_number(number);

    addr_format_ip(&address, text);
}

static uint32_t mask_of(const struct node_subnet *subnet)
{
    return subnet->prefix == 0 ? 0 : UINT32_MAX << (32 - subnet->prefix);
}

bool network_excludes(const struct addresses *addresses, const struct addr *address)
{
    const struct node_subnets *own = &addresses->subnets;

    for (uint8_t i = 0; i < own->count; i++)
        if (((addr_ipv4_number(address) ^ addr_ipv4_number(&own->list[i].ip)) &
             mask_of(&own->list[i])) == 0)
            return false;
    return own->count > 0 && address->family == 4;
}

/* Writes a pool for @subnet: the same host numbers if they fit, or else its upper quarter. */
static void suggest_pool(const struct desired *desired, const struct node_subnet *subnet,
                         char first[ADDR_TEXT], char last[ADDR_TEXT])
{
    uint32_t hosts = ~mask_of(subnet);
    uint32_t base = addr_ipv4_number(&subnet->ip) & (hosts > 255 ? ~UINT32_C(255) : ~hosts);
    uint32_t top = hosts > 255 ? 255 : hosts;
    uint32_t from = desired->pool_first.ip[3] & top;
    uint32_t size = addr_ipv4_number(&desired->pool_last) - addr_ipv4_number(&desired->pool_first);

    if (from < 2 || from >= top || size >= top - from) {
        size = size < top / 4 ? size : top / 4;
        from = top - 1 - size;
    }
    format_number(base + from, first);
    format_number(base + from + size, last);
}

static void describe_outside(const struct addresses *addresses, const struct held_vip *vip,
                             struct problem *problem)
{
    const struct desired *desired = addresses->core->desired;
    const struct node_subnet *subnet = &addresses->subnets.list[0];
    char network[ADDR_TEXT], first[ADDR_TEXT], last[ADDR_TEXT], from[ADDR_TEXT], to[ADDR_TEXT];
    const struct peer *elsewhere = NULL;
    bool all_present = true;

    for (size_t i = 0; i < addresses->flock->peer_count; i++) {
        const struct peer *peer = &addresses->flock->peers[i];

        if (peer->self || peer->head.role == VALUE_ROLE_WITNESS)
            continue;
        all_present = all_present && flock_present(peer);
        if (flock_present(peer) && network_excludes(addresses, &peer->head.addr))
            elsewhere = peer;
    }
    format_number(addr_ipv4_number(&subnet->ip) & mask_of(subnet), network);
    addr_format_ip(&desired->pool_first, first);
    addr_format_ip(&desired->pool_last, last);
    suggest_pool(desired, subnet, from, to);
    if (!network_excludes(addresses, &desired->pool_first) &&
        !network_excludes(addresses, &desired->pool_last)) {
        problem_describe(
            problem, "%s asks for an address outside the Pis' network %s/%u. Change its manifest",
            vip->name, network, (unsigned)subnet->prefix);
    } else if (elsewhere != NULL) {
        problem_describe(
            problem,
            "the pool %s-%s is outside its network %s/%u, and so is %s. Connect all Pis "
            "to the same network",
            first, last, network, (unsigned)subnet->prefix, elsewhere->head.name);
    } else {
        problem_describe(problem, "the pool %s-%s is outside the Pis' network %s/%u", first, last,
                         network, (unsigned)subnet->prefix);
        advice_set(&problem->next, "%s: {}", all_present ? "Run" : "When all Pis are in it");
        advice_add_command(&problem->next, "agentctl pool %s-%s", from, to);
    }
}

void network_report(struct addresses *addresses)
{
    struct problem problem = {0};

    if (addresses->core->desired == NULL)
        return;
    for (size_t i = 0; i < addresses->vip_count && problem.what[0] == '\0'; i++) {
        if (!addresses->vips[i].desired)
            continue;
        if (addresses->lacks_address)
            problem_describe(&problem,
                             "it has no IPv4 address. Check its WiFi or cable, and the router");
        else if (network_excludes(addresses, &addresses->vips[i].address))
            describe_outside(addresses, &addresses->vips[i], &problem);
    }
    flock_problem(addresses->flock, "network", &problem);
}

/* A host whose only address is a /32 has no subnet either, and has never had one. */
void network_set(struct addresses *addresses, const struct node_subnets *subnets)
{
    addresses->lacks_address =
        subnets->count == 0 && (addresses->lacks_address || addresses->subnets.count > 0 ||
                                flock_self(addresses->flock)->head.addr.family == 0);
    addresses->subnets = *subnets;
}
