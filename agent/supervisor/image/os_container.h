/* Runs an image with crun, and further commands inside it. */
#ifndef COVEY_IMAGE_OS_CONTAINER_H
#define COVEY_IMAGE_OS_CONTAINER_H

#include <stdbool.h>
#include <sys/types.h>

#include "agent/supervisor/image/bundle.h"

#define CONTAINER_CONFIG BUNDLE_FOLDER "/config.json"
#define CONTAINER_PID_FILE (BUNDLE_FOLDER "/pid") /* of the image's first process */
#define CONTAINER_FILTER_MAX 32768                /* bytes, as for the shim */
#define CONTAINER_NOT_STARTED 126                 /* an exit status, as in a shell */

struct container_order { /* strings are borrowed */
    const char *root;    /* the overlay */
    const char *details; /* the folder with the image's configuration */
    const char *volumes; /* one on each line */
    const char *hostname;
    const char *hosts;    /* lines of its /etc/hosts */
    const char *resolver; /* lines of its resolv.conf that replace the Pi's; or NULL */
    const char
        *shared_resolver; /* a file that the containers of its network have as that; or NULL */
    bool writes_resolver; /* it fills that file even if it exists */
    bool has_pi_name_servers;
    const char *data;                        /* its data folder */
    const char *mounts, *pushed;             /* for os_mounts.h; each may be NULL */
    const char *devices;                     /* lines for device_parse, or NULL */
    const char *filter, *user, *cwd, *files; /* each may be NULL */
    bool has_image_stop_signal;              /* SIGTERM becomes the image's StopSignal */
    const char *const *command;
    bool has_read_only_root;
    bool has_terminal;                                 /* its standard streams are one */
    uint64_t dropped_capabilities, added_capabilities; /* bit n is number n */
    const char *ulimits; /* for ulimit_parse, with commas between them; or NULL */
    const char *groups;  /* further ones of its user, one on each line; or NULL */
    bool has_open_input;
    struct bundle_process process;
};

/* Returns when the image's first process has ended, and sets *@status as a shell would. Signals are
 * passed on to it. The caller must be the root of an id block, in a sandbox with a private /tmp.
 * Errors, before the start: ERR_INVALID, ERR_IO, ERR_NOMEM. */
int container_run(const struct container_order *order, int *status, struct err *err);

struct container_visit {
    pid_t runner; /* the process of container_run */
    const char **command;
    const char *user; /* "USER[:GROUP]" in place of the first process's; or NULL */
    bool is_one_off;  /* it has an os_session.h */
};

/* Runs a command inside a container, with the user, variables and limits of its first process. It
 * needs root, and waits for a container that is starting. Errors: ERR_NOTFOUND, ERR_INVALID (there
 * is no such user), ERR_IO. */
int container_enter(const struct container_visit *visit, int *status, struct err *err);

/* Programs open /dev/stdout after they have changed their user. No other app can see these pipes.
 */
void container_open_streams_to_all(void);

/* The exit status of a process as a shell has it, from that of waitpid. */
int container_exit_status(int wait_status);

#endif
