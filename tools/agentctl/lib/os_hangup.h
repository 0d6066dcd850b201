/* For a command whose steps need what only its user has, such as a file, a password or ssh's keys,
 * so that the agent cannot take them over. */
#ifndef COVEY_AGENTCTL_LIB_OS_HANGUP_H
#define COVEY_AGENTCTL_LIB_OS_HANGUP_H

/* From now on, this program and those that it starts go on when their connection is lost. Ctrl-C
 * still ends them. */
void os_hangup_ignore(void);

#endif
