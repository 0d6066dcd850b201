#include "agent/network/proxy/os_haproxy.h"

#include <dirent.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/network/proxy/os_config.h"
#include "agent/network/proxy/os_replaced.h"
#include "agent/network/proxy/os_runtime.h"
#include "agent/network/proxy/os_stalled.h"
#include "agent/network/proxy/plan/rules.h"
#include "agent/supervisor/process/os_files.h"
#include "agent/sys/os_child.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

#define PATH_MAX_BYTES 4096
#define START_MS 20000           /* timeout for a new HAProxy to answer */
#define RETIRE_MS 5000           /* timeout for a replaced one to stop accepting */
#define POLL_MS 3                /* interval between checks of a process */
#define NFT_MS 5000              /* timeout for nft */
#define DRAIN_MS 3600000         /* how long streams last once their access is revoked */
#define EVICT_MS 1000            /* time for a HAProxy to exit when too many are left */
#define ACCESS_MAX (1024 * 1024) /* bytes of PROXY_FILE_ACCESS */
#define SHIM_REPLY_MS 1000
#define LOG_BYTES 65536  /* size of one HAProxy's log file */
#define INSTANCE "door." /* followed by the process number */
#define SUFFIX_BYTES 32  /* reserved in paths for "/N/" and a file name */

static const char *const nft_argv[] = {"nft", "-f", "-", NULL};

struct os_haproxy {
    char folder[PATH_MAX_BYTES]; /* <run_dir>/door */
    char log[PATH_MAX_BYTES];    /* <run_dir>/door/log */
    char path[PATH_MAX_BYTES];   /* "PATH=…" */
    struct os_shims shims;
    struct os_shim *shim;     /* of the serving HAProxy, or NULL */
    uint32_t number;          /* of the newest HAProxy */
    uint64_t structure;       /* proxy_config.structure that it was started with */
    struct proxy_slots slots; /* as last applied; rows is NULL if unknown */
    struct text rules;        /* as last applied; data is NULL if unknown */
    bool has_bridge_rules;    /* proxy_rules_bridge was tried */
    struct os_stalled stalled;
    struct os_replaced replaced;
    struct proxy_certificates certificates; /* of the serving HAProxy */
    uint32_t inspected;                     /* the HAProxy that they were read from */
};

void proxy_target_free(struct proxy_target *target)
{
    proxy_config_free(&target->config);
    proxy_slots_free(&target->slots);
    text_free(&target->rules);
    proxy_udp_free(&target->udp);
    target->serves = false;
}

static void format_folder(const struct os_haproxy *proxy, uint32_t number,
                          char path[PATH_MAX_BYTES + 16])
{
    snprintf(path, PATH_MAX_BYTES + 16, "%s/%u", proxy->folder, (unsigned)number);
}

/* ---- files ---- */

static void remove_folder(const struct os_haproxy *proxy, uint32_t number)
{
    char path[PATH_MAX_BYTES + 16];
    const struct dirent *entry;
    DIR *folder;

    format_folder(proxy, number, path);
    folder = opendir(path);
    while (folder != NULL && (entry = readdir(folder)) != NULL)
        (void)unlinkat(dirfd(folder), entry->d_name, 0); /* "." and ".." stay */
    if (folder != NULL)
        closedir(folder);
    rmdir(path);
}

/* ---- the process ---- */

/* Reads the shim's pending events, and cleans up if HAProxy has exited. */
static void poll_shim(struct os_haproxy *proxy)
{
    struct os_shim_event event = {.type = OS_SHIM_STATUS};

    while (proxy->shim != NULL && event.type != OS_SHIM_NONE) {
        os_shim_read(proxy->shim, &event);
        if (event.type != OS_SHIM_FAILED && event.type != OS_SHIM_EXITED &&
            event.type != OS_SHIM_LOST)
            continue;
        if (event.type == OS_SHIM_LOST)
            while (os_shim_sweep(&proxy->shims, event.record.instance, NULL) > 0)
                poll(NULL, 0, POLL_MS);
        os_shim_acknowledge(&proxy->shims, event.record.instance, proxy->shim);
        os_shim_close(proxy->shim);
        proxy->shim = NULL;
        remove_folder(proxy, proxy->number);
    }
}

