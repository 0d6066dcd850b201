/* The native kinds as they are written: one table each, and the structs that the tables fill.
 * Each object of desired.h has one as its .spec. */
#ifndef COVEY_DESIRED_KINDS_H
#define COVEY_DESIRED_KINDS_H

#include "agent/desired/desired.h"
#include "agent/desired/yaml/schema.h"

#define KIND_API_VERSION "covey.dev/v1"
#define KIND_API_GROUP "covey.dev/"

enum kind {
    KIND_CLUSTER,
    KIND_WORKLOAD,
    KIND_CRON_WORKLOAD,
    KIND_VIRTUAL_IP,
    KIND_ROUTE,
    KIND_K3S,
    KIND_SEALED_SECRET,
    KIND_COUNT
};

struct kind_metadata {
    const char *name;
    struct desired_map labels;
};

/* Every document. */
struct kind_document {
    const struct kind_metadata *metadata;
    const void *spec; /* struct kind_cluster, kind_workload, … */
};

struct kind_sync {
    struct desired_sync sync;
    struct schema_list apps; /* struct desired_app */
};

struct kind_defaults {
    uint32_t data;           /* enum desired_data */
    uint32_t order;          /* enum desired_order */
    uint32_t network_policy; /* enum policy_default */
    bool singleton_failover;
    uint32_t service_address; /* enum service_address */
    const char *memory_limit, *disk_reserve;
};

struct kind_update_window {
    const char *schedule, *time_zone;
    uint32_t window_minutes;
};

struct kind_cluster {
    const char *pool;
    uint32_t hold_down_s;
    bool sticky_vips;
    struct schema_list nodes; /* struct desired_node */
    const struct kind_sync *sync;
    const struct kind_defaults *defaults;
    struct desired_map variables, disks;
    const char *logs_to, *page_host;
    const struct desired_offsite *offsite;
    const char *const *proxies, *const *private_networks;
    const struct desired_certificates *certificates;
    const struct kind_update_window *system_updates, *image_updates;
    const struct precautions *declined;
};

struct kind_env {
    const char *name, *value;
};

struct kind_secret_ref {
    const char *name;
};

struct kind_env_from {
    const struct kind_secret_ref *secret;
    const char *prefix;
};

struct kind_file {
    const char *path, *content, *source, *mode;
    bool template, quotes_secrets;
    uint32_t change; /* enum desired_change */
};

extern const char *const kind_protocols[]; /* the names of enum desired_protocol */

struct kind_port {
    const char *name;
    uint32_t port;
    bool proxy;
    uint32_t protocol;     /* enum desired_protocol */
    uint32_t app_protocol; /* enum desired_app_protocol */
};

struct kind_http {
    const char *path, *port;
    bool client_errors;
};

struct kind_tcp {
    const char *port;
};

struct kind_exec {
    const char *const *command;
};

struct kind_probe {
    const struct kind_http *http;
    const struct kind_tcp *tcp;
    const struct kind_exec *exec;
    struct desired_probe probe; /* its times and thresholds */
};

struct kind_page {
    const char *port, *path;
    const char *const *other_ports;
    bool is_optional;
};

struct kind_limits {
    const char *memory, *cpu;
    uint32_t pids, open_files;
};

struct kind_requests {
    const char *memory, *cpu;
};

struct kind_resources {
    const struct kind_requests *requests;
    const struct kind_limits *limits;
};

struct kind_capabilities {
    const char *const *add;
};

struct kind_seccomp {
    uint32_t type; /* 0 RuntimeDefault, 1 Unconfined */
};

struct kind_security {
    bool read_only_root, private_tmp, may_escalate;
    const struct kind_capabilities *capabilities;
    const struct kind_seccomp *seccomp;
    const char *const *writable_paths;
    const char *const *groups;
};

struct kind_hook {
    const struct kind_exec *exec;
    uint32_t timeout_s;
};

struct kind_lifecycle {
    const struct kind_hook *pre_update;
    const struct kind_hook *pre_start, *post_stop, *pre_reload;
};

struct kind_verify {
    struct kind_hook hook;
    const char *schedule;
    bool suspend;
};

struct kind_backup {
    const struct kind_exec *exec;
    const struct kind_hook *restore;
    const struct kind_verify *verify;
    struct desired_backup backup; /* without the defaults that depend on other fields */
    const char *max_size, *max_rate;
    enum desired_current_copy current_copy;
};

struct kind_data_format {
    const struct kind_hook *export, *import, *prepare;
};

struct kind_pair {
    const char *address;
    const struct kind_hook *follow, *pair, *alone, *keeps_up;
};

struct kind_logs {
    const char *max_size;
    uint32_t max_age_s;
};

struct kind_strategy {
    uint32_t max_unavailable;
    bool hand_over;
    uint32_t order; /* enum desired_order */
};

