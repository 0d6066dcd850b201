/* The desired state: what the flock shall run, read from the documents of one commit.
 *
 * Pure: bytes in, typed objects or an error with file and line out. Everything that a document may
 * say stands here; kinds.c holds names, types, ranges and defaults of every field.
 * The vocabulary is Kubernetes' where that has one. */
#ifndef COVEY_DESIRED_DESIRED_H
#define COVEY_DESIRED_DESIRED_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "agent/desired/backup_settings.h"
#include "agent/desired/hooks.h"
#include "agent/desired/probe.h"
#include "agent/desired/yaml/values.h"
#include "proto/base/err.h"
#include "proto/base/id.h"

#define DESIRED_FILE_MAX (4 * 1024 * 1024)     /* bytes of one file: kube-prometheus' are large */
#define DESIRED_TREE_MAX (16 * 1024 * 1024)    /* bytes of all files of a commit */
#define DESIRED_BESIDE_MAX (256 * 1024)        /* bytes of a file that is read beside them */
#define DESIRED_VALUES_MAX 1000000             /* YAML values in the documents of a push */
#define DESIRED_MEMORY_MAX ((size_t)128 << 20) /* with variables and files filled in */
#define DESIRED_FILES_MAX 4096                 /* files of a commit */
#define DESIRED_OBJECTS_MAX 4096               /* native objects of a commit */
#define DESIRED_DEPTH_MAX 32                   /* nesting of a YAML document */
#define DESIRED_NODE_MAX 192                   /* replicas on one node */
#define DESIRED_REPLICAS_MAX 256               /* replicas of one workload */
#define DESIRED_ARGS_MAX 64
#define DESIRED_ENV_MAX 128
#define DESIRED_LABELS_MAX 16
#define DESIRED_DEPENDS_MAX 16
#define DESIRED_HOOK_ARGS_MAX 32
#define DESIRED_PIDS_NORMAL 1024 /* processes of an instance whose document names no limit */
#define DESIRED_HISTORY_MAX 20   /* ended runs of a CronWorkload that are remembered */
#define DESIRED_NEEDS_MAX 128    /* dependencies and references of one workload */
#define DESIRED_VIPS_MAX 64
#define DESIRED_SERVICES_MAX 32  /* k3s Services with their own address */
#define DESIRED_VIP_PORTS_MAX 64 /* that one address maps */
#define DESIRED_HTTP_PORT 80     /* where the hosts of Routes are served, */
#define DESIRED_HTTPS_PORT 443   /* and here, where a Route has a certificate */
#define DESIRED_NODE_PORT 30683  /* and here: the ingress of k3s was */
#define DESIRED_NODES_MAX 128
#define DESIRED_KEPT_MAX 1024            /* data folders that the cluster keeps */
#define DESIRED_LOCAL_NAMES_MAX 1000     /* avahi-daemon accepts 1024 objects per client */
#define DESIRED_HOLD_DOWN_S 10           /* where cluster.yaml says nothing */
#define DESIRED_FILES_OF_MAX 32          /* entries of one workload's spec.files */
#define DESIRED_WRITTEN_MAX 512          /* files of one workload, with those in folders */
#define DESIRED_CONTENT_MAX (256 * 1024) /* bytes of one of them, before it is rendered */
#define DESIRED_VARIABLES_MAX 128
#define DESIRED_SPREAD_MAX 4
#define DESIRED_PACKAGES_MAX 64 /* of one workload, as are the next two */
#define DESIRED_MOUNTS_MAX 8
#define DESIRED_GROUPS_MAX 16
#define DESIRED_ROUTES_MAX 256
#define DESIRED_HOSTS_MAX 16
#define DESIRED_FORWARD_HEADERS_MAX 8
#define DESIRED_ALLOW_MAX 32         /* networks of a Route */
#define DESIRED_EXEMPT_MAX 16        /* paths of a Route that need no password */
#define DESIRED_RATE_MAX 100000      /* requests a second */
#define DESIRED_USERS_KEY "htpasswd" /* of a Route's secret, where nothing is said */
#define DESIRED_CERTIFICATE "tls.crt"
#define DESIRED_CERTIFICATE_KEY "tls.key"
#define DESIRED_SECRETS_MAX 256
#define DESIRED_SECRET_KEYS_MAX 128
#define DESIRED_ENV_FROM_MAX 16
#define DESIRED_APPS_MAX 128         /* apps with a policy of their own */
#define DESIRED_NOTES_MAX 1024       /* notes on the documents of a commit; more are left out */
#define DESIRED_HEALTH_TIMEOUT_S 120 /* where cluster.yaml says nothing */

