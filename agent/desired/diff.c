/* What changed between two commits, for people. The field tables say what there is to compare.
 * Code here names only what a manifest takes from elsewhere: files, secrets, sources and other
 * workloads. */
#include "agent/desired/diff.h"

#include <stdlib.h>
#include <string.h>

#include "agent/desired/certificates.h"
#include "agent/desired/kinds.h"
#include "agent/desired/reference.h"
#include "agent/desired/results.h"
#include "agent/desired/yaml/formats.h"
#include "proto/base/text.h"

/* Released versions list the fields in this order. Others follow in the order of their table. */
#define ORDER                                                                                      \
    " kind app labels replicas singleton schedule concurrencyPolicy startingDeadlineSeconds "      \
    "suspend timeZone retryLost historyLimit command env files topologySpreadConstraints "         \
    "workingDir user listen address mode ports startupProbe readinessProbe livenessProbe "         \
    "restartPolicy terminationGracePeriodSeconds nodeSelector dependsOn resources oomScoreAdjust " \
    "stopSignal securityContext lifecycle logs updateStrategy name pool holdDownSeconds nodes "    \
    "sync defaults trustedProxies certificates offsite "

/* One version of an object. */
struct side {
    const struct desired *desired;
    const void *object;
    const struct desired_workload *workload; /* whose ports and variables its texts may name */
};

struct change {
    struct side old, new;
    const char *fields[2 * SCHEMA_FIELDS_MAX]; /* that differ; a change of kind has two tables */
    size_t count;
};

static size_t rank(const char *field)
{
    const char *at = ORDER, *start = at;

    while ((at = strstr(at + 1, field)) != NULL)
        if (at[-1] == ' ' && at[strlen(field)] == ' ')
            return (size_t)(at - start);
    return sizeof ORDER;
}

static void differs(struct change *change, const char *field, bool different)
{
    size_t at = change->count;

    for (size_t i = 0; i < change->count; i++)
        different = different && strcmp(change->fields[i], field) != 0;
    if (!different)
        return;
    for (change->count++; at > 0 && rank(change->fields[at - 1]) > rank(field); at--)
        change->fields[at] = change->fields[at - 1];
    change->fields[at] = field;
}

/* "~ Workload web (env, ports)" */
static void print_change(struct text *text, const char *kind, const char *name,
                         const struct change *change)
{
    if (change->count > 0)
        text_put(text, "~ %s %s (", kind, name);
    for (size_t i = 0; i < change->count; i++)
        text_put(text, "%s%s", change->fields[i], i + 1 < change->count ? ", " : ")\n");
}

/* ---- fields ---- */

static uint64_t mix_bytes(uint64_t hash, const char *bytes, size_t size)
{
    for (size_t i = 0; i < size; i++)
        hash = hash64_mix(hash, (unsigned char)bytes[i]);
    return hash;
}

/* Hashes @text with its variables filled in. */
static uint64_t hash_expanded(const struct side *side, const char *text)
{
    struct reference r = {0};
    uint64_t hash = 1;
    size_t done = 0;

    while (side->workload != NULL && reference_next(text, r.end, &r, NULL) == 1) {
        const char *value = desired_map_get(&side->workload->spec->variables, r.key);

        if (value == NULL)
            value = desired_map_get(&side->desired->spec->variables, r.key);
        if (r.kind != REFERENCE_VARIABLE || value == NULL)
            continue;
        hash = mix_bytes(mix_bytes(hash, text + done, r.begin - done), value, strlen(value));
        done = r.end;
    }
    return mix_bytes(hash, text + done, strlen(text + done));
}

/* Two spellings of one value have the same hash. */
static uint64_t hash_text(const void *context, const struct schema_field *field, const char *text)
{
    const struct side *side = context;
    const struct desired_port *port = NULL;

    if (field->format == &format_probe_port && side->workload != NULL)
        port = desired_port(side->workload, text != NULL ? text : "", false);
    text = port != NULL ? port->name : text != NULL ? text : field->same_as;
    if (text == NULL || field->no_diff)
        return 0;
    if (field->format != NULL && field->format->number != NULL)
        return field->format->number(text);
    return hash_expanded(side, text);
}

/* Lists each field of @table in which the structs @a and @b differ. */
static void compare_fields(struct change *change, const struct schema_table *table, const void *a,
                           const void *b)
{
    const struct schema_hasher old = {.hash_text = hash_text, .context = &change->old};
    const struct schema_hasher new = {.hash_text = hash_text, .context = &change->new};
    const struct schema_field *field;

    for (size_t i = 0; (field = schema_field(table, i)) != NULL; i++)
        differs(change, field->name,
                !field->no_diff &&
                    schema_hash_field(&old, field, a) != schema_hash_field(&new, field, b));
}

/* ---- Covey's objects ---- */

