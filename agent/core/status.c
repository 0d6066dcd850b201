/* The snapshot that people see, made from the node's machine. */
#include "agent/core/status.h"

#include <stdio.h>
#include <stdlib.h>

#include "agent/core/data/systems.h"
#include "agent/core/flock/waits.h"
#include "agent/core/health/headline.h"
#include "agent/core/status_parts.h"
#include "agent/core/work/trial/page_search.h"
#include "agent/desired/image/container.h"
#include "proto/base/array.h"

const char *status_member_state_name(enum status_member_state state)
{
    static const char *const names[] = {[STATUS_ALIVE] = "alive",
                                        [STATUS_SUSPECT] = "suspect",
                                        [STATUS_DEAD] = "dead",
                                        [STATUS_LEFT] = "left",
                                        [STATUS_QUARANTINED] = "quarantined"};
    return names[state];
}

const char *status_instance_state_name(uint8_t state)
{
    static const char *const names[] = {
        [VALUE_WAITING] = "waiting", [VALUE_STARTING] = "starting",  [VALUE_RUNNING] = "running",
        [VALUE_READY] = "ready",     [VALUE_STOPPING] = "stopping",  [VALUE_BACKOFF] = "backoff",
        [VALUE_FAILED] = "failed",   [VALUE_COMPLETED] = "completed"};
    return state >= VALUE_WAITING && state <= VALUE_COMPLETED ? names[state] : "unknown";
}

void status_free(struct status *status)
{
    if (status == NULL)
        return;
    free(status->nodes);
    free(status->vips);
    for (size_t i = 0; status->apps != NULL && i < status->app_count; i++) {
        free(status->apps[i].runs);
        free(status->apps[i].vote_wait);
    }
    free(status->apps);
    free(status->instances);
    free(status->objects);
    free(status->paths);
    free(status->drifts);
    free(status->troubles);
    free(status->installs);
    free(status->data);
    free(status->disks);
    free(status->pairs);
    free(status->revisions);
    free(status->pushes);
    free(status);
}

static enum status_member_state member_state(uint8_t state)
{
    switch (state) {
    case MEMBER_ALIVE:
        return STATUS_ALIVE;
    case MEMBER_SUSPECT:
        return STATUS_SUSPECT;
    case MEMBER_LEFT:
        return STATUS_LEFT;
    default:
        return STATUS_DEAD;
    }
}

static void fill_nodes(const struct work *work, mono_t now, struct status *status)
{
    for (size_t i = 0; i < work->flock->peer_count; i++) {
        const struct peer *peer = &work->flock->peers[i];
        struct status_node *out = &status->nodes[status->node_count++];
        struct member_view view;

        *out = (struct status_node){.id = peer->id,
                                    .name = peer->head.name,
                                    .self = peer->self,
                                    .state = member_state(peer->state),
                                    .deaf = flock_unheard_by(peer, now),
                                    .machine_answers = flock_machine_answers(peer, now),
                                    .disk_problem = flock_disk_problem(work->flock, peer),
                                    .addr = peer->head.addr,
                                    .rtt_ms = -1,
                                    .role = peer->head.role,
                                    .version = peer->head.version,
                                    .schema = versions_schema(peer->head.version),
                                    .facts = peer->facts,
                                    .commit = peer->commit,
                                    .keys = peer->keys};
        memcpy(out->public_key, peer->head.public_key, sizeof out->public_key);
        (void)commits_read_holdup(work->commits, peer, &out->holdup);
        commits_find_unhealthy(work->commits, peer, out->unhealthy);
        out->has_proxy = proxy_state(work->flock, peer, &out->proxy_open);
        flock_load_of(work->flock, peer, &out->load);
        flock_architecture(work->flock, peer, out->architecture, sizeof out->architecture);
        out->has_64_bit_kernel = flock_has_64_bit_kernel(work->flock, peer);
        out->system = systems_of_node(work->flock, peer->id);
        if (peer->quarantined)
            out->state = STATUS_QUARANTINED;
        if (peer->self || membership_find(work->flock->members, peer->id, &view) != ERR_NONE)
            continue;
        out->heard_ms = view.heard.ms == 0 ? -1 : mono_diff(now, view.heard);
        if (view.rtt_ms > 0)
            out->rtt_ms = (int32_t)view.rtt_ms;
        if (view.addr.family != 0)
            out->addr = view.addr;
    }
    array_sort(status->nodes, status->node_count, sizeof *status->nodes,
               offsetof(struct status_node, name));
}

/* Whether @to's record may still say what was true while one of the two nodes was away. */
static bool is_outdated_cut(const struct flock *flock, const struct peer *to,
                            const struct value_path *path)
{
    const struct peer *from = flock_find(flock, path->from);
    mono_t settled = mono_add(flock->core->now, -2 * (int64_t)FLOCK_PATHS_MS);

    return !path->hears && !to->self && from != NULL && flock_present(from) &&
           (mono_before(settled, to->since) || mono_before(settled, from->since));
}

