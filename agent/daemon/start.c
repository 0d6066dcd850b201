/* Starts the agent from its configuration. */
#include <errno.h>
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/core/node_troubles.h"
#include "agent/daemon/agent.h"
#include "agent/daemon/os_notify.h"
#include "agent/daemon/os_start_backoff.h"
#include "agent/network/vip/os_fence.h"
#include "agent/sys/os_backup_age.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_disk_reserve.h"
#include "agent/sys/os_folder.h"

/* The period of on_periodic: network checks, retries and alerts. */
#define PERIODIC_MS ALERTS_INTERVAL_MS
#define TRIM_FAULTS 32 /* new pages, after which free memory is returned */

/* ---- programs ---- */

/* Finds one of Covey's programs: beside agentd, or else at its installed path. */
static void find_program(const char *name, const char *installed, char path[4096])
{
    char own[4096];
    char *slash;

    upgrade_own_program(own);
    slash = strrchr(own, '/');
    snprintf(path, 4096, "%s", installed);
    if (slash == NULL || (size_t)(slash - own) + strlen(name) + 2 > sizeof own)
        return;
    snprintf(slash + 1, sizeof own - (size_t)(slash + 1 - own), "%s", name);
    if (access(own, X_OK) == 0)
        memcpy(path, own, sizeof own);
}

/* Reports a missing interface or a busy port, and clears the problem when it ends. */
static void report_problems(struct agent *agent)
{
    const struct {
        const char *subject, *what;
    } list[] = {{"interface", agent->interface_problem},
                {"port", agent->wire.problem},
                {"page", agent->api.page_problem}};

    _Static_assert(sizeof list / sizeof list[0] == sizeof agent->problem_reported, "one for each");
    for (size_t i = 0; i < sizeof list / sizeof list[0]; i++) {
        bool failing = list[i].what[0] != '\0';
        if (agent->self.node != NULL && (failing || agent->problem_reported[i]))
            queue_trouble(&agent->queue, list[i].subject, list[i].what);
        else if (failing && !agent->problem_reported[i])
            journal_report(&agent->journal, EFFECT_WARNING, list[i].subject, "%s", list[i].what);
        agent->problem_reported[i] = failing;
    }
}

static void watch_status(struct agent *agent)
{
    struct status *status = self_status(&agent->self);

    if (status == NULL)
        return;
    alerts_update(&agent->alerts, status, os_clock_now());
    if (agent->recorder.samples > 0) /* before that, the peers may not have been heard yet */
        history_watch(&agent->recorder.history, status);
    api_fill_history(&agent->api, status);
    status_free(status);
}

/* Work such as a commit leaves free pages in the middle of each thread's heap, which glibc would
 * keep. Memory cannot grow without page faults, so an idle agent is spared the search for them. */
static void return_free_memory(struct agent *agent)
{
    struct rusage usage;

    if (getrusage(RUSAGE_SELF, &usage) != 0 ||
        usage.ru_minflt - agent->trimmed_faults < TRIM_FAULTS)
        return;
    agent->trimmed_faults = usage.ru_minflt;
    (void)malloc_trim(0);
}

static void on_periodic(uv_timer_t *timer)
{
    struct agent *agent = timer->data;

    queue_yield(&agent->queue);
    network_check(agent);
    wire_retry_listen(&agent->wire);
    api_retry_page(&agent->api);
    site_check_devices(&agent->api);
    report_problems(agent);
    persist_retry(&agent->persist);
    hardware_watch_check(&agent->hardware, agent->api.fetcher);
    watch_status(agent);
    trust_request_keys(&agent->trust);
    repository_retry(&agent->repository);
    repository_check_branch(&agent->repository);
    k3s_sync(agent->k3s);
    os_backup_format_warning(agent->self.config->state_dir, os_clock_wall_ms() / 1000,
                             agent->self.name, agent->self.backup, sizeof agent->self.backup);
    copier_check(&agent->copier);
    peer_images_check(&agent->peer_images);
    if (agent->self.node != NULL) {
        job_queue_set_obstacles(&agent->jobs.queue, node_obstacles(agent->self.node),
                                os_clock_now());
        disks_check(&agent->disks);
        relocator_check(&agent->relocator);
        data_machine_check(&agent->data.machine);
        remotes_check(&agent->repository.remotes);
    }
    opening_watch_check(&agent->openings);
    image_watch_check(&agent->images);
    job_table_expire(&agent->job_table);
    offsite_runner_check(&agent->offsite);
    point_runner_wake(&agent->executor.points);
    return_free_memory(agent);
    os_notify("WATCHDOG=1");
}

