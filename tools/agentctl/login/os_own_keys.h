/* Finds the lines of authorized_keys by which this login may have come in. */
#ifndef COVEY_AGENTCTL_LOGIN_OS_OWN_KEYS_H
#define COVEY_AGENTCTL_LOGIN_OS_OWN_KEYS_H

#include "tools/agentctl/login/access.h"

/* Returns an array of those that give the rights of @key. It has several only if sshd does not say
 * which key it has accepted. NULL: see @err. */
json_t *os_own_keys_find(const struct access_key *key, struct err *err);

#endif
