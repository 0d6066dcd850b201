/* The inputs of the node's state machine: struct node_config at the start, and one struct
 * node_event for each step. */
#ifndef COVEY_CORE_EVENT_H
#define COVEY_CORE_EVENT_H

#include <stdbool.h>
#include <stdint.h>

#include "agent/core/machine/claims.h"
#include "agent/core/machine/endpoints.h"
#include "agent/core/machine/health.h"
#include "agent/core/machine/pair_mark.h"
#include "agent/core/machine/pool.h"
#include "agent/core/machine/rollout.h"
#include "agent/core/machine/service.h"
#include "agent/core/machine/supervise.h"
#include "agent/core/machine/suspend.h"
#include "agent/desired/desired.h"
#include "proto/base/advice.h"
#include "proto/base/err.h"
#include "proto/base/id.h"
#include "proto/base/mono.h"
#include "proto/lease/lease.h"
#include "proto/lease/voters.h"
#include "proto/record/proxied.h"
#include "proto/record/value.h"
#include "proto/record/value_certificates.h"
#include "proto/record/value_copy_before.h"
#include "proto/record/value_disks.h"
#include "proto/record/value_finding.h"
#include "proto/record/value_k3s.h"
#include "proto/record/value_release.h"
#include "proto/record/value_system.h"
#include "proto/wire/msg.h"

#define NODE_PEERS_MAX FLOCK_NODES_MAX
#define NODE_INSTANCES_MAX 512 /* instances on one node */

/* Signs and verifies relayed updates and records. All NULL in a simulation without signatures. */
struct node_crypto {
    void *context;
    void (*sign_update)(void *context, struct msg_update *update);
    bool (*verify_update)(void *context, const struct msg_update *update);
    void (*sign_record)(void *context, node_id author, struct msg_record *record);
    bool (*verify_record)(void *context, node_id author, const struct msg_record *record);
    /* Whether the data key @text of a secret was sealed to this node's identity; NULL: always. */
    bool (*opens)(void *context, const char *text);
};

#define NODE_SAVED_ADDRESSES_MAX 64

/* State that must survive a restart of the agent within one boot: lease promises, held leases and
 * their addresses. The used parts are written to the runtime folder byte for byte. */
struct node_saved {
    struct leases_record leases;
    uint32_t address_count;
    struct {
        uint64_t lease;
        struct addr address;
    } addresses[NODE_SAVED_ADDRESSES_MAX];
};

struct node_cron { /* as stored by EFFECT_CRON */
    char workload[INSTANCE_MAX];
    struct value_cron value;
};

struct node_release { /* as stored by EFFECT_RELEASE */
    char workload[NODE_NAME_MAX + 1];
    struct value_release value;
};

struct node_copy_before { /* as stored by EFFECT_COPY_BEFORE */
    char instance[INSTANCE_MAX];
    struct value_copy_before value;
};

struct cron_zone;

/* Time zone lookup. NULL in a simulation without time zones. */
struct node_zones {
    void *context;
    /* Loads the rules of zone @name. Errors: ERR_NOTFOUND, ERR_INVALID. */
    int (*find)(void *context, const char *name, struct cron_zone *zone, struct err *err);
};

