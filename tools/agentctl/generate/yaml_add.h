/* Adds a field to a document that its owner has written. It only inserts text, so comments, braces
 * and line ends stay. Pure. */
#ifndef COVEY_AGENTCTL_MANIFEST_YAML_ADD_H
#define COVEY_AGENTCTL_MANIFEST_YAML_ADD_H

#include "proto/base/err.h"
#include "proto/base/text.h"

#define YAML_ADD_KEYS_MAX 4

struct yaml_field {
    const char *path;                        /* of the file */
    const char *kind, *name;                 /* of the document; a NULL name is any */
    const char *keys[YAML_ADD_KEYS_MAX + 1]; /* from its root; NULL-terminated */
    const char *value;                       /* YAML on one line */
};

/* @file is unchanged after an error. Errors: ERR_EXISTS (it has the field), ERR_INVALID, ERR_LIMIT,
 * ERR_NOMEM. */
int yaml_add_field(struct text *file, const struct yaml_field *field, struct err *err);

#endif
