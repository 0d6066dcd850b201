/* Verifies the copies on this node by a test restore, one at a time and at idle priority. The
 * newest copy of a folder is restored into a scratch folder as agentctl restore would do it,
 * and checked there. The result is stored beside the copies. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/data/copy/uv_copier_inside.h"
#include "agent/sys/os_clock.h"
#include "proto/base/shorten.h"

#define QUIET_FAILURES 5 /* attempts without a verdict before the status reports them */

enum verify_step {
    VERIFY_COPY,    /* compare the checksums, and stage the files */
    VERIFY_BEGIN,   /* move them to the scratch folder */
    VERIFY_RESTORE, /* run backup.restore on a dump */
    VERIFY_CHECK,   /* run SQLite's integrity check */
    VERIFY_HOOK,    /* run backup.verify */
    VERIFY_END,     /* remove the scratch folder, and store the verdict */
};

struct subject { /* a folder id with copies on this node */
    struct newest_copy copy;
    struct backup schedule;
    uint64_t attempted;              /* hash of the copy and the settings of the last attempt */
    uint64_t hooks;                  /* hash of the workload's hooks; 0: not read yet */
    bool is_outdated;                /* they have changed since the verdict */
    char obstacle[VALUE_REASON_MAX]; /* why that ended without a verdict; "": not reported */
    bool shows_short;                /* the status has its short history */
};

struct verifier {
    struct copier *copier;
    struct subject *subjects;
    size_t count;
    struct queued_job job;
    /* The rest is about the running verification. */
    struct copy_info copy;
    uint64_t settings; /* hash */
    enum verify_step step;
    struct copy_result result;
    struct copy_verdict verdict; /* time 0: there is none */
    struct copy_watcher watcher; /* of copier_verify_now */
};

static void run_step(struct verifier *v);

/* ---- the subjects ---- */

static struct subject *find_subject(const struct verifier *v, const struct copy_info *copy)
{
    for (struct subject *s = v->subjects; s < v->subjects + v->count; s++)
        if (strcmp(s->copy.info.name, copy->name) == 0 &&
            strcmp(s->copy.info.folder, copy->folder) == 0)
            return s;
    return NULL;
}

/* NULL: @name is k3s' data, or its workload is gone. */
static const struct desired_workload *find_workload(const struct copier *copier, const char *name)
{
    return data_instance_valid(name) ? copier_workload(copier, name) : NULL;
}

/* Whether @s has the copy that a restore of its name would take. */
static bool is_current(const struct verifier *v, const struct subject *s)
{
    const struct data_claim *claim = node_claim(v->copier->self->node, s->copy.info.name);
    char folder[DATA_FOLDER_TEXT];

    if (data_instance_valid(s->copy.info.name)) {
        data_folder_format(claim != NULL ? claim->folder : 0, folder);
        return strcmp(folder, s->copy.info.folder) == 0;
    }
    for (const struct subject *other = v->subjects; other < v->subjects + v->count; other++)
        if (strcmp(other->copy.info.name, s->copy.info.name) == 0 &&
            other->copy.info.time > s->copy.info.time)
            return false;
    return true;
}

/* That another system's programs load a dump says nothing about the server that runs. */
static bool can_verify(const struct verifier *v, const struct copy_info *copy, node_id node)
{
    return copy->kind != COPY_DUMP || node_has_system_of(v->copier->self->node, copy->name, node);
}

static bool is_newer_elsewhere(const struct verifier *v, const struct copy_info *copy)
{
    struct backup_holder *holders = NULL;
    bool found = false;
    size_t count = 0;
    node_id folder;

    if (node_id_parse(copy->folder, &folder) == ERR_NONE)
        holders = node_backup_holders(v->copier->self->node, folder.v, os_clock_now(), &count);
    for (size_t i = 0; i < count; i++)
        found = found || (holders[i].present && holders[i].newest > copy->time &&
                          can_verify(v, copy, holders[i].id) &&
                          !node_id_equal(holders[i].id, v->copier->self->identity.id));
    free(holders);
    return found;
}

/* The schedule on which @s is verified; NULL: it is not. */
static const char *find_schedule(const struct verifier *v, const struct subject *s)
{
    const struct desired_workload *w = find_workload(v->copier, s->copy.info.name);

    if (!is_current(v, s) || is_newer_elsewhere(v, &s->copy.info) ||
        !can_verify(v, &s->copy.info, v->copier->self->identity.id))
        return NULL;
    if (!data_instance_valid(s->copy.info.name))
        return DESIRED_VERIFY_SCHEDULE;
    return w != NULL && w->replicas > 0 ? w->backup.verify_schedule : NULL;
}

