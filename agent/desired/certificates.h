/* spec.certificates of cluster.yaml: how the cluster gets the certificates of Routes. */
#ifndef COVEY_DESIRED_CERTIFICATES_H
#define COVEY_DESIRED_CERTIFICATES_H

#include "agent/desired/desired.h"

/* The name constraints of the cluster CA. No public site can have such a name (RFC 6761, 6762 and
 * 8375; ICANN reserves or refuses to delegate "internal", "home" and "corp"; "lan" is the custom of
 * routers). A CA keeps the list that it was created with, so a name can never be added here. */
#define DESIRED_PRIVATE_DOMAINS "local", "lan", "home", "home.arpa", "internal", "corp", "test"
#define DESIRED_PRIVATE_TEXT ".local, .lan, .home, .home.arpa, .internal, .corp or .test"

#define DESIRED_LIFETIME_S (365 * 86400) /* Apple accepts at most 825 days from a private CA */
#define DESIRED_ACME_SERVER "https://acme-v02.api.letsencrypt.org/directory"

struct desired_acme_dns {
    const char *provider;
    const char *secret;           /* its values become lego's environment; may be NULL */
    const char *const *resolvers; /* NULL-terminated, or NULL */
    bool skip_propagation_check;
};

struct desired_acme {
    const char *email;
    const char *server;                 /* NULL: DESIRED_ACME_SERVER */
    const char *server_ca;              /* PEM; NULL: the system's CAs */
    const struct desired_acme_dns *dns; /* NULL: the challenge is HTTP-01 */
};

struct desired_certificates {
    uint32_t generation; /* of the cluster CA and the ACME account */
    uint32_t lifetime_s; /* of the cluster CA's certificates */
    const struct desired_acme *acme;
};

static inline struct desired_certificates desired_certificates(const struct desired *desired)
{
    if (desired->certificates != NULL)
        return *desired->certificates;
    return (struct desired_certificates){.generation = 1, .lifetime_s = DESIRED_LIFETIME_S};
}

bool desired_is_private_host(const char *host); /* it ends in one of DESIRED_PRIVATE_DOMAINS */

/* Of all these settings, and of the DNS provider's secret. */
uint64_t desired_certificates_hash(const struct desired *desired);

#endif
