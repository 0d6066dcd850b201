/* Generates HAProxy's configuration. File names in it are relative to its own folder, so it is the
 * same on every node, except for which replicas are local. */
#ifndef COVEY_PROXY_PLAN_CONFIG_H
#define COVEY_PROXY_PLAN_CONFIG_H

#include "agent/network/proxy/plan/plan.h"
#include "agent/network/proxy/plan/slots.h"
#include "agent/network/proxy/plan/strangers.h"
#include "proto/base/text.h"

/* HAProxy's ports on 127.0.0.1. The nftables rules of rules.h redirect packets to them. */
/* The rules lead containers to this address, and all other clients to 127.0.0.1. */
#define PROXY_CONTAINERS_ADDRESS "127.0.0.2"
#define PROXY_PORT_NAMES 15000 /* local programs, such as a tunnel, may connect directly */
#define PROXY_PORT_TCP 15001
#define PROXY_PORT_HTTP 15002
#define PROXY_PORT_TLS                                                                             \
    15003 /* the rules send those who connect directly to the port of tunnels                      \
           */
#define PROXY_PORT_DETECT 15004
#define PROXY_PORT_INTERNET_TLS 15006 /* 15005 is STABLE_ADDRESS_PORT */
#define PROXY_PORT_TUNNEL_TLS 15007

#define PROXY_KEEPALIVE_S 5 /* idle time before a connection to a replica is probed */

#define PROXY_RETIRED_S                                                                            \
    65 /* how long a replaced HAProxy takes requests: more than keep-alive lasts */

#define PROXY_CONNECTIONS_MAX 1000
#define PROXY_LOCAL_CONNECTIONS_MAX 640 /* of a tunnel, which carries many clients */

/* The frontend of the stable addresses has connections of its own. Otherwise visitors could take
 * all of them, and their requests would wait for calls that cannot begin. */
#define PROXY_STABLE_FRONTEND "stable"
#define PROXY_STABLE_CONNECTIONS_MAX 800
#define PROXY_SERVICE_CONNECTIONS_MAX 400 /* to one stable address; further ones wait */

#define PROXY_LEAVING_FILE "leaving.acl" /* addresses that are being handed to another node */

enum proxy_file {
    PROXY_FILE_CONFIG,     /* "haproxy.cfg" */
    PROXY_FILE_LISTENERS,  /* maps an address and port to a service */
    PROXY_FILE_NAMES,      /* maps a host name and path to a service */
    PROXY_FILE_STRICT,     /* PROXY_STRICT_FILE */
    PROXY_FILE_SIGN_IN,    /* PROXY_SIGN_IN_FILE */
    PROXY_FILE_UNANSWERED, /* PROXY_UNANSWERED_FILE */
    PROXY_FILE_PUBLIC,     /* PROXY_PUBLIC_FILE */
    PROXY_FILE_TUNNEL,     /* PROXY_TUNNEL_FILE */
    PROXY_FILE_TLS,        /* lists the certificate files; one for each enum proxy_audience */
    PROXY_FILE_INTERNET_TLS,
    PROXY_FILE_TUNNEL_TLS,
    PROXY_FILE_STATE,   /* PROXY_STATE_FILE */
    PROXY_FILE_LEAVING, /* PROXY_LEAVING_FILE, written empty */
    PROXY_FILE_KNOWN,   /* POLICY_KNOWN_FILE, written empty */
    PROXY_FILE_REVOKED, /* POLICY_REVOKED_FILE, written empty */
    PROXY_FILE_ACCESS,  /* for agentd: see proxy_policies_put_summary */
    PROXY_FILE_UNKNOWN, /* the page for names that do not exist */
    PROXY_FILES
};

struct proxy_certificate {                /* written to its own file */
    char name[NODE_NAME_MAX + 16];        /* "shop.pem", then "shop.1.pem": named after the Route */
    char *text;                           /* wiped when freed */
    struct text hosts;                    /* the Route's host names, each followed by a space */
    struct text filters[PROXY_AUDIENCES]; /* the names that it is served for, each after a space */
    bool issued;                          /* by the cluster, which watches its expiry itself */
};

struct proxy_config {
    struct text files[PROXY_FILES];
    uint64_t structure; /* hash of all but the slot assignments; a change needs a reload */
    struct proxy_certificate *certificates;
    size_t certificate_count;
};

const char *proxy_file_name(enum proxy_file file);

/* Appends its line of that audience's list of certificates, if it has one. */
void proxy_certificate_put_line(const struct proxy_certificate *certificate,
                                enum proxy_audience audience, struct text *out);

/* @slots must have been made from @plan. Errors: ERR_NOMEM. */
int proxy_config_make(const struct proxy_plan *plan, const struct proxy_slots *slots,
                      struct proxy_config *config);
void proxy_config_free(struct proxy_config *config);

#endif
