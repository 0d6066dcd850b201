/* The two sides of a transfer. os_relay.h lists their messages. These functions block. */
#ifndef COVEY_DATA_COPY_TRANSFER_OS_TRANSFER_H
#define COVEY_DATA_COPY_TRANSFER_OS_TRANSFER_H

#include "agent/data/copy/transfer/os_relay.h"

struct transfer {
    const char *state_dir, *run_dir; /* absolute */
    const struct copy_order *order;
    struct relay *relay;
    int connection;            /* the relay's socket */
    const char *const *groups; /* the control groups that use the source; the list ends with NULL */
    /* Reports "progress" with "BYTES TOTAL", "sent" with "", and "done" with RELAY_DONE's text. */
    void (*report)(const char *event, const char *text);
};

/* Both return ERR_NONE once the receiver's files are complete and synced. */
int transfer_send(const struct transfer *transfer, struct err *err);
int transfer_receive(const struct transfer *transfer, struct err *err);

#endif
