/* Activates a node that has a cluster's keys: creates its channel, executor and state machine, and
 * admits the stored peers. */
#include <stdio.h>
#include <string.h>
#include <sys/sysinfo.h>
#include <unistd.h>

#include "agent/daemon/agent.h"
#include "agent/desired/cron.h"
#include "agent/supervisor/process/os_platform.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_zone.h"
#include "proto/base/build.h"
#include "proto/record/value_codec.h"

static int find_zone(void *context, const char *name, struct cron_zone *zone, struct err *err)
{
    char rule[OS_ZONE_TEXT];
    int rc = os_zone_rule(name, rule, err);

    (void)context;
    return rc == ERR_NONE ? cron_zone_parse(rule, zone, err) : rc;
}

static void fill_node_config(struct agent *agent, const struct node_saved *saved,
                             struct node_config *config)
{
    const struct known *known = &agent->persist.known;
    long cpus = sysconf(_SC_NPROCESSORS_ONLN);
    struct sysinfo info;

    snprintf(agent->files_dir, sizeof agent->files_dir, "%s/files", agent->self.config->run_dir);
    *config = (struct node_config){.self = agent->self.identity.id,
                                   .streams = true,
                                   .facts.started = os_clock_wall_ms() / 1000,
                                   .facts.cpus = cpus > 0 ? (uint32_t)cpus : 1,
                                   .boot = agent->persist.boot,
                                   .files_dir = agent->files_dir,
                                   .has_proxy = true,
                                   .makes_points = true,
                                   .marks = &known->marks,
                                   .suspended = known->suspended,
                                   .suspended_count = known->suspended_count,
                                   .standings = &known->standings,
                                   .revisions = &known->revisions,
                                   .app_releases = &known->app_releases,
                                   .pool = &known->pool,
                                   .crons = known->crons,
                                   .cron_count = known->cron_count,
                                   .releases = known->releases,
                                   .release_count = known->release_count,
                                   .copies_before = known->copies_before,
                                   .copy_before_count = known->copy_before_count,
                                   .coordinator = agent->trust.coordinator,
                                   .now = os_clock_now(),
                                   .wall = os_clock_wall_ms() / 1000,
                                   .member_timeout_ms = agent->self.config->member_timeout_s * 1000,
                                   .lease_min_ms = agent->self.config->lease_min_ms,
                                   .lease_max_ms = agent->self.config->lease_max_ms,
                                   .first_since_boot = agent->persist.first_since_boot,
                                   .saved = saved,
                                   .has_applied = known->has_applied,
                                   .voters = known->voters,
                                   .adopted = known->voters.current,
                                   .register_kept = known->register_kept,
                                   .crypto = trust_crypto(&agent->trust),
                                   .zones = {.find = find_zone}};
    snprintf(config->head.version, sizeof config->head.version, COVEY_VERSION "%s",
             covey_build_suffix);
    snprintf(config->architecture, sizeof config->architecture, "%s",
             agent->executor.builder.platform.architecture);
    config->has_64_bit_kernel = agent->executor.builder.platform.has_64_bit_kernel;
    config->system = os_platform_read_system();
    memcpy(config->router, known->router, sizeof config->router);
    value_head_admit(&config->head, &agent->trust.admission);
    config->head.addr = agent->self.address;
    if (sysinfo(&info) == 0)
        config->facts.memory_mib = (uint32_t)((uint64_t)info.totalram * info.mem_unit >> 20);
    keys_random(&config->seed, sizeof config->seed);
}

static void on_stepped(void *context, const struct node_event *event, const struct node_out *out)
{
    struct agent *agent = context;

    executor_step(&agent->executor, out);
    if (event != NULL && event->type == NODE_OWN)
        network_check_address(agent);
}

static void on_changed(void *context)
{
    struct agent *agent = context;

    api_changed(&agent->api);
    certifier_sync(&agent->certifier);
    enforcer_sync(&agent->executor.enforcer);
    proxy_sync(&agent->proxy);
    opening_watch_check(&agent->openings);
    k3s_poll(agent->k3s);
    wire_arm(&agent->wire);
}

static void serve_peers(void *context)
{
    wire_serve(&((struct agent *)context)->wire);
}

int agent_enter(void *context, struct err *err)
{
    struct agent *agent = context;
    const struct queue_watcher watcher = {
        .stepped = on_stepped, .changed = on_changed, .serve_peers = serve_peers, .context = agent};
    struct node_event first = {.type = NODE_TIMER};
    struct node_config config;
    struct node_saved saved;
    struct services services;
    struct claims claims;
    bool found = false;
    int rc;

    rc = trust_open(&agent->trust, err);
    if (rc == ERR_NONE)
        rc = persist_open_leases(&agent->persist, &saved, &found, err);
    if (rc == ERR_NONE)
        rc = executor_open(&agent->executor, found ? &saved : NULL, err);
    if (rc == ERR_NONE)
        rc = wire_open_link(&agent->wire, err);
    if (rc == ERR_NONE) {
        fill_node_config(agent, found ? &saved : NULL, &config);
        if (found && persist_read_services(&agent->persist, &services))
            config.services = &services;
        config.claims_unsynced = !folders_load_claims(&agent->folders, &claims);
        config.claims = &claims;
        rc = node_create(&config, &agent->self.node, err);
        if (rc == ERR_NONE)
            release_log_free(&agent->persist.known.app_releases);
        claims_free(&claims);
    }
    if (rc != ERR_NONE) {
        /* Undo everything, so that this function can be called again. Leases of the previous run
         * expire by themselves. */
        executor_close(&agent->executor, true);
        persist_close_leases(&agent->persist);
        trust_close(&agent->trust);
        wire_leave(&agent->wire);
        return rc;
    }
    certifier_open(&agent->certifier);
    data_runner_enter(&agent->data);
    queue_open(&agent->queue, agent->self.loop, agent->self.node, &watcher);
    queue_submit(&agent->queue, &first);      /* executes the effects of resumed leases */
    uv_vip_poll_gateway(agent->executor.vip); /* resolves the gateway */
    uv_vip_report_host(agent->executor.vip);
    trust_announce_epoch(&agent->trust);
    if (agent->persist.known.drain)
        queue_submit(&agent->queue, &(struct node_event){.type = NODE_DRAIN, .drain = true});
    uv_instances_report_lacks(agent->executor.instances);
    rc = uv_instances_scan(agent->executor.instances, err);
    if (rc != ERR_NONE)
        journal_report(&agent->journal, EFFECT_ERROR, "node",
                       "the previous workloads cannot be found: %s", err->text);
    disks_open(&agent->disks);
    relocator_open(&agent->relocator);
    folders_open(&agent->folders);
    server_watch_open(&agent->servers, &agent->self, &agent->queue, &agent->journal,
                      agent->executor.instances);
    point_runner_open(&agent->executor.points);
    space_guard_open(&agent->space, &agent->self, &agent->queue, agent->executor.instances);
    trust_admit_known(&agent->trust);
    updater_open(&agent->updater);
    uv_sync_branch(agent->repository.sync);
    wire_arm(&agent->wire);
    return ERR_NONE;
}
