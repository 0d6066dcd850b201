#include "agent/data/uv_offsite_runner.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/core/node_troubles.h"
#include "agent/data/os_offsite.h"
#include "agent/desired/offsite.h"
#include "agent/desired/yaml/formats.h"
#include "agent/supervisor/instance/instance_secret.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_zone.h"
#include "proto/base/shorten.h"
#include "proto/base/trouble_subjects.h"
#include "proto/base/unicode.h"

#define OFFSITE_TIMEOUT_S 86400 /* of one attempt; the next one reuses what was uploaded */

enum offsite_trouble { TROUBLE_BACKUP, TROUBLE_SETUP, TROUBLE_DAMAGE, TROUBLE_RESTORE };

static const struct problem no_problem;

static void publish_trouble(struct offsite_runner *runner, enum offsite_trouble trouble,
                            const struct problem *problem)
{
    static const char *const subjects[] = {TROUBLE_OFFSITE_BACKUP, TROUBLE_OFFSITE_SETUP,
                                           "offsite/damage", "offsite/restore"};
    unsigned bit = 1U << trouble;

    if (problem->what[0] == '\0' && (runner->troubles & bit) == 0)
        return;
    runner->troubles = problem->what[0] != '\0' ? runner->troubles | bit : runner->troubles & ~bit;
    queue_problem(runner->queue, subjects[trouble], problem);
}

/* ---- who makes the backups ---- */

static bool is_sealed_to(const struct desired_secret *secret, const char *node)
{
    for (size_t i = 0; i < secret->recipient_count; i++)
        if (strcmp(secret->recipients[i].node, node) == 0)
            return true;
    return false;
}

/* A backup has only this node's keys, so it could not open a secret that leaves this node out. */
static void check_secrets(const struct desired *desired, const char *node, struct problem *flaw)
{
    for (size_t i = 0; i < desired->secret_count; i++) {
        const struct desired_secret *secret = &desired->secrets[i];

        if (is_sealed_to(secret, node))
            continue;
        problem_describe(flaw, "off-site backups cannot open the secret %.28s", secret->name);
        advice_set(&flaw->next, ": {}");
        advice_add_command(&flaw->next, "agentctl secret rotate %s --all --keep-values",
                           secret->file);
    }
}

/* Returns whether this node makes the backups, and describes a @flaw of the setup. */
static bool check_setup(const struct self *self, const struct desired *desired,
                        struct problem *flaw)
{
    struct status *status = self_status(self);
    bool is_here = false, is_anywhere = status == NULL;

    for (size_t i = 0; status != NULL && i < status->node_count; i++) {
        const struct status_node *node = &status->nodes[i];
        bool is_unknown = !node->self && node->keys.epoch == 0;

        if (!offsite_is_for(desired->offsite, node->name, node->keys.holder || is_unknown))
            continue;
        is_anywhere = true;
        is_here = is_here || node->self;
    }
    status_free(status);
    if (is_here) {
        check_secrets(desired, self->name, flaw);
    } else if (!is_anywhere) {
        problem_describe(
            flaw, "no off-site backup is made, because no member%s%.40s holds the cluster key",
            desired->offsite->node != NULL ? " named " : "",
            desired->offsite->node != NULL ? desired->offsite->node : "");
        advice_set(&flaw->next, ": see {}");
        advice_add_command(&flaw->next, "agentctl node list");
    }
    return is_here;
}

static uint64_t digest_settings(const struct desired *desired)
{
    const struct desired_offsite *offsite = desired->offsite;

    return hash64_mix(offsite_hash(offsite), desired_secret(desired, offsite->secret)->digest) | 1U;
}

static void read_results(struct offsite_runner *runner, const struct desired_offsite *offsite)
{
    const char *state_dir = runner->self->config->state_dir;

    runner->schedule.last = os_offsite_read_last(state_dir, offsite->repository);
    runner->schedule.proven = os_offsite_read_proven(state_dir);
}

