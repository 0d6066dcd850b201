/* A link gives an app a login of its own to a server of the catalogue
 * (docs/reference/databases.md). It is made of ordinary files: a sealed password and a file that
 * refers to it in the server's folder, and a variable of the app. The entry's key "link" says the
 * rest. Pure. */
#ifndef COVEY_AGENTCTL_CATALOG_LINK_H
#define COVEY_AGENTCTL_CATALOG_LINK_H

#include <jansson.h>

#include "agent/desired/desired.h"
#include "tools/agentctl/apps/catalog/catalog.h"

struct app_link {
    const struct tree_node *spec; /* the entry's "link" */
    const char *entry, *app;
    const char *scheme;             /* that the owner has chosen for the URL, or NULL */
    bool has_own_server;            /* which no other app uses; there is no .file then */
    char shared[NODE_NAME_MAX + 1]; /* the server's database that it uses without a link, or "" */
    char server[NODE_NAME_MAX + 1]; /* the name of its app and of its workload */
    char secret[NODE_NAME_MAX + 1];
    char password[NODE_NAME_MAX + 32]; /* the reference to it */
    char file[DESIRED_PATH_MAX];
};

/* A commit, and changes to it. */
struct link_repository {
    json_t *before;          /* the answer to GET /v1/files */
    struct desired *desired; /* of those files */
    json_t *files;           /* contents by path; null removes a file */
};

/* Describes the link of @app to @entry, whether or not it exists; it borrows both. Errors:
 * ERR_INVALID (the entry has no links, or the app's name is not valid). */
int app_link_describe(const struct tree_node *entry, const char *app, struct app_link *link,
                      struct err *err);

/* Notes in @link if by @desired the app uses its server's shared database instead. */
void app_link_find_shared(struct app_link *link, const struct desired *desired);

/* The app whose own server of @entry would be called @name; or NULL. It points into @name. */
const char *app_link_find_owner(const struct tree_node *entry, const char *name);

/* Appends @text of the entry, with @SERVER@, @USER@ and @PASSWORD@ filled in. */
void app_link_expand(const struct app_link *link, const char *text, struct text *out);

/* Sets @name to a variable of the app that has the link's password. False: there is none. */
bool app_link_find_variable(const struct app_link *link, const struct link_repository *repository,
                            char *name, size_t size);

/* A workload of @applied, other than the server's own, that has the link's password; or NULL. It
 * may outlast the variable, if the app has failed without that. @applied may be NULL. */
const struct desired_workload *app_link_find_user(const struct app_link *link,
                                                  const struct desired *applied);

/* Gives the app the link's URL as @variable; if it has that, only a chosen scheme changes. Errors:
 * ERR_EXISTS (it has another value), and those of apps_edit_variable. */
int app_link_set_variable(const struct app_link *link, const struct link_repository *repository,
                          const char *variable, struct err *err);

/* Removes each variable of the app that has the link's password. */
int app_link_remove_variables(const struct app_link *link, const struct link_repository *repository,
                              struct err *err);

/* Removes the app's login from a shared server. If the app has a login or a server, appends a line
 * to @notes that says what becomes of its data. @trailers gets the line by which the server waits
 * for the app. */
void app_link_remove_login(const struct app_link *link, const struct link_repository *repository,
                           struct text *notes, struct text *trailers);

/* The same for all links of @app. Errors: those of catalog_load. */
int app_link_remove_logins(const char *app, const struct link_repository *repository,
                           struct text *notes, struct text *trailers, struct err *err);

#endif
