/* Finds the commands in a message for people, such as "Run agentctl apps to see why", and writes
 * them for a reader who has only the ssh login of the user covey. This only shapes text. */
#ifndef COVEY_BASE_ADVICE_H
#define COVEY_BASE_ADVICE_H

#include <stddef.h>

#define ADVICE_MAX 1024

/* The commands that messages suggest and that this login offers. NULL-terminated. */
extern const char *const advice_ssh_commands[];

/* The first command in @text and its *@length, or NULL. */
const char *advice_find_command(const char *text, size_t *length);

/* The start of the first sentence of @text that has a command, or NULL. */
const char *advice_find_sentence(const char *text);

/* Copies @text with "ssh covey@NODE.local" for "agentctl". If a command needs another login, it
 * stays, and a last sentence says so. */
void advice_for_ssh(const char *text, const char *node, char out[ADVICE_MAX]);

#endif
