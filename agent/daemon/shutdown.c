/* Shuts the agent down and frees it. */
#include <stdlib.h>

#include "agent/daemon/agent.h"
#include "agent/daemon/os_notify.h"
#include "agent/network/vip/os_fence.h"
#include "agent/sys/os_clock.h"

#define LEAVE_MS 400   /* how long the leave messages are repeated */
#define NEEDED_MS 100  /* between checks whether this node's vote is still needed */
#define STOPPED_MS 100 /* between checks whether the workloads have stopped */

/* Calls @stopped at once if the worker was never created. */
static void stop_worker(struct worker **worker, void (*stopped)(void *context), void *context)
{
    struct worker *stopping = *worker;

    *worker = NULL;
    if (stopping != NULL)
        worker_stop(stopping, stopped, context);
    else
        stopped(context);
}

static void close_timer(uv_timer_t *timer) /* if it was initialized */
{
    if (uv_handle_get_type((uv_handle_t *)timer) == UV_TIMER)
        uv_close((uv_handle_t *)timer, NULL);
}

static void stop_store(void *context)
{
    struct agent *agent = context;

    persist_retry(&agent->persist);
    journal_close(&agent->journal);
    stop_worker(&agent->persist.store, api_close, &agent->api);
}

static void stop_git(void *context)
{
    struct agent *agent = context;

    agent->wire.git = NULL;
    stop_worker(&agent->repository.git, stop_store, agent);
}

static void stop_remotes(void *context)
{
    struct agent *agent = context;

    stop_worker(&agent->repository.remotes.worker, stop_git, agent);
}

static void stop_fetcher(void *context)
{
    struct agent *agent = context;

    stop_worker(&agent->api.fetcher, stop_remotes, agent);
}

static void stop_deleter(void *context)
{
    struct agent *agent = context;

    stop_worker(&agent->data.deleter, stop_fetcher, agent);
}

static void stop_data(void *context)
{
    struct agent *agent = context;

    stop_worker(&agent->data.worker, stop_deleter, agent);
}

static void stop_disk_workers(void *context)
{
    struct agent *agent = context;

    for (size_t i = 0; i < DISK_WORK_KINDS; i++)
        if (agent->self.disk_workers[i] != NULL) {
            stop_worker(&agent->self.disk_workers[i], stop_disk_workers, agent);
            return;
        }
    stop_data(agent);
}

/* Stops the workers before the HTTP servers, so that requests that wait for a worker still get
 * their replies. The git worker stops before the store's, so that what it has read is stored. */
void agent_close(struct agent *agent)
{
    agent->self.stopping = true;
    queue_close(&agent->queue);
    trust_join_cancel(&agent->trust);
    remotes_close(&agent->repository.remotes);
    uv_sync_close(agent->repository.sync);
    wire_close(&agent->wire);
    uv_jobs_close(&agent->jobs);
    peer_images_close(&agent->peer_images);
    job_table_close(&agent->job_table);
    opening_watch_close(&agent->openings);
    image_watch_close(&agent->images);
    executor_close(&agent->executor, !agent->released);
    folders_close(&agent->folders);
    relocator_close(&agent->relocator);
    disks_close(&agent->disks);
    server_watch_close(&agent->servers);
    space_guard_close(&agent->space);
    updater_close(&agent->updater);
    certifier_close(&agent->certifier);
    enforcer_close(&agent->executor.enforcer);
    proxy_close(&agent->proxy);
    lag_close(&agent->self.lag);
    close_timer(&agent->periodic);
    close_timer(&agent->leave);
    close_timer(&agent->disk.timer);
    close_timer(&agent->retention.timer);
    close_timer(&agent->recorder.timer);
    close_timer(&agent->repository.remotes.timer);
    close_timer(&agent->upgrade.timer);
    close_timer(&agent->upgrade.reap);
    close_timer(&agent->data.timer);
    close_timer(&agent->api.changed);
    close_timer(&agent->api.view_timer);
    close_timer(&agent->api.restart_timer);
    for (int i = 0; i < 3; i++)
        uv_close((uv_handle_t *)&agent->signals[i], NULL);
    stop_worker(&agent->disk.worker, self_closed, NULL);
    stop_worker(&agent->hooks.worker, stop_disk_workers, agent);
}

static void on_left(uv_timer_t *timer)
{
    struct agent *agent = timer->data;

    if (agent->released && node_needed(agent->self.node, os_clock_now()))
        uv_timer_start(timer, on_left, NEEDED_MS, 0);
    else
        agent_close(agent);
}

void agent_stop(struct agent *agent, int exit_status)
{
    struct node_event leave = {.type = NODE_LEAVE};

    if (agent->self.stopping)
        return;
    os_notify("STOPPING=1");
    agent->exit_status = exit_status;
    agent->released = agent->self.node != NULL;
    queue_submit(&agent->queue, &leave);
    agent->self.stopping = true;
    uv_timer_start(&agent->leave, on_left, agent->self.node != NULL ? LEAVE_MS : 0, 0);
}

static void on_shutting_down(uv_timer_t *timer)
{
    struct agent *agent = timer->data;

    if (agent->self.node == NULL || node_has_shut_down(agent->self.node))
        agent_stop(agent, 0);
}

void agent_shut_down(struct agent *agent)
{
    if (agent->self.stopping)
        return;
    queue_submit(&agent->queue, &(struct node_event){.type = NODE_SHUTDOWN});
    if (agent->self.node != NULL && node_is_handing_over(agent->self.node))
        proxy_drain_node(&agent->proxy, true);
    uv_timer_start(&agent->leave, on_shutting_down, STOPPED_MS, STOPPED_MS);
}

void agent_end(struct agent *agent, int exit_status)
{
    if (agent->self.stopping)
        return;
    agent->exit_status = exit_status;
    agent->self.stopping = true;
    uv_timer_start(&agent->leave, on_left, 0, 0);
}

void agent_free(struct agent *agent)
{
    node_free(agent->self.node);
    trust_free(&agent->trust);
    wire_leave(&agent->wire);
    uv_sync_free(agent->repository.sync);
    os_fence_drop(agent->executor.fence);
    relocator_free(&agent->relocator);
    data_machine_free(&agent->data.machine);
    persist_free(&agent->persist);
    history_recorder_free(&agent->recorder);
    keys_wipe(&agent->self.identity, sizeof agent->self.identity);
    free(agent->api.hosts);
    free(agent->api.names);
    k3s_free(agent->k3s);
    free(agent);
}
