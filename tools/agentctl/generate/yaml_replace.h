/* Replaces values and whole documents in a file that its owner has written. The rest of its text
 * stays as it is. Pure. */
#ifndef COVEY_AGENTCTL_MANIFEST_YAML_REPLACE_H
#define COVEY_AGENTCTL_MANIFEST_YAML_REPLACE_H

#include "proto/base/text.h"

struct yaml_replacement {
    const char *parent, *key; /* where the value stands. Lists do not count; a NULL parent is any */
    const char *from, *to;
};

/* False: such a value remains, because it is written with escapes or there is no memory. */
bool yaml_replace_values(struct text *file, const struct yaml_replacement *replacement);

/* Replaces the document of @kind and @name. False: there is none, or no memory. */
bool yaml_replace_document(struct text *file, const char *kind, const char *name,
                           const char *document);

#endif
