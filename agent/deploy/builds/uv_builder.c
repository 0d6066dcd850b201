#include "agent/deploy/builds/uv_builder.h"

#include <dirent.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/core/node.h"
#include "agent/deploy/builds/helper/os_results.h"
#include "agent/deploy/builds/uv_logins.h"
#include "agent/supervisor/instance/instance_secret.h"
#include "agent/supervisor/process/os_platform.h"
#include "agent/sys/os_clock.h"

#define SUBJECT "builds"
#define NAMES "workloads" /* beside the results: for each id, a link to its workload's name */
#define FIXED_ARGS 11
#define VISIBLE_MAX 5
#define OPTIONS_MAX                                                                                \
    (13 + VISIBLE_MAX + RESULT_DOWNLOADS_MAX + RESULT_SECRETS_MAX + RESULT_BASES_MAX +             \
     DESIRED_ENV_MAX)
#define ARGS_MAX (FIXED_ARGS + 2 * OPTIONS_MAX + DESIRED_ARGS_MAX)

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

static void on_report(void *context, const struct job_report *report)
{
    struct builder *builder = context;
    const struct plan_item *item = (const struct plan_item *)report->job;

    plan_take_report(&builder->plan, report);
    if (report->word == JOB_READY)
        journal_report(builder->journal, EFFECT_INFO, SUBJECT, "%s %s in %.1f s",
                       item->job.kind == JOB_DOWNLOAD ? "downloaded" : "built", item->label,
                       (double)mono_diff(os_clock_now(), item->started) / 1000);
    else if (report->word != JOB_PROGRESS)
        journal_report(builder->journal, EFFECT_ERROR, SUBJECT, "%s", item->shown.reason);
}

/* A pull gets only the login for its registry. The first of its arguments is its --image. */
static char *open_logins(const struct builder *builder, const struct plan_item *item)
{
    if (!item->is_image)
        return NULL;
    if (item->job.kind == JOB_BUILD)
        return logins_open_all(builder->self);
    return logins_open_one(builder->self, item->arguments.data + sizeof "--image");
}

static void write_secret(struct uv_job *process, const char *secret)
{
    if (process != NULL && secret != NULL &&
        uv_job_write(process, secret, strlen(secret) + 1) != ERR_NONE)
        uv_job_kill(process, SIGTERM);
}

