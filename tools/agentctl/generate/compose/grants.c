/* A service gets NET_ADMIN, the Pi's network or a socket of the Pi only if the app's setting
 * "grants" has it. So no push gains one. */
#include <string.h>

#include "agent/desired/image/grants.h"
#include "agent/desired/settings/patch.h"
#include "tools/agentctl/generate/compose/inside.h"

static const struct {
    enum grant grant;
    const char *exposure;
} exposures[] = {
    {GRANT_NET_ADMIN, "lets it change its own network, and use more of the kernel's code. A VPN "
                      "server lets its clients reach all that the app reaches"},
    {GRANT_NET_RAW, "lets it read and make any packet in its own network"},
    {GRANT_TUN, "lets it make tunnels in its own network"},
    {GRANT_HOST_NETWORK, "opens each port that it binds to the home network, and lets it reach "
                         "what listens on the Pi's localhost"},
    {GRANT_UNPRIVILEGED, "runs it without the privileges, and exposes nothing. It sees only the "
                         "devices that it lists"},
};

static bool is_granted(const struct compose *c, const char *name)
{
    for (const struct tree_node *item = patch_first(c->input->grants); item != NULL;
         item = item->next)
        if (text_equals(item->text, name))
            return true;
    return false;
}

static void note_lack(struct compose *c, const char *name)
{
    if (!is_granted(c, name))
        c->lacks_memory |= json_object_set_new(c->lacking_grants, name, json_true()) != 0;
}

static void give(struct compose *c, enum grant grant)
{
    struct service *s = c->current;

    if ((s->grants & grant) == 0 && is_granted(c, grant_name(grant)))
        c->lacks_memory |=
            json_array_append_new(compose_array(compose_object(s->spec, "container"), "grants"),
                                  json_string(grant_name(grant))) != 0;
    s->grants |= grant;
}

static bool require(struct compose *c, const struct entry *entry, const char *name)
{
    if (is_granted(c, name))
        return true;
    compose_refuse(c, entry, "the app has not been granted %.80s", name);
    note_lack(c, name);
    skip_offer(c, true);
    return false;
}

/* ---- what a service asks for ---- */

static const struct entry *find_capability(struct compose *c, const struct service *s,
                                           const char *key, const char *name)
{
    const struct entry *item = entry_first(entry_get(s->entry, key));

    while (item != NULL && !text_equals(sandbox_name_capability(c, item->text), name))
        item = item->next;
    return item;
}

static const struct entry *find_privileged(struct compose *c, const struct service *s)
{
    const struct entry *entry = entry_get(s->entry, "privileged");

    return protections_read_flag(c, entry) ? entry : NULL;
}

/* A grant wins over source.without, and a VPN never runs without its tunnel. */
static bool is_net_admin_left_out(struct compose *c, const struct service *s)
{
    return !is_granted(c, grant_name(GRANT_NET_ADMIN)) && !skip_may_carry_traffic(c, s) &&
           without_has(c, grant_name(GRANT_NET_ADMIN));
}

/* Without NET_ADMIN, the users of a privileged VPN would send past it. */
static const struct entry *find_net_admin(struct compose *c, const struct service *s)
{
    const struct entry *entry = find_capability(c, s, "cap_add", "NET_ADMIN");

    if (is_net_admin_left_out(c, s))
        return NULL;
    return entry == NULL && skip_may_carry_traffic(c, s) ? find_privileged(c, s) : entry;
}

static const struct service *find_network(const struct compose *c, const struct service *s)
{
    return networks_find_owner(c, s) != NULL ? networks_find_owner(c, s) : s;
}

const struct service *grants_find_vpn(struct compose *c, const struct service *s)
{
    for (const struct service *other = c->services; other < c->services + c->service_count; other++)
        if (find_network(c, other) == find_network(c, s) && find_net_admin(c, other) != NULL)
            return other;
    return NULL;
}

/* Docker gives each container NET_RAW, and such images make the device of tun themselves. */
static void read_net_admin(struct compose *c, const struct entry *entry)
{
    bool drops_raw = find_capability(c, c->current, "cap_drop", "ALL") != NULL ||
                     find_capability(c, c->current, "cap_drop", "NET_RAW") != NULL;

    if (!require(c, entry, grant_name(GRANT_NET_ADMIN))) {
        note_lack(c, grant_name(GRANT_NET_RAW));
        note_lack(c, grant_name(GRANT_TUN));
        if (!skip_may_carry_traffic(c, c->current))
            without_offer(c, "NET_ADMIN", without_describe_capability("NET_ADMIN"));
    }
    give(c, GRANT_NET_ADMIN);
    give(c, GRANT_TUN);
    if (!drops_raw)
        give(c, GRANT_NET_RAW);
}

