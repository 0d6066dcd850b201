#include "agent/desired/points.h"
#include "agent/supervisor/one_off/uv_one_offs_inside.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/daemon/web/status_json.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"
#include "proto/wire/one_off.h"

#define CHECK_MS 250 /* between checks whether a command must end */
#define STOP_MS 5000 /* from SIGTERM to SIGKILL */

/* Exit statuses, as a shell has them. */
#define STATUS_NOT_EXECUTABLE 126
#define STATUS_NOT_FOUND 127
#define STATUS_SIGNAL 128

/* ---- sessions ---- */

struct one_off_session *one_offs_find(const struct one_offs *all, json_int_t id)
{
    for (size_t i = 0; i < ONE_OFFS_MAX; i++)
        if (all->sessions[i] != NULL && all->sessions[i]->id == id)
            return all->sessions[i];
    return NULL;
}

static void on_closed(uv_handle_t *timer)
{
    struct one_off_session *session = timer->data;

    pipes_close(&session->streams);
    if (session->fifo != NULL)
        (void)unlink(session->fifo);
    free(session->fifo);
    desired_free(session->head);
    json_decref(session->order);
    json_decref(session->answer);
    free(session);
}

static void close_session(struct one_off_session *session)
{
    session->all->sessions[session->slot] = NULL;
    uv_close((uv_handle_t *)&session->timer, on_closed);
}

/* Its input stays open, so that it cannot take half of a file for all of it. */
static void stop_command(struct one_off_session *session, const char *why)
{
    const struct effect_stop stop = {
        .instance = session->process, .signal = SIGTERM, .timeout_ms = STOP_MS};

    if (session->is_stopping)
        return;
    session->is_stopping = true;
    err_set(&session->failure, ERR_CONFLICT, "the command was stopped, because %s", why);
    uv_instances_stop(session->all->instances, &stop);
}

/* The client of an operation may be gone, so its result becomes an event. The command's output does
 * not, because it may quote the app's data. */
static void end_session(struct one_off_session *session)
{
    const char *workload = json_string_value(json_object_get(session->order, "name"));
    struct journal *journal = session->all->journal;

    session->state = ONE_OFF_ENDED;
    if (session->operation == NULL)
        return;
    if (session->failure.code != ERR_NONE)
        journal_report(journal, EFFECT_WARNING, workload, "%.100s has failed: %s",
                       session->operation, session->failure.text);
    else if (session->status != 0)
        journal_report(journal, EFFECT_WARNING, workload, "%.100s has failed with status %d",
                       session->operation, session->status);
    else
        journal_report(journal, EFFECT_INFO, workload, "%.100s is done", session->operation);
}

static void check_running(struct one_off_session *session, bool is_abandoned)
{
    bool needs_client = session->operation == NULL || session->streams.fd[STDIN_FILENO] >= 0;
    const char *obstacle;

    folders_note_exit(session->all->folders, session->folder); /* its first file needs a claim */
    obstacle = node_find_one_off_obstacle(session->all->self->node, session->process);
    if (is_abandoned && needs_client)
        stop_command(session, "its client did not answer");
    else if (obstacle != NULL)
        stop_command(session, obstacle);
    if (is_abandoned)
        pipes_discard_output(&session->streams);
}

static void check_session(uv_timer_t *timer)
{
    struct one_off_session *session = timer->data;
    bool is_abandoned = mono_reached(os_clock_now(), session->expires);

    if (session->state == ONE_OFF_RUNNING)
        check_running(session, is_abandoned);
    else if (is_abandoned)
        close_session(session);
}

bool one_offs_have_operation(const struct one_offs *all)
{
    for (size_t i = 0; i < ONE_OFFS_MAX; i++) {
        const struct one_off_session *session = all->sessions[i];

        if (session == NULL || session->operation == NULL)
            continue;
        if (session->state == ONE_OFF_RUNNING)
            return true;
    }
    return false;
}

/* Without one, the exchanges carry that stream too. */
static void offer_fifo(struct one_off_session *session)
{
    const json_t *owner = json_object_get(session->order, "uid");
    char path[PATH_MAX];

    if (owner == NULL || json_object_get(session->order, "direct") == NULL ||
        os_path_format(path, NULL, "%s/one-off-%" JSON_INTEGER_FORMAT,
                       session->all->self->config->run_dir, session->id) != ERR_NONE)
        return;
    session->fifo = strdup(path);
    if (session->fifo != NULL &&
        pipes_make_fifo(path, (uid_t)json_integer_value(owner), NULL) == ERR_NONE)
        json_object_set_new(session->answer, "fifo", json_string(path));
}

