/* The kernel's copy of the network rules. It outlives agentd. */
#ifndef COVEY_POLICY_OS_TABLE_H
#define COVEY_POLICY_OS_TABLE_H

#include "agent/network/net/os_mnl.h"
#include "agent/network/policy/firewall.h"
#include "agent/network/policy/rules.h"
#include "agent/network/policy/sets.h"

struct policy_table { /* starts as {0} */
    struct os_mnl netlink;
    bool is_known;   /* the rest is what the kernel has; clear this when that may have changed */
    int rule_count;  /* 0: there is no table */
    uint32_t script; /* the hash of the script that made the rules */
    struct policy_elements elements;
    struct text networks[2]; /* for policy_view */
};

/* Reads the table and the node's networks, unless they are known. */
int os_table_load(struct policy_table *table, struct err *err);

/* After os_table_load. Only a change of the rules runs nft. */
int os_table_apply(struct policy_table *table, struct policy_view *view, struct err *err);
int os_table_remove(struct policy_table *table, struct err *err);

int os_table_read_counts(struct policy_table *table, struct firewall_count counts[POLICY_WAYS],
                         struct err *err);

struct policy_refusal {
    enum policy_reason reason;
    uint32_t uid;
    struct addr to;
    bool udp;
    bool is_local; /* @to is an address of this node */
    uint64_t count;
    int64_t age_s; /* of the last one */
};

typedef void policy_refusal_visitor(void *context, const struct policy_refusal *refusal);
int os_table_read_refusals(struct policy_table *table, policy_refusal_visitor *visit, void *context,
                           struct err *err);

void os_table_close(struct policy_table *table); /* the rules stay */

#endif
