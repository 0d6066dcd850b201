/* The inside of the record table, for the files of this folder only. */
#ifndef COVEY_RECORD_TABLE_H
#define COVEY_RECORD_TABLE_H

#include "proto/base/rng.h"
#include "proto/record/record.h"

#define SYNCS_MAX 8  /* exchanges of digests that are due or under way */
#define JOBS_MAX 128 /* deltas waiting to be sent */
#define HEAD_ONLY UINT64_MAX
#define ADVERTS_MAX 32 /* authors whose news are being advertised */

struct record {
    uint64_t version;
    uint64_t floor;
    uint16_t value_len; /* 0: tombstone */
    uint8_t key_len;
    bool is_unsigned; /* an own record is signed when it is first sent */
    uint8_t signature[MSG_SIGNATURE];
    char data[]; /* the key, a zero, the value */
};

struct author {
    node_id id;
    uint64_t floor;          /* in force: every record held is above */
    uint64_t version;        /* all live records up to this one are held */
    uint64_t hash;           /* over the records */
    struct record **records; /* ascending by key */
    uint16_t count;
    uint16_t capacity;
    uint16_t tombstones;
    uint32_t bytes;  /* of keys and values */
    mono_t gap_next; /* no request for missing records before this */

    /* the author as our peer */
    bool up;
    uint64_t told;  /* up to which our records were pushed to it */
    uint64_t acked; /* up to which it holds our records, as it last said */
    uint16_t backoff_ms;
    mono_t synced;        /* when digests were last exchanged with it */
    uint64_t synced_root; /* both roots at that time, mixed */
    uint64_t seen_root;   /* its root as last seen */
    bool agreed;          /* it was ours, at some time in this life */
};

struct sync {
    node_id peer; /* none: slot is free */
    mono_t at;
    bool forced;  /* also when the roots agree: a delta did not fit */
    node_id next; /* first author of the next digest */
};

/* Deltas of @author from @from on, for @peer. */
struct job {
    node_id peer;
    node_id author;
    uint64_t from; /* or HEAD_ONLY */
};

struct advert {
    node_id author;
    uint8_t rounds; /* that are left; 0: slot is free */
};

struct records {
    struct records_config config;
    struct rng rng;
    mono_t now;
    struct records_out *out; /* during a step */
    struct author **authors; /* ascending by id */
    size_t count;
    struct author *self;
    uint64_t root;

    bool agreed;      /* some peer has had the same root, in this life */
    uint8_t loss_pct; /* as last reported */

    uint64_t pushed;   /* own version up to which peers were told, or are being told */
    mono_t push_next;  /* no push begins before this */
    mono_t batch_next; /* of the push that is under way; MONO_NEVER: none is */
    mono_t repeat_at;  /* peers that have not acknowledged are told again */
    int64_t repeat_ms; /* after which interval */
    struct sync syncs[SYNCS_MAX];
    struct job jobs[JOBS_MAX]; /* a queue */
    size_t job_count;
    mono_t job_next;
    struct advert adverts[ADVERTS_MAX];
    mono_t advert_next;

    /* A large cluster's node asks one peer at a time for all that it lacks. */
    node_id source;
    mono_t source_until;
    mono_t joining_until; /* unknown authors keep arriving: it asks for nothing more */
    mono_t changed;       /* when a peer's record last changed the table */
    mono_t sync_due;      /* digests are exchanged from then on even if the table keeps changing */
};

/* table.c */
struct author *table_author(const struct records *r, node_id id); /* NULL: unknown */
/* Index of the first author >= @id. */
size_t table_lower_bound(const struct records *r, node_id id);
int table_admit(struct records *r, node_id id, struct author **a); /* ERR_FULL, ERR_NOMEM */
void table_revoke(struct records *r, struct author *a);
struct record *table_record(const struct author *a, const char *key, size_t key_len);
/* Index of the first record whose key is not less than @key. */
size_t table_key_lower_bound(const struct author *a, const char *key, size_t key_len);
/* Stores a copy; replaces what has this key. ERR_FULL, ERR_NOMEM. */
int table_store(struct records *r, struct author *a, const struct msg_record *record);
/* Drops all records at or below @floor; true when there were any that were live. */
bool table_raise_floor(struct records *r, struct author *a, uint64_t floor);
/* Adds the missing signatures to @delta, which has own records. */
void table_sign(struct records *r, struct msg_delta *delta);
/* Gives the own records new versions and drops tombstones. */
void table_compact(struct records *r);
/* Starts well above @version, which an own record of another life has. */
void table_jump(struct records *r, uint64_t version);

/* delta.c */
/* A delta of no range that carries the head alone; false when there is none. */
bool delta_head(const struct author *a, struct msg *msg);
void delta_fill(const struct author *a, uint64_t from, struct msg *msg);
int delta_apply(struct records *r, struct author *peer, node_id sender, const struct msg_delta *d);
void change_report(struct records *r, uint8_t type, node_id author, node_id peer,
                   const struct msg_record *record);

/* sync.c */
bool sync_room(const struct records *r, size_t sends);
void sync_request(struct records *r, struct author *peer, bool forced);
void sync_root_seen(struct records *r, struct author *peer, uint64_t root);
void sync_digest(struct records *r, struct author *peer, const struct msg_digest *d);
void sync_job(struct records *r, node_id peer, node_id author, uint64_t from);
/* Sends the delta of @a from @from on. Returns the version that it reaches, @from when there is
 * nothing to send. */
uint64_t sync_send_delta(struct records *r, node_id to, const struct author *a, uint64_t from);
/* Sends a digest of @author alone. With @reply, the peer asks for what it lacks. */
void sync_send_version(struct records *r, node_id to, node_id author, bool reply);
/* A delta from @sender has changed the table. @first: it had nothing of that author before. */
void sync_changed(struct records *r, node_id sender, bool first);
void sync_introduced(struct records *r); /* a delta has brought an unknown author */
void sync_forget(struct records *r, node_id id);
void sync_tick(struct records *r);
mono_t sync_deadline(const struct records *r);

/* push.c */
/* After the delta @d from @peer (may be NULL); @a had the version @before. */
void push_received(struct records *r, struct author *peer, struct author *a,
                   const struct msg_delta *d, uint64_t before);
void push_tick(struct records *r);
mono_t push_deadline(const struct records *r);

#endif
