/* Checks spec.container, and joins the containers of each data folder into a group. */
#include <stdio.h>
#include <string.h>

#include "agent/desired/image/network.h"
#include "agent/desired/parse/build.h"
#include "agent/desired/results.h"

#define FIELD "spec.container"

/* ---- one workload ---- */

static const char *find_objection(const struct object *object, const struct kind_workload *spec,
                                  const struct kind_mount *mount)
{
    bool needs_source =
        mount->type != CONTAINER_MOUNT_TMPFS && mount->type != CONTAINER_MOUNT_IMAGE;

    if (needs_source != (mount->source != NULL))
        return needs_source ? "this type needs a source" : "this type has no source";
    if (mount->type == CONTAINER_MOUNT_VOLUME && !format_container_name.check(mount->source))
        return "the name of a volume has at most 63 letters, digits, '-', '.' and '_'";
    if (mount->type == CONTAINER_MOUNT_FILE && !workload_has_file(object, spec, mount->source))
        return "spec.files has no such file";
    if (mount->options != NULL && mount->type != CONTAINER_MOUNT_TMPFS)
        return "only the type tmpfs has options";
    if ((mount->subpath != NULL || mount->has_no_copy) && mount->type != CONTAINER_MOUNT_VOLUME)
        return "only the type volume has subpath and noCopy";
    if (mount->origin != NULL && mount->revision == NULL)
        return "an origin needs a revision";
    if (mount->revision != NULL && mount->type != CONTAINER_MOUNT_PROJECT)
        return "only the type project has a revision";
    if (mount->revision != NULL && spec->container->source == NULL)
        return "a revision needs " FIELD ".source";
    return NULL;
}

int workload_read_container(const struct object *object, const struct kind_workload *spec,
                            struct workload_item *item)
{
    static const char *const of_init[] = {"tini", NULL};
    const struct kind_mount *mounts = spec->container->mounts.items;
    bool has_pushed_files = false;

    if (spec->replicas > 1)
        return object_error(object, "spec.replicas", "a container has at most one replica");
    if (spec->container->runs_once && !item->workload.cron &&
        spec->restart == DESIRED_RESTART_ALWAYS)
        return object_error(object, FIELD ".runsOnce", "this needs restartPolicy: OnFailure");
    for (size_t i = 0; i < spec->container->mounts.count; i++) {
        const char *objection = find_objection(object, spec, &mounts[i]);
        char path[SCHEMA_PATH_MAX];

        snprintf(path, sizeof path, FIELD ".mounts[%zu]", i);
        if (objection != NULL)
            return object_error(object, path, "%s", objection);
        has_pushed_files |= mounts[i].revision != NULL;
    }
    if (spec->container->has_init)
        item->workload.packages = of_init;
    if (!has_pushed_files)
        return 0;
    return workload_read_copy(object, FIELD ".source", spec->container->source,
                              &item->results[item->workload.result_count++]);
}

/* ---- the groups ---- */

struct grouping {
    struct build *build;
    const char *folder; /* the name of its owner */
    struct desired_container *group;
    const struct desired_workload *servers[CONTAINERS_MAX]; /* in the order of .group */
    size_t count;
};

static bool is_member(const struct grouping *g, const struct desired_workload *w)
{
    return w->spec->container != NULL &&
           strcmp(w->data_from != NULL ? w->data_from : w->name, g->folder) == 0;
}

/* The index of @name in the group, or else of the place where it belongs. */
static size_t find_place(const struct grouping *g, const char *name)
{
    size_t at = 0;

    while (at < g->count && strcmp(g->servers[at]->spec->container->name, name) < 0)
        at++;
    return at;
}

/* A job may name a container that a Workload runs. It is then one more process in those files. */
static int add_member(struct grouping *g, const struct desired_workload *w)
{
    const char *name = w->spec->container->name;
    size_t at = find_place(g, name);
    const struct desired_workload *other = at < g->count ? g->servers[at] : NULL;

    if (other != NULL && strcmp(other->spec->container->name, name) == 0) {
        if (w->cron && w->image->inputs == other->image->inputs)
            return 0;
        return report_add(&g->build->report, ERR_INVALID, w->file, w->line,
                          FIELD ".name: %s has the container %s already. Only a job with "
                                "imageFrom can name it too",
                          other->name, name);
    }
    if (g->count == CONTAINERS_MAX)
        return report_add(&g->build->report, ERR_LIMIT, w->file, w->line,
                          FIELD ": a data folder has at most %d containers", CONTAINERS_MAX);
    for (size_t i = g->count++; i > at; i--)
        g->servers[i] = g->servers[i - 1];
    g->servers[at] = w;
    return 0;
}

