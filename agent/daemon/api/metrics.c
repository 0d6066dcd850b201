/* The Prometheus metrics of this node. */
#include "agent/daemon/api/inside.h"

#include <math.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/machine/pair.h"
#include "agent/daemon/web/exposition.h"
#include "agent/daemon/web/status_json.h"
#include "agent/sys/os_host.h"

enum { ALWAYS = -1, UNLESS_0 = -2 };

static void write_number(struct exposition *e, const char *name, const char *help, double value)
{
    if (isnan(value))
        return; /* not available on this machine */
    exposition_family(e, name, help);
    exposition_sample(e, value, NULL);
}

static void write_host(struct exposition *e, const struct os_host *h)
{
    write_number(e, "process_cpu_seconds_total", "CPU time used by agentd.", h->self_cpu_s);
    write_number(e, "process_resident_memory_bytes", "Resident memory of agentd.",
                 h->self_resident);
    write_number(e, "process_open_fds", "Open file descriptors of agentd.", h->self_files);
    write_number(e, "covey_node_temperature_celsius", "CPU temperature.", h->temperature_c);
    write_number(e, "covey_node_undervoltage", "1 while the Pi's power supply is under voltage.",
                 h->undervoltage);
    write_number(e, "covey_node_throttled", "Firmware flags, as in vcgencmd get_throttled.",
                 h->throttled);
    write_number(e, "covey_node_card_life_used_ratio",
                 "Wear of an eMMC. SD cards do not report it.", h->card_life_used);
    write_number(e, "covey_node_card_written_bytes_total",
                 "Bytes written to the root device since boot.", h->card_written);
    write_number(e, "covey_node_card_writes_total", "Write requests of the root device since boot.",
                 h->card_writes);
    write_number(e, "covey_node_card_write_seconds_total",
                 "Time that write requests of the root device took.", h->card_write_s);
    write_number(e, "covey_node_load1", "Load average over one minute.", h->load1);
    write_number(e, "covey_node_memory_bytes", "Memory of the node.", h->memory_total);
    write_number(e, "covey_node_memory_available_bytes", "Available memory.", h->memory_available);
    write_number(e, "covey_node_disk_bytes", "Size of the state folder's file system.",
                 h->disk_total);
    write_number(e, "covey_node_disk_free_bytes", "Free space on the state folder's file system.",
                 h->disk_free);
    write_number(e, "covey_node_uptime_seconds", "Time since boot.", h->uptime_s);
}

static void write_agent(struct exposition *e, const struct api *api, const struct status *status)
{
    const struct wire_counters *wire = channel_counters(api->wire->channel);
    size_t alive = 0;
    size_t held = 0;
    bool refused = status->failed_push.commit != NULL;

    for (size_t i = 0; i < status->node_count; i++) {
        const struct status_node *n = &status->nodes[i];
        alive += n->state == STATUS_ALIVE;
        if (n->self &&
            (n->commit.state == VALUE_COMMIT_FAILED || n->commit.state == VALUE_COMMIT_DIVERGED))
            refused = true;
    }
    for (size_t i = 0; i < status->vip_count; i++)
        held += status->vips[i].here;
    exposition_family(e, "covey_build_info", "Version of agentd.");
    exposition_sample(e, 1, "version", COVEY_VERSION, "node", api->self->name, NULL);
    write_number(e, "covey_logs_bytes", "Total size of workload logs on disk.",
                 (double)api->retention->bytes);
    write_number(e, "covey_logs_removed_bytes_total",
                 "Logs deleted to free space, or because their instance was removed.",
                 (double)api->retention->removed_bytes);
    write_number(e, "covey_members_alive", "Members that are alive, as this node sees them.",
                 (double)alive);
    write_number(e, "covey_members", "Members that this node knows.", (double)status->node_count);
    write_number(e, "covey_vips_held", "Virtual IPs that this node holds.", (double)held);
    write_number(e, "covey_agreed", "1 while every responding agent applies the same commit.",
                 status->agreed);
    write_number(
        e, "covey_commit_refused",
        "1 while the newest commit is not applied by this node: it failed, or was rolled back.",
        refused);
    write_number(e, "covey_sent_bytes_total", "Datagrams sent, headers included.",
                 (double)api->wire->sent_bytes);
    write_number(e, "covey_sent_lease_bytes_total", "Lease messages among them.",
                 (double)api->wire->sent_lease_bytes);
    exposition_histogram(e, "covey_event_loop_lag_seconds",
                         "Duration of one iteration of agentd's event loop.", lag_bounds,
                         LAG_BOUNDS, api->self->lag.counts, api->self->lag.sum);
    exposition_family(e, "covey_datagrams_total", "Datagrams received, by result.");
    for (int reason = 0; reason < WIRE_REASONS; reason++)
        exposition_sample(e, (double)wire->count[reason], "result", wire_reason_name(reason), NULL);
}

