#include "agent/core/commit/standing.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- the list ---- */

const struct standing *standings_find(const struct standings *all, const char *name)
{
    for (size_t i = 0; i < all->count; i++)
        if (strcmp(all->items[i].name, name) == 0)
            return &all->items[i];
    return NULL;
}

const char *standing_split(const struct standing *item, char app[NODE_NAME_MAX + 1])
{
    size_t len = strcspn(item->name, "/");

    snprintf(app, NODE_NAME_MAX + 1, "%.*s", (int)(len < NODE_NAME_MAX ? len : NODE_NAME_MAX),
             item->name);
    return item->name[len] != '\0' ? item->name + len + 1 : NULL;
}

int standings_merge(struct standings *all, const char *name, const struct value_standing *value)
{
    struct standing item = {.value = *value}, *grown;
    char app[NODE_NAME_MAX + 1];
    const char *workload;
    size_t at = 0;

    snprintf(item.name, sizeof item.name, "%s", name);
    workload = standing_split(&item, app);
    if (strcmp(item.name, name) != 0 || !name_valid(app) ||
        (workload != NULL && !name_valid(workload)))
        return ERR_INVALID;
    while (at < all->count && strcmp(all->items[at].name, name) < 0)
        at++;
    if (at < all->count && strcmp(all->items[at].name, name) == 0) {
        if (value_standing_compare(value, &all->items[at].value) <= 0)
            return ERR_EXISTS;
        all->items[at] = item;
        return ERR_NONE;
    }
    if (all->count >= STANDINGS_MAX)
        return ERR_FULL;
    grown = realloc(all->items, (all->count + 1) * sizeof *grown);
    if (grown == NULL)
        return ERR_NOMEM;
    memmove(&grown[at + 1], &grown[at], (all->count++ - at) * sizeof *grown);
    grown[at] = item;
    all->items = grown;
    return ERR_NONE;
}

void standings_free(struct standings *all)
{
    free(all->items);
    *all = (struct standings){0};
}

/* ---- versions ---- */

bool standing_differs(const struct desired *desired, const struct desired_workload *w)
{
    const struct desired_workload *other = desired_workload(desired, w->name);

    return other == NULL || other->digest != w->digest;
}

static uint64_t add_workload(uint64_t hash, const struct desired_workload *w)
{
    return w != NULL ? hash64_mix(hash64_mix(hash, hash64_string(w->name)), w->digest) : hash;
}

uint64_t standing_hash(const struct standing *item, const struct desired *desired, uint64_t culprit)
{
    char app[NODE_NAME_MAX + 1];
    const char *workload = standing_split(item, app);
    uint64_t hash = hash64_mix(desired->sync.health_timeout_s, desired->sync.rollback);

    for (const struct desired_node *n = desired->nodes; n < desired->nodes + desired->node_count;
         n++)
        for (size_t k = 0; k < n->labels.count; k++)
            hash = hash64_mix(hash64_mix(hash, hash64_string(n->name)),
                              hash64_mix(hash64_string(n->labels.pairs[k].name),
                                         hash64_string(n->labels.pairs[k].value)));
    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];
        bool is_culprit =
            workload != NULL ? strcmp(w->name, workload) == 0 : hash64_string(w->app) == culprit;

        if (is_culprit || (workload == NULL && strcmp(w->app, app) == 0))
            hash = add_workload(hash, w);
        for (size_t k = 0; is_culprit && w->depends_on != NULL && w->depends_on[k] != NULL; k++)
            hash = add_workload(hash, desired_workload(desired, w->depends_on[k]));
    }
    return hash | 1;
}

struct standing standing_at(const struct standing *item, int64_t place)
{
    int64_t until = item->value.former_until;
    struct standing former = {.value = {.held_place = until, .ended_at = until}};

    memcpy(former.name, item->name, sizeof former.name);
    memcpy(former.value.held_at, item->value.former_at, COMMIT_TEXT);
    memcpy(former.value.cause, item->value.cause, sizeof former.value.cause);
    return place < until ? former : *item;
}

/* A commit that has failed is rolled back as a whole, so an app is held only in later ones. */
bool standing_holds(const struct standing *item, const struct desired *desired, int64_t place,
                    bool is_empty)
{
    const struct value_failed *failed = item->value.failed;

    if ((item->value.ended_at != 0 && place >= item->value.ended_at) ||
        place < item->value.former_until)
        return false;
    if (place < item->value.held_place &&
        (strchr(item->name, '/') == NULL || failed[0].inputs == 0))
        return true; /* no version since held_at had worked by then */
    for (size_t i = 0; i < VALUE_FAILED_MAX && failed[i].inputs != 0; i++)
        if ((place > failed[i].place ? !is_empty : strchr(item->name, '/') != NULL) &&
            standing_hash(item, desired, failed[i].culprit) == failed[i].inputs)
            return true;
    return false;
}

/* ---- the mixture ---- */

bool held_apps_contain(const struct held_apps *held, const char *name)
{
    for (size_t i = 0; i < HOLDS_MAX && held->names[i] != 0; i++)
        if (held->names[i] == hash64_string(name))
            return true;
    return false;
}

struct mixture {
    const struct holds_loader *loader;
    struct desired *state;
    struct app_source apps[SUSPEND_MAX + HOLDS_MAX];
    size_t count;
};

