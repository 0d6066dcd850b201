/* The texts by which a container restricts itself: its ulimits, and the options of a tmpfs. */
#ifndef COVEY_DESIRED_IMAGE_RESTRICTIONS_H
#define COVEY_DESIRED_IMAGE_RESTRICTIONS_H

#include "agent/desired/yaml/schema.h"

#define ULIMITS_MAX 16       /* as many as Linux has */
#define ULIMIT_TEXT_MAX 64   /* bytes, with a terminating zero */
#define TMPFS_OPTIONS_MAX 96 /* likewise */

extern const struct schema_format format_ulimit, format_tmpfs_options;

struct ulimit {
    unsigned resource; /* its number in Linux, such as RLIMIT_CORE */
    const char *name;  /* such as "RLIMIT_CORE" */
    uint64_t soft, hard;
};

/* Sets @limit to the resource @name, such as "RLIMIT_CORE", with limits of 0. */
bool ulimit_find(const char *name, struct ulimit *limit);

/* Parses "NAME=SOFT:HARD", such as "core=0:0". */
bool ulimit_parse(const char *text, struct ulimit *limit);

struct tmpfs_options {
    uint64_t size; /* bytes; 0: none is given */
    uint64_t mode, uid, gid;
    bool forbids_programs;
};

/* Parses noexec, size=BYTES, mode=OCTAL, uid=N and gid=N, with commas between them. */
bool tmpfs_options_parse(const char *text, struct tmpfs_options *options);

#endif
