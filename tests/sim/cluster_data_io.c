/* Runs the data machine (agent/data/machine) on models: a request that may be late or lost, and a
 * card that takes time. cluster_copies.c has the transfers. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/health/alerts.h"
#include "tests/sim/cluster_internal.h"

#define TIMEOUT_MS 20000 /* as LINK_TIMEOUT_MS */
#define RETRY_MS 50
#define QUERY_PREFIX "data "

enum call_kind {
    CALL_REQUEST,
    CALL_ANSWER,
    CALL_ASSIGN,
    CALL_CHANGE,
    CALL_SCAN,
    CALL_SEARCH,
    CALL_EXPORT,
    CALL_IMPORT
};

struct data_call {
    struct data_call *next;
    enum call_kind kind;
    int64_t due; /* true time */
    data_done *done;
    data_answered *answered;
    data_scanned *scanned;
    void (*looked)(void *context, uint64_t fingerprint, bool was_scan); /* instead of that */
    void (*changed)(void *context);
    data_found *found;
    struct sim_backup backup;    /* that it is told of */
    struct copy_watcher watcher; /* of a hook */
    void *context;
    struct err err;
    json_t *message;
    struct machine *peer; /* that has sent the message */
    uint64_t number;      /* the same in a request and in the call that waits for its answer */
    size_t index;         /* of the folder that changes; SIM_FOLDERS: none does */
    struct sim_folder folder;
};

int64_t data_plan(struct machine *m, int64_t delay_ms)
{
    (void)world_task(m, TASK_DATA, delay_ms, m->life);
    return world_now(m->cluster) + delay_ms;
}

bool data_is_idle(const struct machine *m)
{
    return m->node != NULL && !m->busy && m->first == NULL &&
           world_now(m->cluster) >= m->paused_until;
}

static struct data_call *add_call(struct machine *m, struct data_call call, int64_t delay_ms)
{
    call.next = m->data.calls;
    call.due = data_plan(m, delay_ms);
    m->data.calls = world_must(malloc(sizeof call));
    *m->data.calls = call;
    return m->data.calls;
}

/* ---- the clock and the node ---- */

static mono_t read_now(void *io)
{
    return world_local(io);
}

static int64_t read_wall(void *io)
{
    return world_wall(((struct machine *)io)->cluster);
}

static uint64_t draw(void *io)
{
    return rng_next(((struct machine *)io)->cluster->rng);
}

static void wake(void *io, int64_t ms)
{
    ((struct machine *)io)->data.tick_at = data_plan(io, ms);
}

static void report(void *io, enum effect_severity severity, const char *subject, const char *text)
{
    struct machine *m = io;

    m->cluster->stats.events[severity]++;
    world_trace(m->cluster, "pi%zu   data  %s: %s", m->index + 1, subject, text);
}

static void submit(void *io, const struct node_event *event)
{
    agent_post(io, event);
}

/* ---- requests ---- */

static int64_t draw_delay(struct cluster *c)
{
    return world_range(c, 1, c->disturbed && world_chance(c, 0.1) ? 2 * TIMEOUT_MS : 30);
}

static void deliver_answer(const struct data_call *call)
{
    char *text = call->message != NULL ? world_must(json_dumps(call->message, 0)) : NULL;

    call->answered(call->context, text != NULL ? ERR_NONE : call->err.code, (uint8_t *)text,
                   text != NULL ? strlen(text) : 0, call->err.text);
}

static void ask(void *io, node_id node, const char *query, data_answered *done, void *context)
{
    struct machine *m = io;
    struct cluster *c = m->cluster;
    struct machine *to = &c->machines[world_index(c, node)];
    json_t *request = world_must(json_loads(query + strlen(QUERY_PREFIX), 0, NULL));
    struct data_call answer = {
        .kind = CALL_ANSWER, .answered = done, .context = context, .number = ++c->serials};
    bool arrives =
        to->node != NULL && node_id_equal(to->id, node) && world_linked(c, m->index, to->index);

    world_trace(c, "pi%zu     asks pi%zu: %.60s", m->index + 1, to->index + 1, query);
    if (to == m) {
        answer.message = data_machine_answer(&m->data.machine, request, &answer.err);
        deliver_answer(&answer);
        json_decref(answer.message);
    } else {
        err_set(&answer.err, ERR_TIMEOUT, "it does not answer");
        add_call(m, answer, arrives ? TIMEOUT_MS : world_range(c, 1, TIMEOUT_MS));
    }
    if (to != m && arrives)
        add_call(to, (struct data_call){.kind = CALL_REQUEST, .peer = m, .number = answer.number},
                 draw_delay(c))
            ->message = json_incref(request);
    json_decref(request);
}

