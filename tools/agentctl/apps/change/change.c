#include "tools/agentctl/apps/change/change.h"

#include <stdio.h>
#include <string.h>

#include "agent/desired/settings/settings.h"
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/apps/change/config_import.h"
#include "tools/agentctl/apps/change/file_sets.h"
#include "tools/agentctl/apps/change/regenerate.h"
#include "tools/agentctl/lib/app_revisions.h"
#include "tools/agentctl/lib/commit_files.h"
#include "tools/agentctl/repository/branch/os_precedence.h"
#include "tools/agentctl/repository/progress/verdict.h"

struct attempt {
    json_t *head;       /* the files of the branch; NULL: it has no commit */
    json_t *withdrawal; /* a proposal on top of .head that takes a failed push back; or NULL */
    json_t *base;       /* the files of that proposal, or else .head */
    json_t *files;      /* the changes to .base */
    json_t *proposal;
    json_t *done;
    struct desired *next;
};

static void free_attempt(struct attempt *attempt)
{
    json_decref(attempt->head);
    json_decref(attempt->withdrawal);
    json_decref(attempt->base);
    json_decref(attempt->files);
    json_decref(attempt->proposal);
    json_decref(attempt->done);
    desired_free(attempt->next);
    *attempt = (struct attempt){0};
}

static int fetch_files(const struct context *context, const char *revision, json_t **files,
                       struct err *err)
{
    char path[COMMIT_TEXT + 32];

    snprintf(path, sizeof path, "/v1/files?rev=%.40s", revision);
    return client_request(context, "GET", path, NULL, files, NULL, err);
}

static int check_parent(const json_t *proposal, const json_t *expected, struct err *err)
{
    char parent[COMMIT_TEXT];

    branch_read_parent(proposal, parent);
    return text_equals(parent, member_string(expected, "commit")) ? ERR_NONE
                                                                  : branch_report_moved(err);
}

struct last_change {
    enum { LAST_PASSED, LAST_OPEN, LAST_FAILED } state;
    char commit[COMMIT_TEXT], good[COMMIT_TEXT];
};

static int find_last_change(const struct context *context, const char *app,
                            struct last_change *last, struct err *err)
{
    json_t *status = NULL;
    const json_t *record, *candidate;
    int rc = branch_await_load(context, err);

    if (rc == ERR_NONE)
        rc = client_request(context, "GET", "/v1/status", NULL, &status, NULL, err);
    record = app_revisions_find(status, app);
    candidate = json_object_get(record, "candidate");
    snprintf(last->commit, sizeof last->commit, "%s", member_string(candidate, "commit"));
    snprintf(last->good, sizeof last->good, "%s", member_string(record, "good"));
    if (!json_is_object(candidate) || member_is(candidate, "state", "untried"))
        last->state = LAST_PASSED;
    else
        last->state = member_is(candidate, "state", "failed") ? LAST_FAILED : LAST_OPEN;
    json_decref(status);
    return rc;
}

/* ---- one tree ---- */

static int find_base(const struct context *context, const struct file_change *change,
                     struct attempt *attempt, struct err *err)
{
    /* Without its conversion, an app has its settings in another file. */
    bool may_unconvert = change->edit != NULL;
    const char *withdrawn;
    int rc = ERR_NONE;

    if (change->is_setting)
        rc =
            apps_propose_withdrawal(context, change->app, may_unconvert, &attempt->withdrawal, err);
    if (attempt->withdrawal == NULL) {
        attempt->base = json_incref(attempt->head);
        return rc;
    }
    withdrawn = member_string(attempt->withdrawal, "commit");
    rc = check_parent(attempt->withdrawal, attempt->head, err);
    return rc == ERR_NONE ? fetch_files(context, withdrawn, &attempt->base, err) : rc;
}

static int edit_base(const struct file_change *change, json_t *base, struct err *err)
{
    if (base == change->before)
        return ERR_NONE;
    if (change->edit != NULL)
        return change->edit(change->editor, base, err);
    if (file_sets_agree_in(change->before, base, change->files))
        return ERR_NONE;
    return err_set(err, ERR_CONFLICT,
                   "another commit has just changed the same files, so nothing was changed: try "
                   "again");
}

/* After an app has failed without its link, the branch lacks a login that is still in use. No
 * change of that server could run without it. */
static int keep_used_logins(const struct context *context, const struct file_change *change,
                            struct attempt *attempt, struct err *err)
{
    json_t *status = client_get(context, "/v1/status", err), *running = NULL, *app;
    struct desired *applied = NULL;
    int rc = status != NULL ? ERR_NONE : err->code;
    size_t i;

    json_array_foreach(json_object_get(status, "revisions"), i, app)
    {
        bool has_failed = member_is(json_object_get(app, "candidate"), "state", "failed");

        if (!has_failed || member_is(app, "app", change->app))
            continue;
        if (running == NULL)
            applied = fetch_desired(context, "/v1/files", &running, NULL);
        file_sets_keep_logins(running, applied, member_string(app, "app"), attempt->base,
                              attempt->files);
    }
    desired_free(applied);
    json_decref(running);
    json_decref(status);
    return rc;
}

