/* Jobs: each is one process of agent-data, and for a transfer to another node one connection. */
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/data/copy/uv_copier_inside.h"
#include "agent/supervisor/instance/uv_instances.h"
#include "agent/supervisor/process/os_freezer.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_data_root.h"
#include "agent/sys/os_file.h"
#include "proto/base/list.h"

#define ARGUMENTS 4        /* of agent-data, before the control groups */
#define PUBLISH_MS 60000   /* somebody may remove a copy by hand */
#define PEER_GONE_MS 15000 /* then a transfer with a dead node is cancelled */

struct copy_job {
    struct copier *copier; /* NULL after copier_close */
    struct copy_job *next;
    struct copy_watcher watcher;
    struct copy_result result;
    bool has_result;
    node_id peer; /* NODE_NONE: the job is local */
    char peer_name[NODE_NAME_MAX + 1];
    mono_t peer_seen;
    struct addr own_address, peer_address; /* when the job began */
    int connection;                        /* until agent-data has it; else -1 */
    bool connecting;
    struct uv_job *process;    /* NULL: agent-data is not running */
    uv_timer_t end;            /* closing it calls the watcher from the loop, never from a start */
    char input[COPY_LINE_MAX]; /* agent-data's first line */
    /* The name of which a peer sends this node a copy; "": the job does something else. */
    char receives[INSTANCE_MAX];
    /* The instance for whose move this node sends the last round; "": it does something else. */
    char needs_stopped[INSTANCE_MAX];
    /* The instance whose folder this node sends while it is in use; "": it does something else. */
    char pauses[INSTANCE_MAX];
    struct text
        groups; /* the control groups that use that folder, each with its terminating zero */
    char workload[NODE_NAME_MAX + 1]; /* whose data a transfer reads or writes; or "" */
    bool is_current;                  /* it changes a current copy, and no other */
};

/* ---- the end of a job ---- */

/* The first result counts: a cancelled transfer also reports its lost connection. */
static void fail_job(struct copy_job *job, const char *node, int code, const char *reason)
{
    if (!job->has_result)
        err_set(&job->result.err, code, "%s%s%s", node, node[0] != '\0' ? ": " : "", reason);
    job->has_result = true;
}

static void on_closed(uv_handle_t *handle)
{
    struct copy_job *job = handle->data;

    if (job->copier != NULL) {
        list_unlink((void *)&job->copier->jobs, job, offsetof(struct copy_job, next));
        if (job->is_current)
            copier_publish_current(job->copier);
        else
            copier_publish(job->copier);
        if (job->watcher.done != NULL)
            job->watcher.done(job->watcher.context, &job->result);
    }
    text_free(&job->groups);
    keys_wipe(job->input, sizeof job->input);
    free(job);
}

static void close_if_idle(struct copy_job *job)
{
    if (job->connecting || job->process != NULL || uv_is_closing((uv_handle_t *)&job->end))
        return;
    fail_job(job, "", ERR_IO, "agent-data ended without a result");
    uv_close((uv_handle_t *)&job->end, on_closed);
}

static void stop_job(struct copy_job *job, int code, const char *reason)
{
    fail_job(job, "", code, reason);
    if (job->process != NULL)
        uv_job_kill(job->process, SIGTERM);
}

void copier_cancel(struct copy_job *job)
{
    stop_job(job, ERR_CONFLICT, "the transfer was cancelled");
}

/* ---- agent-data ---- */