/* A request takes effect even if its sender has stopped waiting. */
static void serve(struct machine *m, const struct data_call *request)
{
    struct err err;
    json_t *answer = data_machine_answer(&m->data.machine, request->message, &err);
    struct data_call *waiting = request->peer->data.calls;
    int64_t delay_ms = draw_delay(m->cluster);

    while (waiting != NULL && waiting->number != request->number)
        waiting = waiting->next;
    if (waiting == NULL || !world_linked(m->cluster, m->index, request->peer->index) ||
        world_now(m->cluster) + delay_ms >= waiting->due) {
        json_decref(answer);
        return;
    }
    waiting->message = answer;
    waiting->err = err;
    waiting->due = data_plan(request->peer, delay_ms);
}

bool data_request(struct machine *m, json_t *request)
{
    struct err err = {.text = "the agent does not answer"};
    json_t *answer = NULL;
    bool accepted;

    m->data.is_running = true;
    if (data_is_idle(m))
        answer = data_machine_answer(&m->data.machine, request, &err);
    m->data.is_running = false;
    accepted = answer != NULL;
    world_trace(m->cluster, "pi%zu: agentctl data %s %s: %s", m->index + 1,
                json_string_value(json_object_get(request, "type")),
                json_string_value(json_object_get(request, "name")), accepted ? "begun" : err.text);
    json_decref(request);
    json_decref(answer);
    return accepted;
}

/* ---- the card ---- */

static int assign(void *io, const char *instance, node_id node, uint64_t folder, data_done *done,
                  void *context, struct err *err)
{
    struct machine *m = io;
    struct node_event event = {.type = NODE_ASSIGN, .assign = {.node = node, .folder = folder}};

    if (!node_id_none(node) && node_peer(m->node, node) == NULL)
        return err_set(err, ERR_NOTFOUND, "the node for %s is not a member", instance);
    snprintf(event.assign.instance, sizeof event.assign.instance, "%s", instance);
    add_call(m, (struct data_call){.kind = CALL_ASSIGN, .done = done, .context = context}, 1);
    agent_post(m, &event);
    return ERR_NONE;
}

static void write_folder(struct machine *m, size_t i, struct sim_folder folder)
{
    if (card_is_open(m, i))
        cluster_break(m->cluster, "pi%zu replaces the folder of %s while that runs", m->index + 1,
                      card_instance(i));
    m->card.folders[i] = folder;
}

int data_change_folder(struct machine *m, const char *instance, struct sim_folder folder,
                       data_done *done, void *context, struct err *err)
{
    struct cluster *c = m->cluster;
    struct data_call call = {.kind = CALL_CHANGE,
                             .done = done,
                             .context = context,
                             .index = card_find(instance),
                             .folder = folder};

    if (!node_is_stopped(m->node, instance))
        return err_set(err, ERR_CONFLICT, "%s still runs on this node", instance);
    if (world_chance(c, c->chances.store_fails)) {
        err_set(&call.err, ERR_IO, "the card has failed");
        call.index = SIM_FOLDERS;
    }
    if (call.index < SIM_FOLDERS && world_chance(c, 0.5)) /* the agent may never hear of it */
        write_folder(m, call.index, folder);
    add_call(m, call, world_range(c, 5, 300));
    return ERR_NONE;
}

static int install(void *io, const char *instance, const char *staged, uint64_t folder,
                   data_done *done, void *context, struct err *err)
{
    struct machine *m = io;
    uint64_t content = staged != NULL ? m->data.staged[card_find(staged)] : 0;

    m->cluster->stats.installs++;
    return data_change_folder(m, instance, (struct sim_folder){folder, content, .exists = true},
                              done, context, err);
}

