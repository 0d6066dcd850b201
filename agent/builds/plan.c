#include "agent/builds/plan.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/placeholder.h"
#include "proto/base/backoff.h"
#include "proto/base/shorten.h"
#include "proto/base/unicode.h"

static void show(struct plan_item *item, enum prerequisite_state state, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
static void put_word(struct text *words, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

static void show(struct plan_item *item, enum prerequisite_state state, const char *format, ...)
{
    char reason[2 * VALUE_REASON_MAX];
    va_list args;

    item->shown.state = state;
    item->unsent = true;
    va_start(args, format);
    (void)vsnprintf(reason, sizeof reason, format, args);
    va_end(args);
    utf8_shorten(item->shown.reason, sizeof item->shown.reason, utf8_repair(reason));
}

static const char *verb_of(const struct plan_item *item)
{
    return item->is_download ? "download" : "build";
}

/* ---- the items ---- */

static void put_word(struct text *words, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    text_vput(words, format, args);
    va_end(args);
    (void)text_append(words, "", 1);
}

static void put_option(struct text *words, const char *name, const char *value)
{
    put_word(words, "%s", name);
    put_word(words, "%s", value);
}

/* Ends a word with @text, in which the downloads of @build become their paths. */
static void put_expanded(struct text *words, const struct plan *plan,
                         const struct desired_result *build, const char *text)
{
    const struct desired_workload user = {.results = build->downloads,
                                          .result_count = build->download_count};
    const struct placeholder_values values = {
        .workload = &user, .results = plan->results, .platform = plan->platform};
    char *expanded;

    if (placeholder_expand(text, &values, &expanded) != ERR_NONE)
        words->failed = true;
    put_word(words, "%s", expanded != NULL ? expanded : text);
    free(expanded);
}

static void put_build(struct text *words, const struct plan *plan,
                      const struct desired_result *result)
{
    char id[RESULT_ID_MAX];

    for (size_t i = 0; i < result->download_count; i++) {
        result_format_id(&result->downloads[i], plan->platform, id);
        put_option(words, "--uses", id);
    }
    for (size_t i = 0; i < result->secret_count; i++)
        put_option(words, "--secret", result->secrets[i]);
    put_option(words, "--app", result->app);
    put_word(words, "--cache");
    text_put(words, "%s", result->app);
    if (result->cache_revision != NULL)
        text_put(words, ".%016" PRIx64, hash64_string(result->cache_revision));
    put_word(words, "%s", "");
    put_option(words, "--tree", result->tree);
    put_word(words, "--timeout");
    put_word(words, "%" PRIu32, result->timeout_s);
    if (result->memory != 0) {
        put_word(words, "--memory");
        put_word(words, "%" PRIu64, result->memory);
    }
    for (size_t i = 0; i < result->env.count; i++) {
        put_word(words, "--env");
        text_put(words, "%s=", result->env.pairs[i].name);
        put_expanded(words, plan, result, result->env.pairs[i].value);
    }
    put_word(words, "--");
    for (const char *const *word = result->command; *word != NULL; word++)
        put_expanded(words, plan, result, *word);
}

/* Copies what a job needs, because the desired state may be freed before the job starts. */
static void describe(struct plan_item *item, const struct plan *plan,
                     const struct effect_result *needed)
{
    const struct desired_result *result = needed->result;
    const struct result_file *file = result_find_file(result, plan->platform->architecture);

    if (!needed->may_start && item->shown.state == PREREQUISITE_FAILED)
        *item = (struct plan_item){0}; /* a new commit tries it again */
    item->shown.key = result->key;
    item->may_start = needed->may_start;
    item->is_download = result->name != NULL;
    item->unchecked = item->unsent = true;
    result_format_id(result, plan->platform, item->id);
    snprintf(item->workload, sizeof item->workload, "%s", needed->workload);
    snprintf(item->label, sizeof item->label, "%s",
             item->is_download ? result->name : needed->workload);
    item->arguments = (struct text){0};
    memset((void *)item->secrets, 0, sizeof item->secrets);
    if (!item->is_download) {
        put_build(&item->arguments, plan, result);
    } else if (file != NULL) {
        put_option(&item->arguments, "--url", file->url);
        put_option(&item->arguments, "--sha256", file->sha256);
        put_option(&item->arguments, "--name", result->name);
        if (strcmp(result->format, RESULT_FORMAT_PROGRAM) != 0)
            put_option(&item->arguments, "--format", result->format);
    } else {
        snprintf(item->refusal, sizeof item->refusal,
                 "%.30s has no download %.30s for %s, which %.20s is: add one, or a nodeSelector",
                 item->workload, item->label, plan->platform->architecture, plan->node);
    }
}

void plan_refuse(struct plan *plan, struct plan_item *item, const char *why)
{
    text_free(&item->arguments);
    item->arguments = (struct text){0};
    shorten_format(item->refusal, sizeof item->refusal, "%s failed to build on %s: %s", item->label,
                   plan->node, why);
}

static const struct plan_item *find_item(const struct plan *plan, uint64_t key)
{
    for (size_t i = 0; i < plan->count; i++)
        if (plan->items[i].shown.key == key)
            return &plan->items[i];
    return NULL;
}

static void free_item(struct plan_item *item)
{
    text_free(&item->arguments);
    for (size_t i = 0; i < RESULT_SECRETS_MAX && item->secrets[i] != NULL; i++) {
        explicit_bzero(item->secrets[i], strlen(item->secrets[i]));
        free(item->secrets[i]);
    }
}

void plan_free(struct plan *plan)
{
    for (size_t i = 0; i < plan->count; i++)
        free_item(&plan->items[i]);
    free(plan->items);
    *plan = (struct plan){.platform = plan->platform, .node = plan->node, .results = plan->results};
}

int plan_set(struct plan *plan, const struct effect_builds *needed)
{
    struct plan next = {.platform = plan->platform,
                        .node = plan->node,
                        .results = plan->results,
                        .items = calloc(needed->count + 1, sizeof *next.items),
                        .may_prune = needed->may_prune};
    size_t kept = 0;

    if (next.items == NULL)
        return ERR_NOMEM;
    for (size_t i = 0; i < needed->count; i++) {
        const struct plan_item *before = find_item(plan, needed->items[i].result->key);
        struct plan_item *item = &next.items[next.count++];

        if (before != NULL) {
            *item = *before;
            next.running = before == plan->running ? item : next.running;
            kept++;
        }
        describe(item, plan, &needed->items[i]);
        if (item->arguments.failed) {
            plan_free(&next);
            return ERR_NOMEM;
        }
    }
    next.untidy = plan->untidy || kept < plan->count;
    plan_free(plan);
    *plan = next;
    return ERR_NONE;
}

void plan_checked(struct plan *plan, struct plan_item *item, bool ready)
{
    item->unchecked = false;
    if (item == plan->running)
        return;
    if (ready)
        show(item, PREREQUISITE_MET, "%s", "");
    else if (item->arguments.size == 0)
        show(item, PREREQUISITE_FAILED, "%s", item->refusal);
    else if (item->shown.state == PREREQUISITE_UNKNOWN || item->shown.state == PREREQUISITE_MET)
        show(item, PREREQUISITE_INSTALLING, "the %s of %s is queued", verb_of(item), item->label);
}

/* ---- the jobs ---- */

static bool is_pending(const struct plan_item *item)
{
    return !item->unchecked && item->may_start && item->arguments.size > 0 &&
           item->shown.state != PREREQUISITE_MET;
}

struct plan_item *plan_next(const struct plan *plan, mono_t now)
{
    struct plan_item *next = NULL;

    for (size_t i = 0; i < plan->count; i++) { /* first tries, which are due at 0, come first */
        struct plan_item *item = &plan->items[i];

        if (is_pending(item) && mono_reached(now, item->due) &&
            (next == NULL || item->due.ms < next->due.ms))
            next = item;
    }
    return next;
}

mono_t plan_deadline(const struct plan *plan)
{
    mono_t next = MONO_NEVER;

    for (size_t i = 0; i < plan->count; i++)
        if (is_pending(&plan->items[i]))
            next = mono_min(next, plan->items[i].due);
    return next;
}

void plan_start(struct plan *plan, struct plan_item *item)
{
    assert(plan->running == NULL && is_pending(item));
    plan->running = item;
    plan_progress(plan, item->is_download ? "progress downloading" : "progress building");
}

/* The rest of @line if it begins with @word, or NULL. */
static const char *skip_word(const char *line, const char *word)
{
    return strncmp(line, word, strlen(word)) == 0 ? line + strlen(word) : NULL;
}

void plan_progress(struct plan *plan, const char *line)
{
    const char *text = skip_word(line, "progress ");

    /* A retry keeps showing why the last try failed. */
    if (text != NULL && plan->running != NULL && plan->running->retry_ms == 0)
        show(plan->running, PREREQUISITE_INSTALLING, "%.80s %s", text, plan->running->label);
}

static void retry_later(struct plan_item *item, mono_t now, int64_t shortest, int64_t longest)
{
    item->retry_ms = backoff_next(item->retry_ms, shortest, longest);
    item->due = mono_add(now, item->retry_ms);
}

void plan_finish(struct plan *plan, mono_t now, const char *line)
{
    struct plan_item *item = plan->running;
    const char *failed = skip_word(line, "failed "), *blocked = skip_word(line, "blocked ");

    plan->running = NULL;
    plan->untidy = true;
    if (item == NULL)
        return;
    if (strcmp(line, "ready") == 0) {
        item->retry_ms = 0;
        item->due = MONO_ZERO;
        show(item, PREREQUISITE_MET, "%s", "");
    } else if (failed != NULL) {
        retry_later(item, now, PLAN_FAILED_MIN_MS, PLAN_FAILED_MAX_MS);
        show(item, PREREQUISITE_FAILED, "%s failed to %s on %s: %s", item->label, verb_of(item),
             plan->node, failed);
    } else {
        retry_later(item, now, PLAN_BLOCKED_MIN_MS, PLAN_BLOCKED_MAX_MS);
        show(item, PREREQUISITE_BLOCKED, "cannot %s %s: %s", verb_of(item), item->label,
             blocked != NULL ? blocked : line);
    }
}
