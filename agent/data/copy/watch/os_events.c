#include "agent/data/copy/watch/os_events.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stddef.h>
#include <string.h>
#include <sys/fanotify.h>
#include <sys/utsname.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "proto/base/id.h"

#define OF_NAMES (FAN_CREATE | FAN_DELETE | FAN_MOVE)
#define CHANGES (OF_NAMES | FAN_MODIFY | FAN_ATTRIB)
#define OVERLAYS_SINCE "6.5" /* Linux */
#define BUFFER_BYTES 16384

/* A program may link a file into a new directory, write it there and remove that link, all before
 * the directory is added. Only the file's count of links shows that. */
int os_events_open(int top, int *events, struct err *err)
{
    *events = fanotify_init(FAN_CLOEXEC | FAN_NONBLOCK | FAN_REPORT_DFID_NAME_TARGET, O_RDONLY);
    if (*events < 0 ||
        fanotify_mark(*events, FAN_MARK_ADD | FAN_MARK_FILESYSTEM, FAN_ATTRIB, top, NULL) != 0)
        return err_errno(err, ERR_IO, errno, "start fanotify");
    return ERR_NONE;
}

/* On the others, files may change without this kernel's knowledge. */
static bool is_local(int dir)
{
    static const uint32_t types[] = {EXT4_SUPER_MAGIC, XFS_SUPER_MAGIC, BTRFS_SUPER_MAGIC,
                                     F2FS_SUPER_MAGIC, TMPFS_MAGIC};
    struct statfs disk = {0};

    (void)fstatfs(dir, &disk);
    for (size_t i = 0; i < sizeof types / sizeof types[0]; i++)
        if ((uint32_t)disk.f_type == types[i])
            return true;
    return false;
}

int os_events_add(int events, int dir, struct err *err)
{
    uint64_t mask = CHANGES | FAN_OPEN | FAN_CLOSE_WRITE | FAN_ONDIR | FAN_EVENT_ON_CHILD;

    if (!is_local(dir))
        return err_set(err, ERR_IO, "its file system does not report all changes");
    if (fanotify_mark(events, FAN_MARK_ADD, mask, dir, NULL) == 0)
        return ERR_NONE;
    if (errno == ENOSPC)
        return err_set(err, ERR_IO, "there are more directories than fs.fanotify.max_user_marks");
    return err_errno(err, ERR_IO, errno, "watch a directory");
}

/* This removes a kind of report that was never asked for, and fails if there is no mark. */
bool os_events_have(int events, int dir)
{
    return fanotify_mark(events, FAN_MARK_REMOVE, FAN_ACCESS, dir, NULL) == 0;
}

/* @handle is a struct file_handle, with its length, its type and its bytes. */
static uint64_t hash_handle(const char *handle, size_t *size)
{
    struct file_handle head;

    memcpy(&head, handle, sizeof head);
    *size = sizeof head + head.handle_bytes;
    return hash64(handle, *size) | UINT64_C(1) << 63;
}

uint64_t os_events_identify(int dir, const char *name)
{
    union {
        struct file_handle head;
        char bytes[sizeof(struct file_handle) + MAX_HANDLE_SZ];
    } handle = {.head.handle_bytes = MAX_HANDLE_SZ};
    size_t size;
    int mount;

    if (name_to_handle_at(dir, name, &handle.head, &mount, AT_EMPTY_PATH) != 0)
        return 0;
    return hash_handle(handle.bytes, &size);
}

/* The kernel aligns its records to four bytes only, so their heads are copied. */
static struct file_event describe_event(const char *at, const struct fanotify_event_metadata *head)
{
    struct file_event event = {.is_change = (head->mask & CHANGES) != 0,
                               .is_of_name = (head->mask & OF_NAMES) != 0};
    struct fanotify_event_info_header info;
    size_t size;

    for (size_t used = head->metadata_len; used < head->event_len; used += info.len) {
        const char *handle = at + used + offsetof(struct fanotify_event_info_fid, handle);

        memcpy(&info, at + used, sizeof info);
        if (info.info_type == FAN_EVENT_INFO_TYPE_DFID_NAME) {
            event.directory = hash_handle(handle, &size);
            event.name = handle + size;
        } else if (info.info_type == FAN_EVENT_INFO_TYPE_FID && (head->mask & FAN_ONDIR) == 0) {
            event.inode = hash_handle(handle, &size);
        }
    }
    return event;
}

bool os_events_read(int events, file_event_taker *take, void *context)
{
    static char buffer[BUFFER_BYTES];
    struct fanotify_event_metadata head;
    pid_t own = getpid();
    ssize_t size;

    while ((size = read(events, buffer, sizeof buffer)) > 0) {
        for (const char *at = buffer; at < buffer + size; at += head.event_len) {
            struct file_event event;

            memcpy(&head, at, sizeof head);
            if ((head.mask & FAN_Q_OVERFLOW) != 0)
                return false;
            event = describe_event(at, &head);
            if (head.pid != own && (event.is_change || (head.mask & FAN_ONDIR) == 0))
                take(context, &event);
        }
        /* The queue was empty then. A busy program would keep the loop from ever ending. */
        if (size < BUFFER_BYTES / 2)
            return true;
    }
    return errno == EAGAIN;
}

bool os_events_pass_overlays(void)
{
    struct utsname system;

    return uname(&system) == 0 && strverscmp(system.release, OVERLAYS_SINCE) >= 0;
}