static int set_aside(void *io, const char *instance, data_done *done, void *context,
                     struct err *err)
{
    return data_change_folder(io, instance, (struct sim_folder){0}, done, context, err);
}

static int discard(void *io, const char *path, const char *staged, data_done *done, void *context,
                   struct err *err)
{
    struct machine *m = io;

    if (card_find(staged) < SIM_FOLDERS)
        m->data.staged[card_find(staged)] = 0;
    if (path != NULL && copy_source_is_copy(path))
        copies_discard(m, card_find(staged));
    return set_aside(m, path != NULL ? strchr(path, '/') + 1 : "", done, context, err);
}

static int find_own_copy(void *io, const char *instance, uint64_t folder, int64_t since,
                         data_found *done, void *context, struct err *err)
{
    struct machine *m = io;
    struct data_call call = {
        .kind = CALL_SEARCH, .found = done, .context = context, .index = card_find(instance)};
    const struct sim_backup *own = &m->card.backups[call.index];

    (void)err;
    if (own->is_own && own->folder == folder && own->time >= since)
        call.backup = *own;
    add_call(m, call, 10);
    return ERR_NONE;
}

/* The content serves as the copy's id. */
static void finish_search(const struct data_call *call)
{
    char path[COPY_PATH_MAX], folder[DATA_FOLDER_TEXT];

    data_folder_format(call->backup.folder, folder);
    snprintf(path, sizeof path, "data/copies/%s/%s/%llu", card_instance(call->index), folder,
             (unsigned long long)call->backup.content);
    call->found(call->context, call->backup.time != 0 ? path : NULL, call->backup.time);
}

static int scan(void *io, const char *instance, data_scanned *done, void *context, struct err *err)
{
    struct machine *m = io;
    const struct data_call call = {
        .kind = CALL_SCAN, .scanned = done, .context = context, .index = card_find(instance)};

    (void)err;
    add_call(m, call, world_range(m->cluster, 1, 60));
    return ERR_NONE;
}

/* A report of a change may follow a look, whether or not there is one. */
static int look(void *io, const char *instance, const struct look_watcher *watcher, struct err *err)
{
    struct machine *m = io;
    const struct data_call call = {.kind = CALL_SCAN,
                                   .looked = watcher->done,
                                   .changed =
                                       world_chance(m->cluster, 0.3) ? watcher->changed : NULL,
                                   .context = watcher->context,
                                   .index = card_find(instance)};

    (void)err;
    add_call(m, call, world_range(m->cluster, 1, 60));
    return ERR_NONE;
}

static void end_looks(void *io, const char *instance)
{
    (void)io;
    (void)instance;
}

/* ---- the hooks of spec.dataFormat ---- */

static int run_hook(void *io, enum copy_hook hook, const char *instance,
                    const struct copy_watcher *watcher, struct err *err)
{
    struct machine *m = io;
    struct cluster *c = m->cluster;
    struct data_call call = {.kind = hook == COPY_HOOK_EXPORT ? CALL_EXPORT : CALL_IMPORT,
                             .watcher = *watcher};

    (void)instance;
    (void)err;
    if (world_chance(c, 0.1))
        err_set(&call.err, ERR_IO, "the hook has failed");
    add_call(m, call, world_range(c, 10, world_chance(c, 0.3) ? 2 * DATA_HOLD_MS : 1000));
    return ERR_NONE;
}

/* A hook that is asked to stop may take its time. */
static void end_export(void *io, const char *instance)
{
    (void)instance;
    ((struct machine *)io)->data.exported = 0;
}

static void finish_hook(struct machine *m, const struct data_call *call)
{
    const struct copy_result result = {.err = call->err};

    if (call->kind == CALL_EXPORT && card_is_open(m, SIM_EXPORTED))
        cluster_break(m->cluster, "pi%zu runs a workload beside its export", m->index + 1);
    if (call->kind == CALL_EXPORT)
        m->data.exported = card_read(m, SIM_EXPORTED);
    call->watcher.done(call->watcher.context, &result);
}

/* ---- the agent's loop ---- */

