/* The links that sign in to the page, and the devices that have used one. Every node has a copy.
 * Copies merge in any order with the same result, and an entry that has ended stays so. Only hashes
 * of the secrets are kept. docs/design/page.md has the reasons. Pure. */
#ifndef COVEY_DAEMON_API_PAGE_DEVICES_H
#define COVEY_DAEMON_API_PAGE_DEVICES_H

#include <jansson.h>

#include "proto/base/access_key.h"
#include "proto/base/err.h"
#include "proto/keys/hmac.h"

/* One more replaces the oldest. Together they fit into one request to another node. */
#define DEVICE_SIGN_INS_MAX 64 /* with those that have ended */
#define DEVICE_LINKS_MAX 16

#define DEVICE_LINK_MINUTES 10
#define DEVICE_DAYS 365
#define DEVICE_ID_LENGTH 8
#define DEVICE_NAME_MAX 40 /* bytes */
#define DEVICE_KEYS_MAX 16
#define DEVICE_KEY_LENGTH 12

/* An entry passes through them in this order. These numbers are stored and sent. */
enum device_state { DEVICE_LINK = 1, DEVICE_SIGNED_IN, DEVICE_ENDED };

struct device {
    char id[DEVICE_ID_LENGTH + 1];
    enum device_state state;
    int64_t created;             /* Unix seconds, of the link */
    char hash[HMAC_SHA256_TEXT]; /* of the link's code, and then of the device's cookie */
    char name[DEVICE_NAME_MAX + 1];
    struct access_key rights;
    /* The ssh keys of which one has printed the link, each as devices_name_key writes it. */
    char keys[DEVICE_KEYS_MAX * DEVICE_KEY_LENGTH + 1];
    unsigned listed; /* bit i: this node has had key i in its authorized_keys. It is not sent */
};

struct devices {          /* starts as {0} */
    struct device *items; /* the newest first */
    size_t count;
};

/* Adds @entry, or moves the entry with its id on. *@is_changed is only ever set. Errors: ERR_NOMEM.
 */
int devices_merge(struct devices *devices, const struct device *entry, bool *is_changed);

/* The entry in @state with that @hash, unless it has expired at @now. NULL: there is none. */
struct device *devices_find(const struct devices *devices, enum device_state state,
                            const char *hash, int64_t now);
bool device_is_valid(const struct device *device, int64_t now); /* it has not ended or expired */

/* Turns a link into a device. Its entry may move. */
void devices_sign_in(struct devices *devices, struct device *link, const char *hash,
                     const char *name);

/* Ends the entry @id, or with NULL all, and returns how many had not ended yet. */
size_t devices_end(struct devices *devices, const char *id);

/* Whether @name can stand as a commit's author, and in one line of an event. */
bool devices_accept_name(const char *name);

/* Identifies a line of authorized_keys, and so a key together with its rights. */
void devices_name_key(const char *line, size_t length, char name[DEVICE_KEY_LENGTH + 1]);

/* Takes the text of this node's authorized_keys, and ends each entry with a key that has left it.
 * Returns how many. *@is_changed is only ever set. */
size_t devices_follow_keys(struct devices *devices, const char *authorized_keys, bool *is_changed);

/* An array. @is_for_disk adds what only this node knows. NULL: out of memory. */
json_t *devices_encode(const struct devices *devices, bool is_for_disk);

/* Merges such an array; any input is safe. Errors: ERR_INVALID, ERR_NOMEM; the entries before the
 * error have been merged. */
int devices_decode(struct devices *devices, const json_t *list, bool is_from_disk,
                   bool *is_changed);

void devices_free(struct devices *devices);

#endif
