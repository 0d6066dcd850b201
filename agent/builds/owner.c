#include "agent/builds/owner.h"

#include <dirent.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/builds/helper/os_results.h"
#include "agent/instance/instance_secret.h"
#include "agent/process/os_platform.h"
#include "agent/sys/os_clock.h"

#define SUBJECT "builds"
#define NAMES "workloads" /* beside the results: for each id, a link to its workload's name */
#define FIXED_ARGS 11
#define VISIBLE_MAX 5
#define OPTIONS_MAX (8 + VISIBLE_MAX + RESULT_DOWNLOADS_MAX + RESULT_SECRETS_MAX + DESIRED_ENV_MAX)
#define ARGS_MAX (FIXED_ARGS + 2 * OPTIONS_MAX + DESIRED_ARGS_MAX)

static void on_timer(uv_timer_t *timer);

/* ---- names for agentctl builds; they are optional, so errors are ignored ---- */

static void write_workload(const struct builder *builder, const struct plan_item *item)
{
    const char *state_dir = builder->self->config->state_dir;
    char path[PATH_MAX];

    if (results_path(state_dir, "", NULL, path))
        (void)mkdir(path, 0755);
    if (results_path(state_dir, NAMES, NULL, path))
        (void)mkdir(path, 0755);
    if (results_path(state_dir, NAMES, item->id, path) && symlink(item->workload, path) != 0)
        return;
}

void builder_read_workload(const struct builder *builder, const char *id,
                           char workload[NODE_NAME_MAX + 1])
{
    char path[PATH_MAX];
    ssize_t len = results_path(builder->self->config->state_dir, NAMES, id, path)
                      ? readlink(path, workload, NODE_NAME_MAX)
                      : -1;

    workload[len > 0 ? len : 0] = '\0';
}

static void forget_removed(const struct builder *builder)
{
    const char *state_dir = builder->self->config->state_dir;
    char path[PATH_MAX];
    DIR *dir = results_path(state_dir, NAMES, NULL, path) ? opendir(path) : NULL;
    const struct dirent *entry;

    if (dir == NULL)
        return;
    while ((entry = readdir(dir)) != NULL)
        if (results_id_is_valid(entry->d_name) && results_log(state_dir, entry->d_name, path) &&
            access(path, F_OK) != 0)
            (void)unlinkat(dirfd(dir), entry->d_name, 0);
    closedir(dir);
}

/* ---- jobs ---- */

/* Everything starts from the timer, so never within a step of the node or a job's callback. */
static void wake(struct builder *builder, mono_t at)
{
    mono_t now = os_clock_now();

    if (!mono_is_never(at))
        uv_timer_start(builder->timer, on_timer,
                       mono_reached(now, at) ? 0 : (uint64_t)mono_diff(at, now), 0);
}

static void on_line(void *context, const char *line)
{
    struct builder *builder = context;

    snprintf(builder->last_line, sizeof builder->last_line, "%s", line);
    plan_progress(&builder->plan, line);
    wake(builder, MONO_ZERO);
}

static void finish_job(struct builder *builder)
{
    const struct plan_item *item = builder->plan.running;

    plan_finish(&builder->plan, os_clock_now(), builder->last_line);
    if (item == NULL)
        return;
    if (item->shown.state == PREREQUISITE_MET)
        journal_report(builder->journal, EFFECT_INFO, SUBJECT, "%s %s in %.1f s",
                       item->is_download ? "downloaded" : "built", item->label,
                       (double)mono_diff(os_clock_now(), builder->started_at) / 1000);
    else
        journal_report(builder->journal, EFFECT_ERROR, SUBJECT, "%s", item->shown.reason);
}

static void on_done(void *context, const struct uv_job_result *result)
{
    struct builder *builder = context;

    builder->job = NULL;
    if (result->status != 0 || result->signal != 0)
        snprintf(builder->last_line, sizeof builder->last_line, "agent-build %s", result->why);
    if (!builder->pruning)
        finish_job(builder);
    else if (strcmp(builder->last_line, "ready") == 0)
        forget_removed(builder);
    else
        journal_report(builder->journal, EFFECT_WARNING, SUBJECT,
                       "old results were not removed: %.200s", builder->last_line);
    builder->pruning = false;
    wake(builder, MONO_ZERO);
}

static void run(struct builder *builder, const char *const *args)
{
    const struct uv_job_spec spec = {
        .args = args, .line = on_line, .done = on_done, .context = builder};
    struct err err;

    builder->last_line[0] = '\0';
    builder->started_at = os_clock_now();
    if (uv_job_start(builder->self->loop, &spec, &builder->job, &err) == ERR_NONE)
        return;
    snprintf(builder->last_line, sizeof builder->last_line, "cannot run %.100s: %.100s",
             builder->program, err.text);
    on_done(builder, &(struct uv_job_result){0});
}

