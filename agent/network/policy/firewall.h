/* Decides from the counts of containers.h whether another firewall cuts containers off. Pure. */
#ifndef COVEY_POLICY_FIREWALL_H
#define COVEY_POLICY_FIREWALL_H

#include "agent/network/policy/containers.h"
#include "proto/base/mono.h"

#define FIREWALL_TEST_MS 5000
/* A way on which nothing is sent any more counts as blocked for this long. */
#define FIREWALL_MEMORY_MS 600000

struct firewall_count {
    uint64_t entered, passed;
};

struct firewall { /* starts as {0} */
    bool has_counts;
    struct firewall_count counts[POLICY_WAYS];
    mono_t blocked_until[POLICY_WAYS];
};

/* Takes the present @counts. Returns what the firewall drops, as a sentence; NULL: nothing. */
const char *firewall_judge(struct firewall *firewall, mono_t now,
                           const struct firewall_count counts[POLICY_WAYS]);

#endif
