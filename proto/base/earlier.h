/* The sentences that releases up to 0.5 publish or store in place of a code. These functions are
 * the only ones that decide by a sentence of Covey. Each is for a peer, an agent or a store
 * that gives no code. This release keeps the wording, because those releases read it too. */
#ifndef COVEY_BASE_EARLIER_H
#define COVEY_BASE_EARLIER_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/advice.h"

#define EARLIER_NEXT_VERSION "its next version: "
#define EARLIER_READY_AT "ready at "

/* The reason of an instance, in place of the record "outdated". */
bool earlier_is_outdated(const char *reason);

/* The reason in the record "commit", in place of the record "holdup". @commit may be a prefix. */
bool earlier_has_refused(const char *reason, const char *commit);
bool earlier_misses_canary(const char *reason);
bool earlier_is_building(const char *reason);
const char *earlier_find_progress(const char *reason); /* a part of @reason; "": it has none */

/* The cause in the record "failure", in place of the record "culprit". */
bool earlier_has_failed_to_build(const char *cause);
bool earlier_has_failed_to_start(const char *cause);

/* The reason of an applied commit in the store, as the Unix time at which it became ready; 0: it
 * is none. With a column for that time, those releases could not open the store. */
int64_t earlier_read_ready_time(const char *reason);

/* The text of the record "trouble/SUBJECT", in place of the record "finding/SUBJECT". */
void earlier_read_trouble(const char *subject, const char *what, struct problem *problem);

/* The next step of a Prometheus rule, which a release has written into the owner's repository.
 * False: @text does not fit an advice. */
bool earlier_read_advice(const char *text, struct advice *advice);

/* The reason of an instance or of a gate, in place of the record "waits". */
bool earlier_is_waiting(const char *reason);
bool earlier_awaits_stop(const char *reason);              /* of its process on another node */
const char *earlier_find_package_step(const char *reason); /* a part of @reason, or NULL */

/* The text of a shim that has failed. The first returns how its hook has failed, or else "". */
const char *earlier_find_hook_failure(const char *text);
bool earlier_has_hook_exited(const char *text);

/* The answers of a peer. The last returns what the peer says of "this node", or NULL. */
bool earlier_lacks_request(const char *reason);
bool earlier_lacks_k3s_token(const char *reason);
const char *earlier_find_drain_result(const char *message);

#endif
