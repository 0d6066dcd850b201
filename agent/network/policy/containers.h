/* The part of the network rules that leads packets to and from the networks of containers
 * (docs/design/container-networks.md). Pure. */
#ifndef COVEY_POLICY_CONTAINERS_H
#define COVEY_POLICY_CONTAINERS_H

#include "agent/network/policy/view.h"
#include "proto/base/text.h"

/* Test packets go from a container to this UDP port: at a loopback address of the Pi, as its links
 * do, and at an address for documentation (RFC 5737). The rules drop them after all other firewalls
 * have seen them. */
#define POLICY_TEST_LOOPBACK "127.255.255.254"
#define POLICY_TEST_ADDRESS "192.0.2.254"
#define POLICY_TEST_PORT 9

/* The ways on which another firewall can drop packets. The set "entered_NAME" counts them before
 * it, and "passed_NAME" after it. */
enum policy_way { POLICY_TO_PI, POLICY_OUTWARD, POLICY_INWARD, POLICY_WAYS };
extern const char *const policy_way_names[POLICY_WAYS];

/* These append rules that use the sets and chains of policy_rules. */
void policy_put_containers(const struct policy_view *view, struct text *script);
/* The next two come before the other rules of the chain "judge". The first lets a container in the
 * Pi's network reach those of its app, and the second is for those that Covey 0.7 has started. */
void policy_put_host_containers(const struct policy_view *view, struct text *script);
void policy_put_shared_containers(const struct policy_view *view, struct text *script);

#endif