static int start_haproxy(struct os_haproxy *proxy, uint32_t number, uint64_t structure,
                         struct os_shim **shim, struct err *err)
{
    char instance[INSTANCE_MAX];
    char folder[PATH_MAX_BYTES + 16];
    char former[SUFFIX_BYTES];
    struct shim_spec spec = {
        .instance = instance,
        .generation = structure,
        .log_file_bytes = LOG_BYTES,
        .working_dir = folder,
        .stop_signal = SIGUSR1,
        .stop_timeout_ms = DRAIN_MS,
        .argv = {"haproxy", "-db", "-f", OS_CONFIG_SOCKET, "-f", "haproxy.cfg", NULL},
        .env = {proxy->path, NULL}};

    snprintf(instance, sizeof instance, INSTANCE "%u", (unsigned)number);
    format_folder(proxy, number, folder);
    if (proxy->shim != NULL) {
        snprintf(former, sizeof former, "../%u/%u" OS_RUNTIME_SOCKET, (unsigned)proxy->number,
                 (unsigned)proxy->number);
        spec.argv[6] = "-x";
        spec.argv[7] = former;
        spec.argv[8] = NULL;
    }
    return os_shim_start(&proxy->shims, &spec, shim, err);
}

/* Waits until the new HAProxy answers, exits or times out. */
static int wait_until_ready(const struct os_haproxy *proxy, uint32_t number, struct os_shim *shim,
                            struct err *err)
{
    mono_t end = mono_add(os_clock_now(), START_MS);

    while (os_runtime_send(proxy->folder, number, "show version\n", NULL, NULL) != ERR_NONE) {
        struct os_shim_event event;
        os_shim_read(shim, &event);
        if (event.type == OS_SHIM_EXITED || event.type == OS_SHIM_LOST)
            return err_set(err, ERR_IO, "HAProxy exited at startup; see %s", proxy->log);
        if (event.type == OS_SHIM_FAILED)
            return err_set(err, event.record.code, "start HAProxy: %s", event.record.text);
        if (mono_reached(os_clock_now(), end))
            return err_set(err, ERR_TIMEOUT, "HAProxy does not answer after %d s", START_MS / 1000);
        poll(NULL, 0, POLL_MS);
    }
    return ERR_NONE;
}

static bool read_access(const struct os_haproxy *proxy, uint32_t number, struct text *summary)
{
    char path[PATH_MAX];

    return os_path_format(path, NULL, "%s/%u/%s", proxy->folder, (unsigned)number,
                          proxy_file_name(PROXY_FILE_ACCESS)) == ERR_NONE &&
           os_file_read(AT_FDCWD, path, 0, ACCESS_MAX, summary, NULL) == ERR_NONE &&
           summary->data != NULL;
}

/* Tells the current HAProxy which requests to refuse once it is replaced by the one of @next. */
static void limit_requests(const struct os_haproxy *proxy, const struct proxy_config *next)
{
    struct text before = {0};
    struct text commands = {0};

    if (read_access(proxy, proxy->number, &before))
        proxy_policies_revoke(before.data, next->files[PROXY_FILE_ACCESS].data, &commands);
    text_put(&commands, "set var proc.until int(%lld)\n",
             (long long)os_clock_wall_ms() / 1000 + PROXY_RETIRED_S);
    if (!commands.failed)
        (void)os_runtime_send(proxy->folder, proxy->number, commands.data, NULL, NULL);
    text_free(&commands);
    text_free(&before);
}

