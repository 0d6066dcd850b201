#include "agent/desired/kinds.h"

#include "agent/desired/hardware/storage.h"
#include "agent/desired/offsite.h"
#include "agent/desired/policy/precautions.h"
#include "agent/desired/reference.h"
#include "agent/desired/yaml/formats.h"

static const struct schema_field metadata_fields[] = {
    {.name = "name",
     .type = SCHEMA_TEXT,
     .required = true,
     .format = &format_name,
     .offset = offsetof(struct kind_metadata, name),
     .help = "name of the object, unique among its kind in the whole repository"},
    {.name = "labels",
     .type = SCHEMA_MAP,
     .high = DESIRED_LABELS_MAX,
     .keys = &format_label_key,
     .format = &format_label_value,
     .offset = offsetof(struct kind_metadata, labels),
     .help = "labels, as names and values"},
    {.name = NULL},
};

static const struct schema_table metadata_table = {
    .size = sizeof(struct kind_metadata),
    .fields = metadata_fields,
};

static const char *const api_versions[] = {KIND_API_VERSION, NULL};

static const struct schema_field common_fields[] = {
    {.name = "apiVersion",
     .type = SCHEMA_CONSTANT,
     .required = true,
     .choices = api_versions,
     .help = "API version of the manifest"},
    {.name = "metadata",
     .type = SCHEMA_OBJECT,
     .required = true,
     .table = &metadata_table,
     .offset = offsetof(struct kind_document, metadata),
     .help = "the object's name and labels"},
    {.name = NULL},
};

static const struct schema_table common_table = {
    .size = sizeof(struct kind_document),
    .fields = common_fields,
};

/* Cluster */

static const struct schema_field cluster_node_fields[] = {
    {.name = "name",
     .type = SCHEMA_TEXT,
     .required = true,
     .format = &format_name,
     .offset = offsetof(struct desired_node, name),
     .help = "name of the node, as in its agent.yaml"},
    {.name = "labels",
     .type = SCHEMA_MAP,
     .high = DESIRED_LABELS_MAX,
     .keys = &format_label_key,
     .format = &format_label_value,
     .offset = offsetof(struct desired_node, labels),
     .help = "labels that a nodeSelector can match"},
    {.name = NULL},
};

static const struct schema_table cluster_node_table = {
    .size = sizeof(struct desired_node),
    .fields = cluster_node_fields,
};

static const char *const drifts[] = {
    [DESIRED_DRIFT_CORRECT] = "correct",
    [DESIRED_DRIFT_WARN] = "warn",
    [DESIRED_DRIFT_OFF] = "off",
    NULL,
};

static const struct schema_field sync_app_fields[] = {
    {.name = "name",
     .type = SCHEMA_TEXT,
     .required = true,
     .format = &format_name,
     .offset = offsetof(struct desired_app, name),
     .help = "name of the app's folder below apps/"},
    {.name = "drift",
     .type = SCHEMA_CHOICE,
     .choices = drifts,
     .normal = DESIRED_DRIFT_CORRECT,
     .offset = offsetof(struct desired_app, drift),
     .help = "what to do when the app differs from the repository"},
    {.name = NULL},
};

static const struct schema_table sync_app_table = {
    .size = sizeof(struct desired_app),
    .fields = sync_app_fields,
};

static const char *const appliers[] = {
    [DESIRED_APPLIER_BUILTIN] = "builtin",
    [DESIRED_APPLIER_FLUX] = "flux",
    NULL,
};