static struct one_off_session *open_session(struct one_offs *all, const json_t *request,
                                            json_int_t id, struct err *err)
{
    struct one_off_session *session;
    unsigned slot = 0;

    while (slot < ONE_OFFS_MAX && all->sessions[slot] != NULL)
        slot++;
    if (slot == ONE_OFFS_MAX) {
        err_set(err, ERR_BUSY, "%s runs %d one-off commands, which is the limit: end one of them",
                all->self->name, ONE_OFFS_MAX);
        return NULL;
    }
    session = malloc(sizeof *session);
    if (session == NULL) {
        err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
        return NULL;
    }
    *session = (struct one_off_session){.all = all,
                                        .slot = slot,
                                        .id = id,
                                        .order = json_incref((json_t *)request),
                                        .streams = pipes_closed};
    session->answer = json_pack("{s:s, s:b, s:b}", "state", "starting", "hasOperations", true,
                                "hasTerminals", true);
    session->operation = json_string_value(json_object_get(request, "operation"));
    offer_fifo(session);
    uv_timer_init(all->self->loop, &session->timer);
    session->timer.data = session;
    uv_timer_start(&session->timer, check_session, CHECK_MS, CHECK_MS);
    all->sessions[slot] = session;
    return session;
}

void one_offs_close(struct one_offs *all)
{
    for (size_t i = 0; i < ONE_OFFS_MAX; i++) {
        struct one_off_session *session = all->sessions[i];

        if (session == NULL)
            continue;
        if (session->state == ONE_OFF_RUNNING)
            uv_instances_stop(all->instances, &(struct effect_stop){.instance = session->process});
        close_session(session);
    }
    all->instances = NULL;
}

/* ---- exchanges ---- */

static json_t *describe_failure(const struct err *err)
{
    return json_pack("{s:s, s:i, s:o}", "state", "failed", "code", err->code, "message",
                     status_json_text(err->text));
}

static json_t *describe_end(const struct one_off_session *session)
{
    if (session->failure.code != ERR_NONE)
        return describe_failure(&session->failure);
    return json_pack("{s:s, s:i, s:o}", "state", "ended", "status", session->status, "message",
                     status_json_text(session->message));
}

static json_t *advance_session(struct one_off_session *session, const json_t *request)
{
    bool may_start = session->state == ONE_OFF_NEW || session->state == ONE_OFF_LOADED;
    bool is_drained = false;
    struct err err;
    json_t *answer;
    int rc;

    session->has_fifo = session->fifo != NULL && json_is_true(json_object_get(request, "hasFifo"));
    if (may_start && one_off_start(session, &session->failure) != ERR_NONE)
        end_session(session);
    if (session->state == ONE_OFF_LOADING)
        return json_pack("{s:s}", "state", "starting");
    if (session->state == ONE_OFF_ELSEWHERE)
        return json_pack("{s:s, s:s}", "state", "elsewhere", "node", session->place.elsewhere);
    answer = json_pack("{s:s}", "state", "running");
    if (session->reads_file)
        json_object_set_new(answer, "readsFile", json_true());
    if (may_start && session->is_new)
        json_object_set_new(answer, "isNew", json_true());
    rc = pipes_exchange(&session->streams, request, answer, &is_drained, &err);
    if (rc == ERR_NONE && (session->state == ONE_OFF_RUNNING || !is_drained))
        return answer;
    json_decref(answer);
    return rc == ERR_NONE ? describe_end(session) : describe_failure(&err);
}

/* A restore point needs these commands. They run only signed code, and print only data that a peer
 * may copy anyway. */
static bool only_reads_database(const struct one_offs *all, const json_t *request)
{
    static const char *const scripts[] = {"db.sh", "redis.sh", NULL}; /* of the catalogue */
    static const char *const verbs[] = {"export", "history", NULL};
    const char *name, *shell, *option, *line, *script, *verb, *app;
    const struct desired_workload *server;
    bool is_script;

    if (json_unpack((json_t *)request, "{s:s, s:[ssssss!]}", "name", &name, "command", &shell,
                    &option, &line, &script, &verb, &app) != 0)
        return false;
    server = desired_workload(node_desired(all->self->node), name);
    is_script = strcmp(shell, "/bin/sh") == 0 && strcmp(option, "-c") == 0 &&
                strcmp(line, ONE_OFF_SCRIPT) == 0 && text_list_has(scripts, script);
    return is_script && text_list_has(verbs, verb) && server != NULL &&
           points_include_server(node_desired(all->self->node),
                                 app + (app[0] == POINTS_SHARED_MARK), server);
}

