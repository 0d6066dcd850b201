#include "agent/deploy/builds/plan.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/image/word_size.h"
#include "agent/desired/kinds.h"
#include "agent/desired/kinds_build.h"
#include "agent/desired/placeholder.h"
#include "agent/supervisor/image/interface.h"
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
    return item->job.kind == JOB_DOWNLOAD ? "download" : "build";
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
    put_option(words, "--tree", result->tree);
    put_word(words, "--timeout");
    put_word(words, "%" PRIu32, result->timeout_s);
    if (result->memory != 0) {
        put_word(words, "--memory");
        put_word(words, "%" PRIu64, result->memory);
    }
    for (size_t i = 0; i < result->env.count; i++) {
        put_word(words, "--env");
        text_put(words, "%s%s=", result->dockerfile != NULL ? IMAGE_VARIABLE_PREFIX : "",
                 result->env.pairs[i].name);
        put_expanded(words, plan, result, result->env.pairs[i].value);
    }
    if (result->target != NULL)
        put_option(words, "--target", result->target);
    for (size_t i = 0; i < text_list_count(result->bases); i++)
        put_option(words, "--base", result->bases[i]);
    if (result->dockerfile != NULL) {
        put_option(words, "--dockerfile", result->dockerfile);
        put_option(words, "--architecture", result_find_architecture(result, plan->platform));
        return;
    }
    put_word(words, "--");
    for (const char *const *word = result->command; *word != NULL; word++)
        put_expanded(words, plan, result, *word);
}

/* What decides the installed dependencies, besides the sources and the other arguments. A new
 * build.revision therefore installs them again. */
static void put_basis(struct text *words, const struct plan *plan,
                      const struct effect_result *needed)
{
    const struct desired_result *result = needed->result;
    const struct desired_workload *owner =
        needed->desired != NULL ? desired_workload(needed->desired, result->owner) : NULL;
    const struct kind_build *build =
        owner != NULL && owner->spec != NULL ? owner->spec->build : NULL;
    uint64_t hash;

    if (build == NULL)
        return;
    hash = hash64_string(build->revision != NULL ? build->revision : "");
    for (size_t i = 0; i < text_list_count(result->packages); i++)
        hash = hash64_mix(hash, hash64_string(result->packages[i]));
    put_word(words, "--basis");
    put_word(words, "%s-%s-%016" PRIx64, plan->platform->architecture, plan->platform->release,
             hash);
}

static void name_cache(const struct desired_result *build, char name[PLAN_CACHE_MAX])
{
    snprintf(name, PLAN_CACHE_MAX, "%s", build->dockerfile != NULL ? build->owner : build->app);
    if (build->cache_revision != NULL)
        text_join(name, PLAN_CACHE_MAX, ".", "%016" PRIx64, hash64_string(build->cache_revision));
}

/* A download belongs to the app that needs it. */
static const char *find_app(const struct effect_result *needed)
{
    const struct desired_workload *workload;

    if (needed->result->app != NULL)
        return needed->result->app;
    workload = needed->desired != NULL ? desired_workload(needed->desired, needed->workload) : NULL;
    return workload != NULL ? workload->app : needed->workload;
}