/* Each container gets the names and addresses of all when it starts. */
static uint64_t hash_names(const struct grouping *g)
{
    uint64_t hash = g->count;

    for (size_t i = 0; i < g->count; i++) {
        const struct kind_container *spec = g->group[i].spec;

        hash = hash64_mix(hash, hash64_string(spec->name));
        hash = hash64_mix(hash, spec->hostname != NULL ? hash64_string(spec->hostname) : 0);
        for (size_t k = 0; k < text_list_count(spec->aliases); k++)
            hash = hash64_mix(hash, hash64_string(spec->aliases[k]));
    }
    return hash;
}

/* Each also learns whom it may reach. A group without such fields keeps its hash. */
static uint64_t hash_networks(const struct desired_container *own, uint64_t hash)
{
    const struct desired_container *owner = container_find_network_owner(own);
    const char *const *lists[] = {owner->spec->name_servers, owner->spec->search_domains,
                                  owner->spec->resolver_options};

    for (const struct desired_container *other = own->group; other < own->group + own->group_count;
         other++) {
        if (!container_reaches(own, other))
            hash = hash64_mix(hash, 1 + container_number(other));
        if (other->spec->network_of != NULL)
            hash =
                hash64_mix(hash + container_number(other), hash64_string(other->spec->network_of));
    }
    if (owner == own)
        return hash;
    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++)
        for (size_t k = 0; k < text_list_count(lists[i]); k++)
            hash = hash64_mix(hash + i, hash64_string(lists[i][k]));
    return hash + owner->spec->is_internal;
}

/* A job of a container has that container's network, whatever it says itself. */
static int check_network(struct build *build, const struct desired_workload *w)
{
    const struct kind_container *spec = w->container->spec;
    const struct desired_container *owner = container_find_network_owner(w->container);
    bool has_own_settings = spec->is_internal || spec->networks != NULL ||
                            spec->external_networks != NULL || spec->sysctls != NULL ||
                            spec->name_servers != NULL || spec->search_domains != NULL ||
                            spec->resolver_options != NULL;

    if (spec->network_of == NULL || spec != w->spec->container)
        return 0;
    if (owner->spec->network_of != NULL)
        return report_add(&build->report, ERR_INVALID, w->file, w->line,
                          FIELD
                          ".networkOf: its data folder has no container %s with its own network",
                          spec->network_of);
    if (has_own_settings)
        return report_add(&build->report, ERR_INVALID, w->file, w->line,
                          FIELD ".networkOf: give the settings for the network to %s instead",
                          spec->network_of);
    return 0;
}

static int make_group(struct build *build, const char *folder)
{
    struct grouping g = {build, folder, .count = 0};
    struct workload_item *item;
    int rc = 0;

    for (int are_jobs = 0; are_jobs <= 1; are_jobs++)
        for (item = build->workload_items; item != NULL && rc == 0; item = item->next)
            if (is_member(&g, &item->workload) && item->workload.cron == are_jobs)
                rc = add_member(&g, &item->workload);
    if (rc != 0)
        return rc;
    g.group = arena_array(build->arena, g.count, sizeof *g.group);
    if (g.group == NULL)
        return report_no_memory(&build->report);
    for (size_t i = 0; i < g.count; i++)
        g.group[i] = (struct desired_container){g.servers[i]->spec->container, g.servers[i]->name,
                                                g.group, g.count};
    for (item = build->workload_items; item != NULL; item = item->next) {
        struct desired_workload *w = &item->workload;

        if (!is_member(&g, w))
            continue;
        w->container = &g.group[find_place(&g, w->spec->container->name)];
        w->generation = hash64_mix(w->generation, hash_networks(w->container, hash_names(&g)));
        if (check_network(build, w) != 0)
            rc = ERR_INVALID;
    }
    return rc;
}

int containers_finish(struct build *build)
{
    int rc = 0;

    for (struct workload_item *item = build->workload_items; item != NULL; item = item->next) {
        const struct desired_workload *w = &item->workload;

        if (w->spec->container != NULL && w->data_from == NULL && make_group(build, w->name) != 0)
            rc = ERR_INVALID;
    }
    return rc;
}
