/* User namespaces that map one range of ids. */
#ifndef COVEY_SYS_NAMESPACES_OS_USER_NAMESPACE_H
#define COVEY_SYS_NAMESPACES_OS_USER_NAMESPACE_H

#include <stddef.h>
#include <stdint.h>

struct id_mapping {
    uint32_t inside;   /* the first of @count users, and of as many groups */
    uint32_t uid, gid; /* what that id is outside */
    uint32_t count;
    const uint32_t *groups; /* further ones outside, which follow that range inside */
    size_t group_count;
    const uint32_t *inside_gid; /* the first group, if that is not @inside; or NULL */
};

/* Makes a namespace without a process, for setns or an idmapped mount. It needs root. Returns its
 * descriptor, or -1 with errno. */
int os_user_namespace_open(struct id_mapping mapping);

#endif