/* Of nodes that are here, about nodes that are or should be. The nodes stand sorted by name. */
static void fill_paths(const struct work *work, struct status *status, size_t room)
{
    for (size_t i = 0; i < status->node_count; i++) {
        const struct peer *to = flock_find(work->flock, status->nodes[i].id);
        struct value_paths paths;
        if (to == NULL || (!to->self && !flock_present(to)) ||
            !flock_paths(work->flock, to, &paths))
            continue;
        for (size_t k = 0; k < status->node_count; k++)
            for (size_t j = 0; j < paths.count && status->path_count < room; j++)
                if (node_id_equal(paths.paths[j].from, status->nodes[k].id) &&
                    !is_outdated_cut(work->flock, to, &paths.paths[j]))
                    status->paths[status->path_count++] = (struct status_path){
                        .to = to->head.name,
                        .from = status->nodes[k].name,
                        .hears = paths.paths[j].hears &&
                                 !(status->nodes[i].deaf && status->nodes[k].self),
                        .rtt_ms = paths.paths[j].rtt_ms,
                        .loss_pct = paths.paths[j].loss_pct,
                        .stream = value_path_streams(&paths.paths[j])};
    }
}

/* Adds the instances of @w on all nodes, whose records are "instance/WORKLOAD.NUMBER". */
static void fill_instances(const struct work *work, const struct desired_workload *w,
                           struct status *status)
{
    char prefix[RECORD_KEY_MAX];
    struct records_walk walk;

    snprintf(prefix, sizeof prefix, "instance/%.100s.", w->name);
    for (walk = records_walk(work->flock->records, NODE_NONE, prefix); records_next(&walk);) {
        const struct record_view *view = &walk.record;
        const struct peer *peer = flock_find(work->flock, view->author);
        struct status_instance *out = &status->instances[status->instance_count];

        if (peer == NULL || strchr(view->key + strlen(prefix), '.') != NULL ||
            value_instance_decode(view->value, view->value_len, &out->value) != ERR_NONE)
            continue;
        snprintf(out->name, sizeof out->name, "%.*s", INSTANCE_MAX - 1,
                 view->key + strlen("instance/"));
        out->node = peer->id;
        out->node_name = peer->head.name;
        out->node_alive = flock_present(peer);
        out->outdated = outdated_read(work, peer, out->name);
        out->has_no_page = w->page != NULL && page_search_found_none(work, peer->id, w->name);
        if (out->value.reason[0] != '\0')
            out->wait = waits_read(work->flock, peer, out->name, out->package_step);
        status->instance_count++;
    }
}

static int64_t next_run(const struct work *work, const struct desired_workload *w, int64_t wall)
{
    struct cron cron = {.handled_s = wall};
    int64_t next;

    if (!w->cron || w->schedule.suspend ||
        cron_parse(w->schedule.expression, &cron.schedule, NULL) != ERR_NONE ||
        runs_zone(work->core, w->schedule.time_zone, &cron.zone, NULL) != ERR_NONE)
        return 0;
    next = cron_next(&cron.schedule, &cron.zone, wall);
    return next == CRON_NEVER ? 0 : next;
}

static bool runs_now(const struct status *status, const struct status_app *app)
{
    for (size_t i = app->first; i < app->first + app->count; i++) {
        uint8_t state = status->instances[i].value.state;
        bool has_process = state >= VALUE_STARTING && state <= VALUE_STOPPING;

        if (has_process && status->instances[i].node_alive)
            return true;
    }
    return false;
}

/* A dead node's last records stay until it returns, and must not keep a stopped app listed. */
static bool is_on_living_node(const struct status *status, const struct status_app *app)
{
    for (size_t i = app->first; i < app->first + app->count; i++)
        if (status->instances[i].node_alive)
            return true;
    return false;
}

static void fill_singleton(const struct work *work, const struct desired_workload *w,
                           const struct status *status, struct status_app *app)
{
    char text[SINGLETON_TEXT_MAX];

    app->no_failover = singleton_find_risk(work, w);
    app->challenged =
        w->singleton &&
        tie_breaker_is_asked(work->addresses, singleton_lease(w->name), &app->defended);
    app->unconfirmed =
        app->defended && tie_breaker_is_unconfirmed(work->addresses, singleton_lease(w->name));
    for (size_t i = app->first; i < app->first + app->count; i++)
        if (status->instances[i].node_alive && status->instances[i].value.state != VALUE_WAITING)
            return;
    if (app->pending != NULL || app->desired == 0 || !singleton_describe_wait(work, w, text))
        return;
    app->pending = app->vote_wait = strdup(text);
    app->no_failover = NULL;
}

