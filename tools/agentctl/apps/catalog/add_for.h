/* agentctl add ENTRY... --for APP. */
#ifndef COVEY_AGENTCTL_CATALOG_ADD_FOR_H
#define COVEY_AGENTCTL_CATALOG_ADD_FOR_H

#include "tools/agentctl/apps/catalog/addition.h"

/* Adds the entries in .named unless they are there, links @app to them, and delivers that. Returns
 * the exit status. */
int add_for_app(struct addition *a, const char *app, bool is_in_clone);

/* If @name could be one app's own server, such as redis-shop, makes it an entry of @catalog. */
int add_for_load_server(struct catalog *catalog, const char *name, struct err *err);

/* The names of the entries that the commit @before has, and that this release would write
 * differently. @desired is that commit. The caller releases the array. */
json_t *add_list_outdated(const struct context *context, json_t *before, struct desired *desired);

#endif
