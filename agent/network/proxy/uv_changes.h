/* Notices when another program may have undone the reverse proxy's settings in the kernel: a change
 * of nftables rules, of an address, or of IPv4 forwarding. */
#ifndef COVEY_PROXY_UV_CHANGES_H
#define COVEY_PROXY_UV_CHANGES_H

#include <stdbool.h>
#include <uv.h>

#include "agent/network/net/os_changes.h"

/* It starts as {0}, and must live until the loop has ended. */
struct uv_changes {
    uv_poll_t polls[OS_CHANGES_SOURCES];
    int fds[OS_CHANGES_SOURCES];
    int count; /* of the sources that are open */
    void (*changed)(void *context);
    void *context;
};

/* Calls @changed after such changes, also after this program's own. It may be called again. False:
 * the kernel does not report all changes, so the caller must poll. */
bool uv_changes_open(struct uv_changes *changes, uv_loop_t *loop, void (*changed)(void *context),
                     void *context);
void uv_changes_close(struct uv_changes *changes);

#endif
