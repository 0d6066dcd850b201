#include "agent/core/work/update/concern.h"

#include "agent/core/work/work.h"
#include "proto/base/text.h"

static unsigned find_bit(const char *app)
{
    return (unsigned)(hash64_string(app) % (UINT64_C(64) * CONCERN_WORDS));
}

void concern_add_app(struct concern *concern, const char *app)
{
    unsigned bit = find_bit(app);

    concern->apps[bit / 64] |= UINT64_C(1) << (bit % 64);
}

static void add_workload(struct work *work, const struct desired_workload *w)
{
    struct concern *concern = &work->concern;

    if (w == NULL) {
        work->dirty = true;
        return;
    }
    concern_add_app(concern, w->app);
    concern->workloads |= revisions_workload_bit(w->name);
    concern->has_pair = concern->has_pair || w->pair != NULL;
}

void concern_mark(struct work *work, const struct desired_workload *w)
{
    add_workload(work, w);
    /* The owner of a folder waits for those that share it. */
    if (w != NULL && w->data_from != NULL)
        add_workload(work, desired_workload(work->core->desired, w->data_from));
}

const struct desired_workload *concern_mark_name(struct work *work, const char *name)
{
    uint32_t replica;
    const struct desired_workload *w = data_workload(work->data, name, &replica);

    if (w == NULL)
        w = desired_workload(work->core->desired, name);
    concern_mark(work, w);
    return w;
}

void concern_mark_clients(struct work *work)
{
    work->concern.workloads = UINT64_MAX;
}

bool concern_is_pending(const struct work *work)
{
    return work->dirty || work->concern.workloads != 0;
}

struct concern concern_take(struct work *work)
{
    struct concern taken = work->concern;

    taken.has_all = work->dirty;
    work->unjudged.has_all = work->unjudged.has_all || taken.has_all;
    work->unjudged.workloads |= taken.workloads;
    for (size_t i = 0; i < CONCERN_WORDS; i++)
        work->unjudged.apps[i] |= taken.apps[i];
    work->concern = (struct concern){0};
    work->dirty = false;
    return taken;
}

bool concern_has_app(const struct concern *concern, const char *app)
{
    unsigned bit = find_bit(app);

    return concern->has_all || (concern->apps[bit / 64] >> (bit % 64) & 1) != 0;
}

/* The workloads, as bits, whose instances @instance may wait for. */
static uint64_t find_awaited(const struct instance *instance)
{
    const struct desired_workload *w = instance->workload;
    uint64_t bits = instance->services;

    /* A Route that it depends on can lead to any of them. */
    if (text_list_count(w->depends_objects) > 0)
        return UINT64_MAX;
    if (w->data_from != NULL)
        bits |= revisions_workload_bit(w->data_from);
    for (const char *const *name = w->depends_on; name != NULL && *name != NULL; name++)
        bits |= revisions_workload_bit(*name);
    return bits;
}

bool concern_has_instance(const struct concern *concern, const struct instance *instance)
{
    return instance->workload == NULL || concern_has_app(concern, instance->workload->app) ||
           (concern->workloads & find_awaited(instance)) != 0;
}