/* ---- startup ---- */

static void on_signal(uv_signal_t *handle, int number)
{
    if (number == SIGPWR)
        agent_shut_down(handle->data);
    else
        agent_stop(handle->data, 0);
}

/* Exits so that a restart rebuilds the store. Leases and workloads are not affected. */
static void on_damage(void *agent)
{
    agent_end(agent, 1);
}

static int find_name(struct agent *agent, struct err *err)
{
    char host[256] = "";

    if (agent->self.config->node != NULL) {
        snprintf(agent->self.name, sizeof agent->self.name, "%s", agent->self.config->node);
        return ERR_NONE;
    }
    if (gethostname(host, sizeof host - 1) != 0)
        return err_errno(err, ERR_IO, errno, "find the host's name");
    host[strcspn(host, ".")] = '\0';
    if (!name_valid(host))
        return err_set(err, ERR_INVALID,
                       "the host name \"%.64s\" is not a valid node name (a-z, 0-9 and \"-\"). Add "
                       "node: NAME to the configuration",
                       host);
    snprintf(agent->self.name, sizeof agent->self.name, "%.63s", host);
    return ERR_NONE;
}

static int open_disk(struct agent *agent, struct err *err)
{
    const char *dir = agent->self.config->state_dir;
    bool full = os_disk_reserve_release(dir);
    int rc = persist_open(&agent->persist, agent->upgrade.trial.state == OS_TRIAL_ROLLED_BACK, err);

    os_disk_reserve_refill(dir, full);
    if (rc == ERR_NONE && full)
        journal_report(&agent->journal, EFFECT_ERROR, "node",
                       "the disk of %s is full: workloads keep running, but pushes and logs are "
                       "lost. See what is large: du -xh --max-depth=2 / | sort -h | tail",
                       dir);
    return rc;
}

