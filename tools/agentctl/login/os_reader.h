/* Passes the login's reader (reader.h) to the agentctl that it starts, and filters its messages. */
#ifndef COVEY_AGENTCTL_LOGIN_OS_READER_H
#define COVEY_AGENTCTL_LOGIN_OS_READER_H

#include "tools/agentctl/login/reader.h"

/* Sets the environment for the programs that the login starts. False: see errno. */
bool os_reader_export(const struct access_key *key, bool needs_signatures);

/* Reads that environment. False: this command has not come through the login. */
bool os_reader_import(struct reader *reader);

/* Without a login these do nothing. The second one leaves the output of @command alone if that can
 * have the user's own text. False: memory ran out. */
bool os_reader_filter_stderr(void);
bool os_reader_filter_stdout(const char *command);

#endif
