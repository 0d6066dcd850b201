/* Reads and changes the sets of an nftables table of the family inet, by netlink. That takes
 * microseconds, while nft takes many milliseconds. Each @netlink is of NETLINK_NETFILTER. */
#ifndef COVEY_NET_OS_SETS_H
#define COVEY_NET_OS_SETS_H

#include "agent/network/net/os_mnl.h"
#include "proto/base/text.h"

#define OS_SETS_KEY_MAX 32 /* bytes */

/* One transaction. It starts as {0}, with the first two members set. */
struct os_sets_batch {
    struct os_mnl *netlink;
    const char *table;
    struct text bytes;
    uint32_t messages;
    size_t message_at, list_at; /* where the last message and its list of elements begin */
    const char *set;            /* of that list; NULL: it has none */
    bool adds;
};

/* Adds or deletes an element. In a concatenated @key, each part is padded to four bytes. */
void os_sets_change(struct os_sets_batch *batch, const char *set, bool adds, const void *key,
                    size_t size);
void os_sets_add_to_map(struct os_sets_batch *batch, const char *map, const void *key, size_t size,
                        const void *value, size_t value_size);
void os_sets_flush(struct os_sets_batch *batch, const char *set);
void os_sets_delete_table(struct os_sets_batch *batch);

/* Applies all changes or none, and frees @batch. Errors: those of os_mnl_code. */
int os_sets_commit(struct os_sets_batch *batch, struct err *err);

struct os_sets_element {
    uint8_t key[OS_SETS_KEY_MAX];
    uint8_t value[OS_SETS_KEY_MAX]; /* in a map */
    uint64_t packets;               /* of its counter; 0: it has none */
    uint64_t left_ms;               /* until it expires; 0: it never does */
};

typedef void os_sets_visitor(void *context, const struct os_sets_element *element);

/* Errors: those of os_mnl_code, with ERR_NOTFOUND if there is no such set. */
int os_sets_read(struct os_mnl *netlink, const char *table, const char *set, os_sets_visitor *visit,
                 void *context, struct err *err);

/* Returns the number of rules in @table, or -1 if the kernel cannot say. */
int os_sets_count_rules(struct os_mnl *netlink, const char *table);

#endif