/* Opens the modules in dependency order. */
static int open_all(struct agent *agent, int fd_page, struct err *err)
{
    bool in_flock = false;
    char path[4096];
    int rc = find_name(agent, err);

    if (rc == ERR_NONE)
        rc = os_folder_make(agent->self.config->state_dir, 0711, 0755, err);
    if (rc == ERR_NONE)
        rc = os_folder_make(agent->self.config->run_dir, 0755, 0755, err);
    /* Begin restoring the fence rules of the previous run, in parallel with the rest of the
     * start. */
    snprintf(path, sizeof path, "%s/leases", agent->self.config->run_dir);
    if (rc == ERR_NONE && access(path, F_OK) == 0)
        agent->executor.fence = os_fence_begin(agent->self.config->interface);
    find_program("agentctl", "/usr/bin/agentctl", agent->agentctl);
    find_program("agent-shim", "/usr/libexec/covey/agent-shim", agent->shim);
    find_program("agent-seccomp", "/usr/libexec/covey/agent-seccomp", agent->seccomp);
    find_program("agent-names", "/usr/libexec/covey/agent-names", agent->publisher);
    find_program("agent-ship", "/usr/libexec/covey/agent-ship", agent->shipper);
    find_program("agent-k3s", "/usr/libexec/covey/agent-k3s", agent->k3s_keeper);
    find_program("agent-data", "/usr/libexec/covey/agent-data", agent->data_program);
    find_program("agent-disk", "/usr/libexec/covey/agent-disk", agent->disk_program);
    find_program("agent-packages", "/usr/libexec/covey/agent-packages", agent->packages_program);
    find_program("agent-system", "/usr/libexec/covey/agent-system", agent->system_program);
    find_program("agent-build", "/usr/libexec/covey/agent-build", agent->build_program);
    find_program("agent-image", "/usr/libexec/covey/agent-image", agent->image_program);
    find_program("agent-layers", "/usr/libexec/covey/agent-layers", agent->layers_program);
    find_program("agent-cert", "/usr/libexec/covey/agent-cert", agent->cert_program);
    find_program("agent-kube", "/usr/libexec/covey/agent-kube", agent->applier);
    if (rc == ERR_NONE)
        rc = keys_start(err);
    if (rc == ERR_NONE)
        rc = open_disk(agent, err);
    network_open(agent);
    if (rc == ERR_NONE)
        in_flock = keystore_load_cluster_key(agent->persist.keys, agent->trust.cluster_key, err) !=
                   ERR_NOTFOUND;
    agent->self.open = in_flock || agent->self.config->join_count > 0;
    if (rc == ERR_NONE)
        rc = repository_open(&agent->repository, err);
    if (rc == ERR_NONE)
        rc = worker_create(agent->self.loop, NULL, &agent->hooks.worker, err);
    if (rc == ERR_NONE)
        rc = worker_create(agent->self.loop, NULL, &agent->api.fetcher, err);
    if (rc == ERR_NONE)
        rc = data_runner_open(&agent->data, err);
    if (rc == ERR_NONE)
        rc = disk_watch_open(&agent->disk, err);
    if (rc == ERR_NONE)
        wire_open(&agent->wire);
    if (rc == ERR_NONE)
        rc = api_open(&agent->api, fd_page, err);
    if (rc != ERR_NONE)
        return rc;
    if (!in_flock) {
        journal_report(&agent->journal, EFFECT_INFO, "node",
                       "this node is not in a cluster yet: " TRUST_NO_CLUSTER_ADVICE);
        trust_join_configured(&agent->trust);
        return ERR_NONE;
    }
    rc = agent_enter(agent, err);
    if (rc != ERR_DENIED || !agent->self.revoked)
        return rc;
    /* A revoked node keeps running, so that users can ask it for the reason. */
    journal_report(&agent->journal, EFFECT_ERROR, "node", "%s", err->text);
    return ERR_NONE;
}

/* ---- for the updater ---- */

static void update_drain(void *context)
{
    struct agent *agent = context;

    proxy_drain_node(&agent->proxy, trust_must_drain(&agent->trust));
}

static void restart_proxy(void *agent)
{
    proxy_restart(&((struct agent *)agent)->proxy);
}

static void on_restart_checked(void *context, int code, const char *text)
{
    struct agent *agent = context;

    if (code != ERR_NONE)
        snprintf(agent->upgrade.failure, sizeof agent->upgrade.failure, "%s", text);
}

static void restart_agent(void *agent)
{
    upgrade_begin(&((struct agent *)agent)->upgrade, NULL, on_restart_checked, agent);
}

static enum system_agent find_agent_state(void *agent)
{
    const struct upgrade *upgrade = &((struct agent *)agent)->upgrade;

    if (upgrade->under_way)
        return SYSTEM_AGENT_RESTARTS;
    return upgrade->failure[0] != '\0' ? SYSTEM_AGENT_FAILED : SYSTEM_AGENT_RUNS;
}

static void on_disks_changed(void *context)
{
    struct agent *agent = context;

    folders_scan_all(&agent->folders);
    copier_publish(&agent->copier);
}

