#include "agent/deploy/builds/helper/os_log.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "agent/sys/os_file.h"

int build_log_open(struct build_log *log, const char *path, struct err *err)
{
    *log = (struct build_log){.tail = malloc(BUILD_LOG_TAIL)};
    if (log->tail == NULL)
        return err_set(err, ERR_NOMEM, "open %s: %s", path, err_text(ERR_NOMEM));
    log->fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
    if (log->fd >= 0)
        return ERR_NONE;
    (void)err_errno(err, ERR_IO, errno, "create %s", path);
    free(log->tail);
    return err->code;
}

void build_log_write(struct build_log *log, const char *bytes, size_t size)
{
    size_t head = log->size < BUILD_LOG_HEAD ? BUILD_LOG_HEAD - (size_t)log->size : 0;

    head = head < size ? head : size;
    (void)os_write_all(log->fd, bytes, head);
    log->size += head;
    for (size_t i = head; i < size; i++, log->size++)
        log->tail[(log->size - BUILD_LOG_HEAD) % BUILD_LOG_TAIL] = bytes[i];
}

void build_log_note(struct build_log *log, const char *format, ...)
{
    struct text line = {0};
    va_list args;

    text_put(&line, "==> ");
    va_start(args, format);
    text_vput(&line, format, args);
    va_end(args);
    if (text_append(&line, "\n", 1))
        build_log_write(log, line.data, line.size);
    text_free(&line);
}

void build_log_close(struct build_log *log)
{
    uint64_t rest = log->size > BUILD_LOG_HEAD ? log->size - BUILD_LOG_HEAD : 0;
    size_t end = (size_t)(rest % BUILD_LOG_TAIL);

    if (rest > BUILD_LOG_TAIL)
        dprintf(log->fd, "\n==> %" PRIu64 " bytes of output are left out here\n",
                rest - BUILD_LOG_TAIL);
    if (rest >= BUILD_LOG_TAIL)
        (void)os_write_all(log->fd, log->tail + end, BUILD_LOG_TAIL - end);
    (void)os_write_all(log->fd, log->tail, end);
    close(log->fd);
    free(log->tail);
}