static const struct schema_field sync_fields[] = {
    {.name = "healthTimeoutSeconds",
     .type = SCHEMA_INTEGER,
     .high = 3600,
     .normal = DESIRED_HEALTH_TIMEOUT_S,
     .offset = offsetof(struct kind_sync, sync.health_timeout_s),
     .help = "the time for a commit to become ready; 0: do not wait"},
    {.name = "rollback",
     .type = SCHEMA_BOOLEAN,
     .normal = true,
     .offset = offsetof(struct kind_sync, sync.rollback),
     .help = "roll back a commit that is not ready in time"},
    {.name = "compareRequests",
     .type = SCHEMA_BOOLEAN,
     .since = SCHEMA_0_4,
     .offset = offsetof(struct kind_sync, sync.compare_requests),
     .help = "fail a commit whose new version answers clearly more requests with a server error"},
    {.name = "canary",
     .type = SCHEMA_TEXT,
     .format = &format_name,
     .offset = offsetof(struct kind_sync, sync.canary),
     .help = "the node that tries each commit before the others"},
    {.name = "drift",
     .type = SCHEMA_CHOICE,
     .choices = drifts,
     .normal = DESIRED_DRIFT_CORRECT,
     .offset = offsetof(struct kind_sync, sync.drift),
     .help = "what to do when the cluster differs from the repository"},
    {.name = "apps",
     .type = SCHEMA_LIST,
     .high = DESIRED_APPS_MAX,
     .table = &sync_app_table,
     .unordered = true,
     .offset = offsetof(struct kind_sync, apps),
     .help = "apps with their own drift policy"},
    {.name = "applier",
     .type = SCHEMA_CHOICE,
     .since = SCHEMA_0_3,
     .choices = appliers,
     .normal = DESIRED_APPLIER_BUILTIN,
     .offset = offsetof(struct kind_sync, sync.applier),
     .help = "what applies Kubernetes manifests to k3s"},
    {.name = NULL},
};

static const struct schema_table sync_table = {
    .size = sizeof(struct kind_sync),
    .fields = sync_fields,
    .implied = true,
};

static const char *const data_choices[] = {"keep", "scratch", NULL}; /* desired_data */

static const char *const order_choices[] = {"StartFirst", "StopFirst", NULL}; /* desired_order */

static const char *const policy_choices[] = {"Open", "Isolated", NULL};   /* policy_default */
static const char *const address_choices[] = {"Replica", "Stable", NULL}; /* service_address */

static const struct schema_field defaults_fields[] = {
    {.name = "data",
     .type = SCHEMA_CHOICE,
     .choices = data_choices,
     .low = DESIRED_DATA_KEEP,
     .offset = offsetof(struct kind_defaults, data),
     .help = "keep: a Workload with one replica stays with its data once it has written a file; "
             "scratch: it moves freely"},
    {.name = "updateOrder",
     .type = SCHEMA_CHOICE,
     .choices = order_choices,
     .low = DESIRED_ORDER_START_FIRST,
     .since = SCHEMA_0_3,
     .offset = offsetof(struct kind_defaults, order),
     .help = "StartFirst: with data: scratch, the old version serves until the new one is ready. "
             "With either value, a version that keeps exiting is rolled back early"},
    {.name = "singletonFailover",
     .type = SCHEMA_BOOLEAN,
     .since = SCHEMA_0_4,
     .offset = offsetof(struct kind_defaults, singleton_failover),
     .help = "singletons run while either of two Pis is off; each takes an address of the pool"},
    {.name = "networkPolicy",
     .type = SCHEMA_CHOICE,
     .choices = policy_choices,
     .since = SCHEMA_0_5,
     .offset = offsetof(struct kind_defaults, network_policy),
     .help = "Isolated: an app reaches another only by a link"},
    {.name = "serviceAddress",
     .type = SCHEMA_CHOICE,
     .choices = address_choices,
     .since = SCHEMA_0_5,
     .offset = offsetof(struct kind_defaults, service_address),
     .help = "whether ${service:NAME/PORT} is one replica's address, or a local one that follows "
             "the service"},
    {.name = "memoryLimit",
     .type = SCHEMA_TEXT,
     .format = &format_memory,
     .since = SCHEMA_0_5,
     .offset = offsetof(struct kind_defaults, memory_limit),
     .help = "the limit of each instance without its own, temporary files included; at most half "
             "of its node's memory"},
    {.name = "diskReserve",
     .type = SCHEMA_TEXT,
     .format = &format_memory,
     .since = SCHEMA_0_5,
     .offset = offsetof(struct kind_defaults, disk_reserve),
     .help = "with less free space, a node stops the workload that fills its disk; at most a "
             "quarter of the disk"},
    {.name = NULL},
};

