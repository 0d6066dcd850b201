/* The help and the messages teach ten verbs about data. Released commands have more, which scripts
 * use and which still do the work: docs/reference/data.md lists both forms. Pure. */
#ifndef COVEY_AGENTCTL_SHELL_OLDER_VERBS_H
#define COVEY_AGENTCTL_SHELL_OLDER_VERBS_H

#include "tools/agentctl/lib/options.h"

/* Whether @verb of @command works, but is no longer taught. @verb may be NULL. */
bool older_verbs_have(const char *command, const char *verb);

/* Whether @line only stands for an older command, such as "restore db --accept-loss" for "data
 * promote db --accept-loss". That command then runs. */
bool older_verbs_apply_to(const struct command_line *line);

/* Sets @older to that command, as command_line_derive does. */
bool older_verbs_translate(const struct command_line *line, struct command_line *older);

#endif
