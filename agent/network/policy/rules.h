/* The nftables rules that judge what workloads send. They seldom change, because all that a start
 * or a move changes is in the sets of sets.h. Pure. */
#ifndef COVEY_POLICY_RULES_H
#define COVEY_POLICY_RULES_H

#include "agent/network/policy/view.h"
#include "proto/base/text.h"

#define POLICY_TABLE "covey_policy"
#define POLICY_REFUSALS_MAX 1024 /* counted users and destinations, for each reason and family */
#define POLICY_REFUSAL_S 86400   /* a count is forgotten after this long without a refusal */

enum policy_reason { POLICY_PORT, POLICY_HOME, POLICY_INTERNET, POLICY_REASONS };

/* Refusals are counted in a set "refused_REASONSUFFIX" for each kind of sender, by user, address,
 * protocol and port. */
extern const char *const policy_reason_names[POLICY_REASONS];

#define POLICY_SENDERS 3
struct policy_sender {
    const char *suffix;
    uint8_t family;
    bool is_container;
};
extern const struct policy_sender policy_senders[POLICY_SENDERS];

/* Whether @desired, which may be NULL, closes or limits anything. */
bool policy_rules_are_needed(const struct desired *desired);

/* Appends a script that creates the table, or replaces its rules and keeps its elements. */
void policy_rules(const struct policy_view *view, struct text *script);

#endif