static void set_problem(struct offsite_runner *runner, const char *problem)
{
    char *text = runner->problem;
    struct problem failure;

    shorten_format(text, sizeof runner->problem, "%s%s",
                   problem[0] != '\0' ? "off-site backup: " : "", problem);
    utf8_repair(text);
    if (text[0] == '\0')
        return;
    runner->schedule.proven = 0;
    problem_describe(&failure, "%s", text);
    publish_trouble(runner, TROUBLE_BACKUP, &failure);
}

static void cancel_job(struct offsite_runner *runner)
{
    if (runner->job.is_running)
        agent_job_cancel(job_table_next(runner->table, NULL, AGENT_JOB_OFFSITE_BACKUP, NULL),
                         "the settings have changed");
    else
        job_queue_end(&runner->jobs->queue, &runner->job);
}

static void follow_settings(struct offsite_runner *runner, const struct desired *desired)
{
    const struct desired_offsite *offsite = desired->offsite;
    uint64_t digest = digest_settings(desired);
    bool is_first = runner->schedule.settings == 0;
    char rule[OS_ZONE_TEXT], problem[ERR_TEXT_MAX + 2];

    if (digest == runner->schedule.settings)
        return;
    if (runner->schedule.backup.running) {
        cancel_job(runner);
        return;
    }
    runner->schedule =
        (struct offsite_schedule){.settings = digest, .plan.since = os_clock_wall_ms() / 1000};
    read_results(runner, offsite);
    /* Otherwise the status would be "All good" from a restart until the next attempt fails. */
    if (is_first &&
        os_offsite_read_problem(runner->self->config->state_dir, problem, sizeof problem))
        set_problem(runner, problem);
    (void)cron_parse(offsite->schedule, &runner->schedule.plan.schedule,
                     NULL); /* it was validated */
    if (offsite->time_zone != NULL && os_zone_rule(offsite->time_zone, rule, NULL) == ERR_NONE)
        (void)cron_zone_parse(rule, &runner->schedule.plan.zone, NULL); /* else UTC */
}

/* ---- one attempt ---- */

void offsite_runner_report(struct offsite_runner *runner, const char *problem)
{
    const struct desired *desired = node_desired(runner->self->node);

    if (desired == NULL || desired->offsite == NULL)
        return;
    read_results(runner, desired->offsite);
    set_problem(runner, problem);
    if (!runner->schedule.backup.running)
        backup_note_request(&runner->schedule.backup);
    if (problem[0] != '\0')
        return;
    runner->schedule.backup.failures = runner->schedule.backup.delays =
        0; /* a user's backup ends the retries too */
    publish_trouble(runner, TROUBLE_BACKUP, &no_problem);
    journal_note(runner->journal, EFFECT_INFO, "offsite", "the off-site backup is complete");
}

/* The process has ended without a word, so it has not stored its problem either. */
static void report_exit(struct offsite_runner *runner, const struct uv_job_result *result)
{
    char problem[VALUE_REASON_MAX];

    if (result->status < 0)
        snprintf(problem, sizeof problem, "agentctl %s", result->why);
    else
        snprintf(problem, sizeof problem, "it %s. Run agentctl offsite backup to see why",
                 result->timed_out ? "took more than a day" : result->why);
    /* The event loop must not wait for the disk. */
    (void)os_offsite_write_problem(runner->self->config->state_dir, problem, OS_VOLATILE, NULL);
    set_problem(runner, problem);
}

static void on_backup_ended(void *context, struct agent_job *job)
{
    struct offsite_runner *runner = context;
    bool succeeded = job->err.code == ERR_NONE;

    job_queue_end(&runner->jobs->queue, &runner->job);
    if (succeeded || job->has_reported_error)
        offsite_runner_report(runner, job->err.text);
    else if (!job->is_cancelled)
        report_exit(runner, &job->exit);
    backup_end(&runner->schedule.backup, &runner->schedule.plan, succeeded, os_clock_now());
}

