/* Runs the user's git in the present folder, and reads the outcome of a push from its messages: the
 * computer that pushes may have no other way to the cluster. */
#ifndef COVEY_AGENTCTL_DEPLOY_OS_PUSH_H
#define COVEY_AGENTCTL_DEPLOY_OS_PUSH_H

#include "tools/agentctl/repository/progress/verdict.h"

struct push_result {
    bool accepted;
    bool was_followed;    /* by a hook; another repository does not do that */
    enum verdict verdict; /* of that hook */
};

/* Runs @argv, which begins with "git"; its output is the user's. Returns its status, or 127. */
int os_push_git(const char *const argv[]);

/* Pushes HEAD. The push @option may be NULL; it is left out if @repository takes no options. */
void os_push(const char *repository, const char *option, struct push_result *result);

/* For a hook: pushes @refspec to the local @repository, from the objects that the environment adds
 * to it. What its hooks print is printed as this program's own. They do not wait for a verdict.
 * If the caller @follows the commit, the line that only says that it was accepted is left out.
 * Returns whether the push was accepted. */
bool os_push_relay(const char *repository, const char *refspec, bool follows);

/* For a hook: reads the options of git push -o. False: the push is not to be followed. *@seconds 0:
 * the default. */
bool os_push_read_options(long *seconds);

#endif
