/* Metrics as text: Prometheus' format 0.0.4 and OpenMetrics 1.0. Families first, then their
 * samples:
 *
 *   exposition_family(e, "covey_restarts_total", "Starts after the first.");
 *   exposition_sample(e, 3, "instance", "rest-api.0", NULL);
 */
#ifndef COVEY_WEB_EXPOSITION_H
#define COVEY_WEB_EXPOSITION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/text.h"

struct exposition { /* begins as {.open_metrics = …} */
    bool open_metrics;
    const char *name; /* of the present family */
    struct text out;
};

/* @name is borrowed until the next family. It names a counter if it ends in "_total", else a gauge.
 */
void exposition_family(struct exposition *e, const char *name, const char *help);

/* One sample of the present family; labels are pairs of name and value, ended by NULL. Values may
 * hold anything. */
void exposition_sample(struct exposition *e, double value, ...) __attribute__((sentinel));

/* A whole histogram. @counts has one element more than @bounds, and is not cumulative. */
void exposition_histogram(struct exposition *e, const char *name, const char *help,
                          const double *bounds, size_t bound_count, const uint64_t *counts,
                          double sum);

/* Ends @e. *text is the caller's (free). Errors: ERR_NOMEM. */
int exposition_finish(struct exposition *e, char **text, size_t *size);

/* The format that the header Accept (NULL is allowed) asks for, and its content type. */
bool exposition_wants_open_metrics(const char *accept);
const char *exposition_content_type(bool open_metrics);

#endif
