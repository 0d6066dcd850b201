/* What agentctl compose up reads: a Compose file, and after the line INPUT_SEPARATOR its .env.
 * Pure. */
#ifndef COVEY_AGENTCTL_APPS_COMPOSE_INPUT_H
#define COVEY_AGENTCTL_APPS_COMPOSE_INPUT_H

#include "proto/base/err.h"
#include "proto/base/text.h"

#define INPUT_SEPARATOR "--- .env"
#define COMPOSE_INPUT_MAX ((size_t)512 << 10) /* bytes */

struct input {                /* starts as {0} */
    struct text compose, env; /* UTF-8 with LF; .env may be empty */
};

/* Each of the two files may have its own encoding and line ends. Free @input after an error too.
 * Errors: ERR_INVALID, ERR_NOMEM. */
int input_split(const char *bytes, size_t size, struct input *input, struct err *err);
void input_free(struct input *input); /* wipes the variables */

#endif