static void start_job(struct builder *builder, struct plan_item *item)
{
    const struct config *config = builder->self->config;
    const struct text *words = &item->arguments;
    const char *args[ARGS_MAX + 1] = {builder->program,
                                      item->is_download ? "download" : "build",
                                      item->id,
                                      "--state",
                                      config->state_dir,
                                      "--run",
                                      config->run_dir,
                                      "--repository",
                                      builder->repo->path,
                                      "--path",
                                      config->workload_path};
    size_t count = FIXED_ARGS;
    char folders[2 * PATH_MAX];

    snprintf(folders, sizeof folders, "%s:%s", builder->results, config->workload_path);
    for (char *rest = folders, *folder; (folder = strsep(&rest, ":")) != NULL;)
        if (strstr(folder, "/tmp/") != NULL && count < FIXED_ARGS + 2 * VISIBLE_MAX) {
            args[count++] = "--visible"; /* the build has a private /tmp */
            args[count++] = folder;
        }
    for (size_t at = 0; at < words->size && count < ARGS_MAX; at += strlen(words->data + at) + 1)
        args[count++] = words->data + at;
    write_workload(builder, item);
    plan_start(&builder->plan, item);
    run(builder, args);
    for (size_t i = 0; builder->job != NULL && i < RESULT_SECRETS_MAX && item->secrets[i] != NULL;
         i++)
        if (uv_job_write(builder->job, item->secrets[i], strlen(item->secrets[i]) + 1) != ERR_NONE)
            uv_job_kill(builder->job, SIGTERM);
}

struct keeping {
    const struct plan *plan;
    struct text *keep;
};

/* A process that has outlived a Debian upgrade still uses the build for the former release. */
static void keep_former(void *context, const char *id, const struct result_info *info)
{
    const struct keeping *keeping = context;

    for (size_t i = 0; info->ready && i < keeping->plan->count; i++)
        if (strncmp(id, keeping->plan->items[i].id, strcspn(id, "-") + 1) == 0)
            text_put(keeping->keep, "%s,", id);
}

static void start_pruning(struct builder *builder)
{
    struct text keep = {0};

    results_list(builder->self->config->state_dir, keep_former,
                 &(struct keeping){&builder->plan, &keep});
    for (size_t i = 0; i < builder->plan.count; i++)
        text_put(&keep, "%s,", builder->plan.items[i].id);
    if (!keep.failed) {
        builder->plan.untidy = false;
        builder->pruning = true;
        run(builder, (const char *const[]){builder->program, "prune", "--state",
                                           builder->self->config->state_dir, "--keep",
                                           keep.size > 0 ? keep.data : ",", NULL});
    }
    text_free(&keep);
}

/* A step of the node may replace the items, so the search begins again after each event. */
static void send_changes(struct builder *builder)
{
    for (size_t i = 0; i < builder->plan.count;) {
        struct plan_item *item = &builder->plan.items[i++];
        const struct node_event event = {.type = NODE_PREREQUISITE, .prerequisite = item->shown};

        if (!item->unsent || item->unchecked)
            continue;
        item->unsent = false;
        queue_submit(builder->queue, &event);
        i = 0;
    }
}

static void on_timer(uv_timer_t *timer)
{
    struct builder *builder = timer->data;
    struct plan *plan = &builder->plan;
    struct plan_item *next;

    if (builder->pruning) /* a result that is found now may be about to be removed */
        return;
    for (size_t i = 0; i < plan->count; i++)
        if (plan->items[i].unchecked)
            plan_checked(plan, &plan->items[i],
                         results_read(builder->self->config->state_dir, plan->items[i].id, NULL));
    send_changes(builder);
    if (builder->timer == NULL || builder->job != NULL || uv_is_active((uv_handle_t *)timer))
        return;
    next = plan_next(plan, os_clock_now());
    if (next != NULL) {
        start_job(builder, next);
        wake(builder, MONO_ZERO);
    } else if (plan->may_prune && plan->untidy) {
        start_pruning(builder);
    } else {
        wake(builder, plan_deadline(plan));
    }
}

/* ---- interface ---- */

void builder_open(struct builder *builder)
{
    os_platform_read(&builder->platform);
    (void)results_path(builder->self->config->state_dir, "results", NULL, builder->results);
    builder->plan = (struct plan){
        .platform = &builder->platform, .node = builder->self->name, .results = builder->results};
}

/* The desired state may be freed before the job starts. */
static void open_secrets(struct builder *builder, struct plan_item *item,
                         const struct effect_result *needed)
{
    struct err err;

    for (size_t i = 0; i < needed->result->secret_count; i++)
        if (instance_secret_text(&builder->self->identity, needed->desired,
                                 needed->result->secrets[i], &item->secrets[i], &err) != ERR_NONE) {
            plan_refuse(&builder->plan, item, err.text);
            return;
        }
}

void builder_set(struct builder *builder, const struct effect_builds *needed)
{
    if (builder->timer == NULL && (builder->timer = malloc(sizeof *builder->timer)) != NULL) {
        uv_timer_init(builder->self->loop, builder->timer);
        builder->timer->data = builder;
    }
    if (builder->timer == NULL || plan_set(&builder->plan, needed) != ERR_NONE) {
        journal_report(builder->journal, EFFECT_ERROR, SUBJECT,
                       "nothing can be built until the next commit: %s", err_text(ERR_NOMEM));
        return;
    }
    for (size_t i = 0; i < needed->count; i++)
        open_secrets(builder, &builder->plan.items[i], &needed->items[i]);
    if (builder->job != NULL && !builder->pruning && builder->plan.running == NULL)
        uv_job_kill(builder->job, SIGTERM); /* a newer commit has replaced its result */
    wake(builder, MONO_ZERO);
}

static void on_timer_closed(uv_handle_t *timer)
{
    free(timer);
}

void builder_close(struct builder *builder)
{
    uv_job_close(builder->job, SIGTERM);
    if (builder->timer != NULL)
        uv_close((uv_handle_t *)builder->timer, on_timer_closed);
    plan_free(&builder->plan);
    builder->job = NULL;
    builder->timer = NULL;
    builder->pruning = false;
}
