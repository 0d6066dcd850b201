/* The connected stores. Each is a file stores/NAME.json of the cluster's repository, so every Pi
 * has the same apps, and needs no internet to list them. It has the "name", the "url" and the
 * "commit" of the store, and its "apps" (entry.h). This is a stored format. */
#ifndef COVEY_AGENTCTL_APPS_STORE_OS_STORE_H
#define COVEY_AGENTCTL_APPS_STORE_OS_STORE_H

#include "proto/base/text.h"
#include "tools/agentctl/lib/agentctl.h"

#define STORE_APPS_MAX 2000
#define STORE_FILE_MAX                                                                             \
    ((size_t)800 << 10) /* bytes. With its escapes, it must fit in one request                     \
                         */
#define STORE_FETCH_S 600

/* ---- os_store.c ---- */

/* Sets *@stores, which the caller releases, to an array of those in the branch. Errors:
 * ERR_CORRUPT, and those of apps_find_readable_repository and of Git. */
int store_read_all(const struct context *context, json_t **stores, struct err *err);

/* Finds "APP" or "STORE/APP". Both results are borrowed. Errors: ERR_NOTFOUND, ERR_CONFLICT
 * (several stores have it). */
int store_find_app(const json_t *stores, const char *name, const json_t **store,
                   const json_t **entry, struct err *err);

/* The text of its file, with one line for each app. */
void store_write(const json_t *store, struct text *file);

/* ---- os_fetch.c ---- */

/* Adds the "commit" and the "apps" to @store, from the repository at its "url". @left_out gets a
 * line for each file that is not usable. Errors: ERR_NOTFOUND (it has no app), ERR_LIMIT, and those
 * of Git. */
int store_fetch(json_t *store, struct text *left_out, struct err *err);

/* ---- install.c: each returns the exit status ---- */

/* Installs or updates the app @name of one of the @stores. @words are KEY=VALUE, and end with NULL.
 */
int store_install(const struct context *context, const json_t *stores, const char *name,
                  char **words);
/* Prints what the store says of it, and the Compose file that it would get. */
int store_show(const struct context *context, const json_t *stores, const char *name);

#endif
