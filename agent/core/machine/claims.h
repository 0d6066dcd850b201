/* The table of data claims, one for each instance. Merging is commutative and idempotent, so all
 * nodes reach the same table in whatever order they hear of the claims. Pure. */
#ifndef COVEY_CORE_CLAIMS_H
#define COVEY_CORE_CLAIMS_H

#include "agent/desired/desired.h"
#include "proto/base/text.h"
#include "proto/record/value_data.h"
#include "proto/wire/debian.h"

#define CLAIMS_LIVE_MAX DESIRED_KEPT_MAX /* no claim is made while the cluster has this many */
#define CLAIMS_NOTED_MAX 128   /* nor one of state DATA_NOTED, which leaves room for kept ones */
#define CLAIMS_RELEASED_MAX 64 /* tombstones; the oldest is dropped */
#define CLAIMS_MAX 1536        /* in the table: both sides of a partition may have made claims */
#define CLAIMS_FILE_MAX 393216 /* bytes of an encoded table */

struct claims {               /* {0} is empty */
    struct data_claim *items; /* sorted by instance; malloc */
    size_t count;
};

/* A data folder on this node. All zero but .instance: there is none. */
struct data_folder {
    char instance[DATA_INSTANCE_MAX];
    uint64_t id;          /* 0: it has no identity yet */
    bool exists;          /* the directory does; the identity is stored elsewhere */
    bool has_files;       /* at any depth; directories, sockets and pipes do not count */
    bool is_empty;        /* it has no entry at all */
    bool was_used;        /* it has had files under this identity, and may not be empty */
    bool is_sole;         /* no other node can take over from a copy of it (core/data/replaced.h) */
    struct debian system; /* by its DEBIAN_FILE */
    /* Only in the report of a change that has set a folder aside: that one's name; else 0. */
    int64_t aside_time;
    bool is_before_start; /* only in the report of the last look before a process starts */
};

/* Whether an instance may start on @folder as the folder @id, and if not, why. A folder with files
 * and without an identity is accepted: its identity is written after the claim. */
enum data_flag data_folder_check(const struct data_folder *folder, uint64_t id);

/* Whether @a wins over @b, a claim for the same instance. The order is total. */
bool claims_is_newer(const struct data_claim *a, const struct data_claim *b);

/* Takes @claim in. Pointers into the table are invalid afterwards. Errors: ERR_EXISTS (it is not
 * newer than what is known), ERR_FULL, ERR_NOMEM. */
int claims_merge(struct claims *claims, const struct data_claim *claim);

/* Merges the claims of one record. Errors: ERR_EXISTS (none was taken), ERR_INVALID, ERR_NOMEM. */
int claims_merge_page(struct claims *claims, const uint8_t *page, size_t len);

const struct data_claim *claims_find(const struct claims *claims, const char *instance); /* NULL */
size_t claims_count_live(const struct claims *claims); /* all but the tombstones */
uint64_t claims_digest(const struct claims *claims);   /* equal for equal tables */

/* The file on a node's disk: the table, whether it is synced (struct value_data) and a checksum.
 * Encoding appends to @file, which remembers a failure. Decoding merges into @claims; its errors
 * are ERR_CORRUPT and ERR_NOMEM. */
void claims_encode(const struct claims *claims, bool synced, struct text *file);
int claims_decode(const void *file, size_t size, struct claims *claims, bool *synced);

void claims_free(struct claims *claims); /* leaves {0} */

#endif