static uint64_t hash_hook(uint64_t hash, const struct desired_hook *hook)
{
    for (const char *const *word = hook->command; word != NULL && *word != NULL; word++)
        hash = hash64_mix(hash, hash64_string(*word));
    return hash64_mix(hash, hook->timeout_s);
}

static uint64_t hash_hooks(const struct desired_backup *backup)
{
    return hash_hook(hash_hook(backup->verify_restores, &backup->restore), &backup->verify);
}

/* It changes with everything in the manifest that may change the verdict. */
static uint64_t hash_settings(const struct copier *copier, const char *name)
{
    const struct desired_workload *w = find_workload(copier, name);

    return w != NULL ? hash64_mix(w->generation, hash_hooks(&w->backup)) : 0;
}

static uint64_t hash_attempt(const struct copier *copier, const struct copy_info *copy)
{
    return hash64_mix(hash_settings(copier, copy->name), hash64_string(copy->id));
}

static void report_part(const struct verifier *v, const char *subject, const struct subject *s)
{
    const char *name = s->copy.info.name;
    int workload_len = (int)strcspn(name, ".");
    struct problem problem;

    problem_describe(&problem, "in the backup of %.*s, %s", workload_len, name,
                     s->copy.verdict.problem + strlen(COPY_PARTIAL));
    advice_set(&problem.next, "The rest restores. Fix that in the database, then run {}.");
    advice_add_command(&problem.next, "agentctl data backup %.*s", workload_len, name);
    queue_problem(v->copier->queue, subject, &problem);
}

/* @s NULL: nothing is wrong with the copies of @name. */
static void report_trouble(const struct verifier *v, const char *name, const struct subject *s)
{
    char subject[INSTANCE_MAX + 8], text[ERR_TEXT_MAX] = "", what[VALUE_REASON_MAX];

    snprintf(subject, sizeof subject, "verify/%s", name);
    if (s != NULL && text_starts_with(s->copy.verdict.problem, COPY_PARTIAL)) {
        report_part(v, subject, s);
        return;
    }
    if (s != NULL && s->copy.verdict.problem[0] != '\0')
        shorten_format(text, sizeof text, "the backup of %s does not restore: %s", name,
                       s->copy.verdict.problem);
    else if (s != NULL && s->obstacle[0] != '\0')
        snprintf(text, sizeof text, "the backup of %.80s cannot be verified: %s", name,
                 s->obstacle);
    shorten_line(what, sizeof what, text);
    queue_trouble(v->copier->queue, subject, what);
}

/* Older releases know the subjects "backup/", and let them leave the cluster healthy. @s NULL: the
 * history of @name is not short. */
static void report_history(const struct verifier *v, const char *name, const struct subject *s)
{
    int64_t hours = s != NULL ? (s->copy.info.time - s->copy.short_since) / 3600 : 0;
    char subject[INSTANCE_MAX + 16], what[ERR_TEXT_MAX];

    snprintf(subject, sizeof subject, "backup/history/%s", name);
    snprintf(what, sizeof what, "the copies of %s reach back only %" PRId64 " %s: %s", name,
             hours < 48 ? hours : hours / 24, hours < 48 ? "hours" : "days",
             data_instance_valid(name)
                 ? "raise backup.maxSize, or lower keep, keepDaily or keepWeekly"
                 : "they fill a quarter of this disk, so they need a larger one");
    queue_trouble(v->copier->queue, subject, s != NULL ? what : NULL);
}

static bool has_short_history(const struct verifier *v, const struct subject *s)
{
    const struct desired_workload *w = find_workload(v->copier, s->copy.info.name);

    return s->copy.short_since != 0 && is_current(v, s) && !is_newer_elsewhere(v, &s->copy.info) &&
           (!data_instance_valid(s->copy.info.name) || (w != NULL && w->backup.schedule != NULL));
}

/* Reports on the one subject of @name that is verified, if there is one. */
static void report_name(const struct verifier *v, const char *name)
{
    const struct subject *found = NULL;

    for (const struct subject *s = v->subjects; s < v->subjects + v->count; s++)
        if (strcmp(s->copy.info.name, name) == 0 && find_schedule(v, s) != NULL)
            found = s;
    report_trouble(v, name, found);
}

