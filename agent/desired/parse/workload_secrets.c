/* What a workload takes from secrets: which nodes can open them, and when it needs a restart. */
#include <string.h>

#include "agent/desired/parse/build.h"

static const struct desired_secret *secret_of(const struct build *build, const struct need *need)
{
    return strcmp(need->kind, "SealedSecret") == 0 ? desired_secret(build->desired, need->name)
                                                   : NULL;
}

static bool opened_by(const struct desired_secret *secret, const char *node)
{
    for (size_t i = 0; i < secret->recipient_count; i++)
        if (strcmp(secret->recipients[i].node, node) == 0)
            return true;
    return false;
}

/* Lists the secrets that @item names, each once, and the nodes that can open all of them. */
static int list_secrets(struct build *build, struct workload_item *item)
{
    const char **names = NULL, **nodes = NULL;
    size_t name_count = 0;

    for (const struct need *need = item->needs.first; need != NULL; need = need->next) {
        const struct desired_secret *secret = secret_of(build, need);
        size_t kept = 0;

        if (secret == NULL || text_list_has(names, secret->name))
            continue;
        if (names == NULL)
            names = arena_array(build->arena, item->needs.count + 1, sizeof *names);
        if (names == NULL)
            return report_no_memory(&build->report);
        names[name_count++] = secret->name;
        if (secret->spec->scope == SECRET_SCOPE_CLUSTER)
            continue;
        if (nodes == NULL) {
            nodes = arena_array(build->arena, secret->recipient_count + 1, sizeof *nodes);
            if (nodes == NULL)
                return report_no_memory(&build->report);
            for (size_t i = 0; i < secret->recipient_count; i++)
                nodes[i] = secret->recipients[i].node;
        }
        for (size_t i = 0; nodes[i] != NULL; i++)
            if (opened_by(secret, nodes[i]))
                nodes[kept++] = nodes[i];
        nodes[kept] = NULL;
        if (kept == 0)
            return report_add(&build->report, ERR_INVALID, item->workload.file, need->line,
                              "%s: no node can decrypt both the secret %s and this workload's "
                              "other secrets: seal them for the same nodes",
                              need->path, need->name);
    }
    item->workload.secrets = names;
    item->workload.sealed_for = nodes;
    return 0;
}

/* The sealed values of texts whose change needs a restart, or (@reload) of the others. */
static uint64_t add_sealed(const struct build *build, uint64_t hash, const struct needs *needs,
                           bool reload)
{
    for (const struct need *need = needs->first; need != NULL; need = need->next) {
        const struct desired_secret *secret = secret_of(build, need);
        const char *value = secret != NULL && need->part != NULL
                                ? desired_map_get(&secret->data, need->part)
                                : NULL;
        if (value != NULL && need->reload == reload)
            hash = hash64_mix(hash, hash64_string(value));
    }
    return hash != 0 ? hash : 1;
}

int workload_secrets(struct build *build, struct workload_item *item)
{
    struct desired_workload *w = &item->workload;

    if (workload_expand_env_from(build, item) != 0)
        return -1;
    w->generation = add_sealed(build, w->generation, &item->needs, false);
    w->digest = add_sealed(build, workload_digest(w), &item->needs, true);
    return list_secrets(build, item);
}