/* For errors. @name and @rest are literals: the cluster's name, and more of the document. */
#define DESIRED_ADD_CLUSTER(name, rest)                                                            \
    "add a cluster.yaml with the line: {apiVersion: covey.dev/v1, kind: Cluster, metadata: "       \
    "{name: " name "}" rest "}"

struct desired_file {
    const char *path; /* relative to the repository's root, '/' between parts */
    const char *data; /* @size bytes, not zero-terminated */
    size_t size;
};

enum desired_listen {
    DESIRED_LISTEN_NODE,    /* HOST is the node's own address (default) */
    DESIRED_LISTEN_ALL,     /* 0.0.0.0: answers on virtual addresses too */
    DESIRED_LISTEN_LOCAL,   /* 127.0.0.1 */
    DESIRED_LISTEN_CLUSTER, /* the node's own address, and only members may connect */
};

enum desired_protocol { DESIRED_TCP, DESIRED_UDP };

/* What a program speaks on a TCP port. */
enum desired_app_protocol {
    DESIRED_APP_AUTO, /* HTTP/1.1 if it has an httpGet probe or a Route */
    DESIRED_APP_HTTP,
    DESIRED_APP_HTTPS,
    DESIRED_APP_H2C,  /* HTTP/2 without TLS */
    DESIRED_APP_GRPC, /* the same */
};

struct desired_port {
    const char *name; /* a DNS label of at most 15 bytes; "http" if the only port has none */
    uint16_t port;    /* wanted; 0: any free one */
    uint16_t inside;  /* what an image binds, while @port is 0; else 0 */
    uint16_t published; /* on the virtual IPs; 0: it is not */
    uint16_t following; /* so many ports after it are published too, under their own numbers */
    bool proxy;         /* the reverse proxy begins with the client's address: PROXY protocol 2 */
    bool udp;
    enum desired_app_protocol app_protocol;
    struct addr stable; /* what ${service:...} gives (reference.h); family 0: it has none */
};

/* What happens to the data folder of an instance (docs/design/data.md). */
enum desired_data {
    DESIRED_DATA_UNSET,        /* it moves freely, and files that it leaves behind are reported */
    DESIRED_DATA_KEEP,         /* it runs on the node that has its folder, or nowhere */
    DESIRED_DATA_SCRATCH,      /* it moves freely and silently; every CronWorkload */
    DESIRED_DATA_ONCE_WRITTEN, /* auto, or the cluster's default: kept once it has written a file */
};

/* Whether a new version starts before the old one stops (docs/design/updates.md). */
enum desired_order {
    DESIRED_ORDER_UNSET, /* stop first, and wait for the whole health timeout */
    DESIRED_ORDER_START_FIRST,
    DESIRED_ORDER_STOP_FIRST,
    DESIRED_ORDER_RECREATE,   /* all that use its data folder stop first, also for a release step */
    DESIRED_ORDER_UNDECLARED, /* stop first, only because nothing says that it has no data */
};

enum desired_restart { DESIRED_RESTART_ALWAYS, DESIRED_RESTART_ON_FAILURE, DESIRED_RESTART_NEVER };
enum desired_concurrency { DESIRED_FORBID, DESIRED_ALLOW, DESIRED_REPLACE };

/* A file that agentd writes for a workload, below the folder that CONFIG_DIR names. */
enum desired_change {
    DESIRED_CHANGE_RESTART,
    DESIRED_CHANGE_SIGNAL,
    DESIRED_CHANGE_NOTHING,
    DESIRED_CHANGE_HOOK, /* preReload applies the file to the running program */
};

struct desired_content {
    const char *path;           /* relative, without ".." */
    const char *text;           /* may hold references: reference.h */
    uint32_t mode;              /* permissions, such as 0440 */
    enum desired_change change; /* what happens to the process when the rendered file differs */
    bool references, quotes_secrets;
    bool placeholders; /* .text has some: placeholder.h */
    const char *bytes; /* the content of a binary file, whose .text is only its digest; else NULL */
    size_t size;       /* of .bytes */
};