/* A container may only prepare something for the others, and has then done all that it should. */
static void count_ready(const struct desired_workload *w, const struct status *status,
                        struct status_app *out)
{
    for (size_t k = out->first; k < status->instance_count; k++) {
        const struct status_instance *instance = &status->instances[k];
        bool is_done = instance->value.state == VALUE_COMPLETED && w->container != NULL && !w->cron;

        if (instance->node_alive && (instance->value.state == VALUE_READY || is_done))
            out->ready++;
        out->has_ended |= is_done && !w->container->spec->runs_once;
    }
}

static void fill_apps(const struct work *work, struct status *status)
{
    for (size_t i = 0; i < work->core->desired->workload_count; i++) {
        const struct desired_workload *w = &work->core->desired->workloads[i];
        struct status_app *out = &status->apps[status->app_count++];
        const struct suspension *suspended = commits_suspended(work->commits, w->app);
        const struct desired *before = state_desired(work->commits->baseline);
        const struct group *trial = commits_find_trial(work->commits, w);
        bool is_new = before != NULL && desired_workload(before, w->name) == NULL;

        *out = (struct status_app){.name = w->name,
                                   .app = w->app,
                                   .kind = w->cron ? "CronWorkload" : "Workload",
                                   .file = w->file,
                                   .depends_on = w->depends_on,
                                   .desired = w->cron ? 0 : w->replicas,
                                   .schedule = w->cron ? w->schedule.expression : NULL,
                                   .next_run = next_run(work, w, status->now),
                                   .first = status->instance_count};
        out->pending = work_pending(work, w->name);
        out->waived = w->cron && w->apart_from == NULL && !w->schedule.suspend && is_new;
        out->untried = commits_is_untried(work->commits, w);
        out->changed_by = trial != NULL && !out->untried ? trial->commit : NULL;
        if (w->cron && work_runs(work, w, &out->runs, &out->run_count) != ERR_NONE)
            out->run_count = 0;
        if (suspended != NULL)
            out->suspended = &suspended->value;
        fill_instances(work, w, status);
        out->count = status->instance_count - out->first;
        count_ready(w, status, out);
        out->off = w->cron ? w->schedule.suspend && !runs_now(status, out)
                           : w->replicas == 0 && !is_on_living_node(status, out);
        fill_singleton(work, w, status, out);
    }
}

int status_make(const struct work *work, mono_t now, int64_t wall, struct status **out)
{
    struct status *status = calloc(1, sizeof *status);
    const struct desired *desired = work->core->desired;
    size_t instances = records_count(work->flock->records, NODE_NONE, "instance/");
    size_t objects = desired != NULL ? status_count_k3s(work) : 0;

    if (status == NULL)
        return ERR_NOMEM;
    status->now = wall;
    status->self = work->core->config.self;
    status->self_name = work->core->config.head.name;
    status->lease_ms = leases_term(work->addresses->leases);
    status->loading = desired == NULL &&
                      (work->core->config.has_applied || work->commits->marks.good[0][0] != '\0') &&
                      work->core->config.head.role != VALUE_ROLE_WITNESS;
    status->cluster = desired != NULL && desired->cluster_name != NULL ? desired->cluster_name : "";
    status->nodes = calloc(work->flock->peer_count, sizeof *status->nodes);
    status->vips = calloc(DESIRED_VIPS_MAX + SERVICES_MAX, sizeof *status->vips);
    status->apps =
        calloc((desired != NULL ? desired->workload_count : 0) + objects + 1, sizeof *status->apps);
    status->objects = calloc(objects + 1, sizeof *status->objects);
    status->instances = calloc(instances + 1, sizeof *status->instances);
    status->paths = calloc(work->flock->peer_count * VALUE_PATHS_MAX, sizeof *status->paths);
    if (status->nodes == NULL || status->vips == NULL || status->apps == NULL ||
        status->instances == NULL || status->paths == NULL || status->objects == NULL ||
        status_fill_reports(work, status) != ERR_NONE ||
        status_fill_revisions(work->commits, now, status) != ERR_NONE) {
        status_free(status);
        return ERR_NOMEM;
    }
    fill_nodes(work, now, status);
    fill_paths(work, status, work->flock->peer_count * VALUE_PATHS_MAX);
    if (desired != NULL) {
        status_fill_vips(work, now, status);
        fill_apps(work, status);
        status_fill_reach(work, status);
        status_fill_backups(work, status);
        status->desired = desired;
        status->foreign = desired->foreign;
        status->foreign_count = desired->foreign_count;
        status_fill_k3s(work, status);
        (void)sealed_describe_problem(work, &status->secret_problem);
    }
    if (desired != NULL && (status_fill_data(work, status) != ERR_NONE ||
                            status_fill_pairs(work, status) != ERR_NONE)) {
        status_free(status);
        return ERR_NOMEM;
    }
    headline_evaluate(status);
    *out = status;
    return ERR_NONE;
}