void verifier_update(struct copier *copier, const struct newest_copy *copies, size_t count)
{
    struct subject *subjects = calloc(count + 1, sizeof *subjects);
    struct verifier *v = copier->verifier;
    struct verifier before;

    if (v == NULL && count > 0 && (v = copier->verifier = calloc(1, sizeof *v)) != NULL)
        v->copier = copier;
    if (v == NULL || subjects == NULL) {
        free(subjects);
        return;
    }
    for (size_t i = 0; i < count; i++) {
        const struct subject *known = find_subject(v, &copies[i].info);

        if (known != NULL)
            subjects[i] = *known;
        subjects[i].copy.info = copies[i].info;
        subjects[i].copy.short_since = copies[i].short_since;
        subjects[i].copy.asks_for_test = copies[i].asks_for_test;
        if (known == NULL) /* from now on the verdict in memory is the newer one */
            subjects[i].copy.verdict = copies[i].verdict;
    }
    before = *v;
    v->subjects = subjects;
    v->count = count;
    for (size_t i = 0; i < before.count; i++) {
        if (find_subject(v, &before.subjects[i].copy.info) != NULL)
            continue;
        report_trouble(v, before.subjects[i].copy.info.name, NULL);
        if (before.subjects[i].shows_short)
            report_history(v, before.subjects[i].copy.info.name, NULL);
    }
    free(before.subjects);
    verifier_check(copier);
}

/* ---- one verification ---- */

/* Only ERR_CORRUPT is about the copy. After any other error the verification is tried again. */
static void take_result(struct verifier *v, struct subject *s)
{
    const struct err *err = &v->result.err;
    /* An attempt that has read the whole copy is not repeated soon. */
    const struct backup_plan plan = {.stops = v->verdict.time != 0 || err->code == ERR_NOSPACE};

    backup_end(&s->schedule, &plan, err->code == ERR_NONE, os_clock_now());
    s->obstacle[0] = '\0';
    if (v->verdict.time != 0) {
        s->copy.verdict = v->verdict;
        s->is_outdated = false;
    } else if (plan.stops || s->schedule.failures > QUIET_FAILURES) {
        shorten_line(s->obstacle, sizeof s->obstacle, err->text);
    }
}

static void finish(struct verifier *v)
{
    struct subject *s = find_subject(v, &v->copy);
    const struct copy_watcher watcher = v->watcher;
    struct copy_result result = v->result;
    const struct desired_workload *w = find_workload(v->copier, v->copy.name);
    char subject[INSTANCE_MAX + 8], checks[BACKUP_CHECKS_TEXT];

    backup_describe_checks(w != NULL ? &w->backup : NULL, v->copy.kind == COPY_DUMP, checks);
    job_queue_end(&v->copier->background->queue, &v->job);
    if (s != NULL && s->schedule.running)
        take_result(v, s);
    snprintf(subject, sizeof subject, "app/%s", v->copy.name);
    if (result.err.code == ERR_NONE)
        journal_report(v->copier->journal, EFFECT_INFO, subject,
                       "the backup of %s is verified: %s restores. Checked: %s", v->copy.name,
                       v->copy.id, checks);
    else if (result.err.code == ERR_CORRUPT)
        err_wrap(&result.err, "the copy %s does not restore", v->copy.id);
    report_name(v, v->copy.name);
    memcpy(result.id, v->copy.id, sizeof result.id);
    if (watcher.done != NULL)
        watcher.done(watcher.context, &result);
}

static void on_step(void *context, const struct copy_result *result)
{
    struct verifier *v = context;

    if (v->step == VERIFY_END) {
        finish(v);
        return;
    }
    v->result.err = result->err;
    if (v->step == VERIFY_COPY && result->err.code == ERR_CORRUPT)
        err_set(&v->result.err, ERR_CORRUPT, "its files do not match their checksum");
    v->step = result->err.code == ERR_NONE ? v->step + 1 : VERIFY_END;
    run_step(v);
}

static int stage_copy(struct verifier *v, const struct copy_watcher *watcher, struct err *err)
{
    struct copy_request request = {.kind = COPY_STAGED_EXACT};
    node_id self = v->copier->self->identity.id;

    snprintf(request.name, sizeof request.name, VERIFY_STAGED "%.120s", v->copy.name);
    snprintf(request.source, sizeof request.source, "data/copies/%s/%s/%s", v->copy.name,
             v->copy.folder, v->copy.id);
    return copier_start(v->copier, self, self, &request, watcher, NULL, err);
}