/* Sets *@next to the shim of the HAProxy @number, once that answers. */
static int launch_haproxy(struct os_haproxy *proxy, uint32_t number,
                          const struct proxy_config *config, bool checks, struct os_shim **next,
                          struct err *err)
{
    char folder[PATH_MAX_BYTES + 16];
    char former[PATH_MAX_BYTES + 16];
    int rc;

    *next = NULL;
    format_folder(proxy, number, folder);
    format_folder(proxy, proxy->number, former);
    rc = os_folder_make(folder, 0700, 0700, err);
    if (rc == ERR_NONE)
        rc = os_config_write(folder, number, config, err);
    if (rc == ERR_NONE && checks)
        rc = os_config_check(folder, former, config, err);
    if (rc == ERR_NONE)
        rc = start_haproxy(proxy, number, config->structure, next, err);
    if (rc == ERR_NONE)
        rc = wait_until_ready(proxy, number, *next, err);
    if (rc != ERR_NONE) {
        if (*next != NULL)
            (void)os_shim_stop(*next, SIGKILL, 0, NULL);
        os_shim_close(*next);
        remove_folder(proxy, number);
    }
    return rc;
}

/* Starts the next HAProxy. clean_up_shim then retires the current one. A check takes as long as a
 * start, so it only follows a failed one: it finds the cause, or leaves out a bad certificate. */
static int reload_haproxy(struct os_haproxy *proxy, const struct proxy_target *target,
                          struct err *err)
{
    uint32_t number = proxy->number + 1;
    struct os_shim *next;
    int rc = launch_haproxy(proxy, number, &target->config, false, &next, err);

    if (rc != ERR_NONE && rc != ERR_TIMEOUT)
        rc = launch_haproxy(proxy, ++number, &target->config, true, &next, err);
    if (rc != ERR_NONE)
        return rc;
    if (proxy->shim != NULL) {
        os_replaced_add(&proxy->replaced, proxy->folder, proxy->number, &proxy->slots);
        limit_requests(proxy, &target->config);
    }
    os_shim_close(proxy->shim);
    proxy->shim = next;
    proxy->number = number;
    proxy->structure = target->config.structure;
    return ERR_NONE;
}

/* ---- processes left by an earlier agentd or by a reload ---- */

static uint32_t parse_number(const struct shim_record *record)
{
    if (strncmp(record->instance, INSTANCE, strlen(INSTANCE)) != 0)
        return 0;
    return (uint32_t)strtoul(record->instance + strlen(INSTANCE), NULL, 10);
}

/* One without a socket has not started yet, and may never, so the one before it still serves. */
static void find_newest(void *context, enum os_shim_found how, const struct shim_record *record)
{
    struct os_haproxy *proxy = context;
    unsigned number = parse_number(record);
    char socket[PATH_MAX];

    if (how != OS_SHIM_FOUND_ALIVE || number <= proxy->number ||
        os_path_format(socket, NULL, "%s/%u/%u" OS_RUNTIME_SOCKET, proxy->folder, number, number) !=
            ERR_NONE ||
        access(socket, F_OK) != 0)
        return;
    proxy->number = number;
    proxy->structure = record->generation;
}

/* Waits for the confirmation: a shim drops the request of a client that has already hung up. */
static void stop_haproxy(const struct os_haproxy *proxy, const char *instance, int signal,
                         int64_t timeout_ms)
{
    struct os_shim_event event;
    struct os_shim *shim;
    struct pollfd reply = {.events = POLLIN};

    if (os_shim_connect(&proxy->shims, instance, &shim, NULL) != ERR_NONE)
        return;
    reply.fd = os_shim_fd(shim);
    (void)os_shim_stop(shim, signal, timeout_ms, NULL);
    /* The first record is the greeting. */
    for (int records = 0; records < 2 && poll(&reply, 1, SHIM_REPLY_MS) > 0; records++) {
        os_shim_read(shim, &event);
        if (event.type != OS_SHIM_STATUS)
            break;
    }
    os_shim_close(shim);
}

