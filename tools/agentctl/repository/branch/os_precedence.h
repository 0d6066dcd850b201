/* A command that another commit has overtaken gets precedence over the later commands of its Pi, so
 * that a series of quick ones cannot hold it up. This is a lock on the repository's folder. Only
 * fairness depends on it, so a command that cannot get it goes on without. */
#ifndef COVEY_AGENTCTL_BRANCH_OS_PRECEDENCE_H
#define COVEY_AGENTCTL_BRANCH_OS_PRECEDENCE_H

#include "tools/agentctl/lib/agentctl.h"

struct precedence { /* {0} is the state before the first attempt */
    int attempts;
    bool has_announced; /* that this command waits */
    bool is_held;
    int lock;
};

/* Call it before each attempt to commit. The first waits until no other command has precedence, and
 * the second takes it. Each waits for BRANCH_TURN_S at most. */
void precedence_begin_attempt(const struct context *context, struct precedence *precedence);

/* Call it after the last attempt, and before waiting for the verdict. */
void precedence_end(struct precedence *precedence);

#endif
