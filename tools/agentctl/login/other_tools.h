/* What the users of Heroku, Dokku, Docker and kubectl type, and Covey's command for it. */
#ifndef COVEY_AGENTCTL_SHELL_OTHER_TOOLS_H
#define COVEY_AGENTCTL_SHELL_OTHER_TOOLS_H

#include <stdbool.h>

/* Whether the command @name with @arguments, which end with NULL, is such a command. It may begin
 * with the name of its tool, as "docker compose up" does. */
bool other_tools_know(const char *name, char *const *arguments);

/* If it is, prints Covey's commands for it to standard error. @ssh_node is as for
 * advice_write_parts. */
void other_tools_print(const char *name, char *const *arguments, const char *ssh_node);

#endif