static void start_job(void *context, struct queued_job *job)
{
    struct builder *builder = context;
    struct plan_item *item = (struct plan_item *)job;
    const struct config *config = builder->self->config;
    const struct text *words = &item->arguments;
    const char *fetching = item->is_image ? "pull" : "download";
    const char *args[ARGS_MAX + 1] = {builder->program,
                                      job->kind == JOB_BUILD ? "build" : fetching,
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
    char folders[2 * PATH_MAX], *logins;
    struct uv_job *process;
    struct err err;
    int peer = -1;

    if (job->kind == JOB_BUILD &&
        builder->admit(builder->admit_context, item->app, item->is_image, &err) != ERR_NONE) {
        plan_refuse(&builder->plan, item, err.text);
        return;
    }
    if (item->is_image) {
        args[count++] = "--program";
        args[count++] = builder->layers_program;
        /* Nothing proves what a peer sends, and such a Pi runs no code on a peer's word. */
        if (!git_is_strict(builder->repo))
            peer = builder->ask_peers(builder->peers_context, item);
    }
    logins = open_logins(builder, item);
    if (logins != NULL) {
        args[count++] = "--logins";
        args[count++] = "input";
    }
    if (peer >= 0) {
        args[count++] = "--peers";
        args[count++] = "ask";
    }
    snprintf(folders, sizeof folders, "%s", config->workload_path);
    for (char *rest = folders, *folder; (folder = strsep(&rest, ":")) != NULL;)
        if (strstr(folder, "/tmp/") != NULL && count < FIXED_ARGS + 2 * VISIBLE_MAX) {
            args[count++] = "--visible"; /* the build has a private /tmp */
            args[count++] = folder;
        }
    for (size_t at = 0; at < words->size && count < ARGS_MAX; at += strlen(words->data + at) + 1)
        args[count++] = words->data + at;
    write_workload(builder, item);
    plan_start(&builder->plan, item);
    item->awaits_peer = peer >= 0;
    item->started = os_clock_now();
    process = uv_jobs_spawn_with_file(builder->jobs, job, args, peer);
    if (peer >= 0)
        close(peer);
    for (size_t i = 0; i < RESULT_SECRETS_MAX; i++)
        write_secret(process, item->secrets[i]);
    write_secret(process, logins);
    instance_secret_free(logins);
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

/* A stopped app counts too. Pruning waits for each verdict, so no failed image is listed. */
static void list_images(const struct builder *builder, struct text *images)
{
    const struct desired *desired = node_desired(builder->self->node);
    char id[RESULT_ID_MAX];

    text_put(images, "%s", "");
    for (size_t i = 0; desired != NULL && i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];

        if (w->image == NULL)
            continue;
        result_format_id(w->image, &builder->platform, id);
        text_put(images, ",%s=%s", w->name, id);
    }
}

static void start_pruning(void *context, struct queued_job *job)
{
    struct builder *builder = context;
    const char *state_dir = builder->self->config->state_dir;
    struct text keep = {0}, images = {0};

    list_images(builder, &images);
    results_list(state_dir, keep_former, &(struct keeping){&builder->plan, &keep});
    for (size_t i = 0; i < builder->plan.count; i++)
        text_put(&keep, "%s,", builder->plan.items[i].id);
    if (!keep.failed && !images.failed)
        (void)uv_jobs_spawn(builder->jobs, job,
                            (const char *const[]){builder->program, "prune", "--state", state_dir,
                                                  "--keep", keep.size > 0 ? keep.data : ",",
                                                  "--images", images.data, NULL});
    job->is_pending = builder->plan.untidy = false;
    text_free(&keep);
    text_free(&images);
}

static void on_pruned(void *context, const struct job_report *report)
{
    const struct builder *builder = context;

    if (report->word == JOB_READY)
        forget_removed(builder);
    else
        journal_report(builder->journal, EFFECT_WARNING, SUBJECT,
                       "old results were not removed: %.200s", report->text);
}

static bool is_on_disk(void *context, const char *id)
{
    return results_read(((struct builder *)context)->self->config->state_dir, id, NULL);
}

/* A step of the node may replace the items. The next survey then sends the rest. */
static void survey(void *context, struct queued_job *job)
{
    struct builder *builder = context;

    plan_survey(&builder->plan, is_on_disk, builder);
    for (size_t i = 0; !job->is_pending && i < builder->plan.count; i++) {
        struct plan_item *item = &builder->plan.items[i];
        const struct node_event event = {.type = NODE_PREREQUISITE, .prerequisite = item->shown};

        if (!item->unsent)
            continue;
        item->unsent = false;
        queue_submit(builder->queue, &event);
    }
}

/* ---- interface ---- */

void builder_open(struct builder *builder)
{
    struct job_owner *owners = builder->jobs->owners;

    owners[JOB_SURVEY] = (struct job_owner){survey, NULL, builder};
    owners[JOB_DOWNLOAD] = owners[JOB_BUILD] = (struct job_owner){start_job, on_report, builder};
    owners[JOB_PRUNE] = (struct job_owner){start_pruning, on_pruned, builder};
    os_platform_read(&builder->platform);
    (void)results_path(builder->self->config->state_dir, "results", NULL, builder->results);
    builder->plan = (struct plan){&builder->jobs->queue, &builder->platform, builder->self->name,
                                  .results = builder->results};
    builder->registries = (struct registry_client){builder->self, builder->program,
                                                   .program = builder->layers_program};
}

void builder_close(struct builder *builder)
{
    registry_client_close(&builder->registries);
    plan_free(&builder->plan);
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
    if (plan_set(&builder->plan, needed) != ERR_NONE) {
        journal_report(builder->journal, EFFECT_ERROR, SUBJECT,
                       "nothing can be built until the next commit: %s", err_text(ERR_NOMEM));
        return;
    }
    for (size_t i = 0; i < needed->count; i++)
        open_secrets(builder, &builder->plan.items[i], &needed->items[i]);
    uv_jobs_wake(builder->jobs);
}