/* Copies what a job needs, because the desired state may be freed before the job starts. */
static void describe(struct plan_item *item, const struct plan *plan,
                     const struct effect_result *needed)
{
    const struct desired_result *result = needed->result;
    const struct result_file *file = result_find_file(result, plan->platform->architecture);

    /* A new commit tries it again. */
    if (!needed->may_start && item->shown.state == PREREQUISITE_FAILED)
        *item = (struct plan_item){.job = {.is_running = item->job.is_running,
                                           .slot = item->job.slot,
                                           .turn_ends = item->job.turn_ends},
                                   .started = item->started};
    item->shown.key = result->key;
    item->may_start = needed->may_start;
    item->is_image = result_is_image(result);
    item->job.kind = result->name != NULL ? JOB_DOWNLOAD : JOB_BUILD;
    item->job.app = hash64_string(find_app(needed));
    item->unsent = true;
    result_format_id(result, plan->platform, item->id);
    snprintf(item->app, sizeof item->app, "%s", find_app(needed));
    snprintf(item->workload, sizeof item->workload, "%s", needed->workload);
    snprintf(item->label, sizeof item->label, "%s",
             result->name != NULL ? result->name : needed->workload);
    item->arguments = (struct text){0};
    memset((void *)item->secrets, 0, sizeof item->secrets);
    if (result->bits == WORD_SIZE_64 && !plan->platform->has_64_bit_kernel) {
        shorten_format(item->refusal, sizeof item->refusal,
                       "%s has 64-bit images, and the kernel of %s has 32 bits. Set arm_64bit=1 in "
                       "its config.txt and reboot it, or add a nodeSelector",
                       item->app, plan->node);
    } else if (item->job.kind == JOB_BUILD) {
        name_cache(result, item->cache);
        put_option(&item->arguments, "--cache", item->cache);
        put_basis(&item->arguments, plan, needed);
        put_build(&item->arguments, plan, result);
    } else if (item->is_image) {
        put_option(&item->arguments, "--image", result->files[0].url);
        put_option(&item->arguments, "--architecture",
                   result_find_architecture(result, plan->platform));
        for (size_t i = 0; i < result->secret_count; i++)
            put_option(&item->arguments, "--secret", result->secrets[i]);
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
    item->job.is_pending = plan->is_checked = false;
    plan->survey.is_pending = true;
    text_free(&item->arguments);
    shorten_format(item->refusal, sizeof item->refusal, "%s failed to %s on %s: %s", item->label,
                   verb_of(item), plan->node, why);
}

bool plan_is_running(const struct plan *plan, const char *id)
{
    for (size_t i = 0; i < plan->count; i++)
        if (plan->items[i].job.is_running && strcmp(plan->items[i].id, id) == 0)
            return true;
    return false;
}

static const struct plan_item *find_item(const struct plan *plan, uint64_t key)
{
    for (size_t i = 0; i < plan->count; i++)
        if (plan->items[i].shown.key == key)
            return &plan->items[i];
    return NULL;
}

static void free_items(struct job_queue *queue, struct plan_item *items, size_t count)
{
    for (size_t k = 0; k < count; k++) {
        struct plan_item *item = &items[k];

        job_queue_remove(queue, &item->job);
        text_free(&item->arguments);
        for (size_t i = 0; i < RESULT_SECRETS_MAX && item->secrets[i] != NULL; i++) {
            explicit_bzero(item->secrets[i], strlen(item->secrets[i]));
            free(item->secrets[i]);
        }
    }
    free(items);
}

void plan_free(struct plan *plan)
{
    if (plan->items == NULL)
        return;
    free_items(plan->queue, plan->items, plan->count);
    job_queue_remove(plan->queue, &plan->survey);
    job_queue_remove(plan->queue, &plan->prune);
    *plan = (struct plan){plan->queue, plan->platform, plan->node, .results = plan->results};
}

int plan_set(struct plan *plan, const struct effect_builds *needed)
{
    struct plan_item *items = calloc(needed->count + 1, sizeof *items);
    size_t kept = 0;

    if (items == NULL)
        return ERR_NOMEM;
    for (size_t i = 0; i < needed->count; i++) {
        const struct plan_item *before = find_item(plan, needed->items[i].result->key);

        if (before != NULL) {
            items[i] = *before;
            kept++;
        }
        describe(&items[i], plan, &needed->items[i]);
        job_queue_add(plan->queue, &items[i].job);
        if (items[i].arguments.failed) {
            free_items(plan->queue, items, i + 1);
            return ERR_NOMEM;
        }
    }
    /* Pruning can take minutes at its low priority, and no job runs beside it. It may also be about
     * to remove a result that is needed again. So it is cancelled, and repeated afterwards. */
    plan->untidy = plan->untidy || kept < plan->count || plan->prune.is_running;
    plan->prune.is_running = false;
    free_items(plan->queue, plan->items, plan->count);
    plan->items = items;
    plan->count = needed->count;
    plan->may_prune = needed->may_prune;
    plan->is_checked = false;
    plan->survey.is_pending = true;
    plan->survey.kind = JOB_SURVEY;
    plan->prune.kind = JOB_PRUNE;
    job_queue_add(plan->queue, &plan->survey);
    job_queue_add(plan->queue, &plan->prune);
    return ERR_NONE;
}

/* ---- the jobs ---- */

static void show_check(struct plan_item *item, bool is_on_disk)
{
    if (is_on_disk)
        show(item, PREREQUISITE_MET, "%s", "");
    else if (item->arguments.size == 0)
        show(item, PREREQUISITE_FAILED, "%s", item->refusal);
    else if (item->shown.state == PREREQUISITE_UNKNOWN || item->shown.state == PREREQUISITE_MET)
        show(item, PREREQUISITE_INSTALLING, "%s", ""); /* show_wait says why */
}

/* A running job of the same kind, if possible of the same app; or NULL. */
static const struct plan_item *find_job_ahead(const struct plan *plan, const struct plan_item *item)
{
    const struct plan_item *ahead = NULL;

    for (const struct plan_item *other = plan->items; other < plan->items + plan->count; other++) {
        bool is_ahead = other->job.is_running && other->job.kind == item->job.kind;

        if (is_ahead && (ahead == NULL || other->job.app == item->job.app))
            ahead = other;
    }
    return ahead;
}

static bool awaits_first_try(const struct plan_item *item)
{
    return item->shown.state == PREREQUISITE_INSTALLING && !item->job.is_running &&
           mono_is_zero(item->job.due);
}

static void show_wait(const struct plan *plan, struct plan_item *item)
{
    const struct plan_item *ahead = find_job_ahead(plan, item);
    char why[VALUE_REASON_MAX] = "", reason[VALUE_REASON_MAX];

    if (ahead != NULL && item->may_start)
        snprintf(why, sizeof why, " %s that of %s",
                 ahead->job.app == item->job.app ? "behind" : "until there is room beside",
                 ahead->label);
    else if (item->job.kind == JOB_BUILD && !item->may_start)
        snprintf(why, sizeof why, " until its packages and downloads are there");
    shorten_format(reason, sizeof reason, "the %s of %s is queued%s", verb_of(item), item->label,
                   why);
    if (strcmp(reason, item->shown.reason) != 0)
        show(item, PREREQUISITE_INSTALLING, "%s", reason);
}

void plan_survey(struct plan *plan, bool (*is_on_disk)(void *context, const char *id),
                 void *context)
{
    for (size_t i = 0; i < plan->count; i++) {
        struct plan_item *item = &plan->items[i];

        if (!plan->is_checked && !item->job.is_running)
            show_check(item, is_on_disk(context, item->id));
        if (awaits_first_try(item))
            show_wait(plan, item);
        item->job.is_pending =
            item->may_start && item->arguments.size > 0 && item->shown.state != PREREQUISITE_MET;
    }
    plan->is_checked = true;
    plan->survey.is_pending = false;
    plan->prune.is_pending = plan->may_prune && plan->untidy;
}

void plan_start(struct plan *plan, struct plan_item *item)
{
    const char *text = item->job.kind == JOB_DOWNLOAD ? "downloading" : "building";

    plan_take_report(plan, &(struct job_report){&item->job, JOB_PROGRESS, text});
}

void plan_take_report(struct plan *plan, const struct job_report *report)
{
    struct plan_item *item = (struct plan_item *)report->job;

    item->awaits_peer = false;
    plan->survey.is_pending = true;
    plan->untidy = plan->untidy || report->word != JOB_PROGRESS;
    if (report->word == JOB_READY)
        show(item, PREREQUISITE_MET, "%s", "");
    else if (report->word == JOB_FAILED)
        show(item, PREREQUISITE_FAILED, "%s failed to %s on %s: %s", item->label, verb_of(item),
             plan->node, report->text);
    else if (report->word == JOB_BLOCKED)
        show(item, PREREQUISITE_BLOCKED, "cannot %s %s: %s", verb_of(item), item->label,
             report->text);
    else if (item->job.retry_ms == 0) /* a retry keeps showing why the last try failed */
        show(item, PREREQUISITE_INSTALLING, "%.80s %s", report->text, item->label);
}
