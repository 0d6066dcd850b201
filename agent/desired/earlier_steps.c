#include "agent/desired/earlier_steps.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/results.h"
#include "proto/base/id.h"

#define HASH_DIGITS 16
#define PREFIX_SIZE 40 /* "KIND INPUTS " */

void earlier_steps_path(const char *app, char path[DESIRED_PATH_MAX])
{
    snprintf(path, DESIRED_PATH_MAX, "apps/%.63s/files/covey-release-steps", app);
}

/* ---- the inputs of a step ---- */

/* A sealed variable keeps its text when it gets a new value. */
static uint64_t hash_variable(const struct desired *desired, const struct desired_workload *w,
                              const char *name, const char *value)
{
    uint64_t hash = hash64_mix(hash64_string(name), hash64_string(value));

    for (size_t i = 0; i < text_list_count(w->secrets); i++) {
        const struct desired_secret *secret = desired_secret(desired, w->secrets[i]);

        if (strstr(value, secret->name) == NULL)
            continue;
        for (size_t k = 0; k < secret->data.count; k++)
            hash += hash64_string(secret->data.pairs[k].value);
    }
    return hash;
}

static bool contains_any(const char *text, const char *const *words)
{
    for (; *words != NULL; words++)
        if (strstr(text, *words) != NULL)
            return true;
    return false;
}

/* A database need not be linked, so this goes by the usual names. A number, such as the size of a
 * pool, chooses one only as a port. */
static bool may_name_database(const char *name, const char *value)
{
    static const char *const names[] = {"DATABASE", "SQL", "POSTGRES", "DB_", NULL};
    static const char *const servers[] = {"postgres", "mysql", "sqlite", "mongodb", NULL};
    bool is_number = value[strspn(value, "0123456789")] == '\0';

    if (is_number && !text_ends_with(name, "PORT"))
        return false;
    return contains_any(name, names) || text_ends_with(name, "DB") ||
           text_starts_with(name, "PG") || contains_any(value, servers);
}

/* This is a sum, because a conversion changes the order of the variables. */
static uint64_t hash_settings(const struct desired *desired, const struct desired_workload *w,
                              bool only_database)
{
    uint64_t sum = 0;

    for (size_t i = 0; i < w->env.count; i++)
        if (!only_database || may_name_database(w->env.pairs[i].name, w->env.pairs[i].value))
            sum += hash_variable(desired, w, w->env.pairs[i].name, w->env.pairs[i].value);
    return sum;
}

static void format_prefix(const struct desired *desired, const struct desired_workload *w,
                          enum earlier_kind kind, char prefix[PREFIX_SIZE])
{
    static const char *const names[EARLIER_KINDS] = {"same-settings", "same-code", "newer-code",
                                                     "descendant"};
    uint64_t inputs = hash_settings(desired, w, kind != EARLIER_SAME_SETTINGS);

    inputs = hash64_mix(inputs, hash64_string(w->name));
    inputs = hash64_mix(inputs, hash64_string(result_find(w, NULL)->tree));
    for (const char *const *word = w->release.hook.command; *word != NULL; word++)
        inputs = hash64_mix(inputs, hash64_string(*word));
    snprintf(prefix, PREFIX_SIZE, "%s %016" PRIx64 " ", names[kind], inputs);
}

static bool has_step_for_code(const struct desired_workload *w, const char *app)
{
    const struct desired_result *build = w != NULL ? result_find(w, NULL) : NULL;

    return build != NULL && build->tree != NULL && strcmp(w->app, app) == 0 &&
           result_release_version(w) != 0;
}

/* ---- writing ---- */

bool earlier_steps_concern(const struct desired *desired, const char *app)
{
    for (size_t i = 0; i < desired->workload_count; i++)
        if (has_step_for_code(&desired->workloads[i], app))
            return true;
    return false;
}

void earlier_steps_put_header(struct text *file)
{
    text_put(file, "# Covey lists earlier release steps here, so that it does not repeat one.\n"
                   "# See docs/reference/releases.md.\n");
}

/* A generated command ends with the Procfile's line, whatever its recipe puts before that. */
static bool has_same_line(const struct desired_workload *w, const struct desired_workload *former)
{
    const char *const *command = w->release.hook.command;

    return text_list_has(former->release.hook.command, command[text_list_count(command) - 1]);
}

void earlier_steps_put(struct text *file, const char *app, const struct desired *next,
                       const struct desired *earlier, enum earlier_kind kind)
{
    for (size_t i = 0; i < next->workload_count; i++) {
        const struct desired_workload *w = &next->workloads[i];
        const struct desired_workload *former = desired_workload(earlier, w->name);
        bool has_same_code, has_same_database, fits;
        char prefix[PREFIX_SIZE];

        if (!has_step_for_code(w, app) || !has_step_for_code(former, app))
            continue;
        has_same_code = strcmp(result_find(w, NULL)->tree, result_find(former, NULL)->tree) == 0;
        has_same_database = hash_settings(next, w, true) == hash_settings(earlier, former, true);
        if (kind == EARLIER_SAME_SETTINGS)
            fits = has_same_code && has_same_database && has_same_line(w, former);
        else if (kind == EARLIER_SAME_CODE)
            fits = has_same_code;
        else
            fits = !has_same_code && has_same_database;
        if (!fits)
            continue;
        format_prefix(next, w, kind, prefix);
        text_put(file, "%s%016" PRIx64 "\n", prefix, result_release_version(former));
    }
}

/* ---- reading ---- */

static size_t read_versions(const struct desired_file *file, const char *prefix,
                            uint64_t versions[EARLIER_STEPS_MAX])
{
    size_t count = 0, length = strlen(prefix);

    for (size_t at = 0; at + length + HASH_DIGITS <= file->size && count < EARLIER_STEPS_MAX;
         at++) {
        bool begins_line = at == 0 || file->data[at - 1] == '\n';
        char digits[HASH_DIGITS + 1] = "";

        if (!begins_line || memcmp(file->data + at, prefix, length) != 0)
            continue;
        memcpy(digits, file->data + at + length, HASH_DIGITS);
        if (strspn(digits, "0123456789abcdef") == HASH_DIGITS)
            versions[count++] = strtoull(digits, NULL, 16);
    }
    return count;
}

void earlier_steps_read(const struct desired_file *file, const struct desired *desired,
                        const struct desired_workload *w, struct earlier_steps *steps)
{
    char prefix[PREFIX_SIZE];

    *steps = (struct earlier_steps){0};
    if (!has_step_for_code(w, w->app))
        return;
    for (enum earlier_kind kind = 0; kind < EARLIER_KINDS; kind++) {
        format_prefix(desired, w, kind, prefix);
        steps->counts[kind] = read_versions(file, prefix, steps->versions[kind]);
    }
}
