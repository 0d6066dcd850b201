/* The state of this node that all parts of the daemon share. */
#ifndef COVEY_RUNTIME_SELF_H
#define COVEY_RUNTIME_SELF_H

#include <stdbool.h>
#include <uv.h>

#include "agent/core/node.h"
#include "agent/desired/config/config.h"
#include "agent/desired/policy/home.h"
#include "agent/desired/versions.h"
#include "agent/runtime/lag.h"
#include "agent/runtime/uv_worker.h"
#include "proto/wire/keys.h"

#define SELF_NOTICE_MAX 160

/* A disk may hang, so whatever touches one runs on a worker that nothing else needs. */
enum disk_work { DISK_WORK_SHORT, DISK_WORK_LONG, DISK_WORK_DELETE, DISK_WORK_KINDS };

struct self {
    uv_loop_t *loop;
    struct lag lag; /* of the loop */
    struct config *config;
    struct node *node; /* the state machine; NULL until this node is in a cluster */
    struct keys_identity identity;
    char name[NODE_NAME_MAX + 1];
    struct addr address;   /* where peers reach this agent */
    bool open;             /* listens on the network: it is in a cluster, or is joining one */
    struct addr broadcast; /* of its subnet, with port 0; family 0: unknown */
    unsigned prefix;       /* prefix length of that subnet */
    struct addr router;    /* the last default gateway of its interface; family 0: none yet */
    bool revoked;          /* the cluster has revoked this node */
    bool replaced;         /* a member says so, under a cluster key that this node lacks */
    bool is_updating;      /* it is drained for its turn in a system update */
    bool stopping;         /* shutting down: no new work may start */
    char notice[SELF_NOTICE_MAX]; /* status note on a feature that this node lacks, or "" */
    char backup[SELF_NOTICE_MAX]; /* status note on the backup of the cluster key, or "" */
    bool has_sound_disk, has_hanging_disk;        /* among those of cluster.yaml */
    struct worker *disk_workers[DISK_WORK_KINDS]; /* NULL until they are needed */
};

/* The worker for a task on the data of @instance, or with NULL on that of all instances. It is
 * @usual unless the task may touch a disk. */
struct worker *self_choose_worker(struct self *self, const char *instance, enum disk_work work,
                                  struct worker *usual);

/* Returns the current status (status_free), or NULL without memory or without a node. */
struct status *self_status(const struct self *self);

struct home self_home(const struct self *self);

/* Lists the members that do not know every field of this version. Witnesses read no commits and do
 * not count. */
void self_outdated(const struct self *self, struct outdated_members *members);

/* A close callback that does nothing. The loop ends when its last handle is closed. */
void self_closed(void *context);

#endif
