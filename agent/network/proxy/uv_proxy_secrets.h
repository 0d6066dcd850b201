/* Decrypts the secrets of Routes for the reverse proxy. */
#ifndef COVEY_PROXY_UV_PROXY_SECRETS_H
#define COVEY_PROXY_UV_PROXY_SECRETS_H

#include "agent/network/certificates/entries.h"
#include "agent/network/proxy/plan/access.h"
#include "agent/runtime/self.h"

struct policies {
    struct proxy_policy *list; /* NULL until first loaded */
    size_t count;
    char commit[COMMIT_TEXT]; /* the commit that they were loaded from */
    uint64_t digest;          /* of the Routes and secrets that they were loaded from */
    uint64_t validity;        /* proxy_served_digest when the certificates were chosen */
    struct err err;           /* the first problem, or ERR_NONE */
};

/* Loads the policies of @desired, unless they are already loaded. A secret that cannot be
 * decrypted blocks its Route and is reported in policies->err. Errors: ERR_NOMEM. */
int policies_load(struct policies *policies, const struct self *self, const struct desired *desired,
                  const struct entries *entries, uint64_t entries_digest);

/* Whether a certificate has become valid or has expired since they were loaded. */
bool policies_are_outdated(const struct policies *policies, const struct entries *entries);

void policies_free(struct policies *policies);

#endif
