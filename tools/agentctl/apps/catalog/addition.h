/* The commit that agentctl add prepares. Nothing here changes the cluster. */
#ifndef COVEY_AGENTCTL_CATALOG_ADDITION_H
#define COVEY_AGENTCTL_CATALOG_ADDITION_H

#include "agent/desired/desired.h"
#include "tools/agentctl/apps/catalog/link.h"
#include "tools/agentctl/lib/agentctl.h"

struct addition {
    const struct context *context;
    struct catalog catalog;
    bool is_in_clone;
    json_t *before;          /* as the answer to GET /v1/files */
    struct desired *desired; /* of those files */
    json_t *pis;             /* its keys are the nodes that run workloads */
    bool has_older_pi;       /* one of them runs an earlier release, or has not said which */
    json_t *named;           /* its keys are the entries to which the options apply */
    const char *configured;  /* the entry that gets .variables and --seal */
    json_t *variables;       /* values by name */

    json_t *files;        /* the changes: contents by path */
    json_t *apps;         /* its keys are the apps concerned, each after those that it needs */
    struct text notes;    /* lines that are printed unless the commit fails */
    struct text logins;   /* lines that are printed whenever the commit was made */
    char subject[192];    /* of the commit; "": it lists .named */
    struct text trailers; /* of the commit, as whole lines */
    const char *linked;   /* the app whose variables the commit sets or tries again; or NULL */
};

enum addition_state {
    ADDITION_ABSENT,
    ADDITION_CURRENT,
    ADDITION_OUTDATED, /* this Covey would write it differently */
    ADDITION_OWN,      /* the owner has something else of that name */
};

/* ---- addition.c ---- */

enum addition_state addition_state_of(struct addition *a, const struct tree_node *entry);

/* Adds the entry @name and those that it needs. One that is there already stays as it is, unless
 * it is in .named and an option changes it. Errors: ERR_NOTFOUND, ERR_EXISTS, ERR_INVALID. */
int addition_add(struct addition *a, const char *name, struct err *err);

/* The text that @path will have, or NULL. It is borrowed until @path is written. */
const char *addition_read(const struct addition *a, const char *path);

/* Errors: ERR_NOMEM. */
int addition_write(struct addition *a, const char *path, const char *text, struct err *err);

/* The value of @option if @entry is in .named; else NULL. */
const char *addition_option(const struct addition *a, const struct tree_node *entry,
                            const char *option);

/* ---- addition_settings.c ---- */

/* As settings_file_set, in the settings of @app, which are created if it has none. */
int addition_set(struct addition *a, const char *app, const char *const *keys, const char *value,
                 struct err *err);

/* Gives all workloads of @app the variable @name. */
int addition_set_variable(struct addition *a, const char *app, const char *name, const char *value,
                          struct err *err);

/* Writes what the owner has chosen for @entry, whose manifest is written. Errors: ERR_INVALID. */
int addition_configure(struct addition *a, const struct tree_node *entry, bool is_new,
                       struct err *err);

/* ---- addition_links.c ---- */

/* Writes the server's side of @link, or with --new-password only a new password. Errors:
 * ERR_CONFLICT (the server makes no logins), ERR_NOTFOUND. */
int addition_add_login(struct addition *a, const struct app_link *link, struct err *err);

/* Adds the entry @server, and links the new @app to it. An older app is left as it is. */
int addition_link(struct addition *a, const char *app, bool is_new, const char *server,
                  struct err *err);

/* ---- addition_secrets.c ---- */

/* Writes the secret @name of @app, with the strings in the object @values, for all nodes. A null in
 * place of a string reads standard input. */
int addition_seal(struct addition *a, const char *app, const char *name, json_t *values,
                  struct err *err);

/* Generates the secrets of @parts that do not exist. @renews: also those that people log in with.
 */
int addition_generate_secrets(struct addition *a, const struct catalog_parts *parts, bool renews,
                              struct err *err);

/* ---- os_clone.c: the working folder is the top of a clone of the cluster's repository ---- */

/* Sets *@before to the files of its last commit, as GET /v1/files answers. */
int addition_read_clone(json_t **before, struct err *err);
int addition_read_removed(const char *app, json_t **earlier,
                          struct err *err); /* removed_app_read */
int addition_commit_clone(const struct addition *a, const char *message, struct err *err);

#endif