/* Makes an older HAProxy stop accepting; it exits after its last stream. It gets a deadline only if
 * it may have admitted clients whom the newest one would refuse. */
static void retire_haproxy(const struct os_haproxy *proxy, const struct shim_record *record)
{
    struct text before = {0};
    struct text now = {0};

    if (!read_access(proxy, parse_number(record), &before) ||
        !read_access(proxy, proxy->number, &now) ||
        proxy_policies_revoke(before.data, now.data, NULL))
        stop_haproxy(proxy, record->instance, SIGUSR1, DRAIN_MS);
    else if (!os_replaced_has(&proxy->replaced, parse_number(record)))
        os_child_signal(record->pid, record->shim_pid, SIGUSR1);
    text_free(&before);
    text_free(&now);
}

struct census {
    unsigned count;
    uint32_t oldest;
};

static void count_haproxy(void *context, enum os_shim_found how, const struct shim_record *record)
{
    struct census *census = context;

    if (how == OS_SHIM_FOUND_ALIVE &&
        (census->count++ == 0 || parse_number(record) < census->oldest))
        census->oldest = parse_number(record);
}

/* Each process takes memory, so the oldest streams end when too many are left. Call it before a
 * reload. */
static void evict_oldest(const struct os_haproxy *proxy)
{
    struct census census = {0};
    char instance[INSTANCE_MAX];
    unsigned damaged;

    (void)os_shim_scan(&proxy->shims, count_haproxy, &census, &damaged, NULL);
    snprintf(instance, sizeof instance, INSTANCE "%u", (unsigned)census.oldest);
    if (census.count > OS_HAPROXY_REPLACED_MAX)
        stop_haproxy(proxy, instance, SIGTERM, EVICT_MS);
}

static void clean_up_shim(void *context, enum os_shim_found how, const struct shim_record *record)
{
    const struct os_haproxy *proxy = context;

    if (how == OS_SHIM_FOUND_ALIVE) {
        if (parse_number(record) != proxy->number && record->state == SHIM_RUNNING)
            retire_haproxy(proxy, record);
        return;
    }
    if (how == OS_SHIM_FOUND_LOST && os_shim_sweep(&proxy->shims, record->instance, NULL) > 0)
        return; /* the next scan finds it again */
    os_shim_acknowledge(&proxy->shims, record->instance, NULL);
    remove_folder(proxy, parse_number(record));
}

static void scan_shims(struct os_haproxy *proxy, os_shim_visit *visit)
{
    unsigned damaged;

    (void)os_shim_scan(&proxy->shims, visit, proxy, &damaged, NULL);
}

int os_haproxy_open(const char *shim, const char *run_dir, struct os_haproxy **result,
                    struct err *err)
{
    struct os_haproxy *proxy = calloc(1, sizeof *proxy);
    char instance[INSTANCE_MAX];
    const char *path = getenv("PATH");
    int rc;

    if (proxy == NULL)
        return err_set(err, ERR_NOMEM, "open the reverse proxy");
    if (snprintf(proxy->folder, sizeof proxy->folder, "%s/" OS_HAPROXY_FOLDER, run_dir) >=
            (int)(sizeof proxy->folder - SUFFIX_BYTES) ||
        snprintf(proxy->path, sizeof proxy->path, "PATH=%s", path != NULL ? path : "/usr/sbin") >=
            (int)sizeof proxy->path) {
        free(proxy);
        return err_set(err, ERR_LIMIT, "the path %.100s… is too long", run_dir);
    }
    snprintf(proxy->log, sizeof proxy->log, "%.*s/log", (int)(sizeof proxy->log - 5),
             proxy->folder);
    proxy->shims =
        (struct os_shims){.program = shim, .run_dir = proxy->folder, .log_dir = proxy->log};
    rc = os_folder_make(proxy->folder, 0700, 0700, err);
    if (rc == ERR_NONE)
        rc = os_shim_prepare(&proxy->shims, err);
    if (rc != ERR_NONE) {
        free(proxy);
        return rc;
    }
    scan_shims(proxy, find_newest);
    scan_shims(proxy, clean_up_shim);
    snprintf(instance, sizeof instance, INSTANCE "%u", (unsigned)proxy->number);
    if (proxy->number > 0 &&
        os_shim_connect(&proxy->shims, instance, &proxy->shim, NULL) != ERR_NONE)
        proxy->shim = NULL;
    *result = proxy;
    return ERR_NONE;
}

