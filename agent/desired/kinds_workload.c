#include <string.h>

#include "agent/desired/image/fields.h"
#include "agent/desired/kinds.h"
#include "agent/desired/versions.h"
#include "agent/desired/yaml/formats.h"

#define STARTING_DEADLINE_NORMAL_S 3600
#define WEEK_S (7 * 24 * 3600)

/* Workload */

static const char *const app_protocols[] = {"auto", "http", "https", "h2c", "grpc", NULL};

static const struct schema_field port_fields[] = {
    {.name = "name",
     .type = SCHEMA_TEXT,
     .format = &format_port_name,
     .same_as = "http",
     .offset = offsetof(struct kind_port, name),
     .help = "name of the port; default: \"http\" if there is only one port"},
    {.name = "port",
     .type = SCHEMA_INTEGER,
     .high = 65535,
     .offset = offsetof(struct kind_port, port),
     .help = "its number, or a free one if that is taken or 0. An image listens on this number"},
    {.name = "protocol",
     .type = SCHEMA_CHOICE,
     .choices = kind_protocols,
     .offset = offsetof(struct kind_port, protocol),
     .since = SCHEMA_0_2,
     .help = "a number may be listed once for each"},
    {.name = "appProtocol",
     .type = SCHEMA_CHOICE,
     .choices = app_protocols,
     .no_restart = true,
     .offset = offsetof(struct kind_port, app_protocol),
     .since = SCHEMA_0_2,
     .help = "how a Route talks to the program; h2c and grpc are HTTP/2 without TLS"},
    {.name = "proxyProtocol",
     .type = SCHEMA_BOOLEAN,
     .no_restart = true,
     .offset = offsetof(struct kind_port, proxy),
     .since = SCHEMA_0_1,
     .help = "virtual IPs pass the client's address by PROXY protocol 2"},
    {.name = NULL},
};

static const struct schema_table port_table = {
    .size = sizeof(struct kind_port),
    .fields = port_fields,
};

static const struct schema_field http_fields[] = {
    {.name = "path",
     .type = SCHEMA_TEXT,
     .format = &format_url_path,
     .same_as = "/",
     .offset = offsetof(struct kind_http, path),
     .help = "path to request; default: /"},
    {.name = "port",
     .type = SCHEMA_TEXT,
     .format = &format_probe_port,
     .offset = offsetof(struct kind_http, port),
     .help = "name or number of the port; default: the workload's only port"},
    {.name = "acceptClientErrors",
     .type = SCHEMA_BOOLEAN,
     .offset = offsetof(struct kind_http, client_errors),
     .since = SCHEMA_0_4,
     .help = "status 400 to 499 passes too"},
    {.name = NULL},
};

static const struct schema_table http_table = {
    .size = sizeof(struct kind_http),
    .fields = http_fields,
};

static const struct schema_field tcp_fields[] = {
    {.name = "port",
     .type = SCHEMA_TEXT,
     .format = &format_probe_port,
     .offset = offsetof(struct kind_tcp, port),
     .help = "name or number of the port; default: the workload's only port"},
    {.name = NULL},
};

static const struct schema_table tcp_table = {
    .size = sizeof(struct kind_tcp),
    .fields = tcp_fields,
};

static const struct schema_field page_fields[] = {
    {.name = "port",
     .type = SCHEMA_TEXT,
     .format = &format_probe_port,
     .offset = offsetof(struct kind_page, port),
     .help = "name or number of the port that its Routes name; default: the workload's only port"},
    {.name = "path",
     .type = SCHEMA_TEXT,
     .format = &format_url_path,
     .same_as = "/",
     .offset = offsetof(struct kind_page, path),
     .help = "path to request, unless the readinessProbe requests one of that port; default: /"},
    {.name = "otherPorts",
     .type = SCHEMA_TEXTS,
     .high = DESIRED_PORTS_MAX - 1,
     .offset = offsetof(struct kind_page, other_ports),
     .help = "while that port does not answer HTTP, its Routes lead to the first of these that "
             "does, unless the internet reaches one of them"},
    {.name = "optional",
     .type = SCHEMA_BOOLEAN,
     .offset = offsetof(struct kind_page, is_optional),
     .help = "a program whose open ports all speak other protocols is ready without a page"},
    {.name = NULL},
};

static const struct schema_table page_table = {
    .size = sizeof(struct kind_page),
    .fields = page_fields,
};

