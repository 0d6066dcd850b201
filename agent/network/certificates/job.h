/* The text that agentd and agent-cert exchange. Pure.
 *
 * Both directions are lines "NAME VALUE". A name may be repeated, and a text of several lines is
 * sent as one line for each. "secret" and "env" are in base64. An empty line ends a request.
 *
 *   agent-cert authority   secret                                 gives  expires, pem, thumbprint
 *   agent-cert issue       secret, host, now, lifetime            gives  expires, pem
 *   agent-cert order       secret, host, email, server, ca,       gives  expires, pem
 *                          provider, resolver, unchecked, env,
 *                          state, run, packages
 *
 * A job that fails gives "failed", and "retry" if the CA has named a time. */
#ifndef COVEY_CERTIFICATES_JOB_H
#define COVEY_CERTIFICATES_JOB_H

#include <stddef.h>
#include <stdint.h>

#include "proto/base/text.h"

#define JOB_ORDER_MS (20 * 60 * 1000) /* for lego; some DNS providers take many minutes */
#define JOB_INSTALL_MS (20 * 60 * 1000)

/* Appends a line for each line of @value; nothing if it is NULL. */
void job_put(struct text *out, const char *name, const char *value);

/* Finds the next line of @name from *@rest on, and moves *@rest behind it. Returns its value, which
 * has *@len bytes and no terminating zero; NULL if there is none. */
const char *job_next(const char **rest, const char *name, size_t *len);

/* Copies the first value of @name, shortened if need be, to @value and returns that; "" if none. */
char *job_get(const char *lines, const char *name, char *value, size_t size);

/* The value of @name as a number from 0 to ENTRY_TIME_MAX; otherwise 0. */
int64_t job_get_number(const char *lines, const char *name);

/* Appends all values of @name, each followed by @separator. */
void job_join(const char *lines, const char *name, char separator, struct text *out);

#endif