struct node_config { /* NOLINT(clang-analyzer-optin.performance.Padding): there is only one */
    node_id self;
    struct value_head head;   /* own name, key, admission, address, version */
    struct value_facts facts; /* labels come from the desired state */
    char architecture[16];    /* Debian's name; "": unknown */
    bool has_64_bit_kernel;
    struct debian system;
    uint32_t boot;    /* a number that is unique to this start of the agent */
    bool coordinator; /* holds the cluster key: authors the voter set */
    uint64_t seed;
    mono_t now;                          /* CLOCK_BOOTTIME */
    int64_t wall;                        /* Unix seconds */
    bool streams;                        /* peers can be reached over TCP too */
    uint32_t lease_min_ms, lease_max_ms; /* as in leases_config; 0: its defaults */
    uint32_t member_timeout_ms;          /* as in membership_config */
    bool first_since_boot;               /* no agent ran before since the machine booted */
    bool has_applied;                    /* the store names a commit that was applied */
    const struct node_saved *saved;      /* from an earlier run in the same boot; NULL: none */
    struct voter_set adopted;            /* as stored; number 0: none yet */
    uint8_t router[VALUE_MAC];           /* EFFECT_ROUTER, as stored */
    bool register_kept;                  /* EFFECT_GATEWAY_KEEP, as stored */
    struct voters_state voters;          /* as stored by the coordinator; zero: none yet */
    const struct rollout_marks *marks;   /* as stored; borrowed for node_create; NULL: none yet */
    const struct suspension *suspended;  /* as stored; borrowed for node_create */
    size_t suspended_count;
    const struct standings *standings;      /* as stored; borrowed for node_create; NULL: none */
    const struct revisions *revisions;      /* likewise */
    const struct release_log *app_releases; /* likewise */
    const struct pool *pool;                /* as stored; borrowed for node_create; NULL: nothing */
    const struct services *services; /* EFFECT_SERVICES of an earlier run in this boot; borrowed for
                                        node_create; NULL: none */
    const struct node_cron *crons;   /* as stored; borrowed for node_create */
    size_t cron_count;
    const struct node_release *releases; /* likewise */
    size_t release_count;
    const struct node_copy_before *copies_before; /* likewise */
    size_t copy_before_count;
    const struct claims *claims; /* as stored; borrowed for node_create; NULL: none */
    bool claims_unsynced;        /* this card has never had the cluster's claims, or lost them */
    const char *files_dir;       /* folder of workload files, or NULL; must outlive the node */
    bool has_proxy;              /* NODE_PROXIED will list the stable addresses that are served */
    bool makes_points;           /* NODE_POINT will answer the requests for restore points */
    struct node_crypto crypto;
    struct node_zones zones;
};

