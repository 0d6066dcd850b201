/* The part of agentctl describe about a workload's network policy. */
#ifndef COVEY_AGENTCTL_INSPECT_DESCRIBE_POLICY_H
#define COVEY_AGENTCTL_INSPECT_DESCRIBE_POLICY_H

#include "tools/agentctl/lib/agentctl.h"

/* Adds "networkPolicy" to the Description @document, if it is of a workload that has one. */
int describe_add_policy(const struct context *context, json_t *document, struct err *err);
void describe_print_policy(const struct context *context, const json_t *document);

#endif
