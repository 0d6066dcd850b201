/* A program beside a running instance: with its control groups, file systems, user, groups,
 * working directory and environment.
 *
 * The environment is what the instance says it is, and programs of root's start with it: variables
 * by which a library would run other code, or read other files, are left out, as the C library does
 * for programs that change their user. */
#ifndef COVEY_PROCESS_OS_ENTER_H
#define COVEY_PROCESS_OS_ENTER_H

#include <sys/types.h>

#include "agent/desired/desired.h"
#include "agent/supervisor/shim/shim.h"
#include "proto/base/err.h"
#include "proto/base/text.h"

#define ENTER_PROGRAM "/usr/bin/nsenter"        /* util-linux, which every Debian has */
#define ENTER_GROUPS_PROGRAM "/usr/bin/setpriv" /* likewise */
#define ENTER_OWN_ARGS (28 + SHIM_CGROUPS_MAX)

struct os_enter {
    const char *argv[DESIRED_ARGS_MAX + ENTER_OWN_ARGS + 1];
    const char **env;      /* NULL-terminated */
    struct text variables; /* what env borrows */
    char numbers[4][16];
    char groups[SHIM_GROUPS_MAX * sizeof "4294967295"]; /* separated by commas */
};

/* Prepares @command to run beside process @pid of user @uid, @gid, in @cgroups (folders, borrowed,
 * NULL-terminated; one that cannot be entered is left out). Freed by os_enter_free, also
 * after an error. Errors: ERR_NOTFOUND: that process is gone; ERR_BUSY: it is in execve or exiting;
 * ERR_NOMEM. */
int os_enter(pid_t pid, uid_t uid, gid_t gid, const char *const *cgroups,
             const char *const *command, struct os_enter *enter, struct err *err);
/* The same inside the image that the process @pid runs. @program is agent-image. */
int os_enter_image(pid_t pid, const char *program, const char *const *cgroups,
                   const char *const *command, struct os_enter *enter, struct err *err);

/* Writes only the words up to the further options of that program, and returns their number.
 * Nothing needs to be freed. */
size_t os_enter_begin_image(pid_t pid, const char *program, const char *const *cgroups,
                            struct os_enter *enter);
/* Adds "NAME=value", which is borrowed, to the environment. At most once after os_enter. */
void os_enter_add_variable(struct os_enter *enter, const char *variable);
void os_enter_free(struct os_enter *enter);

#endif
