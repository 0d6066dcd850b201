/* A snapshot of what this node knows of the whole flock, for the command line, the page and tests.
 * Made from the node's machine (node_status) and rendered to JSON by
 * agent/daemon/web/status_json.h.
 *
 * Its texts are only printed. One that has a code or a command was written from the struct problem
 * beside it, which may otherwise be all zero. */
#ifndef COVEY_CORE_STATUS_H
#define COVEY_CORE_STATUS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "agent/desired/desired.h"
#include "proto/base/advice.h"
#include "proto/base/id.h"
#include "proto/record/value.h"
#include "proto/record/value_app_release.h"
#include "proto/record/value_data.h"
#include "proto/record/value_disks.h"
#include "proto/record/value_failure.h"
#include "proto/record/value_finding.h"
#include "proto/record/value_k3s.h"
#include "proto/record/value_pair.h"
#include "proto/record/value_revision.h"
#include "proto/record/value_trial.h"
#include "proto/wire/debian.h"

#define STATUS_HEADLINE_MAX 512
#define STATUS_DATA_TEXT_MAX 400

enum status_health { STATUS_OK, STATUS_DEGRADED, STATUS_FAILED };

enum status_member_state {
    STATUS_ALIVE,
    STATUS_SUSPECT,
    STATUS_DEAD,
    STATUS_LEFT,
    STATUS_QUARANTINED, /* two machines use its identity */
};

struct status_node {
    node_id id;
    const char *name;
    bool self;
    enum status_member_state state;
    bool deaf;            /* this node hears it, but is not heard by it */
    bool machine_answers; /* it is dead, but its machine answers ARP requests */
    uint8_t disk_problem; /* enum problem_code, as it has said last */
    struct addr addr;
    int64_t heard_ms;    /* since the last authenticated packet; −1: never, 0 for self */
    int32_t rtt_ms;      /* smoothed; −1: unknown or self */
    uint8_t role;        /* enum value_role */
    const char *version; /* "": unknown */
    unsigned schema;     /* the documents that it understands: agent/desired/versions.h */
    struct value_facts facts;
    /* The commit that it has applied, and why it refuses or delays another. Only status_json.c
     * reads how that commit has fared: status->pushes and the revisions say that for each push. */
    struct value_commit commit;
    char unhealthy[COMMIT_TEXT]; /* a commit that is not ready there and stays applied, or "" */
    struct value_keys keys;
    bool has_proxy; /* it has something to serve by a reverse proxy, */
    bool proxy_open;
    struct value_load load;
    uint8_t public_key[32];
    char architecture[16]; /* "armhf"; "": unknown */
    bool has_64_bit_kernel;
    struct value_holdup holdup; /* VALUE_HOLDUP_NONE: there is none, or it does not say */
    struct debian system;
};

/* Whether the node takes part in the cluster, so that its records are current. */
static inline bool status_is_present(const struct status_node *node)
{
    return node->state == STATUS_ALIVE || node->state == STATUS_SUSPECT;
}

struct status_vote {
    const char *voter;
    int64_t granted_ms;      /* that are left of its grant; 0: none */
    const char *refused_for; /* it had promised to that node when it last refused; "" */
};

struct status_vip {
    const char *name;       /* of a VirtualIP, or "NAMESPACE/NAME" of a Service of k3s */
    const char *app;        /* "" for a Service */
    struct addr address;    /* family 0: pending, the pool is exhausted */
    node_id owner;          /* NODE_NONE: nobody as far as this node knows */
    const char *owner_name; /* "" for none */
    bool is_pair;           /* it follows the primary of the pair with this name */
    bool here;
    uint64_t epoch;
    int64_t left_ms; /* of the lease; of another node's at most; −1: unknown */
    int64_t since;   /* Unix seconds of the last change; 0: never held */
    char reason[VALUE_REASON_MAX];
    const char *before; /* who held it before; "" for nobody */
    /* Two voters: can the gateway's ARP cache tell which of them holds it when they do not hear
     * each other? "kept", "lost", "untested", "none" (there is no gateway); "" where nothing
     * depends on it. */
    const char *gateway_register;
    bool foreign; /* a host that is no member answers for it: nobody claims it */
    uint8_t foreign_mac[VALUE_MAC];
    bool own;         /* a member's machine has it of its own: likewise */
    bool waits;       /* it has no holder otherwise: reason says why */
    bool defended;    /* a node that this one does not reach answers the router for it */
    bool unconfirmed; /* that is about to be tested again */
    char unreached[VALUE_REASON_MAX]; /* why it does not lead to what it is for; "": it does */
    uint8_t vote_count;               /* of this node's campaign or lease */
    struct status_vote votes[MSG_VOTERS_MAX];
    struct problem reason_details, unreached_details;
};

