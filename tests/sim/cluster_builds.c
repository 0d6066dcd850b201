/* Builds, as agent/deploy/builds/uv_builder.c runs them by the real plan. The card has no room for
 * a result that may be removed. */
#include "tests/sim/cluster_internal.h"

#include <stdio.h>
#include <string.h>

#include "agent/core/work/release/release.h"

#define BLOCKED_CHANCE 0.15
#define CHECK_MS 1

static const struct platform platform = {"armhf", .release = "bookworm"};

static bool has_result(void *machine, const char *id)
{
    const struct machine *m = machine;

    for (size_t i = 0; i < m->builds.result_count; i++)
        if (strcmp(m->builds.results[i], id) == 0)
            return true;
    return false;
}

static bool is_needed(const struct plan *plan, const char *id)
{
    for (size_t i = 0; i < plan->count; i++)
        if (strcmp(plan->items[i].id, id) == 0)
            return true;
    return false;
}

static void check_unused(struct machine *m, const char *id)
{
    for (size_t i = 0; i < PROCESSES_MAX; i++) {
        const struct program *p = &m->processes[i];

        if ((p->state == PROCESS_STARTING || p->state == PROCESS_RUNNING) &&
            strcmp(p->result, id) == 0)
            cluster_break(m->cluster, "pi%zu removes the build that %s runs", m->index + 1,
                          p->name);
    }
}

static void prune(struct machine *m)
{
    struct sim_builds *builds = &m->builds;
    size_t kept = 0;

    for (size_t i = 0; i < builds->result_count; i++)
        if (is_needed(&builds->plan, builds->results[i]))
            memmove(builds->results[kept++], builds->results[i], RESULT_ID_MAX);
        else
            check_unused(m, builds->results[i]);
    builds->result_count = kept;
    builds->plan.untidy = false;
}

static void finish_job(struct machine *m, const struct plan_item *item)
{
    struct sim_builds *builds = &m->builds;
    const char *line = "ready";
    struct job_report report;

    if (world_chance(m->cluster, BLOCKED_CHANCE))
        line = "blocked no network";
    else if (memmem(item->arguments.data, item->arguments.size, "false", sizeof "false") != NULL)
        line = "failed a.c:1: error";
    else
        memcpy(builds->results[builds->result_count++], item->id, RESULT_ID_MAX);
    world_trace(m->cluster, "pi%zu builds %s: %s", m->index + 1, item->id, line);
    report = job_queue_take_line(&builds->queue, item->job.slot, world_local(m), line);
    plan_take_report(&builds->plan, &report);
}

static void survey(struct machine *m)
{
    struct plan *plan = &m->builds.plan;

    plan_survey(plan, has_result, m);
    plan->prune.is_pending = false; /* here it takes no time, and follows when no build starts */
    for (size_t i = 0; m->node != NULL && !plan->survey.is_pending && i < plan->count; i++) {
        struct plan_item *item = &plan->items[i];
        const struct node_event event = {.type = NODE_PREREQUISITE, .prerequisite = item->shown};

        if (!item->unsent)
            continue;
        item->unsent = false;
        agent_post(m, &event);
    }
}

/* Ends the processes that are done or cancelled. Returns whether any still runs. */
static bool end_processes(struct machine *m)
{
    struct job_queue *queue = &m->builds.queue;
    bool is_busy = false;

    for (size_t slot = 0; slot < JOB_SLOTS; slot++) {
        struct queued_job *job = job_queue_find_running(queue, slot);

        if (job != NULL && world_now(m->cluster) >= m->builds.job_ends[slot])
            finish_job(m, (struct plan_item *)job);
        queue->has_process[slot] = job_queue_find_running(queue, slot) != NULL;
        is_busy = is_busy || queue->has_process[slot];
    }
    return is_busy;
}

void builds_task(struct machine *m)
{
    struct sim_builds *builds = &m->builds;
    struct plan *plan = &builds->plan;
    bool is_busy = end_processes(m);
    mono_t deadline = MONO_NEVER;

    /* After a change, builds_set has asked for the next survey. */
    for (survey(m); m->node != NULL && plan->is_checked; survey(m)) {
        struct queued_job *job = job_queue_next(&builds->queue, world_local(m), &deadline);
        int64_t duration_ms;

        if (job == NULL)
            break;
        duration_ms = m->cluster->chances.build_ms;
        if (duration_ms == 0)
            duration_ms = world_range(m->cluster, 200, 15000);
        plan_start(plan, (struct plan_item *)job);
        job_queue_start(&builds->queue, job, world_local(m));
        builds->job_ends[job->slot] = world_now(m->cluster) + duration_ms;
        world_task(m, TASK_BUILDS, duration_ms, m->life);
        is_busy = true;
    }
    if (m->node == NULL)
        return;
    if (!is_busy && plan->may_prune && plan->untidy)
        prune(m);
    if (!mono_is_never(deadline))
        world_task(m, TASK_BUILDS, mono_diff(deadline, world_local(m)), m->life);
}

