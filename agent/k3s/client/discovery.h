/* The kinds that the API server serves, from its discovery documents. Pure. */
#ifndef COVEY_K3S_CLIENT_DISCOVERY_H
#define COVEY_K3S_CLIENT_DISCOVERY_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/err.h"

#define KIND_PATH_MAX 2048 /* bytes of a request's path with its query */

struct kind { /* the API server limits a group to 253 bytes, and the other names to 63 */
    char group[254], version[64], name[64]; /* "apps", "v1", "Deployment" */
    char plural[64];                        /* "deployments" */
    bool namespaced;                        /* its objects live in namespaces */
};

extern const struct kind kind_pods, kind_secrets, kind_claims;

struct kinds {
    struct kind *list;
    size_t count, capacity;
};

/* Adds the kinds of an APIGroupDiscoveryList. Errors: ERR_NOMEM. */
int kinds_add(struct kinds *kinds, const json_t *discovery, struct err *err);
void kinds_free(struct kinds *kinds);

/* Returns NULL if the server does not serve the kind in @api_version. */
const struct kind *kinds_find(const struct kinds *kinds, const char *api_version, const char *name);

/* Returns the kind in the server's preferred version, or NULL. */
const struct kind *kinds_served(const struct kinds *kinds, const char *group, const char *name);

/* Writes a hint for an error message ("; this cluster knows it in apps/v1"), or "" if the server
 * has the kind in no version. */
void kinds_hint(const struct kinds *kinds, const char *name, char *text, size_t size);

/* Formats a request path such as "/apis/apps/v1/namespaces/web/deployments/api?fieldManager=…".
 * @ns, @name and @query may be "". */
void kind_path(const struct kind *kind, const char *ns, const char *name, const char *query,
               char *path, size_t size);

#endif
