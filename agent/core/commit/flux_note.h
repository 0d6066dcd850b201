/* With sync.applier: flux, a rollback undoes nothing in k3s: Flux follows its own source. */
#ifndef COVEY_CORE_COMMIT_FLUX_NOTE_H
#define COVEY_CORE_COMMIT_FLUX_NOTE_H

#include "agent/desired/desired.h"
#include "proto/record/value.h"

/* Appends a sentence that says so to the reason of @commit, if it reports a rollback and Flux
 * applies for @desired, which may be NULL. The earlier text is cut if both do not fit. */
void flux_note_append(const struct desired *desired, struct value_commit *commit);

#endif
