/* The parent of a one-off command in a running container. It has joined that container, and leads a
 * session that its shim has made. */
#ifndef COVEY_IMAGE_OS_SESSION_H
#define COVEY_IMAGE_OS_SESSION_H

#include <stdbool.h>
#include <sys/types.h>

#include "proto/base/err.h"

struct session {
    int signals;
    int master, slave; /* of the command's terminal; -1: it has none */
};

/* Call before the fork. If standard input is a terminal, the command gets one from the container's
 * own /dev/pts, because programs look for it there. Errors: ERR_IO. */
int session_open(struct session *session, struct err *err);

/* Call in the child. False: errno is set. */
bool session_join(const struct session *session);

/* Passes on the terminal's bytes and size, and SIGTERM, until @child has ended. It then closes
 * @session. *@ended is as from waitpid. Errors: ERR_IO. */
int session_serve(struct session *session, pid_t child, int *ended, struct err *err);

#endif
