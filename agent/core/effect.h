/* What the node's machine wants done. Carried out in the order given: a promise is persisted before
 * the grant leaves, a fence is closed before the release is sent. */
#ifndef COVEY_CORE_EFFECT_H
#define COVEY_CORE_EFFECT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include "agent/core/event.h"
#include "agent/core/machine/endpoints.h"
#include "agent/core/machine/health.h"
#include "agent/core/machine/pool.h"
#include "agent/core/machine/rollout.h"
#include "agent/core/machine/service.h"
#include "agent/core/machine/suspend.h"
#include "agent/desired/desired.h"
#include "proto/base/id.h"
#include "proto/base/mono.h"
#include "proto/lease/voters.h"
#include "proto/record/value.h"
#include "proto/wire/msg.h"

#define EFFECT_TEXT_MAX 240

/* A process of an instance: its name, or that with a '_' behind it, for the second one of a
 * hand-over. Writes the instance's name to @base; true: it is such a second process. */
static inline bool effect_base(const char *process, char base[INSTANCE_MAX])
{
    size_t len = strnlen(process, INSTANCE_MAX - 1);
    bool second = len > 0 && process[len - 1] == '_';

    len -= second;
    memcpy(base, process, len);
    base[len] = '\0';
    return second;
}

/* Writes the name of the instance whose data folder @process of @workload uses. */
static inline void effect_folder_name(const struct desired_workload *workload, const char *process,
                                      char name[INSTANCE_MAX])
{
    if (workload->data_from != NULL)
        snprintf(name, INSTANCE_MAX, "%s.0", workload->data_from);
    else
        effect_base(process, name);
}

enum effect_severity { EFFECT_INFO, EFFECT_WARNING, EFFECT_ERROR };

