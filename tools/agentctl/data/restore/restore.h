/* agentctl restore APP: the one command that brings an app's data back. */
#ifndef COVEY_AGENTCTL_RESTORE_RESTORE_H
#define COVEY_AGENTCTL_RESTORE_RESTORE_H

#include "agent/desired/desired.h"
#include "tools/agentctl/lib/agentctl.h"

/* ---- cmd_restore.c ---- */

/* Whether the command line restores an app, and not a node from its backup file. */
bool restore_is_for_app(const struct context *context);

/* ---- delegate.c ---- */

/* Runs the command @words with the further arguments @rest, and returns its exit status. Both end
 * with NULL, and @rest may be NULL. With @has_options, it also gets the options of this command. */
int restore_delegate(const struct context *context, const char *const *words, bool has_options,
                     char *const *rest);

/* ---- rename.c ---- */

/* Gives the app @name the databases of the removed app @former, which keeps its own. Adds their
 * number to *@count, and returns the exit status. */
int restore_databases_of(const struct context *context, const struct desired *desired,
                         const char *former, const char *name, unsigned *count);

#endif