static int store_verdict(struct verifier *v, const struct copy_watcher *watcher, struct err *err)
{
    const struct err *result = &v->result.err;
    size_t prefix = strlen(v->copier->self->name);
    char line[COPY_LINE_MAX];

    if (strncmp(result->text, v->copier->self->name, prefix) == 0 &&
        strncmp(result->text + prefix, ": ", 2) == 0) /* the status names the node */
        memmove(v->result.err.text, result->text + prefix + 2, strlen(result->text) - prefix - 1);
    if (result->code != ERR_NONE && result->code != ERR_CORRUPT)
        return copier_run(v->copier, "verify-end", v->copy.name, watcher, err);
    v->verdict.time = os_clock_wall_ms() / 1000;
    memcpy(v->verdict.id, v->copy.id, sizeof v->verdict.id);
    shorten_line(v->verdict.problem, sizeof v->verdict.problem,
                 result->code != ERR_NONE ? result->text : "");
    snprintf(line, sizeof line, "%s %s %" PRId64 " %s %s", v->copy.name, v->copy.folder,
             v->verdict.time, v->verdict.id, v->verdict.problem);
    return copier_run(v->copier, "verify-end", line, watcher, err);
}

static int start_step(struct verifier *v, struct err *err)
{
    const struct copy_watcher watcher = {.done = on_step, .context = v};
    const struct desired_workload *w = find_workload(v->copier, v->copy.name);
    bool is_dump = v->copy.kind == COPY_DUMP;
    bool restores = is_dump && w != NULL && w->backup.verify_restores;
    const char *name = v->copy.name;

    if (v->step == VERIFY_RESTORE && !restores)
        v->step = VERIFY_CHECK;
    if (v->step == VERIFY_HOOK && (w == NULL || w->backup.verify.command == NULL))
        v->step = VERIFY_END;
    switch (v->step) {
    case VERIFY_COPY:
        return stage_copy(v, &watcher, err);
    case VERIFY_BEGIN:
        return copier_run(v->copier, is_dump ? "verify-dump" : "verify-files", name, &watcher, err);
    case VERIFY_CHECK:
        return copier_run(v->copier, restores ? "verify-restored" : "verify-check", name, &watcher,
                          err);
    case VERIFY_RESTORE:
    case VERIFY_HOOK:
        return copier_test_hook(v->copier, name, v->step == VERIFY_HOOK, is_dump, &watcher, err);
    default:
        return store_verdict(v, &watcher, err);
    }
}

static void run_step(struct verifier *v)
{
    struct err err;

    if (start_step(v, &err) == ERR_NONE)
        return;
    if (v->step != VERIFY_END) {
        v->result.err = err;
        v->step = VERIFY_END;
        if (start_step(v, &err) == ERR_NONE)
            return;
    }
    finish(v); /* the next verification or start of the agent removes the scratch folder */
}

static void begin(struct verifier *v, struct subject *s, enum job_kind kind,
                  const struct copy_watcher *watcher)
{
    backup_begin(&s->schedule, v->copier->self->identity.id, os_clock_wall_ms() / 1000);
    s->attempted = hash_attempt(v->copier, &s->copy.info);
    job_queue_begin(&v->copier->background->queue, &v->job, kind, os_clock_now());
    v->copy = s->copy.info;
    v->settings = hash_settings(v->copier, v->copy.name);
    v->step = VERIFY_COPY;
    v->result = (struct copy_result){0};
    v->verdict = (struct copy_verdict){0};
    v->watcher = *watcher;
    run_step(v);
}

/* ---- the schedule ---- */

static bool awaits_test(const struct subject *s)
{
    return s->copy.asks_for_test && strcmp(s->copy.verdict.id, s->copy.info.id) != 0;
}

/* To the scheduler, a successful verification is like a copy. Changed hooks are tried at once, and
 * after a failure so is a new copy or any other change of the manifest. So is a dump that asks. */