static void write_message(const struct file_change *change, const struct attempt *attempt,
                          struct text *message)
{
    const char *subject = strstr(member_string(attempt->withdrawal, "text"), "\n\n");
    const char *inherited = subject != NULL ? strstr(subject + 2, "\n\n") : NULL;

    text_put(message, "%s\n\n%s", change->subject,
             change->trailers != NULL ? change->trailers : "");
    if (inherited != NULL) /* the trailers of the rollback say where the code is from */
        text_put(message, "%s", inherited + 2);
    else if (change->is_setting && file_sets_has_already(attempt->base, attempt->files))
        text_put(message, "Retry: %s\n", change->app);
    while (message->size > 0 && message->data[message->size - 1] == '\n')
        text_truncate(message, message->size - 1);
}

/* The withdrawal never reaches the branch: the proposal has its files, and takes its place. */
static int skip_withdrawal(struct attempt *attempt, struct err *err)
{
    const char *text = member_string(attempt->proposal, "text");
    const char *parent = strstr(text, member_string(attempt->base, "commit"));
    json_t *squashed =
        json_sprintf("%.*s%s%s", (int)(parent - text), text, member_string(attempt->head, "commit"),
                     parent + COMMIT_TEXT - 1);

    if (json_object_set_new(attempt->proposal, "text", squashed) != 0)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return ERR_NONE;
}

static int propose(const struct context *context, const struct file_change *change,
                   struct attempt *attempt, struct err *err)
{
    struct text message = {0};
    json_t *body;
    int rc;

    write_message(change, attempt, &message);
    body = json_pack("{s:O, s:s, s:O*}", "files", attempt->files, "subject",
                     message.failed ? NULL : message.data, "parent",
                     json_object_get(attempt->base, "commit"));
    text_free(&message);
    if (body == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    rc = client_post(context, "/v1/files", body, &attempt->proposal, err);
    if (rc == ERR_NONE)
        rc = check_parent(attempt->proposal, attempt->base, err);
    return rc == ERR_NONE && attempt->withdrawal != NULL ? skip_withdrawal(attempt, err) : rc;
}

static bool has_same_workloads(const struct desired *a, const struct desired *b, const char *app)
{
    for (const struct desired_workload *w = a->workloads; w < a->workloads + a->workload_count;
         w++) {
        const struct desired_workload *other = desired_workload(b, w->name);

        if (strcmp(w->app, app) == 0 && (other == NULL || other->digest != w->digest))
            return false;
    }
    return true;
}

/* A failed setting stays in the branch, because the next one may correct it. One that changes no
 * workload, such as a password, cannot. It would fail too, and yet its Route might stay applied.
 */
static int check_failed_setting(const struct context *context, const struct file_change *change,
                                const struct attempt *attempt, struct err *err)
{
    struct desired *branch = NULL, *running = NULL;
    struct last_change last;
    int rc;

    if (!change->is_for_routes || file_sets_has_already(attempt->base, attempt->files))
        return ERR_NONE;
    rc = find_last_change(context, change->app, &last, err);
    if (rc != ERR_NONE || last.state != LAST_FAILED || last.good[0] == '\0')
        return rc;
    running = fetch_desired(context, "/v1/files", NULL, err);
    rc = running != NULL ? parse_commit_files(attempt->head, &branch, err) : err->code;
    if (rc == ERR_NONE && running != NULL &&
        has_same_workloads(attempt->next, branch, change->app) &&
        !has_same_workloads(branch, running, change->app))
        rc =
            err_set(err, ERR_CONFLICT,
                    "the last change of %s has failed, and this one would fail with it, so nothing "
                    "was changed. First correct that change, or take it back: rollback %s",
                    change->app, change->app);
    desired_free(branch);
    desired_free(running);
    return rc;
}

static int prepare(const struct context *context, const struct file_change *change, bool warns,
                   struct attempt *attempt, struct err *err)
{
    int rc = find_base(context, change, attempt, err);