void builds_set(struct machine *m, const struct effect_builds *needed)
{
    struct sim_builds *builds = &m->builds;

    snprintf(builds->node, sizeof builds->node, "pi%zu", m->index + 1);
    builds->plan.queue = &builds->queue;
    builds->plan.platform = &platform;
    builds->plan.node = builds->node;
    if (plan_set(&builds->plan, needed) != ERR_NONE)
        cluster_break(m->cluster, "no memory for the builds");
    world_task(m, TASK_BUILDS, CHECK_MS, m->life);
}

/* ---- release steps ---- */

static bool has_succeeded(const struct machine *m, uint64_t version)
{
    for (size_t i = 0; i < m->builds.succeeded_count; i++)
        if (m->builds.succeeded[i] == version)
            return true;
    return false;
}

void builds_note_exit(struct machine *m, const struct program *p)
{
    if (p->is_step && p->exit.kind == SUPERVISE_EXIT_CODE && p->exit.value == 0 &&
        !has_succeeded(m, p->generation))
        m->builds.succeeded[m->builds.succeeded_count++] = p->generation;
}

/* Whether @m has a way to know what @other does: they are one node, or it counts it as present. */
static bool hears(const struct machine *m, const struct machine *other)
{
    const struct peer *peer = flock_find(&m->node->flock, other->id);

    return other->node != NULL && peer != NULL && flock_present(peer);
}

/* A step is repeated only if the nodes that knew of it are out of reach. */
static void check_step(struct machine *m, const struct program *p)
{
    struct cluster *c = m->cluster;

    for (size_t i = 0; i < c->options.nodes; i++) {
        struct machine *other = &c->machines[i];
        const struct program *rival = machine_process(other, p->name);

        if (!hears(m, other))
            continue;
        if (release_lists(&other->builds.release.value, p->generation))
            cluster_break(c, "pi%zu repeats a release step that pi%zu knows as done", m->index + 1,
                          i + 1);
        if (rival != NULL && rival != p && rival->state == PROCESS_RUNNING)
            cluster_break(c, "pi%zu and pi%zu both run a release step", m->index + 1, i + 1);
    }
}

static void check_released(struct machine *m, const struct program *p, uint64_t version)
{
    for (size_t i = 0; i < m->cluster->options.nodes; i++)
        if (has_succeeded(&m->cluster->machines[i], version))
            return;
    cluster_break(m->cluster, "pi%zu starts %s before its release step", m->index + 1, p->name);
}

void builds_start(struct machine *m, struct program *p, const struct effect_start *start)
{
    const struct desired_workload *workload = start->workload;

    p->is_step = text_ends_with(p->name, RELEASE_SUFFIX);
    if (p->is_step) {
        p->fails = strcmp(start->args[0], "fails") == 0;
        p->crash_ms = 0;
        check_step(m, p);
    } else if (result_release_version(workload) != 0) {
        check_released(m, p, result_release_version(workload));
    }
    if (workload->result_count == 0)
        return;
    result_format_id(&workload->results[0], &platform, p->result);
    if (!has_result(m, p->result))
        cluster_break(m->cluster, "pi%zu starts %s without its build", m->index + 1, p->name);
}

void cluster_remove_builds(struct cluster *c, size_t node)
{
    c->machines[node].builds.result_count = 0;
}

/* Any build counts, since the two nodes may be about to apply different commits. */
static bool can_run(const struct machine *m, const struct desired_workload *w)
{
    return m->head >= 0 && (w->result_count == 0 || m->builds.result_count > 0);
}

/* That may be an older version, or on the node for which the stop was decided a moment ago. */
static bool serves_elsewhere(const struct cluster *c, const struct program *stopped)
{
    for (const struct machine *m = c->machines; m < c->machines + c->options.nodes; m++)
        for (const struct program *p = m->processes; p < m->processes + PROCESSES_MAX; p++) {
            bool serves = p->state == PROCESS_RUNNING && !p->stopping && process_healthy(m, p);

            if (serves && p != stopped && strcmp(p->name, stopped->name) == 0)
                return true;
        }
    return false;
}

void builds_check_move(struct machine *m, const struct program *stopped)
{
    struct cluster *c = m->cluster;
    const struct instance *instance = instance_find(&m->node->work, stopped->name);
    const struct machine *to;

    if (instance == NULL || instance->placement != PLACEMENT_ENDING || instance->workload == NULL ||
        node_id_none(instance->moved_to) || stopped->stopping || !process_healthy(m, stopped))
        return;
    if (flock_self(&m->node->flock)->facts.draining ||
        !work_may_run(&m->node->work, instance->workload, m->id))
        return;
    if (serves_elsewhere(c, stopped))
        return;
    to = &c->machines[world_index(c, instance->moved_to)];
    if (node_id_equal(to->id, instance->moved_to) && !can_run(to, instance->workload))
        cluster_break(c, "pi%zu stops %s for pi%zu, which cannot run it", m->index + 1,
                      stopped->name, to->index + 1);
}
