/* The password with which a page begins that its Compose file keeps private. */
#ifndef COVEY_AGENTCTL_APPS_PUSH_OS_PAGE_LOGIN_H
#define COVEY_AGENTCTL_APPS_PUSH_OS_PAGE_LOGIN_H

#include "tools/agentctl/apps/push/os_containers.h"

/* Generates it, and sets changes->login, .settings and .notice. @reason completes "because …".
 * Errors: ERR_DENIED (this change cannot add a secret), and those of sealing. */
int page_login_add(const struct container_push *push, const char *host, const char *reason,
                   struct import_changes *changes, struct err *err);

#endif