static const struct schema_table defaults_table = {
    .size = sizeof(struct kind_defaults),
    .fields = defaults_fields,
    .implied = true,
};

static const struct schema_field update_window_fields[] = {
    {.name = "schedule",
     .type = SCHEMA_TEXT,
     .required = true,
     .format = &format_not_empty,
     .offset = offsetof(struct kind_update_window, schedule),
     .help = "when the window opens: five cron fields, such as 0 4 * * sun"},
    {.name = "timeZone",
     .type = SCHEMA_TEXT,
     .format = &format_time_zone,
     .offset = offsetof(struct kind_update_window, time_zone),
     .help = "the time zone of the schedule; default: Etc/UTC"},
    {.name = "windowMinutes",
     .type = SCHEMA_INTEGER,
     .low = 1,
     .high = 1440,
     .normal = 180,
     .offset = offsetof(struct kind_update_window, window_minutes),
     .help = "how long the window stays open; an update that has begun is finished"},
    {.name = NULL},
};

static const struct schema_table update_window_table = {
    .size = sizeof(struct kind_update_window),
    .fields = update_window_fields,
};

static const struct schema_field declined_fields[] = {
    {.name = "alerts",
     .type = SCHEMA_BOOLEAN,
     .offset = offsetof(struct precautions, alerts),
     .help = "do without a channel for alerts"},
    {.name = "offsite",
     .type = SCHEMA_BOOLEAN,
     .offset = offsetof(struct precautions, offsite),
     .help = "do without an off-site backup"},
    {.name = NULL},
};

static const struct schema_table declined_table = {
    .size = sizeof(struct precautions),
    .fields = declined_fields,
};