/* ---- workloads ---- */

static bool is_here(const struct status *status, const struct status_instance *instance)
{
    return node_id_equal(instance->node, status->self);
}

/* k3s objects can share a name, so they also get namespace and kind labels. Workloads do not. */
static void write_replicas(struct exposition *e, const struct status_app *app, size_t value)
{
    if (app->object != NULL)
        exposition_sample(e, (double)value, "workload", app->name, "namespace", app->object->space,
                          "kind", app->kind, NULL);
    else
        exposition_sample(e, (double)value, "workload", app->name, NULL);
}

static void write_states(struct exposition *e, const struct status *status)
{
    exposition_family(e, "covey_instance_state", "1 for the state that the instance is in.");
    for (size_t i = 0; i < status->instance_count; i++)
        if (is_here(status, &status->instances[i]))
            exposition_sample(e, 1, "instance", status->instances[i].name, "state",
                              status_instance_state_name(status->instances[i].value.state), NULL);
    exposition_family(e, "covey_instance_restarts_total", "Starts after the first.");
    for (size_t i = 0; i < status->instance_count; i++)
        if (is_here(status, &status->instances[i]))
            exposition_sample(e, status->instances[i].value.restarts, "instance",
                              status->instances[i].name, NULL);
    exposition_family(e, "covey_workload_replicas", "Replicas that the desired state asks for.");
    for (size_t i = 0; i < status->app_count; i++)
        write_replicas(e, &status->apps[i], status->apps[i].desired);
    exposition_family(e, "covey_workload_replicas_ready",
                      "Replicas that are ready, in the whole cluster.");
    for (size_t i = 0; i < status->app_count; i++)
        write_replicas(e, &status->apps[i], status->apps[i].ready);
}

static void write_addresses(struct exposition *e, const struct status *status)
{
    exposition_family(e, "covey_vip_held", "1 while this node holds the virtual IP, else 0.");
    for (size_t i = 0; i < status->vip_count; i++)
        exposition_sample(e, status->vips[i].here, "vip", status->vips[i].name, NULL);
}

static void write_pairs(struct exposition *e, const struct status *status)
{
    if (status->pair_count == 0)
        return;
    exposition_family(e, "covey_pair_state", "1 for the state that the pair is in, else 0.");
    for (size_t i = 0; i < status->pair_count; i++)
        for (enum pair_state state = 0; state < PAIR_STATES; state++)
            exposition_sample(e, status->pairs[i].state == state, "workload", status->pairs[i].name,
                              "state", pair_state_name(state), NULL);
    exposition_family(e, "covey_pair_term", "Rises with each failover, switchover and restore.");
    for (size_t i = 0; i < status->pair_count; i++)
        exposition_sample(e, status->pairs[i].term, "workload", status->pairs[i].name, NULL);
    exposition_family(e, "covey_pair_automatic", "1 if the pair has automatic failover, else 0.");
    for (size_t i = 0; i < status->pair_count; i++)
        exposition_sample(e, status->pairs[i].automatic, "workload", status->pairs[i].name, NULL);
    exposition_family(e, "covey_pair_copied_ratio",
                      "Progress of the copy to the standby, from 0 to 1.");
    for (size_t i = 0; i < status->pair_count; i++)
        if (status->pairs[i].copied_percent >= 0)
            exposition_sample(e, status->pairs[i].copied_percent / 100.0, "workload",
                              status->pairs[i].name, NULL);
}

/* Runs are listed newest first. */
static void write_crons(struct exposition *e, const struct status *status)
{
    exposition_family(e, "covey_cron_succeeded_timestamp_seconds",
                      "Time of the CronWorkload's last successful run in its history.");
    for (size_t i = 0; i < status->app_count; i++) {
        const struct status_app *app = &status->apps[i];
        size_t run = 0;
        while (run < app->run_count && (app->runs[run].value.state != VALUE_RUN_ENDED ||
                                        app->runs[run].value.exit_code != 0))
            run++;
        if (run < app->run_count)
            exposition_sample(e, (double)app->runs[run].value.ended, "workload", app->name, NULL);
    }
}

static void write_drift(struct exposition *e, const struct status *status)
{
    exposition_family(e, "covey_drift",
                      "1 for each manual change on this node that drift: warn leaves in place.");
    for (size_t i = 0; i < status->drift_count; i++)
        if (strcmp(status->drifts[i].node_name, status->self_name) == 0)
            exposition_sample(e, 1, "subject", status->drifts[i].subject, "app",
                              status->drifts[i].value.app, NULL);
}

