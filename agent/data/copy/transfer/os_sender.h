/* Shared by os_send.c, which leads a transfer, and os_send_stage.c, which places its stage. These
 * functions block. */
#ifndef COVEY_DATA_COPY_TRANSFER_OS_SENDER_H
#define COVEY_DATA_COPY_TRANSFER_OS_SENDER_H

#include "agent/data/copy/instant/os_instant.h"
#include "agent/data/copy/os_copies.h"
#include "agent/data/copy/os_current.h"
#include "agent/data/copy/transfer/os_transfer.h"

struct sender {
    const struct transfer *transfer;
    const struct copy_request *request;
    bool knows_scope;     /* the receiver, which is newer than release 0.7 */
    bool takes_scope;     /* for the first plan, because it trusts its stamps */
    bool has_lost_stamp;  /* the receiver's is later than this node's clock */
    bool has_failed_disk; /* that of the state directory */
    bool is_rescue;       /* the source is a folder on that disk */
    char path[PATH_MAX];
    struct look_source source;
    int lock;                   /* of the copy that is read, or of the stage */
    struct current_dir current; /* the source, if that is a current copy */
    struct look_rule rule;
    struct look look, second;
    struct writers *writers;
    char stage_dir[PATH_MAX], bases[PATH_MAX];
    struct stage stage; /* its .dir is NULL until it has a place */
    bool is_stage_on_disk;
    struct copy_info copy; /* if the source is one */
};

/* Replaces @look by that of an instant, with a stage in memory or else on the card. Errors: those
 * of os_instant_find. */
int sender_find_instant(struct sender *s, struct look *look, struct err *err);

void sender_end_stage(struct sender *s); /* also closes .lock */

#endif