    if (rc == ERR_NONE)
        rc = edit_base(change, attempt->base, err);
    attempt->files = json_copy(change->files);
    if (rc == ERR_NONE && !change->has_manifest)
        rc = regenerate_for_variables(context, attempt->base, attempt->files, err);
    if (rc == ERR_NONE)
        config_import_remove_unused(attempt->base, attempt->files);
    if (rc == ERR_NONE)
        rc = keep_used_logins(context, change, attempt, err);
    if (rc == ERR_NONE)
        rc = apps_check_files(attempt->base, attempt->files, warns, &attempt->next, err);
    if (rc == ERR_NONE && attempt->withdrawal == NULL)
        rc = check_failed_setting(context, change, attempt, err);
    if (rc == ERR_NONE)
        rc = propose(context, change, attempt, err);
    if (rc == ERR_TIMEOUT || rc == ERR_UNREACHABLE)
        err_wrap(err, "nothing was changed");
    return rc;
}

static int attempt_commit(const struct context *context, struct file_change *change, bool is_first,
                          bool warns, struct attempt *attempt, struct err *err)
{
    int rc;

    if (is_first)
        attempt->head = json_incref(change->before);
    else if (fetch_files(context, "branch", &attempt->head, err) != ERR_NONE)
        return err_wrap(err, "nothing was changed");
    else /* whether a push is pending depends on the new head */
        (void)branch_await_load(context, NULL);
    rc = prepare(context, change, warns && is_first, attempt, err);
    return rc == ERR_NONE ? branch_move(context, attempt->proposal, &attempt->done, err) : rc;
}

/* Leaves the last @attempt to the caller. */
static int make_commit(const struct context *context, struct file_change *change, bool warns,
                       struct attempt *attempt, struct err *err)
{
    const struct context patient = branch_extend_timeout(context);
    struct precedence precedence = {0};
    int rc = BRANCH_MOVED;

    for (int tries = 0; rc == BRANCH_MOVED && tries < APP_COMMIT_TRIES_MAX; tries++) {
        free_attempt(attempt);
        precedence_begin_attempt(context, &precedence);
        rc = attempt_commit(&patient, change, tries == 0, warns, attempt, err);
    }
    precedence_end(&precedence);
    change->is_committed = rc == ERR_NONE;
    return rc;
}

int change_commit(const struct context *context, struct file_change *change, json_t **done,
                  struct err *err)
{
    struct attempt attempt = {0};
    int rc = make_commit(context, change, false, &attempt, err);

    *done = json_incref(attempt.done);
    free_attempt(&attempt);
    return rc == ERR_NONE ? branch_await_start(context, member_string(*done, "commit"), err) : rc;
}

/* ---- a command that is typed again ---- */

static int follow_last_change(const struct context *context, const char *app,
                              const struct last_change *last)
{
    fprintf(stderr, VERDICT_PREFIX "the repository has that already, and %s is not finished yet\n",
            app);
    return apps_await_commit(context, last->commit, app);
}

int change_await_open(const struct context *context, const char *app, bool *was_open)
{
    struct last_change last;
    struct err err;

    if (find_last_change(context, app, &last, &err) != ERR_NONE)
        return fail(&err);
    if (last.state != LAST_OPEN)
        return 0;
    *was_open = true;
    return follow_last_change(context, app, &last);
}

static bool has_manifest(const json_t *commit, const char *app)
{
    char path[DESIRED_PATH_MAX];

    generated_path(app, path);
    return json_object_get(json_object_get(commit, "files"), path) != NULL;
}

/* A later push may be open or have failed, although the settings have passed. Those from before an
 * app's first push have passed with nothing to run, which does not count. */
static int find_last_setting(const struct context *context, const struct file_change *change,
                             struct last_change *last, struct err *err)
{
    json_t *good = NULL;
    int rc = find_last_change(context, change->app, last, err);
    bool is_first_push;

    if (rc != ERR_NONE || last->state == LAST_PASSED || last->good[0] == '\0')
        return rc;
    rc = fetch_files(context, last->good, &good, err);
    is_first_push = has_manifest(change->before, change->app) && !has_manifest(good, change->app);
    if (rc == ERR_NONE && !is_first_push &&
        file_sets_agree_in_settings(good, change->before, change->app))
        last->state = LAST_PASSED;
    json_decref(good);
    return rc;
}

static int commit_and_follow(const struct context *context, struct file_change *change)
{
    struct attempt attempt = {0};
    struct err err;
    int status;

    if (make_commit(context, change, true, &attempt, &err) != ERR_NONE) {
        status = fail(&err);
    } else {
        print_prefixed(VERDICT_PREFIX, member_string(attempt.withdrawal, "note"));
        status = apps_follow_commit(context, member_string(attempt.done, "commit"), attempt.next,
                                    change->app, change->before == NULL || change->is_new_app,
                                    change->notice);
    }
    free_attempt(&attempt);
    return status;
}

int change_deploy(const struct context *context, struct file_change *change)
{
    bool is_repeated = change->is_setting && change->trailers == NULL &&
                       file_sets_has_already(change->before, change->files);
    struct last_change last;
    struct err err;

    if (!is_repeated)
        return commit_and_follow(context, change);
    if (find_last_setting(context, change, &last, &err) != ERR_NONE)
        return fail(&err);
    if (last.state == LAST_FAILED)
        return commit_and_follow(context, change);
    if (last.state == LAST_OPEN)
        return follow_last_change(context, change->app, &last);
    printf("Nothing has changed: %s is like that already.\n", change->app);
    return 0;
}