static void write_troubles(struct exposition *e, const struct api *api, const struct status *status)
{
    exposition_family(e, "covey_health",
                      "Cluster health as in agentctl status: 0 all good, 1 degraded, 2 failed.");
    exposition_sample(e, status->health, NULL);
    exposition_family(e, "covey_alert_firing", "1 for each of the agent's own alerts that fires.");
    for (size_t i = 0; i < api->alerts->count; i++)
        if (api->alerts->list[i].fires)
            exposition_sample(e, 1, "name", api->alerts->list[i].condition->name, "subject",
                              api->alerts->list[i].subject, NULL);
    exposition_family(e, "covey_trouble",
                      "1 for each problem of this node itself: its disk, its Git remotes.");
    for (size_t i = 0; i < status->trouble_count; i++)
        if (strcmp(status->troubles[i].node_name, status->self_name) == 0)
            exposition_sample(e, 1, "subject", status->troubles[i].subject, NULL);
    if (api->self->config->repository.remote_count > 0 ||
        remotes_is_connected(&api->repository->remotes))
        write_number(e, "covey_remote_success_timestamp_seconds",
                     "Unix time of a Git remote's last response; 0: none since agentd started.",
                     (double)api->repository->remotes.answered_s);
}

#define AT(member) offsetof(struct instance_stats, member) /* a uint64_t */

static const struct {
    const char *name;
    const char *help;
    size_t at;
    double unit;
    int from; /* the cgroup controller that provides it, ALWAYS, or UNLESS_0 */
} columns[] = {
    {"covey_instance_memory_bytes", "Memory used by the instance's cgroup.", AT(usage.memory), 1,
     OS_CGROUP_MEMORY},
    {"covey_instance_memory_limit_bytes", "Memory limit of the instance.", AT(memory_limit), 1,
     UNLESS_0},
    {"covey_instance_cpu_seconds_total", "CPU time used by the instance.", AT(usage.cpu_us), 1e6,
     OS_CGROUP_CPU},
    {"covey_instance_processes", "Processes and threads.", AT(usage.pids), 1, OS_CGROUP_PIDS},
    {"covey_instance_oom_kills_total", "Processes killed by the OOM killer.", AT(usage.oom_kills),
     1, OS_CGROUP_MEMORY},
    {"covey_instance_forks_refused_total", "Forks refused at the instance's process limit.",
     AT(usage.pids_refused), 1, OS_CGROUP_PIDS},
    {"covey_instance_log_bytes_total", "Bytes that this run has written to its output.",
     AT(log_bytes), 1, ALWAYS},
    {"covey_instance_log_lines_total", "Lines of this run that are in its log.", AT(log_lines), 1,
     ALWAYS},
    {"covey_instance_log_dropped_total", "Lines of this run that were lost.", AT(log_dropped), 1,
     ALWAYS},
};

static void write_instances(struct exposition *e, const struct instance_stats *stats, size_t count)
{
    static const char *const probes[] = {[HEALTH_STARTUP] = "startup",
                                         [HEALTH_READINESS] = "readiness",
                                         [HEALTH_LIVENESS] = "liveness",
                                         [HEALTH_WRITE] = "write"};

    for (size_t c = 0; c < sizeof columns / sizeof columns[0]; c++) {
        int from = columns[c].from;
        exposition_family(e, columns[c].name, columns[c].help);
        for (size_t i = 0; i < count; i++) {
            uint64_t value;
            memcpy(&value, (const char *)&stats[i] + columns[c].at, sizeof value);
            if (from >= 0 ? stats[i].usage.known[from] : from == ALWAYS || value != 0)
                exposition_sample(e, (double)value / columns[c].unit, "instance", stats[i].name,
                                  NULL);
        }
    }
    exposition_family(e, "covey_instance_probe_seconds", "Duration of the latest probe.");
    for (size_t i = 0; i < count; i++)
        for (int which = 0; which < HEALTH_PROBES; which++)
            if (stats[i].probe_ms[which] >= 0)
                exposition_sample(e, (double)stats[i].probe_ms[which] / 1000, "instance",
                                  stats[i].name, "probe", probes[which], NULL);
}

void api_get_metrics(struct api *api, struct http_request *request)
{
    bool open_metrics = exposition_wants_open_metrics(http_header(request, "Accept"));
    struct exposition exposition = {.open_metrics = open_metrics}, *e = &exposition;
    struct instance_stats *stats = NULL;
    struct status *status;
    struct os_host host;
    size_t count = 0;
    char *text;
    size_t size;

    os_host_read("", api->self->config->state_dir, &host);
    write_host(e, &host);
    status = self_status(api->self);
    if (status != NULL) {
        write_agent(e, api, status);
        write_states(e, status);
        write_addresses(e, status);
        write_pairs(e, status);
        write_crons(e, status);
        write_drift(e, status);
        write_troubles(e, api, status);
        api_proxy_metrics(api, e);
        uv_instances_stats(api->executor->instances, &stats, &count);
        write_instances(e, stats, count);
    }
    free(stats);
    status_free(status);
    if (exposition_finish(e, &text, &size) != ERR_NONE)
        api_reply_nomem(request);
    else
        uv_http_reply(request, 200, exposition_content_type(open_metrics), text, size, NULL);
}
