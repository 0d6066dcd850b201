/* The values of the records about data folders: "claims/…", "data" and "copies"
 * (docs/design/data.md), "current/…" and "folder/…" (docs/design/current-copies.md). Errors are as
 * in value_codec.h. */
#ifndef COVEY_RECORD_VALUE_DATA_H
#define COVEY_RECORD_VALUE_DATA_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/id.h"
#include "proto/record/fields.h"

#define DATA_INSTANCE_MAX (NODE_NAME_MAX + 5) /* bytes of "WORKLOAD.255" with its zero */
#define DATA_FOLDER_TEXT NODE_ID_TEXT
#define VALUE_CLAIMS_MAX 16     /* in one record */
#define VALUE_DATA_FLAGS_MAX 96 /* further ones are not reported */
#define VALUE_COPIES_MAX 44     /* further ones are not reported */

/* Of two claims with the same epoch, the one with the later state wins. */
enum data_claim_state {
    DATA_RELEASED,         /* a tombstone: the instance has no folder */
    DATA_PROPOSED_EMPTY,   /* for a new folder; waits until all members have stored it */
    DATA_PROPOSED_RUNNING, /* the same, for a folder without files on which the instance runs */
    DATA_NOTED,            /* the folder has files, and its workload has no data setting */
    DATA_RENAMED,          /* the folder is that of a removed workload, perhaps under an old name */
    DATA_PROPOSED_FILES,   /* for a folder with files on which the instance does not run */
    DATA_KEPT,             /* the instance runs on this folder or nowhere */
};

/* Where the data folder of an instance is. */
struct data_claim {
    char instance[DATA_INSTANCE_MAX];
    char node_name[NODE_NAME_MAX + 1]; /* for messages after the node was revoked */
    uint32_t epoch;                    /* raised by each decision of the operator */
    node_id node;
    uint64_t folder;       /* its random id; never 0 */
    int64_t since;         /* Unix seconds */
    uint32_t app, command; /* hashes of the workload's, to recognize it under a new name */
    uint8_t state;         /* enum data_claim_state */
};

static const struct field data_claim_fields[] = {
    {FIELD(data_claim, instance), .form = TEXT_EXACT},
    {FIELD(data_claim, node.v), .min = 1},
    {FIELD(data_claim, node_name), .form = TEXT_NAME},
    {FIELD(data_claim, folder), .min = 1},
    {FIELD(data_claim, epoch)},
    {FIELD(data_claim, state), .max = DATA_KEPT},
    {FIELD(data_claim, since)},
    {FIELD(data_claim, app)},
    {FIELD(data_claim, command)},
};

/* What a node reports about its own folder of a claimed instance. */
enum data_flag {
    DATA_FLAG_NONE,
    DATA_FLAG_UNUSED,  /* it has files, and the claim names another folder */
    DATA_FLAG_MISSING, /* the claim names this node, which does not have that folder */
    DATA_FLAG_EMPTIED, /* the claimed folder had files and is empty now */
    DATA_FLAG_HELD,    /* the instance is stopped for a copy, a move or a restore */
};

struct value_data {
    uint64_t known;   /* digest of the claims that the author knows */
    uint64_t stored;  /* digest of the claims on its disk */
    uint64_t members; /* digest of the members that it knows */
    bool synced;      /* it has had the cluster's claims once: it is no new card */
    uint8_t count;
    struct {
        uint32_t instance; /* data_instance_hash, also of an app that is held */
        uint8_t flag;      /* enum data_flag */
    } flags[VALUE_DATA_FLAGS_MAX];
};

static const struct field value_data_fields[] = {
    {FIELD(value_data, known)},
    {FIELD(value_data, stored)},
    {FIELD(value_data, members)},
    {FIELD(value_data, synced)},
    {FIELD_ARRAY(value_data, flags, count), .kind = FIELD_LIST},
    {FIELD(value_data, flags[0].instance)},
    {FIELD(value_data, flags[0].flag), .min = DATA_FLAG_UNUSED, .max = DATA_FLAG_HELD},
};