static bool is_due(const struct verifier *v, struct subject *s)
{
    const struct desired_workload *w = find_workload(v->copier, s->copy.info.name);
    const struct copy_verdict *verdict = &s->copy.verdict;
    struct backup_holder self = {.id = v->copier->self->identity.id, .present = true};
    uint64_t hooks = w != NULL ? hash_hooks(&w->backup) : 0;
    const char *schedule = find_schedule(v, s);
    bool is_untested = awaits_test(s);
    struct backup_plan plan;

    if (schedule == NULL)
        return false;
    plan = node_backup_plan(v->copier->self->node, schedule, w != NULL ? w->backup.time_zone : NULL,
                            0);
    if (s->hooks != 0 && s->hooks != hooks) {
        s->is_outdated = true;
        s->schedule = (struct backup){0};
    }
    s->hooks = hooks;
    if (is_untested && s->attempted != hash_attempt(v->copier, &s->copy.info))
        s->schedule = (struct backup){0};
    if (verdict->problem[0] == '\0' && !s->is_outdated && !is_untested)
        self.newest = verdict->time;
    if (verdict->problem[0] != '\0' && s->attempted != hash_attempt(v->copier, &s->copy.info))
        s->schedule.retry_at = MONO_ZERO;
    return backup_step(&s->schedule, &plan, &self, 1, os_clock_now(), os_clock_wall_ms() / 1000) >=
           0;
}

static struct subject *find_due(const struct verifier *v)
{
    for (struct subject *s = v->subjects; s < v->subjects + v->count; s++)
        if (is_due(v, s))
            return s;
    return NULL;
}

static void start_scheduled(void *context, struct queued_job *job)
{
    struct verifier *v = context;
    struct subject *s = find_due(v);

    if (s != NULL)
        begin(v, s, JOB_VERIFY, &(struct copy_watcher){0});
    else
        job_queue_end(&v->copier->background->queue, job);
}

void verifier_check(struct copier *copier)
{
    struct verifier *v = copier->verifier;

    if (v == NULL || copier->self->stopping || copier->self->node == NULL ||
        node_desired(copier->self->node) == NULL)
        return;
    if (v->job.is_running && v->settings != hash_settings(copier, v->copy.name))
        copier_stop_test(copier, v->copy.name);
    for (struct subject *s = v->subjects; s < v->subjects + v->count; s++) {
        bool is_short = has_short_history(v, s);

        if (is_short || s->shows_short)
            report_history(v, s->copy.info.name, is_short ? s : NULL);
        s->shows_short = is_short;
        if (s->copy.verdict.problem[0] != '\0' || s->obstacle[0] != '\0')
            report_name(v, s->copy.info.name);
    }
    copier->background->owners[JOB_VERIFY] = (struct job_owner){start_scheduled, NULL, v};
    job_queue_set_due(&copier->background->queue, &v->job, JOB_VERIFY,
                      !v->job.is_running && find_due(v) != NULL, os_clock_now());
}

/* The verification that a new dump has asked for also serves the command that has made it. */
static bool may_join(const struct verifier *v, const struct subject *s)
{
    bool is_of_newest = find_subject(v, &v->copy) == s && strcmp(v->copy.id, s->copy.info.id) == 0;

    return v->job.is_running && v->watcher.done == NULL && is_of_newest && awaits_test(s);
}

int copier_verify_now(struct copier *copier, const char *name, const struct copy_watcher *watcher,
                      struct err *err)
{
    struct verifier *v = copier->verifier;

    if (copier_expects_copy(copier, name))
        return err_set(err, ERR_BUSY, "a newer copy of %s may be arriving", name);
    for (size_t i = 0; v != NULL && i < v->count; i++) {
        if (strcmp(v->subjects[i].copy.info.name, name) != 0 || !is_current(v, &v->subjects[i]))
            continue;
        if (!can_verify(v, &v->subjects[i].copy.info, copier->self->identity.id))
            return err_set(err, ERR_CONFLICT,
                           "%s has another system than the server, so it cannot verify a dump. For "
                           "a new one, run: agentctl data backup %s",
                           copier->self->name, name);
        if (may_join(v, &v->subjects[i])) {
            v->watcher = *watcher;
            return ERR_NONE;
        }
        if (v->job.is_running)
            return err_set(err, ERR_BUSY, "%s is being verified", v->copy.name);
        begin(v, &v->subjects[i], JOB_TRANSFER, watcher);
        return ERR_NONE;
    }
    return err_set(err, ERR_NOTFOUND, "%s has no copy of its present folder", copier->self->name);
}

bool copier_runs_hook(const struct copier *copier)
{
    return copier->restores != NULL ||
           (copier->verifier != NULL && copier->verifier->job.is_running);
}

void verifier_free(struct copier *copier)
{
    if (copier->verifier == NULL)
        return;
    job_queue_end(&copier->background->queue, &copier->verifier->job);
    free(copier->verifier->subjects);
    free(copier->verifier);
    copier->verifier = NULL;
}