/* Returns whether it may send only through the tunnel. */
static bool read_vpn(struct compose *c, const struct service *vpn)
{
    if (is_granted(c, grant_name(GRANT_BYPASS_VPN))) {
        give(c, GRANT_BYPASS_VPN);
        return false;
    }
    compose_note(c, c->current->entry,
                 "it connects out only through a tunnel of %s. If that is no VPN client, add "
                 "bypassVpn to the setting grants",
                 vpn->name);
    return true;
}

/* Returns whether the owner has agreed. */
static bool lack_capability(struct compose *c, const struct entry *entry, const char *name,
                            const char *why)
{
    return without_ask(c, entry, name, why, without_describe_capability(name));
}

/* @is_possible: its network lets it have that capability. */
static void read_net_raw(struct compose *c, const struct entry *entry, bool is_possible)
{
    const char *name = grant_name(GRANT_NET_RAW);

    if (!is_possible)
        (void)lack_capability(c, entry, name, "in this network, it cannot have NET_RAW");
    else if (is_granted(c, name))
        give(c, GRANT_NET_RAW);
    else if (!lack_capability(c, entry, name, "the app has not been granted NET_RAW"))
        note_lack(c, name);
}

static void read_host_network(struct compose *c, const struct entry *net_admin)
{
    const struct entry *mode = entry_get(c->current->entry, "network_mode");

    if (skip_is_vpn(c->current->entry)) {
        compose_refuse(c, mode,
                       "a VPN cannot change the Pi's network. Give it its own: take this line out, "
                       "and list its ports");
        return;
    }
    if (net_admin != NULL)
        (void)lack_capability(c, net_admin, "NET_ADMIN",
                              "in the Pi's network, it cannot have NET_ADMIN");
    if (require(c, mode, grant_name(GRANT_HOST_NETWORK)))
        give(c, GRANT_HOST_NETWORK);
    if (c->service_count > 1)
        compose_note(c, mode, "it reaches the other services by their names, and not at localhost");
}

void grants_read(struct compose *c)
{
    const struct service *s = c->current, *vpn = grants_find_vpn(c, s);
    const struct entry *privileged = find_privileged(c, s), *net_admin = find_net_admin(c, s);
    const struct entry *net_raw = find_capability(c, s, "cap_add", "NET_RAW");
    const struct entry *listed = find_capability(c, s, "cap_add", "NET_ADMIN");
    bool can_have_raw = true;

    if (listed != NULL && net_admin == NULL)
        (void)without_takes(c, listed, "NET_ADMIN", without_describe_capability("NET_ADMIN"));
    if (privileged != NULL && is_granted(c, grant_name(GRANT_UNPRIVILEGED))) {
        compose_note(c, privileged, "it runs without these privileges");
    } else if (privileged != NULL) {
        compose_refuse(c, privileged,
                       COMPOSE_NO_PRIVILEGES ". It can run without them, if the owner agrees");
        note_lack(c, grant_name(GRANT_UNPRIVILEGED));
        skip_offer(c, true);
    }
    if (networks_has_host(s)) {
        read_host_network(c, net_admin);
        can_have_raw = false;
    } else if (net_admin != NULL) {
        read_net_admin(c, net_admin);
    } else if (vpn != NULL && read_vpn(c, vpn)) {
        can_have_raw = false;
    }
    if (net_raw != NULL)
        read_net_raw(c, net_raw, can_have_raw);
}

void grants_ask_tun(struct compose *c, const struct entry *entry)
{
    if (!networks_has_host(c->current) && require(c, entry, grant_name(GRANT_TUN)))
        give(c, GRANT_TUN);
}

bool grants_ask_path(struct compose *c, const struct entry *entry, const char *path)
{
    const char *cost = without_describe_path(path);

    if (is_granted(c, path))
        return true;
    if (!without_takes(c, entry, path, cost) && !require(c, entry, path))
        without_offer(c, path, cost);
    return false;
}

/* ---- the setting that the push names ---- */

static const char *describe_exposure(const char *name)
{
    for (size_t i = 0; i < sizeof exposures / sizeof exposures[0]; i++)
        if (strcmp(name, grant_name(exposures[i].grant)) == 0)
            return exposures[i].exposure;
    return "lets it read that and use its sockets, as any user of the Pi can";
}

void grants_report(struct compose *c)
{
    struct text list = {0};
    const json_t *unused;
    const char *name;

    if (json_object_size(c->lacking_grants) == 0)
        return;
    for (const struct tree_node *item = patch_first(c->input->grants); item != NULL;
         item = item->next)
        if (item->text != NULL)
            text_put(&list, "%s,", item->text);
    json_object_foreach(c->lacking_grants, name, unused) text_put(&list, "%s,", name);
    if (!list.failed)
        compose_refuse(c, NULL, "to grant those, the cluster's owner runs: %s",
                       compose_suggest(
                           c, compose_format(c, "\"grants=%.*s\"", (int)list.size - 1, list.data)));
    json_object_foreach(c->lacking_grants, name, unused)
        compose_refuse(c, NULL, "  %s %s", name, describe_exposure(name));
    c->lacks_memory |= list.failed;
    text_free(&list);
}
