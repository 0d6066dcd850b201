/* How a process of a workload is kept: limits, privileges, hooks, its log. */
#include <string.h>

#include "agent/desired/kinds.h"
#include "agent/desired/yaml/formats.h"

#define PIDS_MAX 4194304
#define OPEN_FILES_MAX 1048576
#define HOOK_TIMEOUT_NORMAL_S 300
#define WRITABLE_PATHS_MAX 16

static const struct schema_field limits_fields[] = {
    {.name = "memory",
     .type = SCHEMA_TEXT,
     .format = &format_memory,
     .offset = offsetof(struct kind_limits, memory),
     .help = "memory, such as 32Mi"},
    {.name = "cpu",
     .type = SCHEMA_TEXT,
     .format = &format_cpu,
     .offset = offsetof(struct kind_limits, cpu),
     .help = "CPU cores, such as 500m"},
    {.name = "pids",
     .type = SCHEMA_INTEGER,
     .low = 1,
     .high = PIDS_MAX,
     .normal = DESIRED_PIDS_NORMAL,
     .offset = offsetof(struct kind_limits, pids),
     .help = "maximum number of processes and threads"},
    {.name = "openFiles",
     .type = SCHEMA_INTEGER,
     .high = OPEN_FILES_MAX,
     .offset = offsetof(struct kind_limits, open_files),
     .help = "per process, up to agentd's own limit; 0: that limit"},
    {.name = NULL},
};

static const struct schema_table limits_table = {
    .size = sizeof(struct kind_limits),
    .fields = limits_fields,
    .implied = true,
};

static const struct schema_field requests_fields[] = {
    {.name = "memory",
     .type = SCHEMA_TEXT,
     .format = &format_memory,
     .offset = offsetof(struct kind_requests, memory),
     .help = "memory, such as 32Mi"},
    {.name = "cpu",
     .type = SCHEMA_TEXT,
     .format = &format_cpu,
     .offset = offsetof(struct kind_requests, cpu),
     .help = "CPU cores, such as 500m"},
    {.name = NULL},
};

static const struct schema_table requests_table = {
    .size = sizeof(struct kind_requests),
    .fields = requests_fields,
    .implied = true,
};

static const struct schema_field resources_fields[] = {
    {.name = "requests",
     .type = SCHEMA_OBJECT,
     .table = &requests_table,
     .no_restart = true,
     .offset = offsetof(struct kind_resources, requests),
     .help = "what a node must have unreserved to take an instance; default: none"},
    {.name = "limits",
     .type = SCHEMA_OBJECT,
     .table = &limits_table,
     .offset = offsetof(struct kind_resources, limits),
     .help = "the most that an instance may use"},
    {.name = NULL},
};

const struct schema_table kind_resources_table = {
    .size = sizeof(struct kind_resources),
    .fields = resources_fields,
    .implied = true,
};

static const struct schema_field capabilities_fields[] = {
    {.name = "add",
     .type = SCHEMA_TEXTS,
     .high = 41,
     .format = &format_capability,
     .unordered = true,
     .offset = offsetof(struct kind_capabilities, add),
     .help = "capabilities that the program keeps, such as NET_BIND_SERVICE; default: none"},
    {.name = NULL},
};

static const struct schema_table capabilities_table = {
    .size = sizeof(struct kind_capabilities),
    .fields = capabilities_fields,
    .implied = true,
};

static const char *const seccomp_types[] = {"RuntimeDefault", "Unconfined", NULL};

static const struct schema_field seccomp_fields[] = {
    {.name = "type",
     .type = SCHEMA_CHOICE,
     .choices = seccomp_types,
     .offset = offsetof(struct kind_seccomp, type),
     .help = "RuntimeDefault filters system calls; Unconfined allows all of them"},
    {.name = NULL},
};

static const struct schema_table seccomp_table = {
    .size = sizeof(struct kind_seccomp),
    .fields = seccomp_fields,
    .implied = true,
};

static const struct schema_field security_fields[] = {
    {.name = "readOnlyRootFilesystem",
     .type = SCHEMA_BOOLEAN,
     .normal = true,
     .offset = offsetof(struct kind_security, read_only_root),
     .help = "the program can write only to its data folder, /tmp and writablePaths"},
    {.name = "privateTmp",
     .type = SCHEMA_BOOLEAN,
     .normal = true,
     .offset = offsetof(struct kind_security, private_tmp),
     .help = "a private /tmp, /var/tmp and /dev/shm, deleted when the program exits"},
    {.name = "allowPrivilegeEscalation",
     .type = SCHEMA_BOOLEAN,
     .offset = offsetof(struct kind_security, may_escalate),
     .help = "programs such as sudo may gain privileges"},
    {.name = "capabilities",
     .type = SCHEMA_OBJECT,
     .table = &capabilities_table,
     .offset = offsetof(struct kind_security, capabilities),
     .help = "Linux capabilities that the program keeps"},
    {.name = "seccompProfile",
     .type = SCHEMA_OBJECT,
     .table = &seccomp_table,
     .offset = offsetof(struct kind_security, seccomp),
     .help = "seccomp filter for the program's system calls"},
    {.name = "writablePaths",
     .type = SCHEMA_TEXTS,
     .high = WRITABLE_PATHS_MAX,
     .format = &format_absolute_path,
     .offset = offsetof(struct kind_security, writable_paths),
     .help = "further folders of the node that it may write to"},
    {.name = "supplementalGroups",
     .type = SCHEMA_TEXTS,
     .high = DESIRED_GROUPS_MAX,
     .format = &format_group,
     .since = SCHEMA_0_2,
     .offset = offsetof(struct kind_security, groups),
     .help = "further groups, by name or number"},
    {.name = NULL},
};