static const struct schema_field cluster_spec_fields[] = {
    {.name = "pool",
     .type = SCHEMA_TEXT,
     .format = &format_pool,
     .offset = offsetof(struct kind_cluster, pool),
     .help = "the range of the virtual IPs; keep it out of the router's DHCP range"},
    {.name = "holdDownSeconds",
     .type = SCHEMA_INTEGER,
     .high = 3600,
     .normal = DESIRED_HOLD_DOWN_S,
     .offset = offsetof(struct kind_cluster, hold_down_s),
     .help = "how long a silent node keeps its replicas. If it is not set, those without data move "
             "once the node is shown to be off"},
    {.name = "nodes",
     .type = SCHEMA_LIST,
     .high = DESIRED_NODES_MAX,
     .table = &cluster_node_table,
     .offset = offsetof(struct kind_cluster, nodes),
     .help = "nodes and their labels"},
    {.name = "sync",
     .type = SCHEMA_OBJECT,
     .table = &sync_table,
     .offset = offsetof(struct kind_cluster, sync),
     .help = "how commits are applied"},
    {.name = "defaults",
     .type = SCHEMA_OBJECT,
     .table = &defaults_table,
     .since = SCHEMA_0_2,
     .offset = offsetof(struct kind_cluster, defaults),
     .help = "default settings for all workloads"},
    {.name = "logsTo",
     .type = SCHEMA_TEXT,
     .format = &format_logs_to,
     .offset = offsetof(struct kind_cluster, logs_to),
     .since = SCHEMA_0_1,
     .help = "the Loki server for all workloads' logs; default: none"},
    {.name = "offsite",
     .type = SCHEMA_OBJECT,
     .table = &kind_offsite_table,
     .since = SCHEMA_0_3,
     .offset = offsetof(struct kind_cluster, offsite),
     .help = "encrypted backups outside the cluster, with restic"},
    {.name = "declined",
     .type = SCHEMA_OBJECT,
     .table = &declined_table,
     .since = SCHEMA_0_8,
     .offset = offsetof(struct kind_cluster, declined),
     .help = "what the owner does without; agentctl decline sets it"},
    {.name = "systemUpdates",
     .type = SCHEMA_OBJECT,
     .table = &update_window_table,
     .since = SCHEMA_0_6,
     .offset = offsetof(struct kind_cluster, system_updates),
     .help = "a window for Debian's updates and reboots, one node at a time"},
    {.name = "imageUpdates",
     .type = SCHEMA_OBJECT,
     .table = &update_window_table,
     .since = SCHEMA_0_8,
     .offset = offsetof(struct kind_cluster, image_updates),
     .help = "a window in which apps follow their images' tags; agentctl image schedule sets it"},
    {.name = "trustedProxies",
     .type = SCHEMA_TEXTS,
     .high = DESIRED_ALLOW_MAX,
     .format = &format_network,
     .since = SCHEMA_0_3,
     .unordered = true,
     .offset = offsetof(struct kind_cluster, proxies),
     .help = "your own reverse proxies, whose X-Forwarded-For is kept"},
    {.name = "privateNetworks",
     .type = SCHEMA_TEXTS,
     .high = DESIRED_ALLOW_MAX,
     .format = &format_network,
     .since = SCHEMA_0_8,
     .unordered = true,
     .offset = offsetof(struct kind_cluster, private_networks),
     .help = "what else counts as the home network; the router only by its own address"},
    {.name = "certificates",
     .type = SCHEMA_OBJECT,
     .table = &kind_certificates_table,
     .offset = offsetof(struct kind_cluster, certificates),
     .since = SCHEMA_0_3,
     .help = "how the cluster gets certificates for Routes with tls.issuer"},
    {.name = "variables",
     .type = SCHEMA_MAP,
     .high = DESIRED_VARIABLES_MAX,
     .keys = &format_env_name,
     .format = &format_env_value,
     .no_diff = true,
     .offset = offsetof(struct kind_cluster, variables),
     .help = "values of ${var:NAME} in every workload"},
    {.name = "disks",
     .type = SCHEMA_MAP,
     .high = DISKS_MAX,
     .keys = &format_name,
     .format = &format_disk_uuid,
     .since = SCHEMA_0_7,
     .offset = offsetof(struct kind_cluster, disks),
     .help = "the UUIDs of disks, by name; the node that has one mounts it in /media/covey"},
    {.name = "stickyVirtualIPs",
     .type = SCHEMA_BOOLEAN,
     .since = SCHEMA_0_5,
     .offset = offsetof(struct kind_cluster, sticky_vips),
     .help = "a virtual IP does not move back to a node that returns"},
    {.name = "pageHost",
     .type = SCHEMA_TEXT,
     .format = &format_host,
     .since = SCHEMA_0_8,
     .offset = offsetof(struct kind_cluster, page_host),
     .help = "the private name at which devices sign in to the page; agentctl page sets it"},
    {.name = NULL},
};

const struct schema_table kind_cluster_table = {
    .size = sizeof(struct kind_cluster),
    .fields = cluster_spec_fields,
};

/* VirtualIP */

static const char *const modes[] = {"solo", "strict", NULL};

const char *const kind_protocols[] = {"TCP", "UDP", NULL};

static const struct schema_field vip_port_fields[] = {
    {.name = "port",
     .type = SCHEMA_INTEGER,
     .required = true,
     .low = 1,
     .high = UINT16_MAX,
     .offset = offsetof(struct kind_vip_port, port),
     .help = "port on the virtual IP"},
    {.name = "protocol",
     .type = SCHEMA_CHOICE,
     .choices = kind_protocols,
     .offset = offsetof(struct kind_vip_port, protocol),
     .since = SCHEMA_0_2,
     .help = "a number may be listed once for each"},
    {.name = "workload",
     .type = SCHEMA_TEXT,
     .format = &format_name,
     .offset = offsetof(struct kind_vip_port, workload),
     .help = "the workload whose ready replicas receive the traffic"},
    {.name = "targetPort",
     .type = SCHEMA_TEXT,
     .format = &format_probe_port,
     .offset = offsetof(struct kind_vip_port, target),
     .help = "name or number of the target port; default: the workload's only port, or the same "
             "number with address"},
    {.name = "address",
     .type = SCHEMA_TEXT,
     .format = &format_ipv4,
     .offset = offsetof(struct kind_vip_port, address),
     .help = "instead of workload: a machine outside the cluster"},
    {.name = NULL},
};

