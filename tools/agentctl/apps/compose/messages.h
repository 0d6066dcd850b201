/* What a push says about a Compose file, for -o json. Pure. */
#ifndef COVEY_AGENTCTL_APPS_COMPOSE_MESSAGES_H
#define COVEY_AGENTCTL_APPS_COMPOSE_MESSAGES_H

#include <jansson.h>

/* Appends an object to @messages for each of the @lines, which may be NULL: its "text", the "file"
 * and the "line" that it is about, and the "command" for a setting of @app that it ends with. The
 * last three are optional.
 */
void messages_add(json_t *messages, const char *app, const char *lines);

#endif
