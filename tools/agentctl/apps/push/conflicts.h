/* What a push says about files that both it and the app have changed. */
#ifndef COVEY_AGENTCTL_APPS_CONFLICTS_H
#define COVEY_AGENTCTL_APPS_CONFLICTS_H

#include <jansson.h>
#include <stdint.h>

#include "proto/base/text.h"

#define CONFLICTS_EVENTS_PATH "/v1/events?flock=1&limit=200"

/* Appends lines for the conflicts of @app that the EventList @events has since @since_ms. Pure. */
void conflicts_describe(const json_t *events, const char *app, int64_t since_ms, struct text *out);

/* The same after an update of the app's image. */
void conflicts_describe_for_image(const json_t *events, const char *app, int64_t since_ms,
                                  struct text *out);

#endif