enum node_event_type {
    NODE_TIMER,        /* node_deadline has come */
    NODE_MESSAGE,      /* message: authenticated and decoded */
    NODE_HEARD,        /* message.from: authenticated traffic without a message */
    NODE_ADMIT,        /* peer: admitted by join, or known from the store */
    NODE_REVOKE,       /* peer.id */
    NODE_QUARANTINE,   /* quarantine: whether two machines use the identity of a node */
    NODE_KEYS,         /* keys: this node's newest key epoch, to publish to its peers */
    NODE_ADDRESS,      /* address: own gossip address has changed */
    NODE_DESIRED,      /* desired: a commit was loaded; the node takes ownership */
    NODE_SEALED,       /* this node can open more secrets of the applied state than before */
    NODE_COMMIT,       /* commit: the result for a commit that is not applied */
    NODE_VOTERS,       /* voters: EFFECT_VOTERS is on the disk; number 0: it failed */
    NODE_CRON,         /* cron: EFFECT_CRON is on the disk, or failed */
    NODE_GATEWAY,      /* gateway: it answered the request sent at gateway.sent */
    NODE_HOST,         /* host: a member's machine was heard by ARP */
    NODE_WROTE,        /* reading.lease: the frame of an EFFECT_GATEWAY_WRITE was sent */
    NODE_WRITTEN,      /* reading.lease: the gateway has answered that frame */
    NODE_READ,         /* reading: this node got the reply to an EFFECT_GATEWAY_READ */
    NODE_REGISTER,     /* kept: result of EFFECT_GATEWAY_TEST */
    NODE_FENCE,        /* fence: result of EFFECT_FENCE_OPEN or _CLOSE */
    NODE_CONFLICT,     /* conflict: a host outside the cluster answers for a virtual address */
    NODE_CLIENTS,      /* clients: the hosts that this node talks to while it holds an address */
    NODE_PROXY,        /* proxy: this node's reverse proxy has opened or closed */
    NODE_PROXIED,      /* proxied: the endpoints that this node's reverse proxy uses */
    NODE_REQUESTS,     /* requests: a reading of that proxy's counts */
    NODE_OWN,          /* own: this machine's own addresses in its interface's network */
    NODE_MOVE,         /* move: hand an address that is held here to another node */
    NODE_FOUND,        /* instance: a running shim was found at start */
    NODE_STARTED,      /* instance: pid and ports */
    NODE_EXITED,       /* instance: exit; SUPERVISE_EXIT_FAILED: it could not be started */
    NODE_PROBE,        /* probe */
    NODE_NOTE,         /* instance: .reason is a running instance's problem; "": resolved */
    NODE_PORT,         /* port: answers an EFFECT_PORT */
    NODE_PREREQUISITE, /* prerequisite: the state of one item of EFFECT_PREREQUISITES */
    NODE_DRIFT,        /* drift: a process's files were edited, or an address was removed */
    NODE_TROUBLE,      /* trouble: a problem of this node has started or ended */
    NODE_LOAD,         /* load: how busy this machine is */
    NODE_SYSTEM,       /* system: this node's part in a system update */
    NODE_CERTIFICATES, /* certificates: what this node has and needs for its Routes */
    NODE_K3S,          /* k3s: the commit's state in k3s; state 0: this node no longer applies it */
    NODE_OBJECT,       /* object: an object in k3s has changed */
    NODE_SERVICE,      /* service: a k3s Service that needs an address has changed */
    NODE_SERVICES,     /* services: the list is complete; .since 0: another node takes it over */
    NODE_HOSTS,        /* hosts: a part of the .local hosts of Ingresses has changed */
    NODE_SUSPEND,      /* suspend: stop or resume applying commits to an app */
    NODE_RESTART,      /* restart: start a workload, or one instance, of this node again */
    NODE_RUN,          /* cron.workload: run this CronWorkload now (node_requested_run) */
    NODE_FOLDER,       /* folder: the state of a data folder on this node */
    NODE_DISKS,        /* disks: this node's disks, and the workloads that use them */
    NODE_CLAIMS,       /* claims: EFFECT_CLAIMS is on the disk, or failed */
    NODE_ASSIGN,   /* assign: the operator chose .node and .folder for .instance; NODE_NONE: none */
    NODE_HOLD,     /* hold: keep an instance stopped on this node, or end that */
    NODE_COPIES,   /* copies: the copies of data folders that this node has */
    NODE_UPGRADE,  /* hold: this node begins or ends the upgrade of an instance's data */
    NODE_CURRENT,  /* current.copy: this node's current copy of a folder */
    NODE_WATCHED,  /* current.folder: what this node has seen of its own such folder */
    NODE_POINT,    /* point: about an app's restore points */
    NODE_PAIR,     /* pair */
    NODE_DRAIN,    /* drain: true: hand over leases and accept no work; false: undo that */
    NODE_REPLACED, /* replaced: true: this card was replaced, so no workload may run on it */
    NODE_SHUTDOWN, /* the machine goes down: hand over, then stop all workloads in order */
    NODE_LEAVE,    /* leave the cluster: releases leases and notifies the peers */
};

struct node_event_message {
    node_id from;
    struct addr addr;
    bool stream;    /* it came over TCP */
    bool restarted; /* the sender's agent has started again since it was last heard */
    const struct msg *msg;
};

struct node_event_peer {
    node_id id;
    struct value_head head;
};