enum desired_unsatisfiable { DESIRED_DO_NOT_SCHEDULE, DESIRED_SCHEDULE_ANYWAY };

/* topologySpreadConstraints, Kubernetes' meaning. */
struct desired_spread {
    const char *key;   /* a node label, or "covey.dev/node" */
    uint32_t max_skew; /* 1..16 */
    enum desired_unsatisfiable unsatisfiable;
};

struct desired_schedule { /* CronWorkload */
    const char *expression;
    enum desired_concurrency concurrency;
    uint32_t starting_deadline_s; /* a tick missed by less than this is made up for */
    bool suspend;
    const char *time_zone; /* a name of the tz database; NULL: UTC */
    bool retry_lost;       /* a run whose end nobody knows is made up for */
    uint32_t history_limit;
};

struct desired_security { /* all zero is the strictest, and the default */
    bool writable_root;
    bool shared_tmp;
    bool may_escalate;
    bool unfiltered;                   /* no filter of system calls */
    uint64_t capabilities;             /* bit n: Linux' capability n is kept */
    const char *const *writable_paths; /* NULL-terminated, or NULL */
    const char *const *groups;         /* likewise: names or numbers of supplementary groups */
};

/* Workload and CronWorkload. */
struct desired_workload {
    const char *app;  /* folder below apps/ */
    const char *name; /* unique in the whole repository */
    const char *file; /* where it stands, for people */
    int line;
    const struct kind_workload *spec; /* as it is written: kinds.h */
    uint64_t generation; /* hash of all that a restart is needed for; equal on every node */
    uint64_t digest;     /* hash of all that may make a difference to whether it is ready */
    struct desired_map labels;
    uint32_t replicas; /* 0..DESIRED_REPLICAS_MAX; CronWorkload: 1 */
    bool singleton;    /* at most one, ever: takes a lease; replicas is 1 */
    bool cron;
    enum desired_data data;   /* after the cluster's default was applied */
    bool hand_over;           /* listening sockets are passed from one process to the next */
    enum desired_order order; /* after the cluster's default was applied */
    bool fail_early; /* an order is set: a version that keeps exiting fails before the timeout */
    bool has_dependents; /* it may start first, and a Workload names it in ${service:...} */
    bool uses_host;      /* a running process depends on the node's address, its $HOST */
    bool is_routed;      /* a Route leads to it */
    bool references;     /* the command, env or files hold references */
    struct desired_schedule schedule; /* cron only */
    const char *const *command;       /* NULL-terminated; command[0] is looked up in PATH */
    const char *working_dir;          /* NULL: the instance's own state folder */
    const char *user;                 /* NULL: the default unprivileged user */
    struct desired_map env;           /* values may hold references: reference.h */
    enum desired_listen listen;
    const struct desired_port *ports;
    size_t port_count;
    struct desired_probe startup, readiness, liveness, write;
    const struct desired_page *page; /* or NULL */
    enum desired_restart restart;
    uint32_t stop_grace_s; /* terminationGracePeriodSeconds, 0..3600 */
    struct desired_map node_selector;
    const char *const *depends_on;      /* NULL-terminated names of workloads; acyclic */
    const char *const *needs;           /* the same with those that its references name */
    const char *const *depends_objects; /* likewise "Kind/name" of the other kinds */
    const char *const *sealed_for; /* NULL-terminated names of the nodes that can open every secret
                                      that it names; NULL: it names none */
    const char *apart_from;      /* the workload whose backup it is, and which it avoids; or NULL */
    const char *const *secrets;  /* NULL-terminated names of those; NULL: none */
    const char *const *packages; /* NULL-terminated Debian packages, at least one; or NULL */
    const char *const *mounts, *const *devices; /* that it requires; NULL-terminated, or NULL */
    const struct desired_storage *storage;      /* hardware/storage.h; or NULL */
    const struct desired_result *results;       /* its build, then its downloads: results.h */
    size_t result_count;
    const struct desired_result *image; /* its first result, if that is an image; else NULL */
    const struct desired_container *container; /* image/container.h; or NULL */
    unsigned grants;                           /* bits of image/grants.h, for this process */
    const char *const *granted;                /* spec.grants of its data folder's owner */
    const char *data_from; /* the workload whose data folder, node and user it shares; or NULL */
    bool shares_lease;     /* it runs only while that workload has its lease on this node */
    const struct desired_content *files;
    size_t file_count;
    int reload_signal; /* for files whose change is a signal */
    const struct desired_spread *spread;
    size_t spread_count;
    uint64_t memory_request; /* bytes that are set aside for an instance */
    uint32_t cpu_request_milli;
    uint64_t memory_limit;     /* bytes; 0: none */
    uint32_t cpu_limit_milli;  /* thousandths of a core; 0: none */
    uint32_t pids_limit;       /* processes and threads */
    uint32_t open_files_limit; /* 0: agentd's own */
    int32_t oom_score_adjust;  /* -1000..1000 */
    int32_t stop_signal;       /* 0: SIGTERM */
    const struct desired_links *links; /* of its app: policy/policy.h */
    /* The workloads of an app form a ring, which may be this one alone. */
    const struct desired_workload *next_in_app;
    struct desired_security security;
    struct desired_hook pre_start, post_stop, pre_reload;
    struct desired_backup backup;
    struct desired_release release;
    /* NULL: it is no pair. A pair has one replica here: one instance, with copies on two nodes. */
    const struct desired_pair_hooks *pair;
    const struct desired_data_format *data_format; /* NULL: every system opens its folder */
    uint64_t log_bytes;       /* kept per instance; 0: the agent's default */
    uint32_t log_age_s;       /* a file is rotated at this age; 0: never for its age */
    uint32_t max_unavailable; /* replicas away at a time while they are replaced */
};

