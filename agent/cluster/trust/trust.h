/* Cluster membership and keys: key epochs, joining a cluster, admitting and revoking nodes, and
 * detecting cloned cards. Loop thread only. */
#ifndef COVEY_TRUST_TRUST_H
#define COVEY_TRUST_TRUST_H

#include "agent/cluster/link/wire.h"
#include "agent/cluster/persist/persist.h"
#include "proto/join/knock.h"
#include "proto/keys/keyring.h"

#define TRUST_PENDING_MAX 16
#define TRUST_REVOKED_TEXT                                                                         \
    "this node was revoked by its cluster. To make it a member again, stop agentd, rename its "    \
    "state directory (it may hold workloads' data), start agentd, and join with a new token"
#define TRUST_NO_CLUSTER_ADVICE                                                                    \
    "agentctl init creates one, agentctl join TOKEN joins one. If this card replaces a failed "    \
    "one, "                                                                                        \
    "get the token on the other Pi: sudo agentctl node replace NAME"

struct pending_join { /* a node that wants to join without a token */
    struct knock knock;
    struct token token; /* admits the node once it is approved */
    mono_t heard;
    bool approved;
};

struct trust {
    struct self *self;
    struct journal *journal;
    struct queue *queue;
    struct persist *persist;
    struct wire *wire;
    /* activates the node once it has a cluster's keys */
    int (*activate)(void *context, struct err *err);
    void *context;

    struct keys_admission admission; /* of this node */
    uint8_t cluster_key[KEYS_PUBLIC];
    struct keys_identity cluster; /* coordinator only */
    bool coordinator;             /* holds the cluster key: admits nodes, authors the voter set */
    struct keyring *ring;         /* NULL until this node is in a cluster */
    struct keyring_out *out;
    mono_t rotated_at;   /* last key rotation, by a user or for a revocation */
    node_id last_author; /* the node whose head record was verified last */
    uint8_t last_author_key[KEYS_PUBLIC];

    bool may_be_replaced; /* a machine that this node does not know has said so */

    struct joining *joining; /* NULL unless this node is joining */
    struct pending_join pending[TRUST_PENDING_MAX];
    size_t pending_count;
    unsigned welcoming; /* admissions in progress */
    mono_t answered_at; /* start of the current second of trust_may_answer */
    unsigned answered;  /* replies in that second */
};

struct wire_watcher trust_watcher(struct trust *trust); /* the callbacks for struct wire */

/* Loads the cluster's keys and opens the channel. Errors: ERR_NOTFOUND (this node is in no
 * cluster), ERR_DENIED (it was revoked), and those of keystore_load_*. */
int trust_open(struct trust *trust, struct err *err);
void trust_close(struct trust *trust); /* undoes trust_open, even a partial one */
void trust_free(struct trust *trust);  /* after the loop */

/* ---- members ---- */

struct node_crypto trust_crypto(struct trust *trust);
/* Admits the peer whose signed admission is in @head. */
void trust_admit(struct trust *trust, const struct value_head *head);
void trust_admit_known(struct trust *trust); /* admits the stored peers */
/* EFFECT_KEEP_PEER */
void trust_save_peer(struct trust *trust, const struct effect_peer *peer);

/* ---- keys ---- */

bool trust_must_drain(const struct trust *trust); /* for any reason but a failed disk */
void trust_announce_epoch(struct trust *trust);   /* announces this node's key epoch to its peers */
/* Fails with ERR_CONFLICT unless this node holds the cluster key. The message says that @what needs
 * the key, and names its holder. */
int trust_check_holder(struct trust *trust, const char *what, struct err *err);
/* Rotates the keys for a user. Errors: ERR_CONFLICT (this node lacks the cluster key), ERR_BUSY. */
int trust_rotate(struct trust *trust, struct err *err);
/* Revokes a node. The write is queued and precedes any later job of the store's worker. Errors:
 * ERR_CONFLICT as above, ERR_DENIED (the node holds the cluster key), ERR_EXISTS, ERR_FULL. */
int trust_revoke(struct trust *trust, const uint8_t public_key[KEYS_PUBLIC], const char *name,
                 struct err *err);

/* ---- a cluster key that was lost: new_key.c ---- */

/* Whether this node may replace the key of the member @lost. With further members that needs
 * @force. Errors: ERR_CONFLICT, ERR_EXISTS (it has the key), ERR_DENIED, ERR_NOMEM. */
int trust_check_new_key(struct trust *trust, node_id lost, bool force, struct err *err);
/* Creates the cluster key of the next start. @lost, unless it is NULL, is signed and takes effect
 * together with that key. On the store's thread. Errors: of next_keys_open. */
int trust_write_new_key(const struct trust *trust, uint32_t epoch_number,
                        struct keys_revocation *lost, struct err *err);
/* The cluster's first public key, borrowed until the next step. NULL: it is still in use. */
const uint8_t *trust_find_first_key(const struct trust *trust);
bool trust_is_first_key(const struct keys_revocation *revocation);

/* ---- creating or joining a cluster ---- */

int trust_create_cluster(struct trust *trust, struct err *err); /* agentctl init */
/* agentctl join, with a token or with the address of the cluster key's holder. If this returns
 * ERR_NONE, @done is called once. With an address, that happens as soon as this node is waiting for
 * approval, and the join continues in the background. With @new_key, a member takes the token's
 * cluster key at its next start. */
int trust_join(struct trust *trust, const char *token_or_address, bool new_key,
               void (*done)(void *context, int code, const char *text), void *context,
               struct err *err);
void trust_join_configured(struct trust *trust); /* asks to join at the addresses in agent.yaml */
void trust_join_cancel(struct trust *trust);     /* cancels a join and calls its @done */
/* Writes the message for users while this node waits for approval. False: it is not waiting. */
bool trust_join_waits(const struct trust *trust, char *text, size_t size);

/* ---- secrets for a new node or a new card: reseal.c ---- */

/* Allows the next node called @name to get the secrets that were sealed to its predecessor. */
int trust_allow_keys(struct trust *trust, const char *name, struct err *err);
/* Requests the keys of the secrets that this node cannot open. Call it periodically. */
void trust_request_keys(struct trust *trust);
char *trust_reseal(void *trust, node_id peer, const char *name, struct err *err); /* wire.reseal */
/* Puts the resealed keys into @desired. Call it before the node gets @desired. */
void reseal_open(const struct self *self, struct desired *desired);

/* ---- admitting other nodes ---- */

struct pending_join *trust_pending_joins(struct trust *trust, size_t *count);
/* Approves the pending node with this fingerprint. Errors: ERR_CONFLICT (this node lacks the
 * cluster key, or the name is taken), ERR_FULL, ERR_NOTFOUND, ERR_NOMEM. */
int trust_approve(struct trust *trust, const char *fingerprint, char name[NODE_NAME_MAX + 1],
                  struct err *err);

#endif
