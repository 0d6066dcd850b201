/* The kernel's reports about the entries of directories, by fanotify(7). Unlike inotify, it also
 * names the inode, which shows a write through another hard link, and it names the process. */
#ifndef COVEY_DATA_COPY_WATCH_OS_EVENTS_H
#define COVEY_DATA_COPY_WATCH_OS_EVENTS_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/err.h"

struct file_event {
    uint64_t directory; /* as from os_events_identify; 0: only .inode is known */
    const char *name;   /* in it; ".": the directory itself */
    uint64_t inode;     /* of a file that is no directory; else 0 */
    bool is_change;     /* false: the file was only opened, or closed after it was open to write */
    bool is_of_name;    /* the name has come or gone */
};

typedef void file_event_taker(void *context, const struct file_event *event);

/* Sets *@events to a descriptor that does not block, or to -1. The caller closes it, after an error
 * too. At first it reports only changes of status, anywhere on the file system of the directory
 * @top. Errors of both: ERR_IO. */
int os_events_open(int top, int *events, struct err *err);
int os_events_add(int events, int dir, struct err *err);

/* Whether the open directory @dir was added. An unmount ends that without a report. */
bool os_events_have(int events, int dir);

/* Passes on all reports that wait, but not those that this process has caused. False: some are
 * lost. */
bool os_events_read(int events, file_event_taker *take, void *context);

/* A hash of the handle of @name in @dir, or with "" of @dir itself. 0: errno says why not. */
uint64_t os_events_identify(int dir, const char *name);

/* Whether the kernel reports in a layer what is written through its overlay. */
bool os_events_pass_overlays(void);

#endif
