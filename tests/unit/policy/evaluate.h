/* Runs a packet through the script of policy_rules, as nftables would. A rule that it does not
 * understand fails the test. lab.policy gives the same script to a kernel. */
#ifndef COVEY_TESTS_UNIT_POLICY_EVALUATE_H
#define COVEY_TESTS_UNIT_POLICY_EVALUATE_H

#include "agent/network/policy/sets.h"

struct packet { /* the first one of a connection */
    uint32_t uid;
    struct addr to;
    bool udp;
    bool is_local, is_broadcast; /* what the routing table says of @to */
    bool from_loopback;
};

bool evaluate_passes(const char *script, const struct policy_elements *elements,
                     const struct packet *packet);

#endif
