/* Generates HAProxy's configuration. File names in it are relative to its own folder, so it is the
 * same on every node, except for which replicas are local. */
#ifndef COVEY_DOOR_PLAN_CONFIG_H
#define COVEY_DOOR_PLAN_CONFIG_H

#include "agent/network/door/plan/plan.h"
#include "agent/network/door/plan/slots.h"
#include "proto/base/text.h"

/* HAProxy's ports on 127.0.0.1. The nftables rules of rules.h redirect packets to them. */
#define DOOR_PORT_NAMES 15000 /* local programs, such as a tunnel, may connect directly */
#define DOOR_PORT_TCP 15001
#define DOOR_PORT_HTTP 15002
#define DOOR_PORT_TLS 15003
#define DOOR_PORT_DETECT 15004

#define DOOR_KEEPALIVE_S 5 /* idle time before a connection to a replica is probed */

#define DOOR_RETIRED_S                                                                             \
    65 /* how long a replaced HAProxy takes requests: more than keep-alive lasts */

#define DOOR_CONNECTIONS_MAX 1000
#define DOOR_LOCAL_CONNECTIONS_MAX 640 /* of a tunnel, which carries many clients */

/* The frontend of the stable addresses has connections of its own. Otherwise visitors could take
 * all of them, and their requests would wait for calls that cannot begin. */
#define DOOR_STABLE_FRONTEND "stable"
#define DOOR_STABLE_CONNECTIONS_MAX 800
#define DOOR_SERVICE_CONNECTIONS_MAX 400 /* to one stable address; further ones wait */

#define DOOR_LEAVING_FILE "leaving.acl" /* addresses that are being handed to another node */

enum door_file {
    DOOR_FILE_CONFIG,     /* "haproxy.cfg" */
    DOOR_FILE_LISTENERS,  /* maps an address and port to a service */
    DOOR_FILE_NAMES,      /* maps a host name and path to a service */
    DOOR_FILE_STRICT,     /* DOOR_STRICT_FILE */
    DOOR_FILE_SIGN_IN,    /* DOOR_SIGN_IN_FILE */
    DOOR_FILE_UNANSWERED, /* DOOR_UNANSWERED_FILE */
    DOOR_FILE_TLS,        /* lists the certificate files */
    DOOR_FILE_STATE,      /* DOOR_STATE_FILE */
    DOOR_FILE_LEAVING,    /* DOOR_LEAVING_FILE, written empty */
    DOOR_FILE_KNOWN,      /* POLICY_KNOWN_FILE, written empty */
    DOOR_FILE_REVOKED,    /* POLICY_REVOKED_FILE, written empty */
    DOOR_FILE_ACCESS,     /* for agentd: see door_policies_put_summary */
    DOOR_FILE_UNKNOWN,    /* the page for names that do not exist */
    DOOR_FILES
};

struct door_certificate {          /* written to its own file */
    char name[NODE_NAME_MAX + 16]; /* "shop.pem", then "shop.1.pem": named after the Route */
    char *text;                    /* wiped when freed */
    struct text hosts;             /* the Route's host names, each followed by a space */
    struct text filter;            /* the names that it is served for, each after a space */
    bool issued;                   /* by the cluster, which watches its expiry itself */
};

struct door_config {
    struct text files[DOOR_FILES];
    uint64_t structure; /* hash of all but the slot assignments; a change needs a reload */
    struct door_certificate *certificates;
    size_t certificate_count;
};

const char *door_file_name(enum door_file file);

/* Appends its line of DOOR_FILE_TLS. */
void door_certificate_put_line(const struct door_certificate *certificate, struct text *out);

/* @slots must have been made from @plan. Errors: ERR_NOMEM. */
int door_config_make(const struct door_plan *plan, const struct door_slots *slots,
                     struct door_config *config);
void door_config_free(struct door_config *config);

#endif