/* Whether @a has a workload of @app that @b has otherwise, and that is not itself held back
 * at the commit of the first app of @m. */
static bool has_other_change(const struct holds *holds, const struct mixture *m, const char *app,
                             const struct desired *a, const struct desired *b)
{
    for (const struct desired_workload *w = a->workloads; w < a->workloads + a->workload_count;
         w++) {
        bool counts = strcmp(w->app, app) == 0 && standing_differs(b, w);

        for (size_t i = 0; counts && i < holds->count; i++) {
            const char *slash = strchr(holds->items[i].name, '/');

            counts =
                slash == NULL || strcmp(slash + 1, w->name) != 0 ||
                strcmp(holds->items[i].value.held_at, m->apps[0].commit) != 0 ||
                !standing_holds(&holds->items[i], m->state, m->loader->place, m->loader->is_empty);
        }
        if (counts)
            return true;
    }
    return false;
}

static uint64_t add_source(uint64_t hash, const char *name, const char *commit)
{
    return hash64_mix(hash64_mix(hash, hash64_string(name)), hash64_string(commit));
}

/* Inverted, because an app that is suspended at a commit must not look like one that is held there:
 * only the held one is in the names of struct held_apps. */
static uint64_t hash_suspended(const struct holds *holds)
{
    uint64_t hash = 0;

    for (size_t i = 0; i < holds->suspended_count; i++)
        hash = ~add_source(hash, holds->suspended[i].app, holds->suspended[i].commit);
    return hash;
}

uint64_t holds_hash(const struct holds *holds, const struct desired *desired,
                    const struct desired *pushed, int64_t place)
{
    uint64_t hash = hash_suspended(holds);

    for (const struct standing *item = holds->items; item < holds->items + holds->count; item++)
        if (desired == NULL || standing_holds(item, desired, place, false) ||
            (pushed != NULL && standing_holds(item, pushed, place, false)))
            hash = add_source(desired == NULL ? hash + item->value.number : hash, item->name,
                              item->value.held_at);
    return hash;
}

static void add_app(struct mixture *m, size_t at, const struct standing *item)
{
    memmove(&m->apps[at + 1], &m->apps[at], (m->count++ - at) * sizeof m->apps[0]);
    (void)standing_split(item, m->apps[at].app);
    memcpy(m->apps[at].commit, item->value.held_at, COMMIT_TEXT);
}

static void set_state(struct mixture *m, struct desired *state)
{
    if (state == NULL)
        return;
    desired_free(m->state);
    m->state = state;
}

/* Takes the whole app of the workload of @item back, with its Routes and secrets, if that undoes no
 * other workload. Else returns the state from which to take only this one; or NULL. */
static struct desired *take_back(const struct holds *holds, struct mixture *m,
                                 const struct standing *item)
{
    struct mixture tried = *m;
    const char *app = tried.apps[0].app;
    struct desired *earlier;

    add_app(&tried, 0, item); /* before a suspension, which may name a commit with this version */
    earlier = m->loader->parse(m->loader->context, tried.apps, tried.count);
    if (earlier == NULL || has_other_change(holds, &tried, app, m->state, earlier) ||
        has_other_change(holds, &tried, app, earlier, m->state))
        return earlier;
    *m = tried;
    set_state(m, earlier);
    return NULL;
}

struct desired *holds_apply(const struct holds *holds, const struct holds_loader *loader,
                            struct desired *pushed, struct held_apps *held)
{
    const size_t suspended = holds->suspended_count;
    struct mixture m = {loader, desired_share(pushed), {{"", ""}}, suspended};
    struct desired *earlier[HOLDS_MAX] = {0};
    bool applies[HOLDS_MAX] = {0};
    size_t count = 0;

    memcpy(m.apps, holds->suspended, suspended * sizeof m.apps[0]);
    for (size_t i = 0; i < holds->count; i++)
        if (strchr(holds->items[i].name, '/') == NULL &&
            (applies[i] =
                 standing_holds(&holds->items[i], pushed, loader->place, loader->is_empty)))
            add_app(&m, m.count, &holds->items[i]);
    if (m.count > suspended) /* one push may change a server and its client, so all or none */
        set_state(&m, loader->parse(loader->context, m.apps, m.count));
    if (m.state == pushed)
        m.count = suspended;
    for (size_t i = 0; i < holds->count; i++)
        if (strchr(holds->items[i].name, '/') != NULL &&
            (applies[i] =
                 standing_holds(&holds->items[i], m.state, loader->place, loader->is_empty)))
            earlier[i] = take_back(holds, &m, &holds->items[i]);
    for (size_t i = 0; i < holds->count; i++)
        if (earlier[i] != NULL) {
            set_state(&m, desired_mix(m.state, earlier[i], strchr(holds->items[i].name, '/') + 1));
            desired_free(earlier[i]);
        }
    *held = (struct held_apps){.number = holds->number, .recipe = hash_suspended(holds)};
    for (const struct standing *item = holds->items; item < holds->items + holds->count; item++)
        if ((applies[item - holds->items] ||
             standing_holds(item, pushed, loader->place, loader->is_empty)) &&
            standing_hash(item, pushed, 0) != standing_hash(item, m.state, 0)) {
            held->names[count++] = hash64_string(item->name);
            held->recipe = add_source(held->recipe, item->name, item->value.held_at);
        }
    if (count > 0)
        return m.state;
    desired_free(m.state);
    return NULL;
}