static void on_line(void *context, const char *at)
{
    struct copy_job *job = context;
    struct copy_result *result = &job->result;
    char word[sizeof "progress"];
    uint64_t bytes, total;
    struct err err;

    if (job->has_result || !copy_read_word(&at, word, sizeof word))
        return;
    if (strcmp(word, "progress") == 0 && job->watcher.progress != NULL &&
        copy_read_number(&at, &bytes) && copy_read_number(&at, &total)) {
        job->watcher.progress(job->watcher.context, bytes, total > bytes ? total : bytes);
    } else if (strcmp(word, "sent") == 0 && job->watcher.sent != NULL) {
        job->watcher.sent(job->watcher.context);
    } else if (strcmp(word, "done") == 0) {
        job->has_result = copy_read_word(&at, result->id, sizeof result->id) &&
                          copy_read_number(&at, &result->files) &&
                          copy_read_number(&at, &result->bytes);
        if (strcmp(result->id, "-") == 0)
            result->id[0] = '\0';
    } else if (strcmp(word, "failed") == 0 && copy_read_word(&at, word, sizeof word)) {
        bool by_peer = strcmp(word, "there") == 0 && !node_id_none(job->peer);
        copy_read_error(at, &err);
        fail_job(job, by_peer ? job->peer_name : job->copier->self->name, err.code, err.text);
    }
}

static void on_process_exit(void *context, const struct uv_job_result *result)
{
    struct copy_job *job = context;

    (void)result;
    for (size_t at = 0; at < job->groups.size; at += strlen(job->groups.data + at) + 1)
        os_freezer_thaw_abandoned(AT_FDCWD, job->groups.data + at);
    job->process = NULL;
    close_if_idle(job);
}

/* Says which release has written the data, if @job stores a backup of a folder in use. */
static int write_release(const struct copy_job *job, const char *verb)
{
    const struct node *node = job->copier->self->node;
    char text[sizeof COPY_RELEASE_PREFIX + COMMIT_TEXT];
    struct copy_order order;
    const char *release;

    if (node == NULL || copy_order_read(job->input, &order, NULL) != ERR_NONE)
        return ERR_NONE;
    keys_wipe(order.key, sizeof order.key);
    if ((order.send && strcmp(verb, "local") != 0) || order.request.kind != COPY_FILES ||
        !text_starts_with(order.request.source, "instances/"))
        return ERR_NONE;
    release = node_folder_release(node, order.request.name);
    snprintf(text, sizeof text, COPY_RELEASE_PREFIX "%.40s ", release);
    return release[0] != '\0' ? uv_job_write(job->process, text, strlen(text)) : ERR_NONE;
}

static int write_any_moment(const struct copy_job *job)
{
    const struct node *node = job->copier->self->node;
    const struct desired_workload *w = node != NULL ? node_workload_of(node, job->pauses) : NULL;

    if (w == NULL || !w->backup.starts_from_any_moment)
        return ERR_NONE;
    return uv_job_write(job->process, COPY_ANY_MOMENT_PREFIX, strlen(COPY_ANY_MOMENT_PREFIX));
}

static int spawn_process(struct copy_job *job, const char *verb, struct err *err)
{
    const struct copier *copier = job->copier;
    const char *args[ARGUMENTS + FREEZER_GROUPS_MAX + 1] = {
        copier->program, verb, copier->self->config->state_dir, copier->self->config->run_dir};
    const struct uv_job_spec spec = {.args = args,
                                     .files = &job->connection,
                                     .file_count = job->connection >= 0 ? 1 : 0,
                                     .line = on_line,
                                     .done = on_process_exit,
                                     .context = job};
    size_t count = ARGUMENTS;
    int rc;

    if (job->pauses[0] != '\0')
        uv_instances_list_groups(copier->instances, job->pauses, &job->groups);
    for (size_t at = 0; at < job->groups.size && count < ARGUMENTS + FREEZER_GROUPS_MAX;
         at += strlen(job->groups.data + at) + 1)
        args[count++] = job->groups.data + at;
    rc = uv_job_start(copier->self->loop, &spec, &job->process, err);

    if (rc == ERR_NONE &&
        (write_release(job, verb) != ERR_NONE || write_any_moment(job) != ERR_NONE ||
         uv_job_write(job->process, job->input, strlen(job->input)) != ERR_NONE ||
         uv_job_write(job->process, "\n", 1) != ERR_NONE))
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return rc;
}