static const struct schema_field exec_fields[] = {
    {.name = "command",
     .type = SCHEMA_TEXTS,
     .required = true,
     .low = 1,
     .high = DESIRED_ARGS_MAX,
     .offset = offsetof(struct kind_exec, command),
     .help = "the program and its arguments"},
    {.name = NULL},
};

const struct schema_table kind_exec_table = {
    .size = sizeof(struct kind_exec),
    .fields = exec_fields,
};

static const struct schema_field probe_fields[] = {
    {.name = "httpGet",
     .type = SCHEMA_OBJECT,
     .table = &http_table,
     .offset = offsetof(struct kind_probe, http),
     .help = "probe with an HTTP request"},
    {.name = "tcpSocket",
     .type = SCHEMA_OBJECT,
     .table = &tcp_table,
     .offset = offsetof(struct kind_probe, tcp),
     .help = "probe with a TCP connection"},
    {.name = "exec",
     .type = SCHEMA_OBJECT,
     .table = &kind_exec_table,
     .offset = offsetof(struct kind_probe, exec),
     .help = "probe by running a program"},
    {.name = "initialDelaySeconds",
     .type = SCHEMA_INTEGER,
     .high = 3600,
     .offset = offsetof(struct kind_probe, probe.initial_delay_s),
     .help = "delay between the start and the first probe"},
    {.name = "periodSeconds",
     .type = SCHEMA_INTEGER,
     .low = 1,
     .high = 3600,
     .normal = 10,
     .offset = offsetof(struct kind_probe, probe.period_s),
     .help = "time between probes"},
    {.name = "timeoutSeconds",
     .type = SCHEMA_INTEGER,
     .low = 1,
     .high = 600,
     .normal = 1,
     .offset = offsetof(struct kind_probe, probe.timeout_s),
     .help = "the probe fails after this time"},
    {.name = "successThreshold",
     .type = SCHEMA_INTEGER,
     .low = 1,
     .high = 100,
     .normal = 1,
     .offset = offsetof(struct kind_probe, probe.success_threshold),
     .help =
         "consecutive successes before the instance is healthy; must be 1 except for readiness"},
    {.name = "failureThreshold",
     .type = SCHEMA_INTEGER,
     .low = 1,
     .high = 100,
     .normal = 3,
     .offset = offsetof(struct kind_probe, probe.failure_threshold),
     .help = "consecutive failures before the instance is unhealthy"},
    {.name = NULL},
};

static const struct schema_table probe_table = {
    .size = sizeof(struct kind_probe),
    .fields = probe_fields,
};

static const char *const listens[] = {
    [DESIRED_LISTEN_NODE] = "node",
    [DESIRED_LISTEN_ALL] = "all",
    [DESIRED_LISTEN_LOCAL] = "local",
    [DESIRED_LISTEN_CLUSTER] = "cluster",
    NULL,
};

static unsigned published_port_since(const char *port)
{
    return strchr(port, '-') != NULL ? SCHEMA_0_8 : 0;
}

static unsigned listen_since(const char *text)
{
    return strcmp(text, listens[DESIRED_LISTEN_CLUSTER]) == 0 ? SCHEMA_0_2 : 0;
}

static const char *const restarts[] = {
    [DESIRED_RESTART_ALWAYS] = "Always",
    [DESIRED_RESTART_ON_FAILURE] = "OnFailure",
    [DESIRED_RESTART_NEVER] = "Never",
    NULL,
};

/* In the order of enum desired_data, which KIND_DATA_AUTO follows. */
static const char *const data_choices[] = {"keep", "scratch", "onceWritten", "auto", NULL};

static unsigned data_since(const char *text)
{
    return strcmp(text, "onceWritten") == 0 ? SCHEMA_0_5 : 0;
}
static const char *const unsatisfiables[] = {"DoNotSchedule", "ScheduleAnyway", NULL};

static const struct schema_field spread_fields[] = {
    {.name = "topologyKey",
     .type = SCHEMA_TEXT,
     .required = true,
     .format = &format_label_key,
     .offset = offsetof(struct desired_spread, key),
     .help = "node label to spread the instances over, such as zone"},
    {.name = "maxSkew",
     .type = SCHEMA_INTEGER,
     .low = 1,
     .high = 16,
     .normal = 1,
     .offset = offsetof(struct desired_spread, max_skew),
     .help = "the most by which the label's values may differ in instances"},
    {.name = "whenUnsatisfiable",
     .type = SCHEMA_CHOICE,
     .choices = unsatisfiables,
     .offset = offsetof(struct desired_spread, unsatisfiable),
     .help = "whether an instance still runs if it would exceed maxSkew"},
    {.name = NULL},
};

