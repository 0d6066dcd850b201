/* A limited key may lower the limits of an app, and cannot raise them (docs/design/compose.md).
 *
 * The allowance has the limits of each service that the owner has pushed. Comments of the manifest
 * keep it, and say whether a key has changed the app since. The owner's later commands generate the
 * manifest from the key's file, and so are bound too. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/yaml/formats.h"
#include "tools/agentctl/generate/compose/inside.h"

#define ALLOWANCE_LINE "# The owner's limits: "
#define NOT_KNOWN "unknown"
#define KEY_LINE "# A limited key has changed the app since.\n"
#define UNLIMITED INT64_MAX
#define MIB_SHIFT 20
#define PATH_KEYS_MAX 3
#define OPEN_FILES_NORMAL 65536 /* of agentd.service */

enum limit_kind {
    LIMIT_SHARED, /* more services would get more of it, so those of a key share one amount */
    LIMIT_OF_EACH,
    LIMIT_OF_TIME, /* a key can have .normal even if the owner's file has less */
};

struct limit {
    const char *keys[PATH_KEYS_MAX + 1]; /* of its field in a spec */
    const char *name, *unit;             /* with a unit, the field is a text */
    enum limit_kind kind;
    /* For a key, and unless it is a time also without the field. 0: the cluster's default. */
    int64_t normal;
    int64_t least;
};

static const struct limit limits[] = {
    {{"resources", "limits", "memory"}, "memory", "Mi", LIMIT_SHARED, 0, 1},
    {{"resources", "limits", "cpu"}, "CPU time", "m", LIMIT_SHARED, UNLIMITED, 10},
    {{"resources", "limits", "pids"}, "processes", "", LIMIT_SHARED, DESIRED_PIDS_NORMAL, 1},
    {{"resources", "limits", "openFiles"}, "open files", "", LIMIT_OF_EACH, OPEN_FILES_NORMAL, 1},
    {{"terminationGracePeriodSeconds"}, "the seconds to stop", "", LIMIT_OF_TIME, 30, 0},
    {{"readinessProbe", "periodSeconds"},
     "the seconds between health checks",
     "",
     LIMIT_OF_TIME,
     120,
     1},
    {{"readinessProbe", "timeoutSeconds"},
     "the seconds of a health check",
     "",
     LIMIT_OF_TIME,
     60,
     1},
    {{"readinessProbe", "failureThreshold"}, "failed health checks", "", LIMIT_OF_TIME, 10, 1},
};

#define LIMIT_COUNT (sizeof limits / sizeof limits[0])