enum effect_type {
    EFFECT_SEND,          /* send: a message to a peer, by datagram or over TCP */
    EFFECT_LEASE_PERSIST, /* write node_export to the runtime folder, before any other effect of the
                           * step. If that fails it stays due, with every later step: until it
                           * succeeds, what rests on leases is left out (node_rests_on_leases) */
    EFFECT_VOTERS,        /* voters: make it durable, then NODE_VOTERS */
    EFFECT_GATEWAY,       /* ask the gateway by ARP; its answer comes back as NODE_GATEWAY */
    EFFECT_ASK_HOST,      /* fence.address: ask a member's machine by ARP; NODE_HOST */
    EFFECT_GATEWAY_WRITE, /* gateway: tell the gateway alone that the address is here, then
                           * NODE_WROTE, with a clock read after the frame has left, and
                           * NODE_WRITTEN when the gateway has answered it */
    EFFECT_GATEWAY_READ,  /* gateway: an echo request to it from the address, which works with the
                           * fence closed; its reply comes back as NODE_READ */
    EFFECT_GATEWAY_TEST, /* gateway: does it keep its ARP cache by the last writer? NODE_REGISTER */
    EFFECT_GATEWAY_KEEP, /* gateway.kept: make the verdict durable */
    EFFECT_ROUTER,       /* gateway.mac: likewise the router that verdicts are about */
    EFFECT_FENCE_OPEN,   /* fence: let the address answer until the lease ends */
    EFFECT_FENCE_CLOSE,  /* fence: stop answering; acknowledged by NODE_FENCE */
    EFFECT_ANNOUNCE,     /* fence: tell the network that the address is here */
    EFFECT_MEMBERS,      /* node_own has changed: those are no foreign hosts */
    EFFECT_CHECK,        /* fence.address: ask whether somebody answers for it; a foreign host's
                          * answer comes back as NODE_CONFLICT */
    EFFECT_OWNER,        /* owner: an address has another holder, or none, anywhere in the flock */
    EFFECT_START,        /* start: run an instance under a new shim */
    EFFECT_FILES,        /* files: write those that differ and signal the process then */
    EFFECT_PORT,         /* port: is it free now? NODE_PORT */
    EFFECT_PREREQUISITES, /* prerequisites: provide these from now on; NODE_PREREQUISITE */
    EFFECT_BUILDS,        /* builds: provide these results from now on; NODE_PREREQUISITE */
    EFFECT_STOP,          /* stop */
    EFFECT_EXTEND,        /* stop.instance, stop.until: the shim of a singleton lives till then */
    EFFECT_PROBE,         /* probe */
    EFFECT_VERDICT,       /* probe.instance, probe.verdict: keep it for NODE_FOUND */
    EFFECT_FORGET,        /* stop.instance: no longer placed here; its ended shim may be removed */
    EFFECT_LOAD,          /* load: read a commit; then NODE_DESIRED or NODE_COMMIT */
    EFFECT_MARKS,         /* marks: make them durable */
    EFFECT_CRON,          /* cron: make it durable, then NODE_CRON */
    EFFECT_BACKUP,        /* a copy or a move may be due: node_wanted_copy, node_find_heir */
    EFFECT_RELEASE,       /* release: make its versions durable; delete it if it has none */
    EFFECT_COPY_BEFORE,   /* copy_before: make it durable; delete it if it has no good version */
    EFFECT_STORE,         /* store: record a commit as applied; then NODE_COMMIT */
    EFFECT_SUSPENDED,     /* suspensions: make them durable */
    EFFECT_REVISIONS,     /* revisions: make them durable, the summary last */
    EFFECT_APP_RELEASE,   /* app_release: make it durable; delete it if it is open */
    EFFECT_FOLLOW,        /* follow */
    EFFECT_MIX,           /* recipe: parse it; answered by NODE_DESIRED or NODE_COMMIT */
    EFFECT_APPLIER,       /* until: so long this server of the K3s document applies to k3s, and no
                           * longer, whatever becomes of the agent. MONO_ZERO: it does not; MONO_NEVER:
                           * it is the only one */
    EFFECT_SERVICES,      /* services: keep them for an agent that starts anew in this boot */
    EFFECT_POOL,          /* pool: make it durable, without names that are not in it any more */
    EFFECT_CLAIMS,        /* claims: make the data claims durable, then NODE_CLAIMS */
    EFFECT_FOLDER,        /* folder: change what is stored about a data folder, then NODE_FOLDER */
    EFFECT_PAIR_MARK,     /* pair_mark: make it durable, then NODE_PAIR_STORED */
    EFFECT_HOOK,          /* hook: run a pair's hook beside its process, then NODE_PAIR_HOOK */
    EFFECT_KEEP_PEER,     /* peer: remember an admitted node in the store */
    EFFECT_RAISE_BOOT,    /* boot: peers know a higher boot number of ours; store at least this */
    EFFECT_EVENT,         /* event: for the journal and for people */
};

struct effect_send {
    node_id to;
    struct addr addr; /* family 0: where the peer was last heard */
    bool stream;      /* over TCP, by a session that is kept; dropped if none can be had */
    struct msg msg;
};

struct effect_fence {
    uint64_t lease;
    struct addr address; /* the virtual address; port 0 */
    mono_t until;        /* OPEN, CLOSE: end of the lease */
    uint32_t number; /* OPEN, CLOSE: comes back in NODE_FENCE */
    bool fresh;      /* OPEN: it was not held before this */
    bool given;      /* CLOSE: it is given up, and its lease goes on for a while: what has begun may
                      * end first */
    bool leave;      /* OPEN: if somebody has removed the address, it stays away; NODE_DRIFT */
};

struct effect_gateway {
    uint8_t mac[VALUE_MAC];
    uint64_t lease;
    struct addr address; /* the virtual address; port 0 */
    mono_t sent;         /* READ: comes back in NODE_READ */
    bool kept;
    bool unheld; /* TEST: it is a singleton's address, for which no node answers */
};

