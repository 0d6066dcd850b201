/* spec.envFrom: turns each key of a secret into the variable KEY=${secret:NAME/KEY}. As in
 * Kubernetes, spec.env wins over envFrom, and a later secret over an earlier one. */
#include <stdio.h>
#include <string.h>

#include "agent/desired/parse/build.h"
#include "agent/desired/yaml/formats.h"
#include "proto/base/array.h"

#define TEXT_MAX 192 /* of a prefix with a key */

struct variables {
    struct desired_pair *pairs; /* room for DESIRED_ENV_MAX */
    size_t count;
};

int workload_read_env_from(const struct object *object, const struct kind_workload *spec,
                           struct workload_item *item)
{
    const struct kind_env_from *sources = spec->env_from.items;
    char path[SCHEMA_PATH_MAX];
    int rc = 0;

    for (size_t i = 0; i < spec->env_from.count && rc == 0; i++) {
        snprintf(path, sizeof path, "spec.envFrom[%zu].secretRef.name", i);
        rc = needs_add(object, &item->needs, path, "SealedSecret", sources[i].secret->name, NULL,
                       false);
    }
    return rc;
}

static int add_variable(struct build *build, struct desired_workload *w,
                        const struct kind_env_from *source, const struct desired_pair *sealed,
                        struct variables *variables)
{
    const char *secret = source->secret->name;
    char name[TEXT_MAX];

    snprintf(name, sizeof name, "%s%s", source->prefix != NULL ? source->prefix : "", sealed->name);
    for (size_t i = 0; i < variables->count; i++)
        if (strcmp(variables->pairs[i].name, name) == 0)
            return 0;
    if (!format_env_name.check(name) ||
        (w->image == NULL && workload_env_reserved(name, w->port_count > 0, w->file_count > 0)))
        return note_line(build, w->file, w->line,
                         "spec.envFrom: %s does not get %s of the secret %s, because %s", w->name,
                         name, secret,
                         format_env_name.check(name) ? "agentd sets that variable"
                                                     : "that is not a valid name of a variable");
    if (variables->count == DESIRED_ENV_MAX)
        return report_add(&build->report, ERR_LIMIT, w->file, w->line,
                          "spec.envFrom: with spec.env, it gives %s more than %d variables",
                          w->name, DESIRED_ENV_MAX);
    variables->pairs[variables->count++] = (struct desired_pair){
        build_text(build, build->arena, "%s", name),
        build_text(build, build->arena, "${secret:%s/%s}", secret, sealed->name)};
    w->references = true;
    w->generation = hash64_mix(w->generation, hash64_string(name));
    w->generation = hash64_mix(w->generation, hash64_string(sealed->value));
    return 0;
}

int workload_expand_env_from(struct build *build, struct workload_item *item)
{
    struct desired_workload *w = &item->workload;
    const struct kind_env_from *sources = w->spec->env_from.items;
    struct variables variables = {.count = w->env.count};
    int rc = 0;

    if (w->spec->env_from.count == 0)
        return 0;
    variables.pairs = arena_array(build->arena, DESIRED_ENV_MAX, sizeof *variables.pairs);
    if (variables.pairs == NULL)
        return report_no_memory(&build->report);
    memcpy(variables.pairs, w->env.pairs, w->env.count * sizeof *variables.pairs);
    for (size_t i = w->spec->env_from.count; i-- > 0;) {
        const struct desired_secret *secret =
            desired_secret(build->desired, sources[i].secret->name);

        for (size_t k = 0; secret != NULL && k < secret->data.count && rc == 0; k++)
            rc = add_variable(build, w, &sources[i], &secret->data.pairs[k], &variables);
    }
    array_sort(variables.pairs, variables.count, sizeof *variables.pairs,
               offsetof(struct desired_pair, name));
    w->env = (struct desired_map){.pairs = variables.pairs, .count = variables.count};
    return rc;
}
