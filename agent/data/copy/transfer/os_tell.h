/* The messages in which a sender tells the receiver about a look, for a plan and for a second
 * instant alike. These functions block, and have the errors of relay_send. */
#ifndef COVEY_DATA_COPY_TRANSFER_OS_TELL_H
#define COVEY_DATA_COPY_TRANSFER_OS_TELL_H

#include "agent/data/copy/instant/os_look.h"
#include "agent/data/copy/transfer/os_relay.h"

int tell_names(struct relay *relay, const struct hashes *names, struct err *err);
int tell_scope(struct relay *relay, const struct look *look, struct err *err); /* and its names */
int tell_cuts(struct relay *relay, const struct look *look, struct err *err);
int tell_age(struct relay *relay, const struct look *look, struct err *err);

#endif