static void start_job(void *context, struct queued_job *job)
{
    struct offsite_runner *runner = context;
    const struct agent_job_spec spec = {
        AGENT_JOB_OFFSITE_BACKUP, "",     json_object(),
        on_backup_ended,          runner, .timeout_ms = OFFSITE_TIMEOUT_S * 1000LL};

    job_queue_begin(&runner->jobs->queue, job, JOB_OFFSITE, os_clock_now());
    backup_begin(&runner->schedule.backup, NODE_NONE, os_clock_wall_ms() / 1000);
    if (job_table_start(runner->table, &spec, NULL) != NULL)
        return;
    job_queue_end(&runner->jobs->queue, job);
    backup_end(&runner->schedule.backup, &runner->schedule.plan, false, os_clock_now());
}

/* Only this node takes @command, and the reader may have asked another one for the status. */
static void advise(const struct offsite_runner *runner, const char *words, const char *command,
                   struct problem *problem)
{
    advice_set(&problem->next, "%s", words);
    advice_add_command(&problem->next, "ssh covey@%s.local offsite %s", runner->self->name,
                       command);
}

static void report_repository(struct offsite_runner *runner, bool is_overdue)
{
    enum offsite_damage damage = os_offsite_read_damage(runner->self->config->state_dir);
    struct problem backup = {0}, snapshots = {0};

    if (damage == OFFSITE_MENDING) {
        problem_describe(&backup, "the off-site repository is damaged");
        advise(runner, "The next backup repairs it, or now: {}", "backup --repair", &backup);
    } else if (is_overdue) {
        problem_describe(&backup, "the off-site backup is overdue");
        advise(runner, ": see {}", "list", &backup);
    }
    if (damage == OFFSITE_LACKING) {
        problem_describe(
            &snapshots,
            "some off-site snapshots lack files that no Pi has, so none is thinned out");
        advise(runner, "To delete those: {}", "remove damaged", &snapshots);
    }
    if (runner->problem[0] == '\0')
        publish_trouble(runner, TROUBLE_BACKUP, &backup);
    publish_trouble(runner, TROUBLE_DAMAGE, &snapshots);
}

static void follow_schedule(struct offsite_runner *runner)
{
    struct offsite_schedule *schedule = &runner->schedule;
    int64_t wall = os_clock_wall_ms() / 1000;
    bool is_due;

    report_repository(runner, wall > backup_overdue_at(&schedule->plan, schedule->last));
    schedule->plan.obstacles = node_obstacles(runner->self->node);
    is_due = offsite_schedule_step(schedule, os_clock_now(), wall) && !runner->request.is_running &&
             access(OFFSITE_RESTIC, X_OK) == 0; /* else it is being installed */
    runner->jobs->owners[JOB_OFFSITE] = (struct job_owner){start_job, NULL, runner};
    job_queue_set_due(&runner->jobs->queue, &runner->job, JOB_OFFSITE, is_due, os_clock_now());
}

/* ---- commands, and the stored request ---- */

static void on_request_ended(void *context, struct agent_job *job)
{
    struct offsite_runner *runner = context;

    job_queue_end(&runner->jobs->queue, &runner->request);
    if (job->exit.signal != 0 || job->exit.status < 0) {
        dprintf(job->files[AGENT_JOB_MESSAGES], "agentctl %s. Run this again\n", job->exit.why);
        job->exit.status = err_exit_status(ERR_IO);
    }
    offsite_runner_check(runner); /* the client may ask for the status next */
}

static struct agent_job_spec specify_request(struct offsite_runner *runner, json_t *request)
{
    return (struct agent_job_spec){AGENT_JOB_OFFSITE, "",     request,
                                   on_request_ended,  runner, .keeps_output = true};
}

/* In the queue, @job counts as pending work. It may be NULL. */
static void enter_queue(struct offsite_runner *runner, const struct agent_job *job)
{
    if (agent_job_is_running(job))
        job_queue_begin(&runner->jobs->queue, &runner->request, JOB_OFFSITE_NOW, os_clock_now());
}

const struct agent_job *offsite_runner_submit(struct offsite_runner *runner, json_t *request,
                                              struct err *err)
{
    struct agent_job_spec spec = specify_request(runner, request);
    const struct agent_job *job;

