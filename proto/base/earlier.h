/* The sentences that earlier releases have stored, or that their shims and agents still answer, in
 * place of a code. These functions are the only ones that decide by a sentence of Covey. */
#ifndef COVEY_BASE_EARLIER_H
#define COVEY_BASE_EARLIER_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/advice.h"

#define EARLIER_READY_AT "ready at "

/* The cause in the record "failure", in place of the record "culprit". */
bool earlier_has_failed_to_build(const char *cause);
bool earlier_has_failed_to_start(const char *cause);

/* The reason of an applied commit in the store, as the Unix time at which it became ready; 0: it
 * is none. With a column for that time, those releases could not open the store. */
int64_t earlier_read_ready_time(const char *reason);

/* The next step of a Prometheus rule, which a release has written into the owner's repository.
 * False: @text does not fit an advice. */
bool earlier_read_advice(const char *text, struct advice *advice);

/* The text of a shim that has failed. The first returns how its hook has failed, or else "". */
const char *earlier_find_hook_failure(const char *text);
bool earlier_has_hook_exited(const char *text);

/* What the answer of a peer says of "this node", or NULL. */
const char *earlier_find_drain_result(const char *message);

#endif
