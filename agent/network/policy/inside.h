/* What rules.c and containers.c write alike. */
#ifndef COVEY_POLICY_INSIDE_H
#define COVEY_POLICY_INSIDE_H

#include "agent/network/policy/rules.h"
#include "agent/network/policy/sets.h"
#include "agent/sys/namespaces/id_block.h"

#define TABLE "inet " POLICY_TABLE
#define RULE "add rule " TABLE " "
#define PORT "meta l4proto . th dport"
#define HAS_PORT "meta l4proto { tcp, udp }"
#define SUBNET "& 255.255.255.0" /* of the address of a container */
/* An image is in the sets with the first id of its block. */
#define BLOCK "meta skuid & " ID_BLOCK_MASK

#endif