static void start_process(struct copy_job *job, const char *verb)
{
    struct err err;

    if (!job->has_result && spawn_process(job, verb, &err) != ERR_NONE) {
        err_wrap(&err, "agent-data cannot be started");
        stop_job(job, ERR_IO, err.text);
    }
    if (job->connection >= 0)
        close(job->connection);
    job->connection = -1;
    close_if_idle(job);
}

/* ---- starting jobs ---- */

/* Returns NULL and @err on failure. */
static struct copy_job *add_job(struct copier *copier, node_id peer, const char *input,
                                const struct copy_watcher *watcher, struct err *err)
{
    const struct value_head *head = NULL;
    struct copy_job *job;
    size_t count = 0;

    for (job = copier->jobs; job != NULL; job = job->next)
        count++;
    if (count >= COPY_JOBS_MAX || copier->instances == NULL) {
        err_set(err, ERR_BUSY, "%s cannot start another transfer now. Try again later",
                copier->self->name);
        return NULL;
    }
    job = calloc(1, sizeof *job);
    if (job == NULL) {
        err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
        return NULL;
    }
    *job = (struct copy_job){.copier = copier,
                             .next = copier->jobs,
                             .watcher = watcher != NULL ? *watcher : (struct copy_watcher){0},
                             .peer = peer,
                             .peer_seen = os_clock_now(),
                             .connection = -1};
    if (!node_id_none(peer))
        head = node_peer(copier->self->node, peer);
    job->own_address = copier->self->address;
    if (head != NULL)
        job->peer_address = head->addr;
    snprintf(job->peer_name, sizeof job->peer_name, "%s", head != NULL ? head->name : "");
    snprintf(job->input, sizeof job->input, "%s", input);
    uv_timer_init(copier->self->loop, &job->end);
    job->end.data = job;
    copier->jobs = job;
    if (!copier->transfers.is_running)
        job_queue_begin(&copier->background->queue, &copier->transfers, JOB_TRANSFER,
                        os_clock_now());
    return job;
}

bool copier_has_transfer(const struct copier *copier, const char *workload)
{
    for (const struct copy_job *job = copier->jobs; job != NULL; job = job->next)
        if (strcmp(job->workload, workload) == 0)
            return true;
    return copier->is_purging || copier->needs_purge;
}

static void note_source(struct copy_job *job, const struct copy_request *request)
{
    const char *instance = copy_source_instance(request->source);

    if (request->live && instance != NULL)
        snprintf(job->pauses, sizeof job->pauses, "%s", instance);
}

int copier_run(struct copier *copier, const char *verb, const char *argument,
               const struct copy_watcher *watcher, struct err *err)
{
    struct copy_job *job = add_job(copier, NODE_NONE, argument, watcher, err);

    if (job == NULL)
        return err->code;
    start_process(job, verb);
    return ERR_NONE;
}

static void on_purged(void *context, const struct copy_result *result)
{
    struct copier *copier = context;

    (void)result; /* the next purge tries again */
    copier->is_purging = false;
}

/* One at a time, because the moves of a drain need the other places of COPY_JOBS_MAX. */
void copier_purge(struct copier *copier)
{
    const struct copy_watcher watcher = {.done = on_purged, .context = copier};
    struct err err;

    copier->needs_purge =
        copier->is_purging || copier_run(copier, "purge", "", &watcher, &err) != ERR_NONE;
    if (!copier->needs_purge)
        copier->is_purging = true;
}

static void on_connected(void *context, int code, uint8_t *data, size_t size, const char *reason)
{
    struct copy_job *job = context;

    (void)size;
    free(data);
    job->connecting = false;
    if (code != ERR_NONE)
        fail_job(job, job->peer_name, code,
                 code == ERR_VERSION ? "its agent is too old to copy data: upgrade it" : reason);
    start_process(job, "connect");
}