struct effect_start {
    const char *instance;          /* here and below: a process, as effect_base has it */
    const struct desired *desired; /* whose secrets the texts may still name */
    const struct desired_workload *workload;
    uint64_t generation;     /* with the rendered environment in it */
    struct desired_map env;  /* rendered; PORT… and HOST are added by the executor, and secrets */
    const char *const *args; /* the command, rendered; ends with NULL */
    const struct desired_content *files; /* rendered, but for secrets */
    size_t file_count;
    struct endpoints endpoints; /* to be told again with NODE_FOUND */
    mono_t lease_until;         /* MONO_NEVER: no singleton */
    uint64_t folder; /* the start must fail unless data_folder_check passes for this id; 0: any */
    struct {
        uint64_t copy; /* 0: it is no pair */
        bool standby;  /* the hook "follow" replaces preStart */
        bool clean;
        struct addr primary;
    } pair;
    const char *home;       /* HOME, if it is not the data folder itself; else NULL */
    bool quotes_error;      /* NODE_EXITED is to quote the error from its output */
    bool is_beside_image;   /* it is a program of the Pi, which works on the files of the image */
    const char *terminal;   /* the type of a one-off command's terminal; NULL: it has none */
    const char *image_user; /* replaces the workload's for a one-off command; or NULL */
};

struct effect_files { /* of a process that runs */
    const char *instance;
    bool all;    /* those with DESIRED_CHANGE_RESTART too: the process has been started with them */
    bool check;  /* nothing has changed: what differs was edited, and NODE_DRIFT tells of it */
    bool leave;  /* only tell */
    bool differ; /* as was told last; NODE_DRIFT comes when that has changed, and after each
                  * correction */
    uint32_t ticket; /* not 0: only run the hook preReload on a copy of the files. The answer is a
                      * NODE_PROBE with this ticket and HEALTH_PROBES */
    const struct desired *desired;
    const struct desired_workload *workload;
    const struct desired_content *files; /* rendered, but for secrets */
    size_t count;
};

struct effect_port {
    const char *instance;
    const struct desired_workload *workload;
    uint16_t port;
};

struct effect_prerequisite {
    uint64_t key;                /* comes back in NODE_PREREQUISITE */
    const char *const *packages; /* NULL-terminated; NULL: it is one of these, or a result */
    const char *mount;
    bool is_folder;     /* .mount is a host folder, and needs the mount on which that lies */
    const char *device; /* an entry of spec.devices */
};

struct effect_prerequisites {
    const struct effect_prerequisite *items;
    size_t count;
};

struct effect_result {
    const struct desired_result *result; /* its key comes back in NODE_PREREQUISITE */
    const char *workload;                /* the first one that uses it */
    bool may_start;                      /* the packages and downloads for making it are there */
    const struct desired *desired;       /* that has it, and its secrets */
};

struct effect_builds {
    const struct effect_result *items; /* the most urgent first */
    size_t count;
    bool may_prune; /* no process and no pending rollback needs any other result */
};

struct effect_stop {
    const char *instance;
    int signal;         /* 0: kill everything at once */
    int64_t timeout_ms; /* then everything left is killed */
    mono_t until;       /* EXTEND */
};

struct effect_probe {
    const char *instance;
    const struct desired_workload *workload; /* that has the probe */
    const struct desired_probe *probe;
    enum health_probe which;
    uint32_t ticket; /* comes back in NODE_PROBE */
    int64_t timeout_ms;
    struct addr target; /* HTTP, TCP */
    const char *port;   /* the name of that port */
    bool only_connects; /* an HTTP probe sends no request */
    bool is_on_trial;   /* its workload is, so the probe looks more closely */
    enum health_verdict verdict; /* VERDICT */
};

enum load_merge { /* what to do with a commit whose history has diverged from the branch */
                  LOAD_MERGE_NEVER, /* refuse it */
                  LOAD_MERGE_LATER, /* leave the merge to another node, and answer
                                       NODE_COMMIT_UNREACHABLE */
                  LOAD_MERGE_NOW,   /* merge it into the branch, and answer NODE_COMMIT_OLDER */
};

#define LOAD_FAILED_MAX 8

struct effect_load {
    node_id from; /* who has it */
    char commit[COMMIT_TEXT];
    enum load_merge merge;
    uint64_t failed[LOAD_FAILED_MAX]; /* for a merge: hashes of failed revisions; 0 ends them */
};

