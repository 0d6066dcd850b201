#include "agent/daemon/upgrade.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/daemon/os_notify.h"
#include "agent/runtime/task.h"
#include "agent/sys/os_child.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_program.h"
#include "proto/base/shorten.h"

#define PASS_MS 3000 /* a new program that runs this long after its start is healthy */
#define REPLY_MS 50  /* lets the reply reach the client before the exec */
#define CHECK_MS 10000
#define REAP_MS 1000

/* ---- the new program ---- */

static void run_close(void *value, struct store *store)
{
    const struct os_trial *trial = value;

    (void)store;
    for (size_t i = 0; i < trial->left_count; i++)
        close(trial->left[i]);
}

static void on_passed(uv_timer_t *timer)
{
    struct upgrade *u = timer->data;
    char text[EFFECT_TEXT_MAX];

    os_trial_pass();
    u->under_way = false;
    u->trial.state = OS_TRIAL_NONE;
    store_drop_backup(u->self->config->state_dir);
    /* Close on the git thread, because these closes are slow. If that fails, the descriptors stay
     * open until the process exits. */
    (void)task_start(u->repository->git, run_close, NULL, &u->trial, sizeof u->trial, NULL);
    snprintf(text, sizeof text, "upgraded from agentd %s to %s, %lld ms without supervision",
             u->trial.from, COVEY_VERSION, (long long)u->gap_ms);
    journal_note(u->journal, EFFECT_INFO, "node", text); /* the last one may have had this text */
}

static void on_reap(uv_timer_t *timer)
{
    struct upgrade *u = timer->data;

    os_trial_reap(&u->trial);
    if (u->trial.child_count == 0)
        uv_timer_stop(timer);
}

void upgrade_report_start(struct upgrade *u)
{
    uv_timer_init(u->self->loop, &u->timer);
    uv_timer_init(u->self->loop, &u->reap);
    u->timer.data = u->reap.data = u;
    uv_timer_start(&u->reap, on_reap, 0, REAP_MS);
    u->gap_ms = -1;
    if (u->trial.state == OS_TRIAL_RUNNING) {
        u->under_way = true;
        u->gap_ms = os_clock_now().ms - u->trial.began_us / 1000;
        uv_timer_start(&u->timer, on_passed, PASS_MS, 0);
    } else if (u->trial.state == OS_TRIAL_ROLLED_BACK) {
        shorten_format(u->failure, sizeof u->failure, "agentd %.31s %s; agentd %s runs again",
                       u->trial.from, u->trial.reason, COVEY_VERSION);
        journal_report(u->journal, EFFECT_ERROR, "node", "the upgrade failed: %s", u->failure);
    }
}

/* ---- the old program ---- */

static void on_exec(uv_timer_t *timer)
{
    struct upgrade *u = timer->data;
    int raw[UV_VIP_RAW_MAX];
    size_t count = uv_vip_raw_sockets(u->executor->vip, raw);
    struct err err;

    uv_instances_extras(u->executor->instances, false);
    uv_empty_clear(&u->executor->folders->empty); /* the exec would wait for these watches too */
    if (u->fd_page >= 0)
        os_notify_hand_on(u->fd_page, true);
    (void)os_trial_start(u->program, u->argv, COVEY_VERSION, raw, count, &err);
    if (u->fd_page >= 0)
        os_notify_hand_on(u->fd_page, false);
    uv_instances_extras(u->executor->instances, true);
    u->under_way = false;
    snprintf(u->failure, sizeof u->failure, "%s", err.text);
    journal_report(u->journal, EFFECT_ERROR, "node", "the upgrade failed: %s", err.text);
}

struct upgrade_job {
    struct upgrade *upgrade;
    void (*done)(void *context, int code, const char *text);
    void *context;
    char applied[COMMIT_TEXT];
    char unchecked[COMMIT_TEXT]; /* a commit that a downgrade could not parse; "": none */
    int rc;
    struct err err;
};

static void finish_request(void *value)
{
    struct upgrade_job *job = value;
    struct upgrade *u = job->upgrade;
    char text[sizeof u->program + 16];

    u->under_way = job->rc == ERR_NONE;
    if (u->under_way) {
        snprintf(text, sizeof text, "becomes %s", u->program);
        uv_timer_start(&u->timer, on_exec, REPLY_MS, 0);
    }
    job->done(job->context, job->rc, u->under_way ? text : job->err.text);
}

