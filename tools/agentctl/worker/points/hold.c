/* Keeps the app of a restore stopped on all nodes, and the other apps that use its databases. */
#include <ctype.h>
#include <string.h>

#include "proto/base/text.h"
#include "tools/agentctl/lib/wait.h"
#include "tools/agentctl/worker/points/job.h"

#define STOP_MS 900000 /* a release step that has begun is not interrupted */

/* A present node that is not among @states and has an instance of @app, or with @must_be_ready a
 * ready one. */
static const char *find_unheld(const json_t *status, const char *app, bool must_be_ready,
                               const json_t *states)
{
    for (struct answer_workload w = {0}; answer_next_workload(status, &w);) {
        for (struct answer_instance i = {0}; answer_next_instance(&w, &i);) {
            bool counts =
                strcmp(w.app, app) == 0 && i.is_node_alive && (i.is_ready || !must_be_ready);

            if (counts && answer_find_state(states, i.node).node == NULL)
                return i.node;
        }
    }
    return NULL;
}

static int check_nodes(const struct job *job, const char *app, const json_t *states,
                       struct err *err)
{
    json_t *status = client_get(job->context, "/v1/status", err);
    const char *node = find_unheld(status, app, false, states);
    int rc = status != NULL ? ERR_NONE : err->code;

    if (node != NULL)
        rc = err_set(err, ERR_CONFLICT,
                     "%s runs on %s, which does not answer, and so cannot stop it for a "
                     "restore. See: agentctl members",
                     app, node);
    json_decref(status);
    return rc;
}

static int ask_to_hold(const struct job *job, const char *app, const char *node, json_t **states,
                       struct err *err)
{
    return points_ask(
        job->context, "hold", app, node,
        json_pack("{s:s, s:s, s:s}", "id", job->id, "restored", job->app, "owner", job->node_id),
        states, err);
}

struct stop {
    const struct job *job;
    const char *app, *node;
};

static enum wait_state check_stop(struct wait *wait, struct err *err)
{
    const struct stop *stop = wait->subject;
    json_t *states;
    int rc = ask_to_hold(stop->job, stop->app, stop->node, &states, err);
    bool has_stopped = answer_find_state(states, stop->node).has_stopped;

    json_decref(states);
    if (rc != ERR_NONE)
        return WAIT_FAILED;
    return has_stopped ? WAIT_DONE
                       : wait_pending(err, "%s does not stop on %s. See: agentctl status",
                                      stop->app, stop->node);
}

static int await_stop(const struct job *job, const char *app, const char *node, struct err *err)
{
    struct stop stop = {job, app, node};
    struct wait wait = {job->context, &stop, wait_deadline(STOP_MS), .interval_ms = POINTS_POLL_MS};

    return wait_until(&wait, check_stop, err);
}

static int stop_app(const struct job *job, const char *app, json_t **states, struct err *err)
{
    /* Another node ends the hold of an app of which this one has neither a job nor a hold. */
    bool is_restored = strcmp(app, job->app) == 0;
    const char *first = job->node;
    int rc = points_ask(job->context, "state", app, NULL, json_object(), states, err);

    if (rc == ERR_NONE)
        rc = check_nodes(job, app, *states, err);
    for (struct answer_state state = {0}; answer_next_state(*states, &state);)
        if (is_restored && strcmp(state.node, first) < 0)
            first = state.node;
    if (rc == ERR_NONE) /* of two restores at once, that node lets one go on */
        rc = ask_to_hold(job, app, first, NULL, err);
    if (rc == ERR_NONE)
        rc = ask_to_hold(job, app, NULL, NULL, err);
    for (struct answer_state state = {0}; rc == ERR_NONE && answer_next_state(*states, &state);)
        rc = await_stop(job, app, state.node, err);
    return rc;
}

static bool has_word(const char *text, const char *word)
{
    for (const char *at = text; word != NULL && (at = strstr(at, word)) != NULL; at++) {
        char next = at[strlen(word)];

        /* Before a colon, it is the user in a URL, who has the name of the shared database. */
        if (next != '_' && next != ':' && !isalnum((unsigned char)next))
            return true;
    }
    return false;
}