static const struct schema_table vip_port_table = {
    .size = sizeof(struct kind_vip_port),
    .fields = vip_port_fields,
};

static const struct schema_field vip_spec_fields[] = {
    {.name = "address",
     .type = SCHEMA_TEXT,
     .format = &format_ipv4,
     .offset = offsetof(struct kind_vip, address),
     .help = "an IP address from the pool; default: a free one, which it then keeps"},
    {.name = "mode",
     .type = SCHEMA_CHOICE,
     .choices = modes,
     .offset = offsetof(struct kind_vip, mode),
     .help = "solo: the last of two nodes may hold the virtual IP; strict: only if another node "
             "agrees"},
    {.name = "ports",
     .type = SCHEMA_LIST,
     .high = DESIRED_VIP_PORTS_MAX,
     .table = &vip_port_table,
     .offset = offsetof(struct kind_vip, ports),
     .since = SCHEMA_0_1,
     .help = "explicit port routes; other ports route to the workload that declares them"},
    {.name = NULL},
};

const struct schema_table kind_vip_table = {
    .size = sizeof(struct kind_vip),
    .fields = vip_spec_fields,
};

/* The documents */

/* Documents differ only in their kind and their spec. */
/* clang-format off */
#define DOCUMENT(kind, about, spec_table, needs_spec, about_spec)                                  \
    {.name = (kind), .table = &(const struct schema_table){                                        \
        .help = (about), .size = sizeof(struct kind_document), .base = &common_table,              \
        .fields = (const struct schema_field[]){                                                   \
            {.name = "kind", .type = SCHEMA_CONSTANT, .required = true,                            \
             .choices = (const char *const[]){(kind), NULL}, .help = "kind of the manifest"},      \
            {.name = "spec", .type = SCHEMA_OBJECT, .required = (needs_spec),                      \
             .table = (spec_table), .offset = offsetof(struct kind_document, spec),                \
             .help = (about_spec)},                                                                \
            {.name = NULL}}}}
/* clang-format on */

const struct kind_row kinds[KIND_COUNT] = {
    [KIND_CLUSTER] = DOCUMENT("Cluster", "cluster.yaml: cluster-wide settings", &kind_cluster_table,
                              false, "cluster-wide settings"),
    [KIND_WORKLOAD] = DOCUMENT("Workload", "a long-running program with one or more instances",
                               &kind_workload_table, true, "the program and how to run it"),
    [KIND_CRON_WORKLOAD] = DOCUMENT("CronWorkload", "a program that runs on a schedule",
                                    &kind_cron_table, true, "the program and its schedule"),
    [KIND_VIRTUAL_IP] =
        DOCUMENT("VirtualIP", "a virtual IP, which one node holds at a time", &kind_vip_table,
                 false, "the virtual IP's address, mode and ports"),
    [KIND_ROUTE] =
        DOCUMENT("Route", "routes HTTP requests for a host name to a workload", &kind_route_table,
                 true, "which requests to route, and to which workload"),
    [KIND_K3S] = DOCUMENT("K3s", "k3s on the cluster's nodes", &kind_k3s_table, true,
                          "which nodes run k3s, and its settings"),
    [KIND_SEALED_SECRET] = DOCUMENT("SealedSecret",
                                    "encrypted values that only selected nodes can decrypt; "
                                    "created by agentctl secret seal",
                                    &kind_secret_table, true,
                                    "the encrypted values and the nodes that can decrypt them"),
};
