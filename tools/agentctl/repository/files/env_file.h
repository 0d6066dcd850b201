/* Reads a .env file by the rules of Docker Compose (package dotenv of compose-go): "export",
 * comments, single and double quotes, escapes, values of several lines, and $NAME for a variable
 * that is set higher in the file.
 *
 * Compose also takes variables from its own environment, and replaces an unknown one by nothing.
 * That would cut a password such as pa$word short, so an unknown $NAME stays as it is written. */
#ifndef COVEY_AGENTCTL_DEPLOY_ENV_FILE_H
#define COVEY_AGENTCTL_DEPLOY_ENV_FILE_H

#include <jansson.h>

#include "proto/base/err.h"
#include "proto/base/text.h"

/* Adds the variables of @text, which has LF line ends, to the object @values; the last value of a
 * name counts. Appends to @warnings a line for each value that its writer may have meant otherwise.
 * Messages begin with @name and the line number, and never show a value.
 * Errors: ERR_INVALID, ERR_LIMIT (a value has more than SEAL_VALUE_MAX bytes), ERR_NOMEM. */
int env_file_parse(const char *name, const char *text, json_t *values, struct text *warnings,
                   struct err *err);

/* Whether @text has only comments, which env_file_parse takes for a mistake. */
bool env_file_is_empty(const char *text);

#endif