/* A port of a virtual address, as somebody wants it. */
struct desired_vip_port {
    uint16_t port;
    bool udp;
    int line;
    const char *workload; /* NULL: @address answers, outside of the flock */
    const char *target;   /* name of the workload's port */
    struct addr address;
};

struct desired_vip {
    const char *app, *name, *file;
    int line;
    const struct kind_vip *spec;
    struct addr address; /* as the document names it; family 0: one of the pool */
    bool strict;         /* mode: strict (never solo) instead of solo */
    bool pair;           /* it was made for the pair of the same name, and follows its primary */
    const struct desired_vip_port *ports; /* as written; each once */
    size_t port_count;
};

struct desired_allowed { /* a network of clients */
    struct addr address; /* the first of it */
    uint8_t prefix;      /* 0..32 */
};

enum desired_issuer { DESIRED_ISSUER_NONE, DESIRED_ISSUER_CLUSTER, DESIRED_ISSUER_ACME };

/* The workload that is asked whether a request may pass. */
struct desired_forward {
    const char *workload, *port, *path;
    const char *user_header;    /* of its answer; the program gets that as X-User */
    const char *const *headers; /* more that the program gets; NULL-terminated, or NULL */
};

/* What the reverse proxy does with a request: the longest path of its host wins. */
struct desired_route {
    const char *app, *name, *file;
    int line;
    const struct kind_route *spec;
    const char *const *hosts; /* NULL-terminated, lower case; at least one; "*.a.lan" too */
    const char *path;         /* prefix, begins with '/' */
    const char *workload;     /* behind it */
    const char *port;         /* name of one of its ports */
    const char *vip;          /* the VirtualIP that it listens on; NULL: every one */
    const char *users;        /* "${secret:NAME/KEY}": lines of htpasswd; NULL: everybody may */
    const char *certificate;  /* likewise: chain and key, for HTTPS; NULL: none of its own */
    const struct desired_forward *forward; /* instead of @users; NULL: none */
    enum desired_issuer issuer;            /* of the certificate that the cluster gets for it */
    const struct desired_allowed *allow;   /* who may come; none: everybody */
    size_t allow_count;
    const char *const *exempt; /* NULL-terminated paths below @path without a password, or NULL */
    bool exempt_preflight;     /* CORS preflight requests need no password */
    bool of_failed;            /* it and its secrets are those of desired.failed */
    bool strip_prefix;         /* the workload gets the path without @path */
    uint32_t rate;             /* requests a second of one client; 0: nothing is said */
};