static const struct schema_table spread_table = {
    .size = sizeof(struct desired_spread),
    .fields = spread_fields,
};

static const struct schema_field workload_spec_fields[] = {
    {.name = "replicas",
     .type = SCHEMA_INTEGER,
     .high = DESIRED_REPLICAS_MAX,
     .normal = 1,
     .no_restart = true,
     .offset = offsetof(struct kind_workload, replicas),
     .help = "number of instances"},
    {.name = "singleton",
     .type = SCHEMA_BOOLEAN,
     .offset = offsetof(struct kind_workload, singleton),
     .help = "at most one instance runs, even in a network split"},
    {.name = "topologySpreadConstraints",
     .type = SCHEMA_LIST,
     .high = DESIRED_SPREAD_MAX,
     .table = &spread_table,
     .no_restart = true,
     .offset = offsetof(struct kind_workload, spread),
     .help = "how the instances are spread over the nodes"},
    {.name = "listen",
     .type = SCHEMA_CHOICE,
     .choices = listens,
     .value_since = listen_since,
     .normal = DESIRED_LISTEN_NODE,
     .offset = offsetof(struct kind_workload, listen),
     .help = "address passed as HOST: node (the node's IP), all (virtual IPs too), local, or "
             "cluster (like node, but only nodes may connect)"},
    {.name = "ports",
     .type = SCHEMA_LIST,
     .high = DESIRED_PORTS_MAX,
     .table = &port_table,
     .offset = offsetof(struct kind_workload, ports),
     .help = "ports that the program listens on, passed as PORT and PORT_<NAME>"},
    {.name = "publishedPorts",
     .type = SCHEMA_TEXTS,
     .high = DESIRED_PORTS_MAX,
     .format = &format_published_port,
     .unordered = true,
     .since = SCHEMA_0_7,
     .value_since = published_port_since,
     .offset = offsetof(struct kind_workload, published_ports),
     .help = "ports of an image that the virtual IPs serve without a password"},
    {.name = "startupProbe",
     .type = SCHEMA_OBJECT,
     .table = &probe_table,
     .no_restart = true,
     .offset = offsetof(struct kind_workload, startup),
     .help = "delays the other probes until it succeeds"},
    {.name = "readinessProbe",
     .type = SCHEMA_OBJECT,
     .table = &probe_table,
     .no_restart = true,
     .offset = offsetof(struct kind_workload, readiness),
     .help = "checks whether the instance is ready for requests"},
    {.name = "page",
     .type = SCHEMA_OBJECT,
     .table = &page_table,
     .no_restart = true,
     .since = SCHEMA_0_8,
     .offset = offsetof(struct kind_workload, page),
     .help = "the web page that a visitor must get before the readinessProbe counts as passed"},
    {.name = "livenessProbe",
     .type = SCHEMA_OBJECT,
     .table = &probe_table,
     .no_restart = true,
     .offset = offsetof(struct kind_workload, liveness),
     .help = "restarts the instance when it fails"},
    {.name = "restartPolicy",
     .type = SCHEMA_CHOICE,
     .choices = restarts,
     .normal = DESIRED_RESTART_ALWAYS,
     .no_restart = true,
     .offset = offsetof(struct kind_workload, restart),
     .help = "when to restart an instance that has exited"},
    {.name = "updateStrategy",
     .type = SCHEMA_OBJECT,
     .table = &kind_strategy_table,
     .offset = offsetof(struct kind_workload, strategy),
     .help = "how a new version replaces the old one"},
    {.name = "disk",
     .type = SCHEMA_TEXT,
     .format = &format_name,
     .no_restart = true,
     .since = SCHEMA_0_7,
     .offset = offsetof(struct kind_workload, disk),
     .help = "the disk of cluster.yaml for its data; another node uses a disk of its own"},
    {.name = "data",
     .type = SCHEMA_CHOICE,
     .choices = data_choices,
     .low = DESIRED_DATA_KEEP,
     .no_restart = true,
     .since = SCHEMA_0_2,
     .value_since = data_since,
     .offset = offsetof(struct kind_workload, data),
     .help = "keep: it runs only where its data folder is; scratch: it may start anywhere, also "
             "empty; onceWritten: keep from its first file; auto: the same, but from the start "
             "with a backup or a shared folder"},
    {.name = "backup",
     .type = SCHEMA_OBJECT,
     .table = &kind_backup_table,
     .no_restart = true,
     .offset = offsetof(struct kind_workload, backup),
     .since = SCHEMA_0_1,
     .help = "changes the hourly backups and the current copy that kept data has"},
    {.name = "dataFormat",
     .type = SCHEMA_OBJECT,
     .table = &kind_data_format_table,
     .no_restart = true,
     .offset = offsetof(struct kind_workload, data_format),
     .since = SCHEMA_0_6,
     .help = "the program comes with Debian, and that of an earlier Debian cannot open its files. "
             "Write {} if that of a later Debian can"},
    {.name = "pair",
     .type = SCHEMA_OBJECT,
     .table = &kind_pair_table,
     .offset = offsetof(struct kind_workload, pair),
     .since = SCHEMA_0_2,
     .help = "run it as a primary and a standby, with replicas: 2; either node may then fail"},
    {.name = "writeProbe",
     .type = SCHEMA_OBJECT,
     .table = &probe_table,
     .no_restart = true,
     .offset = offsetof(struct kind_workload, write),
     .since = SCHEMA_0_7,
     .help = "checks whether a ready server takes writes; a failure is only reported"},
    {.name = NULL},
};

