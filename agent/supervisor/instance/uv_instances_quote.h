/* Prepares the output of a process for a message. */
#ifndef COVEY_INSTANCE_UV_INSTANCES_QUOTE_H
#define COVEY_INSTANCE_UV_INSTANCES_QUOTE_H

#include "agent/supervisor/instance/uv_instances.h"

/* Opens all values of the secrets of @w, which may be NULL, as lines for instance_secret_free.
 * *@values is NULL if it has none. Errors: those of instance_secret_text. */
int instance_open_secrets(const struct uv_instances *instances, const struct desired *desired,
                          const struct desired_workload *w, char **values, struct err *err);

/* Returns @output without the sealed values of the workload of @process, for the caller to free.
 * NULL: out of memory. */
char *instance_mask(struct uv_instances *instances, const char *process, const char *output);

/* Writes the same as a quote (proto/base/quote.h). @out may be @output. */
void instance_quote(struct uv_instances *instances, const char *process, const char *output,
                    char *out, size_t size);

#endif