struct desired_k3s {
    const char *app, *name, *file;
    int line;
    const struct kind_k3s *spec;
    uint64_t generation;
    const char *const *servers; /* NULL-terminated names of nodes; at least one */
    struct desired_map agents;  /* labels of the nodes that are agents; empty: all others */
    const char *version;        /* NULL: whichever is installed */
    const char *interface;      /* flannel's; NULL: the node's own */
    const char *const *disable; /* NULL-terminated; may be NULL */
    const char *const *args;    /* likewise */
    uint16_t ingress;           /* port of the servers for host names without a Route; 0: none */
};

struct desired_recipient {
    const char *node; /* name, for people */
    const char *key;  /* base64: the data key, sealed to that node */
};

#define DESIRED_AGE_SECRET "sops-age" /* the secret with the age keys for SOPS files */

/* Values that only some nodes can open: seal.h. */
struct desired_secret {
    const char *app, *name, *file;
    int line;
    const struct kind_secret *spec;
    uint64_t digest; /* of the ciphertexts: changes when a value or a recipient does */
    const struct desired_recipient *recipients;
    size_t recipient_count;
    struct desired_map data; /* base64, encrypted with the data key */
};

#define DESIRED_CANARY_MAX 256 /* bytes of the names of nodes that go first */

enum desired_drift { DESIRED_DRIFT_CORRECT, DESIRED_DRIFT_WARN, DESIRED_DRIFT_OFF };

enum desired_applier { DESIRED_APPLIER_BUILTIN, DESIRED_APPLIER_FLUX };

/* How commits are applied: cluster.yaml's sync. */
struct desired_sync {
    uint32_t health_timeout_s; /* 0: nobody waits, and nothing is rolled back */
    bool rollback;             /* to the last good commit when the timeout passes */
    bool compare_requests;     /* of a new version with those of the old one, during the trial */
    const char *canary;        /* the node that goes first; NULL: all at once */
    enum desired_drift drift;  /* of apps that say nothing else */
    enum desired_applier applier; /* of the manifests for k3s */
};

struct desired_app { /* a policy of its own */
    const char *name;
    enum desired_drift drift;
};

struct desired_node { /* nodes of cluster.yaml: labels by name */
    const char *name;
    struct desired_map labels;
};

/* A document of another apiVersion, or a folder with a kustomization.yaml: kept for k3s. */
struct desired_foreign {
    const char *file;
    int line;
    const char *api_version, *kind, *name; /* a folder: "", "Kustomization", its path */
    uint64_t digest;                       /* changes with what it says */
    const char *const *depends_on; /* "Kind/name" of its annotation covey.dev/depends-on; or NULL */
    unsigned rank;                 /* what is applied earlier has a lower one */
};

/* A document loads, and yet does not do what its author must think that it does. */
struct desired_note {
    const char *text; /* "file:line: what, why, what next" */
    uint64_t digest;  /* of the document and of what is said of it, wherever it stands */
    bool fault;       /* desired_admit refuses it where it is new; else people are only told */
};

/* A use of a field, kind or value that not every release knows (versions.h). */
struct desired_use {
    const char *file;
    int line;
    const char *what; /* "spec.data", "kind: Route" */
    unsigned since;   /* the schema version that introduced it */
    struct desired_use *next;
};

struct desired_folder { /* each app has at least one */
    const char *app;
    const char *source; /* a folder that it builds, from the repository's root; or NULL */
};