const struct schema_table kind_workload_table = {
    .size = sizeof(struct kind_workload),
    .base = &kind_common_table,
    .fields = workload_spec_fields,
};

/* CronWorkload */

static const char *const concurrencies[] = {
    [DESIRED_FORBID] = "Forbid",
    [DESIRED_ALLOW] = "Allow",
    [DESIRED_REPLACE] = "Replace",
    NULL,
};

static const struct schema_field cron_spec_fields[] = {
    {.name = "schedule",
     .type = SCHEMA_TEXT,
     .required = true,
     .format = &format_not_empty,
     .no_restart = true,
     .offset = offsetof(struct kind_workload, schedule.expression),
     .help = "five cron fields, such as \"*/5 * * * *\", or @hourly"},
    {.name = "concurrencyPolicy",
     .type = SCHEMA_CHOICE,
     .choices = concurrencies,
     .normal = DESIRED_FORBID,
     .no_restart = true,
     .offset = offsetof(struct kind_workload, schedule.concurrency),
     .help = "what to do if the previous run is still active; the default is Forbid, unlike Allow "
             "in Kubernetes"},
    {.name = "startingDeadlineSeconds",
     .type = SCHEMA_INTEGER,
     .high = WEEK_S,
     .normal = STARTING_DEADLINE_NORMAL_S,
     .no_restart = true,
     .offset = offsetof(struct kind_workload, schedule.starting_deadline_s),
     .help = "a missed run still starts if it is late by less than this"},
    {.name = "suspend",
     .type = SCHEMA_BOOLEAN,
     .no_restart = true,
     .offset = offsetof(struct kind_workload, schedule.suspend),
     .help = "skip all scheduled runs"},
    {.name = "timeZone",
     .type = SCHEMA_TEXT,
     .format = &format_time_zone,
     .no_restart = true,
     .offset = offsetof(struct kind_workload, schedule.time_zone),
     .help = "the time zone of the schedule; default: Etc/UTC"},
    {.name = "retryLost",
     .type = SCHEMA_BOOLEAN,
     .no_restart = true,
     .offset = offsetof(struct kind_workload, schedule.retry_lost),
     .help = "repeat a run whose result is unknown because its node failed"},
    {.name = "historyLimit",
     .type = SCHEMA_INTEGER,
     .low = 1,
     .high = DESIRED_HISTORY_MAX,
     .normal = 5,
     .no_restart = true,
     .offset = offsetof(struct kind_workload, schedule.history_limit),
     .help = "number of finished runs to keep in the history"},
    {.name = "restartPolicy",
     .type = SCHEMA_CHOICE,
     .choices = &restarts[DESIRED_RESTART_ON_FAILURE],
     .low = DESIRED_RESTART_ON_FAILURE,
     .normal = DESIRED_RESTART_NEVER,
     .no_restart = true,
     .offset = offsetof(struct kind_workload, restart),
     .help = "whether a failed run is retried before the next scheduled run"},
    {.name = "runAlone",
     .type = SCHEMA_BOOLEAN,
     .no_restart = true,
     .since = SCHEMA_0_6,
     .offset = offsetof(struct kind_workload, runs_alone),
     .help = "without a majority of the nodes, run on the holder of the first virtual IP"},
    {.name = NULL},
};

const struct schema_table kind_cron_table = {
    .size = sizeof(struct kind_workload),
    .base = &kind_common_table,
    .fields = cron_spec_fields,
};