/* Runs on the store's thread, after all pending writes. */
static void run_backup(void *value, struct store *store)
{
    struct upgrade_job *job = value;

    job->rc = persist_write_backlog(job->upgrade->persist, store, &job->err);
    if (job->rc == ERR_NONE)
        job->rc = store_backup(store, job->upgrade->self->config->state_dir, &job->err);
}

/* Checks that the program is not too old, and knows every field of the applied commit and of the
 * branch. */
static int check_version(struct upgrade_job *job, struct err *err)
{
    const struct git_repo *repo = &job->upgrade->repository->repo;
    char head[COMMIT_TEXT] = "", version[VERSIONS_TEXT_MAX];
    const char *const commits[] = {job->applied, head};
    int rc = os_program_read_version(job->upgrade->program, version, sizeof version, err);

    if (rc != ERR_NONE)
        return rc;
    if (versions_schema(version) < SCHEMA_CURRENT) {
        (void)git_head(repo, head, NULL); /* the branch may have no commit */
        for (size_t i = 0; i < 2 && rc == ERR_NONE; i++) {
            struct desired *desired = git_load_desired(repo, commits[i]);

            if (desired == NULL && commits[i][0] != '\0')
                memcpy(job->unchecked, commits[i], COMMIT_TEXT);
            rc = versions_check_downgrade(desired, version, err);
            desired_free(desired);
        }
    }
    return rc;
}

/* Runs on the git thread. Checks that the new program supports rollback, runs on this machine and
 * accepts the configuration and the documents. */
static void run_check(void *value, struct store *store)
{
    struct upgrade_job *job = value;
    const char *program = job->upgrade->program;
    const char *argv[] = {program, "--config", job->upgrade->config_path, "--check", NULL};
    const struct child_spec spec = {.argv = argv, .output_max = 65536, .timeout_ms = CHECK_MS};
    struct child_result result;

    (void)store;
    job->rc = os_program_check_owner(program, &job->err);
    if (job->rc == ERR_NONE)
        job->rc = os_trial_check(program, &job->err);
    if (job->rc == ERR_NONE)
        job->rc = child_run(&spec, &result, &job->err);
    if (job->rc != ERR_NONE)
        return;
    if (result.status != 0)
        job->rc = child_failed(&result, ERR_INVALID, &job->err, program);
    child_result_free(&result);
    if (job->rc == ERR_NONE)
        job->rc = check_version(job, &job->err);
}

static void on_checked(void *value)
{
    struct upgrade_job *job = value;
    struct upgrade *u = job->upgrade;

    if (job->rc == ERR_NONE && job->unchecked[0] != '\0')
        journal_report(u->journal, EFFECT_WARNING, "node",
                       "the downgrade goes on without its check of commit %.10s, which cannot be "
                       "parsed, so look at agentctl status afterwards",
                       job->unchecked);
    journal_flush(u->journal);
    if (job->rc == ERR_NONE)
        job->rc =
            task_start(u->persist->store, run_backup, finish_request, job, sizeof *job, &job->err);
    if (job->rc != ERR_NONE)
        finish_request(job);
}

void upgrade_own_program(char path[4096])
{
    static const char deleted[] = " (deleted)";
    ssize_t n = readlink("/proc/self/exe", path, 4095);
    size_t len = n > 0 ? (size_t)n : 0;

    path[len] = '\0';
    if (len > sizeof deleted && strcmp(path + len - (sizeof deleted - 1), deleted) == 0)
        path[len - (sizeof deleted - 1)] = '\0';
}

void upgrade_begin(struct upgrade *upgrade, const char *program,
                   void (*done)(void *context, int code, const char *text), void *context)
{
    struct upgrade_job job = {.upgrade = upgrade, .done = done, .context = context};

    assert(!upgrade->under_way);
    if (program != NULL)
        snprintf(upgrade->program, sizeof upgrade->program, "%s", program);
    else
        upgrade_own_program(upgrade->program);
    snprintf(job.applied, sizeof job.applied, "%s", uv_sync_applied(upgrade->repository->sync));
    upgrade->under_way = true;
    upgrade->failure[0] = '\0';
    job.rc =
        task_start(upgrade->repository->git, run_check, on_checked, &job, sizeof job, &job.err);
    if (job.rc != ERR_NONE)
        finish_request(&job);
}