/* Such an address leads to the Service's pods, and to nothing of the flock's. */
static inline bool status_is_service(const struct status_vip *vip)
{
    return strchr(vip->name, '/') != NULL;
}

struct status_candidate {
    const char *commit, *revision, *state;
    char cause[VALUE_REASON_MAX]; /* why it waits or has failed */
    bool is_open;                 /* it waits, is being built or is being checked */
    bool has_failed;
};

struct status_revision { /* of one app; a revision is a commit, or "" */
    const char *app, *revision, *good, *passed_with;
    const char *behind; /* a present node that has yet to come to the last verdict; or NULL */
    size_t count;
    struct status_candidate candidates[VALUE_CANDIDATES_MAX]; /* newest first */
    bool is_app; /* and not another part of the repository, such as cluster.yaml */
};

struct status_failed_push { /* the newest push, as the record of the app at fault has it */
    const char *commit;     /* NULL: it has not failed */
    const char *app;        /* or another part of the repository; "": the commit has no record */
    const char *runs;       /* the revision of that app that runs in its place; "": none */
    struct release_cause cause;
    bool was_applied;
    char undone[VALUE_REASON_MAX]; /* what else its rollback has taken away, or "" */
};

static inline const char *status_failed_push_outcome(const struct status_failed_push *push)
{
    return push->was_applied ? "rolled back" : "not applied";
}

struct status_install { /* a commit at a gate, which waits for packages on a node */
    const char *commit, *node_name;
    char step[VALUE_STEP_MAX];
};

enum status_push_state { PUSH_WAITING, PUSH_CHECKING, PUSH_UNHEALTHY };

struct status_push { /* a commit without a verdict, as the records of its releases have it */
    const char *commit;
    uint32_t place;      /* in the history */
    const char *subject; /* "": only the history has it */
    enum status_push_state state;
    char wait[VALUE_REASON_MAX]; /* why it waits at a gate, or "" */
    int64_t since;               /* Unix seconds: when it began to wait, or was applied */
    int64_t rollback_at;         /* unless it becomes ready; 0: never */
};

struct status_instance {
    char name[INSTANCE_MAX];
    node_id node;
    const char *node_name;
    bool node_alive;
    bool kept;        /* it stays on this node with its data, also during a drain */
    bool moves;       /* but for this drain, it moves with that data */
    bool outdated;    /* its next version is on its way */
    bool has_no_page; /* although its workload has a Route */
    struct value_instance value;
    enum value_wait wait;
    char package_step[VALUE_STEP_MAX]; /* if it waits for packages */
};

struct status_run { /* a tick of a CronWorkload that was claimed */
    const char *node_name;
    bool unknown; /* its node is gone, or does not know: it may have run */
    struct value_run value;
};

struct status_object { /* of k3s */
    char kind[RECORD_KEY_MAX], space[RECORD_KEY_MAX], name[RECORD_KEY_MAX];
    struct value_object value;
};