struct effect_follow {       /* each later head comes with the changes since the one before */
    char since[COMMIT_TEXT]; /* the head that the node knows; "": none */
};

struct effect_store {
    struct desired *desired; /* desired_share keeps it beyond the step */
    const char *parent, *subject;
};

struct effect_marks { /* good and bad commits */
    struct rollout_marks marks;
    char reason[VALUE_REASON_MAX]; /* why marks.bad[0] is bad; "" if it is not new */
    char subject[VALUE_REASON_MAX]; /* of that commit, or "" */
    char unready[COMMIT_TEXT];      /* a commit that was replaced before it became ready, or "" */
    char ready[COMMIT_TEXT];        /* a commit that has just passed its health check, or "" */
};

struct effect_cron { /* what this node has claimed and promised of a CronWorkload */
    char workload[INSTANCE_MAX];
    struct value_cron value; /* nothing in it: it may be forgotten */
    uint32_t number;         /* comes back in NODE_CRON */
};

struct effect_claims {
    const void *file; /* of claims_encode */
    size_t size;
    struct node_event_claims result;
};

enum folder_change {
    FOLDER_IDENTIFY,    /* make it if need be, and give it the id */
    FOLDER_ALLOW_EMPTY, /* its program has emptied it, so that is no loss, now or later */
    FOLDER_MARK_SOLE,
    FOLDER_UNMARK_SOLE,
};

struct effect_folder {
    char instance[DATA_INSTANCE_MAX];
    enum folder_change change;
    uint64_t id;
    uint64_t previous; /* nothing is done if the folder has another id by now */
};

struct effect_pair_mark {
    char instance[DATA_INSTANCE_MAX];
    struct pair_mark mark; /* PAIR_ROLE_NONE: remove it */
    bool set_aside;        /* first replace the folder by an empty one with the id mark.folder */
    bool is_test;          /* only write another file of that disk, then NODE_PAIR_TESTED */
};

struct effect_hook {
    char instance[DATA_INSTANCE_MAX];
    const struct desired_hook *hook; /* NULL: kill the running one, whose end is then reported */
    uint64_t standby;                /* its copy id; 0: none */
};

struct effect_peer {
    node_id id;
    const struct value_head *head;
    bool revoked;
};

struct effect_owner {
    struct addr address;
    char name[POOL_NAME_MAX];                               /* of the VirtualIP, or the Service */
    char before[NODE_NAME_MAX + 1], now[NODE_NAME_MAX + 1]; /* nodes; "" for nobody */
    char reason[VALUE_REASON_MAX];
    uint64_t epoch;
    bool here; /* this node is the one that holds it now */
};

struct effect_event {
    enum effect_severity severity;
    const char *subject; /* "vip/10.77.0.210", "node/pi2", "app/rest-api" */
    char text[EFFECT_TEXT_MAX];
};

struct effect {
    enum effect_type type;
    union {
        const struct effect_send *send;
        struct effect_fence fence;
        struct effect_gateway gateway;
        struct effect_start start;
        struct effect_files files;
        struct effect_port port;
        struct effect_prerequisites prerequisites;
        struct effect_builds builds;
        struct effect_stop stop;
        struct effect_probe probe;
        struct effect_load load;
        struct effect_store store;
        const struct effect_marks *marks;
        const struct suspensions *suspensions;
        const struct revisions *revisions;
        const struct stored_app_release *app_release;
        const struct recipe *recipe;
        struct effect_follow follow;
        const struct pool *pool;
        const struct services *services;
        const struct effect_cron *cron;
        const struct node_release *release;
        const struct node_copy_before *copy_before;
        struct effect_claims claims;
        struct effect_folder folder;
        struct effect_pair_mark pair_mark;
        struct effect_hook hook;
        struct effect_peer peer;
        const struct effect_event *event;
        const struct effect_owner *owner;
        struct voters_state voters;
        uint32_t boot;
        mono_t until;
    };
};

#endif