/* data: auto becomes DESIRED_DATA_ONCE_WRITTEN, unless a backup or dataFrom keeps the folder. */
#define KIND_DATA_AUTO (DESIRED_DATA_ONCE_WRITTEN + 1)

/* Workload and CronWorkload; fields of the other kind keep their zeroes. */
struct kind_workload {
    const char *const *command, *const *args;
    struct schema_list env;      /* struct kind_env */
    struct schema_list env_from; /* struct kind_env_from */
    const char *working_dir, *user;
    const struct kind_resources *resources;
    struct schema_list files; /* struct kind_file */
    struct desired_map variables;
    uint32_t reload_signal; /* index in the choices */
    struct desired_map node_selector;
    const char *const *depends_on;
    uint32_t restart; /* enum desired_restart */
    uint32_t stop_grace_s;
    const char *stop_signal, *oom_score;
    const struct kind_security *security;
    const struct kind_network_policy *network_policy; /* policy/policy.h */
    const struct kind_lifecycle *lifecycle;
    const struct kind_logs *logs;
    const char *const *packages, *const *mounts, *const *devices, *const *folders;
    const char *data_from, *disk;
    const struct kind_build *build; /* kinds_build.h */
    const char *build_from;
    struct schema_list downloads; /* struct kind_download */
    const char *image, *image_from, *image_pull_secret, *image_user;
    uint32_t image_bits; /* 0: the word size of each node's system */
    const char *const *volumes;
    const char *const *published_ports, *const *grants;
    bool resets_image_files;
    const char *reset_revision;
    const struct kind_container *container; /* image/container.h */

    uint32_t replicas;
    bool singleton;
    uint32_t data;             /* enum desired_data, or KIND_DATA_AUTO */
    struct schema_list spread; /* struct desired_spread */
    uint32_t listen;           /* enum desired_listen */
    struct schema_list ports;  /* struct kind_port */
    const struct kind_probe *startup, *readiness, *liveness, *write;
    const struct kind_page *page;
    const struct kind_strategy *strategy;
    const struct kind_backup *backup;
    const struct kind_data_format *data_format;
    const struct kind_pair *pair;

    struct desired_schedule schedule;
    bool runs_alone;
    const char *apart_from; /* written by nobody: workload_backup.c */
};

struct kind_vip_port {
    uint32_t port;
    uint32_t protocol; /* enum desired_protocol */
    const char *workload, *target, *address;
};

struct kind_vip {
    const char *address;
    uint32_t mode;            /* 0 solo, 1 strict */
    struct schema_list ports; /* struct kind_vip_port */
};

struct kind_service {
    const char *name, *port;
};

struct kind_forward {
    const struct kind_service *service;
    const char *path, *user_header;
    const char *const *headers;
};

struct kind_auth {
    const char *secret, *key;
    const struct kind_forward *forward;
    const char *const *exempt;
    bool exempt_preflight;
};

extern const struct schema_table kind_certificates_table;

struct kind_tls {
    const char *secret;
    enum desired_issuer issuer;
};

struct kind_route {
    const char *const *hosts;
    const char *path;
    const struct kind_service *service;
    const char *vip;
    const struct kind_auth *auth;
    const struct kind_tls *tls;
    const char *const *allow, *const *exempt_ports;
    const char *access_from;
    uint32_t rate;
    bool strip_prefix, hides_home_clients;
};

struct kind_k3s {
    const char *const *servers;
    struct desired_map agents;
    const char *version, *interface;
    const char *const *disable, *const *args;
    uint32_t ingress;
};

enum secret_scope {
    SECRET_SCOPE_UNSET, /* like Recipients, but nobody has chosen to leave the other nodes out */
    SECRET_SCOPE_CLUSTER,
    SECRET_SCOPE_RECIPIENTS,
};

struct kind_secret {
    enum secret_scope scope;
    struct schema_list recipients; /* struct desired_recipient */
    struct desired_map data;
};

struct kind_row {
    const char *name;
    const struct schema_table *table; /* fills a struct kind_document */
};

extern const struct kind_row kinds[KIND_COUNT];

/* Their specs; each fills a struct kind_workload. */
extern const struct schema_table kind_workload_table, kind_cron_table;
extern const struct schema_table kind_common_table; /* the base of both */
extern const struct schema_table kind_exec_table, kind_backup_table, kind_data_format_table;
extern const struct schema_table kind_hook_exec_table, kind_pair_table;

/* Of the others: struct kind_cluster, kind_vip, kind_route, kind_k3s, kind_secret. */
extern const struct schema_table kind_cluster_table, kind_vip_table, kind_route_table,
    kind_k3s_table, kind_secret_table;

/* The signals that reloadSignal may name, in the order of its choices. */
extern const int kind_signals[];

/* Parts of them that say how a process is kept: kinds_process.c. */
extern const struct schema_table kind_resources_table, kind_security_table, kind_lifecycle_table,
    kind_logs_table, kind_strategy_table;

#endif