enum node_commit_result {
    NODE_COMMIT_FAILED,      /* it was refused: reason */
    NODE_COMMIT_OLDER,       /* the branch has it already: the peer will follow */
    NODE_COMMIT_DIVERGED,    /* neither descends from the other: reason */
    NODE_COMMIT_UNREACHABLE, /* could not be fetched now: try again later */
    NODE_COMMIT_BLOCKED,     /* this node cannot read it now, as on a full disk: reason */
    NODE_COMMIT_STORED,      /* the answers to EFFECT_STORE */
    NODE_COMMIT_NOT_STORED,  /* reason */
    NODE_COMMIT_SEEN,        /* the remote's branch is at this commit; nothing to report */
};

struct node_event_commit {
    char commit[COMMIT_TEXT];
    bool remote; /* it came from a remote, not a peer or this node's own branch */
    enum node_commit_result result;
    uint64_t recipe; /* the key of the EFFECT_MIX that has failed; 0: it is about a commit */
    const char *reason;
};

struct node_event_cron {
    const char *workload;
    uint32_t number;
    bool failed;
};

struct node_event_quarantine {
    node_id id; /* may be this node's own */
    bool on;
};

struct node_event_proxy {
    bool needed; /* false: there is nothing to serve */
    bool open;
    bool refused;   /* the proxy was open, and HAProxy rejects the new configuration */
    bool reloading; /* HAProxy gets a new configuration; another event follows with the result */
    /* This node takes packets with a client's address for its published ports, and answers through
     * the virtual IP. */
    bool returns_answers;
};

struct node_event_desired {
    struct desired *desired;
    uint64_t recipe; /* the key of the EFFECT_MIX that this answers; 0: it is a whole commit */
    struct changes *changes; /* of a head, for the node to free; NULL: anything may have changed */
    const char *parent, *subject;
    const char *canary; /* the nodes that try it first: "pi1, pi2"; NULL or "": see cluster.yaml */
    int64_t place;      /* the number of commits in its history */
    bool is_older;      /* than the head of the branch */
    bool must_store;    /* the store does not have it as applied */
    int64_t applied;    /* Unix seconds, if the store has; else 0 */
};

struct node_event_fence {
    uint64_t lease;
    uint32_t number; /* of the effect that this event answers */
    bool open;       /* the last state that the kernel acknowledged */
    bool failed;     /* the requested state could not be set: reason */
    const char *reason;
};

struct node_event_host {
    struct addr address; /* by which the member is known */
    struct addr source;  /* that its machine uses now; family 0: it has none */
};

struct node_event_conflict {
    struct addr address;
    uint8_t mac[6];
};

#define NODE_SUBNETS_MAX 4 /* of the interface; further ones are not looked at */

struct node_subnet {
    struct addr ip;
    uint8_t prefix;
};

struct node_subnets {
    struct node_subnet list[NODE_SUBNETS_MAX];
    uint8_t count;
};

struct node_event_own {
    struct node_subnets subnets;    /* of the interface on which clients arrive */
    uint8_t router[VALUE_MAC];      /* the gateway's MAC address; zeros: unknown */
    struct value_clients addresses; /* this machine's addresses and their MAC addresses */
    bool gateway;                   /* a gateway has answered */
};

struct node_event_move {
    struct addr address;
    node_id to;
};

struct node_event_instance {
    const char *instance;
    uint64_t generation; /* FOUND */
    int32_t pid;
    mono_t started_at;
    uint16_t probe_port; /* FOUND, STARTED: this process's own port on 127.0.0.1; 0: none */
    bool stopping;       /* FOUND: an earlier run of the agent asked it to stop */
    uint8_t port_count;
    enum health_verdict verdict; /* FOUND: of the last EFFECT_VERDICT for this process */
    struct value_port ports[VALUE_PORTS_MAX];
    struct endpoints endpoints; /* FOUND: as given in EFFECT_START */
    struct supervise_exit exit; /* EXITED */
    bool starved;               /* EXITED, NOTE: it has just run out of memory */
    bool quotes_error;          /* EXITED: .reason is the error that the program has printed */
    bool port_in_use;           /* EXITED: its last output says that an address is in use */
    const char *reason;         /* EXITED: why it did not start, or details of its exit; or NULL */
};