void os_haproxy_close(struct os_haproxy *proxy)
{
    if (proxy == NULL)
        return;
    os_shim_close(proxy->shim);
    proxy_slots_free(&proxy->slots);
    text_free(&proxy->rules);
    free(proxy);
}

bool os_haproxy_is_running(struct os_haproxy *proxy)
{
    poll_shim(proxy);
    return proxy->shim != NULL;
}

const struct os_shims *os_haproxy_shims(const struct os_haproxy *proxy)
{
    return &proxy->shims;
}

int os_haproxy_fd(const struct os_haproxy *proxy)
{
    return proxy->shim != NULL ? os_shim_fd(proxy->shim) : -1;
}

/* ---- applying the target ---- */

/* Runs nft unless @rules equals @applied, the script that last succeeded. */
static int set_rules(struct text *applied, const struct text *rules, struct err *err)
{
    int rc;

    if (rules->size == 0 || (applied->data != NULL && strcmp(applied->data, rules->data) == 0))
        return ERR_NONE;
    rc = child_call(nft_argv, rules->data, NFT_MS, err);
    text_free(applied);
    if (rc != ERR_NONE)
        return err_wrap(err, "route the virtual IPs to the reverse proxy");
    text_put(applied, "%s", rules->data);
    return ERR_NONE;
}

/* A kernel that refuses these rules still serves everybody except this node's own pods. */
static void set_bridge_rules(struct os_haproxy *proxy)
{
    if (!proxy->has_bridge_rules)
        (void)child_call(nft_argv, proxy_rules_bridge, NFT_MS, NULL);
    proxy->has_bridge_rules = true;
}

void os_haproxy_forget_rules(struct os_haproxy *proxy)
{
    proxy->has_bridge_rules = false;
    text_free(&proxy->rules);
}

bool os_haproxy_check_stalled(struct os_haproxy *proxy, struct proxied *proxied)
{
    bool again = os_stalled_check(&proxy->stalled, &proxy->shims);

    *proxied = (struct proxied){0};
    os_stalled_list(&proxy->stalled, proxied);
    proxy_slots_list(&proxy->slots, proxied);
    return again;
}

/* Asks HAProxy, which may use an earlier certificate in place of one that it has rejected. */
static void inspect_certificates(struct os_haproxy *proxy, const struct proxy_config *config)
{
    proxy->certificates = (struct proxy_certificates){0};
    proxy->inspected = proxy->number;
    for (size_t i = 0; i < config->certificate_count; i++) {
        const struct proxy_certificate *certificate = &config->certificates[i];
        char command[sizeof certificate->name + SUFFIX_BYTES];
        char route[NODE_NAME_MAX];
        struct text shown = {0};
        if (certificate->issued)
            continue;
        snprintf(command, sizeof command, "show ssl cert %s\n", certificate->name);
        snprintf(route, sizeof route, "%.*s", (int)strcspn(certificate->name, "."),
                 certificate->name);
        if (os_runtime_send(proxy->folder, proxy->number, command, &shown, NULL) != ERR_NONE)
            proxy->inspected = 0;
        else if (shown.data != NULL)
            proxy_certificates_read(&proxy->certificates, route, certificate->hosts.data,
                                    shown.data);
        text_free(&shown);
    }
}

const struct proxy_certificates *os_haproxy_certificates(const struct os_haproxy *proxy)
{
    return &proxy->certificates;
}

