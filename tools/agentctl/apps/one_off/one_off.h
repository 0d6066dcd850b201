/* Runs a command as a new process of a workload, on the node that has the workload's data. */
#ifndef COVEY_AGENTCTL_SHELL_ONE_OFF_H
#define COVEY_AGENTCTL_SHELL_ONE_OFF_H

#include "tools/agentctl/lib/agentctl.h"

struct one_off {
    const char *workload;
    const char *const *argv; /* ends with NULL; nothing in it is expanded */
    int input;               /* -1: it has none */
    int output;              /* its standard error goes to this program's */
    const int *errors;       /* unless this names another descriptor */
    const char *file;        /* NULL, or the absolute path of .input, or without one, of .output */
    const uint64_t *input_size; /* NULL, or the bytes without which .input is not whole */
    /* A name makes it an operation, which the agent finishes alone once the input is complete. */
    const char *operation;
    bool is_beside_image; /* it is a program of the Pi, even if the workload has an image */
    bool enters;          /* it runs inside the workload's container, if that runs */
    const char *user;     /* of an image, in place of the workload's; or NULL */
    /* .input, or without one .output, may bypass the agent, which is many times faster. The command
     * must know by itself whether such an input is whole. */
    bool is_direct;
    bool has_terminal; /* .input and .output are one, and the command gets one too */
    /* It goes on if its output cannot be written, as after a lost connection. Not for a command
     * with an input, because that loss also looks like the input's end. */
    bool needs_no_reader;
};

/* Returns when the command has ended and its output is written. *@status is then its exit status,
 * as a shell has it. After an error it has not started, or is stopped, unless it is an operation.
 * Errors: ERR_NOTFOUND, ERR_CONFLICT (it cannot run now, or was interrupted), ERR_LIMIT, ERR_IO,
 * and those of client_request. */
int one_off_run(const struct context *context, const struct one_off *command, int *status,
                struct err *err);

#endif
