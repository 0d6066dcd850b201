/* The pipes between agentd and a one-off command. No call blocks. */
#ifndef COVEY_ONE_OFF_OS_PIPES_H
#define COVEY_ONE_OFF_OS_PIPES_H

#include <jansson.h>
#include <stdbool.h>
#include <sys/types.h>

#include "proto/base/err.h"

#define STREAM_COUNT 3

struct pipes {
    int fd[STREAM_COUNT]; /* by STDIN_FILENO and so on; -1: closed */
};

static const struct pipes pipes_closed = {{-1, -1, -1}};

/* Opens only the input, such that the command reads an error, and not the end of its file, if this
 * process dies before the client has closed the input. Errors: ERR_IO. */
int pipes_open_guarded_input(struct pipes *own, struct pipes *command, struct err *err);

/* Opens all streams as one pseudo-terminal, with the size in @request. Errors: ERR_IO. */
int pipes_open_terminal(struct pipes *own, struct pipes *command, const json_t *request,
                        struct err *err);

/* Makes the fifo @path for the user @owner. Errors: ERR_IO. */
int pipes_make_fifo(const char *path, uid_t owner, struct err *err);

/* Opens only the command's @stream, as that fifo, which the client has open. An input ends when
 * both the client and this process have closed it. Errors: ERR_IO. */
int pipes_open_fifo(struct pipes *own, struct pipes *command, const char *path, int stream,
                    struct err *err);

/* Opens the streams that @command lacks. Close both after a failure too. Errors: ERR_IO. */
int pipes_open(struct pipes *own, struct pipes *command, struct err *err);
void pipes_close(struct pipes *streams);

/* Moves the bytes of one exchange (proto/wire/one_off.h). *@is_drained: the output was read, and
 * there was none. Errors: ERR_INVALID, ERR_NOMEM. */
int pipes_exchange(struct pipes *own, const json_t *request, json_t *answer, bool *is_drained,
                   struct err *err);

void pipes_discard_output(const struct pipes *own); /* a chunk of each stream */

#endif
