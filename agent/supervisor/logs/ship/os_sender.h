/* The child process of agent-ship that talks to the server. It runs as user nobody and cannot read
 * logs, so no privileged code handles network input. It exits with its parent. */
#ifndef COVEY_LOGS_SHIP_OS_SENDER_H
#define COVEY_LOGS_SHIP_OS_SENDER_H

#include <stddef.h>

#include "proto/base/err.h"

#define SENDER_TEXT_MAX 512
#define SENDER_URL_MAX 600

struct sender {
    int fd;
};

/* Call before any thread is started. Errors: ERR_IO. */
int sender_start(struct sender *sender, struct err *err);

/* POSTs @size bytes of gzipped JSON to @url, or GETs it if @body is NULL. Returns the HTTP status
 * and puts the reply's first line in @text; without a reply, returns 0 and the reason. Exits the
 * program if the sender has exited; agentd then restarts both. */
int sender_request(const struct sender *sender, const char *url, const void *body, size_t size,
                   char text[SENDER_TEXT_MAX]);

#endif
