/* Limits on what a commit asks of the cluster as a whole (docs/reference/limits.md). Parsing does
 * not check them, so that a stored commit loads; a push is refused if it goes further beyond one.
 */

#include "agent/desired/parse/build.h"
#include "proto/base/text.h"
#include "proto/lease/lease.h"

struct usage {
    size_t count;
    const char *file; /* the last document that adds to it */
    int line;
};

static void add(struct usage *usage, size_t count, const char *file, int line)
{
    if (count > 0)
        *usage = (struct usage){usage->count + count, file, line};
}

static bool is_singleton(const struct desired_workload *w)
{
    return w->singleton && !w->cron && w->replicas > 0;
}

/* Services of k3s get addresses without a push, so their leases are set aside, and the applier's.
 */
static void count_leases(const struct desired *desired, struct usage *usage)
{
    for (size_t i = 0; i < desired->vip_count; i++)
        add(usage, 1, desired->vips[i].file, desired->vips[i].line);
    if (desired->k3s_count > 0)
        add(usage, 1 + DESIRED_SERVICES_MAX, desired->k3s[0].file, desired->k3s[0].line);
    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];
        add(usage, is_singleton(w), w->file, w->line);
    }
}

/* A singleton stands by on every node that it may run on, and counts as an instance there. */
static void count_standbys(const struct desired *desired, struct usage *usage)
{
    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];
        add(usage, is_singleton(w) && w->node_selector.count == 0, w->file, w->line);
    }
}

static void count_kept(const struct desired *desired, struct usage *usage)
{
    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];
        bool kept = w->data == DESIRED_DATA_KEEP || w->data == DESIRED_DATA_ONCE_WRITTEN;
        add(usage, kept ? w->replicas : 0, w->file, w->line);
    }
}

static bool is_named_before(const struct desired *desired, size_t route, const char *name)
{
    for (size_t i = 0; i < route; i++)
        if (text_list_has(desired->routes[i].hosts, name))
            return true;
    return false;
}

static void count_local_names(const struct desired *desired, struct usage *usage)
{
    for (size_t i = 0; desired_site(desired, i) != NULL; i++) {
        const struct desired_route *route = desired_site(desired, i);
        for (const char *const *host = route->hosts; *host != NULL; host++)
            add(usage,
                **host != '*' && text_ends_with(*host, ".local") &&
                    !is_named_before(desired, i, *host),
                route->file, route->line);
    }
}

static const struct {
    void (*count)(const struct desired *desired, struct usage *usage);
    size_t max;
    const char *what;
    const char *remedy;
} limits[] = {
    {count_leases, LEASES_MAX, "leases (one for each singleton and each virtual IP)",
     "use fewer singletons"},
    {count_standbys, DESIRED_NODE_MAX, "singletons on each node",
     "give some of them a nodeSelector"},
    {count_kept, DESIRED_KEPT_MAX, "kept data folders", "use data: scratch where you can"},
    {count_local_names, DESIRED_LOCAL_NAMES_MAX, "host names that end in .local",
     "use names of your DNS server"},
};

void limits_check(const struct desired *before, const struct desired *next, struct report *faults,
                  struct text *warnings)
{
    for (size_t i = 0; i < sizeof limits / sizeof limits[0]; i++) {
        struct usage old = {0}, now = {0};
        struct err err;

        limits[i].count(next, &now);
        if (now.count <= limits[i].max)
            continue;
        if (before != NULL)
            limits[i].count(before, &old);
        err_set(&err, ERR_INVALID, "%.200s:%d: the commit needs %zu %s, and the limit is %zu; %s",
                now.file, now.line, now.count, limits[i].what, limits[i].max, limits[i].remedy);
        if (now.count > old.count)
            report_err(faults, &err);
        else
            text_put(warnings, "%s\n", err.text);
    }
}