static bool other_map(const struct desired_map *a, const struct desired_map *b)
{
    if (a->count != b->count)
        return true;
    for (size_t i = 0; i < a->count; i++)
        if (strcmp(a->pairs[i].name, b->pairs[i].name) != 0 ||
            strcmp(a->pairs[i].value, b->pairs[i].value) != 0)
            return true;
    return false;
}

static bool other_files(const struct desired_workload *a, const struct desired_workload *b)
{
    if (a->file_count != b->file_count || a->reload_signal != b->reload_signal)
        return true;
    for (size_t i = 0; i < a->file_count; i++)
        if (strcmp(a->files[i].path, b->files[i].path) != 0 ||
            strcmp(a->files[i].text, b->files[i].text) != 0)
            return true;
    return false;
}

/* Its arguments count as its command, its reloadSignal as its files, and what dataFrom gives it as
 * its own. */
static struct kind_workload effective_spec(const struct desired_workload *w)
{
    struct kind_workload spec = *w->spec;

    spec.command = w->command;
    spec.args = NULL;
    spec.reload_signal = 0;
    spec.replicas = w->replicas;
    spec.user = w->user;
    spec.node_selector = w->node_selector;
    return spec;
}

static void compare_workloads(struct change *change)
{
    const struct desired_workload *a = change->old.workload = change->old.object;
    const struct desired_workload *b = change->new.workload = change->new.object;
    const struct desired_result *old = result_find(a, NULL), *new = result_find(b, NULL);
    const struct kind_workload x = effective_spec(a), y = effective_spec(b);

    differs(change, "kind", a->cron != b->cron);
    differs(change, "app", strcmp(a->app, b->app) != 0);
    differs(change, "labels", other_map(&a->labels, &b->labels));
    differs(change, "env", other_map(&a->env, &b->env));
    differs(change, "files", other_files(a, b));
    if (!a->cron || !b->cron)
        compare_fields(change, &kind_workload_table, &x, &y);
    if (a->cron || b->cron)
        compare_fields(change, &kind_cron_table, &x, &y);
    if (old != NULL && new != NULL)
        differs(change, strcmp(old->tree, new->tree) == 0 ? "build" : "sources",
                old->inputs != new->inputs);
}

static void compare_vips(struct change *change)
{
    const struct desired_vip *a = change->old.object, *b = change->new.object;

    differs(change, "app", strcmp(a->app, b->app) != 0);
    compare_fields(change, &kind_vip_table, a->spec, b->spec);
}

static void compare_routes(struct change *change)
{
    const struct desired_route *a = change->old.object, *b = change->new.object;
    struct kind_service from = *a->spec->service, to = *b->spec->service;
    struct kind_route x = *a->spec, y = *b->spec;

    from.port = a->port; /* by name, however it is written */
    to.port = b->port;
    x.service = &from;
    y.service = &to;
    differs(change, "app", strcmp(a->app, b->app) != 0);
    compare_fields(change, &kind_route_table, &x, &y);
}

static void compare_k3s(struct change *change)
{
    const struct desired_k3s *a = change->old.object, *b = change->new.object;

    compare_fields(change, &kind_k3s_table, a->spec, b->spec);
    change->fields[0] = "spec"; /* released versions name no field of it */
    change->count = change->count > 0;
}

static void compare_secrets(struct change *change)
{
    const struct desired_secret *a = change->old.object, *b = change->new.object;

    compare_fields(change, &kind_secret_table, a->spec, b->spec);
}

static void diff_cluster(struct text *text, const struct desired *a, const struct desired *b)
{
    struct change change = {.old.desired = a, .new.desired = b};
    struct kind_cluster x = *a->spec, y = *b->spec;

    x.pool = y.pool = NULL; /* it may be MetalLB's */
    compare_fields(&change, &kind_cluster_table, &x, &y);
    differs(&change, "name", strcmp(a->cluster_name, b->cluster_name) != 0);
    differs(&change, "pool",
            !addr_equal(&a->pool_first, &b->pool_first) ||
                !addr_equal(&a->pool_last, &b->pool_last));
    differs(&change, "holdDownSeconds", a->has_hold_down != b->has_hold_down);
    differs(&change, "certificates", desired_certificates_hash(a) != desired_certificates_hash(b));
    print_change(text, kinds[KIND_CLUSTER].name, b->cluster_name, &change);
}

/* The objects of one kind. Both arrays are sorted by name. */
struct pairing {
    enum kind kind;
    void (*compare)(struct change *change);
    size_t size, name_at; /* of an object, and the offset of its name */
    struct schema_list old, new;
};

static const char *name_of(const struct pairing *p, const char *object)
{
    return *(const char *const *)(const void *)(object + p->name_at);
}