static int64_t lower(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static int64_t higher(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

/* ---- one limit in specs and settings ---- */

static const char *name_field(const struct limit *limit)
{
    return limit->keys[text_list_count(limit->keys) - 1];
}

static int64_t find_normal(const struct compose *c, const struct limit *limit)
{
    if (limit->normal != 0)
        return limit->normal;
    return c->input->default_memory != 0 ? (int64_t)(c->input->default_memory >> MIB_SHIFT)
                                         : UNLIMITED;
}

/* In the limit's unit. 0: @text is no limit. */
static int64_t parse_value(const struct limit *limit, const char *text)
{
    if (strcmp(limit->unit, "Mi") == 0)
        return (int64_t)(schema_value(&format_memory, text) >> MIB_SHIFT);
    if (strcmp(limit->unit, "m") == 0)
        return (int64_t)schema_value(&format_cpu, text);
    return strtoll(text, NULL, 10);
}

/* 0: the file names none. */
static int64_t read_asked(const struct service *s, const struct limit *limit)
{
    const json_t *value = s->spec;

    for (const char *const *key = limit->keys; *key != NULL; key++)
        value = json_object_get(value, *key);
    return json_is_string(value) ? strtoll(json_string_value(value), NULL, 10)
                                 : json_integer_value(value);
}

static int64_t find_wanted(const struct compose *c, const struct service *s,
                           const struct limit *limit)
{
    int64_t asked = read_asked(s, limit);

    return asked != 0 || limit->kind == LIMIT_OF_TIME ? asked : find_normal(c, limit);
}

/* The owner's setting, which replaces the manifest's value. 0: there is none. */
static int64_t read_setting(const struct compose *c, const struct service *s,
                            const struct limit *limit)
{
    const struct tree_node *node = tree_get(c->input->workloads, s->workload);

    for (const char *const *key = limit->keys; *key != NULL; key++)
        node = tree_get(node, *key);
    return node != NULL && node->text != NULL ? parse_value(limit, node->text) : 0;
}

/* The cluster's default stays unwritten, so that the service follows a change of it. */
static void write_value(struct compose *c, const struct service *s, const struct limit *limit,
                        int64_t value)
{
    const char *const *key = limit->keys;
    json_t *parent = s->spec;

    for (; key[1] != NULL; key++)
        parent = compose_object(parent, *key);
    if (value == find_normal(c, limit) && limit->kind != LIMIT_OF_TIME)
        (void)json_object_del(parent, *key);
    else
        c->lacks_memory |=
            json_object_set_new(parent, *key,
                                limit->unit[0] != '\0'
                                    ? json_sprintf("%" PRId64 "%s", value, limit->unit)
                                    : json_integer(value)) != 0;
    if (json_object_size(parent) == 0)
        (void)json_object_del(s->spec, limit->keys[0]);
}

/* ---- the allowance ---- */

/* What follows @start in the comments with which @manifest begins, or NULL. */
static const char *find_comment(const char *manifest, const char *start)
{
    for (const char *line = manifest; line != NULL && line[0] == '#';) {
        if (text_starts_with(line, start))
            return line + strlen(start);
        line += strcspn(line, "\n");
        line += line[0] == '\n';
    }
    return NULL;
}

bool allowance_is_recorded(const char *manifest)
{
    return find_comment(manifest, ALLOWANCE_LINE) != NULL;
}

static bool is_known(const char *manifest)
{
    const char *text = find_comment(manifest, ALLOWANCE_LINE);

    return text != NULL && !text_starts_with(text, NOT_KNOWN);
}

static json_t *read_allowance(const char *manifest)
{
    const char *text = find_comment(manifest, ALLOWANCE_LINE);
    json_t *allowance = text != NULL ? json_loadb(text, strcspn(text, "\n"), 0, NULL) : NULL;

    return allowance != NULL ? allowance : json_object();
}

/* The limits of all services as they are, or with @only_deployed of those that run already. */
static json_t *make_allowance(struct compose *c, bool only_deployed)
{
    json_t *allowance = json_object();

    for (const struct service *s = c->services; s < c->services + c->service_count; s++) {
        json_t *own;

        if (only_deployed && compare_find_deployed(c, s) == NULL)
            continue;
        own = compose_object(allowance, s->name);
        for (const struct limit *limit = limits; limit < limits + LIMIT_COUNT; limit++)
            if (read_asked(s, limit) > (limit->kind == LIMIT_OF_TIME ? limit->normal : 0))
                (void)json_object_set_new(own, name_field(limit),
                                          json_integer(read_asked(s, limit)));
    }
    return allowance;
}

static int64_t read_allowed(const struct compose *c, const json_t *own, const struct limit *limit)
{
    int64_t value = json_integer_value(json_object_get(own, name_field(limit)));

    return value > 0 ? value : find_normal(c, limit);
}

/* ---- lowering ---- */

/* For services that the owner has not pushed. Another name must not escape a low limit. */
static int64_t find_spare(const struct compose *c, json_t *allowance, const struct limit *limit)
{
    int64_t spare = find_normal(c, limit), setting = read_setting(c, c->main, limit), highest = 0;
    const json_t *own;
    const char *name;

    json_object_foreach(allowance, name, own) highest =
        higher(highest, read_allowed(c, own, limit));
    if (highest > 0)
        spare = lower(spare, highest);
    return setting > 0 ? lower(spare, setting) : spare;
}

static bool shares(const struct compose *c, const json_t *allowance, const struct service *s,
                   const struct limit *limit)
{
    return json_object_get(allowance, s->name) == NULL && read_setting(c, s, limit) == 0;
}

/* The most that one of the sharing services gets of @spare. What one leaves goes to the others. */
static int64_t find_share(const struct compose *c, const json_t *allowance,
                          const struct limit *limit, int64_t spare)
{
    int64_t share = 0, before;

    do {
        int64_t left = spare, takers = 0;

        for (const struct service *s = c->services; s < c->services + c->service_count; s++) {
            if (shares(c, allowance, s, limit) && find_wanted(c, s, limit) <= share)
                left -= find_wanted(c, s, limit);
            else if (shares(c, allowance, s, limit))
                takers++;
        }
        before = share;
        share = takers > 0 ? left / takers : share;
    } while (share > before);
    return higher(share, limit->least);
}

static void report(struct compose *c, const struct service *s, const struct limit *limit,
                   int64_t ceiling, bool is_share)
{
    int64_t wanted = find_wanted(c, s, limit);
    char field[SCHEMA_PATH_MAX] = "";

    for (const char *const *key = limit->keys; *key != NULL; key++)
        text_join(field, sizeof field, ".", "%s", *key);
    compose_warn(c,
                 "%s: the limit for %s is %" PRId64 "%s, because %s. The cluster's owner can raise "
                 "it: %s",
                 s->name, limit->name, ceiling, limit->unit,
                 is_share ? "the services of a limited key share one limit"
                          : "a limited key cannot raise it",
                 compose_suggest(
                     c, compose_format(c, "workloads.%s.%s=%" PRId64 "%s", s->workload, field,
                                       wanted != UNLIMITED ? wanted : 2 * ceiling, limit->unit)));
}

/* Returns whether it has lowered a value. One that a setting replaces is lowered too, because the
 * owner may unset that. */
static bool enforce(struct compose *c, json_t *allowance, const struct limit *limit)
{
    int64_t spare = find_spare(c, allowance, limit);
    bool is_shared = limit->kind == LIMIT_SHARED && spare != UNLIMITED, has_lowered = false;
    int64_t share = is_shared ? find_share(c, allowance, limit, spare) : spare;

    for (const struct service *s = c->services; s < c->services + c->service_count; s++) {
        const json_t *own = json_object_get(allowance, s->name);
        bool has_share = shares(c, allowance, s, limit);
        int64_t ceiling = own != NULL ? read_allowed(c, own, limit) : has_share ? share : spare;

        if (find_wanted(c, s, limit) <= ceiling)
            continue;
        if (read_setting(c, s, limit) == 0)
            report(c, s, limit, ceiling, has_share && share < spare);
        write_value(c, s, limit, ceiling);
        has_lowered = true;
    }
    return has_lowered;
}

/* Covey 0.7 has given a key all that its file asked for. */
static bool note_raised(struct compose *c)
{
    bool is_raised = false;

    for (const struct service *s = c->services; s < c->services + c->service_count; s++) {
        for (const struct limit *limit = limits; limit < limits + LIMIT_COUNT; limit++) {
            if (read_asked(s, limit) <= find_normal(c, limit) || read_setting(c, s, limit) != 0)
                continue;
            compose_note_opening(c, NULL, "%s: a limited key may have raised the limit for %s",
                                 s->name, limit->name);
            is_raised = true;
        }
    }
    return is_raised;
}

static void record(struct compose *c, const json_t *allowance, bool is_by_key)
{
    char *text = json_dumps(allowance, JSON_SORT_KEYS);

    if (text != NULL)
        text_put(&c->allowance, ALLOWANCE_LINE "%s\n%s", text, is_by_key ? KEY_LINE : "");
    c->lacks_memory |= text == NULL;
    free(text);
}

void allowance_apply(struct compose *c)
{
    const struct compose_input *input = c->input;
    bool is_owners_rollback = input->occasion == COMPOSE_ROLLBACK && !input->is_limited;
    bool is_owners_push = input->occasion == COMPOSE_PUSH && !input->is_limited;
    const char *origin = is_owners_rollback ? input->release : input->previous;
    /* Covey 0.7 has not recorded who pushed, and only a push finds out. */
    bool is_unknown = !input->is_limited && !is_owners_push && !is_known(origin);
    bool is_suspected = is_unknown && input->has_limited_key && note_raised(c);
    bool is_by_key = input->is_limited ||
                     (!is_owners_push && find_comment(origin, KEY_LINE) != NULL) ||
                     (is_suspected && input->occasion == COMPOSE_PROTECT);
    json_t *allowance =
        is_by_key ? read_allowance(origin) : make_allowance(c, is_unknown && !is_owners_rollback);
    bool has_lowered = false;

    for (size_t i = 0; i < LIMIT_COUNT; i++)
        has_lowered |= enforce(c, allowance, &limits[i]);
    if (!is_unknown || is_by_key || has_lowered)
        record(c, allowance, is_by_key || has_lowered);
    else if (input->occasion == COMPOSE_PROTECT || allowance_is_recorded(origin))
        text_put(&c->allowance, ALLOWANCE_LINE NOT_KNOWN "\n");
    c->lacks_memory |= c->allowance.failed;
    json_decref(allowance);
}
