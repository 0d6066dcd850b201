/* The certificates and keys that every node has a copy of. Nodes merge their copies in any order
 * and get the same result. Pure. */
#ifndef COVEY_CERTIFICATES_ENTRIES_H
#define COVEY_CERTIFICATES_ENTRIES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/text.h"

#define ENTRIES_MAX 1024     /* two for each Route, and as many for single hosts and old Routes */
#define ENTRY_TEXT_MAX 32000 /* bytes of .names and of .body */
#define ENTRY_ORDERS 4       /* failed orders an hour; Let's Encrypt allows five */
#define ENTRY_TIME_MAX INT64_C(253402300799) /* the end of the year 9999 */

/* These numbers are stored and sent. */
enum entry_kind {
    /* .key is the generation, .names the thumbprint of the ACME account. .body is a line with the
     * secret that both keys derive from, followed by the cluster CA's certificate. */
    ENTRY_AUTHORITY = 1,
    /* .names has the hosts, each followed by a space. .body is the chain and the key. */
    ENTRY_CERTIFICATE,
    /* The orders for the certificate with the same .key. .names has its hosts, or is "" if release
     * 0.3 wrote it. .body is the last error, or "". */
    ENTRY_ORDER,
};

/* Times are Unix seconds. */
struct entry {
    enum entry_kind kind;
    uint64_t key;
    int64_t version; /* of two entries with one kind and key, the higher one stays */
    uint64_t source; /* a hash of the issuer; of an order, of the settings that it used */
    int64_t issued;  /* by the clock of the node that got it; of an order: 0 */
    int64_t expires;
    int64_t failures;              /* orders since the last success, the running one included */
    int64_t retry;                 /* the CA has asked for no order before this time */
    int64_t started[ENTRY_ORDERS]; /* the latest of those, newest first; 0: none */
    const char *names;
    const char *body;
    int64_t from; /* a certificate is valid from then on; entries_merge reads it from .body */
};

struct entries {         /* starts as {0} */
    struct entry *items; /* sorted by kind and key; they own their texts */
    size_t count;
};

const struct entry *entries_find(const struct entries *entries, enum entry_kind kind, uint64_t key);

/* Adds a copy of @entry, unless a later version is there. Errors: ERR_NOMEM, ERR_LIMIT. */
int entries_merge(struct entries *entries, const struct entry *entry);

/* As entries_merge, with a version that is later than the present one, whatever @now is. */
int entries_replace(struct entries *entries, struct entry entry, int64_t now);

void entries_remove(struct entries *entries, size_t index);

/* The same for the same entries; 0 for none. */
uint64_t entries_digest(const struct entries *entries);

/* Appends all entries as text, which has private keys: free it with entries_wipe. */
void entries_format(const struct entries *entries, struct text *out);

/* Merges the entries of @text, which it changes; any input is safe. Of the authorities it takes
 * only that of @generation, unless that is 0. Errors: ERR_INVALID, and as entries_merge; entries
 * before the error have been merged. */
int entries_parse(struct entries *entries, char *text, uint64_t generation);

void entries_wipe(struct text *text);
void entries_free(struct entries *entries);

#endif