struct status_app {
    const char *name;
    const char *app;
    const char *kind; /* "Workload", "CronWorkload"; what runs in k3s: "Deployment" */
    const char *file;
    uint32_t desired; /* replicas; for cron 0 */
    uint32_t ready;
    bool off; /* nothing of it shall run (replicas: 0; suspend: true), and nothing does */
    bool has_ended;                /* a container has exited with 0, and no other waits for that */
    const char *changed_by;        /* the commit that has it on trial on this node, or NULL */
    bool waived;                   /* a CronWorkload that this commit adds, and does not try */
    bool untried;                  /* this version has not passed a health check yet */
    const char *const *depends_on; /* NULL-terminated names of workloads; or NULL */
    bool is_pair; /* and one of its copies reports, so that status->pairs says what is wrong */
    const char *schedule;                  /* cron only, else NULL */
    int64_t next_run;                      /* Unix seconds; 0: none */
    const struct value_suspend *suspended; /* the app is; else NULL */
    const char *pending;                   /* why some of its replicas run nowhere; else NULL */
    char *vote_wait;         /* the same text, if it is a singleton that lacks a vote; else NULL */
    const char *no_failover; /* why this singleton would stop with either Pi; else NULL */
    bool challenged;         /* a singleton: the router is to decide whether it starts here */
    bool defended;           /* and a node that this one does not reach answers the router for it */
    bool unconfirmed;        /* that is about to be tested again */
    struct status_run *runs; /* newest first, as many as historyLimit says; NULL: none */
    size_t run_count;
    size_t first; /* instances[first … first + count) */
    size_t count;
    const struct status_object *object; /* of k3s; NULL: it runs here */
    int64_t backup_overdue;             /* since when its backup is; 0: it is not */
    int64_t backup_newest;              /* the last one before that; 0: none is known */
    bool has_backups;                   /* it has data, and a schedule for its backups */
    int64_t last_backup;                /* of the replica with the oldest one; 0: none is known */
    bool is_backup_unknown;             /* none is known, but a Pi that is off may have one */
    bool lacks_point;     /* it has data, and its app has no restore point of that yet */
    const char *database; /* a linked server, whose dumps have data of this app; or NULL */
    /* A Route to it, and a workload that this Route needs but that has no replica; or NULL. */
    const char *blocked_route, *route_lacks;
};

/* What one node has from another. */
struct status_path {
    const char *to; /* who listens, and measures */
    const char *from;
    bool hears;
    uint16_t rtt_ms; /* 0: not measured */
    uint8_t loss_pct;
    bool stream; /* over TCP: no datagram comes through */
};

/* What somebody changed on a node, and is left so by the app's drift mode. */
struct status_drift {
    char subject[RECORD_KEY_MAX]; /* "app/rest-api.0", "vip/10.77.0.210" */
    const char *node_name;
    struct value_drift value;
};

/* What is wrong with a node itself. */
struct status_trouble {
    char subject[RECORD_KEY_MAX]; /* "disk", "remote", "app/web.0" */
    const char *node_name;
    struct value_trouble value;
    struct problem details;
};

enum status_data_problem {
    STATUS_DATA_OK,
    STATUS_DATA_WAITS,     /* it is kept and cannot start on its folder */
    STATUS_DATA_HELD,      /* it is kept, and stopped for a copy, a move or a restore */
    STATUS_DATA_GONE,      /* it is kept and still runs, but its folder is missing or was emptied */
    STATUS_DATA_UNUSED,    /* it is kept, and another node has a second folder */
    STATUS_DATA_MISPLACED, /* it is kept on a node that its document excludes */
    STATUS_DATA_SAME_CARD, /* it is kept, and all its copies are on its own node */
    STATUS_DATA_ONE_DISK,  /* it is kept on a disk, and nothing else has a copy of it */
    STATUS_DATA_LEFT_BEHIND, /* it has no data setting and runs without files that it wrote */
    STATUS_DATA_UNSET,       /* it has files and no data setting */
    STATUS_DATA_ORPHAN,      /* its workload was removed */
};

/* What is to become of a current copy. It is set aside if it may have data that nothing else has.
 */
enum data_fate { DATA_STAYS, DATA_IS_REMOVED, DATA_IS_SET_ASIDE };

struct status_current { /* the current copy of a data folder */
    bool is_wanted;
    const char *node_name; /* NULL: no present node has one */
    int64_t time;          /* Unix seconds: it lacks nothing that was written before */
    int64_t behind_s;      /* the most that it lacks; 0: nothing */
    bool is_late;          /* another node can have it, and may lack more than is promised */
    bool is_newest_data;   /* the folder itself is out of reach, and no backup is newer */
    bool is_restored;      /* the folder has just been restored from such a copy */
    bool stays;            /* no drain moves the workload to it */
};

