/* Reads a .env file by the rules of Docker Compose (package dotenv of compose-go): "export",
 * comments, single and double quotes, escapes, values of several lines, and variables. */
#ifndef COVEY_AGENTCTL_DEPLOY_ENV_FILE_H
#define COVEY_AGENTCTL_DEPLOY_ENV_FILE_H

#include <jansson.h>

#include "proto/base/err.h"
#include "proto/base/text.h"

/* For values that are to be sealed. Compose replaces an unknown variable by nothing. That would cut
 * a password such as pa$word short, so here it stays as it is written.
 *
 * Adds the variables of @text, which has LF line ends, to the object @values; the last value of a
 * name counts. Appends to @warnings a line for each value that its writer may have meant otherwise.
 * Messages begin with @name and the line number, and never show a value.
 * Errors: ERR_INVALID, ERR_LIMIT (a value has more than SEAL_VALUE_MAX bytes), ERR_NOMEM. */
int env_file_parse(const char *name, const char *text, json_t *values, struct text *warnings,
                   struct err *err);

struct env_file_project {
    const json_t *variables; /* they win over the file's own, and a name alone passes one on */
    json_t *named;           /* gains each name that the file looks up */
    bool is_raw;             /* the format "raw": a value is all that follows the = */
};

/* The same for a file of a Compose project, which is read exactly as Compose reads it. It may have
 * only comments. */
int env_file_parse_in_project(const char *name, const char *text,
                              const struct env_file_project *project, json_t *values,
                              struct text *warnings, struct err *err);

#endif
