/* Decides which variables are secrets, by their name or by the form of their value. Pure. */
#ifndef COVEY_AGENTCTL_GENERATE_SECRET_VALUE_H
#define COVEY_AGENTCTL_GENERATE_SECRET_VALUE_H

#include <jansson.h>

#include "proto/base/err.h"
#include "proto/base/text.h"

#define SECRET_MARK '\002'

/* Whether the @value of the variable @name has a secret in plain text. Without memory, it has. */
bool secret_value_is_plain(const char *name, const char *value);

/* Fills the empty @marked with a copy of @value that has SECRET_MARK in place of each byte to seal.
 * A sealed text is neither expanded nor searched for links. So references are never marked, and a
 * value with a reference or a local address has marks only on its password. */
void secret_value_mark(const char *name, const char *value, struct text *marked);

/* Appends @value to @stored, with a reference to @secret in place of each marked part. Adds those
 * parts to @parts, by keys that it does not have yet. Without memory, @stored has failed. */
void secret_value_split(const char *name, const char *value, const char *secret, json_t *parts,
                        struct text *stored);

/* For a variable that a manifest must have in clear. That use outweighs its name, but not the form
 * of its value. Errors: ERR_INVALID. */
int secret_value_check_clear(const char *name, const char *value, struct err *err);

#endif