/* The data folder of an instance. */
struct status_data {
    const struct data_claim *claim;
    bool kept; /* the claim decides where the instance runs */
    enum status_data_problem problem;
    char text[STATUS_DATA_TEXT_MAX]; /* the problem and what to do; "": none */
    struct problem details;
    bool moves;           /* it is to leave its drained node, or is on its way */
    bool may_be_replaced; /* it is on this node, and an absent node may have newer data */
    bool has_backups;     /* its node makes them */
    bool has_two_folders; /* of an orphan: the owner has not chosen between them */
    struct status_current current;
    struct debian system;         /* that has written it; unknown without spec.dataFormat */
    const char *upgraded_by;      /* the node that is upgrading it, or NULL */
    char disk[NODE_NAME_MAX + 1]; /* on which it is; "": the card */
    const char *found_on;         /* the node to which that disk was moved, or NULL */
};

struct status_added_disk { /* of cluster.yaml */
    const char *node_name; /* that has it, or had it last; NULL: none says so */
    bool is_node_present;
    struct value_disk value;
    struct value_on_disks used; /* of that node */
};

struct status_pair {
    const char *name;
    enum pair_state state;
    const char *primary, *standby; /* nodes; "": there is none, or it is not here */
    const char *leading;           /* the present node with the latest mark; "": no copy reports */
    struct addr address;
    uint32_t term;
    bool serves;                    /* the primary lets clients in */
    bool automatic;                 /* it fails over by itself */
    int copied_percent;             /* of a copy in progress; -1: keepsUp reports none */
    char text[STATUS_HEADLINE_MAX]; /* the problem and what to do; "": none */
    struct problem details;
};

struct status {
    int64_t now;                        /* Unix seconds */
    enum status_health health;          /* the headline's colour */
    char headline[STATUS_HEADLINE_MAX]; /* one sentence: "All good: …" or the worst problem */
    char notes[STATUS_HEADLINE_MAX];    /* what status_note has added */
    const char *cluster;                /* name from cluster.yaml or "" */
    node_id self;
    const char *self_name;
    uint32_t lease_ms;         /* length of the leases that this node asks for */
    bool agreed;               /* every living agent applies the same commit */
    bool loading;              /* this node has run a commit before, and has not loaded it yet */
    bool is_brief;             /* by the caller: its JSON omits what has nothing to report */
    struct status_node *nodes; /* sorted by name */
    size_t node_count;
    struct status_vip *vips; /* sorted by name */
    size_t vip_count;
    struct status_app *apps; /* sorted by name */
    size_t app_count;
    struct status_instance *instances;
    size_t instance_count;
    struct status_object *objects; /* that apps name */
    size_t object_count;
    struct status_path *paths; /* of living nodes, sorted by to, then from */
    size_t path_count;
    struct status_drift *drifts; /* sorted by subject */
    size_t drift_count;
    struct status_trouble *troubles; /* of living nodes, sorted by node, then subject */
    size_t trouble_count;
    struct status_data *data; /* sorted by instance */
    size_t data_count;
    struct status_added_disk *disks; /* in the order of cluster.yaml */
    size_t disk_count;
    struct status_pair *pairs; /* sorted by name */
    size_t pair_count;
    const struct desired *desired;         /* that is applied, or NULL */
    const struct desired_foreign *foreign; /* waiting for k3s */
    size_t foreign_count;
    struct status_failed_push failed_push;
    struct status_revision *revisions;
    size_t revision_count;
    struct status_push *pushes; /* the newest first */
    size_t push_count;
    /* A present node that has yet to come to a verdict of this one, or to fetch a commit; or NULL.
     */
    const char *behind;
    struct status_install *installs;
    size_t install_count;
    struct problem secret_problem; /* a node cannot open a secret */
};

/* The newest push in @state, or NULL. */
const struct status_push *status_find_push(const struct status *status,
                                           enum status_push_state state);

/* What is left changed about @subject, where it is on @node; NULL: nothing. */
const struct status_drift *status_drift_of(const struct status *status, const char *subject,
                                           const char *node);

/* Adds to a headline without a problem what is done without. */
void status_note(struct status *status, const char *text);

/* Frees what node_status allocated. NULL is allowed. */
void status_free(struct status *status);

const char *status_member_state_name(enum status_member_state state); /* "alive" */
const char *status_instance_state_name(uint8_t value_instance_state); /* "ready" */

#endif
