#include "tools/agentctl/repository/branch/branch.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/text.h"
#include "proto/wire/keys.h"
#include "tools/agentctl/lib/suggest.h"
#include "tools/agentctl/lib/wait.h"
#include "tools/agentctl/repository/branch/os_sign.h"

#define PAUSE_MIN_MS 50 /* between two requests for a turn */
#define PAUSE_SPREAD_MS 500

struct context branch_extend_timeout(const struct context *context)
{
    struct context patient = *context;

    if (!patient.timeout_given)
        patient.timeout_s = BRANCH_TIMEOUT_S;
    return patient;
}

int branch_report_moved(struct err *err)
{
    return err_set(err, BRANCH_MOVED,
                   "another commit has just arrived, so nothing was changed: try again");
}

void branch_take_remote_commits(const struct context *context)
{
    struct context brief = *context;
    json_t *repository = client_get(context, "/v1/repository", NULL);

    brief.timeout_s = BRANCH_REMOTE_S;
    if (member_true(repository, "remoteAnswers"))
        (void)client_post(&brief, "/v1/sync?remotes=1", NULL, NULL, NULL);
    json_decref(repository);
}

struct desired *branch_read_for_change(const struct context *context, json_t **files,
                                       struct err *err)
{
    branch_take_remote_commits(context);
    return fetch_desired(context, "/v1/files?rev=branch", files, err);
}

void branch_read_parent(const json_t *proposal, char parent[COMMIT_TEXT])
{
    if (sscanf(member_string(proposal, "text"), "tree %*40s parent %40s", parent) != 1)
        parent[0] = '\0';
}

/* Errors: ERR_CONFLICT (ask again), and as branch_await_turn. */
static int request_turn(const struct context *context, const char *parent, struct err *err)
{
    char path[COMMIT_TEXT + 32];
    json_t *turn = NULL;
    int rc;

    snprintf(path, sizeof path, "/v1/turn?parent=%s", parent);
    rc = client_post(context, path, NULL, &turn, err);
    if (rc != ERR_NONE)
        err_wrap(err, "nothing was changed");
    else if (member_is(turn, "state", "moved"))
        rc = branch_report_moved(err);
    else if (!member_is(turn, "state", "granted"))
        rc = err_set(err, ERR_CONFLICT,
                     "nothing was changed, because a commit on %s has not arrived here yet. Try "
                     "again, or use that Pi",
                     member_string(turn, "node"));
    json_decref(turn);
    return rc;
}

static enum wait_state check_turn(struct wait *wait, struct err *err)
{
    int rc = request_turn(wait->context, *(const char **)wait->subject, err);
    uint16_t random;

    if (rc != ERR_CONFLICT)
        return rc == ERR_NONE ? WAIT_DONE : WAIT_FAILED;
    keys_random(&random, sizeof random); /* two Pis that have both given way must not again */
    wait->interval_ms = PAUSE_MIN_MS + random % PAUSE_SPREAD_MS;
    return WAIT_PENDING;
}

int branch_await_turn(const struct context *context, const char *parent, struct err *err)
{
    const struct context patient = branch_extend_timeout(context);
    struct wait wait = {&patient, &parent,
                        .end = wait_deadline(wait_timeout_s(context, BRANCH_TURN_S) * 1000LL)};

    return keys_start(err) == ERR_NONE ? wait_until(&wait, check_turn, err) : err->code;
}

int branch_await_load(const struct context *context, struct err *err)
{
    const struct context patient = branch_extend_timeout(context);

    return client_post(&patient, "/v1/sync", NULL, NULL, err);
}

static int send_commit(const struct context *context, const char *text, json_t **done,
                       struct err *err)
{
    json_t *answer = NULL;
    struct err cause;
    int rc = client_send(context, "/v1/commit", text, &answer, &cause);

    if (rc == ERR_NONE && member_true(answer, "durable")) {
        *done = answer;
        return ERR_NONE;
    }
    if (rc == ERR_NONE)
        rc = err_set(&cause, ERR_TIMEOUT, "%s", member_string(answer, "message"));
    json_decref(answer);
    if (rc == ERR_CONFLICT)
        return branch_report_moved(err);
    if (rc != ERR_TIMEOUT && rc != ERR_UNREACHABLE)
        return err_set(err, rc, "nothing was changed: %s", cause.text);
    return err_set(err, ERR_TIMEOUT,
                   "it is not known whether the change was made (%s). To find out, repeat this "
                   "command, or see agentctl history",
                   cause.text);
}

/* Returns the commit @text, for a command of the page with its device as the author. NULL: out of
 * memory. */
static char *name_author(const char *text)
{
    const char *device = getenv(DEVICE_VARIABLE), *line = strstr(text, "\nauthor ");
    const char *time = line != NULL ? strstr(line, "> ") : NULL;
    struct text named = {0};

    if (device == NULL || time == NULL)
        return strdup(text);
    text_put(&named, "%.*s\nauthor %s%s", (int)(line - text), text, device, time + 1);
    return text_take(&named);
}

int branch_move(const struct context *context, const json_t *proposal, json_t **done,
                struct err *err)
{
    const struct context patient = branch_extend_timeout(context);
    const char *text, *key = option_value(context, "--key");
    char signed_text[2 * SIGNATURE_MAX], parent[COMMIT_TEXT], *named;
    int rc = ERR_NONE;

    if (key == NULL && member_true(proposal, "mustBeSigned"))
        return err_set(err, ERR_DENIED,
                       "this cluster accepts only signed commits: add --key with the private key "
                       "of an allowed signer");
    text = named = name_author(member_string(proposal, "text"));
    if (named == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (key != NULL) {
        rc = sign_commit(key, text, signed_text, sizeof signed_text, err);
        text = signed_text;
    }
    branch_read_parent(proposal, parent);
    if (rc == ERR_NONE)
        rc = branch_await_turn(context, parent, err);
    if (rc == ERR_NONE)
        rc = send_commit(&patient, text, done, err);
    free(named);
    return rc;
}

bool branch_has_failed(const struct context *context, const char *commit, char *why, size_t size)
{
    json_t *history = client_get(context, "/v1/history?limit=1000", NULL);
    const json_t *entry = member_find(json_object_get(history, "items"), "commit", commit);
    bool has_failed = member_is(entry, "state", "failed");

    snprintf(why, size, "%s", member_string(entry, "reason"));
    json_decref(history);
    return has_failed;
}

int branch_await_start(const struct context *context, const char *commit, struct err *err)
{
    char why[ERR_TEXT_MAX];

    if (branch_await_load(context, NULL) != ERR_NONE)
        return err_set(err, ERR_TIMEOUT,
                       "%.10s is committed, but the agent has not read it yet. See agentctl status",
                       commit);
    if (branch_has_failed(context, commit, why, sizeof why))
        return err_set(err, ERR_CONFLICT, "%.10s is committed, but is not applied: %s", commit,
                       why);
    return ERR_NONE;
}