static void diff_objects(struct text *text, const struct desired *old, const struct desired *new,
                         const struct pairing *p)
{
    size_t i = 0, j = 0;

    while (i < p->old.count || j < p->new.count) {
        const char *a = i < p->old.count ? (const char *)p->old.items + i * p->size : NULL;
        const char *b = j < p->new.count ? (const char *)p->new.items + j * p->size : NULL;
        int order = a == NULL ? 1 : b == NULL ? -1 : strcmp(name_of(p, a), name_of(p, b));
        const void *shown = order < 0 ? a : b;
        bool cron = p->kind == KIND_WORKLOAD && ((const struct desired_workload *)shown)->cron;
        const char *kind = kinds[cron ? KIND_CRON_WORKLOAD : p->kind].name;
        struct change change = {.old = {.desired = old, .object = a},
                                .new = {.desired = new, .object = b}};

        if (order == 0)
            p->compare(&change);
        else
            text_put(text, "%c %s %s\n", order < 0 ? '-' : '+', kind, name_of(p, shown));
        print_change(text, kind, name_of(p, shown), &change);
        i += order <= 0;
        j += order >= 0;
    }
}

/* ---- objects for k3s ---- */

void desired_mix_foreign(struct desired *desired, size_t index, uint64_t hash)
{
    struct desired_foreign *foreign = (struct desired_foreign *)&desired->foreign[index];

    foreign->digest = hash64_mix(foreign->digest, hash);
}

static int compare_foreign(const void *left, const void *right)
{
    const struct desired_foreign *a = *(const struct desired_foreign *const *)left;
    const struct desired_foreign *b = *(const struct desired_foreign *const *)right;
    int order = strcmp(a->kind, b->kind);

    if (order == 0)
        order = strcmp(a->name, b->name);
    if (order == 0)
        order = strcmp(a->api_version, b->api_version);
    if (order == 0)
        order = strcmp(a->file, b->file);
    return order;
}

/* Pointers to the foreign objects of @desired, sorted; NULL when memory ran out. */
static const struct desired_foreign **sorted_foreign(const struct desired *desired)
{
    const struct desired_foreign **sorted =
        calloc(desired->foreign_count + 1, sizeof(struct desired_foreign *));

    if (sorted == NULL)
        return NULL;
    for (size_t i = 0; i < desired->foreign_count; i++)
        sorted[i] = &desired->foreign[i];
    qsort(sorted, desired->foreign_count, sizeof(struct desired_foreign *), compare_foreign);
    return sorted;
}

static void foreign_line(struct text *text, char sign, const struct desired_foreign *foreign)
{
    text_put(text, "%c %s %s (for k3s)\n", sign, foreign->kind, foreign->name);
}

static void diff_foreign(struct text *text, const struct desired *old, const struct desired *new)
{
    const struct desired_foreign **a = sorted_foreign(old), **b = sorted_foreign(new);
    size_t i = 0, j = 0;

    if (a == NULL || b == NULL)
        text->failed = true;
    while (!text->failed && (a[i] != NULL || b[j] != NULL)) {
        int order = a[i] == NULL ? 1 : b[j] == NULL ? -1 : compare_foreign(&a[i], &b[j]);
        if (order < 0)
            foreign_line(text, '-', a[i]);
        else if (order > 0)
            foreign_line(text, '+', b[j]);
        else if (a[i]->digest != b[j]->digest)
            foreign_line(text, '~', b[j]);
        i += order <= 0;
        j += order >= 0;
    }
    free(a);
    free(b);
}

char *desired_diff(const struct desired *from, const struct desired *new)
{
    static const struct kind_cluster defaults = {.hold_down_s = DESIRED_HOLD_DOWN_S};
    static const struct desired nothing = {.cluster_name = "flock", .spec = &defaults};
    const struct desired *old = from != NULL ? from : &nothing;
    const struct pairing pairings[] = {
        {KIND_WORKLOAD,
         compare_workloads,
         sizeof(struct desired_workload),
         offsetof(struct desired_workload, name),
         {old->workloads, old->workload_count},
         {new->workloads, new->workload_count}},
        {KIND_VIRTUAL_IP,
         compare_vips,
         sizeof(struct desired_vip),
         offsetof(struct desired_vip, name),
         {old->vips, old->vip_count},
         {new->vips, new->vip_count}},
        {KIND_ROUTE,
         compare_routes,
         sizeof(struct desired_route),
         offsetof(struct desired_route, name),
         {old->routes, old->route_count},
         {new->routes, new->route_count}},
        {KIND_K3S,
         compare_k3s,
         sizeof(struct desired_k3s),
         offsetof(struct desired_k3s, name),
         {old->k3s, old->k3s_count},
         {new->k3s, new->k3s_count}},
        {KIND_SEALED_SECRET,
         compare_secrets,
         sizeof(struct desired_secret),
         offsetof(struct desired_secret, name),
         {old->secrets, old->secret_count},
         {new->secrets, new->secret_count}},
    };
    struct text text = {0};

    diff_cluster(&text, old, new);
    for (size_t i = 0; i < sizeof pairings / sizeof pairings[0]; i++)
        diff_objects(&text, old, new, &pairings[i]);
    diff_foreign(&text, old, new);
    return text_take(&text);
}
