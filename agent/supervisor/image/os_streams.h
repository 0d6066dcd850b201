/* The input and the terminal of a service, to which no user is attached. Each function sets errno
 * if it fails. */
#ifndef COVEY_IMAGE_OS_STREAMS_H
#define COVEY_IMAGE_OS_STREAMS_H

#include <stdbool.h>
#include <sys/types.h>

#include "agent/supervisor/image/bundle.h"

#define STREAMS_CONSOLE BUNDLE_FOLDER "/console" /* the socket to which crun sends a terminal */

/* Makes the input a pipe that ends only with this process. */
bool streams_keep_input_open(void);

/* Returns the socket STREAMS_CONSOLE, or -1. */
int streams_listen(void);

/* Takes the terminal that crun has sent to @console, and closes that. Returns a child that copies
 * the terminal to the output until no program has it open; or -1. */
pid_t streams_copy_terminal(int console);

#endif
