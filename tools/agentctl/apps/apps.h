/* What the commands of this folder share. */
#ifndef COVEY_AGENTCTL_APPS_APPS_H
#define COVEY_AGENTCTL_APPS_APPS_H

#include "agent/desired/desired.h"
#include "tools/agentctl/lib/agentctl.h"

/* How agentctl shell tells the hook of an app's repository what it is run for. */
#define APP_VARIABLE "COVEY_APP"

/* Begins the forced command of an ssh key that is limited to one app; its name follows. */
#define APP_PUSH_ONLY "push-only "

/* ---- commit.c ---- */

/* Sets *@repository to the answer to GET /v1/repository, which the caller releases. Errors:
 * ERR_DENIED (the Pis pull from a remote, or commits must be signed and !@can_sign; the message
 * ends with @instead), and those of client_request. */
int apps_get_repository(const struct context *context, bool can_sign, const char *instead,
                        json_t **repository, struct err *err);

/* Commits @files, an object of contents by path in which null removes a file, on top of @before,
 * the answer to GET /v1/files or NULL. It checks the result as a push would, follows its health
 * check, and prints the URLs of @app. Returns the exit status. */
int apps_commit_files(const struct context *context, json_t *before, json_t *files,
                      const char *subject, const char *app);

/* Prints a line for each Route of @app, and with @explains how to trust the cluster's CA. */
void apps_print_urls(const struct context *context, const struct desired *desired, const char *app,
                     bool explains);

/* Sets @commit to the one that this node applies. False: @app is not ready as that commit has it,
 * or is still in its health check. */
bool apps_find_running(const struct context *context, const char *app, char commit[COMMIT_TEXT]);

/* cmd_config.c: agentctl config, for words that come over ssh and hold no options. */
int apps_config(const struct context *context, int argc, char **argv);

/* os_address.c: sets @chosen to the first of @count IPv4 @candidates that nothing answers for in
 * the network of @own. It takes three seconds. Errors: ERR_EXISTS (each is in use), ERR_IO. */
int apps_find_free_address(const struct addr *own, const struct addr *candidates, size_t count,
                           struct addr *chosen, struct err *err);

#endif
