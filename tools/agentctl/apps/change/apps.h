/* What the commands share that change an app by a commit. */
#ifndef COVEY_AGENTCTL_APPS_APPS_H
#define COVEY_AGENTCTL_APPS_APPS_H

#include "agent/desired/desired.h"
#include "proto/base/text.h"
#include "tools/agentctl/lib/agentctl.h"

/* The file that gives an app a login to a server. The arguments: the server, and the app. */
#define APP_LOGIN_PATH "apps/%s/files/links/%.40s"

/* How often a commit is made anew because another one has moved the cluster's branch. One of the
 * competing commits wins each time, so this many can arrive at once. */
#define APP_COMMIT_TRIES_MAX 32

/* ---- commit.c ---- */

/* Sets *@repository to the answer to GET /v1/repository, which the caller releases. Errors:
 * ERR_DENIED (the Pis pull from a remote, or commits must be signed and !@can_sign; the message
 * ends with @instead), and those of client_request. */
int apps_get_repository(const struct context *context, bool can_sign, const char *instead,
                        json_t **repository, struct err *err);

/* change_deploy (change/change.h) for a change that has only these members. */
int apps_commit_files(const struct context *context, json_t *before, json_t *files,
                      const char *subject, const char *app);

/* Parses @before with @files into *@next, which the caller frees also after an error, and refuses
 * what a push would refuse. @warns: it prints the warnings of that push. */
int apps_check_files(json_t *before, json_t *files, bool warns, struct desired **next,
                     struct err *err);

/* Fills @platform for this cluster. The caller releases the result, from which it borrows. */
struct recipe_platform;
json_t *apps_read_platform(const struct context *context, struct recipe_platform *platform);

/* Sets *@repository as apps_get_repository does, for a command that reads its "path". Errors:
 * ERR_DENIED, and those of client_request. */
int apps_find_readable_repository(const struct context *context, json_t **repository,
                                  struct err *err);

/* Plans a push of the files that the app of @import has in @commit, on top of @head. Errors:
 * ERR_DENIED (this user cannot read the repository), and those of import_plan. */
struct import;
struct import_changes;
int apps_plan_push(const struct context *context, const char *head, const char *commit,
                   struct import *import, struct import_changes *changes, struct err *err);

/* The generated manifest in @before from which @w comes; NULL: its owner has written it. */
const char *apps_find_generated(const json_t *before, const struct desired_workload *w);

/* The same for the object @name in a @section of settings, such as "routes". */
const char *apps_find_generated_object(const json_t *before, const char *app, const char *section,
                                       const char *name);

/* Adds a Settings document for the manifest @generated to @file, the text of @app's settings.yaml
 * in @before, unless it has one. Errors: ERR_INVALID, ERR_LIMIT, ERR_NOMEM. */
int apps_prepare_settings(const json_t *before, const char *app, const char *generated,
                          struct text *file, struct err *err);

/* Follows the health check of @commit, which has changed @app. Returns the exit status. */
int apps_await_commit(const struct context *context, const char *commit, const char *app);

/* The same, with the lines of @notice before the wait and the URLs in @desired after it. Both may
 * be NULL. @is_first: it is the cluster's first commit. */
int apps_follow_commit(const struct context *context, const char *commit,
                       const struct desired *desired, const char *app, bool is_first,
                       const char *notice);

/* Prints a line for each Route of @app, and with @explains how to trust the cluster's CA. */
void apps_print_urls(const struct context *context, const struct desired *desired, const char *app,
                     bool explains);

/* Sets @commit to the one that this node applies. False: @app is not ready as that commit has it,
 * or is still in its health check. */
bool apps_find_running(const struct context *context, const char *app, char commit[COMMIT_TEXT]);

/* cmd_config.c: the @name and @path of the secret that holds a sealed @variable of @app. */
void apps_name_secret(const char *app, const char *variable, char name[NODE_NAME_MAX + 1],
                      char path[DESIRED_PATH_MAX]);

bool apps_has_workloads(const struct desired *desired, const char *app); /* @desired may be NULL */

/* The variables of @app's workloads and of its settings, by name. The caller releases them. */
json_t *apps_list_variables(const json_t *before, const struct desired *desired, const char *app);

/* Adds to @files, the changes to @before, what sets the variable @name for all workloads of @app,
 * or for its first push. A NULL @value removes it. Errors: ERR_INVALID, ERR_LIMIT, ERR_NOMEM. */
int apps_edit_variable(json_t *before, struct desired *desired, json_t *files, const char *app,
                       const char *name, const char *value, struct err *err);

/* cmd_import.c: finds the Git folder (@path holds PATH_MAX bytes) and the last commit of the clone
 * of the cluster's repository whose top is the working folder. Errors: ERR_NOTFOUND. */
int apps_open_clone(char *path, char head[COMMIT_TEXT], struct err *err);

/* Commits @tree there as the user, and checks it out. Errors: ERR_CONFLICT, ERR_IO. */
int apps_commit_in_clone(const char *head, const char *tree, const char *message, struct err *err);

/* cmd_rebuild.c: returns the exit status. */
int apps_rebuild(const struct context *context, const char *workload, bool no_cache);

/* cmd_releases.c: agentctl rollback APP [RELEASE]. */
int apps_rollback(const struct context *context, int argc, char **argv);
/* Commits a rollback to @release, and sets *@done to the agent's answer. If @done is NULL, it only
 * checks that it could. */
int apps_roll_back_to(const struct context *context, const char *app, const char *release,
                      json_t **done, struct err *err);
bool apps_has_releases(const struct context *context, const char *app);

/* If the branch has code or a generated manifest of the pushed @app that has failed, sets
 * *@proposal to a commit with what runs in its place, and a "note" for the user. The settings stay.
 * @may_unconvert: a conversion that came with that push is taken back too. Errors: ERR_CONFLICT (it
 * has other code that is still at a gate), and those of client_request. */
int apps_propose_withdrawal(const struct context *context, const char *app, bool may_unconvert,
                            json_t **proposal, struct err *err);

/* os_address.c: tells for each of @count IPv4 @candidates whether it is in the network of @own and
 * nothing answers for it. It takes three seconds. Errors: ERR_IO. */
int apps_probe_addresses(const struct addr *own, const struct addr *candidates, size_t count,
                         bool *is_free, struct err *err);

#endif
