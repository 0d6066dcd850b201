#include "agent/core/commit/standing.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- the table ---- */

const struct standing *standings_find(const struct standings *all, const char *app)
{
    for (size_t i = 0; i < all->count; i++)
        if (strcmp(all->items[i].app, app) == 0)
            return &all->items[i];
    return NULL;
}

int standings_merge(struct standings *all, const char *app, const struct value_standing *value)
{
    struct standing *grown;
    size_t at = 0;

    while (at < all->count && strcmp(all->items[at].app, app) < 0)
        at++;
    if (at < all->count && strcmp(all->items[at].app, app) == 0) {
        if (value_standing_compare(value, &all->items[at].value) <= 0)
            return ERR_EXISTS;
        all->items[at].value = *value;
        return ERR_NONE;
    }
    if (all->count >= STANDINGS_MAX)
        return ERR_FULL;
    grown = realloc(all->items, (all->count + 1) * sizeof *grown);
    if (grown == NULL)
        return ERR_NOMEM;
    memmove(&grown[at + 1], &grown[at], (all->count - at) * sizeof *grown);
    grown[at] = (struct standing){.value = *value};
    snprintf(grown[at].app, sizeof grown[at].app, "%s", app);
    all->items = grown;
    all->count++;
    return ERR_NONE;
}

void standings_list_holds(const struct standings *all, struct holds *holds)
{
    holds->number = 0;
    holds->count = 0;
    for (size_t i = 0; i < all->count && holds->count < HOLDS_MAX; i++) {
        const struct standing *item = &all->items[i];

        if (item->value.failed[0].inputs == 0 || item->value.held_at[0] == '\0')
            continue;
        holds->items[holds->count++] = *item;
        holds->number = hash64_mix(hash64_mix(holds->number, item->value.failed[0].inputs),
                                   hash64_string(item->value.held_at));
    }
}

void standings_free(struct standings *all)
{
    free(all->items);
    *all = (struct standings){0};
}

/* ---- versions ---- */

static uint64_t add_workload(uint64_t hash, const struct desired_workload *w)
{
    return w != NULL ? hash64_mix(hash64_mix(hash, hash64_string(w->name)), w->digest) : hash;
}

uint64_t standing_digest(const struct desired *desired, const char *app)
{
    uint64_t hash = 0;

    for (size_t i = 0; i < desired->workload_count; i++)
        if (strcmp(desired->workloads[i].app, app) == 0)
            hash = add_workload(hash, &desired->workloads[i]);
    return hash;
}

static uint64_t add_settings(uint64_t hash, const struct desired *desired)
{
    hash = hash64_mix(hash64_mix(hash, desired->sync.health_timeout_s), desired->sync.rollback);
    for (size_t i = 0; i < desired->node_count; i++) {
        const struct desired_node *node = &desired->nodes[i];

        hash = hash64_mix(hash, hash64_string(node->name));
        for (size_t k = 0; k < node->labels.count; k++)
            hash = hash64_mix(hash64_mix(hash, hash64_string(node->labels.pairs[k].name)),
                              hash64_string(node->labels.pairs[k].value));
    }
    return hash;
}

struct value_failed standing_describe(const struct desired *desired, const char *app,
                                      uint64_t culprit)
{
    uint64_t hash = add_settings(standing_digest(desired, app), desired);

    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];

        if (hash64_string(w->app) != culprit)
            continue;
        hash = add_workload(hash, w);
        for (const char *const *name = w->depends_on; name != NULL && *name != NULL; name++)
            hash = add_workload(hash, desired_workload(desired, *name));
    }
    return (struct value_failed){.culprit = culprit, .inputs = hash | 1};
}

bool standing_has_failed(const struct standing *standing, const struct desired *desired)
{
    const struct value_failed *failed = standing->value.failed;

    for (size_t i = 0; i < VALUE_FAILED_MAX && failed[i].inputs != 0; i++)
        if (standing_describe(desired, standing->app, failed[i].culprit).inputs == failed[i].inputs)
            return true;
    return false;
}

bool standing_holds(const struct standing *standing, const struct desired *desired, bool is_empty)
{
    bool failed_here = strcmp(standing->value.failed_in, desired->commit) == 0;

    /* A commit that has failed as a whole is rolled back, and not mixed. */
    return (failed_here ? standing->value.late : !is_empty) &&
           standing_has_failed(standing, desired);
}

bool holds_compare(const struct holds *holds, const struct desired *pushed,
                   const struct desired *mixed, struct held_apps *held)
{
    size_t count = 0;

    *held = (struct held_apps){.number = holds->number};
    for (size_t i = 0; i < holds->count; i++) {
        const char *app = holds->items[i].app;

        if (standing_digest(pushed, app) != standing_digest(mixed, app))
            held->apps[count++] = hash64_string(app);
    }
    return count > 0;
}

bool held_apps_contain(const struct held_apps *held, const char *app)
{
    uint64_t hash = hash64_string(app);

    for (size_t i = 0; i < HOLDS_MAX; i++)
        if (held->apps[i] == hash)
            return true;
    return false;
}