const struct schema_table kind_security_table = {
    .size = sizeof(struct kind_security),
    .fields = security_fields,
    .implied = true,
};

static const struct schema_field hook_exec_fields[] = {
    {.name = "command",
     .type = SCHEMA_TEXTS,
     .required = true,
     .low = 1,
     .high = DESIRED_HOOK_ARGS_MAX,
     .offset = offsetof(struct kind_exec, command),
     .help = "the program and its arguments"},
    {.name = NULL},
};

const struct schema_table kind_hook_exec_table = {
    .size = sizeof(struct kind_exec),
    .fields = hook_exec_fields,
};

static const struct schema_field hook_fields[] = {
    {.name = "exec",
     .type = SCHEMA_OBJECT,
     .required = true,
     .table = &kind_hook_exec_table,
     .offset = offsetof(struct kind_hook, exec),
     .help = "a program with the workload's user, environment, folder and limits"},
    {.name = "timeoutSeconds",
     .type = SCHEMA_INTEGER,
     .low = 1,
     .high = 3600,
     .normal = HOOK_TIMEOUT_NORMAL_S,
     .offset = offsetof(struct kind_hook, timeout_s),
     .help = "the hook fails after this time"},
    {.name = NULL},
};

static const struct schema_table hook_table = {
    .size = sizeof(struct kind_hook),
    .fields = hook_fields,
};

static const struct schema_field lifecycle_fields[] = {
    {.name = "preUpdate",
     .type = SCHEMA_OBJECT,
     .since = SCHEMA_0_4,
     .no_restart = true,
     .table = &hook_table,
     .offset = offsetof(struct kind_lifecycle, pre_update),
     .help = "the release step, which runs once in the cluster before each new version"},
    {.name = "preStart",
     .type = SCHEMA_OBJECT,
     .table = &hook_table,
     .offset = offsetof(struct kind_lifecycle, pre_start),
     .help = "runs to completion before each start; if it fails, the start fails"},
    {.name = "postStop",
     .type = SCHEMA_OBJECT,
     .table = &hook_table,
     .offset = offsetof(struct kind_lifecycle, post_stop),
     .help = "runs after each exit of the program, whatever the cause"},
    {.name = "preReload",
     .type = SCHEMA_OBJECT,
     .since = SCHEMA_0_4,
     .no_restart = true,
     .table = &hook_table,
     .offset = offsetof(struct kind_lifecycle, pre_reload),
     .help = "checks changed files before the running program gets them"},
    {.name = NULL},
};

const struct schema_table kind_lifecycle_table = {
    .size = sizeof(struct kind_lifecycle),
    .fields = lifecycle_fields,
    .implied = true,
};

static const struct schema_field logs_fields[] = {
    {.name = "maxSize",
     .type = SCHEMA_TEXT,
     .format = &format_memory,
     .offset = offsetof(struct kind_logs, max_size),
     .help = "log size per instance, including rotated files"},
    {.name = "maxAgeSeconds",
     .type = SCHEMA_INTEGER,
     .high = 366 * 86400,
     .offset = offsetof(struct kind_logs, max_age_s),
     .help = "the age at which a log file is rotated; 0: only by size"},
    {.name = NULL},
};

const struct schema_table kind_logs_table = {
    .size = sizeof(struct kind_logs),
    .fields = logs_fields,
    .implied = true,
};

/* In the order of enum desired_order. */
static const char *const order_choices[] = {"StartFirst", "StopFirst", "Recreate", NULL};

static unsigned order_since(const char *text)
{
    return strcmp(text, "Recreate") == 0 ? SCHEMA_0_5 : 0;
}

static const struct schema_field strategy_fields[] = {
    {.name = "maxUnavailable",
     .type = SCHEMA_INTEGER,
     .low = 1,
     .high = DESIRED_REPLICAS_MAX,
     .normal = 1,
     .no_restart = true,
     .offset = offsetof(struct kind_strategy, max_unavailable),
     .help = "replicas that an update takes away at a time"},
    {.name = "handOver",
     .type = SCHEMA_BOOLEAN,
     .offset = offsetof(struct kind_strategy, hand_over),
     .help = "agentd passes the listening sockets from process to process (LISTEN_FDS)"},
    {.name = "order",
     .type = SCHEMA_CHOICE,
     .choices = order_choices,
     .low = DESIRED_ORDER_START_FIRST,
     .no_restart = true,
     .since = SCHEMA_0_3,
     .value_since = order_since,
     .offset = offsetof(struct kind_strategy, order),
     .help = "overrides defaults.updateOrder. StartFirst: even with data or a fixed port; "
             "StopFirst: never two versions at once; Recreate: all on its data folder stop, also "
             "for a release step"},
    {.name = NULL},
};

const struct schema_table kind_strategy_table = {
    .size = sizeof(struct kind_strategy),
    .fields = strategy_fields,
    .implied = true,
};