/* Whether the command or a variable of @w has @word, and not only as a part of a longer name. */
static bool mentions(const struct desired_workload *w, const char *word)
{
    for (size_t i = 0; i < w->env.count; i++)
        if (has_word(w->env.pairs[i].value, word))
            return true;
    for (size_t i = 0; w->command != NULL && w->command[i] != NULL; i++)
        if (has_word(w->command[i], word))
            return true;
    return false;
}

/* Adds to @others the apps that have the password of the database @part, or else the server's own
 * password and the database's name. The server's app has both, and must run. */
static void find_users(const struct job *job, const struct part *part, json_t *others)
{
    const struct desired *desired = job->survey.desired;
    const struct desired_workload *server = desired_workload(desired, part->link.server);
    struct text database = {0};

    app_link_expand(&part->link, "@USER@", &database);
    for (size_t i = 0; i < desired->workload_count && server != NULL; i++) {
        const struct desired_workload *w = &desired->workloads[i];
        bool is_user = text_list_has(w->secrets, part->link.secret) ||
                       (text_list_has(w->secrets, server->name) && mentions(w, database.data));

        if (is_user && !text_equals(w->app, job->app) && !text_equals(w->app, server->app))
            json_object_set_new(others, w->app, json_string(part->name));
    }
    text_free(&database);
}

int hold_begin(const struct job *job, struct job_journal *journal, struct err *err)
{
    json_t *others = json_object(), *states = NULL, *database;
    const char *app;
    int rc;

    journal->other_apps = others;
    for (size_t i = 0; i < journal->database_count; i++) {
        const struct part *part = restore_find_part(job, journal->databases[i], err);

        if (part == NULL)
            return err->code;
        find_users(job, part, others);
    }
    job_say("Stopping %s", job->app);
    rc = stop_app(job, job->app, &journal->nodes, err);
    json_object_foreach(others, app, database)
    {
        if (rc != ERR_NONE)
            break;
        job_say("Stopping %s too, because it uses the same database in %s", app,
                json_string_value(database));
        rc = stop_app(job, app, &states, err);
        json_decref(states);
    }
    if (json_object_size(others) > 0)
        json_object_set(job->result, "alsoStopped", others);
    return rc;
}

int hold_confirm(const struct job *job, json_t *before, bool *is_cancelled, struct err *err)
{
    json_t *states;
    int rc = points_ask(job->context, "state", job->app, NULL, json_object(), &states, err);

    *is_cancelled = false;
    for (struct answer_state then = {0}; answer_next_state(before, &then);) {
        const struct answer_state now = answer_find_state(states, then.node);

        if (now.node == NULL && rc == ERR_NONE && job->task.was_away)
            rc = err_set(err, ERR_UNREACHABLE,
                         "it waits for %s, which knows whether the restore was cancelled",
                         then.node);
        *is_cancelled = *is_cancelled || (now.node != NULL && strcmp(now.hold, job->id) != 0);
    }
    json_decref(states);
    if (rc == ERR_NONE && !*is_cancelled) { /* on a node that was away at the beginning */
        json_t *status = client_get(job->context, "/v1/status", err);

        rc = status != NULL ? ERR_NONE : err->code;
        *is_cancelled = find_unheld(status, job->app, true, before) != NULL;
        json_decref(status);
    }
    return rc;
}

static void release_app(const struct job *job, const char *app)
{
    struct err ignored; /* this node's agent resumes the job, and the others ask it */

    (void)points_ask(job->context, "release", app, NULL, json_pack("{s:s}", "id", job->id), NULL,
                     &ignored);
}

/* A node that has missed the hold of the restored app cannot end the others with it. */
void hold_end(const struct job *job, const struct job_journal *journal)
{
    const char *app;
    json_t *database;

    release_app(job, job->app);
    json_object_foreach(journal->other_apps, app, database)
    {
        release_app(job, app);
    }
}
