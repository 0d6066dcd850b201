/* $NAME and ${NAME}, with the operators of the Compose specification. Pure. */
#ifndef COVEY_AGENTCTL_FILES_SUBSTITUTION_H
#define COVEY_AGENTCTL_FILES_SUBSTITUTION_H

#include <jansson.h>

#include "proto/base/text.h"

#define SUBSTITUTION_SCOPES_MAX 4

struct substitution {
    /* Objects with variables, each of which may be NULL. The first that has a name counts. */
    const json_t *scopes[SUBSTITUTION_SCOPES_MAX];
    bool keeps_unknown; /* a name without a value or a default stays as it is written */
    size_t max;         /* bytes of the result */
    struct text *out;

    struct text named;   /* the variables that the text names, each after a space */
    struct text unset;   /* likewise, those of them that have neither a value nor a default */
    struct text fault;   /* why the text cannot be filled in. It may quote the text */
    bool lacks_required; /* that is because a ${NAME:?} has no value */
};

/* The value of the variable whose name has @length bytes, or NULL. It is borrowed. */
const char *substitution_find(const struct substitution *f, const char *name, size_t length);

/* Appends @text, which has a zero after its @size bytes, to f->out with its variables filled in. */
void substitution_fill(struct substitution *f, const char *text, size_t size);

void substitution_free(struct substitution *f);

#endif
