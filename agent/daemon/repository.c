#include "agent/daemon/repository.h"

#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/types.h>
#include <unistd.h>

#include "agent/cluster/trust/trust.h"
#include "agent/deploy/git/os_git_leftovers.h"
#include "agent/runtime/task.h"
#include "agent/sys/os_file.h"

#define CHECK_BRANCH_MS 30000
#define TIDY_COMMITS 16 /* commits between runs of git_tidy */

static struct git_hooks hooks_of(const struct repository *repository)
{
    return (struct git_hooks){.agentctl = repository->agentctl, .socket = repository->socket};
}

static int repair_repo(void *context, const char *applied, struct err *err)
{
    const struct repository *repository = context;
    struct git_hooks hooks = hooks_of(repository);

    return git_repair(&repository->repo, &hooks,
                      applied[0] != '\0' ? applied : repository->persist->known.marks.good[0], err);
}

static void report_repair(void *context, const char *text)
{
    const struct repository *repository = context;

    journal_report(repository->journal, EFFECT_ERROR, "git", "%s", text);
}

/* Initializes the repository. ERR_IO can also mean that its first files are damaged, so repair
 * it. */
static int prepare_repo(const struct repository *repository, struct err *err)
{
    struct git_hooks hooks = hooks_of(repository);
    int rc = git_init_bare(&repository->repo, &hooks, err);

    (void)git_init_apps_folder(&repository->repo, NULL); /* an app's push reports its absence */
    return rc == ERR_IO ? git_repair(&repository->repo, &hooks,
                                     repository->persist->known.marks.good[0], err)
                        : rc;
}

struct prepare_job {
    struct repository *repository;
    int rc;
    struct err err;
};

static void run_prepare(void *value, struct store *store)
{
    struct prepare_job *p = value;

    (void)store;
    p->rc = prepare_repo(p->repository, &p->err);
}

static void on_prepared(void *value)
{
    struct prepare_job *p = value;

    if (p->rc != ERR_NONE)
        journal_report(p->repository->journal, EFFECT_ERROR, "git", "%s", p->err.text);
}

static int open_repo(struct repository *repository, struct err *err)
{
    const struct config *config = repository->self->config;
    const struct passwd *owner =
        config->repository.user != NULL ? getpwnam(config->repository.user) : NULL;

    if (config->repository.user != NULL && owner == NULL)
        return err_set(
            err, ERR_NOTFOUND,
            "repository.user: there is no user %s on this node. Create it, or remove the line",
            config->repository.user);
    repository->repo = (struct git_repo){.path = config->repository.path,
                                         .branch = config->repository.branch,
                                         .set_ids = owner != NULL && geteuid() == 0,
                                         .uid = owner != NULL ? owner->pw_uid : 0,
                                         .gid = owner != NULL ? owner->pw_gid : 0};
    snprintf(repository->socket, sizeof repository->socket, "%.4000s/agent.sock", config->run_dir);
    if (!repository->persist->restarted) { /* workloads run even without a repository */
        git_remove_all_leftovers(&repository->repo);
        if (prepare_repo(repository, err) != ERR_NONE)
            report_repair(repository, err->text);
        return ERR_NONE;
    }
    /* After a restart the repository exists, and lease renewal cannot wait for git. Check it as the
     * first job of the git thread. */
    return task_start(repository->git, run_prepare, on_prepared,
                      &(struct prepare_job){.repository = repository}, sizeof(struct prepare_job),
                      err);
}

static void on_bundle(void *context, int code, uint8_t *data, size_t size, const char *reason)
{
    struct repository *repository = context;

    uv_sync_bundle_done(repository->sync, code, (char *)data, size, reason);
}

static void request_bundle(void *context, node_id from, const char *have, const char *want)
{
    struct repository *repository = context;

    wire_fetch(repository->wire, from, have, want, on_bundle, repository);
}

/* ---- remotes ---- */

static void on_offered(void *context, enum offer_result result, const char *reason)
{
    struct repository *repository = context;

    remotes_take_result(&repository->remotes, result, reason);
}

static bool pulls(void *context)
{
    const struct repository *repository = context;

    return remotes_are_read_only(&repository->remotes);
}

static void on_remotes_idle(void *context)
{
    struct repository *repository = context;

    if (uv_sync_idle(repository->sync))
        repository->idle(repository->context);
}

static void list_outdated(void *context, struct outdated_members *members)
{
    const struct repository *repository = context;

    self_outdated(repository->self, members);
}

static void run_tidy(void *value, struct store *store)
{
    (void)store;
    (void)git_tidy(*(const struct git_repo *const *)value, NULL); /* retried after later commits */
}

