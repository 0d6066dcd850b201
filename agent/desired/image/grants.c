#include "agent/desired/image/grants.h"

#include <assert.h>
#include <string.h>

#include "agent/desired/image/network.h"

/* In the order of their bits. */
static const char *const names[] = {"NET_ADMIN",   "NET_RAW",      "tun", "bypassVpn",
                                    "hostNetwork", "unprivileged", NULL};

const char *grant_name(enum grant grant)
{
    assert(__builtin_popcount(grant) == 1);
    return names[__builtin_ctz(grant)];
}

unsigned grants_parse(const char *const *list)
{
    unsigned bits = 0;

    for (unsigned i = 0; names[i] != NULL; i++)
        if (text_list_has(list, names[i]))
            bits |= 1U << i;
    return bits;
}

/* Other folders have their own setting, which makes the app their owner. */
bool grant_is_path(const char *text)
{
    bool is_of_system = text_starts_with(text, "/run/") || text_starts_with(text, "/etc/");

    return is_of_system && format_mount_path.check(text) && strpbrk(text, ":,") == NULL &&
           !text_starts_with(text + strlen("/run/"), "covey");
}

static bool is_grant(const char *text)
{
    return text_list_has(names, text) || grant_is_path(text);
}

const struct schema_format format_grant = {
    .expected = "NET_ADMIN, NET_RAW, tun, bypassVpn, hostNetwork, unprivileged, or a path below "
                "/run or /etc that is not Covey's",
    .pattern = "^(NET_ADMIN|NET_RAW|tun|bypassVpn|hostNetwork|unprivileged|/(run|etc)/.+)$",
    .check = is_grant,
};

unsigned grants_of_network(const struct desired_container *container)
{
    const struct desired_container *owner = container_find_network_owner(container);
    unsigned bits = 0;

    for (size_t i = 0; i < container->group_count; i++)
        if (container_find_network_owner(&container->group[i]) == owner)
            bits |= grants_parse(container->group[i].spec->grants);
    return bits;
}

bool grants_manage_network(const struct desired_workload *w)
{
    return ((w->container != NULL ? grants_of_network(w->container) : w->grants) &
            GRANT_CAPABILITIES) != 0;
}

bool grants_confine(const struct desired_workload *w)
{
    return w->container != NULL && (w->grants & (GRANT_NET_ADMIN | GRANT_BYPASS_VPN)) == 0 &&
           (grants_of_network(w->container) & GRANT_NET_ADMIN) != 0;
}
