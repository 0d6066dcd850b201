/* The parts of agentctl db. What a verb does to a database is up to a script of the server. */
#ifndef COVEY_AGENTCTL_DB_DB_H
#define COVEY_AGENTCTL_DB_DB_H

#include "tools/agentctl/apps/catalog/link.h"
#include "tools/agentctl/lib/agentctl.h"

#define DB_BRANCH_PATH "/v1/files?rev=branch"

struct db_script {
    const char *verb;
    char *const *arguments; /* after the app's name; NULL-terminated, or NULL */
    int input, output;      /* descriptors; the input may be -1 */
    const int *errors;      /* NULL: standard error */
    const char *file;       /* as in struct one_off */
    const char *operation;  /* the user's verb, if it changes the database and has no arguments */
};

/* script.c: runs the script of @link beside its server. Returns the exit status. */
int db_run_script(const struct context *context, const struct app_link *link,
                  const struct db_script *script);

/* The same with the results of one_off_run. */
int db_try_script(const struct context *context, const struct app_link *link,
                  const struct db_script *script, int *status, struct err *err);

/* Appends the path of the app's dump in @copy: a backup of the server, or a restore point. */
void db_name_dump(const struct app_link *link, const struct listing_entry *copy, struct text *path);

/* list.c: prints what the servers hold. Returns the exit status. */
int db_list(const struct context *context);

/* Sets *@exists to whether the server has a database of the app, linked or not. Likewise. */
int db_check_exists(const struct context *context, const struct app_link *link, bool *exists);

/* unlink.c: removes the app's variables and its login. Returns the exit status. */
int db_unlink(const struct context *context, const struct app_link *link,
              const struct link_repository *repository);

#endif