struct desired {
    char commit[COMMIT_TEXT];
    /* Only the state that a node runs has these two. Some of its apps may be older than .commit. */
    uint64_t mixture;             /* changes with the revision of any app */
    char k3s_commit[COMMIT_TEXT]; /* from which the objects for k3s are read */
    const struct desired_folder *folders;
    size_t folder_count;
    const struct kind_cluster *spec;   /* of cluster.yaml, or the defaults */
    size_t file_count;                 /* that were read: cluster.yaml and those below apps/ */
    bool for_flux;                     /* it has Kustomizations of Flux */
    const char *cluster_name;          /* "flock" where there is no cluster.yaml */
    struct addr pool_first, pool_last; /* family 0: no pool */
    const char *pool_place;            /* "file:line" where it is MetalLB's; else NULL */
    uint32_t hold_down_s;              /* a dead node's replicas move after this */
    bool has_hold_down;                /* cluster.yaml sets it, so nothing moves sooner */
    enum desired_data default_data;    /* of cluster.yaml */
    enum desired_order default_order;  /* likewise */
    bool singleton_failover;           /* likewise */
    uint64_t default_memory;           /* likewise, in bytes; 0: no limit */
    uint64_t disk_reserve;             /* likewise; 0: none */
    const struct desired_node *nodes;
    size_t node_count;
    const struct desired_workload *workloads; /* sorted by name */
    size_t workload_count;
    const struct desired_vip *vips; /* sorted by name */
    size_t vip_count;
    const struct desired_route *routes; /* sorted by name */
    size_t route_count;
    /* The page's own name, from spec.pageHost, or NULL. It leads to no workload. */
    const struct desired_route *page;
    /* A rolled-back commit of which some Routes stay (protection.h), or NULL. If it is set, it and
     * .routes are allocations of their own. */
    struct desired *failed;
    const struct desired_allowed *proxies; /* spec.trustedProxies of cluster.yaml */
    size_t proxy_count;
    const struct desired_certificates *certificates; /* certificates.h; NULL: the defaults */
    const struct desired_k3s *k3s; /* sorted by name */
    size_t k3s_count;
    const struct desired_secret *secrets; /* sorted by name */
    size_t secret_count;
    const struct desired_foreign *foreign; /* in the order in which they are to be applied */
    size_t foreign_count;
    struct desired_sync sync;
    const char *logs_to; /* a workload or a URL that takes Loki's push API; NULL: none */
    const struct desired_offsite *offsite; /* offsite.h; NULL: none */
    const struct desired_app *apps;        /* with a policy of their own */
    size_t app_count;
    const struct desired_note *notes; /* in the order of the files */
    size_t note_count;
    struct desired_use *uses; /* in the order of the files */
    unsigned schema;          /* the highest schema version among them; 0 without any */
};

/* The file @path of the repository is read by desired_parse: cluster.yaml, what ends in .yaml, .yml
 * or is called Kustomization below apps/ and DESIRED_BESIDE, and all of apps/APP/files/; and what
 * has nearly such a name, to tell people of it. Other files may be handed over; they are ignored.
 */
#define DESIRED_CLUSTERS_ASTRAY "cluster.yml", "cluster.YAML", "Cluster.yaml", "cluster.yaml.txt"
bool desired_wants(const char *path);

/* Finds the app in whose folder the file @path lies. False: there is none. */
bool desired_app_of_path(const char *path, char app[NODE_NAME_MAX + 1]);

/* It lies in one of these folders, and only says what Flux applies and which pool MetalLB has: what
 * is odd, or larger than DESIRED_BESIDE_MAX, is left out, and no limit counts it. "Apps" and
 * "APPS" are read only to report the misspelling. */
#define DESIRED_BESIDE "clusters", "infrastructure", "kubernetes", "k8s", "Apps", "APPS"
bool desired_beside(const char *path);

/* Reads and validates. @files are borrowed for the call. On success *@desired owns
 * itself and is freed by desired_free; it is immutable and may be read by several threads.
 * The result depends on nothing but @commit and @files: every node comes to the same.
 * Errors: ERR_INVALID, ERR_LIMIT with "file:line: what, why, what next"; ERR_NOMEM. Where a
 * commit has several errors the first is in @err and the rest, one a line, in *@report (@report may
 * be NULL; *@report is freed by the caller, and NULL where there are no more). */
int desired_parse(const char *commit, const struct desired_file *files, size_t count,
                  struct desired **desired, char **report, struct err *err);

void desired_free(struct desired *desired); /* NULL is allowed */
/* Returns @desired, which may be NULL and now takes one more desired_free, on the same thread. */
struct desired *desired_share(struct desired *desired);
/* A copy for protection_keep, which shares all else with @desired. NULL: there is no memory. */
struct desired *desired_copy(struct desired *desired);

struct desired_network { /* that virtual addresses are in: IPv4 */
    const char *interface;
    struct addr address; /* the node's own */
    uint8_t prefix;      /* bits */
    unsigned nodes;      /* of the flock, that workloads can run on; 0: not known */
};