/* Writes the order for this node and the one for its peer. */
static int write_orders(const struct copier *copier, node_id from,
                        const struct copy_request *request, char own[COPY_LINE_MAX],
                        char other[COPY_LINE_MAX], struct err *err)
{
    struct copy_order order = {.request = *request,
                               .send = node_id_equal(from, copier->self->identity.id)};
    const struct value_head *sender = order.send ? NULL : node_peer(copier->self->node, from);
    int rc;

    if (!order.send && sender == NULL)
        return err_set(err, ERR_INVALID, "the node with the files is not a member");
    snprintf(order.from, sizeof order.from, "%s", order.send ? copier->self->name : sender->name);
    keys_random(order.key, sizeof order.key);
    rc = copy_order_write(&order, own, err);
    order.send = !order.send;
    order.request.only[0] = '\0';
    return rc == ERR_NONE ? copy_order_write(&order, other, err) : rc;
}

int copier_start(struct copier *copier, node_id from, node_id to,
                 const struct copy_request *request, const struct copy_watcher *watcher,
                 struct copy_job **out, struct err *err)
{
    node_id self = copier->self->identity.id;
    node_id peer = node_id_equal(from, self) ? to : from;
    char own[COPY_LINE_MAX], other[COPY_LINE_MAX];
    bool local = node_id_equal(peer, self);
    struct copy_job *job;
    int rc;

    if (copier->self->node == NULL || (!node_id_equal(from, self) && !node_id_equal(to, self)))
        return err_set(err, ERR_INVALID, "a transfer must start or end on this node");
    rc = copy_check_relocation(copier->self->name, copier->relocating, request->name, err);
    if (rc == ERR_NONE)
        rc = write_orders(copier, from, request, own, other, err);
    if (rc != ERR_NONE)
        return rc;
    job = add_job(copier, local ? NODE_NONE : peer, own, watcher, err);
    if (job == NULL)
        return err->code;
    if (out != NULL)
        *out = job;
    (void)data_find_workload(request->name, job->workload, sizeof job->workload);
    job->is_current = request->kind == COPY_CURRENT;
    job->connecting = !local;
    if (node_id_equal(from, self))
        note_source(job, request);
    if (local)
        start_process(job,
                      text_starts_with(request->name, VERIFY_STAGED) ? "verify-copy" : "local");
    else
        wire_connect(copier->wire, peer, other, &job->connection, on_connected, job);
    return ERR_NONE;
}

void copier_serve(void *context, node_id peer, const char *line, struct link_request *ticket)
{
    struct copier *copier = context;
    const struct node *node = copier->self->node;
    struct copy_job *job = NULL;
    struct copy_order order = {0};
    struct err err;
    int rc = strlen(line) < COPY_LINE_MAX ? copy_order_read(line, &order, &err)
                                          : err_set(&err, ERR_LIMIT, "the request is too long");

    if (rc == ERR_NONE && order.send && !copy_source_shared(order.request.source))
        rc = err_set(&err, ERR_DENIED, "another node may ask only for data folders and copies");
    if (rc == ERR_NONE && order.send && node != NULL)
        rc = copy_check_last_round(&order.request, node_is_stopped(node, order.request.name), &err);
    if (rc == ERR_NONE && !order.send && node != NULL)
        rc = copy_check_sender(&order.request, peer, node_claim(node, order.request.name), &err);
    if (rc == ERR_NONE)
        rc =
            copy_check_relocation(copier->self->name, copier->relocating, order.request.name, &err);
    if (rc == ERR_NONE)
        job = add_job(copier, peer, line, NULL, &err);
    if (job == NULL) {
        uv_link_answer(ticket, err.code, NULL, 0, err.text);
        return;
    }
    (void)data_find_workload(order.request.name, job->workload, sizeof job->workload);
    job->is_current = order.request.kind == COPY_CURRENT;
    if (!order.send && !job->is_current)
        memcpy(job->receives, order.request.name, sizeof job->receives);
    if (order.send)
        note_source(job, &order.request);
    if (order.send && copy_is_last_round(&order.request))
        memcpy(job->needs_stopped, order.request.name, sizeof job->needs_stopped);
    job->connection = uv_link_detach(ticket);
    if (job->connection < 0)
        fail_job(job, "", ERR_UNREACHABLE, "the connection was lost");
    start_process(job, "accept");
}

