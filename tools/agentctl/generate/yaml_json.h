/* Writes JSON values as YAML that people can read. Pure. */
#ifndef COVEY_AGENTCTL_MANIFEST_YAML_JSON_H
#define COVEY_AGENTCTL_MANIFEST_YAML_JSON_H

#include <jansson.h>

#include "proto/base/text.h"

/* Appends a line for each member of @object, and one for each object in a list. The keys need no
 * quotes. */
void yaml_put_members(struct text *out, int indent, json_t *object);

#endif