/* The newest undamaged copy of each folder that the author has. */
struct value_copies {
    uint8_t count;
    struct {
        uint64_t folder;
        int64_t time; /* Unix seconds */
    } copies[VALUE_COPIES_MAX];
};

static const struct field value_copies_fields[] = {
    {FIELD_ARRAY(value_copies, copies, count), .kind = FIELD_LIST, .bare = true},
    {FIELD(value_copies, copies[0].folder)},
    {FIELD(value_copies, copies[0].time), .max = UINT32_MAX},
};

#define VALUE_CURRENT_KEY "current/" /* before the name of an instance, as is the next */
#define VALUE_FOLDER_KEY "folder/"
#define VALUE_STILL UINT32_MAX /* in place of a time at which something has ended */

/* The current copy of an instance's folder that the author has. */
struct value_current {
    uint64_t folder; /* 0: it has none */
    uint32_t epoch;  /* of the claim under which it was made */
    node_id origin;  /* the node of that claim */
    int64_t time;    /* Unix seconds: it has all that was written before */
    /* Of the names, sizes and times in the folder that was copied; 0: unknown. */
    uint64_t fingerprint;
    bool is_used; /* it has become the author's data folder, and is no copy any more */
};

static const struct field value_current_fields[] = {
    {FIELD(value_current, folder), .min = 1, .extensible = true},
    {FIELD(value_current, epoch)},
    {FIELD(value_current, origin.v)},
    {FIELD(value_current, time), .max = UINT32_MAX},
    {FIELD(value_current, fingerprint)},
    {FIELD(value_current, is_used)},
};
static const struct value_codec value_current_codec = CODEC_OF(value_current, NULL);

/* What the author has seen of its own folder of an instance with a current copy. An idle folder is
 * not copied again, so only this shows that an old copy lacks nothing. Times are Unix seconds. */
struct value_folder {
    int64_t watched_since;   /* 0: the author does not watch such a folder */
    uint32_t interval_s;     /* the longest time between two looks at it */
    uint64_t copied;         /* the fingerprint of the current copy, */
    int64_t copied_until;    /* and until when the folder had it too: a time, 0 or VALUE_STILL */
    int64_t backed_up;       /* when the last backup began, */
    int64_t backed_up_until; /* and likewise until when the folder had not changed since */
    bool stays;              /* it has failed to move for the author's drain */
};

static const struct field value_folder_fields[] = {
    {FIELD(value_folder, watched_since), .min = 1, .max = UINT32_MAX, .extensible = true},
    {FIELD(value_folder, interval_s)},
    {FIELD(value_folder, copied)},
    {FIELD(value_folder, copied_until), .max = UINT32_MAX},
    {FIELD(value_folder, backed_up), .max = UINT32_MAX},
    {FIELD(value_folder, backed_up_until), .max = UINT32_MAX},
    {FIELD(value_folder, stays)},
};
static const struct value_codec value_folder_codec = CODEC_OF(value_folder, NULL);

/* Splits "WORKLOAD.N". False: @instance has another form, and must not be used in a path. */
bool data_instance_parse(const char *instance, char workload[NODE_NAME_MAX + 1], uint32_t *replica);
bool data_instance_valid(const char *instance);

static inline uint32_t data_instance_hash(const char *instance)
{
    return (uint32_t)hash64_string(instance);
}

static inline void data_folder_format(uint64_t folder, char text[DATA_FOLDER_TEXT])
{
    node_id_format((node_id){folder}, text);
}

/* Encodes as many of @count claims as fit into @cap bytes, at least one, and sets *@taken. */
int value_claims_encode(const struct data_claim *claims, size_t count, uint8_t *out, size_t cap,
                        size_t *len, size_t *taken);
int value_claims_decode(const uint8_t *data, size_t len, struct data_claim claims[VALUE_CLAIMS_MAX],
                        size_t *count);

int value_data_encode(const struct value_data *v, uint8_t *out, size_t cap, size_t *len);
int value_data_decode(const uint8_t *data, size_t len, struct value_data *v);

int value_copies_encode(const struct value_copies *v, uint8_t *out, size_t cap, size_t *len);
int value_copies_decode(const uint8_t *data, size_t len, struct value_copies *v);

#endif