/* Tidies the repository periodically: each push adds a pack, and git searches all packs. */
static void count_commit(struct repository *repository)
{
    const char *applied = uv_sync_applied(repository->sync);
    const struct git_repo *repo = &repository->repo;

    if (repository->self->stopping || strcmp(repository->tidied, applied) == 0)
        return;
    snprintf(repository->tidied, sizeof repository->tidied, "%s", applied);
    if (++repository->untidy >= TIDY_COMMITS &&
        task_start(repository->git, run_tidy, NULL, &repo, sizeof repo, NULL) == ERR_NONE)
        repository->untidy = 0;
}

static void on_idle(void *context, bool failed)
{
    struct repository *repository = context;

    repository->failed = failed;
    count_commit(repository);
    remotes_resume(&repository->remotes);
    repository->idle(repository->context);
}

static void post_event(void *context, const struct node_event *event)
{
    struct repository *repository = context;

    if (event->type == NODE_DESIRED)
        reseal_open(repository->self, event->desired.desired);
    if (event->type == NODE_DESIRED && !event->desired.is_older)
        remotes_note_head(&repository->remotes, event->desired.desired);
    queue_submit(repository->queue, event);
}

static int open_sync(struct repository *repository, struct err *err)
{
    struct uv_sync_config config = {.repo = &repository->repo,
                                    .git = repository->git,
                                    .store = repository->persist->store,
                                    .post = {.event = post_event, .context = repository},
                                    .ask = request_bundle,
                                    .idle = on_idle,
                                    .offered = on_offered,
                                    .mend = repair_repo,
                                    .mended = report_repair,
                                    .outdated = list_outdated,
                                    .pulls = pulls,
                                    .context = repository};

    return uv_sync_create(&config, &repository->sync, err);
}

int repository_open(struct repository *repository, struct err *err)
{
    int rc;

    repository->remotes = (struct remotes){.self = repository->self,
                                           .journal = repository->journal,
                                           .queue = repository->queue,
                                           .trust = repository->trust,
                                           .repo = &repository->repo,
                                           .idle = on_remotes_idle,
                                           .context = repository};
    rc = worker_create(repository->self->loop, NULL, &repository->git, err);
    if (rc != ERR_NONE)
        return rc;
    repository->wire->git = repository->git;
    repository->wire->repo = &repository->repo;
    rc = open_repo(repository, err);
    if (rc == ERR_NONE)
        rc = open_sync(repository, err);
    if (rc == ERR_NONE)
        remotes_open(&repository->remotes, repository->sync);
    return rc;
}

void repository_sync(struct repository *repository, bool remotes)
{
    if (remotes)
        remotes_poll(&repository->remotes);
    uv_sync_branch(repository->sync);
}

void repository_retry(struct repository *repository)
{
    if (repository->self->node == NULL || !repository->failed || !uv_sync_idle(repository->sync))
        return;
    repository->failed = false;
    uv_sync_branch(repository->sync);
}

struct branch_check {
    struct repository *repository;
    char head[COMMIT_TEXT + 2]; /* with its line break */
};

/* Git writes this file whenever it moves the branch, and reading it needs no process. */
static void read_branch_file(void *value, struct store *store)
{
    struct branch_check *check = value;
    const struct git_repo *repo = &check->repository->repo;
    char path[PATH_MAX];

    (void)store;
    if (os_path_format(path, NULL, "%s/refs/heads/%s", repo->path, repo->branch) == ERR_NONE)
        (void)os_file_read_into(AT_FDCWD, path, O_NOFOLLOW | O_NONBLOCK, check->head,
                                sizeof check->head);
    check->head[COMMIT_TEXT - 1] = '\0';
}

static void on_branch_read(void *value)
{
    const struct branch_check *check = value;
    struct repository *repository = check->repository;
    bool has_moved = check->head[0] != '\0' && strcmp(check->head, repository->checked) != 0;

    repository->check_at_ms = uv_now(repository->self->loop) + CHECK_BRANCH_MS;
    if (!has_moved || repository->self->stopping)
        return;
    memcpy(repository->checked, check->head, COMMIT_TEXT);
    if (strcmp(check->head, uv_sync_applied(repository->sync)) != 0)
        uv_sync_branch(repository->sync);
}

void repository_check_branch(struct repository *repository)
{
    const struct self *self = repository->self;
    struct branch_check check = {.repository = repository};
    bool is_due = uv_now(self->loop) >= repository->check_at_ms;

    if (!is_due || self->node == NULL || self->stopping)
        return;
    if (task_start(repository->git, read_branch_file, on_branch_read, &check, sizeof check, NULL) ==
        ERR_NONE)
        repository->check_at_ms = UINT64_MAX;
}