/* Sets the pointers and callbacks between the modules. */
static void connect_modules(struct agent *a, const char *path, char **argv,
                            const struct os_trial *trial)
{
    struct self *self = &a->self;
    struct journal *journal = &a->journal;
    struct queue *queue = &a->queue;
    struct uv_jobs *jobs = &a->jobs;

    a->persist = (struct persist){self, journal, queue, .damaged = disk_watch_note_damage,
                                  .context = &a->disk};
    a->folders = (struct folders){self, journal, queue, .worker = &a->persist.store};
    a->disks =
        (struct disks){self, journal, queue, a->disk_program, on_disks_changed, .context = a};
    a->wire = (struct wire){self,
                            journal,
                            queue,
                            .watcher = trust_watcher(&a->trust),
                            .query = api_handle_query,
                            .query_context = &a->api,
                            .reseal = trust_reseal,
                            .reseal_context = &a->trust,
                            .certificates = certifier_serve,
                            .certificates_context = &a->certifier,
                            .copy = copier_serve,
                            .copy_context = &a->copier,
                            .image = peer_images_serve,
                            .image_context = &a->peer_images,
                            .udp = -1};
    a->trust = (struct trust){
        self, journal, queue, &a->persist, &a->wire, .activate = agent_enter, .context = a};
    a->repository = (struct repository){self,
                                        journal,
                                        queue,
                                        &a->persist,
                                        &a->wire,
                                        .idle = api_synced,
                                        .context = &a->api,
                                        .agentctl = a->agentctl,
                                        .trust = &a->trust};
    a->retention = (struct log_retention){self, journal, .repository = &a->repository};
    a->disk = (struct disk_watch){self, queue, &a->executor.instances, on_damage, .context = a};
    a->hardware = (struct hardware_watch){self, .queue = queue};
    a->recorder = (struct history_recorder){self, queue, .repository = &a->repository};
    a->hooks = (struct hooks){self, .journal = journal};
    a->certifier = (struct certifier){self,
                                      journal,
                                      queue,
                                      &a->wire,
                                      jobs,
                                      .disk = &a->persist.store,
                                      .cluster = &a->trust.cluster,
                                      .program = a->cert_program,
                                      .packages = a->packages_program,
                                      .serve = proxy_serve_certificates,
                                      .context = &a->proxy};
    a->proxy = (struct proxy){self,
                              queue,
                              .shim = a->shim,
                              .entries = &a->certifier.entries,
                              .shut = executor_close_fence,
                              .context = &a->executor,
                              .locker = {.self = self, .queue = queue}};
    a->names = (struct names){self, journal, queue, .program = a->publisher};
    a->ship = (struct ship){self, journal, queue, .program = a->shipper};
    a->job_table = (struct job_table){self, .agentctl = a->agentctl};
    a->k3s = k3s_create(&(struct k3s_setup){self, journal, queue, &a->wire, jobs, a->k3s_keeper,
                                            a->applier, &a->job_table});
    a->copier = (struct copier){self, journal, queue, &a->wire, jobs, .program = a->data_program};
    a->executor = (struct executor){self,
                                    journal,
                                    queue,
                                    &a->persist,
                                    &a->wire,
                                    &a->trust,
                                    &a->repository,
                                    &a->hooks,
                                    &a->proxy,
                                    &a->names,
                                    &a->ship,
                                    a->k3s,
                                    .shim = a->shim,
                                    .seccomp = a->seccomp};
    a->proxy.instances = &a->executor.instances;
    a->executor.copier = &a->copier;
    a->executor.folders = &a->folders;
    a->executor.provider =
        (struct provider){self, journal, queue, jobs, .program = a->packages_program};
    a->executor.builder =
        (struct builder){self, journal, queue, jobs, a->build_program, .repo = &a->repository.repo};
    a->executor.enforcer =
        (struct enforcer){self, queue, &a->proxy, .instances = &a->executor.instances};
    a->executor.image_program = a->image_program;
    a->executor.builder.layers_program = a->layers_program;
    a->peer_images =
        (struct peer_images){&a->executor.builder, &a->wire, .carrier = a->data_program};
    a->executor.builder.ask_peers = peer_images_ask;
    a->executor.builder.peers_context = &a->peer_images;
    a->executor.builder.admit = enforcer_admit_build;
    a->executor.builder.admit_context = &a->executor.enforcer;
    a->upgrade = (struct upgrade){self,           journal,        &a->persist,
                                  &a->repository, &a->executor,   .config_path = path,
                                  .argv = argv,   .trial = *trial};
    a->api = (struct api){self,      journal,       queue,          &a->persist,
                          &a->wire,  &a->trust,     &a->repository, &a->executor,
                          &a->proxy, &a->retention, &a->recorder,   .upgrade = &a->upgrade};
    a->updater =
        (struct updater){self,
                         journal,
                         queue,
                         .disk = &a->persist.store,
                         .reader = &a->api.fetcher,
                         .program = a->system_program,
                         .host = {update_drain, restart_proxy, restart_agent, find_agent_state, a}};
    a->api.alerts = &a->alerts;
    a->api.updater = &a->updater;
    a->api.app_lists = (struct app_lists){.table = &a->job_table};
    a->api.site.jobs = &a->job_table;
    a->openings = (struct opening_watch){self, queue, .table = &a->job_table};
    a->images = (struct image_watch){self, queue, .table = &a->job_table};
    a->api.openings = &a->openings;
    a->api.k3s = a->k3s;
    a->data = (struct data_runner){self, journal, &a->wire, &a->folders, .copier = &a->copier};
    a->relocator = (struct relocator){self, journal, &a->disks, .data = &a->data};
    a->api.relocator = &a->relocator;
    a->api.data = a->executor.data = &a->data.machine;
    a->offsite = (struct offsite_runner){self, journal, queue, jobs, .table = &a->job_table};
    a->api.offsite = &a->offsite;
    a->executor.points = (struct point_runner){self,
                                               journal,
                                               queue,
                                               &a->wire,
                                               &a->api.fetcher,
                                               .table = &a->job_table,
                                               .data = &a->data.machine};
    a->api.certifier = &a->certifier;
    a->api.jobs = &jobs->queue;
}

