/* Access policies of Routes as HAProxy configuration: users, allowed networks, rate limits and
 * certificates.
 *
 * A local program, such as a tunnel, connects to HAProxy at 127.0.0.1:PROXY_PORT_NAMES.
 * X-Forwarded-For names the client only in such requests, and in those of trusted proxies. */
#ifndef COVEY_PROXY_PLAN_ACCESS_H
#define COVEY_PROXY_PLAN_ACCESS_H

#include "agent/desired/desired.h"
#include "agent/network/certificates/leaf.h"
#include "proto/base/err.h"
#include "proto/base/text.h"

#define POLICY_RATE_TUNNEL 50  /* default requests per second of a client behind a tunnel */
#define POLICY_RATE_SECONDS 10 /* the rate window; a page load is a burst of requests */
#define POLICY_TRIES_MAX 10    /* password attempts per client and window; each costs a hash */
#define POLICY_CLIENT_MAX 256  /* open connections of a client, and as many open requests */
#define POLICY_USER_MAX 64     /* bytes of a user name */
#define POLICY_BCRYPT_MAX 10   /* bcrypt cost; hashing a password blocks all requests */
#define POLICY_SHA_MAX 100000  /* rounds of SHA-512 */

#define POLICY_KNOWN_FILE "known.map"     /* digests of the passwords that HAProxy has verified */
#define POLICY_REVOKED_FILE "revoked.acl" /* workloads whose rules a newer HAProxy has changed */

struct proxy_plan;

/* A certificate that HAProxy loads for a Route. */
struct proxy_served {
    char *pem;         /* chain and key; wiped when freed */
    struct text names; /* its filter in HAProxy's crt-list: " a.lan *.b.lan !x.b.lan" */
    bool issued;       /* it is not the Route's sealed one */
};

/* The access policy of a Route for which proxy_has_policy is true. */
struct proxy_policy {
    const struct desired_route *route;
    struct text users;           /* "    user ann password $2y$…\n" lines; wiped when freed */
    char *certificate;           /* the sealed chain and key, or NULL; wiped when freed */
    struct leaf leaf;            /* of @certificate; {0} if it cannot be read */
    struct proxy_served *served; /* see served.h */
    size_t served_count;
    uint32_t waiting;    /* bit i: host i of a Route with tls has no certificate at all */
    char thumbprint[44]; /* of the ACME account whose HTTP-01 challenges it answers, or "" */
    bool blocked;        /* a secret cannot be decrypted on this node: nobody gets in */
};

static inline bool proxy_has_policy(const struct desired_route *route)
{
    return desired_route_restricts(route) || desired_route_has_tls(route) || route->rate > 0;
}

/* Parses htpasswd lines such as "ann:$2y$05$…"; any input is safe. Appends the users that HAProxy
 * can verify to policy->users. ERR_INVALID names the first other line, never its hash. The last
 * line of a user counts. */
int proxy_policy_add_users(struct proxy_policy *policy, const char *lines, struct err *err);

void proxy_policies_free(struct proxy_policy *policies, size_t count); /* NULL is allowed */

/* Appends the userlist sections, which must precede the frontends. */
void proxy_policies_put_userlists(const struct proxy_policy *policies, size_t count,
                                  struct text *out);
/* Appends the ACL "proxy": whether the sender is one of the trusted proxies. */
void proxy_policies_put_proxies(const struct proxy_plan *plan, struct text *out);
/* Whether HAProxy has a certificate to serve. */
bool proxy_policies_have_certificate(const struct proxy_plan *plan);
/* Appends the rules that put the client's address in txn.client. The host name frontend has defined
 * the ACLs "local" and "proxy". */
void proxy_policies_put_client(struct text *out);
/* Appends the access rules of that frontend, after those of hosts.h and strangers.h. They put the
 * client's scheme in X-Forwarded-Proto. */
void proxy_policies_put_rules(const struct proxy_plan *plan, struct text *out);
/* Appends the access rules of a frontend for ports. */
void proxy_policies_put_port_rules(struct text *out);
/* Appends the rules that ask for a sign-in and tell the workload the user's name. A client's X-User
 * is gone by then. */
void proxy_policies_put_user_header(const struct proxy_plan *plan, struct text *out);

/* Appends a line for each workload of @plan, with a digest of who may use it. */
void proxy_policies_put_summary(const struct proxy_plan *plan, struct text *out);
/* Whether a workload of the summary @before is restricted in @now, and differently. Appends to
 * @commands, unless it is NULL, the runtime commands that add each to POLICY_REVOKED_FILE. */
bool proxy_policies_revoke(const char *before, const char *now, struct text *commands);

/* Appends the stick tables that all the access rules use. */
void proxy_policies_put_tables(struct text *out);

#endif