struct node_event_drift {
    const char *instance; /* NULL: the drift concerns .address */
    struct addr address;
    bool differs; /* false: it matches the desired state again */
    bool left;    /* true: the change was left in place; false: it was corrected */
};

#define NODE_REQUESTS_MAX 32 /* workloads in one reading; the answers of further ones are lost */

struct node_event_requests {
    int64_t ms; /* since the last reading */
    size_t count;
    struct request_counts { /* of a workload that has answered in that time; see struct proxy_stat
                             */
        uint64_t workload;  /* the hash of its name */
        uint32_t good, refused, failed;
    } list[NODE_REQUESTS_MAX];
};

struct node_event_port {
    const char *instance;
    uint16_t port;
    bool free;     /* of a port that was given to this process: nothing listens there */
    bool loopback; /* of such a port: it is served only at a loopback address */
};

enum prerequisite_state {
    PREREQUISITE_UNKNOWN, /* not checked yet */
    PREREQUISITE_MET,
    PREREQUISITE_INSTALLING,
    PREREQUISITE_BLOCKED, /* by this node: it has no network, apt is busy, or the disk is full */
    PREREQUISITE_FAILED,  /* the commit may be at fault: an unknown package, a missing mount */
};

struct prerequisite { /* a list of packages, a mount or a device */
    uint64_t key;
    enum prerequisite_state state;
    char reason[VALUE_REASON_MAX];     /* why it is not met */
    char package_step[VALUE_STEP_MAX]; /* how far apt is with it; "": it is not being installed */
    bool is_queued;                    /* behind another job */
    mono_t delayed_at; /* when it last waited for an installation; the node sets it */
};

/* What an HTTP or TCP probe has met at its port. */
enum probe_contact {
    PROBE_NOTHING, /* the connection has failed */
    PROBE_SILENCE, /* the port is open */
    PROBE_OTHER_PROTOCOL,
    PROBE_HTTP,
};

struct node_event_probe {
    const char *instance;
    enum health_probe which;
    uint32_t ticket;
    bool success;
    enum probe_contact contact;
    const char *reason;  /* of a failure */
    uint16_t refusal;    /* the HTTP status that keeps its Route's visitors out (a 3xx: a redirect
                          * loop), even if the probe has passed by the address; 0: none */
    uint16_t other_port; /* the program has opened this one instead of the probed one; 0: none */
    bool is_other_local; /* and only at loopback */
    bool is_idle;        /* it has opened no port, and has computed nothing for a second */
    bool is_redirected;  /* .refusal is that of the page to which the probed one redirects */
    bool is_computing;   /* the probe has failed, and the program keeps a core or a disk busy */
};

struct node_event_disks {
    struct value_disks disks;
    struct value_on_disks used;
};

struct node_event_trouble {
    const char *subject; /* "disk", "remote", "app/web.0"; each has one problem at a time */
    const char *what;    /* the message, unchanged while the problem lasts; NULL: resolved */
    const char *advice, *command; /* the words and the command of a struct advice; or NULL */
    enum problem_code code;
};

/* Borrows from @problem, which has at most one command. If there is none, the trouble has ended. */
static inline struct node_event_trouble trouble_of(const char *subject,
                                                   const struct problem *problem)
{
    return (struct node_event_trouble){.subject = subject,
                                       .what = problem->what[0] != '\0' ? problem->what : NULL,
                                       .advice = problem->next.words,
                                       .command = problem->next.commands[0],
                                       .code = problem->code};
}

struct node_event_object {
    char name[RECORD_KEY_MAX]; /* "KIND/NAMESPACE/NAME" */
    struct value_object value; /* without .since */
    bool gone;
};

struct node_event_service {
    char name[POOL_NAME_MAX]; /* "NAMESPACE/NAME" */
    struct value_service value;
    bool gone;
};