/* The sender reports its backup as done before the receiver here has exited. */
bool copier_expects_copy(const struct copier *copier, const char *name)
{
    for (const struct copy_job *job = copier->jobs; job != NULL; job = job->next)
        if (strcmp(job->receives, name) == 0)
            return true;
    return copier->listings > 0;
}

/* ---- the daemon ---- */

const struct desired_workload *copier_workload(const struct copier *copier, const char *instance)
{
    return copier->self->node != NULL ? node_workload_of(copier->self->node, instance) : NULL;
}

void copier_open(struct copier *copier, struct uv_instances *instances)
{
    char path[PATH_MAX];
    struct err err;

    copier->instances = instances;
    if (os_path_format(path, NULL, "%s/data", copier->self->config->state_dir) == ERR_NONE &&
        access(path, F_OK) == 0)
        (void)copier_run(copier, "sweep", "", NULL, &err);
}

void copier_note_start(struct copier *copier)
{
    for (struct copy_job *job = copier->jobs; job != NULL; job = job->next)
        if (copy_is_torn_by_start(job->needs_stopped,
                                  node_is_stopped(copier->self->node, job->needs_stopped)))
            copier_cancel(job);
}

static bool has_lost_address(const struct copy_job *job)
{
    const struct self *self = job->copier->self;
    const struct value_head *head = node_peer(self->node, job->peer);

    return !addr_equal(&job->own_address, &self->address) ||
           (head != NULL && !addr_equal(&job->peer_address, &head->addr));
}

/* TCP needs minutes to notice a dead or revoked peer or a new address, and a workload may be
 * stopped meanwhile. */
static void check_peer(struct copy_job *job, const struct status *status)
{
    char reason[NODE_NAME_MAX + 32];

    if (has_lost_address(job)) {
        stop_job(job, ERR_UNREACHABLE, "a node got a new address during the transfer. Try again");
        return;
    }
    for (size_t i = 0; i < status->node_count; i++)
        if (node_id_equal(status->nodes[i].id, job->peer) && status_is_present(&status->nodes[i]))
            job->peer_seen = os_clock_now();
    if (node_peer(job->copier->self->node, job->peer) != NULL &&
        mono_diff(os_clock_now(), job->peer_seen) < PEER_GONE_MS)
        return;
    snprintf(reason, sizeof reason, "%s does not answer", job->peer_name);
    stop_job(job, ERR_UNREACHABLE, reason);
}

void copier_check(struct copier *copier)
{
    struct status *status = copier->jobs != NULL ? self_status(copier->self) : NULL;

    for (struct copy_job *job = copier->jobs; status != NULL && job != NULL; job = job->next)
        if (!node_id_none(job->peer))
            check_peer(job, status);
    status_free(status);
    if (copier->instances == NULL)
        return;
    if (mono_reached(os_clock_now(), copier->publish_at)) {
        copier->publish_at = mono_add(os_clock_now(), PUBLISH_MS);
        copier_publish(copier);
    }
    if (copier->needs_purge)
        copier_purge(copier);
    lost_dumps_check(copier);
    verifier_check(copier);
}

void copier_close(struct copier *copier)
{
    for (struct copy_job *job = copier->jobs; job != NULL; job = job->next) {
        fail_job(job, "", ERR_UNREACHABLE, "the agent is stopping");
        uv_job_close(job->process, SIGTERM);
        job->copier = NULL;
        job->process = NULL;
        close_if_idle(job);
    }
    copier->jobs = NULL;
    job_queue_end(&copier->background->queue, &copier->transfers);
    copier->instances = NULL;
    watchers_free(copier);
    lost_dumps_free(copier);
    verifier_free(copier);
    restores_free(copier);
}
