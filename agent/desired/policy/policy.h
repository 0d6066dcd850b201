/* Network policies: which app may connect to which workload (docs/reference/isolation.md). Pure. */
#ifndef COVEY_DESIRED_POLICY_H
#define COVEY_DESIRED_POLICY_H

#include "agent/desired/kinds.h"

#define POLICY_APPS_MAX 64   /* entries of ingress.from, and of egress.to */
#define POLICY_BLOCKS_MAX 16 /* entries of egress.ipBlocks */
#define POLICY_EVERY_APP "*"

enum policy_default { POLICY_DEFAULT_OPEN, POLICY_DEFAULT_ISOLATED };

struct kind_ingress {
    const char *const *from;
};

struct kind_egress {
    const char *const *to, *const *ip_blocks;
    bool home_network, internet, except_build, tunnel;
};

struct kind_network_policy {
    const struct kind_ingress *ingress;
    const struct kind_egress *egress;
};

extern const struct schema_table kind_network_policy_table;

/* What the owner's manifests let one app connect to. */
struct desired_links {
    const char *const *workloads; /* of other apps; NULL-terminated */
    bool to_all;
    bool is_tunnel;  /* it may use the reverse proxy's local ports, and so name the client */
    bool is_stopped; /* by the setting that agentctl start removes */
    bool is_pushed;  /* Covey has derived its manifest from source, so its commands link nothing */
    bool is_of_0_4;  /* that release did, and an edit keeps the manifest from following the app */
};

/* Why a workload's ports are closed to other apps. */
enum policy_closure {
    POLICY_NOT_CLOSED,
    POLICY_CLOSED_BY_ROUTE, /* and by nothing else */
    POLICY_CLOSED_BY_DEFAULT,
    POLICY_CLOSED_BY_INGRESS,
};

bool policy_isolates(const struct desired *desired);
enum policy_closure policy_closure(const struct desired *desired, const struct desired_workload *w);

/* Whether the app of @caller may connect to @target although that is closed. */
bool policy_grants(const struct desired_workload *caller, const struct desired_workload *target);

/* A server counts as a database if its backups are dumps. @server may be NULL. */
bool policy_is_database(const struct desired_workload *server);

/* The first database that the app of @w is linked to, or NULL. */
const struct desired_workload *policy_linked_database(const struct desired *desired,
                                                      const struct desired_workload *w);

const struct kind_ingress *policy_ingress(const struct desired_workload *w); /* NULL: it has none */
const struct kind_egress *policy_egress(const struct desired_workload *w);   /* or the defaults */
bool policy_limits_egress(const struct desired_workload *w);

/* Whether no rule applies to @user, which may be NULL: agentd runs as root, HAProxy as nobody. */
bool policy_exempts(const char *user);

#endif