struct node_event_hosts {
    unsigned part;    /* of struct ingress_hosts */
    const char *list; /* NULL or "": it is empty */
};

struct node_event_suspend {
    const char *app;
    bool on;
    const char *reason; /* only if .on */
    int64_t until;      /* Unix seconds; 0: until it is resumed */
};

struct node_event_claims {
    uint64_t digest; /* this and .synced are as in the effect */
    bool synced;
    bool failed;
};

#define NODE_HELD_APPS_MAX 16

struct node_event_point {
    enum {
        NODE_POINT_MADE,  /* answers the request .number of the workload .name */
        NODE_POINT_STEP,  /* whether restored data has been through the release step .number */
        NODE_POINT_FILES, /* the job that was to roll back the files of the app .name has ended */
    } kind;
    char name[NODE_NAME_MAX + 1];
    uint64_t number;
    bool on;
    char problem[VALUE_REASON_MAX]; /* "": the point is stored */
};

struct node_event_hold {
    char instance[DATA_INSTANCE_MAX];
    bool on;
    bool is_stored; /* .instance then names an app, and the other nodes learn of the hold */
};

struct node_event_current {
    char instance[DATA_INSTANCE_MAX];
    struct value_current copy;
    struct value_folder folder;
};

enum node_pair_type {
    NODE_PAIR_LOADED,  /* mark: as read from the disk, at the start or after the folder changed */
    NODE_PAIR_TESTED,  /* code: 0 if the disk has passed the test of EFFECT_PAIR_MARK */
    NODE_PAIR_STORED,  /* code: 0 if EFFECT_PAIR_MARK is on the disk; text: why it is not */
    NODE_PAIR_HOOK,    /* EFFECT_HOOK has ended. code: its exit code, or -1; text: its last line */
    NODE_PAIR_SWITCH,  /* the operator wants this node's primary to switch over */
    NODE_PAIR_PROMOTE, /* the operator makes this node's copy the primary, and accepts a loss */
};

struct node_event_pair {
    enum node_pair_type type;
    char instance[DATA_INSTANCE_MAX];
    struct pair_mark mark;
    int code;
    char text[VALUE_REASON_MAX];
};

struct node_event {
    enum node_event_type type;
    int64_t wall; /* Unix seconds; in every event */
    union {
        struct node_event_message message;
        struct node_event_peer peer;
        struct node_event_quarantine quarantine;
        struct value_keys keys;
        struct addr address;
        struct node_event_host host;
        struct node_event_desired desired;
        struct node_event_commit commit;
        struct voters_state voters;
        struct node_event_cron cron;
        struct {
            mono_t sent;
        } gateway;
        struct {
            uint64_t lease;
            mono_t sent;
        } reading;
        bool kept;
        struct node_event_fence fence;
        struct node_event_conflict conflict;
        struct value_clients clients;
        struct node_event_own own;
        struct node_event_move move;
        struct node_event_proxy proxy;
        struct proxied proxied;
        struct node_event_requests requests;
        struct node_event_instance instance;
        struct node_event_probe probe;
        struct node_event_port port;
        struct prerequisite prerequisite;
        struct node_event_drift drift;
        struct node_event_suspend suspend;
        struct node_event_trouble trouble;
        const char *restart;
        struct value_load load;
        struct value_system system;
        struct value_certificates certificates;
        struct value_k3s k3s;
        struct node_event_object object;
        struct node_event_service service;
        struct value_services services;
        struct node_event_hosts hosts;
        struct data_folder folder;
        struct node_event_disks disks;
        struct node_event_claims claims;
        struct data_claim assign;
        struct node_event_hold hold;
        struct node_event_point point;
        struct value_copies copies;
        struct node_event_current current;
        struct node_event_pair pair;
        bool replaced;
        struct {
            bool drain;
            bool keeps_leases; /* until a further NODE_DRAIN: requests are still open */
        };
    };
};

#endif
