/* Reads the dates and names of a certificate, so that agentd can choose among certificates without
 * a TLS library. It verifies nothing. Pure. */
#ifndef COVEY_CERTIFICATES_LEAF_H
#define COVEY_CERTIFICATES_LEAF_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/text.h"

struct leaf {
    int64_t from, expires; /* Unix seconds */
};

/* Reads the first certificate in @pem; any input is safe. Appends its host names to @names, unless
 * that is NULL: in lower case, each followed by a space. False: there is no certificate. */
bool leaf_read(const char *pem, struct leaf *leaf, struct text *names);

/* Whether one of @names, each followed by a space, is @host or a wildcard for it. A wildcard stands
 * for one label (RFC 9525, section 6.3). */
bool leaf_covers(const char *names, const char *host);

#endif
