/* What this node knows about data folders: the cluster's claims, which it stores and exchanges with
 * its peers, and its own folders. work/kept.c makes the claims; docs/design/data.md has the rules.
 */
#ifndef COVEY_CORE_DATA_DATA_H
#define COVEY_CORE_DATA_DATA_H

#include "agent/core/flock/flock.h"
#include "agent/core/machine/claims.h"

#define DATA_ABSENT_WAIT_MS 10000  /* how long a starting agent waits for a silent member */
#define DATA_PRESENT_WAIT_MS 30000 /* and for the claims of a member that answers */
#define DATA_RETRY_MS 5000         /* after a failed write */

struct local_folder {
    struct data_folder seen;
    unsigned holds;     /* operations that keep the instance stopped */
    mono_t retry_at;    /* no EFFECT_FOLDER before this; zero: none is under way or has failed */
    int64_t held_until; /* Unix seconds: when the last hold ended; 0: there was none */
    /* The rest is for replaced.h. */
    mono_t sure_until; /* no other node can have failed over before this */
    bool was_sure;     /* since the boot, this node has known that the folder was not replaced */
    bool is_assigned;  /* this node has claimed it anew, and has heard no other one since */
};

struct data {
    const struct core *core;
    struct outbox *outbox;
    struct flock *flock;
    struct claims claims;
    struct local_folder *folders;
    size_t folder_count;
    uint64_t held_apps[NODE_HELD_APPS_MAX]; /* the hashes of their names */
    size_t held_app_count;
    uint64_t known, stored; /* digests of the claims in memory and on the disk */
    bool synced;            /* it has had the cluster's claims once, on this card */
    bool stored_synced;
    bool caught_up;    /* since its start it has heard all members, or waited long enough */
    bool writing;      /* an EFFECT_CLAIMS is under way */
    bool assigning;    /* a claim of the operator is not stored yet: nothing is published */
    bool changed;      /* placement and claims must be evaluated again; work/ clears it */
    bool holds_all;    /* NODE_REPLACED */
    bool was_draining; /* at the last update of work/current/ */
    bool unpublished;
    bool limit_reported;
    int64_t stored_at; /* Unix seconds: when the claims last changed; 0: not since the start */
    mono_t wake_at;    /* when a wait for the members ends */
    mono_t retry_at;   /* of a failed EFFECT_CLAIMS; MONO_NEVER: none failed */
};

/* ---- data.c ---- */
void data_create(struct data *data, const struct core *core, struct outbox *outbox,
                 struct flock *flock);
void data_free(struct data *data);

void data_folder_seen(struct data *data, const struct data_folder *folder); /* NODE_FOLDER */
void data_hold(struct data *data, const struct node_event_hold *event);
void data_hold_all(struct data *data, bool on);
int64_t data_held_until(const struct data *data, const char *instance);
void data_assign(struct data *data, const struct data_claim *claim); /* NODE_ASSIGN */
void data_stored(struct data *data, const struct node_event_claims *event);
void data_tick(struct data *data);
mono_t data_deadline(const struct data *data);
void data_settle(struct data *data); /* at the end of a step: stores and publishes */

/* The claim of @instance; NULL if there is none, or only a tombstone. */
const struct data_claim *data_find(const struct data *data, const char *instance);
/* The claim from which a DATA_RENAMED claim took its folder id; NULL: it was released. */
const struct data_claim *data_find_source(const struct data *data, const struct data_claim *claim);
/* The applied workload of @instance, or NULL. *@replica is set either way. */
const struct desired_workload *data_workload(const struct data *data, const char *instance,
                                             uint32_t *replica);
/* Whether @claim decides where its instance runs. Both @claim and @w may be NULL. */
bool data_binds(const struct data *data, const struct data_claim *claim,
                const struct desired_workload *w);
bool data_is_own(const struct data *data, const struct data_claim *claim);

/* Merges @claim as this node's own idea, with the epoch that is known for its instance. */
void data_offer(struct data *data, struct data_claim claim);
void data_release(struct data *data, const struct data_claim *claim); /* leaves a tombstone */
/* Claims @instance as kept in @folder on this node, with @epoch: a pair's claim follows its term.
 */
void data_claim_here(struct data *data, const char *instance, uint64_t folder, uint32_t epoch);
/* A claim of @instance for @folder on this node. @w may be NULL. */
struct data_claim data_new_claim(const struct data *data, const char *instance,
                                 const struct desired_workload *w, uint64_t folder,
                                 enum data_claim_state state);

/* This node's folder of @instance; all zero if there is none. */
struct data_folder data_folder_of(const struct data *data, const char *instance);
bool data_is_held(const struct data *data, const char *instance);
/* Has the folder made and its identity set to @id. Call it again until the folder shows that. */
void data_identify(struct data *data, const char *instance, uint64_t id);
/* Asks for @change, unless one is under way or has just failed. @id is for FOLDER_IDENTIFY. */
void data_update_folder(struct data *data, struct local_folder *folder, enum folder_change change,
                        uint64_t id);
struct local_folder *data_find_folder(const struct data *data, const char *instance); /* or NULL */
/* The same, but adds an entry if there is none. NULL: no memory. */
struct local_folder *data_add_folder(struct data *data, const char *instance);
uint64_t data_random_id(const struct data *data);

/* ---- exchange.c: the records ---- */
void data_receive(struct data *data); /* after the members or their records changed */
void data_publish(struct data *data);
void data_publish_copies(struct data *data, const struct value_copies *copies);
bool data_peer_agrees(const struct data *data, const struct peer *peer); /* on all claims */
/* A member that has not stored the claims that this node knows; NULL: all have. */
const struct peer *data_find_lagging(const struct data *data);
/* What @peer, which may be this node, reports about its folder of @claim's instance. */
enum data_flag data_flag_of(const struct data *data, const struct peer *peer,
                            const struct data_claim *claim);
/* Whether @peer says that it keeps @app stopped for a restore. */
bool data_peer_holds_app(const struct data *data, const struct peer *peer, const char *app);
/* The time of the newest copy of @folder on @member; 0: it has none. */
int64_t data_newest_copy(const struct data *data, node_id member, uint64_t folder);
/* Whether @member has more folders with copies than its record can name. */
bool data_copies_are_partial(const struct data *data, node_id member);
/* The present member with the newest copy of @folder, and its time; NULL: none has one. */
const struct peer *data_find_copy(const struct data *data, uint64_t folder, int64_t *time);

/* ---- describe.c: messages ---- */
/* Why the instance of @claim cannot start and what to do: "waits for pi2, …". False: it can. */
bool data_find_wait(const struct data *data, const struct data_claim *claim, struct problem *why);
/* The same as a text. */
bool data_describe_wait(const struct data *data, const struct data_claim *claim, char *text,
                        size_t size);
/* Says that the instance of @claim, which does not bind it, runs on @node without those files. */
void data_describe_left_behind(const struct data *data, const struct data_claim *claim,
                               const char *node, struct problem *why);

static inline bool data_is_managed(const struct desired_workload *w)
{
    return w != NULL && (w->data == DESIRED_DATA_KEEP || w->data == DESIRED_DATA_ONCE_WRITTEN);
}

#endif