static int check_order(const struct one_offs *all, const json_t *request, bool is_from_peer,
                       struct err *err)
{
    const char *node = all->self->name;

    if (all->instances == NULL || json_integer_value(json_object_get(request, "sequence")) != 0)
        return err_set(err, ERR_UNREACHABLE,
                       "the command was stopped, because agentd on %s was restarted or did not "
                       "hear from this client",
                       node);
    if (!json_is_string(json_object_get(request, "name")))
        return err_set(err, ERR_INVALID, "expected {\"name\": \"shop\", \"command\": [\"ls\"]}");
    /* Such a node runs no code on a peer's word. */
    if (is_from_peer && git_is_strict(all->repo) && !only_reads_database(all, request))
        return err_set(err, ERR_DENIED,
                       "the command must run on %s, which accepts only signed commits, and so no "
                       "command from another Pi. Repeat it there: ssh covey@%s.local",
                       node, node);
    return ERR_NONE;
}

json_t *one_offs_exchange(struct one_offs *all, const json_t *request, bool is_from_peer)
{
    json_int_t id = json_integer_value(json_object_get(request, "id"));
    json_int_t sequence = json_integer_value(json_object_get(request, "sequence"));
    struct one_off_session *session = one_offs_find(all, id);
    struct err err;

    if (session == NULL && check_order(all, request, is_from_peer, &err) == ERR_NONE)
        session = open_session(all, request, id, &err);
    if (session == NULL)
        return describe_failure(&err);
    if (json_is_true(json_object_get(request, "stop"))) {
        if (json_is_true(json_object_get(request, "cancel")) && session->state == ONE_OFF_RUNNING)
            stop_command(session, "it was cancelled");
        session->expires = MONO_ZERO;
        check_session(&session->timer);
        return json_object();
    }
    session->expires = mono_add(os_clock_now(), ONE_OFF_SILENCE_MS);
    if (sequence > session->sequence) {
        session->sequence = sequence;
        json_decref(session->answer);
        session->answer = advance_session(session, request);
    }
    return json_incref(session->answer);
}

/* ---- the end of a process ---- */

static void take_exit(struct one_off_session *session, const struct node_event_instance *event)
{
    if (event->reason != NULL)
        snprintf(session->message, sizeof session->message, "%s", event->reason);
    if (event->exit.kind == SUPERVISE_EXIT_CODE)
        session->status = event->exit.value;
    else if (event->exit.kind == SUPERVISE_EXIT_SIGNAL)
        session->status = STATUS_SIGNAL + event->exit.value;
    else if (event->exit.kind == SUPERVISE_EXIT_FAILED)
        session->status = event->exit.value == ENOENT ? STATUS_NOT_FOUND : STATUS_NOT_EXECUTABLE;
    else
        err_set(&session->failure, ERR_IO, "the command has ended; %s", session->message);
    /* An operation that is past the point of no return finishes although it is told to stop. */
    if (session->operation != NULL && event->exit.kind == SUPERVISE_EXIT_CODE &&
        session->status == 0)
        session->failure.code = ERR_NONE;
    end_session(session);
}

void one_offs_note_event(struct one_offs *all, const struct node_event *event)
{
    char folder[INSTANCE_MAX], path[PATH_MAX];
    struct effect_stop stop = {0};

    if (all->instances == NULL || (event->type != NODE_FOUND && event->type != NODE_EXITED) ||
        !one_off_parse_name(event->instance.instance, folder))
        return;
    stop.instance = event->instance.instance;
    if (event->type == NODE_FOUND) { /* its pipes have ended with the earlier agent */
        uv_instances_stop(all->instances, &stop);
        return;
    }
    if (all->queue->node != NULL)
        folders_note_exit(all->folders, folder);
    uv_instances_forget(all->instances, &stop);
    /* Every process gets a folder under its own name, which stays empty here. */
    if (os_path_format(path, NULL, "%s/instances/%s", all->self->config->state_dir,
                       stop.instance) == ERR_NONE)
        (void)rmdir(path);
    for (size_t i = 0; i < ONE_OFFS_MAX; i++)
        if (all->sessions[i] != NULL && all->sessions[i]->state == ONE_OFF_RUNNING &&
            strcmp(all->sessions[i]->process, stop.instance) == 0)
            take_exit(all->sessions[i], &event->instance);
}
