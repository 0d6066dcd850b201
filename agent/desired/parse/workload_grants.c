/* Reads spec.grants, and keeps each container within that list of its data folder's owner. */
#include <stdio.h>
#include <string.h>

#include "agent/desired/image/grants.h"
#include "agent/desired/image/network.h"
#include "agent/desired/parse/build.h"

static const char *const *find_granted(const struct build *build, const struct desired_workload *w)
{
    const struct workload_item *item = w->data_from != NULL ? build->workload_items : NULL;

    while (item != NULL && strcmp(item->workload.name, w->data_from) != 0)
        item = item->next;
    return item != NULL ? item->workload.spec->grants : w->spec->grants;
}

static int check_granted(struct build *build, const struct desired_workload *w, const char *wanted)
{
    if (text_list_has(w->granted, wanted))
        return 0;
    return report_add(&build->report, ERR_INVALID, w->file, w->line,
                      "%s asks for %s, which the setting grants of %s does not have. Add it there, "
                      "or remove the request",
                      w->name, wanted, w->app);
}

static int check_container(struct build *build, const struct desired_workload *w)
{
    const struct kind_container *spec = w->spec->container;
    const struct kind_mount *mounts = spec->mounts.items;
    char path[CONTAINER_PATH_MAX + sizeof "/"];
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < text_list_count(spec->grants); i++)
        rc = check_granted(build, w, spec->grants[i]);
    for (size_t i = 0; rc == 0 && i < spec->mounts.count; i++) {
        if (mounts[i].type != CONTAINER_MOUNT_HOST)
            continue;
        snprintf(path, sizeof path, "/%s", mounts[i].source);
        if (strcmp(path, GRANT_FREE_PATH) != 0)
            rc = check_granted(build, w, path);
    }
    return rc;
}

static const char *find_objection(const struct desired_workload *w)
{
    const struct kind_container *spec = w->container != NULL ? w->container->spec : NULL;
    bool joins = spec != NULL && spec->network_of != NULL;
    unsigned shared = spec != NULL ? grants_of_network(w->container) : w->grants;

    if (w->data_from != NULL && w->spec->grants != NULL)
        return "give them to the workload that owns its data folder";
    /* Those that build the network cannot know the groups of its devices. */
    if (joins && (w->grants & GRANT_CAPABILITIES) != 0 && text_list_count(w->devices) > 0)
        return "in another container's network, it cannot have both devices and a capability";
    if (grants_confine(w) && (w->grants & GRANT_NET_RAW) != 0)
        return "with NET_RAW it could send past its VPN, so it needs bypassVpn too";
    if ((shared & GRANT_HOST_NETWORK) == 0)
        return NULL;
    if ((w->grants & (GRANT_CAPABILITIES | GRANT_TUN)) != 0)
        return "NET_ADMIN, NET_RAW and tun count only in its own network, and so not with "
               "hostNetwork";
    if (joins || (spec != NULL && (spec->is_internal || spec->sysctls != NULL)))
        return "hostNetwork goes with neither networkOf, internal nor sysctls";
    return NULL;
}

/* In the Pi's network, nothing leads another number to the one that it binds. */
static void keep_port_numbers(struct workload_item *item)
{
    for (size_t i = 0; i < item->workload.port_count; i++)
        item->ports[i].port = item->ports[i].inside;
}

/* A workload without any keeps its generation. */
static void mix_generation(struct desired_workload *w)
{
    unsigned shared = w->container != NULL ? grants_of_network(w->container) : 0;

    for (size_t i = 0; w->container == NULL && i < text_list_count(w->granted); i++)
        w->generation += hash64_string(w->granted[i]);
    if (shared != 0)
        w->generation = hash64_mix(w->generation, shared);
    for (size_t i = 0; w->container != NULL && i < w->container->group_count; i++)
        if ((grants_parse(w->container->group[i].spec->grants) & GRANT_HOST_NETWORK) != 0)
            w->generation = hash64_mix(w->generation, i); /* its name has another address */
}

int workload_read_grants(struct build *build, struct workload_item *item)
{
    struct desired_workload *w = &item->workload;
    const char *objection;

    if (w->image == NULL || (w->spec->container != NULL && w->container == NULL))
        return 0;
    w->granted = find_granted(build, w);
    w->grants = grants_parse(w->container != NULL ? w->container->spec->grants : w->granted);
    if (w->spec->container != NULL && check_container(build, w) != 0)
        return ERR_INVALID;
    objection = find_objection(w);
    if (objection != NULL)
        return report_add(&build->report, ERR_INVALID, w->file, w->line, "the grants of %s: %s",
                          w->name, objection);
    if ((w->grants & GRANT_HOST_NETWORK) != 0)
        keep_port_numbers(item);
    mix_generation(w);
    return 0;
}