static void finish_call(struct machine *m, const struct data_call *call)
{
    if (call->kind == CALL_REQUEST) {
        serve(m, call);
    } else if (call->kind == CALL_ANSWER) {
        deliver_answer(call);
    } else if (call->kind == CALL_EXPORT || call->kind == CALL_IMPORT) {
        finish_hook(m, call);
    } else if (call->kind == CALL_SEARCH) {
        finish_search(call);
    } else if (call->kind == CALL_SCAN) { /* the content serves as the fingerprint */
        if (call->looked != NULL)
            call->looked(call->context, card_read(m, call->index), false);
        else
            call->scanned(call->context, card_read(m, call->index));
        if (call->changed != NULL)
            call->changed(call->context);
    } else if (call->kind == CALL_ASSIGN && node_is_assigning(m->node)) {
        add_call(m, *call, RETRY_MS);
    } else {
        if (call->kind == CALL_CHANGE && call->index < SIM_FOLDERS) {
            write_folder(m, call->index, call->folder);
            card_scan_folder(m, call->index);
        }
        call->done(call->context, call->err.code, &call->err);
    }
}

/* Takes a call that is due by @time off the list. False: there is none. */
static bool take_call(struct machine *m, int64_t time, struct data_call *call)
{
    for (struct data_call **at = &m->data.calls; *at != NULL; at = &(*at)->next)
        if ((*at)->due <= time) {
            *call = **at;
            free(*at);
            *at = call->next;
            return true;
        }
    return false;
}

void data_task(struct machine *m)
{
    int64_t now = world_now(m->cluster);
    struct sim_data *data = &m->data;
    struct data_call call;
    struct queued_job *job;
    mono_t deadline; /* the next check comes soon enough */

    if (!data_is_idle(m)) {
        (void)data_plan(m, m->paused_until > now ? m->paused_until - now : RETRY_MS);
        return;
    }
    for (size_t i = 0; i < SIM_FOLDERS; i++)
        if (card_is_open(m, i))
            m->card.ran_at[i] = now;
    data->is_running = true;
    while (take_call(m, now, &call)) {
        finish_call(m, &call);
        json_decref(call.message);
    }
    copies_advance(m);
    if (data->tick_at <= now) {
        data->tick_at = FOREVER;
        data_machine_tick(&data->machine);
    }
    if (data->check_at <= now) {
        data->check_at = data_plan(m, ALERTS_INTERVAL_MS);
        data_machine_check(&data->machine);
    }
    while ((job = job_queue_next(&data->queue, read_now(m), &deadline)) != NULL)
        data_machine_start_copy(&data->machine, job);
    data->is_running = false;
}

void data_begin(struct machine *m)
{
    /* No scenario verifies a dump: that step only runs programs. */
    static const struct data_io io = {.now = read_now,
                                      .wall = read_wall,
                                      .draw = draw,
                                      .wake = wake,
                                      .report = report,
                                      .submit = submit,
                                      .ask = ask,
                                      .assign = assign,
                                      .install = install,
                                      .set_aside = set_aside,
                                      .discard = discard,
                                      .find_own_copy = find_own_copy,
                                      .scan = scan,
                                      .look = look,
                                      .end_looks = end_looks,
                                      .use_current = currents_use,
                                      .keep_current = currents_keep,
                                      .drop_current = currents_drop,
                                      .copy = copies_start,
                                      .cancel = copies_cancel,
                                      .run_hook = run_hook,
                                      .end_export = end_export};
    static const bool stopping = false;

    m->data = (struct sim_data){.machine = {&io, m, m->node, m->id, m->heads[m->index].name, "",
                                            &stopping, .queue = &m->data.queue},
                                .tick_at = FOREVER,
                                .check_at = data_plan(m, ALERTS_INTERVAL_MS)};
    copies_publish(m);
    for (size_t i = 0; i < SIM_FOLDERS; i++)
        if (m->card.currents[i].copy.folder != 0)
            currents_publish(m, i);
}

void data_end(struct machine *m)
{
    struct data_call call;

    while (take_call(m, FOREVER, &call))
        json_decref(call.message);
    copies_free(m);
    data_machine_free(&m->data.machine);
}
