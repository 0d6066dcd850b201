/* Watches data folders without files by inotify, so that nothing polls for their first one. */
#ifndef COVEY_FOLDERS_UV_EMPTY_H
#define COVEY_FOLDERS_UV_EMPTY_H

#include <uv.h>

#include "agent/core/machine/claims.h"

#define EMPTY_ENTRIES_MAX 64 /* a folder with more directories is polled */

/* It starts as {0}, with the first four members set. */
struct uv_empty {
    uv_loop_t *loop;
    const char *state_dir;
    void (*changed)(void *context); /* a folder has changed, and is no longer watched */
    void *context;
    struct empty_watch *watches;
};

/* Watches those of @folders that have no files. Read them afterwards: what changed before
 * this call is not reported. False: some of @folders are not watched and must be polled. */
bool uv_empty_watch(struct uv_empty *empty, const struct data_folder *folders, size_t count);
void uv_empty_clear(struct uv_empty *empty); /* ends all watches */

#endif