static int update_slots(struct os_haproxy *proxy, const struct proxy_slots *slots, struct err *err)
{
    struct text commands = {0};
    int rc = ERR_NONE;

    if (proxy->slots.rows == NULL) /* an earlier agentd may have exited during a drain */
        text_put(&commands, "clear acl " PROXY_LEAVING_FILE "\n");
    proxy_slots_put_commands(proxy->slots.rows != NULL ? &proxy->slots : NULL, slots, &commands);
    if (commands.failed)
        rc = err_set(err, ERR_NOMEM, "update HAProxy's list of ready replicas");
    else if (commands.size > 0)
        rc = os_runtime_send(proxy->folder, proxy->number, commands.data, NULL, err);
    text_free(&commands);
    return rc;
}

int os_haproxy_read_stats(const struct os_haproxy *proxy, struct proxy_stats *stats,
                          struct err *err)
{
    if (proxy->shim == NULL)
        return err_set(err, ERR_NOTFOUND, "HAProxy is not running");
    return os_runtime_read_stats(proxy->folder, proxy->number, stats, err);
}

/* Removes the redirection rules and stops HAProxy gracefully. */
static int stop_serving(struct os_haproxy *proxy, const struct text *rules, struct err *err)
{
    int rc = set_rules(&proxy->rules, rules, err);

    if (proxy->shim != NULL)
        (void)os_shim_stop(proxy->shim, SIGUSR1, DRAIN_MS, NULL);
    os_shim_close(proxy->shim);
    proxy->shim = NULL;
    if (os_replaced_update(&proxy->replaced, proxy->folder, NULL, &(struct proxy_slots){0}))
        scan_shims(proxy, clean_up_shim);
    proxy_slots_free(&proxy->slots);
    return rc;
}

/* A replaced HAProxy admits clients by its old rules until it has handled its signal, which also
 * closes its runtime socket. One that holds requests has been told to accept none. */
static void wait_until_retired(const struct os_haproxy *proxy, uint32_t number)
{
    mono_t end = mono_add(os_clock_now(), RETIRE_MS);

    if (os_replaced_has(&proxy->replaced, number))
        return;
    while (os_runtime_send(proxy->folder, number, "show version\n", NULL, NULL) !=
               ERR_UNREACHABLE &&
           !mono_reached(os_clock_now(), end))
        poll(NULL, 0, POLL_MS);
}

int os_haproxy_apply(struct os_haproxy *proxy, const struct proxy_target *target, struct err *err)
{
    char folder[PATH_MAX_BYTES + 16];
    int rc;

    poll_shim(proxy);
    if (!target->serves)
        return stop_serving(proxy, &target->rules, err);
    rc = ERR_CONFLICT;
    if (proxy->shim != NULL && proxy->structure == target->config.structure)
        rc = update_slots(proxy, &target->slots, err);
    if (rc != ERR_NONE) {
        uint32_t former = proxy->number;

        evict_oldest(proxy);
        rc = reload_haproxy(proxy, target, err);
        scan_shims(proxy, clean_up_shim);
        if (rc == ERR_NONE)
            wait_until_retired(proxy, former);
    }
    if (os_replaced_update(&proxy->replaced, proxy->folder, &proxy->slots, &target->slots))
        scan_shims(proxy, clean_up_shim);
    os_stalled_watch(&proxy->stalled, &proxy->slots, &target->slots);
    proxy_slots_free(&proxy->slots);
    if (rc == ERR_NONE)
        rc = proxy_slots_copy(&target->slots, &proxy->slots);
    if (rc == ERR_NONE)
        rc = set_rules(&proxy->rules, &target->rules, err);
    if (rc == ERR_NONE)
        set_bridge_rules(proxy);
    format_folder(proxy, proxy->number, folder);
    if (rc == ERR_NONE && proxy->inspected != proxy->number)
        inspect_certificates(proxy, &target->config);
    if (rc == ERR_NONE)
        os_config_read_rejection(folder, err);
    return rc;
}
