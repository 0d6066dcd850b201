/* The log of a build: its beginning, written as it comes, and its end, written last. */
#ifndef COVEY_BUILDS_HELPER_OS_LOG_H
#define COVEY_BUILDS_HELPER_OS_LOG_H

#include <stddef.h>
#include <stdint.h>

#include "proto/base/err.h"

#define BUILD_LOG_HEAD (768 << 10)
#define BUILD_LOG_TAIL (255 << 10)

struct build_log {
    int fd;
    uint64_t size; /* of all output so far */
    char *tail;    /* a ring with the output after the head */
};

/* Errors: ERR_IO, ERR_NOSPACE, ERR_NOMEM. */
int build_log_open(struct build_log *log, const char *path, struct err *err);

/* Output that cannot be written is dropped: a full disk is reported by the job. */
void build_log_write(struct build_log *log, const char *bytes, size_t size);

/* Adds a line of agent-build's own. */
void build_log_note(struct build_log *log, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

void build_log_close(struct build_log *log);

#endif
