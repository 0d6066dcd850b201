/* How a suggested command begins. Somebody who has come through the login covey has no agentctl. */
#ifndef COVEY_AGENTCTL_LIB_SUGGEST_H
#define COVEY_AGENTCTL_LIB_SUGGEST_H

/* That login sets it to its node's name, for a command and for the hooks of an app's push. */
#define LOGIN_VARIABLE "COVEY_SSH_LOGIN"

/* For a command of the page, it also has this: the device, as a commit names its author. */
#define DEVICE_VARIABLE "COVEY_DEVICE"

/* "ssh covey@pi2.local" or "agentctl". Use it only for the commands that the login has. */
const char *suggest_program(void);

/* @words, or "" for a command of the page, whose reader has no terminal. */
const char *suggest_unless_page(const char *words);

#endif