static int fail_without_memory(void)
{
    fprintf(stderr, "agentd: %s\n", err_text(ERR_NOMEM));
    return 1;
}

int agent_run(struct config *config, const char *path, char **argv, const struct os_trial *trial)
{
    static const int signals[3] = {SIGTERM, SIGINT, SIGPWR};
    struct agent *agent = calloc(1, sizeof *agent);
    int fd_page = os_notify_listen_fd(); /* before there is a child that could inherit it */
    struct err err = {0};
    int status;

    if (agent == NULL)
        return fail_without_memory();
    signal(SIGPIPE, SIG_IGN);
    agent->self.loop = uv_default_loop();
    lag_open(&agent->self.lag, agent->self.loop);
    agent->self.config = config;
    connect_modules(agent, path, argv, trial);
    if (agent->k3s == NULL) {
        free(agent);
        return fail_without_memory();
    }
    agent->upgrade.fd_page = fd_page;
    journal_open(&agent->journal, agent->self.loop, api_changed, &agent->api);
    uv_jobs_open(&agent->jobs, agent->self.loop, &agent->self.stopping);
    uv_timer_init(agent->self.loop, &agent->periodic);
    uv_timer_init(agent->self.loop, &agent->leave);
    agent->periodic.data = agent->leave.data = agent;
    uv_timer_start(&agent->periodic, on_periodic, PERIODIC_MS, PERIODIC_MS);
    for (int i = 0; i < 3; i++) {
        uv_signal_init(agent->self.loop, &agent->signals[i]);
        agent->signals[i].data = agent;
        uv_signal_start(&agent->signals[i], on_signal, signals[i]);
    }
    if (open_all(agent, fd_page, &err) != ERR_NONE) {
        os_start_backoff_report(err.text, "");
        agent->exit_status = 1;
        agent_close(agent); /* closes what was opened so far */
    } else {
        os_notify("READY=1");
        os_start_backoff_reset();
        fprintf(stderr, "agentd %s runs as %s\n", COVEY_VERSION, agent->self.name);
        report_problems(agent);
        log_retention_open(&agent->retention);
        history_recorder_open(&agent->recorder);
        upgrade_report_start(&agent->upgrade);
    }
    uv_run(agent->self.loop, UV_RUN_DEFAULT);
    status = agent->exit_status;
    agent_free(agent);
    return status;
}
