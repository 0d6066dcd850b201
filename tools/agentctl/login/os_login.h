/* Serves a command of an ssh login that is not Git's, by becoming agentctl with that command. */
#ifndef COVEY_AGENTCTL_SHELL_OS_LOGIN_H
#define COVEY_AGENTCTL_SHELL_OS_LOGIN_H

#include "tools/agentctl/lib/suggest.h"
#include "tools/agentctl/login/access.h"

#define LOGIN_WORDS_MAX 256

/* Returns the exit status, unless the command has replaced this process. */
int login_serve(const struct context *context, const struct access_key *key, int count,
                char **words);

/* The next step of @finding, a summary or an alert, for this command's reader. @next is its text
 * for a reader on a Pi. */
const char *login_choose_next(const json_t *finding, const char *next);

#endif
