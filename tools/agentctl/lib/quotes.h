/* The output of programs that the agent's answers have quoted (proto/base/quote.h), as far as it
 * names a command. The ssh login rewords the commands in messages, and must leave these alone. */
#ifndef COVEY_AGENTCTL_LIB_QUOTES_H
#define COVEY_AGENTCTL_LIB_QUOTES_H

#include <stdbool.h>
#include <stddef.h>

void quotes_note(const char *answer, size_t size, bool is_json);
const char *quotes_get(void); /* each with a newline; NULL: there is none */

#endif