/* Whether people may put @next in the place of @before (NULL: nothing, or nobody knows). What was
 * accepted once goes on: only notes on documents that are new or changed refuse it. @emptied: it is
 * meant that nothing of what ran is left. *@report as in desired_parse; *@warnings is a text like
 * it, or NULL, of what is not refused. Errors: ERR_INVALID, ERR_CONFLICT (it wants that word),
 * ERR_NOMEM. */
int desired_admit(const struct desired *before, const struct desired *next, bool emptied,
                  const struct desired_network *network, char **warnings, char **report,
                  struct err *err);

/* NULL if there is none of that name. @desired may be NULL. */
const struct desired_workload *desired_workload(const struct desired *desired, const char *name);
const struct desired_node *desired_node(const struct desired *desired, const char *name);

/* Whether the node @name, with @labels (may be NULL), matches the nodeSelector of @workload. */
bool desired_selects(const struct desired_workload *workload, const char *name,
                     const struct desired_map *labels);
/* Whether every secret that @workload names is sealed for the node @name. */
bool desired_sealed_for(const struct desired_workload *workload, const char *name);

/* Finds a port by its name or number, or the first one for "". Of two that match, it prefers the
 * one whose protocol is @udp. NULL if there is none. */
const struct desired_port *desired_port(const struct desired_workload *workload, const char *text,
                                        bool udp);

/* Whether the manifest of @workload shows that @port serves HTTP/1.1 without TLS. */
bool desired_speaks_http(const struct desired_workload *workload, const struct desired_port *port);

/* What the document says of @port of @vip; NULL: nothing. */
const struct desired_vip_port *desired_vip_port(const struct desired_vip *vip, uint16_t port,
                                                bool udp);

/* Whether two Routes have the same allow list. */
bool desired_same_networks(const struct desired_route *a, const struct desired_route *b);

/* Whether both ask for the same passwords or the same sign-in, or both for none. */
bool desired_same_auth(const struct desired_route *a, const struct desired_route *b);

/* Whether @host is one of the hosts of @route, or one label below a wildcard among them. */
bool desired_route_has_host(const struct desired_route *route, const char *host);

/* Whether any Route gives @host HTTPS, which then applies to all of its paths. */
bool desired_host_has_tls(const struct desired *desired, const char *host);

/* The probe whose answer tells what a visitor of @w gets, if it has an origin. */
static inline const struct desired_probe *desired_visitor_probe(const struct desired_workload *w)
{
    return w->page != NULL ? &w->page->probe : &w->readiness;
}

static inline bool desired_route_has_auth(const struct desired_route *route)
{
    return route->users != NULL || route->forward != NULL;
}

/* Whether @route asks for a password or a sign-in, or admits only some networks. */
static inline bool desired_route_restricts(const struct desired_route *route)
{
    return desired_route_has_auth(route) || route->allow_count > 0;
}

static inline bool desired_route_has_tls(const struct desired_route *route)
{
    return route->certificate != NULL || route->issuer != DESIRED_ISSUER_NONE;
}

/* All that may need a certificate: the Routes, and then the page's name. NULL after the last. */
static inline const struct desired_route *desired_site(const struct desired *desired, size_t index)
{
    if (index < desired->route_count)
        return &desired->routes[index];
    return index == desired->route_count ? desired->page : NULL;
}

/* The first Route to @workload that restricts its clients, or NULL. */
const struct desired_route *desired_restricting_route(const struct desired *desired,
                                                      const char *workload);

/* Whether only members may connect to the ports of @workload: it has listen: cluster, or a Route
 * lets only some people in. */
bool desired_is_restricted(const struct desired *desired, const struct desired_workload *workload);

const struct desired_secret *desired_secret(const struct desired *desired, const char *name);

/* How drift of @app is treated. */
enum desired_drift desired_drift(const struct desired *desired, const char *app);

/* The value of @name in @map, or NULL. */
const char *desired_map_get(const struct desired_map *map, const char *name);

/* The document number @index of .foreign says more than its files here: @hash tells that. */
void desired_mix_foreign(struct desired *desired, size_t index, uint64_t hash);

#endif
