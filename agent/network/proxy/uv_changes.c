#include "agent/network/proxy/uv_changes.h"

#include <unistd.h>

static void on_readable(uv_poll_t *poll, int status, int events)
{
    struct uv_changes *changes = poll->data;

    (void)events;
    os_changes_discard(changes->fds[poll - changes->polls]);
    /* libuv stops when a socket reports an error, here that it overflowed. Reading clears it. */
    if (status != 0)
        uv_poll_start(poll, UV_READABLE, on_readable);
    changes->changed(changes->context);
}

bool uv_changes_open(struct uv_changes *changes, uv_loop_t *loop, void (*changed)(void *context),
                     void *context)
{
    changes->changed = changed;
    changes->context = context;
    for (; changes->count < OS_CHANGES_SOURCES; changes->count++) {
        uv_poll_t *poll = &changes->polls[changes->count];
        int fd = os_changes_open((enum os_changes_source)changes->count);

        if (fd < 0)
            return false;
        if (uv_poll_init(loop, poll, fd) != 0) {
            close(fd);
            return false;
        }
        changes->fds[changes->count] = fd;
        poll->data = changes;
        uv_poll_start(poll, UV_READABLE, on_readable);
    }
    return true;
}

void uv_changes_close(struct uv_changes *changes)
{
    while (changes->count > 0) {
        changes->count--;
        uv_close((uv_handle_t *)&changes->polls[changes->count], NULL);
        close(changes->fds[changes->count]);
    }
}