    spec.is_secret = true;
    job = job_table_start(runner->table, &spec, err);
    enter_queue(runner, job);
    return job;
}

static void follow_stored_request(struct offsite_runner *runner)
{
    static const struct problem unfinished = {
        .what = "the restore from the off-site backup is not finished",
        .next = {"It goes on by itself: see {}", {"agentctl events"}}};
    bool is_stored =
        !runner->self->replaced && os_offsite_has_request(runner->self->config->state_dir);

    if (is_stored) {
        const struct agent_job_spec spec =
            specify_request(runner, json_pack("{s:s}", "verb", "resume"));

        enter_queue(runner,
                    job_table_resume(runner->table, &spec, JOB_RETRY_MS, JOB_FAILED_MAX_MS));
    }
    publish_trouble(runner, TROUBLE_RESTORE, is_stored ? &unfinished : &no_problem);
}

void offsite_runner_check(struct offsite_runner *runner)
{
    const struct self *self = runner->self;
    const struct desired *desired = self->node != NULL ? node_desired(self->node) : NULL;
    struct problem flaw = {0};

    if (desired == NULL || self->stopping)
        return;
    follow_stored_request(runner);
    if (desired->offsite != NULL && !self->replaced && check_setup(self, desired, &flaw)) {
        follow_settings(runner, desired);
        follow_schedule(runner);
    } else {
        cancel_job(runner);
        runner->schedule.settings = 0;
        runner->problem[0] = '\0';
        publish_trouble(runner, TROUBLE_BACKUP, &no_problem);
        publish_trouble(runner, TROUBLE_DAMAGE, &no_problem);
    }
    publish_trouble(runner, TROUBLE_SETUP, &flaw);
}

/* ---- the settings, for agentctl ---- */

static json_t *open_secret(const struct self *self, const struct desired *desired, struct err *err)
{
    const struct desired_secret *secret = offsite_find_secret(desired);
    json_t *values = json_object();

    for (size_t i = 0; secret != NULL && i < secret->data.count; i++) {
        const char *key = secret->data.pairs[i].name;
        char reference[PATH_MAX];
        char *value = NULL;
        int rc = os_path_format(reference, err, "${secret:%s/%s}", secret->name, key);

        if (rc == ERR_NONE)
            rc = instance_secret_text(&self->identity, desired, reference, &value, err);
        if (rc == ERR_NONE && json_object_set_new(values, key, json_string(value)) != 0)
            rc = err_set(err, ERR_INVALID, "%s of the secret %s is not UTF-8 text: seal it again",
                         key, secret->name);
        instance_secret_free(value);
        if (rc != ERR_NONE) {
            json_decref(values);
            return NULL;
        }
    }
    return values;
}

json_t *offsite_runner_settings(const struct offsite_runner *runner, bool is_optional,
                                struct err *err)
{
    const struct desired *desired = node_desired(runner->self->node);
    const struct desired_offsite *offsite = desired != NULL ? desired->offsite : NULL;
    bool needs_secret = offsite != NULL || (is_optional && desired != NULL);
    json_t *secret = needs_secret ? open_secret(runner->self, desired, err) : NULL;
    uint64_t rate = 0;

    if (offsite == NULL)
        err_set(err, ERR_NOTFOUND,
                "the applied cluster.yaml has no spec.offsite: see agentctl explain "
                "Cluster.spec.offsite");
    if (secret == NULL && !is_optional)
        return NULL;
    if (offsite != NULL && offsite->max_rate != NULL)
        rate = schema_value(&format_memory, offsite->max_rate);
    err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return json_pack("{s:s, s:s, s:s, s:o, s:I, s:s, s:s, s:o}", "apiVersion", "covey.dev/v1",
                     "kind", "Offsite", "repository", offsite != NULL ? offsite->repository : "",
                     "secret", secret != NULL ? secret : json_object(), "maxRate", (json_int_t)rate,
                     "stateDir", runner->self->config->state_dir, "problem", runner->problem,
                     "digest",
                     json_sprintf("%" PRIx64, offsite != NULL ? digest_settings(desired) : 0));
}
